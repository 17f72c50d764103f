//! Everything that clients can read from a broker.

use std::collections::BTreeMap;
use std::time::Duration;

use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, TopicName};

use crate::common::codes::{KAFKA_STORAGE_ERROR, NOT_COORDINATOR};
use crate::common::groups::offsets_request;
use crate::common::wait_for;
use crate::common::wire::{Connection, EARLIEST, LATEST, decode_records, fetch_request, text};

pub const LIMIT: Duration = Duration::from_secs(30);

/// The group that has committed an offset.
pub const GROUP: &str = "readers";

pub const TOPICS: [&str; 5] = ["plain", "idem", "cut", "txn", "empty"];

const READ_COMMITTED: i8 = 1;

/// The answers about each topic, as text.
pub struct Picture(BTreeMap<&'static str, String>);

impl Picture {
    pub fn take(connection: &mut Connection) -> Picture {
        let topics = TOPICS.map(|topic| (topic, topic_picture(connection, topic)));
        Picture(topics.into())
    }

    /// The topics that differ between the two pictures.
    pub fn differences(&self, other: &Picture) -> Vec<&'static str> {
        let differ = |topic: &&str| self.0.get(topic) != other.0.get(topic);
        TOPICS.into_iter().filter(differ).collect()
    }
}

fn topic_picture(connection: &mut Connection, topic: &str) -> String {
    let known = connection.metadata(topic);
    let error = known.topics[0].error_code;
    if error != 0 {
        return format!("error {error}");
    }
    let (error, _) = connection.fetch(topic, 0, 0);
    // OFFSET_OUT_OF_RANGE: the first records were deleted.
    if ![0, 1].contains(&error) {
        return format!("error {error}");
    }
    let (start, end) = (
        connection.list_offset(topic, 0, EARLIEST),
        connection.list_offset(topic, 0, LATEST),
    );
    let (records, aborted) = read(connection, topic, start, end);
    let times: Vec<i64> = records.iter().map(|(_, time, _)| *time).collect();
    let late = times.get(times.len() / 2).copied().unwrap_or(0);
    let by_time = connection.list_offset(topic, 0, late);
    let epoch_end = epoch_end(connection, topic);
    let committed = committed(connection, topic);
    format!("{start}..{end} {by_time} {epoch_end} {committed} {aborted:?} {records:?}")
}

type Records = Vec<(i64, i64, Option<bytes::Bytes>)>;

/// All records with their offsets and times, and the aborted transactions among them.
fn read(connection: &mut Connection, topic: &str, start: i64, end: i64) -> (Records, Vec<i64>) {
    let (mut records, mut aborted, mut next) = (Records::new(), Vec::new(), start);
    while next < end {
        let request = fetch_request(topic, 0, next, 1 << 20).with_isolation_level(READ_COMMITTED);
        let answer = connection.call(11, &request);
        let found = &answer.responses[0].partitions[0];
        assert_eq!(found.error_code, 0, "{topic} at {next}");
        let transactions = found.aborted_transactions.iter().flatten();
        aborted.extend(transactions.map(|it| it.first_offset));
        let read = decode_records(found.records.clone().unwrap_or_default());
        if read.is_empty() {
            break; // An open transaction.
        }
        let from = next;
        for record in read.into_iter().filter(|record| record.offset >= from) {
            next = record.offset + 1;
            records.push((record.offset, record.timestamp, record.value));
        }
    }
    (records, aborted)
}

/// The end of Kafka's first leader epoch.
fn epoch_end(connection: &mut Connection, topic: &str) -> i64 {
    let partition = OffsetForLeaderPartition::default()
        .with_current_leader_epoch(-1)
        .with_leader_epoch(0);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
    connection.call(3, &request).topics[0].partitions[0].end_offset
}

fn committed(connection: &mut Connection, topic: &str) -> i64 {
    let request = offsets_request(GROUP, topic, vec![0]);
    wait_for("the offsets of the group", LIMIT, || {
        let answer = connection.call(5, &request);
        // A coordinator that is about to load refuses, too.
        if answer.error_code == NOT_COORDINATOR && are_offsets_offline(connection) {
            return Some(i64::MIN);
        }
        let found = &answer.topics.first()?.partitions[0];
        (answer.error_code == 0 && found.error_code == 0).then_some(found.committed_offset)
    })
}

fn are_offsets_offline(connection: &mut Connection) -> bool {
    let topic = "__consumer_offsets";
    let partitions = connection.metadata(topic).topics.remove(0).partitions;
    partitions.iter().any(|it| {
        let answer = connection.call(11, &fetch_request(topic, it.partition_index, 0, 1));
        answer.responses[0].partitions[0].error_code == KAFKA_STORAGE_ERROR
    })
}
