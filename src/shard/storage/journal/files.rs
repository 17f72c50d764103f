//! The files of a journal. Each one is free, takes entries, or waits for its checkpoint.
//!
//! A file is filled with zeros once, and then used in laps. A durable write to blocks that exist changes nothing that the file
//! system has to commit, so it costs the disk a single operation.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use super::contention::Contention;
use super::{Journal, space};
use crate::base::{MonoMs, Offset, TopicPartition};
use crate::io::chunk::ChunkPool;
use crate::io::disk::DiskRing;
use crate::io::segment_file::SegmentFile;
use crate::io::volume::volume_of;
use crate::io::{blocking, clock, files, random};
use crate::limits::{
    CONTENDED_WAIT_MS_MAX, JOURNAL_AGE_MS_MAX, JOURNAL_BLOCK_BYTES_MAX, JOURNAL_FILE_BYTES,
    JOURNAL_FILLS_MAX, JOURNAL_FREE_BYTES_MIN, JOURNAL_RETRY_MS, PAGE_BYTES,
};
use crate::log::files::{FRESH_SUFFIX, JOURNAL_SUFFIX};
use crate::log::journal::{Lap, head};
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;

#[derive(Default)]
pub(super) struct Files {
    pub free: Vec<Free>,
    /// The files with entries, oldest first. Only the last one may be open.
    pub used: VecDeque<Used>,
    /// The number of files that were created.
    pub created: usize,
    pub is_growing: bool,
    /// True while a free file is being erased. It is not in the list then.
    pub is_erasing: bool,
    /// The number of laps that have begun.
    laps: u64,
}

/// A file whose first page names a lap without blocks.
#[derive(Clone)]
pub(super) struct Free {
    pub file: Arc<SegmentFile>,
    pub lap: Lap,
    pub residue: Option<Residue>,
}

pub(super) struct Used {
    pub file: Arc<SegmentFile>,
    pub lap: Lap,
    /// The number of earlier laps of the journal.
    pub number: u64,
    pub began: MonoMs,
    /// The position of the next block.
    pub end: u32,
    pub durable_end: u32,
    pub residue: Option<Residue>,
    pub state: State,
    /// The partitions with entries.
    pub members: BTreeMap<TopicPartition, Member>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum State {
    Open,
    /// It waits for its checkpoint.
    Closed,
    /// Its checkpoint has failed. It is tried again from time to time, and otherwise left to the next start.
    Kept,
}

#[derive(Clone)]
pub(super) struct Member {
    pub hosted: Weak<Hosted>,
    /// The end of its last entry, once the file is closed.
    pub up_to: Offset,
}

/// The blocks that earlier laps have left in a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Residue {
    pub end: u32,
    /// None of them was written before this time.
    pub since: MonoMs,
    /// The time of the file's last checkpoint.
    pub freed: MonoMs,
}

impl Residue {
    /// The residue after a lap, and the part of the earlier residue that has to be erased right away.
    pub(super) fn after(
        earlier: Option<Residue>,
        began: MonoMs,
        end: u32,
        freed: MonoMs,
    ) -> (Residue, Range<u32>) {
        let own = Residue {
            end,
            since: began,
            freed,
        };
        match earlier.filter(|it| it.end > end) {
            Some(old) if old.since.plus_ms(JOURNAL_AGE_MS_MAX) <= freed => (own, end..old.end),
            Some(old) => (Residue { freed, ..old }, end..end),
            None => (own, end..end),
        }
    }
}

impl Files {
    pub(super) fn open(&mut self) -> Option<&mut Used> {
        self.used.back_mut().filter(|it| it.state == State::Open)
    }

    /// Counts one more fill, or returns false if there are too many. The next small append then asks again. Journals that are in use
    /// or have many writers are exempt, because a delay would stall their appends.
    fn begin_fill(&self, fills: &AtomicUsize, contention: Contention) -> bool {
        let is_urgent = self.created > 0 || matches!(contention, Contention::ManyWriters { .. });
        let one_more = |it| (it < JOURNAL_FILLS_MAX || is_urgent).then_some(it + 1);
        fills.fetch_update(Relaxed, Relaxed, one_more).is_ok()
    }

