//! DeleteRecords, AlterReplicaLogDirs, DescribeLogDirs, WriteTxnMarkers and DescribeProducers.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use ringlog::protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsTopic};
use ringlog::protocol::messages::describe_log_dirs::DescribableLogDirTopic;
use ringlog::protocol::messages::describe_producers::TopicRequest;
use ringlog::protocol::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};
use ringlog::protocol::messages::{
    AlterReplicaLogDirsRequest, DeleteRecordsRequest, DescribeLogDirsRequest,
    DescribeProducersRequest, WriteTxnMarkersRequest,
};

use super::produce::append;
use crate::oracle::batches::{idempotent, plain};
use crate::oracle::client::{Request, request};
use crate::oracle::pair::Pair;

/// A topic with partitions and offsets.
type Deleted<'a> = (&'a str, &'static [(i32, i64)]);

const DELETIONS: &[(&str, &[Deleted])] = &[
    ("some", &[("dr", &[(0, 2)])]),
    ("what is gone", &[("dr", &[(0, 1)])]),
    ("beyond the end", &[("dr", &[(0, 6)])]),
    ("a negative offset", &[("dr", &[(0, -2)])]),
    ("twice", &[("dr", &[(0, 2), (0, 3)]), ("dr", &[(0, 4)])]),
    ("all", &[("dr", &[(0, -1), (1, -1)])]),
    ("unknown partitions", &[("dr", &[(9, 0), (-1, 0)])]),
    (
        "unknown topics",
        &[("dr-x", &[(0, 0)]), ("dr/x", &[(0, 0)])],
    ),
    ("of a compacted topic", &[("dr-compact", &[(0, 0)])]),
    ("of a topic with both policies", &[("dr-both", &[(0, 0)])]),
    ("no partitions", &[("dr", &[])]),
];

pub fn run(pair: &mut Pair) {
    pair.create_topic("dr-compact", 1, &[("cleanup.policy", "compact")]);
    pair.create_topic("dr-both", 1, &[("cleanup.policy", "compact,delete")]);
    pair.create_topic("dr", 2, &[]);
    for version in pair.versions(ApiKey::DeleteRecords) {
        let five = plain(&["a", "b", "c", "d", "e"]);
        pair.ask("records to delete", |side| append(side, 9, "dr", &five));
        for (what, topics) in DELETIONS {
            let after = i64::from(version) * 5;
            pair.ask(what, |_| delete(version, topics, after));
        }
    }
    pair.ask("a producer", |side| {
        append(side, 9, "dr", &idempotent(4_000, 0, 0, &["a", "b"]))
    });
    log_dirs(pair);
    moves(pair);
    markers(pair);
    producers(pair);
}

pub fn delete(version: i16, topics: &[Deleted], after: i64) -> Request {
    let partition = |(index, offset): &(i32, i64)| DeleteRecordsPartition {
        partition_index: *index,
        offset: if *offset > 0 { offset + after } else { *offset },
    };
    let topics = topics.iter().map(|(name, partitions)| DeleteRecordsTopic {
        name,
        partitions: partitions.iter().map(partition).collect(),
    });
    let asked = DeleteRecordsRequest {
        topics: topics.collect(),
        timeout_ms: 10_000,
    };
    request(version, &asked)
}

fn log_dirs(pair: &mut Pair) {
    let topic = |topic, partitions: &[i32]| DescribableLogDirTopic {
        topic,
        partitions: partitions.to_vec(),
    };
    for version in pair.versions(ApiKey::DescribeLogDirs) {
        let named = vec![
            topic("dr", &[0, 0, 9]),
            topic("dr-x", &[0]),
            topic("dr", &[1]),
        ];
        for (what, topics) in [
            ("all", None),
            ("named", Some(named)),
            ("none", Some(vec![])),
        ] {
            let asked = DescribeLogDirsRequest { topics };
            pair.ask(what, |_| request(version, &asked));
        }
    }
}

fn moves(pair: &mut Pair) {
    for version in pair.versions(ApiKey::AlterReplicaLogDirs) {
        for topic in ["dr", "dr-x"] {
            pair.ask(topic, |_| move_to_nowhere(version, topic));
        }
    }
}

/// Moves partition 0 to a directory that does not exist.
pub fn move_to_nowhere(version: i16, name: &str) -> Request {
    let dirs = vec![AlterReplicaLogDir {
        path: "/no/such/directory",
        topics: vec![AlterReplicaLogDirTopic {
            name,
            partitions: vec![0],
        }],
    }];
    request(version, &AlterReplicaLogDirsRequest { dirs })
}

/// Markers for a producer without a transaction.
fn markers(pair: &mut Pair) {
    for version in pair.versions(ApiKey::WriteTxnMarkers) {
        for (what, topic, producer_epoch, coordinator_epoch, transaction_version) in [
            ("a marker", "dr", 5, 7, 0),
            ("the same again", "dr", 5, 7, 0),
            ("an old producer", "dr", 4, 7, 0),
            ("an old coordinator", "dr", 5, 6, 0),
            ("a new epoch", "dr", 6, 7, 2),
            ("no new epoch", "dr", 6, 7, 2),
            ("an unknown topic", "dr-x", 6, 7, 0),
        ] {
            let marker = WritableTxnMarker {
                producer_id: 160_900 + i64::from(version),
                producer_epoch,
                transaction_result: false,
                topics: vec![WritableTxnMarkerTopic {
                    name: topic,
                    partition_indexes: vec![0],
                }],
                coordinator_epoch,
                transaction_version,
            };
            let asked = WriteTxnMarkersRequest {
                markers: vec![marker],
            };
            pair.ask(what, |_| request(version, &asked));
        }
    }
}

fn producers(pair: &mut Pair) {
    let topic = |name, indexes: &[i32]| TopicRequest {
        name,
        partition_indexes: indexes.to_vec(),
    };
    let asked = DescribeProducersRequest {
        topics: vec![
            topic("dr", &[0, 1, 9]),
            topic("dr-x", &[0]),
            topic("dr/x", &[0]),
            topic("", &[0]),
        ],
    };
    pair.ask("producers", |_| request(0, &asked));
}
