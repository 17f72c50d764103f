//! The objects that no record names. A request of a killed broker may arrive after the deletion of its copy.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::state::{Step, Tiering, Trouble, turn};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, MonoMs, Offset};
use crate::io::executor::yield_to_io;
use crate::limits::{REMOTE_SWEEP_FIRST_ROUNDS, REMOTE_SWEEP_ROUNDS};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::shard::hosted::Hosted;
use crate::store::Failure;
use crate::tier::event::State;
use crate::tier::keys::{Listed, partition_folder};
use crate::tier::rules;

/// The segments that are looked up before other tasks of the core get their turn.
const SEGMENTS_PER_TURN: usize = 1024;

impl Tiering {
    /// A new leader looks once the requests of the former one have ended, and then rarely: each list costs money.
    pub(super) async fn sweep_if_due(&self, hosted: &Rc<Hosted>) -> Step {
        let (Some(epoch), now) = (self.leads(hosted), self.hub.now().mono) else {
            return Ok(());
        };
        let plan = |rounds: u64| {
            let due = now.plus_ms((rounds * self.interval_ms()).cast_signed());
            hosted.remote.next_sweep.set(Some((epoch, due)));
        };
        match hosted.remote.next_sweep.get() {
            // An operator may be moving manifests, to restore the records that the list has lost.
            _ if hosted.remote.doubts_start.get() => plan(REMOTE_SWEEP_FIRST_ROUNDS),
            Some((planned, due)) if planned == epoch && now < due => {}
            Some((planned, _)) if planned == epoch => {
                let swept = self.sweep(hosted, epoch).await;
                // A round without any request would report that the store works again.
                let is_away = matches!(swept, Err(Trouble::Store(Failure::Unavailable(_))));
                plan(if is_away {
                    0
                } else {
                    REMOTE_SWEEP_FIRST_ROUNDS
                });
                swept?;
                let first_due = hosted
                    .remote
                    .reported_strays
                    .borrow()
                    .values()
                    .min()
                    .copied();
                let wait_ms = first_due.map_or(u64::MAX, |it| it.0.saturating_sub(now.0));
                let rounds = wait_ms.div_ceil(self.interval_ms());
                plan(rounds.clamp(REMOTE_SWEEP_FIRST_ROUNDS, REMOTE_SWEEP_ROUNDS));
            }
            _ => {
                hosted.remote.reported_strays.take();
                plan(REMOTE_SWEEP_FIRST_ROUNDS);
            }
        }
        Ok(())
    }

    /// The segments in the store that have no record, or whose last one has the state `also`.
    async fn strays(&self, hosted: &Hosted, also: Option<State>) -> Step<Vec<Listed>> {
        self.check_store().await?;
        let folder = partition_folder(&hosted.topic.borrow().name, hosted.id);
        let list = |reply| self.remote.node.store.list(folder, reply);
        let listed = self
            .unknown(hosted, self.remote.errands.run(list).await?, also)
            .await;
        if !listed.is_empty() {
            // A copy has its record before any object. So this read finds that of each copy in the list.
            self.catch_up_with_all().await?;
        }
        Ok(self.unknown(hosted, listed, also).await)
    }

    /// Reports incomplete uploads without a record, and deletes those whose time has passed since their report.
    async fn sweep(&self, hosted: &Rc<Hosted>, epoch: LeaderEpoch) -> Step {
        let turn = turn(&self.chores).await;
        let strays = self.strays(hosted, None).await?;
        drop(turn);
        let due = self.report_strays(hosted, strays);
        if due.is_empty() {
            return Ok(());
        }
        self.check_owner()?;
        // A deposed leader may not see the records of its successor's copies.
        self.prove_leadership(hosted, epoch).await?;
        let segments = Vec::from_iter(due.iter().map(|it| it.segment.clone()));
        let delete = |reply| self.remote.node.store.delete(segments, reply);
        let results = self.remote.errands.run(delete).await;
        results.into_iter().collect::<Result<(), _>>()?;
        tracing::info!(
            target: "ringlog::remote", partition = %hosted.name(), segments = due.len(),
            "deleted objects in remote storage that a failed copy had left"
        );
        Ok(())
    }

