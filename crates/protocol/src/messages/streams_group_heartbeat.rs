//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `StreamsGroupHeartbeatRequest`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupHeartbeatRequest<'a> {
    pub group_id: &'a str,
    pub member_id: &'a str,
    pub member_epoch: i32,
    pub endpoint_information_epoch: i32,
    pub instance_id: Option<&'a str>,
    pub rack_id: Option<&'a str>,
    pub rebalance_timeout_ms: i32,
    pub topology: Option<Topology<'a>>,
    pub active_tasks: Option<Vec<TaskIds<'a>>>,
    pub standby_tasks: Option<Vec<TaskIds<'a>>>,
    pub warmup_tasks: Option<Vec<TaskIds<'a>>>,
    pub process_id: Option<&'a str>,
    pub user_endpoint: Option<Endpoint<'a>>,
    pub client_tags: Option<Vec<KeyValue<'a>>>,
    pub task_offsets: Option<Vec<TaskOffset<'a>>>,
    pub task_end_offsets: Option<Vec<TaskOffset<'a>>>,
    pub shutdown_application: bool,
}

impl Default for StreamsGroupHeartbeatRequest<'_> {
    fn default() -> Self {
        Self {
            group_id: "",
            member_id: "",
            member_epoch: 0,
            endpoint_information_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            topology: None,
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            process_id: None,
            user_endpoint: None,
            client_tags: None,
            task_offsets: None,
            task_end_offsets: None,
            shutdown_application: false,
        }
    }
}

