//! The records of a dead-letter topic (KIP-1191). Their headers name the record that a share group has given up.

use std::iter::Peekable;
use std::sync::Arc;

use super::{Cause, Undeliverable};
use crate::base::{Offset, PartitionIndex, TimestampMs};
#[doc(inline)]
pub use crate::protocol::dead_letter::{DELIVERY_COUNT, GROUP, MESSAGE, OFFSET, PARTITION, TOPIC};
use crate::protocol::records::{BatchBuilder, BatchView, Batches, HEADER_BYTES, Header, Record};

/// The most bytes of the lengths and deltas in a dead letter.
const FRAMING_BYTES_MAX: usize = 40;

/// The share-partition that has given up records.
#[derive(Clone, Debug)]
pub struct Origin {
    pub group: Arc<str>,
    pub topic: Arc<str>,
    pub partition: PartitionIndex,
}

impl Cause {
    /// The value of the header [`MESSAGE`]. Programs compare it, so the first two are Kafka's.
    fn message(self) -> &'static str {
        match self {
            Cause::Rejected => "Offset rejected by client.",
            Cause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
            Cause::Expired => "Offset not acknowledged in time.",
            Cause::RejectedOrExpired => "Offset rejected by client, or not acknowledged in time.",
        }
    }
}

/// One batch for the dead-letter topic, with at least one record. Returns it with the last offset that it stands for.
///
/// If the records are to be copied, `log` has batches from the first of them on. The result then ends with these batches.
/// A record gets only headers if the log lacks it, or if its copy would exceed `bytes_max`.
pub fn dead_letters(
    origin: &Origin,
    records: &[Undeliverable],
    log: &[u8],
    bytes_max: usize,
    now: TimestampMs,
) -> (BatchBuilder, Offset) {
    let offsets = records.iter().flat_map(|run| {
        let offsets = run.span.first.get()..=run.span.last.get();
        offsets.map(|offset| (Offset(offset), *run))
    });
    let mut letters = Letters {
        origin,
        waiting: offsets.peekable(),
        batch: BatchBuilder::new(),
        last: Offset(-1),
        bytes_max,
        now,
    };
    let mut batches = Batches::new(log).flatten();
    let _ = batches.try_for_each(|batch| letters.copy(&batch));
    if letters.batch.is_empty() {
        letters.add_before(Offset(i64::MAX));
    }
    (letters.batch, letters.last)
}

/// The methods that add letters return `None` if the batch is complete.
struct Letters<'a, I: Iterator> {
    origin: &'a Origin,
    waiting: Peekable<I>,
    batch: BatchBuilder,
    last: Offset,
    bytes_max: usize,
    now: TimestampMs,
}

impl<I: Iterator<Item = (Offset, Undeliverable)>> Letters<'_, I> {
    /// Adds the letters up to the end of a batch of the log.
    fn copy(&mut self, batch: &BatchView<'_>) -> Option<()> {
        let header = batch.header();
        self.add_before(header.base_offset)?;
        let is_needed = self.waiting.peek()?.0 <= header.last_offset();
        if is_needed
            && !header.attributes.is_control()
            && let Ok(inflated) = batch.inflate_stored()
        {
            for record in batch.records(&inflated).flatten() {
                let offset = batch.offset_of(&record);
                self.add_before(offset)?;
                if self.waiting.peek()?.0 == offset {
                    self.add(Some(&record))?;
                }
            }
        }
        self.add_before(header.next_offset())
    }

    /// Adds letters without copies for all waiting offsets before this one.
    fn add_before(&mut self, end: Offset) -> Option<()> {
        while self.waiting.peek()?.0 < end {
            self.add(None)?;
        }
        Some(())
    }

    /// Adds the letter for the next waiting offset.
    fn add(&mut self, record: Option<&Record<'_>>) -> Option<()> {
        let (offset, run) = *self.waiting.peek()?;
        let texts = [
            (TOPIC, self.origin.topic.to_string()),
            (PARTITION, self.origin.partition.to_string()),
            (OFFSET, offset.to_string()),
            (GROUP, self.origin.group.to_string()),
            (DELIVERY_COUNT, run.delivery_count.to_string()),
            (MESSAGE, run.cause.message().to_owned()),
        ];
        let headers = texts.each_ref().map(|(key, value)| Header {
            key: key.as_bytes(),
            value: Some(value.as_bytes()),
        });
        let of_headers = texts.iter().map(|(key, value)| key.len() + value.len());
        let bare = FRAMING_BYTES_MAX + of_headers.sum::<usize>();
        let size = |it: &Record<'_>| {
            bare + it.key.map_or(0, <[u8]>::len) + it.value.map_or(0, <[u8]>::len)
        };
        let record = record.filter(|it| HEADER_BYTES + size(it) <= self.bytes_max);
        let grown = self.batch.len_bytes() + record.map_or(bare, size);
        if grown > self.bytes_max && !self.batch.is_empty() {
            return None;
        }
        let (key, value) = record.map_or((None, None), |it| (it.key, it.value));
        self.batch.push(self.now, key, value, &headers);
        self.last = offset;
        self.waiting.next().map(drop)
    }
}
