//! All brokers crash while the controllers keep running. Some return with files that look intact but lack committed records.

use std::collections::BTreeMap;
use std::time::Duration;

use super::episode::Episode;
use super::hosts::Volume;
use super::plan::StaleFiles;
use super::records::Topic;
use super::waits::retry;
use crate::base::NodeId;
use crate::io::alarm::sleep;
use crate::io::random;
use crate::kraft::ELIGIBLE_LEADERS;
use crate::sim::client::within;
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::network::cut;
use crate::sim::cluster::operator::without_eligible_leaders;
use crate::sim::world::SECOND_US;

/// A write has been synced by then on each replica that can reach the leader.
const UNTIL_SYNCED: Duration = Duration::from_millis(700);

/// Two failovers fit into this time, even with long sessions.
const TWO_FAILOVERS_US: u64 = 25 * SECOND_US;

impl Episode {
    /// Restarts the affected brokers on stale files. The other brokers stay down.
    pub(super) async fn return_with_stale_files(
        &self,
        cause: StaleFiles,
        snapshots: BTreeMap<u32, Volume>,
    ) {
        if cause == StaleFiles::SnapshotWithoutEligibleLeaders {
            self.turn_off_eligible_leaders().await;
        }
        // These records are still in the journals at the crash.
        self.write_to_all().await;
        self.crash_brokers().await;
        for (host, snapshot) in snapshots {
            match cause {
                StaleFiles::SkippedJournal => self.hosts.skip_lost_journal(host),
                StaleFiles::MovedWithoutJournal => self.hosts.move_partitions_by_hand(host),
                StaleFiles::SnapshotAfterEmptyStart => {
                    self.restart_on(host, self.hosts.empty_volume());
                    self.await_broker(host, true).await;
                    self.hosts.kill(host);
                    self.hosts.mount(host, snapshot);
                }
                StaleFiles::SnapshotWithoutEligibleLeaders => {
                    self.hosts.mount(host, snapshot);
                }
            }
            self.hosts.start(host);
        }
    }

    /// Leaves one replica with the latest epoch but without a committed record, as in figure 8 of the Raft paper.
    pub(super) async fn crash_after_two_failovers(&self) {
        let topic = self.topic("replicated");
        let first = self.leader_of(&topic).await;
        let mut followers = topic.replicas.iter().copied().filter(|it| *it != first);
        let (second, third) = followers.next().zip(followers.next()).expect("3 replicas");
        cut(second, first, TWO_FAILOVERS_US);
        cut(second, third, TWO_FAILOVERS_US);
        for leader in [first, second] {
            sleep(UNTIL_SYNCED).await;
            within(UNTIL_SYNCED, topic.write(leader, || true)).await;
            self.hosts.kill(leader);
            self.await_broker(leader, false).await;
        }
        // The third leader commits the first leader's record without appending one of its own.
        self.hosts.start(first);
        sleep(Duration::from_micros(TWO_FAILOVERS_US)).await;
        topic.expect_served_records(third).await;
        self.crash_brokers().await;
        self.hosts.start(second);
        self.await_broker(second, true).await;
        self.hosts.start(first);
        self.hosts.start(third);
    }

    /// The controller notices the crashes in any order, which decides the last member of each ISR.
    async fn crash_brokers(&self) {
        let mut running = Vec::from_iter(1..=BROKERS);
        while !running.is_empty() {
            let host = running.swap_remove(random::below(running.len() as u64) as usize);
            self.hosts.kill(host);
            sleep(Duration::from_millis(20)).await;
        }
        for host in 1..=BROKERS {
            self.await_broker(host, false).await;
        }
    }

    pub(super) async fn await_broker(&self, host: u32, is_active: bool) {
        retry("a broker to be fenced or unfenced", async || {
            let epoch = self.image().await.active_epoch(NodeId(host as i32));
            (epoch.is_some() == is_active).then_some(())
        })
        .await;
    }

    pub(super) async fn turn_off_eligible_leaders(&self) {
        retry("the downgrade of a feature", async || {
            self.ask_controller(&without_eligible_leaders()).await;
            let is_on = self.image().await.features().get(ELIGIBLE_LEADERS) > Some(&0);
            (!is_on).then_some(())
        })
        .await;
    }

    /// If a stale broker was the last member of an ISR, only an operator can elect another one. That must lose no record.
    pub(super) async fn elect_where_leaderless(&self) {
        for topic in self.topics() {
            self.elect_uncleanly(&topic).await;
        }
    }

    pub(super) async fn leader_of(&self, topic: &Topic) -> u32 {
        retry("a leader", async || self.current_leader(topic).await).await
    }
}
