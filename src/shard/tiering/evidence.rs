//! What a broker must know before it copies or deletes: that it has the right store, owns the objects, and still leads.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::state::{Step, Tiering, Trouble};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, NodeId, PartitionIndex};
use crate::io::blocking;
use crate::io::timer::{in_time, sleep};
use crate::limits::{REMOTE_PROBE_MS_MAX, REMOTE_ROUND_PAUSE_MS, REMOTE_STORE_SAMPLES_MAX};
use crate::node::calls::control::IsrChange;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::hosted::Hosted;
use crate::shard::tiered::ownership::{STANDING_QUERY, Standing, confirmation};
use crate::store::{DirectoryIdentity, Failure};
use crate::tier::segment::RemoteSegment;

impl Tiering {
    /// Fails in a clone of the data directory.
    pub(super) fn check_owner(&self) -> Step {
        if has(Defect::ClonesDeleteObjects) {
            return Ok(());
        }
        let checked = self.remote.node.ownership.check_owner(&self.hub.config());
        checked.map_err(Trouble::NotOwner)
    }

    /// What the other brokers say about this cluster. An empty directory cannot tell by itself that it has joined a clone. One owner
    /// proves the original. Otherwise all must answer, because the one that is down may know.
    pub(super) async fn standing_of_cluster(&self) -> Standing {
        if !self.has_index() {
            return Standing::Owner;
        }
        let (image, me) = (self.hub.image(), self.hub.config().node_id);
        let others = Vec::from_iter(image.registrations().map(|it| NodeId(it.broker_id)));
        let (mut standing, mut is_complete) = (Standing::Owner, true);
        for node in others.into_iter().filter(|it| *it != me) {
            match self
                .ask_for_offset(node, PartitionIndex(0), STANDING_QUERY)
                .await
            {
                Ok((_, it)) if it == Standing::Owner as i64 => return Standing::Owner,
                Ok((_, it)) if it == Standing::Copied as i64 => standing = Standing::Copied,
                Ok(_) => {}
                Err(_) => is_complete = false,
            }
        }
        if is_complete {
            standing
        } else {
            Standing::Unknown
        }
    }

    /// Reports whether the recovered logs of this shard depend on an earlier store. The log of an offline partition is unknown.
    pub(super) fn report_remote_records(&self) {
        let has_any = self.hub.partitions.all().iter().any(|hosted| {
            let state = hosted.state.borrow();
            state.log().had_remote_records()
                || state.unavailable().is_some() && hosted.topic.borrow().is_tiered()
        });
        self.remote.node.ownership.report_shard(has_any);
    }

    /// Reports whether the index has the first remote records of this shard's logs, while a store waits for that proof.
    pub(super) fn report_coverage(&self) {
        let ownership = &self.remote.node.ownership;
        let is_covered = |hosted: &Rc<Hosted>| {
            let is_listed = hosted.remote.is_known.get() && !hosted.remote.doubts_start.get();
            is_listed || !hosted.topic.borrow().is_tiered()
        };
        let are_covered =
            ownership.has_former_store() && self.hub.partitions.all().iter().all(is_covered);
        ownership.report_coverage(self.hub.id, are_covered, self.shards);
    }

    /// Writes down a new owner or store.
    pub(super) async fn save_ownership(&self) -> Step {
        let node = self.remote.node.clone();
        if !node.ownership.is_unsaved() {
            return Ok(());
        }
        let saved = blocking::run(move || node.ownership.save()).await;
        saved.map_err(|why| {
            Trouble::Local(format!(
                "cannot record the owner of the objects in the data directory: {why}"
            ))
        })
    }

    /// Asks the controller whether this replica still leads. A broker that has lost the controllers does not hear of an election.
    pub(super) async fn prove_leadership(&self, hosted: &Hosted, epoch: LeaderEpoch) -> Step {
        if self.hub.image().is_alone() || has(Defect::DeposedLeadersDelete) {
            return Ok(());
        }
        let (sender, leads) = oneshot();
        self.probes.borrow_mut().insert(hosted.id, (epoch, sender));
        self.probe_bell.ring();
        match in_time(REMOTE_PROBE_MS_MAX, leads).await.flatten() {
            Some(true) => Ok(()),
            _ => Err(Trouble::Local(format!(
                "the controller has not confirmed that this broker leads in epoch {epoch}, so it deletes no objects: check the controllers"
            ))),
        }
    }

    /// Sends all waiting probes in one request. ISR changes use the same queue, so the next request waits for the answer, even if
    /// its partitions have timed out.
    pub(super) async fn run_probes(self: Rc<Self>) {
        loop {
            self.probe_bell.rung().await;
            let waiting = self.probes.take();
            let probes = waiting
                .iter()
                .map(|(id, (epoch, _))| IsrChange::leadership_probe(*id, *epoch));
            let answer = self.hub.ask_control(Vec::from_iter(probes)).await;
            let Some(answer) = answer.filter(|it| it.unsent.is_empty()) else {
                continue;
            };
            let refused = BTreeSet::from_iter(answer.refused);
            for (id, (_, sender)) in waiting {
                sender.send(!refused.contains(&id));
            }
        }
    }

