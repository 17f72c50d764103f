//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `VoteRequest`, versions 0-2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteRequest<'a> {
    pub cluster_id: Option<&'a str>,
    /// Versions 1+.
    pub voter_id: i32,
    pub topics: Vec<VoteTopic<'a>>,
}

impl Default for VoteRequest<'_> {
    fn default() -> Self {
        Self {
            cluster_id: None,
            voter_id: -1,
            topics: Vec::new(),
        }
    }
}

impl<'a> Message<'a> for VoteRequest<'a> {
    const NAME: &'static str = "VoteRequest";
    const API_KEY: Option<i16> = Some(52);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            cluster_id: r.nullable_string(true)?,
            voter_id: if version >= 1 { r.i32()? } else { -1 },
            topics: r.array(true, 3, |r| VoteTopic::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.nullable_string(true, self.cluster_id)?;
        if version >= 1 {
            w.i32(self.voter_id);
        }
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VoteRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VoteTopic<'a> {
    pub topic_name: &'a str,
    pub partitions: Vec<Candidacy>,
}

impl<'a> VoteTopic<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_name: r.string(true)?,
            partitions: r.array(true, 25, |r| Candidacy::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.topic_name)?;
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VoteRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Candidacy {
    pub partition_index: i32,
    pub replica_epoch: i32,
    pub replica_id: i32,
    /// Versions 1+.
    pub replica_directory_id: TopicId,
    /// Versions 1+.
    pub voter_directory_id: TopicId,
    pub last_offset_epoch: i32,
    pub last_offset: i64,
    /// Versions 2+.
    pub pre_vote: bool,
}

impl Candidacy {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            partition_index: r.i32()?,
            replica_epoch: r.i32()?,
            replica_id: r.i32()?,
            replica_directory_id: if version >= 1 {
                r.uuid()?
            } else {
                TopicId::ZERO
            },
            voter_directory_id: if version >= 1 {
                r.uuid()?
            } else {
                TopicId::ZERO
            },
            last_offset_epoch: r.i32()?,
            last_offset: r.i64()?,
            pre_vote: if version >= 2 { r.bool()? } else { false },
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition_index);
        w.i32(self.replica_epoch);
        w.i32(self.replica_id);
        if version >= 1 {
            w.uuid(self.replica_directory_id);
            w.uuid(self.voter_directory_id);
        }
        w.i32(self.last_offset_epoch);
        w.i64(self.last_offset);
        if version >= 2 {
            w.bool(self.pre_vote);
        } else if self.pre_vote {
            return Err(EncodeError::absent("Candidacy.pre_vote", version));
        }
        w.uvarint(0);
        Ok(())
    }
}

/// `VoteResponse`, versions 0-2.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VoteResponse<'a> {
    pub error_code: i16,
    pub topics: Vec<VoteTopicResult<'a>>,
    /// Versions 1+.
    pub node_endpoints: Vec<NodeEndpoint<'a>>,
}

impl<'a> Message<'a> for VoteResponse<'a> {
    const NAME: &'static str = "VoteResponse";
    const API_KEY: Option<i16> = Some(52);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            error_code: r.i16()?,
            topics: r.array(true, 3, |r| VoteTopicResult::read(r, version))?,
            node_endpoints: Vec::new(),
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 if version >= 1 => {
                    it.node_endpoints = r.array(true, 8, |r| NodeEndpoint::read(r, version))?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.error_code(self.error_code);
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        if version < 1 && !self.node_endpoints.is_empty() {
            return Err(EncodeError::absent("VoteResponse.node_endpoints", version));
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

/// Part of [`VoteResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VoteTopicResult<'a> {
    pub topic_name: &'a str,
    pub partitions: Vec<VoteResult>,
}

impl<'a> VoteTopicResult<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_name: r.string(true)?,
            partitions: r.array(true, 16, |r| VoteResult::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.topic_name)?;
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VoteResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VoteResult {
    pub partition_index: i32,
    pub error_code: i16,
    pub leader_id: i32,
    pub leader_epoch: i32,
    pub vote_granted: bool,
}

impl VoteResult {
    #[inline]
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            partition_index: r.i32()?,
            error_code: r.i16()?,
            leader_id: r.i32()?,
            leader_epoch: r.i32()?,
            vote_granted: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        w.i32(self.leader_id);
        w.i32(self.leader_epoch);
        w.bool(self.vote_granted);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VoteResponse`].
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
