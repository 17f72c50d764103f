//! Lowers the defaults that do not fit the memory of the process. They count as settings, so DescribeConfigs shows them.

use crate::metadata::config::broker_config_def;
use crate::net::settings::Given;
use crate::shard::buffers::Buffers;

/// Adds a setting for each default that is too large.
pub(super) fn fit(given: &mut Vec<Given>, shards: usize) {
    let buffers = Buffers::of_shard(shards);
    let largest = given.iter().rfind(|it| it.name == "message.max.bytes");
    let largest: usize = largest
        .and_then(|it| it.value.trim().parse().ok())
        .unwrap_or(0);
    // Whoever has asked for large batches gets them, also beside others in one request.
    let message_bytes = buffers.message_bytes.max(largest.saturating_mul(2));
    for (name, bytes) in [
        ("ringlog.journal.bytes", buffers.journal_bytes),
        (
            "log.cleaner.dedupe.buffer.size",
            buffers.compaction_keys_bytes,
        ),
        ("replica.fetch.response.max.bytes", buffers.copied_bytes),
        ("socket.request.max.bytes", message_bytes),
        ("ringlog.batch.decompressed.max.bytes", message_bytes),
        (
            "ringlog.remote.cache.bytes",
            buffers.remote_cache_bytes.saturating_mul(shards),
        ),
        // One such response may have the state of all shards.
        (
            "ringlog.response.max.bytes",
            buffers.message_bytes.saturating_mul(shards),
        ),
    ] {
        let usual = broker_config_def(name).and_then(|it| it.default?.parse::<usize>().ok());
        if usual.is_some_and(|it| it > bytes) && given.iter().all(|it| it.name != name) {
            given.push(Given {
                place: "the memory limit".to_owned(),
                name: name.to_owned(),
                value: bytes.to_string(),
            });
        }
    }
}
