//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `RegisterBrokerRecord`, versions 0-4.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterBrokerRecord {
    pub broker_id: i32,
    /// Versions 2+.
    pub is_migrating_zk_broker: bool,
    pub incarnation_id: TopicId,
    pub broker_epoch: i64,
    pub end_points: Vec<BrokerEndpoint>,
    pub features: Vec<BrokerFeature>,
    pub rack: Option<String>,
    pub fenced: bool,
    /// Versions 1+.
    pub in_controlled_shutdown: bool,
    /// Versions 3+.
    pub log_dirs: Vec<TopicId>,
    /// Versions 4+.
    pub cordoned_log_dirs: Option<Vec<TopicId>>,
}

impl Default for RegisterBrokerRecord {
    fn default() -> Self {
        Self {
            broker_id: 0,
            is_migrating_zk_broker: false,
            incarnation_id: TopicId::ZERO,
            broker_epoch: 0,
            end_points: Vec::new(),
            features: Vec::new(),
            rack: Some(String::new()),
            fenced: true,
            in_controlled_shutdown: false,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        }
    }
}

impl<'a> Message<'a> for RegisterBrokerRecord {
    const NAME: &'static str = "RegisterBrokerRecord";
    const API_KEY: Option<i16> = Some(0);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 4;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            broker_id: r.i32()?,
            is_migrating_zk_broker: if version >= 2 { r.bool()? } else { false },
            incarnation_id: r.uuid()?,
            broker_epoch: r.i64()?,
            end_points: r.array(true, 7, |r| BrokerEndpoint::read(r, version))?,
            features: r.array(true, 6, |r| BrokerFeature::read(r, version))?,
            rack: r.nullable_string(true)?.map(str::to_owned),
            fenced: r.bool()?,
            in_controlled_shutdown: if version >= 1 { r.bool()? } else { false },
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 if version >= 3 => it.log_dirs = r.array(true, 16, Reader::uuid)?,
                1 if version >= 4 => {
                    it.cordoned_log_dirs = r.nullable_array(true, 16, Reader::uuid)?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.broker_id);
        if version >= 2 {
            w.bool(self.is_migrating_zk_broker);
        }
        w.uuid(self.incarnation_id);
        w.i64(self.broker_epoch);
        w.array(true, &self.end_points, |w, it| it.write(w, version))?;
        w.array(true, &self.features, |w, it| it.write(w, version))?;
        w.nullable_string(true, self.rack.as_deref())?;
        w.bool(self.fenced);
        if version >= 1 {
            w.bool(self.in_controlled_shutdown);
        }
        let has_log_dirs = version >= 3 && !self.log_dirs.is_empty();
        let has_cordoned_log_dirs = version >= 4 && self.cordoned_log_dirs.is_some();
        w.uvarint(u32::from(has_log_dirs) + u32::from(has_cordoned_log_dirs));
        if has_log_dirs {
            w.tagged_field(0, |w| w.scalars(true, &self.log_dirs, Writer::uuid))?;
        }
        if has_cordoned_log_dirs {
            w.tagged_field(1, |w| {
                w.nullable_scalars(true, self.cordoned_log_dirs.as_deref(), Writer::uuid)
            })?;
        }

        Ok(())
    }
}

/// Part of [`RegisterBrokerRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BrokerEndpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
    pub security_protocol: i16,
}

impl BrokerEndpoint {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            host: r.string(true)?.to_owned(),
            port: r.u16()?,
            security_protocol: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.string(true, &self.host)?;
        w.u16(self.port);
        w.i16(self.security_protocol);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`RegisterBrokerRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BrokerFeature {
    pub name: String,
    pub min_supported_version: i16,
    pub max_supported_version: i16,
}

impl BrokerFeature {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            min_supported_version: r.i16()?,
            max_supported_version: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.i16(self.min_supported_version);
        w.i16(self.max_supported_version);
        w.uvarint(0);
        Ok(())
    }
}

/// `UnregisterBrokerRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UnregisterBrokerRecord {
    pub broker_id: i32,
    pub broker_epoch: i64,
}

impl<'a> Message<'a> for UnregisterBrokerRecord {
    const NAME: &'static str = "UnregisterBrokerRecord";
    const API_KEY: Option<i16> = Some(1);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            broker_id: r.i32()?,
            broker_epoch: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        w.uvarint(0);
        Ok(())
    }
}