    async fn identify_store(&self) -> Step<Option<DirectoryIdentity>> {
        let identify = |reply| self.remote.node.store.identify(reply);
        Ok(self.remote.errands.run(identify).await?)
    }

    /// Fails if the store may be an empty mount point or the wrong bucket. It costs no request while the store stays the same.
    pub(super) async fn check_store(&self) -> Step {
        let ownership = &self.remote.node.ownership;
        let found = self.identify_store().await?;
        let found = found.as_ref();
        if ownership.knows_store(found) {
            if ownership.has_former_store() && self.is_confirmed(found) {
                ownership.forget_former_store();
            }
            return Ok(());
        }
        // The partitions of a shard share one examination a round.
        let mut rejected = self.store_rejected.lock().await;
        while ownership.reported_shards() < self.shards {
            sleep(Duration::from_millis(REMOTE_ROUND_PAUSE_MS)).await;
        }
        if ownership.knows_store(found) {
            return Ok(());
        }
        if !self.is_confirmed(found) {
            if let Some((until, trouble)) = &*rejected
                && self.hub.now().mono < *until
            {
                return Err(trouble.clone());
            }
            if let Err(trouble) = self.examine_store(found).await {
                let pause_ms = self.interval_ms().cast_signed();
                *rejected = Some((self.hub.now().mono.plus_ms(pause_ms), trouble.clone()));
                return Err(trouble);
            }
        }
        ownership.accept_store(found, !self.samples().is_empty());
        if self.is_confirmed(found) {
            ownership.forget_former_store();
        }
        Ok(())
    }

    /// Fails if the absence of an object in this store proves nothing. With a lost index, a mistyped address looks like a new store.
    pub(super) async fn check_only_store(&self) -> Step {
        if !self.remote.node.ownership.has_former_store() || has(Defect::UnprovenStoresRaiseStart) {
            return Ok(());
        }
        let found = self.identify_store().await?;
        Err(self.wrong_store(found.as_ref()))
    }

    /// An unknown store must have a recorded copy. If none is recorded, it must not be the remains of an unmounted one.
    async fn examine_store(&self, found: Option<&DirectoryIdentity>) -> Step {
        if self.samples().is_empty() && self.has_index() {
            self.catch_up_with_all().await?;
        }
        let samples = self.samples();
        let is_right = if samples.is_empty() {
            self.remote.node.ownership.is_deliberate_store(found)
        } else {
            self.has_any(samples).await? && self.identify_store().await?.as_ref() == found
        };
        if is_right {
            Ok(())
        } else {
            Err(self.wrong_store(found))
        }
    }

    /// The same check before the deletion of a finished copy. Any store reports success for objects that it never had.
    pub(super) async fn check_store_has(&self, copy: &Arc<RemoteSegment>) -> Step {
        self.check_store().await?;
        let found = self.identify_store().await?;
        let mut samples = self.samples();
        samples.insert(0, copy.clone());
        if self.is_confirmed(found.as_ref()) || self.has_any(samples).await? {
            return Ok(());
        }
        Err(self.wrong_store(found.as_ref()))
    }

    /// The latest copies of some partitions.
    fn samples(&self) -> Vec<Arc<RemoteSegment>> {
        let image = self.hub.image();
        let catalog = self.remote.catalog();
        let copies = || catalog.partitions().filter_map(|it| it.1.last_copy());
        let exists = |it: &&Arc<RemoteSegment>| image.topic_by_id(it.partition.topic).is_some();
        // The operator may have removed the objects of other topics.
        let all = copies().filter(exists);
        let all = all.chain(copies().filter(|it| !exists(it)));
        all.take(REMOTE_STORE_SAMPLES_MAX).cloned().collect()
    }

    /// True if the store has one of these copies, even a damaged one.
    pub(super) async fn has_any(&self, copies: Vec<Arc<RemoteSegment>>) -> Step<bool> {
        for copy in copies {
            let check = |reply| self.remote.node.store.check_exists(copy, reply);
            match self.remote.errands.run(check).await {
                Err(Failure::Missing(_)) => {}
                Err(failure @ Failure::Unavailable(_)) => return Err(failure.into()),
                _ => return Ok(true),
            }
        }
        Ok(false)
    }

    fn is_confirmed(&self, found: Option<&DirectoryIdentity>) -> bool {
        let code = self.remote.node.ownership.store_code(found);
        self.hub.config().confirms_remote(&code)
    }

    fn wrong_store(&self, found: Option<&DirectoryIdentity>) -> Trouble {
        let config = self.hub.config();
        let code = self.remote.node.ownership.store_code(found);
        let store = config.remote().map(|it| it.to_string());
        Trouble::WrongStore {
            store: store.unwrap_or_default(),
            confirmation: confirmation(&config, &code),
        }
    }
}
