//! The transactions in a log: the aborted ones, and the start of the oldest open one.
//!
//! `.txnindex` files name the aborted transactions that end in a segment.

use std::io;

use super::locate::{BatchAt, ReadAt};
use super::{BatchInfo, Log, Producers};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, ProducerId};
use crate::protocol::records::{BatchHeader, BatchView, EndTxnMarker};

const VERSION: [u8; 2] = [0; 2];
pub(super) const ENTRY_BYTES: usize = 34;

/// Control batches are smaller than this. They have one record of a few bytes.
const MARKER_BYTES_MAX: usize = 512;

/// An aborted transaction in one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortedTxn {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
    /// The last stable offset after the marker was written.
    pub last_stable_offset: Offset,
}

/// The contents of a `.txnindex` file.
pub fn encode_aborted<'a>(aborted: impl IntoIterator<Item = &'a AbortedTxn>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for txn in aborted {
        bytes.extend(VERSION);
        let offsets = [txn.first_offset, txn.last_offset, txn.last_stable_offset];
        for field in [txn.producer_id.0]
            .into_iter()
            .chain(offsets.map(|it| it.0))
        {
            bytes.extend(field.to_be_bytes());
        }
    }
    bytes
}

/// The entries of a `.txnindex` file up to the first that is damaged or incomplete.
pub fn decode_aborted(bytes: &[u8]) -> impl Iterator<Item = AbortedTxn> {
    let (entries, _) = bytes.as_chunks::<ENTRY_BYTES>();
    entries.iter().map_while(|entry| {
        let fields = entry.strip_prefix(&VERSION)?.as_chunks::<8>().0;
        let [producer_id, first, last, stable] = *fields.first_chunk()?;
        let txn = AbortedTxn {
            producer_id: ProducerId(i64::from_be_bytes(producer_id)),
            first_offset: Offset(i64::from_be_bytes(first)),
            last_offset: Offset(i64::from_be_bytes(last)),
            last_stable_offset: Offset(i64::from_be_bytes(stable)),
        };
        (Offset::ZERO <= txn.first_offset && txn.first_offset <= txn.last_offset).then_some(txn)
    })
}

/// The outcome of a batch's transaction. Without a transaction, it is committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Committed,
    Aborted,
    /// Its transaction has not ended.
    Open,
}

/// The transactions of a log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Transactions {
    /// The aborted transactions, in the order of their markers. The broker evicts entries once their segment is sealed.
    pub aborted: Vec<AbortedTxn>,
    /// The start of the oldest open transaction.
    pub first_unstable: Option<Offset>,
    /// Transactions that have ended, each with its start and its marker, while the marker may not be committed.
    pub ending: Vec<(Offset, Offset)>,
}

impl Transactions {
    /// The aborted transactions with records at or after an offset.
    pub fn aborted_from(&self, offset: Offset) -> &[AbortedTxn] {
        let ended = self.aborted.partition_point(|txn| txn.last_offset < offset);
        self.aborted.get(ended..).unwrap_or_default()
    }

    /// The aborted transactions with records from one offset up to another.
    pub fn aborted_between(&self, from: Offset, end: Offset) -> impl Iterator<Item = &AbortedTxn> {
        let ending = self.aborted_from(from).iter();
        // All transactions that began before the last stable offset have ended, so the first one that reaches `end` is the
        // last.
        let mut has_reached = false;
        let ending = ending.take_while(move |txn| {
            !std::mem::replace(&mut has_reached, txn.last_stable_offset >= end)
        });
        ending.filter(move |txn| txn.first_offset < end)
    }

    /// Notes that a transaction has ended with the marker at this offset. It counts when the marker is committed.
    pub fn end(&mut self, start: Offset, marker: Offset, high_watermark: Offset) {
        let committed = self.ending.partition_point(|it| it.1 < high_watermark);
        self.ending.drain(..committed);
        self.ending.push((start, marker));
    }

    /// The start of the oldest transaction whose end is not committed.
    pub fn unstable(&self, high_watermark: Offset) -> Option<Offset> {
        if self.ending.is_empty() {
            return self.first_unstable;
        }
        let ending = self.ending.iter();
        let ending = ending.filter(|(_, marker)| *marker >= high_watermark);
        let starts = ending.map(|(start, _)| *start);
        starts.chain(self.first_unstable).min()
    }

    /// Removes the transactions that a truncation has removed from the log. If only the marker was removed, the
    /// transaction is open again.
    pub fn truncated(&mut self, log: &Log) {
        let end = log.log_end_offset();
        self.aborted.retain(|txn| txn.last_offset < end);
        self.ending.retain(|(_, marker)| *marker < end);
        self.first_unstable = log.producers().first_open_transaction();
        if !has(Defect::StaleAbortsCount) {
            self.forget_deleted(log);
        }
    }

    /// Removes the transactions whose markers are before the log's first segment. Call it whenever that has changed.
    pub(crate) fn forget_deleted(&mut self, log: &Log) {
        let first = log.first_base();
        self.aborted.retain(|txn| txn.last_offset >= first);
        self.aborted.shrink_to(2 * self.aborted.len());
        self.ending.retain(|(_, marker)| *marker >= first);
    }

