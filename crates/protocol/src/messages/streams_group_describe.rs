//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `StreamsGroupDescribeRequest`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StreamsGroupDescribeRequest<'a> {
    pub group_ids: Vec<&'a str>,
    pub include_authorized_operations: bool,
    /// Versions 1+.
    pub include_topology_description: bool,
}

impl<'a> Message<'a> for StreamsGroupDescribeRequest<'a> {
    const NAME: &'static str = "StreamsGroupDescribeRequest";
    const API_KEY: Option<i16> = Some(89);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            group_ids: r.array(true, 1, |r| r.string(true))?,
            include_authorized_operations: r.bool()?,
            include_topology_description: if version >= 1 { r.bool()? } else { false },
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(true, &self.group_ids, |w, it| w.string(true, it))?;
        w.bool(self.include_authorized_operations);
        if version >= 1 {
            w.bool(self.include_topology_description);
        } else if self.include_topology_description {
            return Err(EncodeError::absent(
                "StreamsGroupDescribeRequest.include_topology_description",
                version,
            ));
        }
        w.uvarint(0);
        Ok(())
    }
}

/// `StreamsGroupDescribeResponse`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StreamsGroupDescribeResponse<'a> {
    pub throttle_time_ms: i32,
    pub groups: Vec<DescribedGroup<'a>>,
}

impl<'a> Message<'a> for StreamsGroupDescribeResponse<'a> {
    const NAME: &'static str = "StreamsGroupDescribeResponse";
    const API_KEY: Option<i16> = Some(89);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            throttle_time_ms: r.i32()?,
            groups: r.array(true, 20, |r| DescribedGroup::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.throttle_time_ms(self.throttle_time_ms);
        w.array(true, &self.groups, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup<'a> {
    pub error_code: i16,
    pub error_message: Option<&'a str>,
    pub group_id: &'a str,
    pub group_state: &'a str,
    pub group_epoch: i32,
    pub assignment_epoch: i32,
    pub topology: Option<Topology<'a>>,
    pub members: Vec<Member<'a>>,
    pub authorized_operations: i32,
    /// Versions 1+.
    pub topology_description: Option<TopologyDescription<'a>>,
    /// Versions 1+.
    pub topology_description_status: i8,
    /// Versions 1+.
    pub assignor_name: Option<&'a str>,
}

impl Default for DescribedGroup<'_> {
    fn default() -> Self {
        Self {
            error_code: 0,
            error_message: None,
            group_id: "",
            group_state: "",
            group_epoch: 0,
            assignment_epoch: 0,
            topology: None,
            members: Vec::new(),
            authorized_operations: i32::MIN,
            topology_description: None,
            topology_description_status: 0,
            assignor_name: None,
        }
    }
}

impl<'a> DescribedGroup<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            group_id: r.string(true)?,
            group_state: r.string(true)?,
            group_epoch: r.i32()?,
            assignment_epoch: r.i32()?,
            topology: if r.is_present()? {
                Some(Topology::read(r, version)?)
            } else {
                None
            },
            members: r.array(true, 28, |r| Member::read(r, version))?,
            authorized_operations: r.i32()?,
            topology_description: if version >= 1 {
                if r.is_present()? {
                    Some(TopologyDescription::read(r, version)?)
                } else {
                    None
                }
            } else {
                None
            },
            topology_description_status: if version >= 1 { r.i8()? } else { 0 },
            assignor_name: if version >= 1 {
                r.nullable_string(true)?
            } else {
                None
            },
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.error_code(self.error_code);
        w.message(true, self.error_message)?;
        w.string(true, self.group_id)?;
        w.string(true, self.group_state)?;
        w.i32(self.group_epoch);
        w.i32(self.assignment_epoch);
        w.is_present(self.topology.is_some());
        if let Some(it) = &self.topology {
            it.write(w, version)?;
        }
        w.array(true, &self.members, |w, it| it.write(w, version))?;
        w.i32(self.authorized_operations);
        if version >= 1 {
            w.is_present(self.topology_description.is_some());
            if let Some(it) = &self.topology_description {
                it.write(w, version)?;
            }
        } else if self.topology_description.is_some() {
            return Err(EncodeError::absent(
                "DescribedGroup.topology_description",
                version,
            ));
        }
        if version >= 1 {
            w.i8(self.topology_description_status);
        } else if self.topology_description_status != 0 {
            return Err(EncodeError::absent(
                "DescribedGroup.topology_description_status",
                version,
            ));
        }
        if version >= 1 {
            w.nullable_string(true, self.assignor_name)?;
        }
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Topology<'a> {
    pub epoch: i32,
    pub subtopologies: Option<Vec<Subtopology<'a>>>,
}

