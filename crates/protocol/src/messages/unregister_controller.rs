//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `UnregisterControllerRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UnregisterControllerRequest {
    pub controller_id: i32,
}

impl<'a> Message<'a> for UnregisterControllerRequest {
    const NAME: &'static str = "UnregisterControllerRequest";
    const API_KEY: Option<i16> = Some(94);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            controller_id: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.controller_id);
        w.uvarint(0);
        Ok(())
    }
}

/// `UnregisterControllerResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnregisterControllerResponse<'a> {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub error_message: Option<&'a str>,
}

impl Default for UnregisterControllerResponse<'_> {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: 0,
            error_message: Some(""),
        }
    }
}

impl<'a> Message<'a> for UnregisterControllerResponse<'a> {
    const NAME: &'static str = "UnregisterControllerResponse";
    const API_KEY: Option<i16> = Some(94);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.throttle_time_ms(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.message(true, self.error_message)?;
        w.uvarint(0);
        Ok(())
    }
}
