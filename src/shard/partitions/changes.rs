//! Changes single partitions because of a new cluster image.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{LeaderEpoch, Offset, TopicId, TopicPartition};
use crate::io::{blocking, clock};
use crate::limits::WAYPOINT_DISTANCE_MIN;
use crate::log::scrub;
use crate::metadata::{PartitionInfo, Topic};
use crate::node::calls::handover::{Handover, Parcel};
use crate::node::log_dirs::LogDir;
use crate::partition::{Effects, Partition};
use crate::replication::{Replica, Replicas};
use crate::shard::calls::spawn;
use crate::shard::hosted::EpochFile;
use crate::shard::hosted::{Hosted, retention_time};
use crate::shard::partitions::Partitions;
use crate::shard::partitions::settings::log_config;
use crate::shard::start::RecoveredPartition;
use crate::shard::storage::stray;

/// An operator may have put older files back. The records that are copied again would then count as compacted.
fn forget_lost_compaction(hosted: &Rc<Hosted>) {
    let state = hosted.state.borrow();
    let (log, hosted) = (state.log(), hosted.clone());
    if log.config().cleanup_compact
        && hosted.compacted.get() > Some(log.active().segment.base_offset)
    {
        let first = log.first_base();
        // If this write fails, the next compaction makes up for it.
        spawn(async move { drop(hosted.note_compacted(first).await) });
    }
}

impl Partitions {
    /// Hosts a partition that was on disk at the start.
    pub fn take_in(self: &Rc<Self>, recovered: RecoveredPartition) {
        let image = self.image();
        let Some(topic) = image.topic_by_id(recovered.id.topic).cloned() else {
            return;
        };
        let log_dir = self.log_dir(recovered.id, &topic);
        let hosted = Hosted::new(
            recovered.id,
            topic,
            log_dir,
            recovered.state,
            &self.storage.pool,
            &recovered.tail_page,
        );
        hosted.has_directory.set(true);
        let is_linked = hosted.topic.borrow().config.link.is_some();
        hosted.may_have_removed.set(is_linked || !image.is_alone());
        let log_dir = hosted.log_dir();
        let topic = hosted.topic.borrow().clone();
        let (checkpoints, index) = (&log_dir.checkpoints, hosted.id.partition);
        hosted
            .compacted
            .set(checkpoints.compacted(&topic.name, index));
        forget_lost_compaction(&hosted);
        let high_watermark = checkpoints.high_watermark(&topic, index);
        let mut state = hosted.state.borrow_mut();
        state.set_earlier_high_watermark(high_watermark.unwrap_or(Offset::ZERO));
        // Kafka leaves no waypoints, and the partition may get no more records.
        let may_need_waypoint = state.log().bytes_since_waypoint() >= WAYPOINT_DISTANCE_MIN;
        drop(state);
        if recovered.is_closed {
            hosted.closed_at.set(Some(hosted.end()));
        }
        if recovered.was_scanned || may_need_waypoint {
            self.storage.recovery_point_moved(&hosted);
        }
        if recovered.was_scanned {
            // Its batches may have epochs that are missing in the file.
            hosted.epoch_file.set(EpochFile::Stale);
        }
        hosted.damages.lost_markers.replace(recovered.lost_markers);
        for damage in recovered.damages {
            hosted.damages.add(damage);
            self.storage.note_unfit(&hosted);
        }
        self.insert(hosted);
    }

    /// Hosts a partition that has no records yet, unless it was on disk at the start. It is offline if its data directory is
    /// not there.
    pub fn create(&self, id: TopicPartition, topic: &Arc<Topic>, epoch: LeaderEpoch) -> Rc<Hosted> {
        if let Some(recovered) = self.get(id) {
            return recovered;
        }
        let config = log_config(id, &topic.name, &topic.config, &self.config());
        let mut state = Partition::new(clock::now(), config, epoch);
        let info = topic.partition(id.partition);
        if info.is_some_and(|info| self.log_dirs.lacks(info.directory)) {
            state.poison(&mut Effects::new());
        } else if self.log_dirs.unknown_strays().contains(&id)
            || self.log_dirs.incomplete_strays().contains(&id)
        {
            tracing::error!(
                topic = %topic.name, partition = %id.partition,
                "a partition whose directory was set aside as stray is in the metadata again: it is offline until the broker \
                 restarts, which restores the directory or logs why it cannot"
            );
            state.poison(&mut Effects::new());
        } else if self.log_dirs.restorable_strays().remove(&id) {
            self.supersede_strays(id, topic);
        }
        let log_dir = self.log_dir(id, topic);
        let hosted = Hosted::new(id, topic.clone(), log_dir, state, &self.storage.pool, &[]);
        // A replica that was reassigned while it was gathered returns here, and must still be able to spread.
        hosted.load.home.set(self.image().home_shard(id));
        // Otherwise a steady supply of new partitions would keep the scrub from the older ones.
        hosted.set_scrub_progress(scrub::Progress {
            last_pass: Some(clock::mono()),
            pass: None,
        });
        self.insert(hosted.clone());
        hosted
    }

