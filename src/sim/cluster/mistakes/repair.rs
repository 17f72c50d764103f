//! Puts a mistake right as docs/reference/incidents.md describes, and checks that the cluster then serves all acknowledged records.

use std::time::Duration;

use super::bucket::return_to_bucket;
use super::episode::{Aside, Episode, Outcome};
use super::hosts::CLONE_HOSTS;
use super::plan::Mistake;
use super::producer_ids::check_not_reused;
use super::records::Topic;
use super::waits::retry;
use crate::io::alarm::sleep;
use crate::protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::network::cut;
use crate::sim::cluster::operator::{UNCLEAN, any_broker};
use crate::sim::world::SECOND_US;
use crate::store;

/// A silent leader gets one second with fast disks, and 5.6 seconds with the slow ones.
const FAST_FAILOVER_US: u64 = 4 * SECOND_US;

impl Episode {
    pub(super) async fn repair(&self, aside: Aside) -> Outcome {
        let plan = &self.plan;
        let has_survivor = !plan.intact_controllers().is_empty();
        let has_forked = self.quorum.borrow().has_forked;
        let producer_id = aside.producer_id;
        match plan.mistake {
            Mistake::Wiped | Mistake::RolledBack if has_forked => return Outcome::Kept,
            Mistake::Wiped if !has_survivor => return Outcome::Kept,
            Mistake::Wiped => {
                if plan.hits_most_voters() {
                    self.recover_quorum().await;
                }
                if !self.accept_losses(&plan.affected).await {
                    return Outcome::Kept;
                }
            }
            Mistake::RolledBack => {
                // Voters that learn of their loss from a leader give up their votes.
                if plan.hits_most_voters() && self.quorum.borrow().active().is_none() {
                    self.recover_quorum().await;
                    self.rejoin_stopped_nodes();
                }
                if !self.accept_losses(&plan.affected).await {
                    return Outcome::Kept;
                }
            }
            Mistake::RecoveredTooEarly
                if plan.hits_most_voters() && has_survivor && !has_forked =>
            {
                self.recover_quorum().await;
                self.return_volumes(aside);
                sleep(Duration::from_secs(20)).await;
                self.check_one_cluster();
                if !self.accept_losses(&self.rejoin_stopped_nodes()).await {
                    return Outcome::Kept;
                }
            }
            Mistake::Unmounted | Mistake::RecoveredTooEarly => self.return_volumes(aside),
            Mistake::Cloned => {
                let elections = self.quorum.borrow().elections;
                assert!(
                    elections == 0,
                    "the clones have caused {elections} elections"
                );
                for host in &plan.affected {
                    self.hosts.kill(CLONE_HOSTS + host);
                }
            }
            Mistake::StaleBrokers(_) => self.elect_where_leaderless().await,
            Mistake::LostIndex { has_typo } => self.restore_index(aside, has_typo).await,
            Mistake::ClonedCluster
            | Mistake::OldMetadata
            | Mistake::ShortRetention
            | Mistake::RunningSnapshots { .. }
            | Mistake::LostTieredReplicas
            | Mistake::DeposedLeader
            | Mistake::ProducerFlood
            | Mistake::LostMarker
            | Mistake::LateMinInsync
            | Mistake::DeposedCoordinator { .. } => {}
            Mistake::FullDisks => self.free_disks().await,
            Mistake::LostSegment => self.await_repaired_gap().await,
            Mistake::SlowSyncs => {
                assert!(
                    self.later_writes.get() > 0,
                    "no write succeeds with slow syncs"
                );
                for host in &plan.affected {
                    self.hosts.slow_down(*host, 0);
                }
                self.check_fast_failover().await;
            }
            Mistake::WrongBucket => return_to_bucket(aside.objects),
            Mistake::SharedBucket => {
                let objects = store::contents();
                let deleted = aside
                    .foreign_keys
                    .iter()
                    .find(|it| !objects.contains_key(*it));
                assert!(
                    deleted.is_none(),
                    "the object {deleted:?} of another cluster was deleted"
                );
            }
        }
        self.await_health().await;
        for topic in self.topics() {
            self.write(&topic).await;
            let what = format!("all acknowledged records of {}", topic.name);
            retry(&what, async || {
                topic.read(any_broker(), || true).await.then_some(())
            })
            .await;
        }
        if let Some(used) = producer_id {
            check_not_reused(used).await;
        }
        self.check_one_cluster();
        Outcome::Served
    }

    /// Once the disks have been fast for a while, a silent leader is replaced as quickly as before they were slow.
    async fn check_fast_failover(&self) {
        sleep(Duration::from_secs(25)).await;
        let leader = self.active().await.0;
        let others = self.plan.mix.hosts().into_iter().filter(|it| *it != leader);
        others.for_each(|it| cut(leader, it, FAST_FAILOVER_US));
        sleep(Duration::from_micros(FAST_FAILOVER_US)).await;
        assert_ne!(
            self.active().await.0,
            leader,
            "the timeouts stay long although the disks are fast again"
        );
    }

    /// Mounts the real volumes again, and starts the nodes that have stopped.
    fn return_volumes(&self, aside: Aside) {
        self.restart_together(aside.volumes);
        for host in self.plan.intact_hosts() {
            if !self.hosts.is_running(host) {
                self.hosts.start(host);
            }
        }
    }

    /// Recovers from the intact controller with the newest log, as the command demands.
    async fn recover_quorum(&self) {
        let survivors = self.plan.intact_controllers().into_iter();
        let newest = survivors.max_by_key(|it| self.quorum.borrow().log_end(*it));
        let survivor = newest.expect("a controller is intact");
        self.hosts.kill(survivor);
        self.hosts.recover_quorum(survivor);
        self.hosts.start(survivor);
        self.image().await;
    }

    /// A returning or restored voter may have committed a record that the survivor lacks. It then stops, and the operator moves its
    /// data directory away. Returns those hosts.
    fn rejoin_stopped_nodes(&self) -> Vec<u32> {
        let mut stopped = self.plan.affected.clone();
        stopped.retain(|it| !self.hosts.is_running(*it));
        for host in &stopped {
            self.restart_on(*host, self.hosts.empty_volume());
        }
        stopped
    }

    /// Elects a leader for each topic whose replicas were all on these hosts. Any other topic must return by itself. Returns false if
    /// that loses the list of remote segments, or if a partition may have gone on from an old state.
    async fn accept_losses(&self, lost: &[u32]) -> bool {
        let plan = &self.plan;
        let topics = self.topics();
        let is_lost = |replicas: &[u32]| replicas.iter().all(|it| lost.contains(it));
        let may_lose_list = plan.has_tiers() && is_lost(&Vec::from_iter(1..=BROKERS));
        if may_lose_list || topics.iter().any(|it| plan.may_rewind(&it.replicas)) {
            return false;
        }
        for topic in topics.iter().filter(|it| is_lost(&it.replicas)) {
            topic.give_up();
            self.elect_uncleanly(topic).await;
        }
        true
    }

    /// Requests elections until the topic takes a write. They change nothing if it has a leader.
    pub(super) async fn elect_uncleanly(&self, topic: &Topic) {
        let request = ElectLeadersRequest {
            election_type: UNCLEAN,
            topic_partitions: Some(vec![TopicPartitions {
                topic: topic.name,
                partitions: vec![0],
            }]),
            ..Default::default()
        };
        retry("an unclean election", async || {
            self.ask_controller(&request).await;
            let leader = self.current_leader(topic).await?;
            topic.write(leader, || true).await.then_some(())
        })
        .await;
    }
}