/// `TopicRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopicRecord {
    pub name: String,
    pub topic_id: TopicId,
}

impl<'a> Message<'a> for TopicRecord {
    const NAME: &'static str = "TopicRecord";
    const API_KEY: Option<i16> = Some(2);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            topic_id: r.uuid()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.uuid(self.topic_id);
        w.uvarint(0);
        Ok(())
    }
}

/// `PartitionRecord`, versions 0-2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionRecord {
    pub partition_id: i32,
    pub topic_id: TopicId,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    pub removing_replicas: Vec<i32>,
    pub adding_replicas: Vec<i32>,
    pub leader: i32,
    pub leader_recovery_state: i8,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    /// Versions 1+.
    pub directories: Vec<TopicId>,
    /// Versions 2+.
    pub eligible_leader_replicas: Option<Vec<i32>>,
    /// Versions 2+.
    pub last_known_elr: Option<Vec<i32>>,
    pub shard: i32,
}

impl Default for PartitionRecord {
    fn default() -> Self {
        Self {
            partition_id: -1,
            topic_id: TopicId::ZERO,
            replicas: Vec::new(),
            isr: Vec::new(),
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            leader: -1,
            leader_recovery_state: 0,
            leader_epoch: -1,
            partition_epoch: -1,
            directories: Vec::new(),
            eligible_leader_replicas: None,
            last_known_elr: None,
            shard: -1,
        }
    }
}

impl<'a> Message<'a> for PartitionRecord {
    const NAME: &'static str = "PartitionRecord";
    const API_KEY: Option<i16> = Some(3);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            partition_id: r.i32()?,
            topic_id: r.uuid()?,
            replicas: r.array(true, 4, Reader::i32)?,
            isr: r.array(true, 4, Reader::i32)?,
            removing_replicas: r.array(true, 4, Reader::i32)?,
            adding_replicas: r.array(true, 4, Reader::i32)?,
            leader: r.i32()?,
            leader_recovery_state: 0,
            leader_epoch: r.i32()?,
            partition_epoch: r.i32()?,
            directories: if version >= 1 {
                r.array(true, 16, Reader::uuid)?
            } else {
                Vec::new()
            },
            eligible_leader_replicas: None,
            last_known_elr: None,
            shard: -1,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.leader_recovery_state = r.i8()?,
                1 if version >= 2 => {
                    it.eligible_leader_replicas = r.nullable_array(true, 4, Reader::i32)?
                }
                2 if version >= 2 => it.last_known_elr = r.nullable_array(true, 4, Reader::i32)?,
                1000 => it.shard = r.i32()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition_id);
        w.uuid(self.topic_id);
        w.scalars(true, &self.replicas, Writer::i32)?;
        w.scalars(true, &self.isr, Writer::i32)?;
        w.scalars(true, &self.removing_replicas, Writer::i32)?;
        w.scalars(true, &self.adding_replicas, Writer::i32)?;
        w.i32(self.leader);
        w.i32(self.leader_epoch);
        w.i32(self.partition_epoch);
        if version >= 1 {
            w.scalars(true, &self.directories, Writer::uuid)?;
        }
        let has_leader_recovery_state = self.leader_recovery_state != 0;
        let has_eligible_leader_replicas = version >= 2 && self.eligible_leader_replicas.is_some();
        let has_last_known_elr = version >= 2 && self.last_known_elr.is_some();
        let has_shard = self.shard != -1;
        w.uvarint(
            u32::from(has_leader_recovery_state)
                + u32::from(has_eligible_leader_replicas)
                + u32::from(has_last_known_elr)
                + u32::from(has_shard),
        );
        if has_leader_recovery_state {
            w.tagged_field(0, |w| {
                w.i8(self.leader_recovery_state);
                Ok(())
            })?;
        }
        if has_eligible_leader_replicas {
            w.tagged_field(1, |w| {
                w.nullable_scalars(true, self.eligible_leader_replicas.as_deref(), Writer::i32)
            })?;
        }
        if has_last_known_elr {
            w.tagged_field(2, |w| {
                w.nullable_scalars(true, self.last_known_elr.as_deref(), Writer::i32)
            })?;
        }
        if has_shard {
            w.tagged_field(1000, |w| {
                w.i32(self.shard);
                Ok(())
            })?;
        }

        Ok(())
    }
}

