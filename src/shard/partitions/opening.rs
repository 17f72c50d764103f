//! Decompresses or recompresses batches before they are appended. The connection's core checks small ones at once. A
//! blocking thread takes the others, because a request of 100 KB can take a second.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::limits::{
    INFLATED_ON_CORE_BYTES_MAX, INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX, INFLATED_ON_CORE_RATIO_MAX,
    RECOMPRESSED_GROWTH_BYTES_MAX, RECORD_ERRORS_PER_REQUEST_MAX,
};
use crate::base::{PartitionIndex, TimestampMs};
use crate::calls::shard::{Checked, ProduceItem};
use crate::io::blocking;
use crate::metadata::Topic;
use crate::metadata::config::TopicConfig;
use crate::protocol::ErrorCode;
use crate::protocol::records::{
    BatchError, BatchHeader, BatchView, Codec, Origin, TopicCompression, inflate_as_java,
    validate_inflated,
};
use crate::shard::Shard;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::clients::peer::Peer;
use crate::shard::clients::pressure::Held;
use crate::shard::partitions::append::{check, keep_errors, options};

/// True if the check of these records needs them decompressed, or compressed with another codec.
pub fn has_to_be_opened(topic: &TopicConfig, records: &[u8]) -> bool {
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
pub async fn open_ahead(
    shard: &Shard,
    peer: &Peer,
    version: i16,
    items: impl Iterator<Item = &mut ProduceItem>,
    held: Held,
) -> Option<Held> {
    let (image, now) = (shard.image(), shard.now().wall);
    let (mut opened, mut batches) = (Vec::new(), Vec::new());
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
                batches.push((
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
    let job = move || {
        let mut growth_left = RECOMPRESSED_GROWTH_BYTES_MAX;
        let check = |(topic, partition, records): &(Arc<Topic>, PartitionIndex, Bytes)| {
            if growth_left == 0 {
                return Err(one_too_many());
            }
            let mut checked = check(topic, *partition, now, version, records);
            match &mut checked {
                Ok((_, bytes)) => {
                    let growth = bytes.len().saturating_sub(records.len());
                    growth_left = growth_left.saturating_sub(growth);
                }
                Err(error) => keep_errors(&mut error.record_errors, &mut errors_left),
            }
            checked
        };
        Ok(batches.iter().map(check).collect::<Vec<Checked>>())
    };
    let (sender, receiver) = oneshot();
    shard.spawn(async move {
        let checked = blocking::open(job).await;
        sender.send((checked, held));
    });
    peer.is_exclusive.set(true);
    let (checked, held) = receiver.await.unzip();
    peer.is_exclusive.set(false);
    // If no result arrives because the shard ends, the append checks the batches.
    let checked = checked.and_then(Result::ok).unwrap_or_default();
    for (item, checked) in opened.into_iter().zip(checked) {
        item.checked = Some(Box::new(checked));
    }
    held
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
    let origin = Origin::Client { produce_version };
    let options = options(topic, item.partition.partition, now, origin);
    let valid = validate_inflated(records, Some(&inflated), &options);
    Some(valid.map(|batch| (batch, records.slice(..batch.size_bytes()))))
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
    use crate::protocol::records::deflate;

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
}