impl<'a> Message<'a> for StreamsGroupHeartbeatRequest<'a> {
    const NAME: &'static str = "StreamsGroupHeartbeatRequest";
    const API_KEY: Option<i16> = Some(88);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            group_id: r.string(true)?,
            member_id: r.string(true)?,
            member_epoch: r.i32()?,
            endpoint_information_epoch: r.i32()?,
            instance_id: r.nullable_string(true)?,
            rack_id: r.nullable_string(true)?,
            rebalance_timeout_ms: r.i32()?,
            topology: if r.is_present()? {
                Some(Topology::read(r, version)?)
            } else {
                None
            },
            active_tasks: r.nullable_array(true, 3, |r| TaskIds::read(r, version))?,
            standby_tasks: r.nullable_array(true, 3, |r| TaskIds::read(r, version))?,
            warmup_tasks: r.nullable_array(true, 3, |r| TaskIds::read(r, version))?,
            process_id: r.nullable_string(true)?,
            user_endpoint: if r.is_present()? {
                Some(Endpoint::read(r, version)?)
            } else {
                None
            },
            client_tags: r.nullable_array(true, 3, |r| KeyValue::read(r, version))?,
            task_offsets: r.nullable_array(true, 14, |r| TaskOffset::read(r, version))?,
            task_end_offsets: r.nullable_array(true, 14, |r| TaskOffset::read(r, version))?,
            shutdown_application: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.group_id)?;
        w.string(true, self.member_id)?;
        w.i32(self.member_epoch);
        w.i32(self.endpoint_information_epoch);
        w.nullable_string(true, self.instance_id)?;
        w.nullable_string(true, self.rack_id)?;
        w.i32(self.rebalance_timeout_ms);
        w.is_present(self.topology.is_some());
        if let Some(it) = &self.topology {
            it.write(w, version)?;
        }
        w.nullable_array(true, self.active_tasks.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_array(true, self.standby_tasks.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_array(true, self.warmup_tasks.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_string(true, self.process_id)?;
        w.is_present(self.user_endpoint.is_some());
        if let Some(it) = &self.user_endpoint {
            it.write(w, version)?;
        }
        w.nullable_array(true, self.client_tags.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_array(true, self.task_offsets.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_array(true, self.task_end_offsets.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.bool(self.shutdown_application);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Topology<'a> {
    pub epoch: i32,
    pub subtopologies: Vec<Subtopology<'a>>,
}

impl<'a> Topology<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            epoch: r.i32()?,
            subtopologies: r.array(true, 8, |r| Subtopology::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.epoch);
        w.array(true, &self.subtopologies, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Subtopology<'a> {
    pub subtopology_id: &'a str,
    pub source_topics: Vec<&'a str>,
    pub source_topic_regex: Vec<&'a str>,
    pub state_changelog_topics: Vec<TopicInfo<'a>>,
    pub repartition_sink_topics: Vec<&'a str>,
    pub repartition_source_topics: Vec<TopicInfo<'a>>,
    pub copartition_groups: Vec<CopartitionGroup>,
}

impl<'a> Subtopology<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            source_topics: r.array(true, 1, |r| r.string(true))?,
            source_topic_regex: r.array(true, 1, |r| r.string(true))?,
            state_changelog_topics: r.array(true, 9, |r| TopicInfo::read(r, version))?,
            repartition_sink_topics: r.array(true, 1, |r| r.string(true))?,
            repartition_source_topics: r.array(true, 9, |r| TopicInfo::read(r, version))?,
            copartition_groups: r.array(true, 4, |r| CopartitionGroup::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.array(true, &self.source_topics, |w, it| w.string(true, it))?;
        w.array(true, &self.source_topic_regex, |w, it| w.string(true, it))?;
        w.array(true, &self.state_changelog_topics, |w, it| {
            it.write(w, version)
        })?;
        w.array(true, &self.repartition_sink_topics, |w, it| {
            w.string(true, it)
        })?;
        w.array(true, &self.repartition_source_topics, |w, it| {
            it.write(w, version)
        })?;
        w.array(true, &self.copartition_groups, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopicInfo<'a> {
    pub name: &'a str,
    pub partitions: i32,
    pub replication_factor: i16,
    pub topic_configs: Vec<KeyValue<'a>>,
}

impl<'a> TopicInfo<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?,
            partitions: r.i32()?,
            replication_factor: r.i16()?,
            topic_configs: r.array(true, 3, |r| KeyValue::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.name)?;
        w.i32(self.partitions);
        w.i16(self.replication_factor);
        w.array(true, &self.topic_configs, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct KeyValue<'a> {
    pub key: &'a str,
    pub value: &'a str,
}

impl<'a> KeyValue<'a> {
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            key: r.string(true)?,
            value: r.string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.key)?;
        w.string(true, self.value)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CopartitionGroup {
    pub source_topics: Vec<i16>,
    pub source_topic_regex: Vec<i16>,
    pub repartition_source_topics: Vec<i16>,
}

impl CopartitionGroup {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            source_topics: r.array(true, 2, Reader::i16)?,
            source_topic_regex: r.array(true, 2, Reader::i16)?,
            repartition_source_topics: r.array(true, 2, Reader::i16)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.scalars(true, &self.source_topics, Writer::i16)?;
        w.scalars(true, &self.source_topic_regex, Writer::i16)?;
        w.scalars(true, &self.repartition_source_topics, Writer::i16)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TaskIds<'a> {
    pub subtopology_id: &'a str,
    pub partitions: Vec<i32>,
}

impl<'a> TaskIds<'a> {
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            partitions: r.array(true, 4, Reader::i32)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.scalars(true, &self.partitions, Writer::i32)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Endpoint<'a> {
    pub host: &'a str,
    pub port: u16,
}

impl<'a> Endpoint<'a> {
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            host: r.string(true)?,
            port: r.u16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.host)?;
        w.u16(self.port);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TaskOffset<'a> {
    pub subtopology_id: &'a str,
    pub partition: i32,
    pub offset: i64,
}

impl<'a> TaskOffset<'a> {
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            partition: r.i32()?,
            offset: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.i32(self.partition);
        w.i64(self.offset);
        w.uvarint(0);
        Ok(())
    }
}

/// `StreamsGroupHeartbeatResponse`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupHeartbeatResponse<'a> {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub error_message: Option<&'a str>,
    pub member_id: &'a str,
    pub member_epoch: i32,
    pub heartbeat_interval_ms: i32,
    /// Version 0.
    pub acceptable_recovery_lag_legacy: i32,
    pub task_offset_interval_ms: i32,
    /// Versions 1+.
    pub acceptable_recovery_lag: i64,
    pub status: Option<Vec<Status<'a>>>,
    pub active_tasks: Option<Vec<TaskIds<'a>>>,
    pub standby_tasks: Option<Vec<TaskIds<'a>>>,
    pub warmup_tasks: Option<Vec<TaskIds<'a>>>,
    /// Versions 1+.
    pub topology_description_required: bool,
    pub endpoint_information_epoch: i32,
    pub partitions_by_user_endpoint: Option<Vec<EndpointToPartitions<'a>>>,
}

impl Default for StreamsGroupHeartbeatResponse<'_> {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: 0,
            error_message: None,
            member_id: "",
            member_epoch: 0,
            heartbeat_interval_ms: 0,
            acceptable_recovery_lag_legacy: 0,
            task_offset_interval_ms: 0,
            acceptable_recovery_lag: -1,
            status: Some(Vec::new()),
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            topology_description_required: false,
            endpoint_information_epoch: 0,
            partitions_by_user_endpoint: None,
        }
    }
}

