//! Writes the blocks of a journal, one at a time. A block has the entries of all partitions that wait at its start.

use std::io;
use std::ops::Deref;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_lite::future::or;

use super::Journal;
use super::files::{Member, State, Used};
use super::pace::{Pace, Round, has_lingered};
use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::io::alarm::Alarm;
use crate::io::chunk::ChunkSlice;
use crate::io::clock::{self, mono_us};
use crate::io::disk::DiskRing;
use crate::io::segment_file::SegmentFile;
use crate::io::socket::is_coalescing;
use crate::io::timer::in_time;
use crate::limits::{
    COALESCED_DELAY_US_MAX, JOURNAL_BLOCK_BYTES_MAX, JOURNAL_DEMAND_MIN, JOURNAL_ENTRY_BYTES_MAX,
    JOURNAL_FILE_BYTES, JOURNAL_UNSYNCED_BYTES_MAX, JOURNAL_WAIT_MS_MAX, PAGE_BYTES,
};
use crate::log::journal::{Block, ENTRY_HEADER_BYTES, Target, seal};
use crate::log::write_plan::{FilesNote, JournalOp, Journaled};
use crate::partition::Effects;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;

/// The room that any entry fits into, with a note that has the name of a topic.
pub(super) const ENTRY_ROOM: usize =
    2 * ENTRY_HEADER_BYTES + JOURNAL_ENTRY_BYTES_MAX as usize + 256;

/// Some bytes of an entry.
enum Part {
    Records(ChunkSlice),
    Name(Arc<str>),
}

impl Deref for Part {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Part::Records(records) => records,
            Part::Name(name) => name.as_bytes(),
        }
    }
}

/// The task that writes blocks.
struct Writer {
    journal: Rc<Journal>,
    storage: Rc<Storage>,
    disk: DiskRing,
    block: Block<Part>,
    /// The partitions with an entry in the block.
    begun: Vec<Rc<Hosted>>,
    effects: Effects,
    /// False once it has waited for a checkpoint in vain, until a block is written again.
    is_patient: bool,
    /// The time that it has waited for a new file since the last block.
    waited_ms: u64,
    pace: Pace,
    alarm: Alarm,
}

impl Journal {
    pub(super) async fn run_rounds(self: Rc<Self>, storage: Rc<Storage>) {
        let mut writer = Writer {
            journal: self.clone(),
            storage,
            disk: DiskRing::new(1),
            block: Block::default(),
            begun: Vec::new(),
            effects: Effects::new(),
            is_patient: false,
            waited_ms: 0,
            pace: Pace::default(),
            alarm: Alarm::new(),
        };
        loop {
            writer.close_if_due().await;
            if self.waiting.borrow().is_empty() {
                self.round_bell.rung().await;
            } else if let Some(pause) = writer.pause() {
                writer.alarm.set(Some(pause));
                or(self.round_bell.rung(), writer.alarm.rung()).await;
                writer.alarm.set(None);
            } else if writer.open() {
                writer.round().await;
            } else if !writer.wait_for_room().await {
                writer.refuse();
            }
        }
    }

    fn with_open<T>(&self, work: impl FnOnce(&mut Used) -> T) -> T {
        work(
            self.files
                .borrow_mut()
                .open()
                .expect("only its writer closes a file"),
        )
    }
}

impl Writer {
    /// How long the waiting entries may wait for others.
    fn pause(&self) -> Option<Duration> {
        let waiting = self.journal.waiting.borrow();
        let us = Some(self.pace.pause_us(waiting.len(), mono_us)).filter(|us| *us > 0)?;
        // Coalesced requests arrive together, once per interval. So no more would come during the rest of this one.
        if is_coalescing() && us < self.journal.interval_us.min(COALESCED_DELAY_US_MAX) / 2 {
            return None;
        }
        let now = clock::now().wall;
        let may_wait = |hosted: &Rc<Hosted>| has_lingered(hosted.batch_began.get(), now);
        (waiting.iter().all(may_wait)).then(|| Duration::from_micros(us))
    }

    /// True if a file takes entries.
    fn open(&self) -> bool {
        let journal = &self.journal;
        let mut files = journal.files.borrow_mut();
        if files.open().is_none() && !journal.is_ending.get() && files.begin_lap() {
            journal.checkpoint_bell.ring();
        }
        files.open().is_some()
    }