    /// The outcome of a batch's transaction.
    pub fn fate(&self, batch: &BatchHeader, log: &Log) -> Fate {
        if !batch.attributes.is_transactional() {
            return Fate::Committed;
        }
        let is_open = |producers: &Producers| {
            let producer = producers.get(batch.producer_id);
            let start = producer.and_then(|producer| producer.txn_first_offset);
            start.is_some_and(|start| start <= batch.base_offset)
        };
        let (from, end) = (batch.base_offset, batch.base_offset.next());
        let mut aborted = self.aborted_between(from, end);
        let is_aborted = |txn: &AbortedTxn| txn.producer_id == batch.producer_id;
        match is_open(log.producers()) {
            true => Fate::Open,
            false if aborted.any(is_aborted) => Fate::Aborted,
            false => Fate::Committed,
        }
    }
}

/// The bytes of a batch if it can have a marker, otherwise none. Other batches can be replayed without their records.
pub fn marker_bytes(file: &impl ReadAt, batch: &BatchAt) -> io::Result<Vec<u8>> {
    if !batch.header.attributes.is_control() {
        return Ok(Vec::new());
    }
    let mut bytes = vec![0; MARKER_BYTES_MAX];
    let read = file.read_at(&mut bytes, batch.position)?;
    bytes.truncate(read);
    Ok(bytes)
}

impl Producers {
    /// True if one of them has ended a transaction in this log.
    pub fn has_markers(&self) -> bool {
        self.iter().any(|(_, it)| it.coordinator_epoch >= 0)
    }

    /// Notes a batch found in the log. `bytes` are at least those of [`marker_bytes`]. Returns the transaction that the batch
    /// aborts.
    pub fn replay_batch(&mut self, header: &BatchHeader, bytes: &[u8]) -> Option<AbortedTxn> {
        let (batch, at) = (BatchInfo::from(header), header.base_offset);
        match end_of_transaction(&batch, bytes) {
            Some(marker) => self.end_transaction(&batch, at, marker),
            None => {
                self.replay(&batch, at);
                None
            }
        }
    }
}

/// The marker in a control batch that ends a transaction.
pub fn end_of_transaction(batch: &BatchInfo, bytes: &[u8]) -> Option<EndTxnMarker> {
    let view = BatchView::first(bytes).ok().filter(|_| batch.control)?;
    let record = view.records(view.payload()).next()?.ok()?;
    EndTxnMarker::parse(&record)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{MonoMs, Now, TimestampMs};

    fn txn(producer: i64, first: i64, last: i64) -> AbortedTxn {
        AbortedTxn {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(last + 1),
        }
    }

    #[test]
    fn retention_frees_the_memory_of_aborted_transactions() {
        let mut transactions = Transactions {
            aborted: (0..1000).map(|at| txn(1, at, at)).collect(),
            ..Transactions::default()
        };
        let now = Now {
            wall: TimestampMs(0),
            mono: MonoMs(0),
        };
        transactions.forget_deleted(&Log::new(now, Default::default(), Offset(990)));
        assert_eq!(transactions.aborted.len(), 10);
        assert!(transactions.aborted.capacity() <= 20);
    }

    #[test]
    fn aborted_transactions_come_back_as_far_as_they_are_whole() {
        let all = [txn(1, 0, 9), txn(i64::MAX, 5, 12)];
        let bytes = encode_aborted(&all);
        assert_eq!(bytes.len(), 68);
        assert!(decode_aborted(&bytes).eq(all));
        assert!(decode_aborted(&bytes[..67]).eq([all[0]]));
        let zeros = [&bytes[..34], &[0; 34]].concat();
        assert_eq!(decode_aborted(&zeros).count(), 2);
        let garbage = [&bytes[..34], &[0xa5; 34]].concat();
        assert!(decode_aborted(&garbage).eq([all[0]]));
    }

    #[test]
    fn a_transaction_is_stable_when_its_marker_is_committed() {
        let mut transactions = Transactions::default();
        transactions.end(Offset(3), Offset(9), Offset(5));
        transactions.end(Offset(4), Offset(12), Offset(5));
        for (high_watermark, unstable) in [(9, Some(3)), (10, Some(4)), (13, None)] {
            let found = transactions.unstable(Offset(high_watermark));
            assert_eq!(found, unstable.map(Offset));
        }
        transactions.end(Offset(20), Offset(21), Offset(13));
        assert_eq!(transactions.ending.len(), 1);
    }

    #[test]
    fn readers_hear_only_of_transactions_among_their_records() {
        // The second transaction is open when the first one ends.
        let mut aborted = vec![txn(1, 0, 9), txn(2, 5, 12), txn(1, 20, 21), txn(1, 30, 31)];
        aborted[0].last_stable_offset = Offset(5);
        let transactions = Transactions {
            aborted,
            ..Transactions::default()
        };
        for (from, end, expected) in [
            (0, 1, vec![0]),
            (0, 5, vec![0]),
            (0, 6, vec![0, 5]),
            (9, 10, vec![0, 5]),
            (10, 13, vec![5]),
            (0, 21, vec![0, 5, 20]),
            (13, 20, vec![]),
            (13, i64::MAX, vec![20, 30]),
        ] {
            let found = transactions.aborted_between(Offset(from), Offset(end));
            let found: Vec<i64> = found.map(|txn| txn.first_offset.0).collect();
            assert_eq!(found, expected, "from {from} to {end}");
        }
    }

    #[test]
    fn readers_hear_of_transactions_that_end_at_or_after_their_offset() {
        let transactions = Transactions {
            aborted: vec![txn(1, 0, 9), txn(2, 5, 12), txn(1, 20, 21)],
            ..Transactions::default()
        };
        for (offset, count) in [(0, 3), (9, 3), (10, 2), (12, 2), (13, 1), (22, 0)] {
            assert_eq!(transactions.aborted_from(Offset(offset)).len(), count);
        }
    }
}
