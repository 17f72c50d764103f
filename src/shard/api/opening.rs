//! Decompresses or recompresses batches before they are appended. The connection's core checks small ones at once. A
//! blocking thread takes the others, because a request of 100 KB can take a second. Requests take turns there.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::{PartitionIndex, TimestampMs};
use crate::io::blocking;
use crate::limits::{
    INFLATED_ON_CORE_BYTES_MAX, INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX, INFLATED_ON_CORE_RATIO_MAX,
    INFLATED_PER_TURN_BYTES, OPENED_PER_TURN_MAX, RECOMPRESSED_GROWTH_BYTES_MAX,
    RECORD_ERRORS_PER_REQUEST_MAX,
};
use crate::metadata::Topic;
use crate::metadata::config::TopicConfig;
use crate::node::calls::shard::{Checked, ProduceItem};
use crate::protocol::ErrorCode;
use crate::protocol::records::{
    BatchError, BatchHeader, BatchView, Codec, InflateError, RecordError, TopicCompression,
    inflate_as_java,
};
use crate::quota::limit::Limit;
use crate::shard::Shard;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::partitions::append::{check_inflated, keep_errors};
use crate::shard::peers::peer::Peer;
use crate::shard::peers::pressure::Held;

/// True if the check of these records needs them decompressed, or compressed with another codec.
pub(super) fn has_to_be_opened(topic: &TopicConfig, records: &[u8]) -> bool {
    let Ok(header) = BatchHeader::parse(records) else {
        return false;
    };
    header.attributes.codec().is_some_and(|codec| {
        let is_checked =
            || topic.validate_compressed || topic.cleanup_compact || !header.is_plausible();
        is_recompressed(topic, codec) || (codec != Codec::None && is_checked())
    })
}

/// Checks the batches that must be decompressed. While a blocking thread has some, the connection starts no other request,
/// so that appends keep their order. If the connection ends meanwhile, the check still continues, and `held` counts until
/// then.
pub(super) async fn open_ahead(
    shard: &Shard,
    peer: &Peer,
    version: i16,
    items: impl Iterator<Item = &mut ProduceItem>,
    held: Held,
) -> Option<Held> {
    let (image, now) = (shard.image(), shard.now().wall);
    let (mut opened, mut batches) = (Vec::new(), VecDeque::new());
    let mut errors_left = RECORD_ERRORS_PER_REQUEST_MAX;
    let mut bytes_left = INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX;
    for item in items {
        let topic = image.topic_by_id(item.partition.topic);
        let Some(topic) = topic.filter(|it| has_to_be_opened(&it.config, &item.records)) else {
            continue;
        };
        match check_if_small(topic, item, now, version, &mut bytes_left) {
            Some(mut checked) => {
                if let Err(error) = &mut checked {
                    keep_errors(&mut error.record_errors, &mut errors_left);
                }
                item.checked = Some(Box::new(checked));
            }
            None => {
                batches.push_back((
                    topic.clone(),
                    item.partition.partition,
                    item.records.clone(),
                ));
                opened.push(item);
            }
        }
    }
    if batches.is_empty() {
        return Some(held);
    }
    let bytes_max = shard.config().limit(Limit::DecompressedBatch);
    let opening = Opening::new(batches, now, version, errors_left, bytes_max);
    let (sender, receiver) = oneshot();
    shard.spawn(async move {
        let checked = opening.run().await;
        sender.send((checked, held));
    });
    peer.is_exclusive.set(true);
    let (checked, held) = receiver.await.unzip();
    peer.is_exclusive.set(false);
    // If no result arrives because the shard ends, the append checks the batches.
    if let Some(Ok(opening)) = checked {
        opening.report(shard, peer);
        for (item, checked) in opened.into_iter().zip(opening.checked) {
            item.checked = Some(Box::new(checked));
        }
    }
    held
}

/// A batch with its topic and its partition.
type Unchecked = (Arc<Topic>, PartitionIndex, Bytes);

/// The batches of a request that the blocking thread checks.
struct Opening {
    waiting: VecDeque<Unchecked>,
    checked: Vec<Checked>,
    now: TimestampMs,
    version: i16,
    errors_left: usize,
    growth_left: usize,
    /// The limit on the decompressed size of each batch.
    bytes_max: usize,
    /// The largest size within that limit, and the number of batches beyond it.
    largest_bytes: usize,
    too_large: usize,
}

