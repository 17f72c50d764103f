//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `TxnOffsetCommitRequest`, versions 0-6.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnOffsetCommitRequest<'a> {
    pub transactional_id: &'a str,
    pub group_id: &'a str,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Versions 3+.
    pub generation_id: i32,
    /// Versions 3+.
    pub member_id: &'a str,
    /// Versions 3+.
    pub group_instance_id: Option<&'a str>,
    pub topics: Vec<TxnOffsetCommitRequestTopic<'a>>,
}

impl Default for TxnOffsetCommitRequest<'_> {
    fn default() -> Self {
        Self {
            transactional_id: "",
            group_id: "",
            producer_id: 0,
            producer_epoch: 0,
            generation_id: -1,
            member_id: "",
            group_instance_id: None,
            topics: Vec::new(),
        }
    }
}

impl<'a> Message<'a> for TxnOffsetCommitRequest<'a> {
    const NAME: &'static str = "TxnOffsetCommitRequest";
    const API_KEY: Option<i16> = Some(28);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 6;
    const FIRST_FLEXIBLE: Option<i16> = Some(3);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let it = Self {
            transactional_id: r.string(flexible)?,
            group_id: r.string(flexible)?,
            producer_id: r.i64()?,
            producer_epoch: r.i16()?,
            generation_id: if version >= 3 { r.i32()? } else { -1 },
            member_id: if version >= 3 {
                r.string(flexible)?
            } else {
                ""
            },
            group_instance_id: if version >= 3 {
                r.nullable_string(flexible)?
            } else {
                None
            },
            topics: r.array(flexible, 3, |r| {
                TxnOffsetCommitRequestTopic::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.string(flexible, self.transactional_id)?;
        w.string(flexible, self.group_id)?;
        w.i64(self.producer_id);
        w.i16(self.producer_epoch);
        if version >= 3 {
            w.i32(self.generation_id);
        } else if self.generation_id != -1 {
            return Err(EncodeError::absent(
                "TxnOffsetCommitRequest.generation_id",
                version,
            ));
        }
        if version >= 3 {
            w.string(flexible, self.member_id)?;
        } else if !self.member_id.is_empty() {
            return Err(EncodeError::absent(
                "TxnOffsetCommitRequest.member_id",
                version,
            ));
        }
        if version >= 3 {
            w.nullable_string(flexible, self.group_instance_id)?;
        } else if self.group_instance_id.is_some() {
            return Err(EncodeError::absent(
                "TxnOffsetCommitRequest.group_instance_id",
                version,
            ));
        }
        w.array(flexible, &self.topics, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`TxnOffsetCommitRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TxnOffsetCommitRequestTopic<'a> {
    /// Versions 0-5.
    pub name: &'a str,
    /// Versions 6+.
    pub topic_id: TopicId,
    pub partitions: Vec<TxnOffsetCommitRequestPartition<'a>>,
}

impl<'a> TxnOffsetCommitRequestTopic<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let it = Self {
            name: if version <= 5 {
                r.string(flexible)?
            } else {
                ""
            },
            topic_id: if version >= 6 {
                r.uuid()?
            } else {
                TopicId::ZERO
            },
            partitions: r.array(flexible, 14, |r| {
                TxnOffsetCommitRequestPartition::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        if version <= 5 {
            w.string(flexible, self.name)?;
        }
        if version >= 6 {
            w.uuid(self.topic_id);
        }
        w.array(flexible, &self.partitions, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`TxnOffsetCommitRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnOffsetCommitRequestPartition<'a> {
    pub partition_index: i32,
    pub committed_offset: i64,
    /// Versions 2+.
    pub committed_leader_epoch: i32,
    pub committed_metadata: Option<&'a str>,
}

impl Default for TxnOffsetCommitRequestPartition<'_> {
    fn default() -> Self {
        Self {
            partition_index: 0,
            committed_offset: 0,
            committed_leader_epoch: -1,
            committed_metadata: Some(""),
        }
    }
}

impl<'a> TxnOffsetCommitRequestPartition<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let it = Self {
            partition_index: r.i32()?,
            committed_offset: r.i64()?,
            committed_leader_epoch: if version >= 2 { r.i32()? } else { -1 },
            committed_metadata: r.nullable_string(flexible)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.i32(self.partition_index);
        w.i64(self.committed_offset);
        if version >= 2 {
            w.i32(self.committed_leader_epoch);
        }
        w.nullable_string(flexible, self.committed_metadata)?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// `TxnOffsetCommitResponse`, versions 0-6.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TxnOffsetCommitResponse<'a> {
    pub throttle_time_ms: i32,
    pub topics: Vec<TxnOffsetCommitResponseTopic<'a>>,
}

impl<'a> Message<'a> for TxnOffsetCommitResponse<'a> {
    const NAME: &'static str = "TxnOffsetCommitResponse";
    const API_KEY: Option<i16> = Some(28);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 6;
    const FIRST_FLEXIBLE: Option<i16> = Some(3);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let it = Self {
            throttle_time_ms: r.i32()?,
            topics: r.array(flexible, 3, |r| {
                TxnOffsetCommitResponseTopic::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.throttle_time_ms(self.throttle_time_ms);
        w.array(flexible, &self.topics, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`TxnOffsetCommitResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TxnOffsetCommitResponseTopic<'a> {
    /// Versions 0-5.
    pub name: &'a str,
    /// Versions 6+.
    pub topic_id: TopicId,
    pub partitions: Vec<TxnOffsetCommitResponsePartition>,
}

impl<'a> TxnOffsetCommitResponseTopic<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let it = Self {
            name: if version <= 5 {
                r.string(flexible)?
            } else {
                ""
            },
            topic_id: if version >= 6 {
                r.uuid()?
            } else {
                TopicId::ZERO
            },
            partitions: r.array(flexible, 6, |r| {
                TxnOffsetCommitResponsePartition::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        if version <= 5 {
            w.string(flexible, self.name)?;
        }
        if version >= 6 {
            w.uuid(self.topic_id);
        }
        w.array(flexible, &self.partitions, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`TxnOffsetCommitResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TxnOffsetCommitResponsePartition {
    pub partition_index: i32,
    pub error_code: i16,
}

impl TxnOffsetCommitResponsePartition {
    #[inline]
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let it = Self {
            partition_index: r.i32()?,
            error_code: r.i16()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        w.end_struct(flexible);
        Ok(())
    }
}
