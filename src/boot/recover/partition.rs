//! Recovers one partition: its segments in order, its leader epochs and its producer state.

mod aborts;

use std::io;
use std::path::{Path, PathBuf};

use super::directory::Directory;
use super::gaps::{self, Unfinished};
use super::history::{History, replay_for_aborts};
use super::refusal::Refusal;
use super::segment::{Opened, write_indexes};
use super::{Job, aside, epochs, lost};
use crate::base::defects::{Defect, has};
use crate::base::{Now, Offset};
use crate::io::files::is_full;
use crate::io::segment_file::SegmentFile;
use crate::io::spare_space::{SpareShare, with_spare};
use crate::limits::INDEX_ENTRIES_IN_MEMORY_MAX;
use crate::log::evicted_aborts::EvictedAborts;
use crate::log::files::{FileKind, PARTITION_METADATA};
use crate::log::locate::{Extent, LocateError, Scan};
use crate::log::recovery::Cut;
use crate::log::scrub::Damage;
use crate::log::transactions::{Transactions, marker_bytes};
use crate::log::waypoints::{Chain, Waypoint};
use crate::log::{ActiveSegment, Log, Producers, RecoveredLog, Segment};
use crate::node::broker_state::Backlog;
use crate::node::log_start;
use crate::protocol::records::BatchHeader;
use crate::shard::storage::active_index;
use crate::shard::storage::files::{shorten, tail_page};

/// The result of recovering a directory.
pub(super) enum Found {
    /// A log, and the end of its newest segment.
    Partition(Box<Log>, Box<Tail>),
    /// No segment exists, so the partition begins empty.
    Nothing,
    /// The directory belongs to an earlier topic with the same name.
    OtherTopic,
}

/// The newest segment's file, for the driver.
#[derive(Debug)]
pub(super) struct Tail {
    /// The bytes of the newest segment's last, partial page.
    pub page: Vec<u8>,
    /// The end of the allocated space in the newest segment's file.
    pub reserved: u64,
    pub transactions: Transactions,
    pub evicted_aborts: EvictedAborts,
    /// True if all files are complete, as after a clean shutdown.
    pub is_closed: bool,
    /// The segments that were read or cut. They must be synced, because after a crash they may be only in the page
    /// cache.
    pub unsynced: Vec<PathBuf>,
    /// The records of lost segments.
    pub damages: Vec<Damage>,
    /// The lost segments in which earlier transactions may have ended.
    pub lost_markers: Vec<Offset>,
}

/// Recovers the partition.
pub(super) fn recover(job: &Job, now: Now) -> Result<Found, Refusal> {
    let in_directory = |why| Refusal::io(&job.directory, why);
    if job.recovery_point > Offset::ZERO && job.directory.symlink_metadata().is_err() {
        let (path, synced) = (job.directory.clone(), job.recovery_point);
        return Err(Refusal::Emptied { path, synced });
    }
    let mut directory = Directory::read(&job.directory).map_err(in_directory)?;
    let topic = directory.topic().map_err(in_directory)?;
    if topic.is_some_and(|topic| topic != job.id.topic) {
        return Ok(Found::OtherTopic);
    }
    let log_start = epochs::agreed_start(job, &directory);
    let job = &Job {
        log_start,
        ..job.clone()
    };
    directory.lost = lost::find(&directory).map_err(in_directory)?;
    gaps::close_accepted(&mut directory).map_err(in_directory)?;
    if let Some(oldest) = lost::before_first(job, &directory, now) {
        directory.lost.insert(oldest.base_offset, oldest);
    }
    let bases = directory.segments.iter().chain(directory.lost.keys());
    let mut bases: Vec<Offset> = bases.copied().collect();
    bases.sort_unstable();
    let backlog = Backlog::of_segments(bases.len());
    let mut work = Work::begin(job, &directory).map_err(in_directory)?;
    let Some((newest, older)) = bases.split_last() else {
        // A partition with synced records must have a segment. Only a follower loses them again, by a truncation.
        let checkpointed = (job.is_checkpointed && !job.has_others).then_some(job.recovery_point);
        return match work.synced.max(checkpointed.unwrap_or(Offset::ZERO)) {
            Offset::ZERO => {
                directory.remove_unused();
                Ok(Found::Nothing)
            }
            synced => Err(Refusal::Emptied {
                path: job.directory.clone(),
                synced,
            }),
        };
    };
    if topic.is_none() {
        take_over(job, &directory, *newest).map_err(in_directory)?;
    }
    for (base, next_base) in older.iter().zip(&bases[1..]) {
        work.older_segment(*base, *next_base, now)?;
        backlog.finish_one();
    }
    let end = work.newest_segment(*newest)?;
    directory.remove_unused();
    work.finish(end, now)
}

