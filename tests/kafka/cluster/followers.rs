//! Followers that serve consumers, are away, or lose their disk. All cases share one cluster, in which broker 1 leads.

use std::time::Instant;

use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafka_protocol::protocol::Request;
use kafka_protocol::records::Compression;

use super::*;
use crate::common::codes::KAFKA_STORAGE_ERROR;
use crate::common::mount::{self, Mount};
use crate::common::wire::{
    Heard, LATEST, batch, decode_records, encode_records, list_offsets_request, produce_request,
};

/// On a slow machine, the cases take longer than the five minutes after which the controller would move leaders.
pub const SETTINGS: &str = "auto.leader.rebalance.enable=false\n\
                        log.cleaner.backoff.ms=100\n\
                        log.initial.task.delay.ms=0\n\
                        log.retention.check.interval.ms=100\n\
                        log.segment.delete.delay.ms=0\n\
                        replica.high.watermark.checkpoint.interval.ms=1000\n";
/// A segment takes two such values.
const LARGE: usize = 400_000;
const NOT_LEADER_OR_FOLLOWER: i16 = 6;

#[test]
fn progress_and_health_of_replicas_depend_on_no_other_observer() {
    let test = "progress_and_health_of_replicas_depend_on_no_other_observer";
    let cluster = Cluster::stopped(&format!("{CALM}{SETTINGS}"));
    std::fs::create_dir_all(cluster.data_dir(2)).expect("writable");
    let small_disk = Mount::new(test, mount::Kind::Ext4(64), &cluster.data_dir(2));
    cluster.script(&["up", "3"]);
    let cases: [fn(&Cluster); 8] = [
        followers_serve_what_nobody_asks_the_leader_for,
        a_session_hears_that_its_follower_is_removed,
        moved_high_watermarks_are_written_down,
        a_fetch_with_a_backlog_does_not_wait,
        nobody_waits_for_a_high_watermark_that_stands_still,
        a_follower_copies_batches_without_records,
        a_follower_waits_for_its_min_bytes_in_silence,
        replicas_in_a_failed_directory_stay_out_of_the_isr,
    ];
    cases.iter().for_each(|case| case(&cluster));
    if small_disk.is_some() {
        deleted_records_free_a_full_follower(&cluster);
    }
    cluster.script(&["down"]);
}

fn followers_serve_what_nobody_asks_the_leader_for(cluster: &Cluster) {
    create(cluster, "rack", 1, 2, &[]);
    append(cluster, "rack", 0, 1, value(10));
    wait_until("the record at the follower", LIMIT, || {
        let (_, records) = cluster.connect(2).fetch("rack", 0, 0);
        records.len() == 1
    });
}

fn a_session_hears_that_its_follower_is_removed(cluster: &Cluster) {
    create(cluster, "removed", 2, 2, &[]);
    let mut request = fetch_request("removed", 0, 0, 1000).with_max_wait_ms(0);
    let first = request.topics[0].partitions[0].clone();
    request.topics[0].partitions.push(first.with_partition(1));
    let (mut consumer, request) = (cluster.connect(2), request.with_session_epoch(0));
    let session = wait_for("the partitions at the follower", LIMIT, || {
        let response = consumer.call(11, &request);
        let mut partitions = response.responses[0].partitions.iter();
        partitions
            .all(|it| it.error_code == 0)
            .then_some(response.session_id)
    });
    let next = request.with_topics(Vec::new()).with_session_id(session);
    consumer.send(11, &patient(next.with_session_epoch(1), 1));
    assert_eq!(consumer.hear(Duration::from_millis(200)), Heard::Silence);
    cluster.reassign_topic("removed", &[1]);
    let response = consumer.answer::<FetchRequest>(11, LIMIT);
    let told = &response.responses[0].partitions[0];
    assert_eq!(
        (told.partition_index, told.error_code),
        (0, NOT_LEADER_OR_FOLLOWER)
    );
}

fn moved_high_watermarks_are_written_down(cluster: &Cluster) {
    create(cluster, "marks", 1, 2, &[]);
    let file = cluster.data_dir(1).join("replication-offset-checkpoint");
    // The other checkpoints come once a minute. The records go on until there were more writes than that explains.
    let (begun, mut end) = (Instant::now(), 0);
    wait_until("more than one checkpoint a minute", 5 * LIMIT, || {
        append(cluster, "marks", 0, -1, value(10));
        end += 1;
        wait_until("the checkpoint", LIMIT, || {
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            text.contains(&format!("marks 0 {end}\n"))
        });
        end > 1 + begun.elapsed().as_secs() / 50
    });
}

