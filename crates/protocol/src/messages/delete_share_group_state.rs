//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::base::TopicId;
use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `DeleteShareGroupStateRequest`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DeleteShareGroupStateRequest<'a> {
    pub group_id: &'a str,
    pub topics: Vec<DeleteStateData>,
}

impl<'a> Message<'a> for DeleteShareGroupStateRequest<'a> {
    const NAME: &'static str = "DeleteShareGroupStateRequest";
    const API_KEY: Option<i16> = Some(86);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            group_id: r.string(true)?,
            topics: r.array(true, 18, |r| DeleteStateData::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(true, self.group_id)?;
        w.array(true, &self.topics, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`DeleteShareGroupStateRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DeleteStateData {
    pub topic_id: TopicId,
    pub partitions: Vec<PartitionData>,
}

impl DeleteStateData {
    fn read(r: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_id: r.uuid()?,
            partitions: r.array(true, 5, |r| PartitionData::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`DeleteShareGroupStateRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionData {
    pub partition: i32,
}

impl PartitionData {
    fn read(r: &mut Reader<'_>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            partition: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition);
        w.uvarint(0);
        Ok(())
    }
}

/// `DeleteShareGroupStateResponse`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DeleteShareGroupStateResponse<'a> {
    pub results: Vec<DeleteStateResult<'a>>,
}

impl<'a> Message<'a> for DeleteShareGroupStateResponse<'a> {
    const NAME: &'static str = "DeleteShareGroupStateResponse";
    const API_KEY: Option<i16> = Some(86);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = Some(0);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            results: r.array(true, 18, |r| DeleteStateResult::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(true, &self.results, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`DeleteShareGroupStateResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DeleteStateResult<'a> {
    pub topic_id: TopicId,
    pub partitions: Vec<PartitionResult<'a>>,
}

impl<'a> DeleteStateResult<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            topic_id: r.uuid()?,
            partitions: r.array(true, 8, |r| PartitionResult::read(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.array(true, &self.partitions, |w, it| it.write(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of [`DeleteShareGroupStateResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionResult<'a> {
    pub partition: i32,
    pub error_code: i16,
    pub error_message: Option<&'a str>,
}

impl<'a> PartitionResult<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        let it = Self {
            partition: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition);
        w.error_code(self.error_code);
        w.message(true, self.error_message)?;
        w.uvarint(0);
        Ok(())
    }
}
