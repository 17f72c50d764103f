//! The steps of a seed: a healthy cluster gets records, the operator makes the mistake, and clients keep trying for a while.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::hosts::{CLONE_HOSTS, Hosts, Volume};
use super::plan::{Bystanders, Mistake, MistakePlan};
use super::quorum::QuorumWatch;
use super::records::{Topic, call, find_in_bytes, find_in_files};
use super::waits::{retry, wait_until};
use crate::base::{NodeId, ProducerId, TopicId};
use crate::control::voter::simulated::watch;
use crate::io::alarm::sleep;
use crate::io::executor;
use crate::io::{clock, random};
use crate::metadata::ClusterImage;
use crate::protocol::Message;
use crate::protocol::messages::CreateTopicsRequest;
use crate::sim::client::{Answer, Settings, pause};
use crate::sim::cluster::operator::{any_broker, beginning_with, creation};
use crate::sim::cluster::{BROKERS, controller_port_of};
use crate::sim::world::SECOND_US;
use crate::store;

/// How long clients keep trying after a mistake. A broker needs up to half of it to give up its controllers.
const EXPOSURE_US: u64 = 30 * SECOND_US;

/// Empty controllers have founded a cluster by then, and elections have stopped waiting for absent replicas.
const LATE_RETURN: Duration = Duration::from_secs(20);

const SLOW_SYNC_US: u64 = 700_000;

const TIERED: &[(&str, &str)] = &[
    ("remote.storage.enable", "true"),
    ("retention.ms", "-1"),
    ("local.retention.ms", "8000"),
    ("internal.segment.bytes", "1500"),
];

/// How a seed has ended.
#[derive(Clone, Copy, Debug)]
pub(super) enum Outcome {
    /// After the repair, the cluster serves all records, except for topics whose replicas were all lost.
    Served,
    /// The volumes that would be needed are lost. The records on the other volumes still exist.
    Kept,
}

/// What the operator has put aside by the mistake.
#[derive(Default)]
pub(super) struct Aside {
    pub volumes: BTreeMap<u32, Volume>,
    pub objects: BTreeMap<String, Bytes>,
    /// The objects of another cluster.
    pub foreign_keys: Vec<String>,
    /// The records of the deleted index of remote segments.
    pub index: Vec<Vec<u8>>,
    /// An id that was handed out just before the mistake.
    pub producer_id: Option<ProducerId>,
}

pub(super) struct Episode {
    pub plan: MistakePlan,
    pub hosts: Hosts,
    pub quorum: Rc<RefCell<QuorumWatch>>,
    pub topics: RefCell<Vec<Rc<Topic>>>,
    /// The number of writes that were acknowledged since the mistake.
    pub later_writes: Cell<usize>,
}

impl Episode {
    pub(super) fn new(plan: MistakePlan, directory: &Path) -> Rc<Episode> {
        let quorum = Rc::new(RefCell::new(QuorumWatch::default()));
        let watcher = quorum.clone();
        watch(move |sight| watcher.borrow_mut().see(sight));
        Rc::new(Episode {
            hosts: Hosts::new(&plan, directory),
            plan,
            quorum,
            topics: RefCell::default(),
            later_writes: Cell::new(0),
        })
    }

    pub(super) async fn run(self: Rc<Self>) -> Outcome {
        let episode = self.clone();
        let _reaper = executor::spawn(async move {
            loop {
                sleep(Duration::from_millis(50)).await;
                episode.hosts.reap();
            }
        });
        let snapshots = self.prepare().await;
        self.quorum.borrow_mut().seal();
        tracing::debug!(plan = ?self.plan, "the operator makes the mistake");
        let aside = self.make_mistake(snapshots).await;
        self.expose().await;
        tracing::debug!("the operator repairs the cluster");
        self.repair(aside).await
    }

