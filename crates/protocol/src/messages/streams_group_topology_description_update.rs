//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `StreamsGroupTopologyDescriptionUpdateRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateRequest<'a> {
    pub group_id: &'a str,
    pub member_id: &'a str,
    pub topology_epoch: i32,
    pub topology_description: TopologyDescription<'a>,
}

impl<'a> Message<'a> for StreamsGroupTopologyDescriptionUpdateRequest<'a> {
    const NAME: &'static str = "StreamsGroupTopologyDescriptionUpdateRequest";
    const API_KEY: Option<i16> = Some(93);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            group_id: r.string(true)?,
            member_id: r.string(true)?,
            topology_epoch: r.i32()?,
            topology_description: TopologyDescription::read(r, version)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.group_id)?;
        w.string(true, self.member_id)?;
        w.i32(self.topology_epoch);
        self.topology_description.write(w, version)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupTopologyDescriptionUpdateRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescription<'a> {
    pub subtopologies: Vec<TopologyDescriptionSubtopology<'a>>,
    pub global_stores: Vec<TopologyDescriptionGlobalStore<'a>>,
}

impl<'a> TopologyDescription<'a> {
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

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(true, &self.subtopologies, |w, it| it.write(w, version))?;
        w.array(true, &self.global_stores, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupTopologyDescriptionUpdateRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescriptionSubtopology<'a> {
    pub subtopology_id: &'a str,
    pub nodes: Vec<TopologyDescriptionNode<'a>>,
}

impl<'a> TopologyDescriptionSubtopology<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            subtopology_id: r.string(true)?,
            nodes: r.array(true, 7, |r| TopologyDescriptionNode::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.subtopology_id)?;
        w.array(true, &self.nodes, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`StreamsGroupTopologyDescriptionUpdateRequest`].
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

    #[inline]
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

/// Part of [`StreamsGroupTopologyDescriptionUpdateRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopologyDescriptionGlobalStore<'a> {
    pub source: TopologyDescriptionNode<'a>,
    pub processor: TopologyDescriptionNode<'a>,
}

impl<'a> TopologyDescriptionGlobalStore<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            source: TopologyDescriptionNode::read(r, version)?,
            processor: TopologyDescriptionNode::read(r, version)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.source.write(w, version)?;
        self.processor.write(w, version)?;
        w.uvarint(0);
        Ok(())
    }
}

/// `StreamsGroupTopologyDescriptionUpdateResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateResponse<'a> {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub error_message: Option<&'a str>,
}

impl<'a> Message<'a> for StreamsGroupTopologyDescriptionUpdateResponse<'a> {
    const NAME: &'static str = "StreamsGroupTopologyDescriptionUpdateResponse";
    const API_KEY: Option<i16> = Some(93);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.throttle_time_ms(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.message(true, self.error_message)?;
        w.uvarint(0);
        Ok(())
    }
}