/// `ConfigRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigRecord {
    pub resource_type: i8,
    pub resource_name: String,
    pub name: String,
    pub value: Option<String>,
}

impl Default for ConfigRecord {
    fn default() -> Self {
        Self {
            resource_type: 0,
            resource_name: String::new(),
            name: String::new(),
            value: Some(String::new()),
        }
    }
}

impl<'a> Message<'a> for ConfigRecord {
    const NAME: &'static str = "ConfigRecord";
    const API_KEY: Option<i16> = Some(4);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            resource_type: r.i8()?,
            resource_name: r.string(true)?.to_owned(),
            name: r.string(true)?.to_owned(),
            value: r.nullable_string(true)?.map(str::to_owned),
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i8(self.resource_type);
        w.string(true, &self.resource_name)?;
        w.string(true, &self.name)?;
        w.nullable_string(true, self.value.as_deref())?;
        w.uvarint(0);
        Ok(())
    }
}

/// `PartitionChangeRecord`, versions 0-2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionChangeRecord {
    pub partition_id: i32,
    pub topic_id: TopicId,
    pub isr: Option<Vec<i32>>,
    pub leader: i32,
    pub replicas: Option<Vec<i32>>,
    pub removing_replicas: Option<Vec<i32>>,
    pub adding_replicas: Option<Vec<i32>>,
    pub leader_recovery_state: i8,
    /// Versions 1+.
    pub directories: Option<Vec<TopicId>>,
    /// Versions 2+.
    pub eligible_leader_replicas: Option<Vec<i32>>,
    /// Versions 2+.
    pub last_known_elr: Option<Vec<i32>>,
}

impl Default for PartitionChangeRecord {
    fn default() -> Self {
        Self {
            partition_id: -1,
            topic_id: TopicId::ZERO,
            isr: None,
            leader: -2,
            replicas: None,
            removing_replicas: None,
            adding_replicas: None,
            leader_recovery_state: -1,
            directories: None,
            eligible_leader_replicas: None,
            last_known_elr: None,
        }
    }
}

impl<'a> Message<'a> for PartitionChangeRecord {
    const NAME: &'static str = "PartitionChangeRecord";
    const API_KEY: Option<i16> = Some(5);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            partition_id: r.i32()?,
            topic_id: r.uuid()?,
            isr: None,
            leader: -2,
            replicas: None,
            removing_replicas: None,
            adding_replicas: None,
            leader_recovery_state: -1,
            directories: None,
            eligible_leader_replicas: None,
            last_known_elr: None,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.isr = r.nullable_array(true, 4, Reader::i32)?,
                1 => it.leader = r.i32()?,
                2 => it.replicas = r.nullable_array(true, 4, Reader::i32)?,
                3 => it.removing_replicas = r.nullable_array(true, 4, Reader::i32)?,
                4 => it.adding_replicas = r.nullable_array(true, 4, Reader::i32)?,
                5 => it.leader_recovery_state = r.i8()?,
                6 if version >= 2 => {
                    it.eligible_leader_replicas = r.nullable_array(true, 4, Reader::i32)?
                }
                7 if version >= 2 => it.last_known_elr = r.nullable_array(true, 4, Reader::i32)?,
                8 if version >= 1 => it.directories = r.nullable_array(true, 16, Reader::uuid)?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition_id);
        w.uuid(self.topic_id);
        let has_isr = self.isr.is_some();
        let has_leader = self.leader != -2;
        let has_replicas = self.replicas.is_some();
        let has_removing_replicas = self.removing_replicas.is_some();
        let has_adding_replicas = self.adding_replicas.is_some();
        let has_leader_recovery_state = self.leader_recovery_state != -1;
        let has_eligible_leader_replicas = version >= 2 && self.eligible_leader_replicas.is_some();
        let has_last_known_elr = version >= 2 && self.last_known_elr.is_some();
        let has_directories = version >= 1 && self.directories.is_some();
        w.uvarint(
            u32::from(has_isr)
                + u32::from(has_leader)
                + u32::from(has_replicas)
                + u32::from(has_removing_replicas)
                + u32::from(has_adding_replicas)
                + u32::from(has_leader_recovery_state)
                + u32::from(has_eligible_leader_replicas)
                + u32::from(has_last_known_elr)
                + u32::from(has_directories),
        );
        if has_isr {
            w.tagged_field(0, |w| {
                w.nullable_scalars(true, self.isr.as_deref(), Writer::i32)
            })?;
        }
        if has_leader {
            w.tagged_field(1, |w| {
                w.i32(self.leader);
                Ok(())
            })?;
        }
        if has_replicas {
            w.tagged_field(2, |w| {
                w.nullable_scalars(true, self.replicas.as_deref(), Writer::i32)
            })?;
        }
        if has_removing_replicas {
            w.tagged_field(3, |w| {
                w.nullable_scalars(true, self.removing_replicas.as_deref(), Writer::i32)
            })?;
        }
        if has_adding_replicas {
            w.tagged_field(4, |w| {
                w.nullable_scalars(true, self.adding_replicas.as_deref(), Writer::i32)
            })?;
        }
        if has_leader_recovery_state {
            w.tagged_field(5, |w| {
                w.i8(self.leader_recovery_state);
                Ok(())
            })?;
        }
        if has_eligible_leader_replicas {
            w.tagged_field(6, |w| {
                w.nullable_scalars(true, self.eligible_leader_replicas.as_deref(), Writer::i32)
            })?;
        }
        if has_last_known_elr {
            w.tagged_field(7, |w| {
                w.nullable_scalars(true, self.last_known_elr.as_deref(), Writer::i32)
            })?;
        }
        if has_directories {
            w.tagged_field(8, |w| {
                w.nullable_scalars(true, self.directories.as_deref(), Writer::uuid)
            })?;
        }

        Ok(())
    }
}

