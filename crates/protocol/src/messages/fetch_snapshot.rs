//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Records, Writer};

/// `FetchSnapshotRequest`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchSnapshotRequest<'a> {
    pub cluster_id: Option<&'a str>,
    pub replica_id: i32,
    pub max_bytes: i32,
    pub topics: Vec<SnapshotTopic<'a>>,
}

impl Default for FetchSnapshotRequest<'_> {
    fn default() -> Self {
        Self {
            cluster_id: None,
            replica_id: -1,
            max_bytes: i32::MAX,
            topics: Vec::new(),
        }
    }
}

impl<'a> Message<'a> for FetchSnapshotRequest<'a> {
    const NAME: &'static str = "FetchSnapshotRequest";
    const API_KEY: Option<i16> = Some(59);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            cluster_id: None,
            replica_id: r.i32()?,
            max_bytes: r.i32()?,
            topics: r.array(true, 3, |r| SnapshotTopic::read(r, version))?,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.cluster_id = r.nullable_string(true)?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.replica_id);
        w.i32(self.max_bytes);
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        let has_cluster_id = self.cluster_id.is_some();
        w.uvarint(u32::from(has_cluster_id));
        if has_cluster_id {
            w.tagged_field(0, |w| w.nullable_string(true, self.cluster_id))?;
        }

        Ok(())
    }
}

/// Part of [`FetchSnapshotRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotTopic<'a> {
    pub name: &'a str,
    pub partitions: Vec<SnapshotPartition>,
}

impl<'a> SnapshotTopic<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?,
            partitions: r.array(true, 30, |r| SnapshotPartition::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.name)?;
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`FetchSnapshotRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotPartition {
    pub partition: i32,
    pub current_leader_epoch: i32,
    pub snapshot_id: SnapshotToFetch,
    pub position: i64,
    /// Versions 1+.
    pub replica_directory_id: TopicId,
}

impl SnapshotPartition {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            partition: r.i32()?,
            current_leader_epoch: r.i32()?,
            snapshot_id: SnapshotToFetch::read(r, version)?,
            position: r.i64()?,
            replica_directory_id: TopicId::ZERO,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 if version >= 1 => it.replica_directory_id = r.uuid()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition);
        w.i32(self.current_leader_epoch);
        self.snapshot_id.write(w, version)?;
        w.i64(self.position);
        let has_replica_directory_id = version >= 1 && self.replica_directory_id != TopicId::ZERO;
        w.uvarint(u32::from(has_replica_directory_id));
        if has_replica_directory_id {
            w.tagged_field(0, |w| {
                w.uuid(self.replica_directory_id);
                Ok(())
            })?;
        }

        Ok(())
    }
}

/// Part of [`FetchSnapshotRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotToFetch {
    pub end_offset: i64,
    pub epoch: i32,
}

impl SnapshotToFetch {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            end_offset: r.i64()?,
            epoch: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i64(self.end_offset);
        w.i32(self.epoch);
        w.uvarint(0);
        Ok(())
    }
}

/// `FetchSnapshotResponse`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FetchSnapshotResponse<'a> {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub topics: Vec<FetchedSnapshotTopic<'a>>,
    /// Versions 1+.
    pub node_endpoints: Vec<SnapshotNodeEndpoint<'a>>,
}

impl<'a> Message<'a> for FetchSnapshotResponse<'a> {
    const NAME: &'static str = "FetchSnapshotResponse";
    const API_KEY: Option<i16> = Some(59);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            topics: r.array(true, 3, |r| FetchedSnapshotTopic::read(r, version))?,
            node_endpoints: Vec::new(),
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 if version >= 1 => {
                    it.node_endpoints =
                        r.array(true, 8, |r| SnapshotNodeEndpoint::read(r, version))?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.throttle_time_ms(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        if version < 1 && !self.node_endpoints.is_empty() {
            return Err(EncodeError::absent(
                "FetchSnapshotResponse.node_endpoints",
                version,
            ));
        }
        let has_node_endpoints = version >= 1 && !self.node_endpoints.is_empty();
        w.uvarint(u32::from(has_node_endpoints));
        if has_node_endpoints {
            w.tagged_field(0, |w| {
                w.array(true, &self.node_endpoints, |w, it| it.write(w, version))
            })?;
        }

        Ok(())
    }
}

/// Part of [`FetchSnapshotResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FetchedSnapshotTopic<'a> {
    pub name: &'a str,
    pub partitions: Vec<FetchedSnapshot<'a>>,
}

impl<'a> FetchedSnapshotTopic<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?,
            partitions: r.array(true, 37, |r| FetchedSnapshot::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.name)?;
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`FetchSnapshotResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FetchedSnapshot<'a> {
    pub index: i32,
    pub error_code: i16,
    pub snapshot_id: FetchedSnapshotId,
    pub current_leader: SnapshotLeader,
    pub size: i64,
    pub position: i64,
    pub unaligned_records: Option<Records<'a>>,
}

impl<'a> FetchedSnapshot<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            index: r.i32()?,
            error_code: r.i16()?,
            snapshot_id: FetchedSnapshotId::read(r, version)?,
            current_leader: SnapshotLeader::default(),
            size: r.i64()?,
            position: r.i64()?,
            unaligned_records: r.records(true)?,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.current_leader = SnapshotLeader::read(r, version)?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.index);
        w.error_code(self.error_code);
        self.snapshot_id.write(w, version)?;
        w.i64(self.size);
        w.i64(self.position);
        w.records(true, self.unaligned_records)?;
        let has_current_leader = self.current_leader != SnapshotLeader::default();
        w.uvarint(u32::from(has_current_leader));
        if has_current_leader {
            w.tagged_field(0, |w| self.current_leader.write(w, version))?;
        }

        Ok(())
    }
}

/// Part of [`FetchSnapshotResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FetchedSnapshotId {
    pub end_offset: i64,
    pub epoch: i32,
}

impl FetchedSnapshotId {
    #[inline]
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            end_offset: r.i64()?,
            epoch: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i64(self.end_offset);
        w.i32(self.epoch);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`FetchSnapshotResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotLeader {
    pub leader_id: i32,
    pub leader_epoch: i32,
}

impl SnapshotLeader {
    #[inline]
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            leader_id: r.i32()?,
            leader_epoch: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.leader_id);
        w.i32(self.leader_epoch);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`FetchSnapshotResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotNodeEndpoint<'a> {
    pub node_id: i32,
    pub host: &'a str,
    pub port: u16,
}

impl<'a> SnapshotNodeEndpoint<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            node_id: r.i32()?,
            host: r.string(true)?,
            port: r.u16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.node_id);
        w.string(true, self.host)?;
        w.u16(self.port);
        w.uvarint(0);
        Ok(())
    }
}
