//! All brokers are down, and the nodes return in any order, with long pauses. Some lack records that only their peers still have.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::episode::Episode;
use super::records::{find_in_files, read_values};
use super::waits::wait_until;
use crate::io::alarm::sleep;
use crate::io::random;
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::operator::{any_broker, beginning_with};

/// A topic whose leader may commit alone, as with the default settings. It has a few records in each segment.
const LENIENT: &str = "lenient";
const LENIENT_SETTINGS: &[(&str, &str)] = &[
    ("min.insync.replicas", "1"),
    ("retention.ms", "-1"),
    ("internal.segment.bytes", "1500"),
];

/// The pauses between two starts. The last one is longer than any timeout of an election.
const PAUSES_SECONDS: [u64; 3] = [0, 15, 45];

impl Episode {
    /// The metadata does not change between the snapshots, so no order of the starts is wrong.
    pub(super) async fn restore_running_snapshots(&self) {
        self.create_lenient_topic().await;
        let mut snapshots = BTreeMap::new();
        for host in shuffled(self.plan.affected.clone()) {
            self.write_beside(&snapshots).await;
            snapshots.insert(host, self.hosts.snapshot(host));
        }
        self.write_beside(&snapshots).await;
        let controllers = self.plan.mix.controllers();
        let is_bystander = |it: &u32| *it > BROKERS && !self.plan.is_affected(*it);
        if controllers.iter().all(is_bystander) && !random::one_in(3) {
            // The controllers see each crash, so the last broker is the only one in sync.
            for host in shuffled(Vec::from_iter(1..=BROKERS)) {
                self.hosts.kill(host);
                self.await_broker(host, false).await;
            }
        }
        for host in self.plan.mix.hosts() {
            self.hosts.kill(host);
        }
        for host in shuffled(self.plan.mix.hosts()) {
            match snapshots.remove(&host) {
                Some(snapshot) => drop(self.restart_on(host, snapshot)),
                None => self.hosts.start(host),
            }
            self.pause_and_try().await;
        }
    }

    /// Writes to the topics that have a replica without a snapshot so far. So some replica keeps each record.
    async fn write_beside<T>(&self, snapshots: &BTreeMap<u32, T>) {
        for topic in self.topics() {
            if topic.replicas.iter().any(|it| !snapshots.contains_key(it)) {
                self.write(&topic).await;
            }
        }
    }

    pub(super) async fn return_without_segment(&self) {
        self.create_lenient_topic().await;
        self.write_to_all().await;
        let brokers = Vec::from_iter(1..=BROKERS);
        for host in shuffled(brokers.clone()) {
            self.hosts.stop(host).await;
        }
        let damaged = self.plan.affected[0];
        self.hosts.lose_segment(damaged, LENIENT);
        for host in shuffled(brokers) {
            self.hosts.start(host);
            self.pause_and_try().await;
            let served = read_values(damaged, self.topic(LENIENT).id).await;
            assert!(
                served.keys().copied().eq(0..served.len() as i64),
                "broker {damaged} skips the records of a lost segment"
            );
        }
    }

    pub(super) async fn await_repaired_gap(&self) {
        let (damaged, topic) = (self.plan.affected[0], self.topic(LENIENT));
        wait_until("a copy of the lost segment", || {
            let mut stored = BTreeSet::new();
            find_in_files(&self.hosts.mount_point(damaged), "", &mut stored);
            topic.numbers().iter().all(|it| stored.contains(it))
        })
        .await;
    }

    async fn create_lenient_topic(&self) {
        let replicas = beginning_with(any_broker());
        self.create(LENIENT, &replicas, LENIENT_SETTINGS).await;
        self.write_to_all().await;
        self.await_health().await;
    }

    async fn pause_and_try(&self) {
        let seconds = PAUSES_SECONDS[random::below(PAUSES_SECONDS.len() as u64) as usize];
        sleep(Duration::from_secs(seconds)).await;
        for topic in self.topics() {
            self.try_brokers(&topic).await;
        }
    }
}

fn shuffled(mut hosts: Vec<u32>) -> Vec<u32> {
    for last in (1..hosts.len()).rev() {
        hosts.swap(last, random::below(last as u64 + 1) as usize);
    }
    hosts
}