/// Assigns a directory without a topic id to the topic with its name. After a crash, only empty directories lack the id.
fn take_over(job: &Job, directory: &Directory<'_>, newest: Offset) -> io::Result<()> {
    let newest = std::fs::metadata(directory.file(newest, FileKind::Log))?;
    if newest.len() > 0 || directory.segments.len() > 1 {
        tracing::warn!(
            directory = %job.directory.display(), topic = %job.id.topic,
            "the file {PARTITION_METADATA} is missing: assuming that the records belong to the topic with this name"
        );
    }
    directory.set_topic(job.id.topic)
}

/// The state of a recovery. It visits segments in the order of their offsets, as epochs and producers require.
struct Work<'a> {
    job: &'a Job,
    directory: &'a Directory<'a>,
    closed: Vec<Segment>,
    history: History,
    /// All records below this offset were synced.
    synced: Offset,
    /// Segments that end at or below this offset were synced and sealed.
    trusted: Offset,
    /// The segments that were scanned. Newer ones cannot have been sealed.
    scanned: Vec<PathBuf>,
    damages: Vec<Damage>,
    /// The number of segments up to the last one whose aborts were rebuilt, and the producers after them.
    rebuilt: (usize, Producers),
    /// The waypoints of the newest segment.
    chain: Option<Chain>,
}

/// The intact part of a segment.
struct Sound {
    opened: Opened,
    active: ActiveSegment,
    end: Offset,
    cut: Option<Cut>,
    /// True if the disk had no room for its `.txnindex`.
    lacks_aborts: bool,
}

