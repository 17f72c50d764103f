//! Changes that no administrative request names: they are in the audit log, and obey the quota.

use std::fs;

use ringlog::protocol::encode_request;
use ringlog::protocol::messages::streams_group_heartbeat::{Subtopology, TopicInfo};
use serde_json::Value;
use tempfile::NamedTempFile;

use crate::common::groups::{find_request, streams_join};
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::{Connection, Heard, batch, metadata_request};
use crate::common::{Broker, Options, quotas, wait_for};
use crate::security::{LIMIT, run, start};

/// A broker with the topic `jobs`, and its audit file.
struct Audited {
    broker: Broker,
    client: Connection,
    file: NamedTempFile,
}

impl Audited {
    fn start() -> Audited {
        let file = NamedTempFile::new().expect("a temporary file");
        let options = Options::quick_groups()
            .set("offsets.topic.num.partitions", 1)
            .set("errors.deadletterqueue.auto.create.topics.enable", true)
            .set("ringlog.audit.file", file.path().display());
        let broker = start(options);
        let mut client = broker.connect();
        client.create_topic("jobs", 1, &[]);
        Audited {
            broker,
            client,
            file,
        }
    }

    fn events(&self, request: &str, topic: &str) -> Vec<Value> {
        let written = fs::read_to_string(self.file.path()).expect("readable");
        // The last line may be incomplete.
        let events = written.lines().flat_map(serde_json::from_str::<Value>);
        let is_it = |it: &Value| it["request"] == request && it["name"] == topic;
        events.filter(is_it).collect()
    }

    fn event(&self, request: &str, topic: &str) -> Value {
        wait_for(topic, LIMIT, || {
            self.events(request, topic).into_iter().next()
        })
    }

    /// One more creation is allowed within the next hours.
    fn limit_mutations(&mut self) {
        let everyone = &[("user", None)];
        quotas::set(
            &mut self.client,
            everyone,
            "controller_mutation_rate",
            Some(0.00001),
        );
    }

    fn exists(&mut self, topic: &str) -> bool {
        self.client.metadata(topic).topics[0].error_code == 0
    }

    /// Joins a Streams group with a changelog of the group's name, until its creation has a result.
    fn join_streams(&mut self, group: &str) -> Value {
        let subtopology = Subtopology {
            subtopology_id: "0",
            source_topics: vec!["jobs"],
            state_changelog_topics: vec![TopicInfo {
                name: group,
                ..Default::default()
            }],
            ..Default::default()
        };
        let join = streams_join(group, subtopology);
        let frame = encode_request(1, Some("streams"), 0, &join).expect("a request");
        wait_for("an event of the heartbeat", LIMIT, || {
            self.client.send_raw(&frame.buf);
            assert!(matches!(self.client.hear(LIMIT), Heard::Frame(_)));
            self.events("StreamsGroupHeartbeat", group)
                .into_iter()
                .next()
        })
    }

    /// Lets the records of `jobs` become overdue for a consumer group, whose letters go to `dlq.GROUP`.
    fn neglect(&mut self, group: &str) -> Value {
        let topic = format!("dlq.{group}");
        run(
            &self.broker,
            &[
                "group", "reset", group, "--topic", "jobs", "--to", "earliest", "--yes",
            ],
        );
        for (name, value) in [
            ("errors.deadletterqueue.topic.name", &*topic),
            ("ringlog.deadletterqueue.after.ms", "1000"),
        ] {
            self.client.configure(32, group, name, Some(value));
        }
        self.event("CreateTopics", &topic)
    }
}

#[test]
fn topics_of_streams_and_of_a_first_use_are_audited_and_limited() {
    let mut it = Audited::start();
    it.limit_mutations();
    let find = find_request("first", 0);
    assert_eq!(it.client.call(3, &find).error_code, 0);
    assert_eq!(
        it.event("FindCoordinator", "__consumer_offsets")["result"],
        "OK"
    );

    let first = it.join_streams("first");
    assert_eq!([&first["result"], &first["client_id"]], ["OK", "streams"]);
    assert_eq!(
        it.join_streams("second")["result"],
        "THROTTLING_QUOTA_EXCEEDED"
    );

    let answer = it.client.call(8, &metadata_request("named"));
    assert_eq!(answer.topics[0].error_code, 3);
    assert_eq!(
        it.event("Metadata", "named")["result"],
        "THROTTLING_QUOTA_EXCEEDED"
    );
    assert_eq!(
        ["first", "second", "named"].map(|name| it.exists(name)),
        [true, false, false]
    );
}

#[test]
fn topics_of_dead_letters_are_audited_and_limited() {
    let mut it = Audited::start();
    it.limit_mutations();
    assert_eq!(it.client.produce("jobs", 0, batch(&[b"job"])).0, 0);
    let first = it.neglect("first");
    assert_eq!(
        [&first["result"], &first["client_id"]],
        ["OK", "broker-1-dead-letters"]
    );
    assert_eq!(it.neglect("second")["result"], "THROTTLING_QUOTA_EXCEEDED");
    assert_eq!(
        ["dlq.first", "dlq.second"].map(|name| it.exists(name)),
        [true, false]
    );
}

#[test]
fn an_abort_by_an_administrator_is_audited() {
    let it = Audited::start();
    // A single node has no other brokers, whatever a client calls itself.
    let mut admin = it.broker.connect().with_client_id("broker-2-txn");
    assert_eq!(write_marker(&mut admin, marker("jobs", 7)), 0);
    let event = it.event("WriteTxnMarkers", "jobs");
    assert_eq!(
        [&event["result"], &event["details"]["marker"]],
        ["OK", "abort"]
    );
    assert_eq!(event["details"]["producer_id"], 7);
}