impl<'a> Message<'a> for StreamsGroupHeartbeatResponse<'a> {
    const NAME: &'static str = "StreamsGroupHeartbeatResponse";
    const API_KEY: Option<i16> = Some(88);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            member_id: r.string(true)?,
            member_epoch: r.i32()?,
            heartbeat_interval_ms: r.i32()?,
            acceptable_recovery_lag_legacy: if version <= 0 { r.i32()? } else { 0 },
            task_offset_interval_ms: r.i32()?,
            acceptable_recovery_lag: if version >= 1 { r.i64()? } else { -1 },
            status: r.nullable_array(true, 3, |r| Status::read(r, version))?,
            active_tasks: r.nullable_array(true, 3, |r| TaskIds::read(r, version))?,
            standby_tasks: r.nullable_array(true, 3, |r| TaskIds::read(r, version))?,
            warmup_tasks: r.nullable_array(true, 3, |r| TaskIds::read(r, version))?,
            topology_description_required: if version >= 1 { r.bool()? } else { false },
            endpoint_information_epoch: r.i32()?,
            partitions_by_user_endpoint: r
                .nullable_array(true, 7, |r| EndpointToPartitions::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.throttle_time_ms(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.message(true, self.error_message)?;
        w.string(true, self.member_id)?;
        w.i32(self.member_epoch);
        w.i32(self.heartbeat_interval_ms);
        if version <= 0 {
            w.i32(self.acceptable_recovery_lag_legacy);
        }
        w.i32(self.task_offset_interval_ms);
        if version >= 1 {
            w.i64(self.acceptable_recovery_lag);
        }
        w.nullable_array(true, self.status.as_deref(), |w, it| it.write(w, version))?;
        w.nullable_array(true, self.active_tasks.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_array(true, self.standby_tasks.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.nullable_array(true, self.warmup_tasks.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        if version >= 1 {
            w.bool(self.topology_description_required);
        } else if self.topology_description_required {
            return Err(EncodeError::absent(
                "StreamsGroupHeartbeatResponse.topology_description_required",
                version,
            ));
        }
        w.i32(self.endpoint_information_epoch);
        w.nullable_array(
            true,
            self.partitions_by_user_endpoint.as_deref(),
            |w, it| it.write(w, version),
        )?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Status<'a> {
    pub status_code: i8,
    pub status_detail: &'a str,
}

impl<'a> Status<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            status_code: r.i8()?,
            status_detail: r.string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i8(self.status_code);
        w.string(true, self.status_detail)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct EndpointToPartitions<'a> {
    pub user_endpoint: Endpoint<'a>,
    pub active_partitions: Vec<TopicPartition<'a>>,
    pub standby_partitions: Vec<TopicPartition<'a>>,
}

impl<'a> EndpointToPartitions<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            user_endpoint: Endpoint::read(r, version)?,
            active_partitions: r.array(true, 3, |r| TopicPartition::read(r, version))?,
            standby_partitions: r.array(true, 3, |r| TopicPartition::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.user_endpoint.write(w, version)?;
        w.array(true, &self.active_partitions, |w, it| it.write(w, version))?;
        w.array(true, &self.standby_partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupHeartbeatResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopicPartition<'a> {
    pub topic: &'a str,
    pub partitions: Vec<i32>,
}

impl<'a> TopicPartition<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic: r.string(true)?,
            partitions: r.array(true, 4, Reader::i32)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.topic)?;
        w.scalars(true, &self.partitions, Writer::i32)?;
        w.uvarint(0);
        Ok(())
    }
}
