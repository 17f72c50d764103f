//! Has the segments take over the records of a journal, and frees its files.
//!
//! A checkpoint writes and syncs the segments of all partitions in the oldest file. That also covers their entries in later files,
//! which then become free without another sync. Acknowledgements wait for this only if the journal is full.

use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::Journal;
use super::erasure::erase;
use super::files::{Files, Free, Member, Residue, State, Used, renew};
use super::stagger::DiskShare;
use crate::base::MonoMs;
use crate::base::defects::{Defect, has};
use crate::io::disk::DiskRing;
use crate::io::files::is_shortage;
use crate::io::segment_file::SegmentFile;
use crate::io::{blocking, clock};
use crate::limits::{
    CHECKPOINT_BYTES_PER_PARTITION, CHECKPOINT_PARTITIONS_AT_ONCE, CHECKPOINT_PARTITIONS_IN_HASTE,
    JOURNAL_AGE_MS_MAX, JOURNAL_FILE_BYTES, JOURNAL_WRITE_BACK_MS,
};
use crate::partition::Partition;
use crate::shard::calls::oneshot::join_all;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;

/// What a partition still needs of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Nothing,
    /// Its segment has to be synced first.
    Sync,
    /// Its files cannot be created for now, or the disk is too full to write its segment. Checkpoints go on without it.
    Space,
    /// It cannot write its segment any more, so only the next start can save the records.
    Replay,
}

impl Member {
    fn need(&self) -> Need {
        let Some(hosted) = self.hosted.upgrade() else {
            return Need::Nothing;
        };
        let state = hosted.state.borrow();
        let writes = state.writes();
        let safe = match has(Defect::CheckpointIsNotSynced) {
            true => writes.written_offset(),
            false => writes.synced_offset(),
        };
        // A partition that has left a failed disk may have been truncated since.
        if self.up_to.min(writes.journaled_offset()) <= safe {
            return Need::Nothing;
        }
        let is_lost = writes.is_poisoned() && !has(Defect::FailedPartitionsFreeTheJournal);
        match state.unavailable() {
            None if writes.is_ahead_of_files() && writes.is_out_of_space() => Need::Space,
            None if writes.is_write_stalled() => Need::Space,
            None => Need::Sync,
            Some(_) if is_lost && hosted.check_directory().is_ok() => Need::Replay,
            Some(_) if !writes.is_poisoned() && !state.is_still() => Need::Sync,
            Some(_) if writes.is_write_stalled() && hosted.check_directory().is_ok() => Need::Space,
            Some(_) if hosted.is_stray.get() && !writes.is_poisoned() => Need::Space,
            Some(_) => Need::Nothing, // It is deleted.
        }
    }
}

impl Used {
    /// True if a later checkpoint may free this kept file: a partition lacks space or its files, or has got them meanwhile. A journal that
    /// is ending may also have failed to remove it.
    pub(super) fn may_become_free(&self, is_ending: bool) -> bool {
        let has = |need| self.members.values().any(|it| it.need() == need);
        !has(Need::Replay) && (!is_ending || has(Need::Space) || has(Need::Sync))
    }
}

impl Files {
    /// The partitions in one step of a checkpoint that must not yield to other shards. A journal that cannot grow runs out of room
    /// with fewer than `files_max` files.
    fn urgent_step(&self, files_max: usize, is_awaited: bool) -> Option<usize> {
        if 4 * self.used.len() >= 3 * files_max {
            return Some(CHECKPOINT_PARTITIONS_IN_HASTE);
        }
        let has_room = !self.free.is_empty() || self.used.iter().any(|it| it.state == State::Open);
        (is_awaited || !has_room).then_some(CHECKPOINT_PARTITIONS_AT_ONCE)
    }
}

impl Journal {
    pub(super) async fn run_checkpoints(self: Rc<Self>, storage: Rc<Storage>) {
        let disk = DiskRing::new(1);
        let mut write_back = None;
        loop {
            let left = write_back.map(|at: MonoMs| at.0.saturating_sub(clock::mono().0));
            self.checkpoint_bell
                .rung_within(left.map(Duration::from_millis))
                .await;
            if write_back.take_if(|at| *at <= clock::mono()).is_some() {
                self.write_back(&storage, &disk).await;
                self.erase_free(&storage, &disk).await;
                self.end_old_laps();
            }
            self.run_due(&storage, &disk).await;
            if self.is_ending.get() {
                self.remove_free().await;
                self.resume_if_empty();
            }
            if write_back.is_none() && self.files.borrow().has_records() {
                write_back = Some(clock::mono().plus_ms(JOURNAL_WRITE_BACK_MS));
            }
        }
    }

    async fn run_due(&self, storage: &Rc<Storage>, disk: &DiskRing) {
        while let Some(number) = self.next_checkpoint() {
            self.checkpoint(storage, disk, number).await;
            self.progress.notify();
        }
    }

    /// Writes all records that only the journal has.
    async fn write_back(&self, storage: &Rc<Storage>, disk: &DiskRing) {
        let mut all: Vec<Rc<Hosted>> = {
            let files = self.files.borrow();
            let members = files.used.iter().flat_map(|used| used.members.values());
            members.filter_map(|it| it.hosted.upgrade()).collect()
        };
        all.retain(|hosted| hosted.state.borrow().has_deferred());
        all.sort_by_key(|hosted| hosted.id);
        all.dedup_by_key(|hosted| hosted.id);
        let mut left = all.iter();
        while left.len() > 0 {
            self.run_due(storage, disk).await; // They are more urgent.
            let share = self.disk_share();
            let step = left.by_ref().take(share.partitions);
            let writes = step.map(|it| storage.write_journaled(it));
            // A partition that fails reports that itself.
            join_all(writes).await;
        }
    }

