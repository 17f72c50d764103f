//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `DescribeDelegationTokenRequest`, versions 1-3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeDelegationTokenRequest<'a> {
    pub owners: Option<Vec<DescribeDelegationTokenOwner<'a>>>,
}

impl Default for DescribeDelegationTokenRequest<'_> {
    fn default() -> Self {
        Self {
            owners: Some(Vec::new()),
        }
    }
}

impl<'a> Message<'a> for DescribeDelegationTokenRequest<'a> {
    const NAME: &'static str = "DescribeDelegationTokenRequest";
    const API_KEY: Option<i16> = Some(41);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 3;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            owners: r.nullable_array(flexible, 3, |r| {
                DescribeDelegationTokenOwner::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.nullable_array(flexible, self.owners.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeDelegationTokenRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DescribeDelegationTokenOwner<'a> {
    pub principal_type: &'a str,
    pub principal_name: &'a str,
}

impl<'a> DescribeDelegationTokenOwner<'a> {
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

/// `DescribeDelegationTokenResponse`, versions 1-3.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DescribeDelegationTokenResponse<'a> {
    pub error_code: i16,
    pub tokens: Vec<DescribedDelegationToken<'a>>,
    pub throttle_time_ms: i32,
}

impl<'a> Message<'a> for DescribeDelegationTokenResponse<'a> {
    const NAME: &'static str = "DescribeDelegationTokenResponse";
    const API_KEY: Option<i16> = Some(41);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 3;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            error_code: r.i16()?,
            tokens: r.array(flexible, 30, |r| DescribedDelegationToken::read(r, version))?,
            throttle_time_ms: r.i32()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.error_code(self.error_code);
        w.array(flexible, &self.tokens, |w, it| it.write(w, version))?;
        w.throttle_time_ms(self.throttle_time_ms);
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeDelegationTokenResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DescribedDelegationToken<'a> {
    pub principal_type: &'a str,
    pub principal_name: &'a str,
    /// Versions 3+.
    pub token_requester_principal_type: &'a str,
    /// Versions 3+.
    pub token_requester_principal_name: &'a str,
    pub issue_timestamp: i64,
    pub expiry_timestamp: i64,
    pub max_timestamp: i64,
    pub token_id: &'a str,
    pub hmac: &'a [u8],
    pub renewers: Vec<DescribedDelegationTokenRenewer<'a>>,
}

impl<'a> DescribedDelegationToken<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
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
            issue_timestamp: r.i64()?,
            expiry_timestamp: r.i64()?,
            max_timestamp: r.i64()?,
            token_id: r.string(flexible)?,
            hmac: r.bytes(flexible)?,
            renewers: r.array(flexible, 3, |r| {
                DescribedDelegationTokenRenewer::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(flexible, self.principal_type)?;
        w.string(flexible, self.principal_name)?;
        if version >= 3 {
            w.string(flexible, self.token_requester_principal_type)?;
            w.string(flexible, self.token_requester_principal_name)?;
        }
        w.i64(self.issue_timestamp);
        w.i64(self.expiry_timestamp);
        w.i64(self.max_timestamp);
        w.string(flexible, self.token_id)?;
        w.bytes(flexible, self.hmac)?;
        w.array(flexible, &self.renewers, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeDelegationTokenResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DescribedDelegationTokenRenewer<'a> {
    pub principal_type: &'a str,
    pub principal_name: &'a str,
}

impl<'a> DescribedDelegationTokenRenewer<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            principal_type: r.string(flexible)?,
            principal_name: r.string(flexible)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(flexible, self.principal_type)?;
        w.string(flexible, self.principal_name)?;
        w.end_struct(flexible);
        Ok(())
    }
}
