//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `RinglogLogEndsRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RinglogLogEndsRequest {
    pub broker_id: i32,
    pub broker_epoch: i64,
    pub replicas: Vec<ReplicaLogEnd>,
}

impl<'a> Message<'a> for RinglogLogEndsRequest {
    const NAME: &'static str = "RinglogLogEndsRequest";
    const API_KEY: Option<i16> = Some(30010);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            broker_id: r.i32()?,
            broker_epoch: r.i64()?,
            replicas: r.array(true, 56, |r| ReplicaLogEnd::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        w.array(true, &self.replicas, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`RinglogLogEndsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ReplicaLogEnd {
    pub topic_id: TopicId,
    pub partition: i32,
    pub leader_epoch: i32,
    pub last_epoch: i32,
    pub end_offset: i64,
    pub directory: TopicId,
    pub is_synced: bool,
    pub is_damaged: bool,
    pub epochs: Vec<ReplicaEpoch>,
    pub high_watermark: i64,
}

impl ReplicaLogEnd {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            topic_id: r.uuid()?,
            partition: r.i32()?,
            leader_epoch: r.i32()?,
            last_epoch: r.i32()?,
            end_offset: r.i64()?,
            directory: r.uuid()?,
            is_synced: r.bool()?,
            is_damaged: r.bool()?,
            epochs: r.array(true, 13, |r| ReplicaEpoch::read(r, version))?,
            high_watermark: 0,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.high_watermark = r.i64()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.i32(self.partition);
        w.i32(self.leader_epoch);
        w.i32(self.last_epoch);
        w.i64(self.end_offset);
        w.uuid(self.directory);
        w.bool(self.is_synced);
        w.bool(self.is_damaged);
        w.array(true, &self.epochs, |w, it| it.write(w, version))?;
        let has_high_watermark = self.high_watermark != 0;
        w.uvarint(u32::from(has_high_watermark));
        if has_high_watermark {
            w.tagged_field(0, |w| {
                w.i64(self.high_watermark);
                Ok(())
            })?;
        }

        Ok(())
    }
}

/// Part of [`RinglogLogEndsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ReplicaEpoch {
    pub epoch: i32,
    pub start_offset: i64,
}

impl ReplicaEpoch {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            epoch: r.i32()?,
            start_offset: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.epoch);
        w.i64(self.start_offset);
        w.uvarint(0);
        Ok(())
    }
}

/// `RinglogLogEndsResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RinglogLogEndsResponse {
    pub error_code: i16,
}

impl<'a> Message<'a> for RinglogLogEndsResponse {
    const NAME: &'static str = "RinglogLogEndsResponse";
    const API_KEY: Option<i16> = Some(30010);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            error_code: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.error_code(self.error_code);
        w.uvarint(0);
        Ok(())
    }
}
