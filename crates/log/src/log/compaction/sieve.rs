//! Decides which records of each batch stay, and writes changed batches.

use std::borrow::Cow;
use std::collections::BTreeMap;

use thiserror::Error;

use super::{CleanedTransactions, KeyMap};
use crate::base::{Offset, ProducerEpoch, ProducerId, TimestampMs};
use crate::log::transactions::AbortedTxn;
use crate::protocol::records::{
    BatchBuilder, BatchHeader, BatchView, BuildError, Header, InflateError, Record, RecordFault,
    emptied,
};

/// The reasons why a batch cannot be compacted.
#[derive(Debug, Error)]
pub enum SiftError {
    #[error("{0}{more}", more = advice(.0))]
    Record(#[from] RecordFault),
    #[error(transparent)]
    Build(#[from] BuildError),
}

fn advice(fault: &RecordFault) -> &'static str {
    match fault {
        RecordFault::Inflate(InflateError::TooLarge { .. }) => {
            ". The records are not corrupt: raise ringlog.batch.decompressed.max.bytes, and restart the broker"
        }
        _ => "",
    }
}

/// The newest batch of a producer. It must stay, because it has the producer's sequence number and epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LastOfProducer {
    /// The last offset of its newest data batch. `None` if its newest batch is a marker.
    pub data: Option<Offset>,
    pub epoch: ProducerEpoch,
}

/// The second pass of a compaction (Kafka's `Cleaner.cleanInto` and `MemoryRecords.filterTo`).
pub struct Sieve {
    pub keys: KeyMap,
    /// `keys` has all keys below this offset. Later records stay.
    pub end: Offset,
    pub transactions: CleanedTransactions,
    /// The active producers.
    pub producers: BTreeMap<ProducerId, LastOfProducer>,
    pub now: TimestampMs,
    /// `delete.retention.ms`: how long a tombstone stays after its first compaction, so that consumers see it.
    pub delete_retention_ms: i64,
    /// A follower still needs the tombstones and markers from this offset on, however old they are.
    pub uncopied: Option<Offset>,
}

impl Sieve {
    /// Returns the next batch with the records that stay, or `None` if nothing does. The last batch of a segment stays
    /// even without records.
    pub fn sift<'a>(
        &mut self,
        batch: &BatchView<'a>,
        is_last: bool,
    ) -> Result<Option<Cow<'a, [u8]>>, SiftError> {
        let header = batch.header();
        let is_void = self.transactions.is_void(batch);
        let is_control = header.attributes.is_control();
        // One that came with a copied batch is another replica's. Here, the deleted records stay until this compaction.
        let horizon = header
            .delete_horizon()
            .filter(|_| header.last_offset() < self.keys.from);
        let is_copied = self.uncopied.is_none_or(|it| header.last_offset() < it);
        let has_expired = is_copied && horizon.is_some_and(|horizon| horizon <= self.now);
        let stays_empty = is_last || self.is_last_of_producer(header);
        let without_records = || match stays_empty {
            true => Ok(Some(Cow::Owned(emptied(header)?))),
            false => Ok(None),
        };
        if is_void && (!is_control || has_expired) {
            return without_records();
        }
        let inflated = batch.inflate_stored();
        let inflated = inflated.map_err(RecordFault::from)?;
        let mut stays = Vec::new();
        let mut has_tombstones = false;
        for record in batch.records(&inflated) {
            let record = record?;
            let is_kept =
                is_control || self.is_kept(batch.offset_of(&record), &record, has_expired);
            has_tombstones |= is_kept && record.value.is_none();
            stays.push(is_kept);
        }
        if !stays.contains(&true) {
            return without_records();
        }
        let needs_horizon = horizon.is_none() && (has_tombstones || is_void);
        // The replica that has given such a marker its time no longer has its records. This one has.
        let loses_horizon = is_control && !is_void && header.delete_horizon().is_some();
        if !needs_horizon && !loses_horizon && !stays.contains(&false) {
            return Ok(Some(Cow::Borrowed(batch.bytes())));
        }
        let mut header = *header;
        if loses_horizon {
            header.attributes = header.attributes.with_delete_horizon(false);
        }
        let horizon =
            needs_horizon.then(|| TimestampMs(self.now.0.saturating_add(self.delete_retention_ms)));
        let records = batch.records(&inflated).flatten().zip(&stays);
        let records = records.filter(|(_, stays)| **stays);
        rewritten(batch, &header, horizon, records.map(|(record, _)| record))
            .map(|bytes| Some(Cow::Owned(bytes)))
    }

    /// The aborted transactions whose markers were read since the last call, and which still have records.
    pub fn take_aborted(&mut self) -> Vec<AbortedTxn> {
        self.transactions.take_kept()
    }

    fn is_kept(&self, offset: Offset, record: &Record<'_>, has_expired: bool) -> bool {
        if offset >= self.end {
            return true;
        }
        // Records without a key were written before the topic was compacted. Remove them.
        let Some(key) = record.key else { return false };
        (record.value.is_some() || !has_expired) && self.keys.is_latest(key, offset)
    }

    fn is_last_of_producer(&self, header: &BatchHeader) -> bool {
        let last = self.producers.get(&header.producer_id);
        last.is_some_and(|last| match last.data {
            Some(offset) => header.last_offset() == offset,
            None => header.attributes.is_control() && header.producer_epoch == last.epoch,
        })
    }
}

/// The batch with only these records, at their offsets.
fn rewritten<'a>(
    batch: &BatchView<'_>,
    header: &BatchHeader,
    horizon: Option<TimestampMs>,
    records: impl Iterator<Item = Record<'a>>,
) -> Result<Vec<u8>, SiftError> {
    let mut builder = BatchBuilder::like(header);
    if let Some(horizon) = horizon {
        builder = builder.delete_horizon(horizon);
    }
    let mut headers: Vec<Header<'a>> = Vec::new();
    for record in records {
        headers.clear();
        headers.extend(record.headers.iter());
        let timestamp = batch.timestamp_of(&record);
        let (key, value) = (record.key, record.value);
        builder.push_at(record.offset_delta, timestamp, key, value, &headers);
    }
    Ok(builder.build()?)
}
