//! Moves a leader's log start, and deletes the remote segments that no log needs.

use std::rc::Rc;

use super::state::{Step, Tiering, Trouble, turn};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicPartition};
use crate::io::clock;
use crate::shard::hosted::Hosted;
use crate::tier::event::State;
use crate::tier::remote_log::RemoteLog;
use crate::tier::rules::{self, Condemned};
use crate::tier::segment::Lineage;

impl Tiering {
    /// Begins the log where its records begin. The stored start may be older, after a crash or if the topic had no tier before.
    pub(super) async fn find_start(&self, hosted: &Rc<Hosted>) -> Step {
        let first = || {
            let (state, catalog) = (hosted.state.borrow(), self.remote.catalog());
            let log = state.log();
            let remote = || catalog.of(hosted.id).first_possible(Lineage::of(log));
            let has_remote = log.is_remote(log.log_start_offset()) && !catalog.has_unreadable();
            let first =
                has_remote.then(|| remote().unwrap_or(log.first_base()).min(log.first_base()));
            first.filter(|it| *it > log.log_start_offset())
        };
        let note_doubt = || {
            let doubts = first().is_some();
            if hosted.remote.doubts_start.replace(doubts) && !doubts {
                self.remote.wake_readers(hosted);
            }
            doubts
        };
        let (true, Some(epoch)) = (note_doubt(), self.leads(hosted)) else {
            return Ok(());
        };
        // This cannot be undone. If the topic has got more partitions, the segments are in another one.
        self.catch_up_with_all().await?;
        let checked = first();
        if let Some(offset) = checked {
            self.check_no_copy_before(hosted, offset)?;
            if !has(Defect::LostIndexRaisesStart) {
                self.check_nothing_before(hosted, offset).await?;
            }
            self.check_only_store().await?;
            self.prove_leadership(hosted, epoch).await?;
        }
        if let Some(offset) = first().filter(|it| Some(*it) == checked) {
            tracing::info!(
                target: "ringlog::remote", partition = %hosted.name(), %offset,
                "the log begins here, because remote storage has no earlier records"
            );
            self.raise_start(hosted, offset).await?;
        }
        note_doubt();
        Ok(())
    }

    /// A local segment is deleted only for a copy of the same history. So if other epochs have the only copy of some offsets, the
    /// replica's epochs are probably wrong, and their file has no checksum.
    fn check_no_copy_before(&self, hosted: &Hosted, offset: Offset) -> Step {
        let start = Offset(hosted.log_start());
        let catalog = self.remote.catalog();
        let first = catalog.of(hosted.id).reaching(start).next();
        if first.is_some_and(|it| it.end <= offset) {
            return Err(Trouble::OtherEpochs(offset));
        }
        Ok(())
    }

    async fn raise_start(&self, hosted: &Rc<Hosted>, start: Offset) -> Step {
        if self.leads(hosted).is_none() || start.get() <= hosted.log_start() {
            return Ok(());
        }
        let raised = self.hub.partitions.raise_start(hosted, start).await;
        raised.map_err(|why| Trouble::Local(format!("cannot write the log start offset: {why}")))
    }

    /// Applies the topic's retention. The start moves first, so that no reader is sent to a segment that is being deleted.
    pub(super) async fn expire(&self, hosted: &Rc<Hosted>) -> Step {
        let Some(epoch) = self.leads(hosted) else {
            return Ok(());
        };
        let retained_start = || {
            let state = hosted.state.borrow();
            let catalog = self.remote.catalog();
            let now = clock::for_expiry(state.log().config().retention_ms.unwrap_or(0));
            let retained = |_| rules::retained_start(catalog.of(hosted.id), state.log(), now.wall);
            state.log().tier().map_or(Offset::ZERO, retained)
        };
        let unneeded = |remote: &RemoteLog| {
            if self.leads(hosted) != Some(epoch) {
                return Vec::new();
            }
            let discards_all = hosted.topic.borrow().discards_remote_segments();
            rules::deletable(remote, hosted.state.borrow().log(), epoch, discards_all)
        };
        let has_unneeded = !unneeded(self.remote.catalog().of(hosted.id)).is_empty();
        if has_unneeded || retained_start().get() > hosted.log_start() {
            // A deposed leader may have outdated settings.
            self.prove_leadership(hosted, epoch).await?;
            self.raise_start(hosted, retained_start()).await?;
            self.delete_as_owner(hosted.id, unneeded).await?;
        }
        self.check_still_tiered(hosted)
    }

    /// Reports the segments of a topic that has lost its setting, as after a restore of the metadata log.
    fn check_still_tiered(&self, hosted: &Hosted) -> Step {
        let topic = hosted.topic.borrow();
        let bytes = self.remote.catalog().of(hosted.id).bytes();
        if bytes == 0 || topic.is_tiered() || topic.discards_remote_segments() {
            return Ok(());
        }
        Err(Trouble::Local(format!(
            "the topic is not tiered, but the partition has {bytes} bytes in remote storage, which are kept. To serve them again, set \
             remote.storage.enable=true together with the retention that the topic had. To delete them, set \
             remote.log.delete.on.disable=true"
        )))
    }

    /// Deletes segments until `next` names none, unless the data directory is a clone.
    pub(super) async fn delete_as_owner(
        &self,
        partition: TopicPartition,
        next: impl Fn(&RemoteLog) -> Vec<Condemned>,
    ) -> Step {
        let next = || next(self.remote.catalog().of(partition));
        if next().is_empty() {
            return Ok(());
        }
        self.check_store().await?;
        self.check_owner()?;
        while !next().is_empty() && !self.hub.draining.get() {
            let _turn = turn(&self.chores).await;
            let copy = next().into_iter().find(|it| it.1 == State::Copied);
            match copy {
                Some((copy, _)) => self.check_store_has(&copy).await?,
                None => self.check_store().await?,
            }
            let condemned = next();
            let fresh = condemned.iter().filter(|it| it.1 != State::Deleting);
            self.record(
                &Vec::from_iter(fresh.map(|it| it.0.clone())),
                State::Deleting,
            )
            .await?;
            let segments = Vec::from_iter(condemned.into_iter().map(|it| it.0));
            let delete = |reply| self.remote.node.store.delete(segments.clone(), reply);
            let results = self.remote.errands.run(delete).await;
            // A directory that was unmounted meanwhile has only seemed to lack the objects.
            self.check_store().await?;
            let gone = segments.into_iter().zip(&results).filter(|it| it.1.is_ok());
            let gone = Vec::from_iter(gone.map(|it| it.0));
            self.record(&gone, State::Deleted).await?;
            if let Some(first) = gone.first() {
                tracing::info!(
                    target: "ringlog::remote", partition = format!("{}-{}", first.topic, partition.partition),
                    segments = gone.len(), "deleted segments in remote storage"
                );
                if self
                    .remote
                    .catalog()
                    .of(partition)
                    .state(first.id)
                    .is_some()
                {
                    return Err(Trouble::lost_record());
                }
            }
            results.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }
}
