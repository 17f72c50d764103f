//! Replicas that begin anew, were away for long, or have damaged or missing files. All cases share one cluster. Their topics are
//! on the brokers 1 and 2, and broker 3 is only asked for metadata.

use std::collections::BTreeMap;

use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::{BatchBuilder, Batches};

use super::*;
use crate::cluster::followers::{SETTINGS, create};
use crate::common::codes::{BROKER_RESOURCE, CORRUPT_MESSAGE};
use crate::common::files::{compacted, overwrite};
use crate::common::history::now_ms;
use crate::common::topics::{ask_to_move, delete_records};
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::{EARLIEST, LATEST, list_offsets_request, produce_request};

const PRODUCER: i64 = 77;
/// A segment takes two such values.
const LARGE: usize = 400_000;
const COMPACTED: [(&str, &str); 3] = [
    ("cleanup.policy", "compact,delete"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "1"),
];

/// The cases of the short form. The others mostly wait, for elections and quotas.
const SHORT_CASES: usize = 8;

type Case = fn(&Topic<'_>);

/// `REPAIRS_ONLY=missing` runs the cases whose name contains that.
#[test]
fn replicas_return_with_the_records_of_their_leader() {
    // Transactions need no coordinator then.
    let unverified = "transaction.partition.verification.enable=false\n";
    let cluster = Cluster::with_settings(&format!("{SETTINGS}{unverified}"));
    let cases: [(&str, Case); 15] = [
        ("aborts", old_aborts_remove_no_committed_records),
        ("diverged", a_dead_transaction_does_not_stay_open),
        ("away", a_long_absence_brings_no_deleted_key_back),
        ("compacted", a_repair_brings_no_deleted_key_back),
        ("missing-first", |topic| {
            a_missing_segment_is_copied(topic, 0)
        }),
        ("missing-second", |topic| {
            a_missing_segment_is_copied(topic, 2)
        }),
        ("active", a_leader_checks_what_its_follower_cannot_copy),
        ("both", two_damaged_replicas_repair_each_other),
        ("gaps", two_compacted_replicas_repair_each_other),
        ("restored", a_replica_leads_once_its_segment_is_restored),
        ("unclean", a_repair_ends_at_the_end_of_the_leaders_log),
        (
            "accepted",
            replicas_that_lack_the_same_segment_have_a_leader,
        ),
        (
            "hopeless",
            a_replica_that_is_aside_leads_if_no_other_one_can,
        ),
        ("slow", a_quota_does_not_interrupt_a_whole_copy),
        // The last one, because it changes the settings of broker 2.
        ("moved", a_move_does_not_bring_repaired_damage_back),
    ];
    let only = std::env::var("REPAIRS_ONLY").unwrap_or_default();
    let is_short = only.is_empty() && !deps::is_long();
    let cases = cases
        .into_iter()
        .take(if is_short { SHORT_CASES } else { usize::MAX });
    for (name, case) in cases.filter(|(name, _)| name.contains(&only)) {
        let cluster = &cluster;
        case(&Topic { cluster, name });
    }
}

fn old_aborts_remove_no_committed_records(topic: &Topic<'_>) {
    topic.create(&COMPACTED);
    topic.write_transactional(0, 99);
    topic.end_transaction(false);
    topic.stop(2);
    topic.write(98, Some(1));
    topic.delete_before(3);
    topic.start(2);
    topic.wait_until_well();
    (0..10).for_each(|key| topic.write_transactional(1 + i32::from(key), key));
    topic.end_transaction(true);
    topic.fill_until_compacted(2, 14);
    let keys = topic.keys(2);
    assert!((0..10).all(|key| keys.contains_key(&key)), "{keys:?}");
}

/// Only broker 1 has the open transaction. Broker 2 leads without it, and deletes its own records at those offsets.
fn a_dead_transaction_does_not_stay_open(topic: &Topic<'_>) {
    topic.create(&[("unclean.leader.election.enable", "true")]);
    topic.write(1, Some(1));
    topic.stop(2);
    (0..3).for_each(|sequence| topic.write_transactional(sequence, 2));
    topic.stop(1);
    topic.start(2);
    (0..10).for_each(|_| topic.write(3, Some(1)));
    topic.delete_before(3);
    topic.start(1);
    topic.wait_until_well();
    let request = fetch_request(topic.name, 0, 3, 1 << 20);
    wait_until("the last stable offset", LIMIT, || {
        let response = topic.cluster.connect(1).call(11, &request);
        response.responses[0].partitions[0].last_stable_offset == 11
    });
}

fn a_long_absence_brings_no_deleted_key_back(topic: &Topic<'_>) {
    topic.create(&COMPACTED);
    topic.write(1, Some(1));
    topic.write(2, Some(1));
    topic.stop(2);
    topic.delete_for_good(1);
    topic.start(2);
    topic.wait_until_well();
    topic.wait_for_equal_keys();
}

/// The follower's compaction meets the damage, and nothing else reads there. The log is compacted again after the repair.
fn a_repair_brings_no_deleted_key_back(topic: &Topic<'_>) {
    topic.create(&[]);
    topic.write(1, Some(1));
    topic.write(2, Some(1));
    (0..3).for_each(|_| topic.write(0, Some(LARGE)));
    topic.stop(2);
    topic.damage(2, 0, 500_000);
    for (name, value) in COMPACTED {
        topic.leader().configure(2, topic.name, name, Some(value));
    }
    topic.delete_for_good(1);
    // Otherwise the absence alone would have the log copied whole.
    let day = Some("86400000");
    topic
        .leader()
        .configure(2, topic.name, "delete.retention.ms", day);
    topic.start(2);
    topic.wait_for_equal_keys();
    topic.wait_until_well();
    let end = topic.offset(LATEST);
    topic.fill_until_compacted(2, end);
}

/// Both replicas may be elected, and the one without the segment is back first.
fn a_missing_segment_is_copied(topic: &Topic<'_>, base: i64) {
    topic.create(&[("min.insync.replicas", "2")]);
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    topic.stop(2);
    topic.stop(1);
    std::fs::remove_file(topic.segment(1, base)).expect("a segment");
    topic.start(1);
    // Broker 3 may be behind, but a broker that has just started is not.
    let response = topic.cluster.connect(1).metadata(topic.name);
    assert_eq!(response.topics[0].partitions[0].leader_id.0, -1);
    topic.start(2);
    topic.wait_for_equal_keys();
    topic.wait_until_well();
    assert_eq!(topic.keys(1).len(), 7);
}

/// The damage is in the active segment. The follower lacks that record, so nobody can repair it.
fn a_leader_checks_what_its_follower_cannot_copy(topic: &Topic<'_>) {
    topic.create(&[]);
    topic.stop(2);
    (0..3).for_each(|key| topic.write(key, Some(100_000)));
    topic.stop(1);
    topic.damage(1, 0, 150_000);
    topic.start(1);
    topic.start(2);
    let request = fetch_request(topic.name, 0, 1, 1 << 20);
    wait_until("the refusal of the damaged record", LIMIT, || {
        let response = topic.cluster.connect(1).call(11, &request);
        response.responses[0].partitions[0].error_code == CORRUPT_MESSAGE
    });
    topic.delete_before(2);
    topic.wait_until_well();
}

/// The follower's damage comes first. A copy from there on would end at the leader's, and that record would be gone.
fn two_damaged_replicas_repair_each_other(topic: &Topic<'_>) {
    topic.create(&[]);
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    damage_both_and_wait_for_the_repair(topic, 4);
}

/// Neither could copy the whole log of the other. The follower's damage begins with a gap.
fn two_compacted_replicas_repair_each_other(topic: &Topic<'_>) {
    topic.create(&COMPACTED);
    topic.write(0, Some(1));
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    for broker in [1, 2] {
        topic.wait_until_compacted(broker, 7);
    }
    damage_both_and_wait_for_the_repair(topic, 5);
}

fn damage_both_and_wait_for_the_repair(topic: &Topic<'_>, leaders_segment: i64) {
    topic.stop(2);
    topic.stop(1);
    // The format of the first batch, so that reads fail.
    for (broker, base) in [(2, 0), (1, leaders_segment)] {
        topic.damage(broker, base, 16);
    }
    topic.start(1);
    topic.start(2);
    for broker in [2, 1] {
        wait_for("all records", LIMIT, || {
            (topic.read(broker)?.len() == 7).then_some(())
        });
    }
    topic.wait_until_well();
}

/// The move has copied the damaged bytes before anyone notices them.
fn a_move_does_not_bring_repaired_damage_back(topic: &Topic<'_>) {
    const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
    topic.create(&[]);
    // More than one step of a move.
    (0..14).for_each(|key| topic.write(key, Some(LARGE)));
    topic.stop(2);
    topic.damage(2, 0, 16);
    topic
        .leader()
        .configure(BROKER_RESOURCE, "", RATE, Some("1000"));
    let first = topic.cluster.data_dir(2);
    let second = first.with_file_name("second");
    let log_dirs = format!("log.dirs={},{}", first.display(), second.display());
    topic.cluster.add_setting(2, &log_dirs);
    topic.start(2);
    topic.wait_until_well();
    let error = ask_to_move(&mut topic.cluster.connect(2), topic.name, 0, &second);
    assert_eq!(error, 0);
    wait_for("the copy of the first segment", LIMIT, || {
        let mut entries = std::fs::read_dir(&second).ok()?.flatten();
        entries.find(|it| it.path().join(format!("{:020}.index", 0)).exists())
    });
    assert_eq!(topic.keys(2).len(), 14);
    topic.leader().configure(BROKER_RESOURCE, "", RATE, None);
    let copy = second.join(format!("{}-0/{:020}.log", topic.name, 0));
    let copy = wait_for("the move", LIMIT, || std::fs::read(&copy).ok());
    let intact = std::fs::read(topic.segment(1, 0)).expect("a segment");
    assert!(copy == intact, "the damage is back");
    topic.wait_until_well();
}

/// The other replica, which could be elected, does not return.
fn a_replica_leads_once_its_segment_is_restored(topic: &Topic<'_>) {
    topic.create(&[("min.insync.replicas", "2")]);
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    topic.stop(2);
    topic.stop(1);
    let backup = topic.cluster.home.path().join("backup");
    std::fs::rename(topic.segment(1, 2), &backup).expect("a segment");
    topic.start(1);
    topic.stop(1);
    std::fs::rename(&backup, topic.segment(1, 2)).expect("a backup");
    topic.start(1);
    assert_eq!(topic.keys(1).len(), 7);
    topic.start(2);
}

/// Broker 2 is elected without the newest committed records, and gets no new ones.
fn a_repair_ends_at_the_end_of_the_leaders_log(topic: &Topic<'_>) {
    topic.create(&[("unclean.leader.election.enable", "true")]);
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    topic.stop(2);
    topic.write(7, Some(1));
    topic.stop(1);
    std::fs::remove_file(topic.segment(1, 2)).expect("a segment");
    topic.start(2);
    assert_eq!(topic.offset(LATEST), 7);
    topic.start(1);
    assert_eq!(topic.keys(1).len(), 7);
    topic.wait_until_well();
}

/// The one that has tried to repair itself can lead, too, once the operator has accepted the loss.
fn replicas_that_lack_the_same_segment_have_a_leader(topic: &Topic<'_>) {
    topic.create(&[("min.insync.replicas", "2")]);
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    for broker in [2, 1] {
        topic.stop(broker);
        std::fs::remove_file(topic.segment(broker, 0)).expect("a segment");
    }
    topic.start(1);
    topic.start(2);
    topic.wait_for_failed_repair(1);
    topic.stop(1);
    topic.stop(2);
    for broker in [1, 2] {
        std::fs::write(topic.segment(broker, 0).with_extension("gap"), "").expect("writable");
    }
    topic.start(1);
    assert_eq!(topic.keys(1).len(), 5);
    topic.start(2);
    topic.wait_until_well();
}

/// Both replicas are damaged in the same place, so the follower's repair fails.
fn a_replica_that_is_aside_leads_if_no_other_one_can(topic: &Topic<'_>) {
    topic.create(&[("min.insync.replicas", "2")]);
    (0..7).for_each(|key| topic.write(key, Some(LARGE)));
    for broker in [2, 1] {
        topic.stop(broker);
        topic.damage(broker, 0, 16);
    }
    topic.start(1);
    topic.start(2);
    topic.wait_until_well();
    assert_eq!(topic.read(2), None);
    topic.wait_for_failed_repair(2);
    topic.stop(1);
    wait_until("the election", LIMIT, || topic.state().leader_id.0 == 2);
    topic.start(1);
}

/// After each response, the quota holds the follower up for longer than `delete.retention.ms` and its time to lag. The
/// settings stay, so this is the last case.
fn a_quota_does_not_interrupt_a_whole_copy(topic: &Topic<'_>) {
    topic.create(&COMPACTED);
    topic.stop(2);
    for key in [1, 0, 2, 0] {
        topic.write(key, Some(LARGE));
    }
    topic.fill_until_compacted(1, 6);
    topic.cluster.add_setting(2, "replica.lag.time.max.ms=1000");
    let rate = "follower.replication.throttled.rate";
    topic.leader().configure(4, "", rate, Some("150000"));
    let name = "follower.replication.throttled.replicas";
    topic.leader().configure(2, topic.name, name, Some("*"));
    topic.start(2);
    topic.wait_until_well();
}

/// A topic with one partition, whose keys are single bytes.
struct Topic<'a> {
    cluster: &'a Cluster,
    name: &'a str,
}