    /// True if a file has become free in time.
    async fn wait_for_room(&mut self) -> bool {
        let journal = &self.journal;
        let has_room = || !journal.files.borrow().free.is_empty() && !journal.is_ending.get();
        let is_over = || has_room() || !journal.files.borrow().is_ending_laps_below(u64::MAX);
        if self.is_patient {
            journal.grow(&self.storage);
            in_time(JOURNAL_WAIT_MS_MAX, journal.progress.until(is_over)).await;
        }
        self.is_patient = false;
        let contention = self.storage.contention(journal);
        let wait_ms = (journal.files.borrow()).creation_wait_ms(contention, self.waited_ms);
        if let Some(wait_ms) = wait_ms {
            self.waited_ms += wait_ms;
            let is_settled = || has_room() || !journal.files.borrow().is_growing;
            in_time(wait_ms, journal.progress.until(is_settled)).await;
        }
        has_room()
    }

    /// Sends the waiting partitions to their segments.
    fn refuse(&mut self) {
        let waiting = self.journal.waiting.take();
        self.storage
            .metrics
            .journal_misses
            .add(waiting.len() as u64);
        let misses = &self.journal.misses;
        misses.update(|before| before.saturating_add(waiting.len() as u32));
        if misses.get() >= JOURNAL_DEMAND_MIN {
            self.journal.grow(&self.storage);
        }
        self.begun.extend(waiting);
        self.tell(Journaled::Refused);
    }

    async fn round(&mut self) {
        (self.is_patient, self.waited_ms) = (true, 0);
        let unsynced = self.journal.with_open(|it| it.end - it.durable_end);
        let wants_sync = self.fill() || unsynced >= JOURNAL_UNSYNCED_BYTES_MAX;
        let (began_us, bytes, entries) = (mono_us(), self.block.len_bytes(), self.begun.len());
        (self.journal.write_clock).update(|it| it.with_block(bytes, began_us));
        let written = self.write(wants_sync).await;
        (self.journal.write_clock).update(|it| it.with_block(0, mono_us()));
        let result = match written {
            Ok(()) if wants_sync => Journaled::Durable,
            Ok(()) => Journaled::Written,
            Err(error) => {
                self.journal.fail(&error);
                Journaled::Refused
            }
        };
        // Before its own partitions may wait again. Each waits only once, so it must not be expected twice.
        let round = Round {
            began_us,
            bytes,
            entries,
            latecomers: self.journal.waiting.borrow().len(),
        };
        self.pace = Pace::after(&round, self.journal.interval_us);
        self.tell(result);
        // The next file should be ready in time.
        if self
            .journal
            .with_open(|used| used.end > self.journal.lap_bytes / 2)
        {
            self.journal.grow(&self.storage);
        }
    }

    /// Copies the entries of waiting partitions to the block. Returns true if one of them has to become durable.
    fn fill(&mut self) -> bool {
        let (lap, left) = self
            .journal
            .with_open(|it| (it.lap, JOURNAL_FILE_BYTES - it.end));
        let room = left.min(JOURNAL_BLOCK_BYTES_MAX) as usize;
        let mut wants_sync = false;
        while self.block.len_bytes() + ENTRY_ROOM <= room {
            let Some(hosted) = self.journal.waiting.borrow_mut().pop_front() else {
                break;
            };
            let op = hosted.state.borrow_mut().begin_entry(&mut self.effects);
            let Some(op) = op else {
                self.storage.apply(&hosted, &mut self.effects);
                continue;
            };
            wants_sync |= op.wants_sync;
            if let Some(note) = op.note {
                self.note(&hosted, note);
            }
            if op.from < op.to {
                self.copy(&hosted, op);
            }
            if hosted.lap.replace(lap) != lap {
                let member = Member {
                    hosted: Rc::downgrade(&hosted),
                    up_to: Offset::ZERO,
                };
                self.journal
                    .with_open(|it| it.members.insert(hosted.id, member));
            }
            self.begun.push(hosted);
        }
        wants_sync
    }

    fn copy(&mut self, hosted: &Hosted, op: JournalOp) {
        let tail = hosted.tail_of(op.segment);
        let (from, to) = (op.from.into(), op.to.into());
        let Some(parts) = tail.as_ref().and_then(|it| it.iter_slices(from, to)) else {
            unreachable!("an entry begins within the tail");
        };
        let target = Target {
            partition: hosted.id,
            name: hosted.name_hash,
            segment: op.segment,
            position: op.from,
            up_to: op.up_to,
        };
        self.block.push(&target, parts.map(Part::Records));
    }