    fn disk_share(&self) -> DiskShare<'_> {
        DiskShare::take(&self.log_dir.journal_folder.segment_writers, self.shards)
    }

    /// An idle broker should not depend on its journal for ever. A suspended journal retries the checkpoints of all its files.
    fn end_old_laps(&self) {
        if self.is_suspended.get() {
            return self.end_laps_below(u64::MAX);
        }
        let now = clock::mono();
        let is_old = |used: &&Used| used.began.plus_ms(JOURNAL_AGE_MS_MAX) <= now;
        let last = self
            .files
            .borrow()
            .used
            .iter()
            .rfind(is_old)
            .map(|it| it.number);
        if let Some(last) = last {
            self.end_laps_below(last + 1);
        }
    }

    /// The number of the lap that has to end next.
    pub(super) fn next_checkpoint(&self) -> Option<u64> {
        let files = self.files.borrow();
        let oldest = files.used.iter().find(|it| it.state == State::Closed)?;
        let is_full = |used: &&Used| used.state != State::Open;
        let full = files.used.iter().filter(is_full).count();
        let bytes = full as u64 * u64::from(JOURNAL_FILE_BYTES);
        let is_due = oldest.number < self.must_end_below.get()
            || 2 * full >= self.files_max
            || full == files.used.len() && files.free.is_empty() && !files.is_growing
            || bytes >= oldest.members.len() as u64 * CHECKPOINT_BYTES_PER_PARTITION
            || oldest.members.values().all(|it| it.need() != Need::Sync);
        is_due.then_some(oldest.number)
    }

    async fn checkpoint(&self, storage: &Rc<Storage>, disk: &DiskRing, number: u64) {
        let place = || {
            let files = self.files.borrow();
            let at = files.used.iter().position(|it| it.number == number);
            at.expect("only a checkpoint ends a lap")
        };
        let (file, members, residue) = {
            let used = &self.files.borrow().used[place()];
            let members: Vec<_> = used.members.values().cloned().collect();
            let residue = Residue::after(used.residue, used.began, used.end, clock::mono());
            (used.file.clone(), members, residue)
        };
        self.sync_segments(storage, number, &members).await;
        let is_needed = members.iter().any(|it| it.need() != Need::Nothing);
        let freed = match is_needed {
            true => None,
            false => self.free(storage, disk, file, residue).await.ok(),
        };
        let at = place();
        let mut files = self.files.borrow_mut();
        match freed {
            Some(free) => {
                files.used.remove(at);
                files.free.extend(free);
            }
            None => files.used[at].state = State::Kept,
        }
    }

    /// Syncs the segments of the partitions of a lap, a few at a time.
    async fn sync_segments(&self, storage: &Rc<Storage>, number: u64, members: &[Member]) {
        let mut unsynced = members.iter().filter(|it| it.need() == Need::Sync);
        loop {
            let share = self.disk_share();
            let is_awaited = number < self.must_end_below.get();
            let urgent = self.files.borrow().urgent_step(self.files_max, is_awaited);
            let at_once = urgent.unwrap_or(share.partitions);
            let step = unsynced.by_ref().take(at_once);
            let step: Vec<_> = step
                .filter_map(|it| Some((it, it.hosted.upgrade()?)))
                .collect();
            if step.is_empty() {
                return;
            }
            for (_, hosted) in &step {
                storage.change(hosted, Partition::sync_journaled);
            }
            for (member, hosted) in &step {
                hosted.progress.until(|| member.need() != Need::Sync).await;
            }
        }
    }

    /// Voids the entries of a file. Returns it, unless it was removed for that.
    async fn free(
        &self,
        storage: &Storage,
        disk: &DiskRing,
        file: Arc<SegmentFile>,
        (residue, overdue): (Residue, Range<u32>),
    ) -> io::Result<Option<Free>> {
        if !self.is_ending.get() {
            let (renewed, residue) = (renew(disk, &file, &storage.pool).await, Some(residue));
            let renewed = match renewed {
                Ok(lap) => erase(disk, &file, &storage.pool, overdue, || true)
                    .await
                    .map(|_| lap),
                failed => failed,
            };
            match renewed {
                Ok(lap) => return Ok(Some(Free { file, lap, residue })),
                Err(error) => self.fail(&error),
            }
        }
        self.remove(file).await.map(|()| None)
    }

    async fn remove_free(&self) {
        loop {
            let Some(free) = self.files.borrow().free.first().cloned() else {
                return self.progress.notify();
            };
            // A file that stays has no entries, and the next start removes it.
            let _ = self.remove(free.file).await;
            self.files.borrow_mut().free.remove(0);
        }
    }

    async fn remove(&self, file: Arc<SegmentFile>) -> io::Result<()> {
        let log_dir = self.log_dir.clone();
        let removed = blocking::run(move || log_dir.journal_folder.remove(file.path())).await;
        let folder = &self.log_dir.journal_folder;
        match &removed {
            Ok(()) => _ = folder.bytes.fetch_sub(JOURNAL_FILE_BYTES.into(), Relaxed),
            Err(error) if is_shortage(error) => {}
            Err(_) => self.is_suspended.set(false),
        }
        removed
    }
}

#[test]
fn a_journal_without_room_does_not_yield_to_other_shards() {
    let step = Files::default().urgent_step(8, false);
    assert_eq!(step, Some(CHECKPOINT_PARTITIONS_AT_ONCE));
}