    /// Returns those that may be deleted now. A finished segment always stays: the list may have lost its record.
    fn report_strays(&self, hosted: &Hosted, strays: Vec<Listed>) -> Vec<Listed> {
        let is_disposable = |it: &Listed| {
            rules::is_disposable(&self.remote.catalog(), hosted.state.borrow().log(), it)
        };
        let (disposable, kept): (Vec<_>, Vec<_>) = strays.into_iter().partition(is_disposable);
        if let Some(first) = kept.first() {
            tracing::warn!(
                target: "ringlog::remote", partition = %hosted.name(), segments = kept.len(), first_offset = %first.segment.start,
                "remote storage has segments that {REMOTE_LOG_METADATA} does not list: they are kept, because they may be the last copy of their records"
            );
        }
        let now = self.hub.now().mono;
        let kept_ms = self.hub.config().remote_orphan_retention_ms();
        let earlier = hosted.remote.reported_strays.take();
        let mut waiting = BTreeMap::new();
        let mut due = Vec::new();
        let mut new = Vec::new();
        for stray in disposable {
            let id = stray.segment.id;
            let until = earlier.get(&id).copied();
            waiting.insert(id, until.unwrap_or(MonoMs(now.0.saturating_add(kept_ms))));
            match until {
                Some(until) if until <= now => due.push(stray),
                Some(_) => {}
                None if has(Defect::OrphansAreDeletedAtOnce) => due.push(stray),
                None => new.push(stray.segment.start),
            }
        }
        hosted.remote.reported_strays.replace(waiting);
        if let Some(first_offset) = new.first() {
            tracing::warn!(
                target: "ringlog::remote", partition = %hosted.name(), segments = new.len(), %first_offset, kept_ms,
                "remote storage has incomplete uploads that no metadata record refers to: they are deleted after \
                 ringlog.remote.orphan.retention.ms"
            );
        }
        due
    }

    async fn unknown(
        &self,
        hosted: &Hosted,
        listed: Vec<Listed>,
        also: Option<State>,
    ) -> Vec<Listed> {
        let mut unknown = Vec::new();
        for some in listed.chunks(SEGMENTS_PER_TURN) {
            {
                let catalog = self.remote.catalog();
                let is_unknown = |it: &&Listed| {
                    !catalog.has_unreadable()
                        && [None, also].contains(&catalog.of(hosted.id).state(it.segment.id))
                };
                unknown.extend(some.iter().filter(is_unknown).cloned());
            }
            yield_to_io().await;
        }
        unknown
    }

    /// Fails if the store has a finished segment without a record that begins after all recorded ones.
    pub(super) async fn check_newest_is_indexed(&self, hosted: &Hosted) -> Step {
        let _turn = turn(&self.chores).await;
        let strays = self.strays(hosted, Some(State::Copying)).await?;
        let finished = strays.iter().filter(|it| it.is_finished);
        let last_stray = finished.map(|it| it.segment.start).max();
        let last_copy = (self.remote.catalog().of(hosted.id).last_copy()).map(|it| it.start);
        if last_stray <= last_copy {
            return self.check_only_store().await;
        }
        Err(Trouble::Local(format!(
            "the local log is empty, but the store has segments that {REMOTE_LOG_METADATA} does not list, so the partition is \
             offline: run `ringlog cluster reindex`. To give up those records, move their objects out of the store"
        )))
    }

    /// Fails if the store has a finished segment without a record, with offsets between the log start and this one.
    pub(super) async fn check_nothing_before(&self, hosted: &Hosted, offset: Offset) -> Step {
        let _turn = turn(&self.chores).await;
        let strays = self.strays(hosted, Some(State::Copying)).await?.into_iter();
        let earlier = strays.filter(|it| it.is_finished && it.segment.start < offset);
        let Some(last) = earlier.max_by_key(|it| it.segment.start) else {
            return Ok(());
        };
        let describe = |reply| self.remote.node.store.describe(last.segment, reply);
        let segment = self.remote.errands.run(describe).await?;
        if segment.end.get() <= hosted.log_start() {
            return Ok(());
        }
        Err(Trouble::Local(format!(
            "{REMOTE_LOG_METADATA} has lost the segments before offset {offset}, but the store has them. Put that topic's files back, \
             or rebuild it with `ringlog cluster reindex`, or discard them with `ringlog topic trim --before {offset}`"
        )))
    }
}