/// `FenceBrokerRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FenceBrokerRecord {
    pub id: i32,
    pub epoch: i64,
}

impl<'a> Message<'a> for FenceBrokerRecord {
    const NAME: &'static str = "FenceBrokerRecord";
    const API_KEY: Option<i16> = Some(7);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            id: r.i32()?,
            epoch: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.id);
        w.i64(self.epoch);
        w.uvarint(0);
        Ok(())
    }
}

/// `UnfenceBrokerRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UnfenceBrokerRecord {
    pub id: i32,
    pub epoch: i64,
}

impl<'a> Message<'a> for UnfenceBrokerRecord {
    const NAME: &'static str = "UnfenceBrokerRecord";
    const API_KEY: Option<i16> = Some(8);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            id: r.i32()?,
            epoch: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.id);
        w.i64(self.epoch);
        w.uvarint(0);
        Ok(())
    }
}

/// `RemoveTopicRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RemoveTopicRecord {
    pub topic_id: TopicId,
}

impl<'a> Message<'a> for RemoveTopicRecord {
    const NAME: &'static str = "RemoveTopicRecord";
    const API_KEY: Option<i16> = Some(9);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_id: r.uuid()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.uvarint(0);
        Ok(())
    }
}

/// `DelegationTokenRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DelegationTokenRecord {
    pub owner: String,
    pub requester: String,
    pub renewers: Vec<String>,
    pub issue_timestamp: i64,
    pub max_timestamp: i64,
    pub expiration_timestamp: i64,
    pub token_id: String,
}

impl<'a> Message<'a> for DelegationTokenRecord {
    const NAME: &'static str = "DelegationTokenRecord";
    const API_KEY: Option<i16> = Some(10);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            owner: r.string(true)?.to_owned(),
            requester: r.string(true)?.to_owned(),
            renewers: r.array(true, 1, |r| r.string(true).map(str::to_owned))?,
            issue_timestamp: r.i64()?,
            max_timestamp: r.i64()?,
            expiration_timestamp: r.i64()?,
            token_id: r.string(true)?.to_owned(),
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.owner)?;
        w.string(true, &self.requester)?;
        w.array(true, &self.renewers, |w, it| w.string(true, it))?;
        w.i64(self.issue_timestamp);
        w.i64(self.max_timestamp);
        w.i64(self.expiration_timestamp);
        w.string(true, &self.token_id)?;
        w.uvarint(0);
        Ok(())
    }
}