    fn note(&mut self, hosted: &Hosted, note: FilesNote) {
        let target = Target {
            partition: hosted.id,
            name: hosted.name_hash,
            segment: Target::NOTE,
            position: 0,
            up_to: Offset(self.journal.with_open(|it| it.number) as i64),
        };
        let parts = match note {
            FilesNote::Missing => Some(Part::Name(hosted.topic.borrow().name.clone())),
            FilesNote::Made => None,
        };
        self.block.push(&target, parts);
    }

    /// Writes the block. With `wants_sync`, it is then durable, and so are all earlier ones.
    async fn write(&mut self, wants_sync: bool) -> io::Result<()> {
        let wants_sync = wants_sync && !has(Defect::JournalIsNotSynced);
        let open = |it: &mut Used| (it.file.clone(), it.lap, it.end, it.durable_end);
        let (file, lap, at, durable_end) = self.journal.with_open(open);
        if self.block.has_entries() {
            let len = self.block.len_bytes();
            let (pool, parts) = (&self.storage.pool, self.block.unsealed(durable_end));
            let pages = pool.sealed_pages_of(len, parts, |checksum| seal(lap, checksum));
            self.block.clear();
            let len = len.next_multiple_of(PAGE_BYTES as usize) as u32;
            let follows_durable = durable_end == at || has(Defect::JournalSyncsLastBlockOnly);
            let is_durable = wants_sync && follows_durable;
            match is_durable {
                true => self.disk.submit_durable_write(&file, pages, at.into()),
                false => self.disk.submit_write(&file, pages, at.into()),
            };
            let metrics = &self.storage.metrics;
            metrics.disk_writes.increment();
            metrics.disk_write_bytes.add(len.into());
            metrics.journal_bytes.add(len.into());
            let us = self.completed().await?;
            metrics.disk_write_time.observe(us);
            if is_durable {
                metrics.disk_syncs.increment();
                metrics.disk_sync_time.observe(us);
            }
            self.journal.with_open(|used| {
                used.end += len;
                used.durable_end = if is_durable { used.end } else { durable_end };
            });
        }
        match wants_sync {
            true => self.sync(&file).await,
            false => Ok(()),
        }
    }

    /// Makes all blocks durable.
    async fn sync(&self, file: &Arc<SegmentFile>) -> io::Result<()> {
        if self.journal.with_open(|used| used.durable_end < used.end) {
            self.storage.metrics.disk_syncs.increment();
            self.disk.submit_fdatasync(file);
            let us = self.completed().await?;
            self.storage.metrics.disk_sync_time.observe(us);
            self.journal.with_open(|used| used.durable_end = used.end);
        }
        Ok(())
    }

    /// Waits for the disk. Returns the microseconds that it took.
    async fn completed(&self) -> io::Result<u64> {
        let began_us = mono_us();
        self.journal.busy_since_us.set(Some(began_us));
        let result = self.disk.completion().await;
        self.journal.busy_since_us.set(None);
        let us = mono_us().saturating_sub(began_us);
        let directory = self.storage.directory_index(&self.journal.log_dir);
        self.storage.queue.observe(directory, us);
        self.storage.queue.announce_completions().await;
        result.map(|()| us)
    }

    fn tell(&mut self, result: Journaled) {
        for hosted in self.begun.drain(..) {
            (hosted.state.borrow_mut()).on_journaled(result, &mut self.effects);
            self.storage.apply(&hosted, &mut self.effects);
        }
    }

    /// Leaves a file that is full, or has to end, to its checkpoint.
    async fn close_if_due(&mut self) {
        let journal = &self.journal;
        let is_due = |used: &&mut Used| {
            let left = journal.lap_bytes.saturating_sub(used.end) as usize;
            left < ENTRY_ROOM + PAGE_BYTES as usize || used.number < journal.must_end_below.get()
        };
        let due = journal
            .files
            .borrow_mut()
            .open()
            .filter(is_due)
            .map(|it| it.file.clone());
        let Some(file) = due else { return };
        // An entry in the next file vouches for all earlier ones.
        if !journal.is_ending.get()
            && let Err(error) = self.sync(&file).await
        {
            journal.fail(&error);
        }
        journal.with_open(|used| {
            used.state = State::Closed;
            for member in used.members.values_mut() {
                if let Some(hosted) = member.hosted.upgrade() {
                    member.up_to = hosted.state.borrow().writes().journaled_offset();
                }
            }
        });
        journal.checkpoint_bell.ring();
    }
}
