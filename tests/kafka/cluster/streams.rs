//! Replicas that are in sync get their records in streams.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use crate::cluster::{CALM, Cluster, LIMIT, deletion, skips_without_kcat};
use crate::common::broker::ringlog_binary;
use crate::common::metrics::Page;
use crate::common::wait_until;
use crate::common::wire::{Heard, batch};

const PARTITIONS: i32 = 12;

impl Cluster {
    /// Streams then have to find the core of their partitions.
    pub(super) fn with_two_cores(settings: &str) -> Cluster {
        Cluster::stopped(&format!("{CALM}{settings}")).started_with_two_cores()
    }

    pub(super) fn with_two_cores_under_kafka(settings: &str) -> Cluster {
        Cluster::stopped_under_kafka(settings).started_with_two_cores()
    }

    fn started_with_two_cores(mut self) -> Cluster {
        let cores = std::thread::available_parallelism().map_or(1, |it| it.get().min(2));
        self.environment.push(("CORES", cores.to_string()));
        self.script(&["up", "3"]);
        self
    }

    pub(super) fn metrics(&self, broker: i32) -> Page {
        let log = self.data_dir(broker).with_file_name("log");
        let log = std::fs::read_to_string(log).expect("a log");
        let (_, rest) = log.rsplit_once(" admin=").expect("it is ready");
        let address = rest.split_whitespace().next().expect("an address");
        Page::read(address.parse().expect("an address"))
    }

    pub(super) fn total(&self, brokers: &[i32], metric: &str) -> u64 {
        let of = |broker: &i32| self.metrics(*broker).total(metric);
        brokers.iter().map(of).sum()
    }

    /// Waits until this number of followers has a seat.
    pub(super) fn wait_for_streams(&self, replicas: i32) {
        wait_until("the streams", LIMIT, || {
            self.total(&[1, 2, 3], "ringlog_streamed_replicas") == replicas as u64
        });
    }
}

#[test]
fn followers_in_sync_need_no_fetches_and_return_to_their_streams() {
    if skips_without_kcat("followers_in_sync_need_no_fetches_and_return_to_their_streams") {
        return;
    }
    const RECORDS: i64 = 200;
    let cluster = Cluster::with_two_cores("min.insync.replicas=2\n");
    cluster.create_topic_of("t", PARTITIONS);
    cluster.wait_for_streams(2 * PARTITIONS);
    let (leader, _) = cluster.partition(1);
    let mut connection = cluster.connect(leader as u16);
    let requests = || cluster.total(&[leader], "ringlog_requests_total");
    let before = requests();
    for offset in 0..RECORDS {
        let record = batch(&[offset.to_string().as_bytes()]);
        assert_eq!(connection.produce("t", 0, record), (0, offset));
    }
    // With fetches, each record would take two more requests.
    let others = requests() - before - RECORDS as u64;
    assert!(others < RECORDS as u64 / 4, "{others} other requests");

    // The last high watermark has no records to travel with.
    let follower = if leader == 1 { 2 } else { 1 };
    wait_until("the last record at a follower", LIMIT, || {
        let (error, found) = cluster.connect(follower).fetch("t", 0, RECORDS - 1);
        error == 0 && found.len() == 1
    });
    // The answer waits until the followers report the new start.
    let deleted = connection.call(2, &deletion("t", 10));
    let deleted = &deleted.topics[0].partitions[0];
    assert_eq!((deleted.error_code, deleted.low_watermark), (0, 10));

    // A restart spreads the partitions over the cores in another way.
    cluster.script(&["kill", &leader.to_string()]);
    cluster.write(200..100_000);
    cluster.script(&["start", &leader.to_string()]);
    cluster.wait_for_streams(2 * PARTITIONS);
    cluster.write(100_000..200_000);
    assert_eq!(cluster.read(), (10..200_000).collect::<Vec<_>>());
}

/// Without ACLs, any client may act like a follower.
#[test]
fn streams_leave_descriptors_for_clients() {
    if skips_without_kcat("streams_leave_descriptors_for_clients") {
        return;
    }
    let mut cluster = Cluster::stopped(CALM);
    let (limited, binary) = (cluster.home.path().join("limited"), ringlog_binary());
    let binary = binary.display();
    let script = format!("#!/bin/sh\nexec prlimit --nofile=400:400 '{binary}' \"$@\"\n");
    std::fs::write(&limited, script).expect("writable");
    std::fs::set_permissions(&limited, Permissions::from_mode(0o755)).expect("it exists");
    let limited = ("RINGLOG", limited.display().to_string());
    cluster.environment.push(limited);
    cluster.script(&["up", "1"]);

    let opening = [&b"\0\0\0\x1eringlog stream 1\0\0\0\x02"[..], &[0; 10]].concat();
    let open = |_| {
        let mut follower = cluster.connect(1);
        follower.send_raw(&opening);
        matches!(follower.hear(LIMIT), Heard::Frame(_)).then_some(follower)
    };
    let streams: Vec<_> = (0..400).filter_map(open).collect();
    assert!((10..100).contains(&streams.len()), "{}", streams.len());
    assert_eq!(cluster.connect(1).metadata("t").brokers.len(), 1);
    drop(streams);
    wait_until("room for another stream", LIMIT, || open(0).is_some());
}