/// `UserScramCredentialRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UserScramCredentialRecord {
    pub name: String,
    pub mechanism: i8,
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
    pub iterations: i32,
}

impl<'a> Message<'a> for UserScramCredentialRecord {
    const NAME: &'static str = "UserScramCredentialRecord";
    const API_KEY: Option<i16> = Some(11);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            mechanism: r.i8()?,
            salt: r.bytes(true)?.to_vec(),
            stored_key: r.bytes(true)?.to_vec(),
            server_key: r.bytes(true)?.to_vec(),
            iterations: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.i8(self.mechanism);
        w.bytes(true, &self.salt)?;
        w.bytes(true, &self.stored_key)?;
        w.bytes(true, &self.server_key)?;
        w.i32(self.iterations);
        w.uvarint(0);
        Ok(())
    }
}

/// `FeatureLevelRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FeatureLevelRecord {
    pub name: String,
    pub feature_level: i16,
}

impl<'a> Message<'a> for FeatureLevelRecord {
    const NAME: &'static str = "FeatureLevelRecord";
    const API_KEY: Option<i16> = Some(12);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            feature_level: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.i16(self.feature_level);
        w.uvarint(0);
        Ok(())
    }
}

/// `ClientQuotaRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ClientQuotaRecord {
    pub entity: Vec<EntityData>,
    pub key: String,
    pub value: i64,
    pub remove: bool,
}

impl<'a> Message<'a> for ClientQuotaRecord {
    const NAME: &'static str = "ClientQuotaRecord";
    const API_KEY: Option<i16> = Some(14);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            entity: r.array(true, 3, |r| EntityData::read(r, version))?,
            key: r.string(true)?.to_owned(),
            value: r.i64()?,
            remove: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(true, &self.entity, |w, it| it.write(w, version))?;
        w.string(true, &self.key)?;
        w.i64(self.value);
        w.bool(self.remove);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`ClientQuotaRecord`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntityData {
    pub entity_type: String,
    pub entity_name: Option<String>,
}

impl Default for EntityData {
    fn default() -> Self {
        Self {
            entity_type: String::new(),
            entity_name: Some(String::new()),
        }
    }
}

impl EntityData {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            entity_type: r.string(true)?.to_owned(),
            entity_name: r.nullable_string(true)?.map(str::to_owned),
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.entity_type)?;
        w.nullable_string(true, self.entity_name.as_deref())?;
        w.uvarint(0);
        Ok(())
    }
}

/// `ProducerIdsRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerIdsRecord {
    pub broker_id: i32,
    pub broker_epoch: i64,
    pub next_producer_id: i64,
}

impl Default for ProducerIdsRecord {
    fn default() -> Self {
        Self {
            broker_id: 0,
            broker_epoch: -1,
            next_producer_id: 0,
        }
    }
}

impl<'a> Message<'a> for ProducerIdsRecord {
    const NAME: &'static str = "ProducerIdsRecord";
    const API_KEY: Option<i16> = Some(15);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            broker_id: r.i32()?,
            broker_epoch: r.i64()?,
            next_producer_id: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        w.i64(self.next_producer_id);
        w.uvarint(0);
        Ok(())
    }
}

/// `BrokerRegistrationChangeRecord`, versions 0-3.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BrokerRegistrationChangeRecord {
    pub broker_id: i32,
    pub broker_epoch: i64,
    pub fenced: i8,
    /// Versions 1+.
    pub in_controlled_shutdown: i8,
    /// Versions 2+.
    pub log_dirs: Vec<TopicId>,
    /// Versions 3+.
    pub cordoned_log_dirs: Option<Vec<TopicId>>,
}