    /// Builds a healthy cluster with records. Returns the snapshots of the affected volumes, which lack a topic and some records.
    async fn prepare(&self) -> BTreeMap<u32, Volume> {
        for host in self.plan.mix.hosts() {
            self.hosts.mount(host, self.hosts.empty_volume());
            self.hosts.start(host);
        }
        self.await_health().await;
        let settings: &[_] = match self.plan.mistake {
            // The election does not wait for the intact brokers, so the stale ones must know that they are stale.
            Mistake::StaleBrokers(_) => &[("unclean.leader.election.enable", "true")],
            _ => &[],
        };
        self.create("replicated", &beginning_with(any_broker()), settings)
            .await;
        let only_replica = match self.plan.mistake {
            // Whoever skips a journal accepts the loss for partitions without another replica.
            Mistake::StaleBrokers(_) => self.plan.intact_brokers()[0],
            _ => any_broker(),
        };
        self.create("single", &[only_replica as i32], &[]).await;
        if self.plan.has_tiers() {
            let mut settings = TIERED.to_vec();
            // The empty leader takes writes before any follower has joined it.
            let is_lenient = self.plan.mistake == Mistake::LostTieredReplicas;
            settings.extend(is_lenient.then_some(("min.insync.replicas", "1")));
            self.create("tiered", &beginning_with(any_broker()), &settings)
                .await;
        }
        self.write_to_all().await;
        let affected = self.plan.affected.iter().copied();
        let snapshots = BTreeMap::from_iter(affected.map(|it| (it, self.hosts.snapshot(it))));
        if self.plan.restarts_after_snapshot && self.plan.replaces_volumes() {
            for host in snapshots.keys() {
                self.restart(*host).await;
            }
        }
        self.create("late", &beginning_with(any_broker()), &[])
            .await;
        self.write_to_all().await;
        if self.plan.has_tiers() {
            wait_until("a remote segment", || store::contents().len() >= 6).await;
        }
        self.await_health().await;
        // Brokers store their metadata position once a second.
        sleep(Duration::from_secs(2)).await;
        snapshots
    }

    async fn make_mistake(&self, snapshots: BTreeMap<u32, Volume>) -> Aside {
        let mut aside = Aside::default();
        match self.plan.mistake {
            Mistake::Unmounted | Mistake::Wiped | Mistake::RecoveredTooEarly => {
                if self.plan.mistake == Mistake::Wiped {
                    aside.producer_id = self.hide_producer_id_from_survivor().await;
                }
                let empty = snapshots.keys().map(|it| (*it, self.hosts.empty_volume()));
                aside.volumes = self.replace_volumes(empty.collect()).await;
            }
            Mistake::RolledBack => aside.volumes = self.replace_volumes(snapshots).await,
            Mistake::RunningSnapshots {
                has_eligible_leaders,
            } => {
                if !has_eligible_leaders {
                    self.turn_off_eligible_leaders().await;
                }
                self.restore_running_snapshots().await;
            }
            Mistake::LostSegment => self.return_without_segment().await,
            Mistake::FullDisks => self.fill_disks().await,
            Mistake::LostTieredReplicas => self.lose_tiered_replicas().await,
            Mistake::Cloned => {
                for (host, snapshot) in snapshots {
                    self.hosts
                        .mount(CLONE_HOSTS + host, snapshot.on_other_host());
                    self.hosts.start(CLONE_HOSTS + host);
                }
            }
            Mistake::SlowSyncs => self.slow_down_and_crash_leader().await,
            Mistake::WrongBucket => aside.objects = store::replace_contents(BTreeMap::new()),
            Mistake::SharedBucket => aside.foreign_keys = self.share_bucket().await,
            Mistake::ClonedCluster => self.delete_topic_in_clone().await,
            Mistake::OldMetadata => self.start_on_old_metadata(snapshots).await,
            Mistake::ShortRetention => self.hide_correction_from_leader().await,
            Mistake::StaleBrokers(cause) => self.return_with_stale_files(cause, snapshots).await,
            Mistake::DeposedLeader => self.crash_after_two_failovers().await,
            Mistake::LostIndex { has_typo } => aside = self.lose_index(has_typo).await,
            Mistake::ProducerFlood => self.flood_with_producers().await,
            Mistake::LostMarker => self.lose_abort_marker().await,
            Mistake::LateMinInsync => self.raise_min_insync().await,
            Mistake::DeposedCoordinator { is_alone } => self.cut_off_coordinator(is_alone).await,
        }
        aside
    }

    /// Restarts the affected hosts on these volumes, and returns their own. [`Episode::expose`] starts the bystanders that crash.
    async fn replace_volumes(&self, volumes: BTreeMap<u32, Volume>) -> BTreeMap<u32, Volume> {
        for host in self.plan.mix.hosts() {
            match (self.plan.bystanders, self.plan.is_affected(host)) {
                (Bystanders::SeeStop, true) => self.hosts.stop(host).await,
                (Bystanders::SeeStop | Bystanders::SeeCrash, false) => {}
                _ => self.hosts.kill(host),
            }
        }
        self.restart_together(volumes)
    }

