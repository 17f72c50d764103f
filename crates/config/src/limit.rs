//! The limits that clients can use up, and the settings that raise them.

use super::broker::BrokerConfig;

macro_rules! limits {
    ($($limit:ident $label:literal, $setting:expr, $effect:literal;)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Limit {
            $($limit,)*
        }

        impl Limit {
            pub const ALL: &'static [Limit] = &[$(Limit::$limit,)*];

            /// Its name in metrics and in the log.
            pub fn label(self) -> &'static str {
                match self {
                    $(Limit::$limit => $label,)*
                }
            }

            /// The setting that raises it.
            pub fn setting(self) -> Option<&'static str> {
                match self {
                    $(Limit::$limit => $setting,)*
                }
            }

            /// The consequence for clients once it is reached.
            pub fn effect(self) -> &'static str {
                match self {
                    $(Limit::$limit => $effect,)*
                }
            }
        }
    };
}

limits! {
    Memory "memory", None,
        "the kernel kills the process";
    State "state", Some("ringlog.state.max.bytes"),
        "new transactional ids, members and offsets are rejected";
    TransactionalIds "transactional_ids", Some("ringlog.transactional.ids.max.bytes"),
        "new transactional ids are rejected";
    GroupMembers "group_members", Some("ringlog.group.members.max.bytes"),
        "new group members are rejected";
    GroupSize "group_size", Some("ringlog.group.members.max.bytes"),
        "a large group rejects new members";
    GroupRecord "group_record", Some("max.message.bytes of __consumer_offsets"),
        "large subscriptions, assignments or commits are rejected";
    GroupOffsets "group_offsets", Some("ringlog.group.offsets.max.bytes"),
        "commits for further partitions are rejected";
    SharePartitions "share_partitions", Some("ringlog.share.partitions.max.bytes"),
        "share groups get no further partitions";
    ShareSessions "share_sessions", Some("group.share.max.share.sessions"),
        "new share consumers get no records";
    FetchSessions "fetch_sessions", Some("max.incremental.fetch.session.cache.slots"),
        "new consumers must list all their partitions in each fetch";
    FetchSessionMemory "fetch_session_memory", Some("ringlog.fetch.sessions.max.bytes"),
        "new consumers must list all their partitions in each fetch";
    Producers "producers", Some("ringlog.partition.producers.max"),
        "new producers of the principal that has the most must wait until others are idle";
    ProducerMemory "producer_memory", Some("ringlog.producers.max.bytes"),
        "new producers of the principal that has the most must wait until others are idle";
    RemoteSegments "remote_segments", Some("ringlog.remote.segments.max"),
        "segments stay on the local disk instead of moving to remote storage";
    Connections "connections", None,
        "new connections are closed";
    MaxConnections "max_connections", Some("max.connections"),
        "new connections are closed";
    Logins "logins", Some("ringlog.unfinished.logins.max"),
        "the oldest unauthenticated connections of the address with the most such connections are closed";
    LargeLogins "large_logins", None,
        "the oldest unauthenticated connections of the address with the most bytes are closed";
    DelayedRecords "delayed_records", Some("max.message.bytes of __share_group_state"),
        "later records are not delivered until delayed ones are finished";
    DelegationTokens "delegation_tokens", Some("ringlog.delegation.tokens.max"),
        "new delegation tokens are rejected";
    Subscriptions "client_metrics_subscriptions", Some("ringlog.client.metrics.subscriptions.max"),
        "new client metrics subscriptions are rejected";
    Request "request", Some("ringlog.request.decoded.max.bytes"),
        "requests with a very large number of entries are rejected";
    DecompressedBatch "decompressed_batch", Some("ringlog.batch.decompressed.max.bytes"),
        "batches that are very large after decompression are rejected";
    Response "response", Some("ringlog.response.max.bytes"),
        "large groups, offsets or transactions cannot be described";
}

impl BrokerConfig {
    /// The value of a limit's setting, or 0 if it has none.
    #[doc(hidden)]
    pub fn limit(&self, limit: Limit) -> usize {
        self.limit_or(limit, 0)
    }

    #[doc(hidden)]
    pub fn limit_or(&self, limit: Limit, default: usize) -> usize {
        let value = limit.setting().and_then(|name| self.number(name));
        value.map_or(default, |it| usize::try_from(it).unwrap_or(0))
    }
}
