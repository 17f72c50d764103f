//! Copies a leader's segments to remote storage, and checks the copies that other brokers have made.

use std::rc::Rc;
use std::sync::Arc;

use super::state::{Step, Tiering, Trouble, turn};
use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::io::blocking;
use crate::io::direct_read::DirectFile;
use crate::limits::REMOTE_SEGMENTS_KEPT_MIN;
use crate::log::Segment;
use crate::log::files::FileKind;
use crate::node::ids::fresh_id;
use crate::quota::limit::Limit;
use crate::shard::hosted::{Hosted, retention_time};
use crate::shard::storage::Storage;
use crate::shard::storage::open_files::segment_path;
use crate::shard::storage::producers::snapshot_after;
use crate::store::Failure;
use crate::tier::event::State;
use crate::tier::keys::custom_fields;
use crate::tier::packer::Sources;
use crate::tier::rules;
use crate::tier::segment::{Lineage, RemoteSegment, SegmentId};

impl Tiering {
    /// Moves the end of the copied records over the copies that the catalog has. Each is looked at in the store first: another
    /// broker may have another bucket, or a directory of its own.
    pub(super) async fn verify_copies(&self, hosted: &Rc<Hosted>) -> Step {
        self.set_copied_end(hosted, Offset::ZERO);
        while let Some(segment) = self.next_to_verify(hosted) {
            let _turn = turn(&self.chores).await;
            let store = &self.remote.node.store;
            let verify = |reply| store.verify(segment.clone(), reply);
            self.remote.errands.run(verify).await?;
            // A truncation may have come in between.
            if self
                .next_to_verify(hosted)
                .is_some_and(|it| it.id == segment.id)
            {
                self.set_copied_end(hosted, segment.end);
            }
        }
        Ok(())
    }

    fn next_to_verify(&self, hosted: &Hosted) -> Option<Arc<RemoteSegment>> {
        let state = hosted.state.borrow();
        let (log, from) = (state.log(), state.log().copied_end());
        let is_due =
            log.tier().is_some() && state.unavailable().is_none() && from < state.sealed_end();
        let catalog = is_due.then(|| self.remote.catalog())?;
        catalog.of(hosted.id).find_whole(Lineage::of(log), from)
    }

    /// Raises that end to a verified one. It also falls to what the catalog has now: a leader may have deleted the copies.
    fn set_copied_end(&self, hosted: &Rc<Hosted>, verified: Offset) {
        let (before, end) = {
            let (state, catalog) = (hosted.state.borrow(), self.remote.catalog());
            let (log, remote) = (state.log(), catalog.of(hosted.id));
            // Only the first call of a round looks at all copies.
            let from = if verified == Offset::ZERO {
                log.local_start()
            } else {
                log.copied_end()
            };
            let end = verified.max(log.copied_end());
            (
                log.copied_end(),
                remote.covered_end(Lineage::of(log), from, end).min(end),
            )
        };
        if end != before {
            self.hub
                .partitions
                .storage
                .change(hosted, |state, effects| {
                    state.set_copied_end(end);
                    state.retention(retention_time(state), effects);
                });
        }
    }

    /// Fails if the store has lost the copies whose local segments are gone. It is then likely to lose the next one, too.
    async fn check_earlier_copies(&self, hosted: &Hosted) -> Step {
        self.check_store().await?;
        let samples = {
            let state = hosted.state.borrow();
            let catalog = self.remote.catalog();
            let log = state.log();
            let offsets = [log.first_base().plus(-1), log.log_start_offset()].into_iter();
            let remote = offsets.filter(|it| log.is_remote(*it));
            let places = remote.filter_map(|it| catalog.of(hosted.id).find(Lineage::of(log), it));
            Vec::from_iter(places.map(|it| it.segment))
        };
        let Some(start) = samples.first().map(|it| it.start) else {
            return Ok(());
        };
        if self.has_any(samples).await? {
            return Ok(());
        }
        Err(Trouble::Local(format!(
            "remote storage is missing the segment at offset {start} and other copied segments: mount it, or correct its location. If \
             they are lost, trim the topic"
        )))
    }

