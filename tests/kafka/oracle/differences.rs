//! The intended differences, each with its reason.

use ringlog::protocol::ApiKey;

use crate::oracle::pair::Difference;

/// An intended difference between Ringlog and Kafka 4.4.
pub struct Named {
    /// Its name in reports.
    pub name: &'static str,
    /// The reason for it.
    pub reason: &'static str,
    /// True for the differences that it explains.
    pub covers: fn(&Difference) -> bool,
}

/// All intended differences. The first one that covers a difference explains it.
pub const NAMED: &[Named] = &[
    Named {
        name: "telemetry is always served",
        reason: "Kafka needs a plugin that receives the metrics of clients; Ringlog shows them itself.",
        covers: |d| {
            let telemetry = ["api_keys[71]", "api_keys[72]"];
            d.is(ApiKey::ApiVersions) && d.only_ringlog() && telemetry.contains(&&*d.path)
        },
    },
    Named {
        name: "features not served",
        reason: "The features of a cluster's controllers mean nothing on a single node.",
        covers: |d| {
            d.is(ApiKey::ApiVersions)
                && d.only_kafka()
                && (element(d, "supported_features[").is_some()
                    || element(d, "finalized_features[").is_some())
        },
    },
    Named {
        name: "dead letters have a producer",
        reason: "Ringlog writes them idempotently, so that a crash repeats none.",
        covers: |d| {
            let fields = ["producer_id", "producer_epoch", "base_sequence"];
            d.is(ApiKey::Fetch)
                && d.about("the next letter")
                && fields.iter().any(|field| d.path.contains(field))
        },
    },
    Named {
        name: "settings of Ringlog",
        reason: "They are no names of Kafka's.",
        covers: |d| {
            d.only_ringlog()
                && setting(d)
                    .is_some_and(|name| name.starts_with("ringlog.") || name == "fetch.zero.copy")
        },
    },
    Named {
        name: "settings that only the oracle is started with",
        reason: "A Kafka of one node needs a controller's listener, quick heartbeats and internal topics of one replica.",
        covers: |d| {
            const ONLY_KAFKA: &[&str] = &[
                "advertised.listeners",
                "broker.heartbeat.interval.ms",
                "broker.session.timeout.ms",
                "controller.listener.names",
                "controller.quorum.voters",
                "listener.security.protocol.map",
                "listeners",
                "process.roles",
                "share.coordinator.state.topic.min.isr",
                "share.coordinator.state.topic.replication.factor",
                "transaction.state.log.min.isr",
                "transaction.state.log.replication.factor",
            ];
            d.is(ApiKey::DescribeConfigs)
                && d.about("the broker")
                && setting(d).is_some_and(|name| ONLY_KAFKA.contains(&name))
        },
    },
    Named {
        name: "defaults of Ringlog's own",
        reason: "Ringlog keeps its data in ./ringlog-data and has a node id without being told one.",
        covers: |d| {
            d.is(ApiKey::DescribeConfigs)
                && d.about("the broker")
                && setting(d).is_some_and(|name| ["log.dir", "node.id"].contains(&name))
        },
    },
    Named {
        name: "words of our own",
        reason: "What a setting does is told in Ringlog's own sentences.",
        covers: |d| d.is(ApiKey::DescribeConfigs) && d.path.ends_with("].documentation"),
    },
    Named {
        name: "a refusal in words of our own",
        reason: "The codes agree; the sentences beside them are for people, and Kafka's general one does not say what is wrong.",
        covers: |d| {
            let is_of_them = d.is(ApiKey::FindCoordinator)
                || d.is(ApiKey::DescribeConfigs)
                || d.is(ApiKey::StreamsGroupTopologyDescriptionUpdate)
                || (d.is(ApiKey::ConsumerGroupHeartbeat) && d.about("a malformed pattern"));
            is_of_them && d.path.ends_with("error_message")
        },
    },
    Named {
        name: "refused acknowledgements in words of our own",
        reason: "Kafka's messages speak of its cache, and a wrong request gets none.",
        covers: |d| {
            (d.is(ApiKey::ShareFetch) || d.is(ApiKey::ShareAcknowledge))
                && d.path.contains("].partitions[")
                && d.path.ends_with("error_message")
        },
    },
    Named {
        name: "a refusal says why",
        reason: "Kafka leaves the error message of many refused batches empty; a code alone does not tell what is wrong.",
        covers: |d| {
            d.is(ApiKey::Produce)
                && d.path.ends_with("].error_message")
                && d.values[1].as_deref() == Some("None")
        },
    },
    Named {
        name: "a denial in words of our own",
        reason: "Kafka's message shows the internals of its request object, or there is none.",
        covers: |d| {
            let ours = d.values[0].as_deref().unwrap_or_default();
            d.path.ends_with("error_message") && ours.ends_with(" authorization failed.\"")
        },
    },
    Named {
        name: "offsets within a batch count up from zero",
        reason: "Kafka takes uncompressed records with any offsets, and then serves offsets twice, or none; Ringlog refuses them as Kafka does within compressed batches.",
        covers: |d| {
            const OFFSETS: &[&str] = &[
                "an offset skipped",
                "an offset twice",
                "offsets that go back",
                "a first offset of one",
            ];
            d.is(ApiKey::Produce) && OFFSETS.iter().any(|what| d.about(what))
        },
    },
    Named {
        name: "no unknown server error for a known fault",
        reason: "Kafka lets a Java exception become UNKNOWN_SERVER_ERROR, after which clients cannot know what was done (KAFKA-14034); Ringlog names the fault.",
        covers: |d| d.beside_unknown_server_error && d.ringlog_refuses,
    },
    Named {
        name: "senseless values are served",
        reason: "Kafka fails with UNKNOWN_SERVER_ERROR on bounds below zero and unknown isolation levels, which no client sends; Ringlog takes the nearest value that means something.",
        covers: |d| {
            let senseless = [
                "negative bound",
                "negative partition bound",
                "no such isolation",
                "isolated",
            ];
            d.beside_unknown_server_error && senseless.iter().any(|what| d.about(what))
        },
    },
    Named {
        name: "a request without records is refused",
        reason: "Kafka fails on null records and never answers, which leaves its client waiting.",
        covers: |d| d.api.is_none() && d.about("null records"),
    },
    Named {
        name: "a metadata log of Ringlog's own",
        reason: "It has other records and epochs, names its voter as `kafka-storage format --standalone` does, and has no listener for controllers.",
        covers: |d| {
            const OF_THE_LOG: [&str; 5] = [
                "high_watermark",
                "log_end_offset",
                "leader_epoch",
                "replica_directory_id",
                "host",
            ];
            d.is(ApiKey::DescribeQuorum)
                && (OF_THE_LOG.iter().any(|field| d.path.ends_with(field))
                    || d.path.starts_with("nodes["))
        },
    },
    Named {
        name: "a member that has lost its id is not fenced",
        reason: "librdkafka forgets the id of a static member when it hears nothing for a session, and sends one more heartbeat; fenced, it would end for good instead of joining again.",
        covers: |d| d.is(ApiKey::Heartbeat) && d.about("an instance without a member"),
    },
    Named {
        name: "asked twice, answered once",
        reason: "Kafka answers as often as it is asked: a small request that names a large group or topic a hundred thousand times asks for more than any memory.",
        covers: |d| {
            let asked = [
                ApiKey::DescribeGroups,
                ApiKey::DescribeConfigs,
                ApiKey::DescribeTransactions,
            ];
            let of_groups = (d.is(ApiKey::OffsetFetch) || d.is(ApiKey::FindCoordinator))
                && (d.about("a group twice") || d.about("a partition twice"));
            d.only_kafka()
                && (of_groups || d.about("one twice") && asked.iter().any(|api| d.is(*api)))
        },
    },
    Named {
        name: "a missed assignment is sent again",
        reason: "Kafka accepts the old epoch of a share consumer that has missed a response, but does not repeat the partitions in it.",
        covers: |d| {
            d.is(ApiKey::ShareGroupHeartbeat)
                && d.about("a missed response")
                && d.path.starts_with("assignment")
        },
    },
    Named {
        name: "no batch overtakes an earlier one",
        reason: "Kafka stores any first batch of an unknown producer, and then rejects the earlier ones (KAFKA-15591). Ringlog has it retried.",
        covers: |d| (d.is(ApiKey::Produce) || d.is(ApiKey::Fetch)) && d.about(", out of turn"),
    },
    Named {
        name: "batches are not cut",
        reason: "Where a bound falls within a batch, Kafka sends the batch's beginning and every client throws it away.",
        covers: |d| d.is(ApiKey::Fetch) && d.path.ends_with("records.cut_bytes"),
    },
];

impl Difference {
    fn is(&self, api: ApiKey) -> bool {
        self.api == Some(api)
    }

    fn about(&self, what: &str) -> bool {
        self.what.contains(what)
    }

    fn only_kafka(&self) -> bool {
        self.values[0].is_none()
    }

    fn only_ringlog(&self) -> bool {
        self.values[1].is_none()
    }
}

/// The key of the list element with a difference, if the difference is in this list.
fn element<'a>(difference: &'a Difference, list: &str) -> Option<&'a str> {
    let rest = difference.path.strip_prefix(list)?;
    rest.split_once(']').map(|(key, _)| key)
}

/// The setting with the difference.
fn setting(difference: &Difference) -> Option<&str> {
    let (_, rest) = difference.path.split_once(".configs[")?;
    rest.split_once(']').map(|(name, _)| name)
}
