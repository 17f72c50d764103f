//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `AlterReplicaLogDirsRequest`, versions 1-2.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AlterReplicaLogDirsRequest<'a> {
    pub dirs: Vec<AlterReplicaLogDir<'a>>,
}

impl<'a> Message<'a> for AlterReplicaLogDirsRequest<'a> {
    const NAME: &'static str = "AlterReplicaLogDirsRequest";
    const API_KEY: Option<i16> = Some(34);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            dirs: r.array(flexible, 3, |r| AlterReplicaLogDir::read(r, version))?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.array(flexible, &self.dirs, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`AlterReplicaLogDirsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AlterReplicaLogDir<'a> {
    pub path: &'a str,
    pub topics: Vec<AlterReplicaLogDirTopic<'a>>,
}

impl<'a> AlterReplicaLogDir<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            path: r.string(flexible)?,
            topics: r.array(flexible, 3, |r| AlterReplicaLogDirTopic::read(r, version))?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(flexible, self.path)?;
        w.array(flexible, &self.topics, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`AlterReplicaLogDirsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AlterReplicaLogDirTopic<'a> {
    pub name: &'a str,
    pub partitions: Vec<i32>,
}

impl<'a> AlterReplicaLogDirTopic<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            name: r.string(flexible)?,
            partitions: r.array(flexible, 4, Reader::i32)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(flexible, self.name)?;
        w.scalars(flexible, &self.partitions, Writer::i32)?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// `AlterReplicaLogDirsResponse`, versions 1-2.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AlterReplicaLogDirsResponse<'a> {
    pub throttle_time_ms: i32,
    pub results: Vec<AlterReplicaLogDirTopicResult<'a>>,
}

impl<'a> Message<'a> for AlterReplicaLogDirsResponse<'a> {
    const NAME: &'static str = "AlterReplicaLogDirsResponse";
    const API_KEY: Option<i16> = Some(34);
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(2);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            throttle_time_ms: r.i32()?,
            results: r.array(flexible, 3, |r| {
                AlterReplicaLogDirTopicResult::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.throttle_time_ms(self.throttle_time_ms);
        w.array(flexible, &self.results, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`AlterReplicaLogDirsResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AlterReplicaLogDirTopicResult<'a> {
    pub topic_name: &'a str,
    pub partitions: Vec<AlterReplicaLogDirPartitionResult>,
}

impl<'a> AlterReplicaLogDirTopicResult<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            topic_name: r.string(flexible)?,
            partitions: r.array(flexible, 6, |r| {
                AlterReplicaLogDirPartitionResult::read(r, version)
            })?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(flexible, self.topic_name)?;
        w.array(flexible, &self.partitions, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`AlterReplicaLogDirsResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AlterReplicaLogDirPartitionResult {
    pub partition_index: i32,
    pub error_code: i16,
}

impl AlterReplicaLogDirPartitionResult {
    #[inline]
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let it = Self {
            partition_index: r.i32()?,
            error_code: r.i16()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        w.end_struct(flexible);
        Ok(())
    }
}