    /// A replica that was reassigned has returned and begins empty, so its earlier files must never be served again.
    fn supersede_strays(&self, id: TopicPartition, topic: &Topic) {
        for log_dir in self.log_dirs.iter() {
            let (log_dir, topic) = (log_dir.clone(), topic.name.clone());
            spawn(async move {
                let (path, name) = (log_dir.path.clone(), topic.clone());
                if let Err(why) = blocking::run(move || stray::supersede(&path, &name, id)).await {
                    tracing::error!(
                        directory = %log_dir.path.display(), %topic, partition = %id.partition, %why,
                        "cannot rename the outdated -stray directory of a partition: move it away, or a later start may serve it"
                    );
                }
            });
        }
    }

    /// Gives a partition the settings of its topic and its replicas.
    pub fn configure(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        topic: &Arc<Topic>,
        info: &PartitionInfo,
    ) {
        let before = hosted.topic.replace(topic.clone());
        let before = before.partition(hosted.id.partition);
        if let Some(before) = before.filter(|_| info.leader == self.config().node_id) {
            let lacks = |one: &[_], other: &[_]| other.iter().any(|it| !one.contains(it));
            let metrics = &self.metrics;
            metrics
                .isr_shrinks
                .add(lacks(&info.isr, &before.isr).into());
            metrics
                .isr_expands
                .add(lacks(&before.isr, &info.isr).into());
        }
        let config = log_config(hosted.id, &topic.name, &topic.config, &self.config());
        let tier = topic.tier(&self.config());
        let is_new_tier = hosted.state.borrow().log().tier() != tier.as_ref();
        if is_new_tier {
            self.ask_for_round(hosted);
        }
        self.storage.change(hosted, |state, effects| {
            let before = state.log().config().retention();
            let is_new = config.retention() != before || is_new_tier;
            state.set_tier(tier, effects);
            state.set_linkage(topic.config.link.as_ref().map(|it| it.linkage()));
            state.hear_of_epoch(info.leader_epoch);
            state.set_replicas(clock::now(), self.other_replicas(info), effects);
            state.set_config(config, effects);
            // The next regular check may be minutes away.
            if is_new {
                state.retention(retention_time(state), effects);
            }
        });
        self.tell_sessions(hosted);
    }

    /// Takes new registrations of brokers. A follower may join the ISR only with its newest one.
    pub fn renew_replicas(self: &Rc<Self>) {
        for hosted in self.all() {
            let topic = hosted.topic.borrow().clone();
            let Some(info) = topic.partition(hosted.id.partition) else {
                continue;
            };
            if info.replicas.len() > 1 {
                let replicas = self.other_replicas(info);
                self.storage.change(&hosted, |state, effects| {
                    state.set_replicas(clock::now(), replicas, effects)
                });
                self.tell_sessions(&hosted);
            }
        }
    }

    /// Has all fetch sessions read a partition again. After a change of its replicas, the leader must hear from each follower.
    fn tell_sessions(&self, hosted: &Hosted) {
        hosted.tell_all(|waiter| self.storage.watchers.wake_soon(waiter));
    }

    /// Makes this replica the leader of its partition.
    pub fn lead(self: &Rc<Self>, hosted: &Rc<Hosted>, epoch: LeaderEpoch) {
        self.storage.change(hosted, |state, effects| {
            state.lead(clock::now(), epoch, effects)
        });
        self.ask_for_round(hosted);
    }

    /// Stops serving a partition, because another node leads it. Its files stay.
    pub fn follow(self: &Rc<Self>, hosted: &Rc<Hosted>, epoch: LeaderEpoch) {
        self.storage
            .change(hosted, |state, effects| state.follow(epoch, effects));
    }

    /// Closes a partition that is no longer on this node. Its files still exist.
    pub fn remove(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        self.take_out(hosted);
        self.storage.leaving.begin(hosted.id);
        let is_behind_stray = self.log_dirs.incomplete_strays().contains(&hosted.id);
        hosted.is_behind_stray.set(is_behind_stray);
        let error = self.not_hosted(hosted.id);
        self.storage
            .change(hosted, |state, effects| state.close(error, effects));
    }

