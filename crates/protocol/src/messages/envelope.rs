//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `EnvelopeRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnvelopeRequest<'a> {
    pub request_data: &'a [u8],
    pub request_principal: Option<&'a [u8]>,
    pub client_host_address: &'a [u8],
}

impl Default for EnvelopeRequest<'_> {
    fn default() -> Self {
        Self {
            request_data: &[],
            request_principal: Some(&[]),
            client_host_address: &[],
        }
    }
}

impl<'a> Message<'a> for EnvelopeRequest<'a> {
    const NAME: &'static str = "EnvelopeRequest";
    const API_KEY: Option<i16> = Some(58);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            request_data: r.bytes(true)?,
            request_principal: r.nullable_bytes(true)?,
            client_host_address: r.bytes(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.bytes(true, self.request_data)?;
        w.nullable_bytes(true, self.request_principal)?;
        w.bytes(true, self.client_host_address)?;
        w.uvarint(0);
        Ok(())
    }
}

/// `EnvelopeResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EnvelopeResponse<'a> {
    pub response_data: Option<&'a [u8]>,
    pub error_code: i16,
}

impl<'a> Message<'a> for EnvelopeResponse<'a> {
    const NAME: &'static str = "EnvelopeResponse";
    const API_KEY: Option<i16> = Some(58);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            response_data: r.nullable_bytes(true)?,
            error_code: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.nullable_bytes(true, self.response_data)?;
        w.error_code(self.error_code);
        w.uvarint(0);
        Ok(())
    }
}