impl Opening {
    fn new(
        waiting: VecDeque<Unchecked>,
        now: TimestampMs,
        version: i16,
        errors_left: usize,
        bytes_max: usize,
    ) -> Opening {
        Opening {
            checked: Vec::with_capacity(waiting.len()),
            waiting,
            now,
            version,
            errors_left,
            growth_left: RECOMPRESSED_GROWTH_BYTES_MAX,
            bytes_max,
            largest_bytes: 0,
            too_large: 0,
        }
    }

    /// Each turn is a job of its own, so it queues behind the batches of other clients.
    async fn run(mut self) -> io::Result<Opening> {
        while !self.waiting.is_empty() {
            let turn = move || {
                self.take_turn();
                Ok(self)
            };
            self = blocking::open(turn).await?;
        }
        Ok(self)
    }

    fn report(&self, shard: &Shard, peer: &Peer) {
        let (mut sizes, payer) = (shard.refusals.batches.borrow_mut(), peer.principal().into());
        sizes.note(self.largest_bytes, true, &payer);
        for _ in 0..self.too_large {
            sizes.note(self.bytes_max, false, &payer);
        }
    }

    fn take_turn(&mut self) {
        let (mut bytes, end) = (0, self.checked.len() + OPENED_PER_TURN_MAX);
        while bytes < INFLATED_PER_TURN_BYTES
            && self.checked.len() < end
            && let Some(batch) = self.waiting.pop_front()
        {
            bytes += self.check(&batch);
        }
    }

    /// Returns the decompressed bytes. A batch that is broken or too large counts as a whole turn.
    fn check(&mut self, (topic, partition, records): &Unchecked) -> usize {
        if self.growth_left == 0 {
            self.checked.push(Err(one_too_many()));
            return 0;
        }
        let (now, version) = (self.now, self.version);
        let check = |inflated: Option<&[u8]>| {
            check_inflated(topic, *partition, now, version, records, inflated)
        };
        // Without its records, any batch is invalid. Other faults come first, and producers treat them differently.
        let is_refused = check(Some(&[])).is_err_and(|it| it.code != ErrorCode::InvalidRecord);
        let batch = BatchView::first(records).ok().filter(|_| !is_refused);
        let inflated = batch.and_then(|batch| {
            let (codec, payload) = (batch.header().attributes.codec()?, batch.payload());
            let bytes_max = self.bytes_max.max(payload.len());
            Some(inflate_as_java(codec, payload, bytes_max))
        });
        if let Some(Err(InflateError::TooLarge { max_bytes })) = inflated {
            self.too_large += 1;
            self.checked.push(Err(too_large(max_bytes)));
            return INFLATED_PER_TURN_BYTES;
        }
        let inflated = inflated.and_then(Result::ok);
        let inflated = inflated.as_deref();
        self.largest_bytes = self.largest_bytes.max(inflated.map_or(0, <[u8]>::len));
        let mut checked = check(inflated);
        match &mut checked {
            Ok((_, bytes)) => {
                let growth = bytes.len().saturating_sub(records.len());
                self.growth_left = self.growth_left.saturating_sub(growth);
            }
            Err(error) => keep_errors(&mut error.record_errors, &mut self.errors_left),
        }
        self.checked.push(checked);
        inflated.map_or(INFLATED_PER_TURN_BYTES, |it| it.len().max(records.len()))
    }
}

/// Checks a batch, unless that would take too long for the core.
fn check_if_small(
    topic: &Topic,
    item: &ProduceItem,
    now: TimestampMs,
    produce_version: i16,
    bytes_left: &mut usize,
) -> Option<Checked> {
    let records = &item.records;
    let batch = BatchView::first(records).ok()?;
    let codec = batch.header().attributes.codec()?;
    if is_recompressed(&topic.config, codec) {
        return None;
    }
    let inflated = inflate_if_small(codec, batch.payload(), bytes_left)?;
    let (partition, inflated) = (item.partition.partition, Some(inflated.as_slice()));
    Some(check_inflated(
        topic,
        partition,
        now,
        produce_version,
        records,
        inflated,
    ))
}

/// Decompresses within the bounds of the core, and subtracts the work from `bytes_left`, even if it was in vain.
fn inflate_if_small(codec: Codec, payload: &[u8], bytes_left: &mut usize) -> Option<Vec<u8>> {
    let allowed = INFLATED_ON_CORE_BYTES_MAX.min(*bytes_left);
    // Half of it or more would hardly fit once it is decompressed.
    if payload.len() >= allowed / 2 {
        return None;
    }
    let allowed = allowed.min(payload.len() * INFLATED_ON_CORE_RATIO_MAX);
    let inflated = inflate_as_java(codec, payload, allowed).ok();
    *bytes_left -= (inflated.as_ref()).map_or(allowed, |it| it.len().max(payload.len()));
    inflated.map(Cow::into_owned)
}