impl<'a> Work<'a> {
    fn begin(job: &'a Job, directory: &'a Directory<'a>) -> io::Result<Work<'a>> {
        Ok(Work {
            job,
            directory,
            closed: Vec::new(),
            history: History::stored(directory, job.producer_room.clone())?,
            synced: directory.synced_end(job.clean_end),
            trusted: trusted_end(job, directory),
            scanned: Vec::new(),
            damages: Vec::new(),
            rebuilt: Default::default(),
            chain: None,
        })
    }

    /// Loads a segment other than the newest. It was synced before the next one was created, so it must be complete.
    fn older_segment(&mut self, base: Offset, next_base: Offset, now: Now) -> Result<(), Refusal> {
        if let Some(lost) = self.directory.lost.get(&base) {
            self.lose(*lost, next_base);
            return Ok(());
        }
        let opened = self.open(base)?;
        if let Some(segment) = self.sealed(&opened, base, next_base) {
            let is_final = !self.history.lacks(next_base);
            self.read_aborts(&opened, &segment, next_base, is_final)?;
            if self.history.lacks(next_base) {
                walk(&opened, &segment, |header, bytes| {
                    self.history.note(header, bytes)
                })?;
                // The next start finds a snapshot again, and then trusts the file.
                if !self.directory.txn_indexes.contains(&base) {
                    self.store_aborts(base..next_base)?;
                }
            }
            self.evict_aborts(base..next_base);
            self.closed.push(segment);
            let sealed = (&opened, &segment);
            if let Some(lost) = lost::after(self.job, self.directory, sealed, next_base, now) {
                self.lose(lost, next_base);
            }
            return Ok(());
        }
        let may_have_gaps = self.may_be_compacted(next_base);
        if may_have_gaps && next_base <= self.trusted {
            let checked = opened.check_length(self.directory, base..next_base);
            checked.map_err(|why| Refusal::io(opened.file.path(), why))?;
        }
        self.inherit_aborts(base..next_base)?;
        let sound = self.scan(opened, base, None)?;
        let may_end_early = may_have_gaps || self.directory.gaps.contains(&sound.end);
        if !may_end_early || u64::from(sound.active.segment.size_bytes) != sound.opened.len {
            check_end(&sound, next_base)?;
        }
        self.close(&sound)?;
        self.store_checksum(&sound.active.segment, next_base);
        self.evict_aborts(base..next_base);
        if let Some(lost) = lost::with_markers(self.job, self.directory, sound.end..next_base, now)
        {
            self.lose(lost, next_base);
        }
        Ok(())
    }

    fn lose(&mut self, lost: Segment, next_base: Offset) {
        self.closed.push(lost);
        self.damages.push(Damage::of_whole(&lost, next_base));
    }

    /// Returns a segment that was synced and whose indexes fit. Kafka may begin a segment before the previous one is
    /// synced. After a crash, no segment counts as sealed if an earlier one does not.
    fn sealed(&self, opened: &Opened, base: Offset, next_base: Offset) -> Option<Segment> {
        let in_order = self.scanned.is_empty() || self.job.clean_end.is_some();
        let is_safe = in_order && next_base <= self.trusted;
        let mut sealed = is_safe.then(|| opened.sealed(self.directory, base, next_base))??;
        // No earlier segment tells the lag metrics when the oldest one began.
        if self.job.config.cleanup_compact || self.closed.is_empty() {
            sealed.first_timestamp = opened.first_timestamp();
        }
        Some(sealed)
    }

    /// True for a segment of a topic that is or was compacted. Its last records before the next segment may be missing.
    fn may_be_compacted(&self, next_base: Offset) -> bool {
        self.job.config.cleanup_compact || Some(next_base) <= self.job.compacted
    }

    fn newest_segment(&mut self, base: Offset) -> Result<Sound, Refusal> {
        let opened = self.open(base)?;
        if let Some(end) = self.job.clean_end
            && let Some(active) = opened.closed_in_order(self.directory, base, end)
            // For damage, the scan below knows the better remedy.
            && (!self.history.lacks(end) || walk(&opened, &active.segment, |_, _| {}).is_ok())
        {
            self.read_aborts(&opened, &active.segment, end, false)?;
            if self.history.lacks(end) {
                walk(&opened, &active.segment, |header, bytes| {
                    self.history.note(header, bytes)
                })?;
            }
            // The waypoints of a large index are as large, so a new chain continues the index files instead.
            if active.index.is_complete() {
                let waypoint = opened.waypoint(self.directory, base, self.synced);
                self.chain = waypoint.map(|it| it.chain);
            }
            return Ok(Sound {
                opened,
                active,
                end,
                cut: None,
                lacks_aborts: false,
            });
        }
        self.inherit_aborts(base..Offset(i64::MAX))?;
        // If the files of a clean shutdown do not fit, an operator may have asked for this scan. The waypoints would undo it.
        if self.job.clean_end.is_some() {
            let removed = self.directory.remove_waypoints();
            removed.map_err(|why| Refusal::io(&self.job.directory, why))?;
        }
        let waypoint = opened.waypoint(self.directory, base, self.synced);
        self.chain = waypoint.as_ref().map(|it| it.chain);
        let mut sound = self.scan(opened, base, waypoint)?;
        check_end(&sound, self.synced)?;
        check_cut(&sound)?;
        self.store_index(&mut sound.active);
        Ok(sound)
    }

    /// Moves a large index of the scanned newest segment to its files. On a full disk, it stays in memory.
    fn store_index(&mut self, active: &mut ActiveSegment) {
        let (base, index) = (active.segment.base_offset, &mut active.index);
        let is_large =
            !index.is_complete() || index.offset_entries().len() > INDEX_ENTRIES_IN_MEMORY_MAX;
        if is_large && let Ok(paths) = active_index::append(self.directory.path, base, index) {
            index.evict(&index.clone());
            // A new chain of waypoints relies on these files, so they are synced with the segment.
            self.scanned.extend(paths);
            self.chain = None;
        }
    }

    fn scan(
        &mut self,
        opened: Opened,
        base: Offset,
        from: Option<Waypoint>,
    ) -> Result<Sound, Refusal> {
        let path = opened.file.path();
        self.scanned.push(path.to_owned());
        // The history replays only what follows its snapshot. But the `.txnindex` may lack earlier aborts: a shutdown writes it
        // anew, in place, and may end before that is durable.
        let (mut earlier, known) = match from {
            Some(mut it) => (self.history.skip_to(&mut it), (it.active, it.end)),
            None => {
                let earlier = (base < self.history.snapshot).then(|| self.producers_at(base));
                (earlier.transpose()?, opened.beginning(base))
            }
        };
        let history = &mut self.history;
        let found = opened.scan(known, &self.job.config, |_, batch| {
            let (header, bytes) = (batch.header(), batch.bytes());
            history.note(header, bytes);
            let replay = |producers: &mut Producers| replay_for_aborts(producers, header, bytes);
            if let Some(txn) = earlier.as_mut().and_then(replay) {
                history.aborted.entry(txn.last_offset).or_insert(txn);
            }
        });
        let found = found.map_err(|why| Refusal::io(path, why))?;
        self.rebuilt = (self.closed.len() + 1, earlier.unwrap_or_default());
        Ok(Sound {
            lacks_aborts: !self.store_aborts(base..found.next_offset)?,
            active: found.segment,
            end: found.next_offset,
            cut: found.cut,
            opened,
        })
    }

    /// Completes an older segment if a crash has prevented that.
    fn close(&mut self, sound: &Sound) -> Result<(), Refusal> {
        let segment = sound.active.segment;
        let path = sound.opened.file.path();
        truncate(&sound.opened, u64::from(segment.size_bytes))?;
        if sound.lacks_aborts || !had_room(write_indexes(self.directory, &sound.active), path)? {
            tracing::warn!(
                file = %path.display(),
                "disk full: cannot write a segment's indexes, so reads scan the segment"
            );
        }
        self.closed.push(segment);
        Ok(())
    }

    fn finish(self, newest: Sound, now: Now) -> Result<Found, Refusal> {
        let Sound {
            opened,
            mut active,
            end,
            cut,
            ..
        } = newest;
        let size = u64::from(active.segment.size_bytes);
        let is_closed =
            self.scanned.is_empty() && (end == Offset::ZERO || !self.history.lacks(end));
        let mut reserved = if opened.is_sparse { size } else { opened.len };
        if let Some(cut) = cut {
            cut_off(&opened, &cut, end, now)?;
            reserved = size;
        }
        active.created = now.wall;
        let page = tail_page(&opened.file, size);
        let page = page.map_err(|why| Refusal::io(opened.file.path(), why))?;
        self.history.room.warn_of_losses(&self.job.directory);
        let log_start = self.job.log_start;
        // A stored start beyond the end does not count.
        let start = Some(log_start).filter(|it| *it <= end);
        let start = start.unwrap_or(Offset::ZERO);
        let forgotten = log_start::forget_above(self.directory.path, start);
        forgotten.map_err(|why| Refusal::io(self.directory.path, why))?;
        let segments = self.closed.iter().chain([&active.segment]);
        let epochs = epochs::completed(self.history.epochs, self.directory, segments, start);
        let found = RecoveredLog {
            closed: self.closed,
            active,
            log_start_offset: log_start,
            log_end_offset: end,
            epochs,
            producers: match has(Defect::RecoveryForgetsProducers) {
                true => Producers::default(),
                false => self.history.producers,
            },
        };
        let aborted = self.history.aborted.into_values();
        let aborted = aborted.filter(|txn| txn.last_offset < end).collect();
        let mut log = Log::recovered_in_tier(self.job.config.clone(), found, self.job.tier)?;
        if let Some(chain) = self.chain {
            log.continue_waypoints(chain);
        }
        let transactions = Transactions {
            aborted,
            first_unstable: log.producers().first_open_transaction(),
            ending: Vec::new(),
        };
        let mut damages = self.damages;
        damages.retain(|it| it.to.offset > log.log_start_offset());
        let gaps = damages.iter().map(|it| it.from.offset..it.to.offset);
        let ended = gaps.filter(|gap| !Unfinished::at(self.directory, gap).ids.is_empty());
        let tail = Tail {
            lost_markers: ended.map(|gap| gap.start).collect(),
            damages,
            page,
            reserved,
            transactions,
            evicted_aborts: self.history.evicted,
            is_closed,
            unsynced: self.scanned,
        };
        Ok(Found::Partition(Box::new(log), Box::new(tail)))
    }

    fn open(&self, base: Offset) -> Result<Opened, Refusal> {
        Opened::open(self.directory, base).map_err(|why| Refusal::io(&self.log_file(base), why))
    }

    fn log_file(&self, base: Offset) -> PathBuf {
        self.directory.file(base, FileKind::Log)
    }
}

/// Reads the batch headers of a closed segment, and the whole of its control batches.
fn walk(
    opened: &Opened,
    segment: &Segment,
    mut on_batch: impl FnMut(&BatchHeader, &[u8]),
) -> Result<(), Refusal> {
    let (from, end) = (0, u64::from(segment.size_bytes));
    let mut scan = Scan::new(&opened.file, Extent { from, end });
    let path = opened.file.path();
    let unreadable = |why| match why {
        LocateError::Io(why) => Refusal::io(path, why),
        why => Refusal::Unreadable {
            path: path.to_owned(),
            why,
        },
    };
    while let Some(batch) = scan.next().map_err(unreadable)? {
        let marker = marker_bytes(&opened.file, &batch);
        let marker = marker.map_err(|why| Refusal::io(path, why))?;
        on_batch(&batch.header, &marker);
    }
    Ok(())
}

/// False if a write has failed for a full disk.
fn had_room(written: io::Result<()>, path: &Path) -> Result<bool, Refusal> {
    match written {
        Err(why) if is_full(&why) => Ok(false),
        written => written.map(|()| true).map_err(|why| Refusal::io(path, why)),
    }
}

/// The offset up to which complete segments need no scan. The checkpoint may belong to an earlier topic with this name,
/// so it does not prove that records are missing.
fn trusted_end(job: &Job, directory: &Directory<'_>) -> Offset {
    let checkpointed = job.clean_end.unwrap_or(job.recovery_point);
    let own = directory.recovery_point();
    checkpointed.max(own.unwrap_or(Offset::ZERO))
}

/// Refuses a segment that is not intact up to the synced offset.
fn check_end(sound: &Sound, synced: Offset) -> Result<(), Refusal> {
    if sound.end >= synced {
        return Ok(());
    }
    let nothing = || "only zeros follow".to_owned();
    Err(Refusal::Missing {
        path: sound.opened.file.path().to_owned(),
        end: sound.end,
        position: u64::from(sound.active.segment.size_bytes),
        reason: sound.cut.map_or_else(nothing, |cut| cut.reason.to_string()),
        synced,
    })
}

/// Refuses a cut that no crash explains.
fn check_cut(sound: &Sound) -> Result<(), Refusal> {
    let path = sound.opened.file.path();
    let Some(cut) = &sound.cut else {
        return Ok(());
    };
    let torn = cut.is_torn(&sound.opened.file);
    match torn.map_err(|why| Refusal::io(path, why))? {
        true => Ok(()),
        false => Err(Refusal::Damaged {
            path: path.to_owned(),
            position: cut.position,
            reason: cut.reason.to_string(),
        }),
    }
}

/// Cuts off an incomplete end, and keeps a copy of it. On a full disk it skips the copy, unless intact records would be
/// lost.
fn cut_off(opened: &Opened, cut: &Cut, end: Offset, now: Now) -> Result<(), Refusal> {
    let path = opened.file.path();
    let kept = match aside::keep(path, cut, end, now) {
        Ok(kept) => kept.display().to_string(),
        Err(why) if is_full(&why) && !cut.valid_after => format!("nothing: {why}"),
        Err(why) => return Err(Refusal::io(path, why)),
    };
    tracing::warn!(
        file = %path.display(), position = cut.position, bytes = cut.bytes, reason = %cut.reason, next_offset = %end,
        kept_as = kept, "cut off an incomplete batch at the end of a log, which is expected after a crash"
    );
    truncate(opened, cut.position)
}

/// Cuts a scanned segment's file. It is synced with all others before the broker serves.
fn truncate(opened: &Opened, size: u64) -> Result<(), Refusal> {
    if opened.len == size {
        return Ok(());
    }
    let path = opened.file.path();
    let cut = SegmentFile::open_for_append(path)
        .and_then(|file| with_spare(path, SpareShare::All, || shorten(&file, size)));
    cut.map_err(|why| Refusal::io(path, why))
}
