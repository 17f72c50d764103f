//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `DefaultPrincipalData`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DefaultPrincipalData<'a> {
    pub principal_type: &'a str,
    pub name: &'a str,
    pub token_authenticated: bool,
}

impl<'a> Message<'a> for DefaultPrincipalData<'a> {
    const NAME: &'static str = "DefaultPrincipalData";
    const API_KEY: Option<i16> = None;
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            principal_type: r.string(true)?,
            name: r.string(true)?,
            token_authenticated: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.principal_type)?;
        w.string(true, self.name)?;
        w.bool(self.token_authenticated);
        w.uvarint(0);
        Ok(())
    }
}
