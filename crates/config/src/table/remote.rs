//! The broker's settings for tiered storage.

use crate::def::Check;
use crate::setting::table;

table! {
    macro with_remote_fields;

    const REMOTE = {
        /// How long a fetch of one partition waits for remote storage if the request's own maximum wait is 0.
        int "remote.fetch.max.wait.ms" = "500", at_least(1), dynamic => fetch_wait_ms: u64;
        /// How long an offset lookup by timestamp waits for remote storage.
        long "remote.list.offsets.request.timeout.ms" = "30000", at_least(1), dynamic => search_wait_ms: u64;
        /// The maximum number of bytes per second that this broker copies to remote storage.
        long "remote.log.manager.copy.max.bytes.per.second" = "9223372036854775807", at_least(1), dynamic => copy_bytes_per_second: u64;
        /// The maximum number of bytes per second that this broker reads from remote storage.
        long "remote.log.manager.fetch.max.bytes.per.second" = "9223372036854775807", at_least(1), dynamic => fetch_bytes_per_second: u64;
        /// The interval between checks for segments to copy to remote storage, or to delete from it.
        long "remote.log.manager.task.interval.ms" = "30000", at_least(1) => interval_ms: u64;
        /// The class that stores the metadata of remote segments. Ringlog supports only the default.
        string "remote.log.metadata.manager.class.name" = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", check(Check::NonEmpty);
        /// The prefix of the settings for the topic __remote_log_metadata.
        string "remote.log.metadata.manager.impl.prefix" = "rlmm.config.", check(Check::NonEmpty);
        /// The class that defines the layout of remote segments. Ringlog implements the layout of io.aiven.kafka.tieredstorage.RemoteStorageManager.
        string "remote.log.storage.manager.class.name", check(Check::NonEmpty);
        /// The prefix of the remote storage settings.
        string "remote.log.storage.manager.impl.prefix" = "rsm.config.", check(Check::NonEmpty);
        /// Enables tiered storage for topics with remote.storage.enable.
        boolean "remote.log.storage.system.enable" = "false";
        /// The size of the broker's in-memory cache for records from remote storage.
        long "ringlog.remote.cache.bytes" = "268435456", at_least(16777216), dynamic => cache_bytes: u64;
        /// Confirmation codes from the broker's log. A code confirms that a moved data directory owns its remote objects, or that a store without the earlier copies is the right store.
        list "ringlog.remote.confirm" = "", dynamic;
        /// How long orphaned objects are kept after the broker has reported them. An object is orphaned if it belongs to an incomplete upload and no metadata record refers to it.
        long "ringlog.remote.orphan.retention.ms" = "86400000", at_least(0);
        /// The broker stops copying segments to remote storage when the cluster has this many remote segments. The default is as many as fit into a third of the broker's memory.
        long "ringlog.remote.segments.max", at_least(1), dynamic;
        /// Enables tiered storage for topics with remote.storage.enable, and sets its location: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file://DIRECTORY.
        string "ringlog.remote.url";
    }
}