    /// Kills these hosts, starts them on these volumes, and returns their previous volumes.
    pub(super) fn restart_together(&self, volumes: BTreeMap<u32, Volume>) -> BTreeMap<u32, Volume> {
        volumes.keys().for_each(|it| self.hosts.kill(*it));
        let mut own = BTreeMap::new();
        for (host, volume) in volumes {
            own.insert(host, self.restart_on(host, volume));
        }
        own
    }

    pub(super) fn restart_on(&self, host: u32, volume: Volume) -> Volume {
        self.hosts.kill(host);
        self.quorum.borrow_mut().forget(host);
        let previous = self.hosts.mount(host, volume);
        self.hosts.start(host);
        previous
    }

    pub(super) async fn restart(&self, host: u32) {
        self.hosts.stop(host).await;
        self.hosts.start(host);
        self.await_health().await;
    }

    /// Adds settings to the files of the affected hosts, in a rolling restart.
    pub(super) async fn restart_affected_with(&self, settings: Settings) {
        for host in &self.plan.affected {
            self.hosts.settings.borrow_mut().insert(*host, settings);
            self.restart(*host).await;
        }
    }

    async fn slow_down_and_crash_leader(&self) {
        for host in &self.plan.affected {
            self.hosts.slow_down(*host, SLOW_SYNC_US);
        }
        let leader = self.active().await.0;
        self.hosts.kill(leader);
        self.quorum.borrow_mut().forget(leader);
        let deadline_us = clock::mono_us() + 20 * SECOND_US;
        while self.quorum.borrow().active().is_none() {
            assert!(
                clock::mono_us() < deadline_us,
                "controllers with slow syncs elect no leader"
            );
            pause(100).await;
        }
        self.hosts.start(leader);
    }

    /// Lets clients try every broker for a while. No record that the mistake has left may vanish meanwhile.
    async fn expose(self: &Rc<Self>) {
        let left = self.stored_records();
        let end_us = Rc::new(Cell::new(u64::MAX));
        let clients = self.topics().into_iter().map(|topic| {
            let (episode, end_us) = (self.clone(), end_us.clone());
            executor::spawn(async move {
                while clock::mono_us() < end_us.get() {
                    episode.try_brokers(&topic).await;
                    pause(3_000).await;
                }
            })
        });
        let clients = Vec::from_iter(clients);
        if self.plan.replaces_volumes() && self.plan.bystanders == Bystanders::ReturnLate {
            sleep(LATE_RETURN).await;
        }
        let bystanders = self.plan.intact_hosts().into_iter();
        if matches!(
            self.plan.bystanders,
            Bystanders::Crash | Bystanders::ReturnLate
        ) {
            bystanders
                .filter(|it| !self.hosts.is_running(*it))
                .for_each(|it| self.hosts.start(it));
        }
        end_us.set(clock::mono_us() + EXPOSURE_US);
        for client in clients {
            client.await;
        }
        let lost = left.difference(&self.stored_records()).count();
        assert!(
            lost == 0,
            "{lost} acknowledged records that the mistake had left are gone"
        );
        self.check_one_cluster();
    }

    pub(super) async fn try_brokers(&self, topic: &Topic) {
        let is_judged =
            || !self.plan.may_rewind(&topic.replicas) && !self.quorum.borrow().has_forked;
        let clones = self.plan.affected.iter().map(|it| CLONE_HOSTS + it);
        let clones = clones.filter(|it| *it <= CLONE_HOSTS + BROKERS && self.hosts.is_running(*it));
        for host in Vec::from_iter((1..=BROKERS).chain(clones)) {
            if topic.write(host, is_judged).await {
                self.later_writes.update(|it| it + 1);
            }
            if random::one_in(4) {
                topic.read(host, is_judged).await;
            }
        }
    }

    /// Affected controllers may begin another history only if no node could stop them. No intact node may take part in it.
    pub(super) fn check_one_cluster(&self) {
        let quorum = self.quorum.borrow();
        assert!(
            !quorum.has_forked || self.plan.may_fork(),
            "the affected controllers have begun a second cluster beside nodes of the first"
        );
        let active = quorum.active_hosts();
        assert!(
            active.len() <= 1,
            "the controllers {active:?} are all active"
        );
        if active.iter().any(|it| quorum.is_foreign(*it)) {
            let mut brokers = self.plan.intact_brokers().into_iter();
            let serving = brokers.find(|it| self.hosts.has_started(*it));
            assert!(
                serving.is_none(),
                "broker {serving:?} serves beside a second cluster"
            );
            let mut controllers = self.plan.intact_controllers().into_iter();
            let following = controllers.find(|it| quorum.is_foreign(*it));
            assert!(
                following.is_none(),
                "controller {following:?} follows a second cluster"
            );
        }
    }

