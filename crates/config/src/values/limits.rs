//! The settings of the limits that clients can use up. Kafka has none of them, because its heap is the limit.

use crate::def::*;
use crate::limits::{
    INFLATED_ON_CORE_BYTES_MAX, PARTITION_PRODUCERS_MAX, REQUEST_DECODED_BYTES_MAX,
    REQUEST_DECODED_BYTES_SETTING_MAX, RESPONSE_BYTES_MAX, STORED_INFLATED_BYTES_MAX,
};

pub(super) const LIMITS: &[ConfigDef] = defs! {
    int "ringlog.batch.decompressed.max.bytes" = "134217728",
        between(INFLATED_ON_CORE_BYTES_MAX as i64, STORED_INFLATED_BYTES_MAX as i64), dynamic,
        in_effect("The maximum decompressed size of a batch that the broker validates.");
    int "ringlog.client.metrics.subscriptions.max" = "1000", at_least(0), dynamic,
        in_effect("The maximum number of client metrics subscriptions on a single node.");
    int "ringlog.delegation.tokens.max" = "100000", at_least(0), dynamic,
        in_effect("The maximum number of delegation tokens on a single node.");
    long "ringlog.fetch.sessions.max.bytes" = "67108864", at_least(0), dynamic,
        in_effect("The memory limit per core for fetch sessions.");
    long "ringlog.group.members.max.bytes" = "1073741824", at_least(0), dynamic,
        in_effect("The memory limit per core for group members.");
    long "ringlog.group.offsets.max.bytes" = "2147483648", at_least(0), dynamic,
        in_effect("The memory limit per core for committed offsets.");
    int "ringlog.partition.producers.max" = "1000000", between(1, PARTITION_PRODUCERS_MAX as i64), dynamic,
        in_effect("The maximum number of idempotent producers that a partition tracks.");
    long "ringlog.producers.max.bytes", at_least(1), dynamic,
        in_effect("The memory limit for the idempotent producer state of all partitions. The default is a third of the memory of the host or container.");
    long "ringlog.remote.segments.max", at_least(1), dynamic,
        in_effect("The broker stops copying segments to remote storage when the cluster has this many remote segments. The default is as many as fit into a third of the broker's memory.");
    int "ringlog.request.decoded.max.bytes" = "8388608",
        between(REQUEST_DECODED_BYTES_MAX as i64, REQUEST_DECODED_BYTES_SETTING_MAX as i64), dynamic,
        in_effect("The memory limit for the decoded fields of one request. The other limits on a request's content scale with this setting.");
    int "ringlog.response.max.bytes" = "536870912", between(0, RESPONSE_BYTES_MAX as i64), dynamic,
        in_effect("The maximum size of a response about groups, offsets or transactions.");
    long "ringlog.share.partitions.max.bytes" = "1073741824", at_least(0), dynamic,
        in_effect("The memory limit per core for the share-partition state of share coordinators.");
    long "ringlog.state.max.bytes", at_least(0), dynamic,
        in_effect("The memory limit for client state, across all cores. The default is half of the memory of the host or container.");
    long "ringlog.transactional.ids.max.bytes" = "2147483648", at_least(0), dynamic,
        in_effect("The memory limit per core for transactional IDs.");
    int "ringlog.unfinished.logins.max" = "1000", at_least(1), dynamic,
        in_effect("The maximum number of connections per core that have not completed their TLS handshake or authentication.");
};