    fn next_to_copy(&self, hosted: &Hosted) -> Option<(Segment, Offset)> {
        self.leads(hosted)?;
        let state = hosted.state.borrow();
        let stable_end = state.sealed_end().min(state.last_stable_offset());
        rules::next_copy(state.log(), stable_end, self.hub.now().wall)
    }

    /// Every broker holds the list of remote segments in memory, and only the leaders can keep it from growing.
    fn check_segment_limit(&self, hosted: &Hosted) -> Step {
        // Retention frees only finished copies of this log, so no others may use up its guaranteed ones.
        let own = {
            let (state, catalog) = (hosted.state.borrow(), self.remote.catalog());
            let log = Lineage::of(state.log());
            let copies = catalog
                .of(hosted.id)
                .reaching(log.start)
                .filter(|it| it.belongs_to(log));
            copies.take(REMOTE_SEGMENTS_KEPT_MIN).count()
        };
        let is_repeated =
            hosted.remote.has_lost_copy.get() || hosted.remote.failed_upload.get().is_some();
        let is_exempt = own < REMOTE_SEGMENTS_KEPT_MIN || is_repeated;
        match self.hub.partitions.remote_segment_budget() {
            Some((count, max)) if count >= max && !is_exempt => {
                self.hub
                    .refusals
                    .count(Limit::RemoteSegments, hosted.name());
                Err(Trouble::TooManySegments { count, max })
            }
            _ => Ok(()),
        }
    }

    /// Copies the next segment. False if none is due.
    pub(super) async fn copy_one(&self, hosted: &Rc<Hosted>) -> Step<bool> {
        if self.next_to_copy(hosted).is_none() {
            return Ok(false);
        }
        self.check_segment_limit(hosted)?;
        self.check_earlier_copies(hosted).await?;
        let _turn = turn(&self.copies).await;
        // Thousands of partitions may have waited for their turn.
        self.check_segment_limit(hosted)?;
        let (Some(epoch), Some((local, end))) = (self.leads(hosted), self.next_to_copy(hosted))
        else {
            return Ok(false);
        };
        let Some((file, mut sources)) = self.open(hosted, local, end).await? else {
            return Ok(true);
        };
        let (ledger, fingerprint) = (self.ledger_of(hosted.id)?, sources.fingerprint(epoch));
        match self.failed_upload(hosted, fingerprint) {
            Some(segment) => sources.segment = segment,
            // The record comes first, so that no object exists which nobody knows of.
            None => {
                let begun = std::slice::from_ref(&sources.segment);
                self.record_in(ledger, begun, State::Copying).await?;
            }
        }
        let mut segment = sources.segment.clone();
        let copy = |reply| self.remote.node.store.copy(file, sources, reply);
        let copied = self.remote.errands.run(copy).await;
        if let Err(Failure::Source(_)) = copied {
            let storage = &self.hub.partitions.storage;
            storage.suspect(hosted, local.base_offset, local.size_bytes.into());
        }
        let copied = if has(Defect::FailedCopiesCount) {
            copied.or(Ok(0))
        } else {
            copied
        };
        // A directory may have been unmounted during the copy.
        let copied = match copied {
            Ok(bytes) => self.check_store().await.map(|()| bytes),
            Err(failure) => Err(failure.into()),
        };
        let failed = copied.is_err().then_some((segment.id, fingerprint));
        hosted.remote.failed_upload.set(failed);
        let stored_bytes = copied?;
        // The next leader copies these records again, and deletes this attempt.
        if self.leads(hosted) != Some(epoch) {
            return self.abandon(segment).await.map(|()| false);
        }
        if let Some(settings) = self.hub.config().remote() {
            Arc::make_mut(&mut segment).custom = custom_fields(&segment, settings, stored_bytes);
        }
        self.record_in(ledger, std::slice::from_ref(&segment), State::Copied)
            .await?;
        if self.remote.catalog().of(hosted.id).state(segment.id) != Some(State::Copied) {
            return self.abandon(segment).await.map(|()| false);
        }
        self.hub
            .metrics
            .remote
            .copied_bytes
            .add(local.size_bytes.into());
        tracing::info!(
            target: "ringlog::remote", partition = %hosted.name(), segment = %segment.start, bytes = segment.size_bytes,
            "copied a segment to remote storage"
        );
        self.set_copied_end(hosted, end);
        Ok(hosted.state.borrow().log().copied_end() >= end)
    }