    /// The acknowledged records that are on a mounted volume or in the bucket.
    fn stored_records(&self) -> BTreeSet<u64> {
        // After a restart, records may be kept in a journal or in a file that was set aside. Otherwise, only segments count:
        // a journal still has old bytes of deleted ones.
        let suffix = if self.plan.replaces_volumes() {
            ""
        } else {
            ".log"
        };
        let mut found = BTreeSet::new();
        for host in 1..=BROKERS {
            find_in_files(&self.hosts.mount_point(host), suffix, &mut found);
        }
        for object in store::contents().values() {
            find_in_bytes(object, &mut found);
        }
        let acknowledged = self.topics().into_iter().flat_map(|it| it.numbers());
        acknowledged.filter(|it| found.contains(it)).collect()
    }

    pub(super) fn topics(&self) -> Vec<Rc<Topic>> {
        self.topics.borrow().clone()
    }

    pub(super) fn topic(&self, name: &str) -> Rc<Topic> {
        let topic = self.topics().into_iter().find(|it| it.name == name);
        topic.expect("it was created")
    }

    pub(super) fn tiered_topic(&self) -> TopicId {
        self.topic("tiered").id
    }

    pub(super) async fn current_leader(&self, topic: &Topic) -> Option<u32> {
        let leader = self.image().await.topic_by_id(topic.id)?.partitions[0].leader;
        u32::try_from(leader.get()).ok()
    }

    pub(super) async fn active(&self) -> (u32, Arc<ClusterImage>) {
        retry("an active controller", async || {
            self.quorum.borrow().active()
        })
        .await
    }

    pub(super) async fn image(&self) -> Arc<ClusterImage> {
        self.active().await.1
    }

    pub(super) async fn ask_controller<'m, Q: Message<'m>>(&self, request: &Q) -> Option<Answer> {
        call(
            controller_port_of(self.active().await.0),
            Q::MAX_VERSION,
            request,
        )
        .await
    }

    pub(super) async fn create(
        &self,
        name: &'static str,
        replicas: &[i32],
        settings: &[(&'static str, &'static str)],
    ) {
        let request = creation(name, replicas.to_vec(), settings);
        let topic = self.create_unchecked(&request).await;
        self.topics.borrow_mut().push(Rc::new(topic));
    }

    /// Creates a topic that the clients of the episode leave alone.
    pub(super) async fn create_unchecked(&self, request: &CreateTopicsRequest<'static>) -> Topic {
        let asked = &request.topics[0];
        let id = retry("a new topic", async || {
            self.ask_controller(request).await;
            self.image().await.topic(asked.name).map(|it| it.id)
        });
        let replicas = asked.assignments[0].broker_ids.iter();
        let replicas = Vec::from_iter(replicas.map(|it| *it as u32));
        Topic::new(asked.name, id.await, &replicas)
    }

    pub(super) async fn write_to_all(&self) {
        for topic in self.topics() {
            for _ in 0..random::between(7, 10) {
                self.write(&topic).await;
            }
        }
    }

    /// Repeats a write at the leader until it is acknowledged.
    pub(super) async fn write(&self, topic: &Topic) {
        retry(&format!("a write to {}", topic.name), async || {
            let leader = self.current_leader(topic).await?;
            topic.write(leader, || true).await.then_some(())
        })
        .await;
    }

    /// Waits until all nodes run, all controllers vote, and all replicas are in sync.
    pub(super) async fn await_health(&self) {
        let is_healthy = |image: &ClusterImage| {
            let mut partitions = image.topics().flat_map(|it| &it.partitions);
            let is_active = |host: u32| image.active_epoch(NodeId(host as i32)).is_some();
            self.plan
                .mix
                .hosts()
                .iter()
                .all(|it| self.hosts.has_started(*it))
                && (1..=BROKERS).all(is_active)
                && partitions.all(|it| it.leader.get() >= 0 && it.isr.len() == it.replicas.len())
                && self.quorum.borrow().are_level(&self.plan.mix.controllers())
        };
        retry("a healthy cluster", async || {
            is_healthy(&*self.image().await).then_some(())
        })
        .await;
    }
}
