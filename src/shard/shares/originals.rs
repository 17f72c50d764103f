//! Reads the records that get dead letters.
//!
//! Each batch of letters begins with a read. A batch of the log can be a hundred times as large, and would be read and
//! decompressed for each one. So its remaining records are cut into small batches, which the shard keeps for the next reads.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::{LeaderEpoch, Offset, TopicPartition};
use crate::io::blocking;
use crate::io::timer::sleep;
use crate::limits::{DEAD_LETTER_KEPT_BYTES_MAX, DEAD_LETTER_KEPT_MS, DEAD_LETTER_READ_BYTES_MAX};
use crate::protocol::records::{BatchBuilder, BatchView};
use crate::shard::hosted::Hosted;
use crate::shard::shares::Shares;
use crate::share_partition::Span;

/// A group, and the state of the log that it reads: the partition, its leader epoch and its number of changes.
type Reader = (Arc<str>, TopicPartition, LeaderEpoch, u32);

/// Uncompressed batches without gaps between them, each with its offsets.
type Parts = VecDeque<(Span, Bytes)>;

/// The records that are left of large batches.
pub(super) struct Kept {
    /// The flag is true if the parts were used since the last sweep.
    parts: RefCell<BTreeMap<Reader, (Parts, bool)>>,
    is_swept: Cell<bool>,
    bytes_max: usize,
}

/// Batches of the log, beginning with the one that has an offset. Their records may lack headers and times.
pub(super) async fn read(
    shares: &Rc<Shares>,
    hosted: &Rc<Hosted>,
    group: &Arc<str>,
    from: Offset,
) -> io::Result<Bytes> {
    let (kept, epoch) = (&shares.kept, hosted.state.borrow().leader_epoch());
    let reader = (group.clone(), hosted.id, epoch, hosted.changes());
    if let Some(part) = kept.get(&reader, from) {
        return Ok(part);
    }
    let log = hosted.read_bytes(&shares.hub.partitions, from, DEAD_LETTER_READ_BYTES_MAX);
    let log = Bytes::from(log.await?);
    let has_copies = shares.settings(group).group.dead_letter_copies_record;
    if !BatchView::first(&log).is_ok_and(|batch| is_opened_again(&batch, from, has_copies)) {
        return Ok(log);
    }
    let (whole, bytes_max) = (log.clone(), kept.bytes_max);
    let parts =
        blocking::open(move || Ok(cut(&whole, from, bytes_max).unwrap_or_default())).await?;
    let Some((_, first)) = parts.front().cloned() else {
        return Ok(log);
    };
    kept.put(reader, parts);
    if !kept.is_swept.replace(true) {
        shares.hub.spawn(sweep(shares.clone()));
    }
    Ok(first)
}

/// True if a read begins inside a batch, and costs more than a look at its header. Compaction leaves gaps that only the records show.
fn is_opened_again(batch: &BatchView<'_>, from: Offset, has_copies: bool) -> bool {
    let header = batch.header();
    let has_gaps = header.record_count <= header.last_offset_delta;
    let is_large = header.size_bytes() > DEAD_LETTER_READ_BYTES_MAX;
    header.base_offset < from && (has_copies || has_gaps || is_large)
}

/// The first batch's records from an offset on, as far as a shard keeps them. `None` if it is small or cannot be read.
fn cut(log: &[u8], from: Offset, bytes_max: usize) -> Option<Parts> {
    let batch = BatchView::first(log).ok()?;
    let inflated = batch.inflate_stored().ok();
    let inflated = inflated.filter(|it| it.len() > DEAD_LETTER_READ_BYTES_MAX)?;
    let (header, mut records) = (batch.header(), batch.records(&inflated).flatten());
    let (mut parts, mut next) = (Parts::new(), from);
    while bytes_of(&parts) < bytes_max {
        let first = next;
        let part = BatchBuilder::new().base_offset(first);
        // The part has the fate of the batch's transaction.
        let mut part = part.producer(header.producer_id, header.producer_epoch, 0);
        if header.attributes.is_transactional() {
            part = part.transactional();
        }
        while part.len_bytes() < DEAD_LETTER_READ_BYTES_MAX
            && let Some(record) = records.next()
        {
            let offset = batch.offset_of(&record);
            if (next..=header.last_offset()).contains(&offset) {
                let delta = i32::try_from(offset.0 - first.0).ok()?;
                part.push_at(delta, header.max_timestamp, record.key, record.value, &[]);
                next = offset.next();
            }
        }
        if part.is_empty() {
            break;
        }
        parts.push_back((Span::new(first, next.plus(-1)), part.build().ok()?.into()));
    }
    Some(parts)
}