fn is_recompressed(topic: &TopicConfig, codec: Codec) -> bool {
    matches!(topic.compression, TopicCompression::Always(wanted) if wanted != codec)
}

/// Only an error with a record's error brings its message to the client.
fn too_large(bytes_max: usize) -> BatchError {
    let message = format!(
        "the batch decompresses to more than {bytes_max} bytes: raise ringlog.batch.decompressed.max.bytes"
    );
    BatchError {
        code: ErrorCode::InvalidRecord,
        record_errors: vec![RecordError {
            batch_index: 0,
            message: message.clone(),
        }],
        message,
        reached_log: true,
    }
}

/// The error for the other batches once a request has used its memory. The client sends them again in another request.
fn one_too_many() -> BatchError {
    BatchError {
        code: ErrorCode::RequestTimedOut,
        message: "too many decompressed bytes in one request: send fewer batches at once"
            .to_owned(),
        record_errors: Vec::new(),
        reached_log: true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::limits::INFLATED_BATCH_BYTES_MAX;
    use crate::metadata::testing::{empty_image, partition, topic};
    use crate::protocol::records::{BatchBuilder, deflate};

    /// Compressed bytes that decompress to `len` bytes. The first `varied` ones hardly shrink.
    fn payload(len: usize, varied: u64) -> Vec<u8> {
        let noise = (0..varied).map(|at| twox_hash::XxHash32::oneshot(0, &at.to_le_bytes()) as u8);
        let mut bytes: Vec<u8> = noise.collect();
        bytes.resize(len, 0);
        deflate(Codec::Zstd, &bytes, None).unwrap().into_owned()
    }

    #[test]
    fn the_core_opens_only_small_batches_up_to_a_budget() {
        const LARGEST: usize = INFLATED_ON_CORE_BYTES_MAX;
        let opened_of_ten = |payload: Vec<u8>| {
            let mut left = INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX;
            let opened = (0..10).filter_map(|_| inflate_if_small(Codec::Zstd, &payload, &mut left));
            (opened.count(), left)
        };
        assert_eq!(opened_of_ten(payload(16 << 10, 4000)).0, 10);
        assert_eq!(opened_of_ten(payload(LARGEST, 50_000)), (4, 0));
        assert_eq!(opened_of_ten(payload(LARGEST + 1, 50_000)), (0, 0));
        assert_eq!(opened_of_ten(payload(16 << 10, 0)).0, 0, "highly inflated");
        let untouched = (0, INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX);
        assert_eq!(opened_of_ten(payload(LARGEST, 200_000)), untouched);
    }

    /// The number of batches in each turn, for a request with batches of this size.
    fn turns(batches: usize, value_bytes: usize) -> Vec<usize> {
        let (id, now) = (TopicId([1; 16]), TimestampMs(1));
        let image = empty_image(1)
            .apply(&[topic(id, "t"), partition(id, 0, 0)])
            .unwrap();
        let topic = image.topic_by_id(id).unwrap();
        let mut batch = BatchBuilder::new().codec(Codec::Zstd, None);
        batch.push(now, None, Some(vec![0u8; value_bytes].as_slice()), &[]);
        let records = Bytes::from(batch.build().unwrap());
        let waiting = vec![(Arc::clone(topic), PartitionIndex(0), records); batches];
        let mut opening = Opening::new(waiting.into(), now, 9, 0, INFLATED_BATCH_BYTES_MAX);
        let mut turns = Vec::new();
        while !opening.waiting.is_empty() {
            let before = opening.checked.len();
            opening.take_turn();
            turns.push(opening.checked.len() - before);
        }
        assert!(opening.checked.iter().all(Result::is_ok));
        turns
    }

    #[test]
    fn a_request_has_the_thread_for_one_turn_at_a_time() {
        assert_eq!(turns(2, INFLATED_PER_TURN_BYTES + 1), [1, 1]);
        assert_eq!(turns(6, INFLATED_PER_TURN_BYTES / 4), [4, 2]);
        assert_eq!(turns(OPENED_PER_TURN_MAX + 1, 0), [OPENED_PER_TURN_MAX, 1]);
    }
}
