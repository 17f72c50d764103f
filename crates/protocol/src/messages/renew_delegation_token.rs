//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `RenewDelegationTokenRequest`, versions 1-2.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RenewDelegationTokenRequest<'a> {
    pub hmac: &'a [u8],
    pub renew_period_ms: i64,
}

impl<'a> Message<'a> for RenewDelegationTokenRequest<'a> {
    const NAME: &'static str = "RenewDelegationTokenRequest";
    const API_KEY: Option<i16> = Some(39);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            hmac: r.bytes(flexible)?,
            renew_period_ms: r.i64()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.bytes(flexible, self.hmac)?;
        w.i64(self.renew_period_ms);
        w.end_struct(flexible);
        Ok(())
    }
}

/// `RenewDelegationTokenResponse`, versions 1-2.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RenewDelegationTokenResponse {
    pub error_code: i16,
    pub expiry_timestamp_ms: i64,
    pub throttle_time_ms: i32,
}

impl<'a> Message<'a> for RenewDelegationTokenResponse {
    const NAME: &'static str = "RenewDelegationTokenResponse";
    const API_KEY: Option<i16> = Some(39);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            error_code: r.i16()?,
            expiry_timestamp_ms: r.i64()?,
            throttle_time_ms: r.i32()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.error_code(self.error_code);
        w.i64(self.expiry_timestamp_ms);
        w.throttle_time_ms(self.throttle_time_ms);
        w.end_struct(flexible);
        Ok(())
    }
}