    /// How long entries without room may wait, after `waited_ms` without a block. They do not wait for checkpoints here, because
    /// a checkpoint can depend on them. A journal needs two files to work without a pause.
    pub(super) fn creation_wait_ms(&self, contention: Contention, waited_ms: u64) -> Option<u64> {
        let Contention::ManyWriters { wait_ms } = contention else {
            return None;
        };
        let left_ms = CONTENDED_WAIT_MS_MAX.saturating_sub(waited_ms);
        (self.is_growing && self.created < 2 && left_ms > 0).then(|| wait_ms.min(left_ms))
    }

    /// Opens a free file. False if there is none.
    pub(super) fn begin_lap(&mut self) -> bool {
        let Some(Free { file, lap, residue }) = self.free.pop() else {
            return false;
        };
        self.used.push_back(Used {
            file,
            lap,
            number: self.laps,
            began: clock::now().mono,
            end: PAGE_BYTES as u32,
            durable_end: PAGE_BYTES as u32,
            residue,
            state: State::Open,
            members: BTreeMap::new(),
        });
        self.laps += 1;
        true
    }

    /// The number of the last lap with an entry of a partition.
    pub(super) fn last_lap_with(&self, id: TopicPartition) -> Option<u64> {
        let last = self.used.iter().rfind(|it| it.members.contains_key(&id));
        last.map(|it| it.number)
    }

    /// True while one of these laps has not had its checkpoint.
    pub(super) fn is_ending_laps_below(&self, number: u64) -> bool {
        let mut below = self.used.iter().filter(|it| it.number < number);
        below.any(|it| it.state != State::Kept)
    }

    pub(super) fn is_closed(&self) -> bool {
        let is_busy = self.is_growing || self.is_erasing;
        self.free.is_empty() && !is_busy && !self.is_ending_laps_below(u64::MAX)
    }
}

impl Journal {
    /// Starts to create another file, if none is free and the journal may have more.
    pub(super) fn grow(self: &Rc<Self>, storage: &Storage) {
        let mut files = self.files.borrow_mut();
        let is_needed = files.free.is_empty() && !files.is_growing && !self.is_ending.get();
        if !is_needed
            || files.created == self.files_max
            || clock::now().mono < self.next_growth.get()
        {
            return;
        }
        if !files.begin_fill(&self.log_dir.journal_folder.fills, storage.contention(self)) {
            return;
        }
        files.is_growing = true;
        let name = format!("{}-{}{JOURNAL_SUFFIX}", self.shard, files.created);
        drop(files); // The task may run at once.
        let (journal, pool) = (self.clone(), storage.pool.clone());
        spawn(async move {
            let created = create(&journal, name, &pool).await;
            journal.log_dir.journal_folder.fills.fetch_sub(1, Relaxed);
            let mut files = journal.files.borrow_mut();
            files.is_growing = false;
            match created {
                Ok(free) => {
                    files.free.push(free);
                    files.created += 1;
                    let folder = &journal.log_dir.journal_folder;
                    folder.bytes.fetch_add(JOURNAL_FILE_BYTES.into(), Relaxed);
                    if !journal.is_ending.get() {
                        journal.free_bytes_min.set(JOURNAL_FREE_BYTES_MIN);
                    }
                }
                Err(error) => journal.postpone_growth(&error),
            }
            journal.checkpoint_bell.ring();
            journal.progress.notify();
        });
    }

    fn postpone_growth(&self, error: &io::Error) {
        let next = clock::now().mono.plus_ms(JOURNAL_RETRY_MS);
        if self.next_growth.replace(next) == MonoMs::default() {
            tracing::info!(
                directory = %self.log_dir.path.display(), %error,
                "cannot create a file for the journal: small appends are slower until a later attempt succeeds"
            );
        }
    }
}

