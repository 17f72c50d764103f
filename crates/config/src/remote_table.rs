//! The broker's settings for tiered storage.

use super::def::*;

pub(super) const SETTINGS: &[ConfigDef] = defs! {
    long "log.local.retention.bytes" = "-2", at_least(-2), dynamic,
        in_effect("The maximum size of a tiered partition that is kept locally after it has been copied. -2 uses retention.bytes.");
    long "log.local.retention.ms" = "-2", at_least(-2), dynamic,
        in_effect("How long the records of a tiered partition are kept locally after they have been copied. -2 uses retention.ms.");
    long "log.remote.copy.lag.bytes" = "-1", at_least(-1), dynamic,
        in_effect("A closed segment is copied to remote storage once this many bytes follow it. -1 uses the local retention.");
    long "log.remote.copy.lag.ms" = "0", at_least(-1), dynamic,
        in_effect("A closed segment is copied to remote storage once its records reach this age. -1 uses the local retention.");
    int "remote.fetch.max.wait.ms" = "500", at_least(1), dynamic,
        in_effect("How long a fetch of one partition waits for remote storage if the request's own maximum wait is 0.");
    long "remote.list.offsets.request.timeout.ms" = "30000", at_least(1), dynamic,
        in_effect("How long an offset lookup by timestamp waits for remote storage.");
    long "remote.log.manager.copy.max.bytes.per.second" = "9223372036854775807", at_least(1), dynamic,
        in_effect("The maximum number of bytes per second that this broker copies to remote storage.");
    long "remote.log.manager.fetch.max.bytes.per.second" = "9223372036854775807", at_least(1), dynamic,
        in_effect("The maximum number of bytes per second that this broker reads from remote storage.");
    long "remote.log.manager.task.interval.ms" = "30000", at_least(1),
        in_effect("The interval between checks for segments to copy to remote storage, or to delete from it.");
    string "remote.log.metadata.manager.class.name" = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        check(Check::NonEmpty),
        in_effect("The class that stores the metadata of remote segments. Ringlog supports only the default.");
    string "remote.log.metadata.manager.impl.prefix" = "rlmm.config.", check(Check::NonEmpty),
        in_effect("The prefix of the settings for the topic __remote_log_metadata.");
    string "remote.log.storage.manager.class.name", check(Check::NonEmpty),
        in_effect("The class that defines the layout of remote segments. Ringlog implements the layout of io.aiven.kafka.tieredstorage.RemoteStorageManager.");
    string "remote.log.storage.manager.impl.prefix" = "rsm.config.", check(Check::NonEmpty),
        in_effect("The prefix of the remote storage settings.");
    boolean "remote.log.storage.system.enable" = "false",
        in_effect("Enables tiered storage for topics with remote.storage.enable.");
    long "ringlog.remote.cache.bytes" = "268435456", at_least(16777216), dynamic,
        in_effect("The size of the broker's in-memory cache for records from remote storage.");
    list "ringlog.remote.confirm" = "", dynamic,
        in_effect("Confirmation codes from the broker's log. A code confirms that a moved data directory owns its remote objects, or that a store without the earlier copies is the right store.");
    long "ringlog.remote.orphan.retention.ms" = "86400000", at_least(0),
        in_effect("How long orphaned objects are kept after the broker has reported them. An object is orphaned if it belongs to an incomplete upload and no metadata record refers to it.");
    string "ringlog.remote.url",
        in_effect("Enables tiered storage for topics with remote.storage.enable, and sets its location: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file://DIRECTORY.");
};
