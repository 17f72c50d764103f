//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `RinglogQuorumRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RinglogQuorumRequest<'a> {
    pub cluster_id: &'a str,
    pub listeners: Vec<SenderListener<'a>>,
    pub wants_to_vote: bool,
    pub messages: Vec<QuorumMessage<'a>>,
}

impl<'a> Message<'a> for RinglogQuorumRequest<'a> {
    const NAME: &'static str = "RinglogQuorumRequest";
    const API_KEY: Option<i16> = Some(30001);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            cluster_id: r.string(true)?,
            listeners: r.array(true, 5, |r| SenderListener::read(r, version))?,
            wants_to_vote: r.bool()?,
            messages: r.array(true, 89, |r| QuorumMessage::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.cluster_id)?;
        w.array(true, &self.listeners, |w, it| it.write(w, version))?;
        w.bool(self.wants_to_vote);
        w.array(true, &self.messages, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`RinglogQuorumRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SenderListener<'a> {
    pub name: &'a str,
    pub host: &'a str,
    pub port: u16,
}

impl<'a> SenderListener<'a> {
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

/// Part of [`RinglogQuorumRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct QuorumMessage<'a> {
    pub kind: i8,
    pub from_node: i32,
    pub from_directory: TopicId,
    pub from_visit: i32,
    pub to_node: i32,
    pub to_directory: TopicId,
    pub to_visit: i32,
    pub epoch: i32,
    pub offset: i64,
    pub offset_epoch: i32,
    pub committed: i64,
    pub committed_epoch: i32,
    pub is_rejected: bool,
    pub reject_hint: i64,
    pub is_forced: bool,
    pub data: &'a [u8],
}

impl<'a> QuorumMessage<'a> {
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            kind: r.i8()?,
            from_node: r.i32()?,
            from_directory: r.uuid()?,
            from_visit: r.i32()?,
            to_node: r.i32()?,
            to_directory: r.uuid()?,
            to_visit: r.i32()?,
            epoch: r.i32()?,
            offset: r.i64()?,
            offset_epoch: r.i32()?,
            committed: r.i64()?,
            committed_epoch: r.i32()?,
            is_rejected: r.bool()?,
            reject_hint: r.i64()?,
            is_forced: r.bool()?,
            data: r.bytes(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i8(self.kind);
        w.i32(self.from_node);
        w.uuid(self.from_directory);
        w.i32(self.from_visit);
        w.i32(self.to_node);
        w.uuid(self.to_directory);
        w.i32(self.to_visit);
        w.i32(self.epoch);
        w.i64(self.offset);
        w.i32(self.offset_epoch);
        w.i64(self.committed);
        w.i32(self.committed_epoch);
        w.bool(self.is_rejected);
        w.i64(self.reject_hint);
        w.bool(self.is_forced);
        w.bytes(true, self.data)?;
        w.uvarint(0);
        Ok(())
    }
}

/// `RinglogQuorumResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RinglogQuorumResponse {
    pub error_code: i16,
}

impl<'a> Message<'a> for RinglogQuorumResponse {
    const NAME: &'static str = "RinglogQuorumResponse";
    const API_KEY: Option<i16> = Some(30001);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            error_code: r.i16()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.error_code(self.error_code);
        w.uvarint(0);
        Ok(())
    }
}
