//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `LeaderChangeMessage`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LeaderChangeMessage {
    pub message_version: i16,
    pub leader_id: i32,
    pub voters: Vec<Voter>,
    pub granting_voters: Vec<Voter>,
}

impl<'a> Message<'a> for LeaderChangeMessage {
    const NAME: &'static str = "LeaderChangeMessage";
    const API_KEY: Option<i16> = Some(2);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            message_version: r.i16()?,
            leader_id: r.i32()?,
            voters: r.array(true, 5, |r| Voter::read(r, version))?,
            granting_voters: r.array(true, 5, |r| Voter::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i16(self.message_version);
        w.i32(self.leader_id);
        w.array(true, &self.voters, |w, it| it.write(w, version))?;
        w.array(true, &self.granting_voters, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`LeaderChangeMessage`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Voter {
    pub voter_id: i32,
    /// Versions 1+.
    pub voter_directory_id: TopicId,
}

impl Voter {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            voter_id: r.i32()?,
            voter_directory_id: if version >= 1 {
                r.uuid()?
            } else {
                TopicId::ZERO
            },
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.voter_id);
        if version >= 1 {
            w.uuid(self.voter_directory_id);
        } else if self.voter_directory_id != TopicId::ZERO {
            return Err(EncodeError::absent("Voter.voter_directory_id", version));
        }
        w.uvarint(0);
        Ok(())
    }
}

/// `SnapshotHeaderRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotHeaderRecord {
    pub message_version: i16,
    pub last_contained_log_timestamp: i64,
}

impl<'a> Message<'a> for SnapshotHeaderRecord {
    const NAME: &'static str = "SnapshotHeaderRecord";
    const API_KEY: Option<i16> = Some(3);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            message_version: r.i16()?,
            last_contained_log_timestamp: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i16(self.message_version);
        w.i64(self.last_contained_log_timestamp);
        w.uvarint(0);
        Ok(())
    }
}

/// `SnapshotFooterRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotFooterRecord {
    pub message_version: i16,
}

impl<'a> Message<'a> for SnapshotFooterRecord {
    const NAME: &'static str = "SnapshotFooterRecord";
    const API_KEY: Option<i16> = Some(4);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            message_version: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i16(self.message_version);
        w.uvarint(0);
        Ok(())
    }
}

/// `KRaftVersionRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct KRaftVersionRecord {
    pub message_version: i16,
    pub kraft_version: i16,
}

impl<'a> Message<'a> for KRaftVersionRecord {
    const NAME: &'static str = "KRaftVersionRecord";
    const API_KEY: Option<i16> = Some(5);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            message_version: r.i16()?,
            kraft_version: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i16(self.message_version);
        w.i16(self.kraft_version);
        w.uvarint(0);
        Ok(())
    }
}

/// `VotersRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VotersRecord {
    pub message_version: i16,
    pub voters: Vec<QuorumVoter>,
}

impl<'a> Message<'a> for VotersRecord {
    const NAME: &'static str = "VotersRecord";
    const API_KEY: Option<i16> = Some(6);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            message_version: r.i16()?,
            voters: r.array(true, 27, |r| QuorumVoter::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i16(self.message_version);
        w.array(true, &self.voters, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VotersRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct QuorumVoter {
    pub voter_id: i32,
    pub voter_directory_id: TopicId,
    pub endpoints: Vec<VoterEndpoint>,
    pub kraft_version_feature: KRaftVersionFeature,
}

impl QuorumVoter {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            voter_id: r.i32()?,
            voter_directory_id: r.uuid()?,
            endpoints: r.array(true, 5, |r| VoterEndpoint::read(r, version))?,
            kraft_version_feature: KRaftVersionFeature::read(r, version)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.voter_id);
        w.uuid(self.voter_directory_id);
        w.array(true, &self.endpoints, |w, it| it.write(w, version))?;
        self.kraft_version_feature.write(w, version)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VotersRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VoterEndpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl VoterEndpoint {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            host: r.string(true)?.to_owned(),
            port: r.u16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.string(true, &self.host)?;
        w.u16(self.port);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`VotersRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct KRaftVersionFeature {
    pub min_supported_version: i16,
    pub max_supported_version: i16,
}

impl KRaftVersionFeature {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            min_supported_version: r.i16()?,
            max_supported_version: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i16(self.min_supported_version);
        w.i16(self.max_supported_version);
        w.uvarint(0);
        Ok(())
    }
}
