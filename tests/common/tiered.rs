//! A tiered topic with one partition. Each record has a number, from which its value and its time follow.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use bytes::Bytes;
use kafka_protocol::messages::fetch_response::PartitionData;
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use super::history::now_ms;
use super::transactions::{marker, write_marker};
use super::wire::{
    Connection, decode_records, fetch_request, list_offsets_request, produce_request, text,
};
use super::{Options, PATIENCE, wait_for, wait_until};

pub const TOPIC: &str = "t";

/// ListOffsets: the first offset on the broker's disk, and the last one in remote storage.
pub const EARLIEST_LOCAL: i64 = -4;
pub const LATEST_TIERED: i64 = -5;

/// A segment of 1 MiB takes ten such values.
pub const VALUE_BYTES: usize = 100_000;

/// A closed segment leaves the broker as soon as it has a copy.
pub const SETTINGS: [(&str, &str); 3] = [
    ("remote.storage.enable", "true"),
    ("segment.bytes", "1048576"),
    ("local.retention.bytes", "1"),
];

/// Rounds without long pauses, and transactions without a coordinator.
pub const EAGER: &str = "\
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=100
log.initial.task.delay.ms=100
log.retention.check.interval.ms=100
log.segment.delete.delay.ms=0
transaction.partition.verification.enable=false
rlmm.config.remote.log.metadata.topic.num.partitions=3
";

/// The records are old enough for every short retention, and young enough for the usual one.
static BEGIN_MS: LazyLock<i64> = LazyLock::new(|| now_ms() - 3_600_000);

impl Options {
    /// Adds lines of the form `name=value`.
    pub fn with_lines(self, lines: &str) -> Options {
        let pairs = lines.lines().filter_map(|it| it.split_once('='));
        pairs.fold(self, |options, (name, value)| options.set(name, value))
    }

    /// Tiered storage on one node.
    pub fn with_tier(self) -> Options {
        self.with_lines(EAGER)
            .set(
                "rlmm.config.remote.log.metadata.topic.replication.factor",
                1,
            )
            .set("rlmm.config.remote.log.metadata.topic.min.isr", 1)
    }
}

pub fn time_of(number: u32) -> i64 {
    *BEGIN_MS + 10 * i64::from(number)
}

fn value_of(number: u32) -> Vec<u8> {
    number.to_be_bytes().repeat(VALUE_BYTES / 4)
}

pub fn batch_of(mut batch: BatchBuilder, number: u32) -> Bytes {
    let time = TimestampMs(time_of(number));
    batch.push(time, None, Some(&value_of(number)), &[]);
    batch.build().expect("a batch").into()
}

/// The files in a store that is a directory. The broker may delete some of them meanwhile.
pub fn objects(store: &Path) -> BTreeSet<PathBuf> {
    let entries = std::fs::read_dir(store).into_iter().flatten().flatten();
    let below = |path: PathBuf| match path.extension() {
        Some(_) => BTreeSet::from([path]),
        None => objects(&path),
    };
    entries.flat_map(|it| below(it.path())).collect()
}

impl Connection {
    pub fn create_tiered(&mut self, more: &[(&str, &str)]) {
        let kept = SETTINGS
            .iter()
            .filter(|it| more.iter().all(|other| other.0 != it.0));
        self.create_topic(TOPIC, 1, &Vec::from_iter(kept.chain(more).copied()));
    }

    pub fn write_numbers(&mut self, numbers: Range<u32>) {
        for number in numbers {
            let batch = batch_of(BatchBuilder::new(), number);
            assert_eq!(self.produce(TOPIC, 0, batch).0, 0, "{number}");
        }
    }

    /// Writes a record into the open transaction of a producer.
    pub fn write_transactional(&mut self, producer: i64, sequence: i32, number: u32) {
        let batch = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), sequence);
        let request = produce_request(TOPIC, 0, -1, batch_of(batch.transactional(), number));
        let request = request.with_transactional_id(Some(text("id").into()));
        let (error, ()) = self.settled(|connection| {
            let response = connection.call(7, &request);
            (response.responses[0].partition_responses[0].error_code, ())
        });
        assert_eq!(error, 0);
    }

    pub fn end_transaction(&mut self, producer: i64, is_committed: bool) {
        let marker = marker(TOPIC, producer).with_transaction_result(is_committed);
        assert_eq!(write_marker(self, marker), 0);
    }

    /// The answer of ListOffsets, in a version that knows both tiers.
    pub fn tiered_offset(&mut self, timestamp: i64) -> i64 {
        let request = list_offsets_request(TOPIC, 0, timestamp);
        wait_for("an offset", PATIENCE, || {
            let response = self.call(9, &request);
            let found = &response.topics[0].partitions[0];
            (found.error_code == 0).then_some(found.offset)
        })
    }

    /// Waits until only remote storage has the records before an offset.
    pub fn await_remote(&mut self, offset: i64) {
        wait_until("local segments to go", PATIENCE, || {
            self.tiered_offset(EARLIEST_LOCAL) >= offset
        });
    }

    pub fn fetch_tiered(&mut self, offset: i64, is_committed: bool) -> PartitionData {
        let request = fetch_request(TOPIC, 0, offset, 450_000);
        let mut response = self.call(11, &request.with_isolation_level(is_committed.into()));
        response.responses.remove(0).partitions.remove(0)
    }

    /// The numbers from an offset to the end, as a consumer sees them. Any error but a passing one fails the test.
    pub fn read_numbers(&mut self, mut offset: i64, is_committed: bool) -> Vec<u32> {
        // Not yet the leader, or not yet ready to read from remote storage.
        const PASSING: [i16; 3] = [5, 6, 9];
        let mut numbers = Vec::new();
        wait_until("the end of the log", PATIENCE, || {
            let data = self.fetch_tiered(offset, is_committed);
            if PASSING.contains(&data.error_code) {
                return false;
            }
            assert_eq!(data.error_code, 0, "at offset {offset}");
            let (mut later, mut aborted) = (
                data.aborted_transactions.unwrap_or_default(),
                BTreeSet::new(),
            );
            for record in decode_records(data.records.unwrap_or_default()) {
                let begun = later.extract_if(.., |it| it.first_offset <= record.offset);
                aborted.extend(begun.map(|it| it.producer_id.0));
                if record.control {
                    aborted.remove(&record.producer_id);
                } else if record.offset >= offset && !aborted.contains(&record.producer_id) {
                    let value = record.value.expect("a value");
                    let number = u32::from_be_bytes(value[..4].try_into().expect("four bytes"));
                    assert!(value == value_of(number), "the value at offset {offset}");
                    numbers.push(number);
                }
                offset = offset.max(record.offset + 1);
            }
            offset
                >= if is_committed {
                    data.last_stable_offset
                } else {
                    data.high_watermark
                }
        });
        numbers
    }
}