impl<'a> Topology<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            epoch: r.i32()?,
            subtopologies: r.nullable_array(true, 6, |r| Subtopology::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.epoch);
        w.nullable_array(true, self.subtopologies.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Subtopology<'a> {
    pub subtopology_id: &'a str,
    pub source_topics: Vec<&'a str>,
    pub repartition_sink_topics: Vec<&'a str>,
    pub state_changelog_topics: Vec<TopicInfo<'a>>,
    pub repartition_source_topics: Vec<TopicInfo<'a>>,
}

impl<'a> Subtopology<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            source_topics: r.array(true, 1, |r| r.string(true))?,
            repartition_sink_topics: r.array(true, 1, |r| r.string(true))?,
            state_changelog_topics: r.array(true, 9, |r| TopicInfo::read(r, version))?,
            repartition_source_topics: r.array(true, 9, |r| TopicInfo::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.array(true, &self.source_topics, |w, it| w.string(true, it))?;
        w.array(true, &self.repartition_sink_topics, |w, it| {
            w.string(true, it)
        })?;
        w.array(true, &self.state_changelog_topics, |w, it| {
            it.write(w, version)
        })?;
        w.array(true, &self.repartition_source_topics, |w, it| {
            it.write(w, version)
        })?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopicInfo<'a> {
    pub name: &'a str,
    pub partitions: i32,
    pub replication_factor: i16,
    pub topic_configs: Vec<KeyValue<'a>>,
}

impl<'a> TopicInfo<'a> {
    #[inline]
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

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.name)?;
        w.i32(self.partitions);
        w.i16(self.replication_factor);
        w.array(true, &self.topic_configs, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct KeyValue<'a> {
    pub key: &'a str,
    pub value: &'a str,
}

impl<'a> KeyValue<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            key: r.string(true)?,
            value: r.string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.key)?;
        w.string(true, self.value)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Member<'a> {
    pub member_id: &'a str,
    pub member_epoch: i32,
    pub instance_id: Option<&'a str>,
    pub rack_id: Option<&'a str>,
    pub client_id: &'a str,
    pub client_host: &'a str,
    pub topology_epoch: i32,
    pub process_id: &'a str,
    pub user_endpoint: Option<Endpoint<'a>>,
    pub client_tags: Vec<KeyValue<'a>>,
    pub task_offsets: Vec<TaskOffset<'a>>,
    pub task_end_offsets: Vec<TaskOffset<'a>>,
    pub assignment: Assignment<'a>,
    pub target_assignment: Assignment<'a>,
    pub is_classic: bool,
}

impl<'a> Member<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            member_id: r.string(true)?,
            member_epoch: r.i32()?,
            instance_id: r.nullable_string(true)?,
            rack_id: r.nullable_string(true)?,
            client_id: r.string(true)?,
            client_host: r.string(true)?,
            topology_epoch: r.i32()?,
            process_id: r.string(true)?,
            user_endpoint: if r.is_present()? {
                Some(Endpoint::read(r, version)?)
            } else {
                None
            },
            client_tags: r.array(true, 3, |r| KeyValue::read(r, version))?,
            task_offsets: r.array(true, 14, |r| TaskOffset::read(r, version))?,
            task_end_offsets: r.array(true, 14, |r| TaskOffset::read(r, version))?,
            assignment: Assignment::read(r, version)?,
            target_assignment: Assignment::read(r, version)?,
            is_classic: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.member_id)?;
        w.i32(self.member_epoch);
        w.nullable_string(true, self.instance_id)?;
        w.nullable_string(true, self.rack_id)?;
        w.string(true, self.client_id)?;
        w.string(true, self.client_host)?;
        w.i32(self.topology_epoch);
        w.string(true, self.process_id)?;
        w.is_present(self.user_endpoint.is_some());
        if let Some(it) = &self.user_endpoint {
            it.write(w, version)?;
        }
        w.array(true, &self.client_tags, |w, it| it.write(w, version))?;
        w.array(true, &self.task_offsets, |w, it| it.write(w, version))?;
        w.array(true, &self.task_end_offsets, |w, it| it.write(w, version))?;
        self.assignment.write(w, version)?;
        self.target_assignment.write(w, version)?;
        w.bool(self.is_classic);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Endpoint<'a> {
    pub host: &'a str,
    pub port: u16,
}

