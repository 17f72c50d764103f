//! Decompresses or recompresses batches before they are appended. A request of 100 KB can take a second, so blocking
//! threads do this.

use std::sync::Arc;

use bytes::Bytes;

use crate::base::PartitionIndex;
use crate::base::limits::{RECOMPRESSED_GROWTH_BYTES_MAX, RECORD_ERRORS_PER_REQUEST_MAX};
use crate::calls::shard::{Checked, ProduceItem};
use crate::io::blocking;
use crate::metadata::Topic;
use crate::metadata::config::TopicConfig;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchError, BatchHeader, Codec, TopicCompression};
use crate::shard::Shard;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::clients::peer::Peer;
use crate::shard::clients::pressure::Held;
use crate::shard::partitions::append::{check, keep_errors};

/// True if the settings of the topic require that its batches are decompressed.
pub fn opens_batches(topic: &TopicConfig) -> bool {
    topic.cleanup_compact
        || topic.validate_compressed
        || topic.compression != TopicCompression::Producer
}

/// Checks the batches that must be decompressed. Until that is complete, the connection starts no other request, so
/// that appends keep their order. If the connection ends meanwhile, the check still continues, and `held` counts until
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
    for item in items {
        if let Some(topic) = image.topic_by_id(item.partition.topic)
            && has_to_be_opened(&topic.config, &item.records)
        {
            let batch: (Arc<Topic>, PartitionIndex, Bytes) = (
                topic.clone(),
                item.partition.partition,
                item.records.clone(),
            );
            batches.push(batch);
            opened.push(item);
        }
    }
    if batches.is_empty() {
        return Some(held);
    }
    let job = move || {
        let mut errors_left = RECORD_ERRORS_PER_REQUEST_MAX;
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

fn has_to_be_opened(topic: &TopicConfig, records: &[u8]) -> bool {
    let header = BatchHeader::parse(records).ok();
    let Some(codec) = header.and_then(|header| header.attributes.codec()) else {
        return false;
    };
    let is_recompressed =
        matches!(topic.compression, TopicCompression::Always(wanted) if wanted != codec);
    is_recompressed
        || (codec != Codec::None && (topic.cleanup_compact || topic.validate_compressed))
}