impl<'a> Message<'a> for BrokerRegistrationChangeRecord {
    const NAME: &'static str = "BrokerRegistrationChangeRecord";
    const API_KEY: Option<i16> = Some(17);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 3;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let mut it = Self {
            broker_id: r.i32()?,
            broker_epoch: r.i64()?,
            fenced: 0,
            in_controlled_shutdown: 0,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.fenced = r.i8()?,
                1 if version >= 1 => it.in_controlled_shutdown = r.i8()?,
                2 if version >= 2 => it.log_dirs = r.array(true, 16, Reader::uuid)?,
                3 if version >= 3 => {
                    it.cordoned_log_dirs = r.nullable_array(true, 16, Reader::uuid)?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        let has_fenced = self.fenced != 0;
        let has_in_controlled_shutdown = version >= 1 && self.in_controlled_shutdown != 0;
        let has_log_dirs = version >= 2 && !self.log_dirs.is_empty();
        let has_cordoned_log_dirs = version >= 3 && self.cordoned_log_dirs.is_some();
        w.uvarint(
            u32::from(has_fenced)
                + u32::from(has_in_controlled_shutdown)
                + u32::from(has_log_dirs)
                + u32::from(has_cordoned_log_dirs),
        );
        if has_fenced {
            w.tagged_field(0, |w| {
                w.i8(self.fenced);
                Ok(())
            })?;
        }
        if has_in_controlled_shutdown {
            w.tagged_field(1, |w| {
                w.i8(self.in_controlled_shutdown);
                Ok(())
            })?;
        }
        if has_log_dirs {
            w.tagged_field(2, |w| w.scalars(true, &self.log_dirs, Writer::uuid))?;
        }
        if has_cordoned_log_dirs {
            w.tagged_field(3, |w| {
                w.nullable_scalars(true, self.cordoned_log_dirs.as_deref(), Writer::uuid)
            })?;
        }

        Ok(())
    }
}

/// `AccessControlEntryRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AccessControlEntryRecord {
    pub id: TopicId,
    pub resource_type: i8,
    pub resource_name: String,
    pub pattern_type: i8,
    pub principal: String,
    pub host: String,
    pub operation: i8,
    pub permission_type: i8,
}

impl<'a> Message<'a> for AccessControlEntryRecord {
    const NAME: &'static str = "AccessControlEntryRecord";
    const API_KEY: Option<i16> = Some(18);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            id: r.uuid()?,
            resource_type: r.i8()?,
            resource_name: r.string(true)?.to_owned(),
            pattern_type: r.i8()?,
            principal: r.string(true)?.to_owned(),
            host: r.string(true)?.to_owned(),
            operation: r.i8()?,
            permission_type: r.i8()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.id);
        w.i8(self.resource_type);
        w.string(true, &self.resource_name)?;
        w.i8(self.pattern_type);
        w.string(true, &self.principal)?;
        w.string(true, &self.host)?;
        w.i8(self.operation);
        w.i8(self.permission_type);
        w.uvarint(0);
        Ok(())
    }
}

/// `RemoveAccessControlEntryRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RemoveAccessControlEntryRecord {
    pub id: TopicId,
}

impl<'a> Message<'a> for RemoveAccessControlEntryRecord {
    const NAME: &'static str = "RemoveAccessControlEntryRecord";
    const API_KEY: Option<i16> = Some(19);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self { id: r.uuid()? };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.id);
        w.uvarint(0);
        Ok(())
    }
}

/// `NoOpRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct NoOpRecord {}

impl<'a> Message<'a> for NoOpRecord {
    const NAME: &'static str = "NoOpRecord";
    const API_KEY: Option<i16> = Some(20);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {};
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uvarint(0);
        Ok(())
    }
}

/// `ZkMigrationStateRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ZkMigrationStateRecord {
    pub zk_migration_state: i8,
}

impl<'a> Message<'a> for ZkMigrationStateRecord {
    const NAME: &'static str = "ZkMigrationStateRecord";
    const API_KEY: Option<i16> = Some(21);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            zk_migration_state: r.i8()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i8(self.zk_migration_state);
        w.uvarint(0);
        Ok(())
    }
}

/// `RemoveUserScramCredentialRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RemoveUserScramCredentialRecord {
    pub name: String,
    pub mechanism: i8,
}

impl<'a> Message<'a> for RemoveUserScramCredentialRecord {
    const NAME: &'static str = "RemoveUserScramCredentialRecord";
    const API_KEY: Option<i16> = Some(22);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            mechanism: r.i8()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.i8(self.mechanism);
        w.uvarint(0);
        Ok(())
    }
}

/// `BeginTransactionRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BeginTransactionRecord {
    pub name: Option<String>,
}

