//! The broker's settings for tiered storage.

use super::def::*;

pub(super) const SETTINGS: &[ConfigDef] = defs! {
    long "log.local.retention.bytes" = "-2", at_least(-2), dynamic,
        in_effect("The most bytes of a tiered partition that stay on the broker after their copy; -2 for retention.bytes.");
    long "log.local.retention.ms" = "-2", at_least(-2), dynamic,
        in_effect("How long records of a tiered partition stay on the broker after their copy; -2 for retention.ms.");
    long "log.remote.copy.lag.bytes" = "-1", at_least(-1), dynamic,
        in_effect("A closed segment is copied to remote storage once this many bytes follow it; -1 for the local retention.");
    long "log.remote.copy.lag.ms" = "0", at_least(-1), dynamic,
        in_effect("A closed segment is copied to remote storage once its records have this age; -1 for the local retention.");
    int "remote.fetch.max.wait.ms" = "500", at_least(1), dynamic,
        in_effect("How long a fetch of one partition waits for remote storage if its own wait is 0.");
    long "remote.list.offsets.request.timeout.ms" = "30000", at_least(1), dynamic,
        in_effect("How long a search by time waits for remote storage.");
    long "remote.log.manager.copy.max.bytes.per.second" = "9223372036854775807", at_least(1), dynamic,
        in_effect("The most bytes that this broker copies to remote storage in a second.");
    long "remote.log.manager.fetch.max.bytes.per.second" = "9223372036854775807", at_least(1), dynamic,
        in_effect("The most bytes that this broker loads from remote storage in a second.");
    long "remote.log.manager.task.interval.ms" = "30000", at_least(1),
        in_effect("The time between two looks for segments to copy to remote storage, or to delete there.");
    string "remote.log.metadata.manager.class.name" = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        check(Check::NonEmpty),
        in_effect("Keeps the list of remote segments. Ringlog has only the default.");
    string "remote.log.metadata.manager.impl.prefix" = "rlmm.config.", check(Check::NonEmpty),
        in_effect("The prefix of the settings for the topic __remote_log_metadata.");
    string "remote.log.storage.manager.class.name", check(Check::NonEmpty),
        in_effect("The layout of remote segments. Ringlog has that of io.aiven.kafka.tieredstorage.RemoteStorageManager.");
    string "remote.log.storage.manager.impl.prefix" = "rsm.config.", check(Check::NonEmpty),
        in_effect("The prefix of the settings for the store.");
    boolean "remote.log.storage.system.enable" = "false",
        in_effect("Allows topics with remote.storage.enable.");
    long "ringlog.remote.cache.bytes" = "268435456", at_least(16777216), dynamic,
        in_effect("The memory of the broker for records from remote storage.");
    list "ringlog.remote.confirm" = "", dynamic,
        in_effect("Codes from the broker's log that confirm a moved data directory as the owner of its remote objects, or a store that lacks earlier copies.");
    long "ringlog.remote.orphan.retention.ms" = "86400000", at_least(0),
        in_effect("How long the objects of an incomplete upload that no record names are kept after the broker has reported them.");
    string "ringlog.remote.url",
        in_effect("Allows topics with remote.storage.enable, and names their store: s3://BUCKET/PREFIX, the same with gs:// or az://, or file://DIRECTORY.");
};
