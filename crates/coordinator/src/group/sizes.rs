//! The sizes of records and batches that `__consumer_offsets` takes.

use crate::limits;
use crate::metadata::ClusterImage;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::records::Codec;

/// `max.message.bytes` of `__consumer_offsets`, if that exists.
fn batch_bytes_max(image: &ClusterImage) -> Option<usize> {
    let bytes = image.topic(CONSUMER_OFFSETS)?.config.max_message_bytes as usize;
    Some(bytes.min(limits::COORDINATOR_BATCH_BYTES_MAX))
}

/// The largest value of a record that the log is sure to take. The rest of the batch is for the key. Compression does not
/// count, because its result is not known before the group changes.
pub(super) fn record_bytes_max(image: &ClusterImage) -> usize {
    batch_bytes_max(image).map_or(limits::GROUP_MEMBER_RECORD_BYTES_MAX, |it| it - it / 16)
}

/// True if so many bytes of offsets or tombstones are not worth building into one batch.
pub(super) fn exceeds_append(bytes: usize, image: &ClusterImage) -> bool {
    // Almost all commits are small, and need not look up the settings.
    if bytes <= limits::GROUP_APPEND_BYTES_MAX {
        return false;
    }
    let ratio = match image.settings().coordinator_codec(CONSUMER_OFFSETS) {
        Codec::None => 1,
        _ => limits::GROUP_COMPRESSION_RATIO_MAX,
    };
    let bytes_max = batch_bytes_max(image).unwrap_or(0) * ratio;
    bytes > bytes_max.min(limits::COORDINATOR_BATCH_BYTES_MAX)
}

/// The bytes of keys and values in one append of a group that may use several. The other half of a small batch is for the
/// headers of its records.
pub(super) fn records_bytes_per_append(image: &ClusterImage) -> usize {
    let half = batch_bytes_max(image).map_or(usize::MAX, |it| it / 2);
    half.min(limits::GROUP_RECORDS_BYTES_PER_APPEND)
}