impl<'a> Message<'a> for BeginTransactionRecord {
    const NAME: &'static str = "BeginTransactionRecord";
    const API_KEY: Option<i16> = Some(23);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let mut it = Self { name: None };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.name = r.nullable_string(true)?.map(str::to_owned),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        let has_name = self.name.is_some();
        w.uvarint(u32::from(has_name));
        if has_name {
            w.tagged_field(0, |w| w.nullable_string(true, self.name.as_deref()))?;
        }

        Ok(())
    }
}

/// `EndTransactionRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EndTransactionRecord {}

impl<'a> Message<'a> for EndTransactionRecord {
    const NAME: &'static str = "EndTransactionRecord";
    const API_KEY: Option<i16> = Some(24);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {};
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uvarint(0);
        Ok(())
    }
}

/// `AbortTransactionRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AbortTransactionRecord {
    pub reason: Option<String>,
}

impl<'a> Message<'a> for AbortTransactionRecord {
    const NAME: &'static str = "AbortTransactionRecord";
    const API_KEY: Option<i16> = Some(25);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let mut it = Self { reason: None };
        r.tagged_fields(|tag, r| {
            match tag {
                0 => it.reason = r.nullable_string(true)?.map(str::to_owned),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        let has_reason = self.reason.is_some();
        w.uvarint(u32::from(has_reason));
        if has_reason {
            w.tagged_field(0, |w| w.nullable_string(true, self.reason.as_deref()))?;
        }

        Ok(())
    }
}

/// `RemoveDelegationTokenRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RemoveDelegationTokenRecord {
    pub token_id: String,
}

impl<'a> Message<'a> for RemoveDelegationTokenRecord {
    const NAME: &'static str = "RemoveDelegationTokenRecord";
    const API_KEY: Option<i16> = Some(26);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            token_id: r.string(true)?.to_owned(),
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.token_id)?;
        w.uvarint(0);
        Ok(())
    }
}

/// `RegisterControllerRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RegisterControllerRecord {
    pub controller_id: i32,
    pub incarnation_id: TopicId,
    pub zk_migration_ready: bool,
    pub end_points: Vec<ControllerEndpoint>,
    pub features: Vec<ControllerFeature>,
}

impl<'a> Message<'a> for RegisterControllerRecord {
    const NAME: &'static str = "RegisterControllerRecord";
    const API_KEY: Option<i16> = Some(27);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            controller_id: r.i32()?,
            incarnation_id: r.uuid()?,
            zk_migration_ready: r.bool()?,
            end_points: r.array(true, 7, |r| ControllerEndpoint::read(r, version))?,
            features: r.array(true, 6, |r| ControllerFeature::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.controller_id);
        w.uuid(self.incarnation_id);
        w.bool(self.zk_migration_ready);
        w.array(true, &self.end_points, |w, it| it.write(w, version))?;
        w.array(true, &self.features, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`RegisterControllerRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ControllerEndpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
    pub security_protocol: i16,
}

impl ControllerEndpoint {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            host: r.string(true)?.to_owned(),
            port: r.u16()?,
            security_protocol: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.string(true, &self.host)?;
        w.u16(self.port);
        w.i16(self.security_protocol);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`RegisterControllerRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ControllerFeature {
    pub name: String,
    pub min_supported_version: i16,
    pub max_supported_version: i16,
}

impl ControllerFeature {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?.to_owned(),
            min_supported_version: r.i16()?,
            max_supported_version: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.name)?;
        w.i16(self.min_supported_version);
        w.i16(self.max_supported_version);
        w.uvarint(0);
        Ok(())
    }
}

/// `ClearElrRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ClearElrRecord {
    pub topic_name: String,
}

impl<'a> Message<'a> for ClearElrRecord {
    const NAME: &'static str = "ClearElrRecord";
    const API_KEY: Option<i16> = Some(28);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_name: r.string(true)?.to_owned(),
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, &self.topic_name)?;
        w.uvarint(0);
        Ok(())
    }
}

/// `UnregisterControllerRecord`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UnregisterControllerRecord {
    pub controller_id: i32,
}

impl<'a> Message<'a> for UnregisterControllerRecord {
    const NAME: &'static str = "UnregisterControllerRecord";
    const API_KEY: Option<i16> = Some(29);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            controller_id: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.controller_id);
        w.uvarint(0);
        Ok(())
    }
}
