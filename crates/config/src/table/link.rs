//! The settings of a cluster link. A row has the key that follows `ringlog.link.NAME.` in the name of the stored setting.

use crate::def::ConfigDef;
use crate::limits::LINK_CONNECTIONS_MAX;
use crate::setting::{Setting, table};

table! {
    macro with_link_fields;

    const LINK = {
        /// The bootstrap servers of the source, as a list of HOST:PORT. It is required.
        string "source";
        /// The cluster ID of the source. The link stores it when it first reaches the source.
        string "cluster.id" => cluster_id: Option<String>;
        /// The name of the file in ringlog.links.directory with the TLS and SASL settings for the source. Without it, the link uses neither.
        string "client.config" => client_config: Option<String>;
        /// The state of the link as a whole.
        string "state" = "copying", one_of(&["copying", "paused", "promoted"]) => state: LinkState as link_state;
        /// A regular expression for the names of the topics to copy. An empty expression matches no topic.
        string "topics" = "" => topics: String;
        /// A regular expression for the names of the topics to leave out.
        string "topics.exclude" = "" => excluded_topics: String;
        /// A regular expression for the groups whose offsets are copied.
        string "groups" = ".*" => groups: String;
        /// Whether ACLs are copied.
        boolean "acls" = "false" => copies_acls: bool;
        /// Whether the topic of the schema registry is copied.
        boolean "schemas" = "false" => copies_schemas: bool;
        /// Whether the copies keep the records that the source deletes.
        boolean "keep.records" = "false" => keeps_records: bool;
        /// The maximum number of bytes per second that each broker of this cluster copies. Without it, there is no limit.
        long "bytes.per.second", between(1, 1 << 40) => bytes_per_second: Option<u64>;
        /// The number of connections from each broker of this cluster to each broker of the source. Each shard opens at least one.
        int "connections" = "8", between(1, LINK_CONNECTIONS_MAX as i64) => connections: usize;
        /// The link creates no copy that would raise its number of partitions above this limit.
        int "partitions.max" = "20000", between(1, 10_000_000) => partitions_max: usize;
        /// The replication factor of new copies. Without it, the cluster's default applies.
        short "replication.factor", between(1, i16::MAX as i64) => replication_factor: Option<i16>;
    }
}

/// Every setting of a link, except the topic settings for its copies.
pub fn link_settings() -> impl Iterator<Item = &'static Setting> {
    LINK.iter()
}

/// The setting of a link with this key.
pub(crate) fn link_def(key: &str) -> Option<&'static ConfigDef> {
    link_settings().map(|it| &it.def).find(|it| it.name == key)
}