impl Topic<'_> {
    fn create(&self, settings: &[(&str, &str)]) {
        create(self.cluster, self.name, 1, 2, settings);
    }

    fn stop(&self, broker: i32) {
        self.cluster.script(&["stop", &broker.to_string()]);
    }

    fn start(&self, broker: i32) {
        self.cluster.script(&["start", &broker.to_string()]);
    }

    fn state(&self) -> MetadataResponsePartition {
        wait_for("the topic", LIMIT, || {
            let mut response = self.cluster.connect(3).metadata(self.name);
            response.topics[0].partitions.pop()
        })
    }

    fn leader(&self) -> Connection {
        let leader = wait_for("a leader", LIMIT, || {
            let leader = u16::try_from(self.state().leader_id.0).ok()?;
            // Broker 3 may not know yet that it has stopped.
            let address = ("127.0.0.1", self.cluster.port + leader - 1);
            std::net::TcpStream::connect(address).ok().map(|_| leader)
        });
        self.cluster.connect(leader)
    }

    /// The start or the end of the log, from whichever broker leads.
    fn offset(&self, timestamp: i64) -> i64 {
        let request = list_offsets_request(self.name, 0, timestamp);
        wait_for("an offset", LIMIT, || {
            let response = self.leader().call(2, &request);
            let found = &response.topics[0].partitions[0];
            (found.error_code == 0).then_some(found.offset)
        })
    }

    /// Waits until both replicas are in sync, and may be elected.
    fn wait_until_well(&self) {
        wait_until(&format!("both replicas of {}", self.name), LIMIT, || {
            let state = self.state();
            state.isr_nodes.len() == 2 && state.offline_replicas.is_empty()
        });
    }

    fn wait_for_failed_repair(&self, broker: i32) {
        let log = format!("broker-{broker}/log");
        let partition = format!("partition={}-0", self.name);
        wait_for("a repair that fails", LIMIT, || {
            let text = std::fs::read_to_string(self.cluster.home.path().join(&log)).ok()?;
            let mut own = text.lines().filter(|line| line.contains(&partition));
            own.any(|line| line.contains("cannot read intact records"))
                .then_some(())
        });
    }

    fn segment(&self, broker: i32, base: i64) -> PathBuf {
        let name = format!("{}-0/{base:020}.log", self.name);
        self.cluster.data_dir(broker).join(name)
    }

    fn damage(&self, broker: i32, base: i64, position: u64) {
        overwrite(&self.segment(broker, base), position, &[0x5a]);
    }

    /// Writes a value of this size, or a tombstone.
    fn write(&self, key: u8, bytes: Option<usize>) {
        self.append(BatchBuilder::new(), key, bytes);
    }

    fn write_transactional(&self, sequence: i32, key: u8) {
        let batch = BatchBuilder::new().producer(ProducerId(PRODUCER), ProducerEpoch(0), sequence);
        self.append(batch.transactional(), key, Some(1));
    }

    fn append(&self, mut batch: BatchBuilder, key: u8, bytes: Option<usize>) {
        let value = bytes.map(|bytes| vec![key; bytes]);
        batch.push(TimestampMs(now_ms()), Some(&[key]), value.as_deref(), &[]);
        let request = produce_request(self.name, 0, -1, batch.build().expect("a batch").into());
        let request = request.with_transactional_id(Some(text("id").into()));
        wait_until("a write", LIMIT, || {
            let response = self.leader().call(7, &request);
            response.responses[0].partition_responses[0].error_code == 0
        });
    }

    /// The request times out if a follower that pauses after errors is slow to follow it.
    fn delete_before(&self, offset: i64) {
        wait_until("the deletion of records", LIMIT, || {
            delete_records(&mut self.leader(), self.name, offset) == (0, offset)
        });
    }

    fn end_transaction(&self, is_committed: bool) {
        let marker = marker(self.name, PRODUCER).with_transaction_result(is_committed);
        assert_eq!(write_marker(&mut self.leader(), marker), 0);
    }

    /// Closes segments until a broker has compacted the records below an offset.
    fn fill_until_compacted(&self, broker: i32, end: i64) {
        (0..3).for_each(|_| self.write(0, Some(LARGE)));
        self.wait_until_compacted(broker, end);
    }

    fn wait_until_compacted(&self, broker: i32, end: i64) {
        wait_until("a compaction", LIMIT, || {
            compacted(&self.cluster.data_dir(broker), self.name) >= Some(end)
        });
    }

    /// Deletes a key, and has broker 1 compact until its tombstone is gone, too.
    fn delete_for_good(&self, key: u8) {
        self.write(key, None);
        wait_for("the end of a tombstone", LIMIT, || {
            let end = self.offset(LATEST);
            self.fill_until_compacted(1, end);
            (!self.read(1)?.contains_key(&key)).then_some(())
        });
    }

    /// The size of the last value of each key at a broker. `None` if it refuses a read, or lacks committed records.
    fn read(&self, broker: u16) -> Option<BTreeMap<u8, Option<usize>>> {
        let mut at = self.offset(EARLIEST);
        let end = self.offset(LATEST);
        let (mut connection, mut keys) = (self.cluster.connect(broker), BTreeMap::new());
        while at < end {
            let response = connection.call(11, &fetch_request(self.name, 0, at, 1 << 20));
            let bytes = response.responses[0].partitions[0].records.clone()?;
            let asked = at;
            for batch in Batches::new(&bytes).flatten() {
                batch.verify_checksum().ok()?;
                at = at.max(batch.header().next_offset().get());
                let records = batch.records(batch.payload()).flatten();
                for record in records.filter(|_| !batch.header().attributes.is_control()) {
                    keys.insert(record.key?[0], record.value.map(<[u8]>::len));
                }
            }
            if at == asked {
                return None;
            }
        }
        Some(keys)
    }

    fn keys(&self, broker: u16) -> BTreeMap<u8, Option<usize>> {
        wait_for("all records", LIMIT, || self.read(broker))
    }

    fn wait_for_equal_keys(&self) {
        wait_for(&format!("equal replicas of {}", self.name), LIMIT, || {
            (self.read(1)? == self.read(2)?).then_some(())
        });
    }
}