/// The response has fewer bytes than the consumer asks for, but waiting would not change that.
fn a_fetch_with_a_backlog_does_not_wait(cluster: &Cluster) {
    create(cluster, "backlog", 1, 2, &[]);
    (0..4).for_each(|_| append(cluster, "backlog", 0, -1, value(LARGE)));
    // The first ends at the partition's limit, and the second with its segment.
    for (offset, bytes, expected) in [(2, 500_000, 1), (0, 5_000_000, 2)] {
        let request = patient(fetch_request("backlog", 0, offset, bytes), bytes);
        let response = cluster.connect(1).call(11, &request);
        let records = response.responses[0].partitions[0].records.clone();
        assert_eq!(decode_records(records.unwrap_or_default()).len(), expected);
    }
}

/// The high watermark moves after the leader has received the requests. A request that waited for it would see that.
fn nobody_waits_for_a_high_watermark_that_stands_still(cluster: &Cluster) {
    create(cluster, "few", 1, 3, &[("min.insync.replicas", "2")]);
    cluster.script(&["stop", "3"]);
    wait_for_isr(cluster, "few", 1);
    append(cluster, "few", 0, 1, value(10));
    let listed = send(cluster, 4, list_offsets_request("few", 0, LATEST));
    let fetched = send(
        cluster,
        11,
        fetch_request("few", 0, 0, 1000).with_max_wait_ms(0),
    );
    let deleted = send(cluster, 2, deletion("few", LATEST));
    // The leader has one core, which passes this on to the controller after it has read those requests.
    let mut leader = cluster.connect(1);
    leader.configure(2, "few", "min.insync.replicas", Some("1"));
    wait_until("the high watermark to move", LIMIT, || {
        leader.list_offset("few", 0, LATEST) == 1
    });
    assert_eq!(listed().topics[0].partitions[0].offset, 0);
    assert_eq!(fetched().responses[0].partitions[0].high_watermark, 0);
    assert_eq!(deleted().topics[0].partitions[0].low_watermark, 0);
    cluster.script(&["start", "3"]);
}

/// The follower is away while a producer's last batch loses its record. Then it becomes the leader.
fn a_follower_copies_batches_without_records(cluster: &Cluster) {
    let compacted = [
        ("cleanup.policy", "compact"),
        ("min.cleanable.dirty.ratio", "0.001"),
    ];
    create(cluster, "t", 1, 3, &compacted);
    append(cluster, "t", 0, -1, keyed(7, 0, 10));
    cluster.script(&["stop", "3"]);
    append(cluster, "t", 0, -1, keyed(7, 1, 10));
    (0..3).for_each(|sequence| append(cluster, "t", 0, -1, keyed(8, sequence, LARGE)));
    wait_for("the compaction", LIMIT, || {
        let (_, records) = cluster.connect(1).fetch("t", 0, 0);
        (records.first()?.offset > 1).then_some(())
    });
    cluster.script(&["start", "3"]);
    wait_for_isr(cluster, "t", 2);
    cluster.reassign(&[3]);
    let appended = cluster.connect(3).produce("t", 0, keyed(7, 2, 10));
    assert_eq!(appended, (0, 5));
}

/// Kafka's followers send `replica.fetch.min.bytes`. The leader has one core, which must serve the producer meanwhile.
fn a_follower_waits_for_its_min_bytes_in_silence(cluster: &Cluster) {
    create(cluster, "tuned", 1, 2, &[]);
    append(cluster, "tuned", 0, -1, value(10));
    let request = fetch_request("tuned", 0, 0, 1 << 20).with_replica_id(BrokerId(2));
    let mut follower = cluster.connect(1);
    follower.send(11, &patient(request, 10_000));
    assert_eq!(follower.hear(Duration::from_millis(200)), Heard::Silence);
    append(cluster, "tuned", 0, 1, value(10_000));
    let response = follower.answer::<FetchRequest>(11, LIMIT);
    let records = response.responses[0].partitions[0].records.clone();
    assert_eq!(decode_records(records.unwrap_or_default()).len(), 2);
}