    /// The failed upload of the same bytes. Repeating it adds no record, so an outage of the store cannot fill the index, and its late
    /// requests do no harm.
    fn failed_upload(&self, hosted: &Hosted, fingerprint: u64) -> Option<Arc<RemoteSegment>> {
        let failed = hosted.remote.failed_upload.get();
        let (id, _) = failed.filter(|it| it.1 == fingerprint)?;
        let catalog = self.remote.catalog();
        let (segment, state) = catalog.of(hosted.id).get(id)?;
        (state == State::Copying).then(|| segment.clone())
    }

    /// Deletes the objects of a copy that will not count. Its record may be gone already, so nobody else would.
    async fn abandon(&self, segment: Arc<RemoteSegment>) -> Step {
        let delete = |reply| self.remote.node.store.delete(vec![segment], reply);
        let results = self.remote.errands.run(delete).await;
        Ok(results.into_iter().collect::<Result<(), _>>()?)
    }

    /// Gathers all that a copy needs. `None` if the log has changed meanwhile.
    async fn open(
        &self,
        hosted: &Hosted,
        local: Segment,
        end: Offset,
    ) -> Step<Option<(DirectFile, Sources)>> {
        let base = local.base_offset;
        if local.size_bytes == 0 || hosted.damages.get().iter().any(|it| it.segment == base) {
            return Err(Trouble::Local(format!(
                "the segment at offset {base} is damaged: repair it, or delete the records before offset {end}"
            )));
        }
        let changes = hosted.changes();
        let remote_snapshot = self.remote.correct_aborts(hosted).await?;
        let dating = hosted.state.borrow().log().dating_for_copy(&local, end);
        let max_timestamp = match dating {
            Some(dating) => Storage::dated(hosted, dating)
                .await
                .map(|it| it.time_of(&local)),
            None => Some(local.largest_timestamp()),
        };
        let is_there = hosted
            .state
            .borrow()
            .log()
            .segments()
            .any(|it| *it == local);
        let Some(max_timestamp) = max_timestamp.filter(|_| is_there) else {
            return Ok(None);
        };
        let directory = hosted.directory().to_owned();
        let starts_remotely = hosted.state.borrow().log().first_base().get() > hosted.log_start();
        let opened = blocking::read(move || {
            let file = DirectFile::open(&segment_path(&directory, base, FileKind::Log))?;
            Ok((
                file,
                snapshot_after(&directory, &local, end, remote_snapshot, starts_remotely)?,
            ))
        });
        let opened = opened.await;
        let lookup = hosted.state.borrow().look_up_aborts_in(base);
        let aborted = hosted.complete_lookup(lookup).await;
        if hosted.changes() != changes
            || hosted.check_directory().is_err()
            || end.get() <= hosted.log_start()
        {
            return Ok(None);
        }
        let (file, producers) = opened.map_err(|why| Failure::Source(why.to_string()))?;
        let Some(aborted) = aborted.map_err(|why| Failure::Source(why.to_string()))? else {
            return Ok(None);
        };
        let state = hosted.state.borrow();
        let mut history = state.log().epochs().clone();
        history.truncate_from_end(end);
        let mut epochs = history.clone();
        epochs.truncate_from_start(base);
        if epochs
            .epoch_for(base.max(state.log().log_start_offset()))
            .is_none()
        {
            let why = format!("the segment at offset {base} has records without a leader epoch");
            return Err(Trouble::Local(why));
        }
        let segment = Arc::new(RemoteSegment {
            id: SegmentId(fresh_id()),
            topic: hosted.topic.borrow().name.clone(),
            partition: hosted.id,
            start: base,
            end,
            max_timestamp,
            broker: self.hub.config().node_id,
            begun: self.hub.now().wall,
            epochs,
            size_bytes: local.size_bytes,
            has_no_aborts: aborted.is_empty(),
            custom: None,
        });
        let sources = Sources {
            segment,
            producers,
            history,
            aborted,
        };
        Ok(Some((file, sources)))
    }
}
