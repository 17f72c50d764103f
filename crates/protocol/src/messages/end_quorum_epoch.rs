//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `EndQuorumEpochRequest`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EndQuorumEpochRequest<'a> {
    pub cluster_id: Option<&'a str>,
    pub topics: Vec<EpochTopic<'a>>,
    /// Versions 1+.
    pub leader_endpoints: Vec<LeaderEndpoint<'a>>,
}

impl<'a> Message<'a> for EndQuorumEpochRequest<'a> {
    const NAME: &'static str = "EndQuorumEpochRequest";
    const API_KEY: Option<i16> = Some(54);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(1);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            cluster_id: r.nullable_string(flexible)?,
            topics: r.array(flexible, 3, |r| EpochTopic::read(r, version))?,
            leader_endpoints: if version >= 1 {
                r.array(flexible, 5, |r| LeaderEndpoint::read(r, version))?
            } else {
                Vec::new()
            },
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.nullable_string(flexible, self.cluster_id)?;
        w.array(flexible, &self.topics, |w, it| it.write(w, version))?;
        if version >= 1 {
            w.array(flexible, &self.leader_endpoints, |w, it| {
                it.write(w, version)
            })?;
        }
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`EndQuorumEpochRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EpochTopic<'a> {
    pub topic_name: &'a str,
    pub partitions: Vec<EpochPartition>,
}

impl<'a> EpochTopic<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            topic_name: r.string(flexible)?,
            partitions: r.array(flexible, 14, |r| EpochPartition::read(r, version))?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(flexible, self.topic_name)?;
        w.array(flexible, &self.partitions, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`EndQuorumEpochRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EpochPartition {
    pub partition_index: i32,
    pub leader_id: i32,
    pub leader_epoch: i32,
    /// Version 0.
    pub preferred_successors: Vec<i32>,
    /// Versions 1+.
    pub preferred_candidates: Vec<Successor>,
}

impl EpochPartition {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            partition_index: r.i32()?,
            leader_id: r.i32()?,
            leader_epoch: r.i32()?,
            preferred_successors: if version <= 0 {
                r.array(flexible, 4, Reader::i32)?
            } else {
                Vec::new()
            },
            preferred_candidates: if version >= 1 {
                r.array(flexible, 21, |r| Successor::read(r, version))?
            } else {
                Vec::new()
            },
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.i32(self.partition_index);
        w.i32(self.leader_id);
        w.i32(self.leader_epoch);
        if version <= 0 {
            w.scalars(flexible, &self.preferred_successors, Writer::i32)?;
        }
        if version >= 1 {
            w.array(flexible, &self.preferred_candidates, |w, it| {
                it.write(w, version)
            })?;
        }
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`EndQuorumEpochRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Successor {
    pub candidate_id: i32,
    pub candidate_directory_id: TopicId,
}

impl Successor {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            candidate_id: r.i32()?,
            candidate_directory_id: r.uuid()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.candidate_id);
        w.uuid(self.candidate_directory_id);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`EndQuorumEpochRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LeaderEndpoint<'a> {
    pub name: &'a str,
    pub host: &'a str,
    pub port: u16,
}

impl<'a> LeaderEndpoint<'a> {
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?,
            host: r.string(true)?,
            port: r.u16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.name)?;
        w.string(true, self.host)?;
        w.u16(self.port);
        w.uvarint(0);
        Ok(())
    }
}

/// `EndQuorumEpochResponse`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EndQuorumEpochResponse<'a> {
    pub error_code: i16,
    pub topics: Vec<EpochTopicResult<'a>>,
    /// Versions 1+.
    pub node_endpoints: Vec<NodeEndpoint<'a>>,
}

impl<'a> Message<'a> for EndQuorumEpochResponse<'a> {
    const NAME: &'static str = "EndQuorumEpochResponse";
    const API_KEY: Option<i16> = Some(54);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(1);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let mut it = Self {
            error_code: r.i16()?,
            topics: r.array(flexible, 3, |r| EpochTopicResult::read(r, version))?,
            node_endpoints: Vec::new(),
        };
        if flexible {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => {
                        it.node_endpoints = r.array(true, 8, |r| NodeEndpoint::read(r, version))?
                    }
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.error_code(self.error_code);
        w.array(flexible, &self.topics, |w, it| it.write(w, version))?;
        if version < 1 && !self.node_endpoints.is_empty() {
            return Err(EncodeError::absent(
                "EndQuorumEpochResponse.node_endpoints",
                version,
            ));
        }
        if flexible {
            let has_node_endpoints = !self.node_endpoints.is_empty();
            w.uvarint(u32::from(has_node_endpoints));
            if has_node_endpoints {
                w.tagged_field(0, |w| {
                    w.array(true, &self.node_endpoints, |w, it| it.write(w, version))
                })?;
            }
        }
        Ok(())
    }
}

/// Part of [`EndQuorumEpochResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EpochTopicResult<'a> {
    pub topic_name: &'a str,
    pub partitions: Vec<EpochResult>,
}

impl<'a> EpochTopicResult<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            topic_name: r.string(flexible)?,
            partitions: r.array(flexible, 14, |r| EpochResult::read(r, version))?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(flexible, self.topic_name)?;
        w.array(flexible, &self.partitions, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`EndQuorumEpochResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EpochResult {
    pub partition_index: i32,
    pub error_code: i16,
    pub leader_id: i32,
    pub leader_epoch: i32,
}

impl EpochResult {
    #[inline]
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            partition_index: r.i32()?,
            error_code: r.i16()?,
            leader_id: r.i32()?,
            leader_epoch: r.i32()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        w.i32(self.leader_id);
        w.i32(self.leader_epoch);
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`EndQuorumEpochResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct NodeEndpoint<'a> {
    pub node_id: i32,
    pub host: &'a str,
    pub port: u16,
}

impl<'a> NodeEndpoint<'a> {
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
