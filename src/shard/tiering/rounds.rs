//! Gives each tiered replica a round: regularly, and when it becomes the leader or a reader lacks its segments.

use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use super::deleted_topics::UnknownTopics;
use super::state::{Step, Tiering, Trouble};
use super::trimming::NextChecks;
use crate::base::MonoMs;
use crate::io::blocking;
use crate::io::executor::yield_to_io;
use crate::io::timer::sleep;
use crate::limits::{REMOTE_ROUND_PAUSE_MS, UPKEEP_INTERVAL_MS};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::remote::Round;
use crate::shard::hub::Hub;
use crate::shard::storage::remote_reserve;
use crate::shard::tiered::ownership::{NotOwner, Standing};
use crate::store::Failure;

/// The number of partitions to look at before other tasks of the core get their turn.
const PARTITIONS_PER_TURN: usize = 64;

/// Starts the tasks of a broker with remote storage. They run until the shard ends.
pub(in crate::shard) fn start(hub: &Rc<Hub>, shards: usize) {
    let Some(remote) = hub.partitions.remote.get() else {
        return;
    };
    let tiering = Rc::new(Tiering::new(hub, remote, shards));
    tiering.report_remote_records();
    spawn(tiering.clone().run_regular());
    spawn(tiering.clone().run_wanted());
    spawn(tiering.clone().run_probes());
    spawn(tiering.clone().run_trimming());
    if hub.id.index() == 0 {
        spawn(tiering.clone().run_deletion_orders());
        spawn(tiering.clone().run_clearing());
        spawn(tiering.clone().run_inheritance());
        spawn(tiering.clone().run_ownership_checks());
        if !cfg!(feature = "sim") {
            spawn(tiering.run_reserve_refills());
        }
    }
}

impl Tiering {
    async fn run_regular(self: Rc<Self>) {
        let mut due = MonoMs(0);
        loop {
            let is_due = self.hub.now().mono >= due;
            if is_due {
                due = self
                    .hub
                    .now()
                    .mono
                    .plus_ms(self.interval_ms().cast_signed());
            }
            let [mut bytes, mut lag_bytes, mut troubled] = [0; 3];
            for step in self.hub.partitions.all().chunks(PARTITIONS_PER_TURN) {
                for hosted in step.iter().filter(|it| self.has_work(it)) {
                    if is_due || hosted.state.borrow().doubts_end() {
                        self.begin_round(hosted);
                    }
                    troubled += u64::from(hosted.remote.is_troubled.get());
                    if let Some(sizes) = self.leads(hosted).and_then(|_| self.remote.sizes(hosted))
                    {
                        bytes += sizes.bytes;
                        lag_bytes += sizes.lag_bytes;
                    }
                }
                yield_to_io().await;
            }
            self.report_coverage();
            let metrics = &self.hub.metrics.remote;
            metrics.bytes.set(bytes);
            metrics.lag_bytes.set(lag_bytes);
            metrics.troubled_partitions.set(troubled);
            sleep(Duration::from_millis(
                self.interval_ms().min(UPKEEP_INTERVAL_MS),
            ))
            .await;
        }
    }

    async fn run_wanted(self: Rc<Self>) {
        loop {
            self.remote.round_bell.rung().await;
            let wanted = self.remote.wanted.take().into_iter();
            for hosted in wanted.filter_map(|id| self.hub.partitions.get(id)) {
                if self.has_work(&hosted) {
                    self.begin_round(&hosted);
                }
            }
            sleep(Duration::from_millis(REMOTE_ROUND_PAUSE_MS)).await;
        }
    }

    /// A task of its own, so that an order never waits for the deletion of another topic's objects.
    async fn run_deletion_orders(self: Rc<Self>) {
        while !self.hub.draining.get() {
            if let Err(trouble) = self.condemn_deleted_topics().await {
                self.warn("(deleted)", &trouble);
            }
            let interval = Duration::from_millis(self.interval_ms());
            self.remote.deletion_bell.rung_within(Some(interval)).await;
        }
    }

    async fn run_clearing(self: Rc<Self>) {
        let mut unknown = UnknownTopics::new();
        while !self.hub.draining.get() {
            if let Err(trouble) = self.clear_deleted_topics(&mut unknown).await {
                self.warn("(deleted)", &trouble);
            }
            sleep(Duration::from_millis(self.interval_ms())).await;
        }
    }

    async fn run_trimming(self: Rc<Self>) {
        let mut next_checks = NextChecks::new();
        while !self.hub.draining.get() {
            sleep(Duration::from_millis(self.interval_ms())).await;
            if let Err(trouble) = self.trim_index(&mut next_checks).await {
                self.warn(REMOTE_LOG_METADATA, &trouble);
            }
        }
    }

    /// Lasts until a new data directory knows whether it owns the objects.
    async fn run_inheritance(self: Rc<Self>) {
        let ownership = &self.remote.node.ownership;
        while ownership.standing(&self.hub.config()) == Standing::Unknown
            && !self.hub.draining.get()
        {
            match self.standing_of_cluster().await {
                Standing::Unknown => sleep(Duration::from_millis(UPKEEP_INTERVAL_MS)).await,
                standing => ownership.inherit(standing),
            }
        }
    }