fn bytes_of(parts: &Parts) -> usize {
    parts.iter().map(|(_, bytes)| bytes.len()).sum()
}

impl Kept {
    pub(super) fn within(memory_bytes: usize) -> Kept {
        Kept {
            parts: RefCell::default(),
            is_swept: Cell::default(),
            bytes_max: DEAD_LETTER_KEPT_BYTES_MAX.min(memory_bytes),
        }
    }

    /// The part with an offset. Forgets the earlier ones.
    fn get(&self, reader: &Reader, from: Offset) -> Option<Bytes> {
        let mut all = self.parts.borrow_mut();
        let (parts, is_used) = all.get_mut(reader)?;
        parts.retain(|(span, _)| span.last >= from);
        let (_, part) = parts.front().filter(|(span, _)| span.first <= from)?;
        *is_used = true;
        Some(part.clone())
    }

    /// Readers share the memory: the one with the most loses its last parts, and decompresses its batch once more.
    fn put(&self, reader: Reader, parts: Parts) {
        let mut all = self.parts.borrow_mut();
        all.insert(reader, (parts, true));
        while all.values().map(|it| bytes_of(&it.0)).sum::<usize>() > self.bytes_max
            && let Some((parts, _)) = all.values_mut().max_by_key(|it| bytes_of(&it.0))
        {
            parts.pop_back();
        }
    }
}

/// Forgets the parts that nobody asks for, until none are left.
async fn sweep(shares: Rc<Shares>) {
    let kept = &shares.kept;
    while !kept.parts.borrow().is_empty() {
        sleep(Duration::from_millis(DEAD_LETTER_KEPT_MS)).await;
        (kept.parts.borrow_mut()).retain(|_, (_, is_used)| std::mem::take(is_used));
    }
    kept.is_swept.set(false);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{PartitionIndex, TimestampMs, TopicId};
    use crate::protocol::records::Codec;

    /// The number of times that groups decompress a batch of 96 MiB, if they take turns in reading its records.
    fn openings(groups: &[&str]) -> usize {
        let mut batch = BatchBuilder::new().codec(Codec::Zstd, None);
        let offsets = (0..192).map(|it| it * 2);
        for offset in offsets.clone() {
            batch.push_at(
                offset,
                TimestampMs(1),
                None,
                Some(&vec![offset as u8; 512 << 10]),
                &[],
            );
        }
        let (log, kept, mut openings) = (batch.build().unwrap(), Kept::within(usize::MAX), 0);
        let (topic, partition) = (TopicId::ZERO, PartitionIndex(0));
        for (offset, group) in offsets.flat_map(|at| groups.iter().map(move |it| (at, *it))) {
            let reader = (
                group.into(),
                TopicPartition { topic, partition },
                LeaderEpoch(0),
                0,
            );
            let from = Offset(offset.into());
            let part = kept.get(&reader, from).unwrap_or_else(|| {
                openings += 1;
                kept.put(reader.clone(), cut(&log, from, kept.bytes_max).unwrap());
                kept.get(&reader, from).unwrap()
            });
            let part = BatchView::first(&part).unwrap();
            let mut records = part.records(part.payload()).flatten();
            let record = records.find(|it| part.offset_of(it) == from).unwrap();
            assert_eq!(record.value.unwrap()[0], offset as u8);
            let bytes: usize = kept.parts.borrow().values().map(|it| bytes_of(&it.0)).sum();
            assert!(bytes <= DEAD_LETTER_KEPT_BYTES_MAX);
        }
        openings
    }

    #[test]
    fn a_large_batch_is_not_decompressed_for_each_batch_of_letters() {
        assert_eq!(openings(&["a"]), 2);
        assert!(openings(&["a", "b"]) <= 8);
    }
}