/// Only one partition of the directory notices the failure. The others have no new records.
fn replicas_in_a_failed_directory_stay_out_of_the_isr(cluster: &Cluster) {
    let (first, home) = (cluster.data_dir(3), cluster.home.path().join("broker-3"));
    let second = home.join("second");
    cluster.script(&["stop", "3"]);
    let log_dirs = format!("log.dirs={},{}", first.display(), second.display());
    cluster.add_setting(3, &log_dirs);
    cluster.script(&["start", "3"]);
    create(cluster, "disks", 6, 3, &[]);
    (0..6).for_each(|index| append(cluster, "disks", index, -1, value(10)));
    let is_there = |index: &i32| second.join(format!("disks-{index}")).exists();
    let lost: Vec<i32> = (0..6).filter(is_there).collect();
    assert!((2..6).contains(&lost.len()), "{lost:?}");
    std::fs::rename(&second, home.join("gone")).expect("a directory of ours");
    (0..3).for_each(|_| append(cluster, "disks", lost[0], 1, value(LARGE)));
    let is_as_expected = |partition: &MetadataResponsePartition| {
        let is_lost = lost.contains(&partition.partition_index);
        let sizes = (partition.isr_nodes.len(), partition.offline_replicas.len());
        sizes == if is_lost { (1, 1) } else { (2, 0) }
    };
    let holds = || partitions(cluster, "disks").iter().all(is_as_expected);
    wait_until("the offline replicas", LIMIT, holds);
    // The follower would have fetched several times.
    std::thread::sleep(Duration::from_secs(2));
    assert!(holds(), "{:?}", partitions(cluster, "disks"));
    wait_until("the error for consumers", LIMIT, || {
        let (error, _) = cluster.connect(3).fetch("disks", lost[1], 0);
        error == KAFKA_STORAGE_ERROR
    });
}

fn deleted_records_free_a_full_follower(cluster: &Cluster) {
    create(cluster, "full", 1, 2, &[]);
    (0..30).for_each(|_| append(cluster, "full", 0, -1, value(LARGE)));
    mount::fill(&cluster.data_dir(2));
    (0..10).for_each(|_| append(cluster, "full", 0, 1, value(LARGE)));
    wait_for_isr(cluster, "full", 1);
    let deleted = cluster.connect(1).call(2, &deletion("full", LATEST));
    assert_eq!(deleted.topics[0].partitions[0].low_watermark, 40);
    wait_for_isr(cluster, "full", 2);
}

/// Creates a topic with small segments, whose partitions are on broker 1 and one follower.
pub fn create(
    cluster: &Cluster,
    topic: &str,
    count: i32,
    follower: i32,
    settings: &[(&str, &str)],
) {
    let configs = topics::configs(&[settings, &[("segment.bytes", "1048576")]].concat());
    let creatable = topics::assigned(topic, (0..count).map(|_| [1, follower]));
    let request = creation(vec![creatable.with_configs(configs)]);
    assert_eq!(cluster.connect(1).call(7, &request).topics[0].error_code, 0);
    wait_for_isr(cluster, topic, 2);
}

fn partitions(cluster: &Cluster, topic: &str) -> Vec<MetadataResponsePartition> {
    let mut response = cluster.connect(1).metadata(topic);
    response.topics.remove(0).partitions
}

fn wait_for_isr(cluster: &Cluster, topic: &str, size: usize) {
    wait_until(
        &format!("{size} replicas of {topic} in sync"),
        LIMIT,
        || {
            let all = partitions(cluster, topic);
            !all.is_empty() && all.iter().all(|it| it.isr_nodes.len() == size)
        },
    );
}

pub fn append(cluster: &Cluster, topic: &str, index: i32, acks: i16, batch: Bytes) {
    let request = produce_request(topic, index, acks, batch);
    // A broker may show a new partition before it has opened it.
    let error = wait_for("the leader", LIMIT, || {
        let response = cluster.connect(1).call(7, &request);
        let error = response.responses[0].partition_responses[0].error_code;
        (error != NOT_LEADER_OR_FOLLOWER).then_some(error)
    });
    assert_eq!(error, 0);
}

/// Sends a request to the leader, on a connection that it has accepted. The result waits for the response.
fn send<R: Request>(cluster: &Cluster, version: i16, request: R) -> impl FnOnce() -> R::Response {
    let mut leader = cluster.connect(1);
    leader.call(1, &MetadataRequest::default());
    leader.send(version, &request);
    move || leader.answer::<R>(version, LIMIT)
}

/// A fetch that waits for longer than the test does.
fn patient(request: FetchRequest, min_bytes: i32) -> FetchRequest {
    let request = request.with_max_bytes(50 << 20).with_min_bytes(min_bytes);
    request.with_max_wait_ms(600_000)
}

pub fn value(bytes: usize) -> Bytes {
    batch(&[&vec![0; bytes]])
}

/// A batch of an idempotent producer. All have the same key.
fn keyed(producer_id: i64, sequence: i32, bytes: usize) -> Bytes {
    let mut records = decode_records(value(bytes));
    let record = &mut records[0];
    record.key = Some(Bytes::from_static(b"key"));
    (record.producer_id, record.producer_epoch) = (producer_id, 0);
    record.sequence = sequence;
    encode_records(&records, Compression::None)
}