    /// Records the store and a takeover, and reports a wrong store or a clone before any partition has work.
    async fn run_ownership_checks(self: Rc<Self>) {
        let mut has_reported_clone = false;
        let mut has_reported_store = false;
        while !self.hub.draining.get() {
            let store = self.check_store().await;
            if let Err(trouble) = self.check_owner()
                && !matches!(trouble, Trouble::NotOwner(NotOwner::New(_)))
                && !std::mem::replace(&mut has_reported_clone, true)
            {
                tracing::warn!(target: "ringlog::remote", "{trouble}");
            }
            let checked = store.and(self.save_ownership().await);
            // Once, so that the warnings of the partitions are not suppressed.
            if !std::mem::replace(&mut has_reported_store, checked.is_err())
                && let Err(trouble) = checked
            {
                tracing::warn!(target: "ringlog::remote", %trouble, "the check of remote storage has failed, and is repeated in each round");
            }
            sleep(Duration::from_millis(self.interval_ms())).await;
        }
    }

    async fn run_reserve_refills(self: Rc<Self>) {
        while !self.hub.draining.get() {
            let log_dirs = self.hub.partitions.log_dirs.iter();
            for log_dir in log_dirs.filter(|it| !it.has_failed()) {
                let path = log_dir.path.clone();
                // The partitions report a disk that fails or is full, and the next round tries again.
                let _ = blocking::background(move || remote_reserve::refill(&path)).await;
            }
            sleep(Duration::from_millis(self.interval_ms())).await;
        }
    }

    /// The leader of a topic that is no longer tiered still deletes or reports its segments.
    pub(super) fn has_work(&self, hosted: &Hosted) -> bool {
        let state = hosted.state.borrow();
        let has_leftovers = || state.leads() && !self.remote.catalog().of(hosted.id).is_empty();
        state.unavailable().is_none()
            && !self.hub.draining.get()
            && (state.log().tier().is_some() || has_leftovers())
    }

    fn begin_round(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        if hosted.remote.round.replace(Round::Again) != Round::Idle {
            return;
        }
        let (tiering, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            let remote = &hosted.remote;
            while remote.round.replace(Round::Running) == Round::Again && tiering.has_work(&hosted)
            {
                let outcome = tiering.round(&hosted).await;
                match (remote.is_troubled.replace(outcome.is_err()), outcome) {
                    (_, Err(trouble)) if tiering.has_work(&hosted) => {
                        tiering.warn(hosted.name(), &trouble)
                    }
                    (true, Ok(())) => tracing::info!(
                        target: "ringlog::remote", partition = %hosted.name(), "remote storage works again"
                    ),
                    _ => {}
                }
            }
            remote.round.set(Round::Idle);
        });
    }

    fn warn(&self, partition: impl Display, trouble: &dyn Display) {
        if let Some(suppressed) = self.remote.warnings.borrow_mut().admit(self.hub.now().mono) {
            tracing::warn!(
                target: "ringlog::remote", %partition, %trouble, suppressed = (suppressed > 0).then_some(suppressed),
                "cannot keep the remote segments up to date: local segments are kept until they are copied, and the next round tries again"
            );
        }
    }

    /// A deletion that fails does not hold up the copies.
    async fn round(&self, hosted: &Rc<Hosted>) -> Step {
        let epoch = hosted.state.borrow().leader_epoch();
        if let Err(trouble) = self.catch_up(hosted.id).await {
            // Too few brokers for the index must not keep producers out. The store then shows whether there are segments.
            if !self.has_index() {
                self.find_end(hosted, epoch).await?;
            }
            return Err(trouble);
        }
        hosted.remote.readings.update(|it| it + 1);
        hosted.progress.notify();
        let completed = self.complete_epochs(hosted).await;
        let completed = completed.and(self.find_end(hosted, epoch).await);
        let started = completed.and(self.find_start(hosted).await);
        let knew_aborts = hosted.remote.knows_aborts.get();
        let corrected = self.remote.correct_aborts_once(hosted).await;
        let started = started.and(corrected.map_err(Trouble::Store));
        if !hosted.remote.is_known.replace(true) || !knew_aborts {
            self.remote.wake_readers(hosted);
        }
        // Copies would record the wrong epochs.
        if let Err(Trouble::OtherEpochs(_)) = started {
            return started;
        }
        let expired = started.and(self.expire(hosted).await);
        loop {
            let verified = self.verify_copies(hosted).await;
            // A copy whose objects are lost is made again. One that cannot be looked at now is not.
            if let Err(Trouble::Store(Failure::Unavailable(_))) = verified {
                return verified;
            }
            hosted.remote.has_lost_copy.set(verified.is_err());
            self.delete_local_segments(hosted).await?;
            let has_copied = match self.copy_one(hosted).await {
                // Failing deletions may be the cause.
                Err(full @ Trouble::TooManySegments { .. }) => return expired.and(Err(full)),
                result => result?,
            };
            if !has_copied {
                return expired.and(verified).and(self.sweep_if_due(hosted).await);
            }
            // A long backlog must not hold up retention, so the next round goes on with it.
            if hosted.remote.round.get() == Round::Again {
                return expired;
            }
        }
    }
}