impl<'a> Endpoint<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            host: r.string(true)?,
            port: r.u16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.host)?;
        w.u16(self.port);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TaskOffset<'a> {
    pub subtopology_id: &'a str,
    pub partition: i32,
    pub offset: i64,
}

impl<'a> TaskOffset<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            partition: r.i32()?,
            offset: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.i32(self.partition);
        w.i64(self.offset);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Assignment<'a> {
    pub active_tasks: Vec<TaskIds<'a>>,
    pub standby_tasks: Vec<TaskIds<'a>>,
    pub warmup_tasks: Vec<TaskIds<'a>>,
}

impl<'a> Assignment<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            active_tasks: r.array(true, 3, |r| TaskIds::read(r, version))?,
            standby_tasks: r.array(true, 3, |r| TaskIds::read(r, version))?,
            warmup_tasks: r.array(true, 3, |r| TaskIds::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(true, &self.active_tasks, |w, it| it.write(w, version))?;
        w.array(true, &self.standby_tasks, |w, it| it.write(w, version))?;
        w.array(true, &self.warmup_tasks, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TaskIds<'a> {
    pub subtopology_id: &'a str,
    pub partitions: Vec<i32>,
}

impl<'a> TaskIds<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            partitions: r.array(true, 4, Reader::i32)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.scalars(true, &self.partitions, Writer::i32)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescription<'a> {
    pub subtopologies: Vec<TopologyDescriptionSubtopology<'a>>,
    pub global_stores: Vec<TopologyDescriptionGlobalStore<'a>>,
}

impl<'a> TopologyDescription<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopologies: r.array(true, 3, |r| {
                TopologyDescriptionSubtopology::read(r, version)
            })?,
            global_stores: r.array(true, 15, |r| {
                TopologyDescriptionGlobalStore::read(r, version)
            })?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(true, &self.subtopologies, |w, it| it.write(w, version))?;
        w.array(true, &self.global_stores, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescriptionSubtopology<'a> {
    pub subtopology_id: &'a str,
    pub nodes: Vec<TopologyDescriptionNode<'a>>,
}

impl<'a> TopologyDescriptionSubtopology<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            nodes: r.array(true, 7, |r| TopologyDescriptionNode::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.array(true, &self.nodes, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescriptionNode<'a> {
    pub name: &'a str,
    pub node_type: i8,
    pub source_topics: Vec<&'a str>,
    pub sink_topic: Option<&'a str>,
    pub stores: Vec<&'a str>,
    pub successors: Vec<&'a str>,
}

impl<'a> TopologyDescriptionNode<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            name: r.string(true)?,
            node_type: r.i8()?,
            source_topics: r.array(true, 1, |r| r.string(true))?,
            sink_topic: r.nullable_string(true)?,
            stores: r.array(true, 1, |r| r.string(true))?,
            successors: r.array(true, 1, |r| r.string(true))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(true, self.name)?;
        w.i8(self.node_type);
        w.array(true, &self.source_topics, |w, it| w.string(true, it))?;
        w.nullable_string(true, self.sink_topic)?;
        w.array(true, &self.stores, |w, it| w.string(true, it))?;
        w.array(true, &self.successors, |w, it| w.string(true, it))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupDescribeResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescriptionGlobalStore<'a> {
    pub source: TopologyDescriptionNode<'a>,
    pub processor: TopologyDescriptionNode<'a>,
}

impl<'a> TopologyDescriptionGlobalStore<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            source: TopologyDescriptionNode::read(r, version)?,
            processor: TopologyDescriptionNode::read(r, version)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.source.write(w, version)?;
        self.processor.write(w, version)?;
        w.uvarint(0);
        Ok(())
    }
}