    /// The same if nothing proves that it was deleted, so that its files have to be kept.
    pub(crate) fn remove_as_stray(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        let id = hosted.id;
        hosted.is_stray.set(true);
        self.log_dirs.restorable_strays().insert(id);
        if self.image().partition(id.topic, id.partition).is_none() {
            self.log_dirs.unknown_strays().insert(id);
        }
        // Its newest records may be only in the journal.
        self.storage.change(hosted, Partition::flush);
        self.remove(hosted);
        if !hosted.is_behind_stray.get() {
            self.log_dirs.incomplete_strays().insert(id);
        }
    }

    /// Closes a partition that is held for its handover.
    pub(crate) fn give(self: &Rc<Self>, hosted: &Rc<Hosted>) -> Parcel {
        self.take_out(hosted);
        let mut effects = Effects::new();
        let parcel = hosted.pack(&mut effects);
        self.storage.apply(hosted, &mut effects);
        self.storage.count_unwritten(hosted);
        hosted.count_buffered();
        self.storage.files.forget_partition(hosted.id);
        hosted.free_if_ended();
        self.metrics.collect(hosted.id.topic, &hosted.meter);
        parcel
    }

    /// Has the next owner report the checkpoints of these partitions.
    pub(crate) fn give_checkpoints(&self, parcels: &[Parcel], handover: Handover) {
        for log_dir in self.log_dirs.iter() {
            let here = parcels
                .iter()
                .filter(|it| Arc::ptr_eq(&it.log_dir, log_dir));
            let ids = BTreeSet::from_iter(here.map(|it| it.partition));
            if !ids.is_empty() {
                (log_dir.checkpoints).hand_over(handover.from, handover.to, &ids);
            }
        }
    }

    /// Hosts the partition of another shard, and continues its I/O.
    pub(crate) fn take_over(self: &Rc<Self>, parcel: Parcel) -> Rc<Hosted> {
        let topic = self.image().topic_by_id(parcel.partition.topic).cloned();
        let topic = topic.expect("later images wait for the parcel");
        let hosted = Hosted::unpack(parcel, topic, &self.storage.pool);
        self.insert(hosted.clone());
        self.storage.count_unwritten(&hosted);
        hosted.count_buffered();
        self.storage.release(&hosted);
        self.storage.delete_files(&hosted);
        if hosted.epoch_file.get() != EpochFile::Current {
            self.storage.write_epochs(&hosted);
        }
        hosted
    }

    /// The ids of the data directories that are [abandoned](LogDir::is_abandoned).
    pub(crate) fn abandoned_directories(&self) -> Vec<TopicId> {
        let image = self.image.borrow();
        let abandoned = self.log_dirs.iter().filter(|it| it.is_abandoned(&image));
        abandoned.map(|log_dir| log_dir.id).collect()
    }

    /// Takes the replicas in those directories offline here, too. Their consumers then return to the leader.
    pub(crate) fn stop_abandoned(self: &Rc<Self>) {
        for directory in self.abandoned_directories() {
            let mut replicas = self.all();
            replicas.retain(|it| it.log_dir().id == directory && !it.is_closed());
            for hosted in &replicas {
                self.storage.change(hosted, Partition::poison);
            }
            if !replicas.is_empty() {
                tracing::error!(
                    directory = %self.log_dirs.get(directory).path.display(), partitions = replicas.len(),
                    "the data directory has failed: its other partitions are also offline until the broker restarts"
                );
            }
        }
    }

    /// The data directory of an existing or new partition.
    fn log_dir(&self, id: TopicPartition, topic: &Topic) -> &Arc<LogDir> {
        let info = topic.partition(id.partition);
        let directory = info.map_or(TopicId::ZERO, |info| info.directory);
        self.log_dirs.get(directory)
    }

    fn insert(&self, hosted: Rc<Hosted>) {
        hosted.state.borrow_mut().use_durable_writes();
        self.storage.admit(&hosted);
        self.hosted.borrow_mut().insert(hosted.id, hosted);
        self.storage.count_partitions(self.len());
    }

    fn take_out(&self, hosted: &Hosted) {
        self.hosted.borrow_mut().remove(&hosted.id);
        self.storage.count_partitions(self.len());
        // Neither the maintenance task nor a survey will find this replica again.
        if hosted.state.borrow().leads() {
            hosted.meter.count_batches(hosted.load.take_new_batches());
        }
        self.metrics.collect(hosted.id.topic, &hosted.meter);
    }

    fn other_replicas(&self, info: &PartitionInfo) -> Replicas {
        let (me, image) = (self.config().node_id, self.image());
        let others = info.replicas.iter().filter(|node| **node != me);
        let replica = |node| Replica {
            node,
            broker_epoch: image.joining_epoch(info, node),
            in_sync: info.isr.contains(&node),
        };
        Replicas {
            partition_epoch: info.partition_epoch,
            is_in_sync: info.isr.contains(&me),
            others: others.copied().map(replica).collect(),
        }
    }
}
