//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `RinglogHelloRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RinglogHelloRequest {
    pub node_id: i32,
}

impl<'a> Message<'a> for RinglogHelloRequest {
    const NAME: &'static str = "RinglogHelloRequest";
    const API_KEY: Option<i16> = Some(30000);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self { node_id: r.i32()? };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.node_id);
        w.uvarint(0);
        Ok(())
    }
}

/// `RinglogHelloResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RinglogHelloResponse<'a> {
    pub error_code: i16,
    pub node_id: i32,
    pub incarnation_id: TopicId,
    pub cluster_id: Option<&'a str>,
    pub is_fresh: bool,
    pub has_first_voters: bool,
    pub lacks_vote: bool,
    pub rejected_certificate: Option<&'a str>,
}

impl<'a> Message<'a> for RinglogHelloResponse<'a> {
    const NAME: &'static str = "RinglogHelloResponse";
    const API_KEY: Option<i16> = Some(30000);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            error_code: r.i16()?,
            node_id: r.i32()?,
            incarnation_id: r.uuid()?,
            cluster_id: r.nullable_string(true)?,
            is_fresh: r.bool()?,
            has_first_voters: r.bool()?,
            lacks_vote: false,
            rejected_certificate: None,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.lacks_vote = r.bool()?,
                1 => it.rejected_certificate = r.nullable_string(true)?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.error_code(self.error_code);
        w.i32(self.node_id);
        w.uuid(self.incarnation_id);
        w.nullable_string(true, self.cluster_id)?;
        w.bool(self.is_fresh);
        w.bool(self.has_first_voters);
        let has_lacks_vote = self.lacks_vote;
        let has_rejected_certificate = self.rejected_certificate.is_some();
        w.uvarint(u32::from(has_lacks_vote) + u32::from(has_rejected_certificate));
        if has_lacks_vote {
            w.tagged_field(0, |w| {
                w.bool(self.lacks_vote);
                Ok(())
            })?;
        }
        if has_rejected_certificate {
            w.tagged_field(1, |w| w.nullable_string(true, self.rejected_certificate))?;
        }

        Ok(())
    }
}