/// Creates a file. It gets its name when it is complete, so a replay can trust its first page.
async fn create(journal: &Journal, name: String, pool: &Arc<ChunkPool>) -> io::Result<Free> {
    let (place, log_dir) = (journal.log_dir.clone(), journal.log_dir.clone());
    let free_bytes_min = journal.free_bytes_min.get();
    let (path, fresh) = blocking::run(move || {
        let volume = volume_of(&place.path)?;
        space::note_volume(&place, volume);
        if volume.usable_bytes < free_bytes_min {
            let why = format!("less than {} MiB are free", free_bytes_min >> 20);
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        let folder = place.journal_folder.create()?;
        Ok((folder.join(&name), folder.join(name + FRESH_SUFFIX)))
    })
    .await?;
    let filled = fill(&fresh, pool).await;
    blocking::run(move || {
        let placed = filled.and_then(|lap| {
            files::rename(&fresh, &path)?;
            let file = Arc::new(SegmentFile::open_for_append(&path)?);
            log_dir.journal_folder.add(&path)?;
            Ok(Free {
                file,
                lap,
                residue: None,
            })
        });
        // A replay removes what is left.
        placed.inspect_err(|_| {
            let _ = files::remove_file(&fresh);
            let _ = log_dir.journal_folder.remove(&path);
        })
    })
    .await
}

async fn fill(path: &Path, pool: &Arc<ChunkPool>) -> io::Result<Lap> {
    let path = path.to_owned();
    let file = blocking::run(move || {
        let file = SegmentFile::create(&path)?;
        file.allocate(0, JOURNAL_FILE_BYTES.into())?;
        Ok(Arc::new(file))
    });
    let (file, disk) = (file.await?, DiskRing::new(1));
    let step = JOURNAL_BLOCK_BYTES_MAX.min(JOURNAL_FILE_BYTES) as usize;
    let zeros = pool.pages_of(&vec![0; step]);
    for position in (0..JOURNAL_FILE_BYTES.into()).step_by(step) {
        disk.submit_write(&file, zeros.clone(), position);
        disk.completion().await?;
    }
    disk.submit_fdatasync(&file);
    disk.completion().await?;
    renew(&disk, &file, pool).await
}

/// Begins a new lap in a file, durably. Its entries then no longer count.
pub(super) async fn renew(
    disk: &DiskRing,
    file: &Arc<SegmentFile>,
    pool: &Arc<ChunkPool>,
) -> io::Result<Lap> {
    let lap = Lap(u64::from_be_bytes(random::bytes()));
    let head = head(lap, JOURNAL_FILE_BYTES);
    disk.submit_durable_write(file, pool.pages_of(&head), 0);
    disk.completion().await.map(|()| lap)
}

#[test]
fn only_an_unused_journal_with_few_writers_waits_for_the_fills_of_others() {
    let (fills, mut files) = (AtomicUsize::new(0), Files::default());
    let begun = (0..32)
        .filter(|_| files.begin_fill(&fills, Contention::None))
        .count();
    assert_eq!(begun, JOURNAL_FILLS_MAX);
    assert!(files.begin_fill(&fills, Contention::ManyWriters { wait_ms: 1 }));
    files.created = 1;
    assert!(files.begin_fill(&fills, Contention::None));
    assert_eq!(fills.into_inner(), JOURNAL_FILLS_MAX + 2);
}

#[test]
fn many_writers_wait_for_the_first_two_files_for_a_limited_time() {
    let (many, mut files) = (Contention::ManyWriters { wait_ms: 2_000 }, Files::default());
    assert_eq!(files.creation_wait_ms(many, 0), None);
    files.is_growing = true;
    let waits = [0, 2_000, 3_000].map(|waited_ms| files.creation_wait_ms(many, waited_ms));
    assert_eq!(waits, [Some(2_000), Some(1_000), None]);
    assert_eq!(files.creation_wait_ms(Contention::FewWriters, 0), None);
    files.created = 2;
    assert_eq!(files.creation_wait_ms(many, 0), None);
}

#[test]
fn what_shorter_laps_leave_is_erased_once_it_is_old() {
    let (first, overdue) = Residue::after(None, MonoMs(0), 900, MonoMs(10));
    assert!(first.end == 900 && overdue.is_empty());
    let (second, overdue) = Residue::after(Some(first), MonoMs(10), 500, MonoMs(20));
    assert!((second.end, second.since) == (900, MonoMs(0)) && overdue.is_empty());
    let late = MonoMs(0).plus_ms(JOURNAL_AGE_MS_MAX);
    let (third, overdue) = Residue::after(Some(second), MonoMs(20), 300, late);
    assert_eq!(
        (third.end, third.since, overdue),
        (300, MonoMs(20), 300..900)
    );
    let (longer, overdue) = Residue::after(Some(second), MonoMs(20), 950, late);
    assert!((longer.end, longer.since) == (950, MonoMs(20)) && overdue.is_empty());
}
