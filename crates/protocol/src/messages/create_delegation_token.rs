//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `CreateDelegationTokenRequest`, versions 1-3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateDelegationTokenRequest<'a> {
    /// Versions 3+.
    pub owner_principal_type: Option<&'a str>,
    /// Versions 3+.
    pub owner_principal_name: Option<&'a str>,
    pub renewers: Vec<CreatableRenewers<'a>>,
    pub max_lifetime_ms: i64,
}

impl Default for CreateDelegationTokenRequest<'_> {
    fn default() -> Self {
        Self {
            owner_principal_type: Some(""),
            owner_principal_name: Some(""),
            renewers: Vec::new(),
            max_lifetime_ms: 0,
        }
    }
}

impl<'a> Message<'a> for CreateDelegationTokenRequest<'a> {
    const NAME: &'static str = "CreateDelegationTokenRequest";
    const API_KEY: Option<i16> = Some(38);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 3;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            owner_principal_type: if version >= 3 {
                r.nullable_string(flexible)?
            } else {
                Some("")
            },
            owner_principal_name: if version >= 3 {
                r.nullable_string(flexible)?
            } else {
                Some("")
            },
            renewers: r.array(flexible, 3, |r| CreatableRenewers::read(r, version))?,
            max_lifetime_ms: r.i64()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        if version >= 3 {
            w.nullable_string(flexible, self.owner_principal_type)?;
        } else if self
            .owner_principal_type
            .as_ref()
            .is_none_or(|it| !it.is_empty())
        {
            return Err(EncodeError::absent(
                "CreateDelegationTokenRequest.owner_principal_type",
                version,
            ));
        }
        if version >= 3 {
            w.nullable_string(flexible, self.owner_principal_name)?;
        } else if self
            .owner_principal_name
            .as_ref()
            .is_none_or(|it| !it.is_empty())
        {
            return Err(EncodeError::absent(
                "CreateDelegationTokenRequest.owner_principal_name",
                version,
            ));
        }
        w.array(flexible, &self.renewers, |w, it| it.write(w, version))?;
        w.i64(self.max_lifetime_ms);
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`CreateDelegationTokenRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CreatableRenewers<'a> {
    pub principal_type: &'a str,
    pub principal_name: &'a str,
}

impl<'a> CreatableRenewers<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            principal_type: r.string(flexible)?,
            principal_name: r.string(flexible)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(flexible, self.principal_type)?;
        w.string(flexible, self.principal_name)?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// `CreateDelegationTokenResponse`, versions 1-3.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CreateDelegationTokenResponse<'a> {
    pub error_code: i16,
    pub principal_type: &'a str,
    pub principal_name: &'a str,
    /// Versions 3+.
    pub token_requester_principal_type: &'a str,
    /// Versions 3+.
    pub token_requester_principal_name: &'a str,
    pub issue_timestamp_ms: i64,
    pub expiry_timestamp_ms: i64,
    pub max_timestamp_ms: i64,
    pub token_id: &'a str,
    pub hmac: &'a [u8],
    pub throttle_time_ms: i32,
}

impl<'a> Message<'a> for CreateDelegationTokenResponse<'a> {
    const NAME: &'static str = "CreateDelegationTokenResponse";
    const API_KEY: Option<i16> = Some(38);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 3;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            error_code: r.i16()?,
            principal_type: r.string(flexible)?,
            principal_name: r.string(flexible)?,
            token_requester_principal_type: if version >= 3 {
                r.string(flexible)?
            } else {
                ""
            },
            token_requester_principal_name: if version >= 3 {
                r.string(flexible)?
            } else {
                ""
            },
            issue_timestamp_ms: r.i64()?,
            expiry_timestamp_ms: r.i64()?,
            max_timestamp_ms: r.i64()?,
            token_id: r.string(flexible)?,
            hmac: r.bytes(flexible)?,
            throttle_time_ms: r.i32()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.error_code(self.error_code);
        w.string(flexible, self.principal_type)?;
        w.string(flexible, self.principal_name)?;
        if version >= 3 {
            w.string(flexible, self.token_requester_principal_type)?;
            w.string(flexible, self.token_requester_principal_name)?;
        }
        w.i64(self.issue_timestamp_ms);
        w.i64(self.expiry_timestamp_ms);
        w.i64(self.max_timestamp_ms);
        w.string(flexible, self.token_id)?;
        w.bytes(flexible, self.hmac)?;
        w.throttle_time_ms(self.throttle_time_ms);
        w.end_struct(flexible);
        Ok(())
    }
}
