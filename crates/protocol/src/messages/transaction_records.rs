//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `TransactionLogKey`, version 0.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TransactionLogKey<'a> {
    pub transactional_id: &'a str,
}

impl<'a> Message<'a> for TransactionLogKey<'a> {
    const NAME: &'static str = "TransactionLogKey";
    const API_KEY: Option<i16> = None;
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: Option<i16> = None;

    fn read(r: &mut Reader<'a>, _version: i16) -> Result<Self, DecodeError> {
        Ok(Self {
            transactional_id: r.string(false)?,
        })
    }

    fn write(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(false, self.transactional_id)?;
        Ok(())
    }
}

/// `TransactionLogValue`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionLogValue<'a> {
    pub producer_id: i64,
    /// Versions 1+.
    pub previous_producer_id: i64,
    /// Versions 1+.
    pub next_producer_id: i64,
    pub producer_epoch: i16,
    /// Versions 1+.
    pub next_producer_epoch: i16,
    pub transaction_timeout_ms: i32,
    pub transaction_status: i8,
    pub transaction_partitions: Option<Vec<PartitionsSchema<'a>>>,
    pub transaction_last_update_timestamp_ms: i64,
    pub transaction_start_timestamp_ms: i64,
    /// Versions 1+.
    pub client_transaction_version: i16,
}

impl Default for TransactionLogValue<'_> {
    fn default() -> Self {
        Self {
            producer_id: 0,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: 0,
            next_producer_epoch: -1,
            transaction_timeout_ms: 0,
            transaction_status: 0,
            transaction_partitions: Some(Vec::new()),
            transaction_last_update_timestamp_ms: 0,
            transaction_start_timestamp_ms: 0,
            client_transaction_version: 0,
        }
    }
}

impl<'a> Message<'a> for TransactionLogValue<'a> {
    const NAME: &'static str = "TransactionLogValue";
    const API_KEY: Option<i16> = None;
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(1);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let mut it = Self {
            producer_id: r.i64()?,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: r.i16()?,
            next_producer_epoch: -1,
            transaction_timeout_ms: r.i32()?,
            transaction_status: r.i8()?,
            transaction_partitions: r
                .nullable_array(flexible, 3, |r| PartitionsSchema::read(r, version))?,
            transaction_last_update_timestamp_ms: r.i64()?,
            transaction_start_timestamp_ms: r.i64()?,
            client_transaction_version: 0,
        };
        if flexible {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => it.previous_producer_id = r.i64()?,
                    1 => it.next_producer_id = r.i64()?,
                    2 => it.client_transaction_version = r.i16()?,
                    3 => it.next_producer_epoch = r.i16()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.i64(self.producer_id);
        w.i16(self.producer_epoch);
        w.i32(self.transaction_timeout_ms);
        w.i8(self.transaction_status);
        w.nullable_array(flexible, self.transaction_partitions.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.i64(self.transaction_last_update_timestamp_ms);
        w.i64(self.transaction_start_timestamp_ms);
        if version < 1 && self.previous_producer_id != -1 {
            return Err(EncodeError::absent(
                "TransactionLogValue.previous_producer_id",
                version,
            ));
        }
        if version < 1 && self.next_producer_id != -1 {
            return Err(EncodeError::absent(
                "TransactionLogValue.next_producer_id",
                version,
            ));
        }
        if version < 1 && self.client_transaction_version != 0 {
            return Err(EncodeError::absent(
                "TransactionLogValue.client_transaction_version",
                version,
            ));
        }
        if version < 1 && self.next_producer_epoch != -1 {
            return Err(EncodeError::absent(
                "TransactionLogValue.next_producer_epoch",
                version,
            ));
        }
        if flexible {
            let has_previous_producer_id = self.previous_producer_id != -1;
            let has_next_producer_id = self.next_producer_id != -1;
            let has_client_transaction_version = self.client_transaction_version != 0;
            let has_next_producer_epoch = self.next_producer_epoch != -1;
            w.uvarint(
                u32::from(has_previous_producer_id)
                    + u32::from(has_next_producer_id)
                    + u32::from(has_client_transaction_version)
                    + u32::from(has_next_producer_epoch),
            );
            if has_previous_producer_id {
                w.tagged_field(0, |w| {
                    w.i64(self.previous_producer_id);
                    Ok(())
                })?;
            }
            if has_next_producer_id {
                w.tagged_field(1, |w| {
                    w.i64(self.next_producer_id);
                    Ok(())
                })?;
            }
            if has_client_transaction_version {
                w.tagged_field(2, |w| {
                    w.i16(self.client_transaction_version);
                    Ok(())
                })?;
            }
            if has_next_producer_epoch {
                w.tagged_field(3, |w| {
                    w.i16(self.next_producer_epoch);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }
}

/// Part of [`TransactionLogValue`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionsSchema<'a> {
    pub topic: &'a str,
    pub partition_ids: Vec<i32>,
}

impl<'a> PartitionsSchema<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            topic: r.string(flexible)?,
            partition_ids: r.array(flexible, 4, Reader::i32)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(flexible, self.topic)?;
        w.scalars(flexible, &self.partition_ids, Writer::i32)?;
        w.end_struct(flexible);
        Ok(())
    }
}
