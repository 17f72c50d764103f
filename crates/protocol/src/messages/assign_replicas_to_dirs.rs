//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `AssignReplicasToDirsRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignReplicasToDirsRequest {
    pub broker_id: i32,
    pub broker_epoch: i64,
    pub directories: Vec<AssignedDirectory>,
}

impl Default for AssignReplicasToDirsRequest {
    fn default() -> Self {
        Self {
            broker_id: 0,
            broker_epoch: -1,
            directories: Vec::new(),
        }
    }
}

impl<'a> Message<'a> for AssignReplicasToDirsRequest {
    const NAME: &'static str = "AssignReplicasToDirsRequest";
    const API_KEY: Option<i16> = Some(73);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            broker_id: r.i32()?,
            broker_epoch: r.i64()?,
            directories: r.array(true, 18, |r| AssignedDirectory::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        w.array(true, &self.directories, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`AssignReplicasToDirsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignedDirectory {
    pub id: TopicId,
    pub topics: Vec<AssignedTopic>,
}

impl AssignedDirectory {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            id: r.uuid()?,
            topics: r.array(true, 18, |r| AssignedTopic::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.id);
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`AssignReplicasToDirsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignedTopic {
    pub topic_id: TopicId,
    pub partitions: Vec<AssignedPartition>,
}

impl AssignedTopic {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_id: r.uuid()?,
            partitions: r.array(true, 5, |r| AssignedPartition::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`AssignReplicasToDirsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignedPartition {
    pub partition_index: i32,
}

impl AssignedPartition {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            partition_index: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition_index);
        w.uvarint(0);
        Ok(())
    }
}

/// `AssignReplicasToDirsResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignReplicasToDirsResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub directories: Vec<AssignedDirectoryResult>,
}

impl<'a> Message<'a> for AssignReplicasToDirsResponse {
    const NAME: &'static str = "AssignReplicasToDirsResponse";
    const API_KEY: Option<i16> = Some(73);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            directories: r.array(true, 18, |r| AssignedDirectoryResult::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.throttle_time_ms(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.array(true, &self.directories, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`AssignReplicasToDirsResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignedDirectoryResult {
    pub id: TopicId,
    pub topics: Vec<AssignedTopicResult>,
}

impl AssignedDirectoryResult {
    #[inline]
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            id: r.uuid()?,
            topics: r.array(true, 18, |r| AssignedTopicResult::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.id);
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`AssignReplicasToDirsResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignedTopicResult {
    pub topic_id: TopicId,
    pub partitions: Vec<AssignedPartitionResult>,
}

impl AssignedTopicResult {
    #[inline]
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_id: r.uuid()?,
            partitions: r.array(true, 7, |r| AssignedPartitionResult::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`AssignReplicasToDirsResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AssignedPartitionResult {
    pub partition_index: i32,
    pub error_code: i16,
}

impl AssignedPartitionResult {
    #[inline]
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            partition_index: r.i32()?,
            error_code: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        w.uvarint(0);
        Ok(())
    }
}
