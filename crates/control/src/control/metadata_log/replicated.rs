//! The files of a controller in a quorum. They are those of a single node, with two differences: a leader may replace the end of
//! the log, and the recovery point is an offset that was committed.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::error::io_error;
use super::load::{
    Names, QUORUM_STATE, Segment, check_synced, log_path, read_formatted, read_segment,
    recovery_point,
};
use super::{MetadataLogError, keep_private, open_segment, read_names, upgrade};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, NodeId, Offset};
use crate::io::files::{create_directory, overwrite, remove_file, replace};
use crate::io::fs::WriteFile;
use crate::io::spare_space::{SpareShare, with_spare};
use crate::kraft::{Ballot, QuorumState, Record, Replay, SnapshotName};
use crate::log::files::{LEADER_EPOCHS, RECOVERY_POINT, format_recovery_point};
use crate::quorum::limits::EPOCH_MAX;
use crate::quorum::log::{Log, Snapshot, Stored};
use crate::quorum::replica::Kept;

/// An empty file, while the node must not vote.
pub(crate) const GUEST_MARK: &str = "ringlog-guest";

/// An empty file, from the start on an empty directory until the node is a voter.
const NEWCOMER_MARK: &str = "ringlog-newcomer";

/// A file with the epoch in which the quorum was last recovered from one node.
const RECOVERY_EPOCH: &str = "ringlog-recovery-epoch";

/// The space that is reserved after the log, so that a cluster with full disks can still delete topics while its leader lives.
const RESERVE_BYTES: u64 = 1 << 20;

/// The contents of a directory.
pub(crate) struct Found {
    pub kept: Kept,
    /// The records that `kafka-storage format` has left for the first leader.
    pub first: Vec<Record>,
    /// The voters of the settings at the last election.
    pub settled: Vec<NodeId>,
    pub is_newcomer: bool,
    /// 0 if the quorum was never recovered.
    pub recovery_epoch: LeaderEpoch,
    newest: Option<Segment>,
}

impl Found {
    /// Reads a directory, and changes nothing. `None` if an early release of Ringlog has written it.
    pub(crate) fn read(directory: &Path) -> Result<Option<Found>, MetadataLogError> {
        let names = read_names(directory)?;
        if upgrade::is_due(directory, &names)? {
            return Ok(None);
        }
        let mut formatted = Replay::default();
        let first = read_formatted(directory, &names, &mut formatted)?;
        let mut log = match names.snapshot() {
            Some(name) => Log::after(read_snapshot(directory, name)?),
            None => Log::empty(formatted.quorum),
        };
        let mut newest = None;
        for (place, base) in names.logs.iter().enumerate() {
            let next = names.logs.get(place + 1);
            if next.is_none_or(|next| *next > log.end()) {
                let (path, end) = (log_path(directory, *base), log.end());
                let segment = read_segment(&path, *base, next.is_none(), end, |batch| {
                    Stored::copy_of(batch).map(|it| log.put(it))
                })?;
                newest = Some(segment);
            }
        }
        check_synced(directory, log.end())?;
        let (ballot, settled) = read_state(&directory.join(QUORUM_STATE))?.unzip();
        let is_empty = first.is_empty() && ballot.is_none() && log.end() == Offset::ZERO;
        let kept = Kept {
            log,
            ballot,
            committed: recovery_point(directory).unwrap_or(Offset::ZERO),
            has_guest_mark: directory.join(GUEST_MARK).exists(),
        };
        Ok(Some(Found {
            kept,
            first,
            settled: settled.unwrap_or_default(),
            is_newcomer: is_empty || directory.join(NEWCOMER_MARK).exists(),
            recovery_epoch: read_recovery_epoch(&directory.join(RECOVERY_EPOCH))?,
            newest,
        }))
    }
}

/// True if the directory belongs to a controller that has begun to join a quorum, and does not vote yet.
pub(crate) fn is_joining(directory: &Path) -> bool {
    [GUEST_MARK, NEWCOMER_MARK]
        .iter()
        .any(|mark| directory.join(mark).exists())
}

fn read_recovery_epoch(path: &Path) -> Result<LeaderEpoch, MetadataLogError> {
    let text = match fs::read_to_string(path) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(LeaderEpoch(0)),
        text => text.map_err(io_error(path))?,
    };
    let epoch = text
        .trim()
        .parse()
        .ok()
        .filter(|it| (1..=EPOCH_MAX).contains(it));
    epoch
        .map(LeaderEpoch)
        .ok_or_else(|| MetadataLogError::Damaged {
            path: path.to_owned(),
            position: 0,
            reason: "it contains no epoch".to_owned(),
        })
}

fn read_snapshot(directory: &Path, name: SnapshotName) -> Result<Snapshot, MetadataLogError> {
    let path = directory.join(name.to_string());
    let bytes = fs::read(&path).map_err(io_error(&path))?;
    let read = Snapshot::read(name, bytes.into());
    Ok(read
        .map_err(|why| MetadataLogError::Record { path, why })?
        .0)
}

fn read_state(path: &Path) -> Result<Option<(Ballot, Vec<NodeId>)>, MetadataLogError> {
    let text = match fs::read_to_string(path) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text.map_err(io_error(path))?,
    };
    match (Ballot::parse(&text), QuorumState::parse(&text)) {
        (Some(ballot), Some(state)) => Ok(Some((ballot, state.voters))),
        _ => Err(MetadataLogError::Damaged {
            path: path.to_owned(),
            position: 0,
            reason: "the epoch or the vote is missing".to_owned(),
        }),
    }
}

/// The directory, open for writing. After an error, only reading it again tells what it has.
pub(crate) struct ReplicatedLog {
    directory: PathBuf,
    file: WriteFile,
    /// The segment in that file.
    newest: Segment,
    reserved: u64,
    /// The position of the first byte that is not synced.
    unsynced: Option<u64>,
}

impl ReplicatedLog {
    pub(crate) fn open(directory: &Path, found: &Found) -> io::Result<ReplicatedLog> {
        create_directory(directory)?;
        let end = found.kept.log.end();
        // The log may end before the snapshot, after a crash between the snapshot and the new segment.
        let newest = found.newest.filter(|it| it.end == end).unwrap_or(Segment {
            base: end,
            end,
            position: 0,
        });
        let log = ReplicatedLog {
            directory: directory.to_owned(),
            file: open_segment(&log_path(directory, newest.base), newest.position)?,
            newest,
            reserved: 0,
            unsynced: None,
        };
        keep_private(directory);
        // Kafka rebuilds this from the log.
        remove_file(&directory.join(LEADER_EPOCHS))?;
        Names::read(directory)?
            .leftovers
            .iter()
            .try_for_each(|path| remove_file(path))?;
        log.remove_old()?;
        log.mark_newcomer(found.is_newcomer)?;
        Ok(log)
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(crate) fn mark_guest(&self, is_set: bool) -> io::Result<()> {
        self.mark(GUEST_MARK, is_set)
    }

    pub(crate) fn mark_newcomer(&self, is_set: bool) -> io::Result<()> {
        self.mark(NEWCOMER_MARK, is_set)
    }

    fn mark(&self, name: &str, is_set: bool) -> io::Result<()> {
        let path = self.directory.join(name);
        match (is_set, path.exists()) {
            (true, false) => replace(&path, &[]),
            (false, true) => remove_file(&path),
            _ => Ok(()),
        }
    }

    pub(crate) fn write_state(&self, text: &str) -> io::Result<()> {
        replace(&self.directory.join(QUORUM_STATE), text.as_bytes())
    }

    pub(crate) fn write_recovery_epoch(&self, epoch: LeaderEpoch) -> io::Result<()> {
        let text = format!("{epoch}\n");
        replace(&self.directory.join(RECOVERY_EPOCH), text.as_bytes())
    }

    /// Stores the committed offset durably.
    pub(crate) fn write_committed(&self, offset: Offset) -> io::Result<()> {
        let text = format_recovery_point(offset);
        replace(&self.directory.join(RECOVERY_POINT), text.as_bytes())
    }

    /// Writes batches in place of all from their offset on. They are durable after [`ReplicatedLog::sync`].
    pub(crate) fn write(&mut self, batches: &[Stored]) -> io::Result<()> {
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else {
            return Ok(());
        };
        self.cut(first.base)?;
        let bytes = Vec::from_iter(batches.iter().map(|it| &it.bytes[..])).concat();
        let position = self.newest.position + bytes.len() as u64;
        if position + RESERVE_BYTES > self.reserved
            && self.file.reserve(position + 2 * RESERVE_BYTES).is_ok()
        {
            self.reserved = position + 2 * RESERVE_BYTES;
        }
        self.unsynced.get_or_insert(self.newest.position);
        let path = log_path(&self.directory, self.newest.base);
        let write = || self.file.write_all_at(&bytes, self.newest.position);
        with_spare(&path, SpareShare::ThreeQuarters, write)?;
        (self.newest.position, self.newest.end) = (position, last.end);
        Ok(())
    }

    pub(crate) fn sync(&mut self) -> io::Result<()> {
        if self.unsynced.is_some() && !has(Defect::MetadataIsNotSynced) {
            self.file.sync_data()?;
        }
        self.unsynced = None;
        Ok(())
    }

    /// Removes what is not synced, before the directory is read again. After a failed sync, the page cache may have bytes that
    /// no later sync writes.
    pub(crate) fn discard_unsynced(&self) -> io::Result<()> {
        let path = log_path(&self.directory, self.newest.base);
        self.unsynced
            .map_or(Ok(()), |it| super::truncate(&self.file, &path, it))
    }

    /// A start applies the log up to here at once. An older offset is safe. But before a change of the voters, it would make the
    /// node wait for voters that may be gone, so only then this syncs.
    pub(crate) fn note_committed(&self, offset: Offset, has_other_voters: bool) {
        let _ = if has_other_voters {
            self.write_committed(offset)
        } else {
            let text = format_recovery_point(offset);
            overwrite(&self.directory.join(RECOVERY_POINT), text.as_bytes())
        };
    }

    /// Removes the batches that end after an offset.
    fn cut(&mut self, end: Offset) -> io::Result<()> {
        if self.newest.end <= end {
            return Ok(());
        }
        self.sync()?;
        let mut names = Names::read(&self.directory)?;
        while let Some(later) = names.logs.pop_if(|base| *base > end) {
            remove_file(&log_path(&self.directory, later))?;
        }
        let base = names.logs.pop().unwrap_or(end);
        // Kafka's indexes would point behind the end.
        let mut indexes = names.others.iter().filter(|it| it.0 >= base);
        indexes.try_for_each(|it| remove_file(&it.1))?;
        let (path, mut kept) = (
            log_path(&self.directory, base),
            Segment {
                base,
                end: base,
                position: 0,
            },
        );
        let read = read_segment(&path, base, true, base, |batch| {
            if batch.header().next_offset() <= end {
                kept.end = batch.header().next_offset();
                kept.position += batch.bytes().len() as u64;
            }
            Ok(())
        });
        read.map_err(io::Error::other)?;
        self.continue_in(kept)
    }

    fn continue_in(&mut self, segment: Segment) -> io::Result<()> {
        self.file = open_segment(&log_path(&self.directory, segment.base), segment.position)?;
        (self.newest, self.reserved) = (segment, 0);
        Ok(())
    }

    /// Replaces the log by a leader's snapshot.
    pub(crate) fn install(&mut self, snapshot: &Snapshot) -> io::Result<()> {
        let end = snapshot.name.end;
        // These batches are not the leader's, and a start would take them for what follows the snapshot.
        self.cut(end.plus(-1))?;
        replace(
            &self.directory.join(snapshot.name.to_string()),
            &snapshot.bytes,
        )?;
        self.newest.end = end;
        self.roll()
    }

    /// Begins a new segment after a snapshot was written, and removes the files that it replaces.
    pub(crate) fn roll(&mut self) -> io::Result<()> {
        self.sync()?;
        let end = self.newest.end;
        self.continue_in(Segment {
            base: end,
            end,
            position: 0,
        })?;
        keep_private(&self.directory);
        self.remove_old()
    }

    fn remove_old(&self) -> io::Result<()> {
        let names = Names::read(&self.directory)?;
        let needed = names
            .snapshot()
            .and_then(|it| names.logs.iter().rfind(|base| **base <= it.end));
        needed.map_or(Ok(()), |base| names.remove_before(&self.directory, *base))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::testing::Random;
    use crate::base::{LeaderEpoch, TimestampMs};
    use crate::kraft::{Batch, Quorum, Stamp, encode_snapshot};
    use crate::protocol::messages::metadata_records::NoOpRecord;

    fn snapshot(end: Offset, epoch: LeaderEpoch) -> Snapshot {
        let bytes =
            encode_snapshot(&Quorum::default(), Vec::new(), 0, epoch, TimestampMs(0)).unwrap();
        Snapshot::read(SnapshotName { end, epoch }, bytes.into())
            .unwrap()
            .0
    }

    fn batch(base: Offset, epoch: LeaderEpoch, records: usize) -> Stored {
        let batch = Batch::Records(vec![Record::NoOp(NoOpRecord {}); records]);
        let time = TimestampMs(0);
        Stored::encode(&batch, Stamp { base, epoch, time }, 0).unwrap()
    }

    #[test]
    fn only_synced_batches_outlast_a_failure() {
        let home = tempfile::tempdir().unwrap();
        let directory = home.path().join("log");
        let read = || Found::read(&directory).unwrap().unwrap();
        let mut files = ReplicatedLog::open(&directory, &read()).unwrap();
        for base in 0..3 {
            let batch = batch(Offset(base), LeaderEpoch(1), 1);
            files.write(&[batch]).unwrap();
            if base == 0 {
                files.sync().unwrap();
            }
        }
        files.discard_unsynced().unwrap();
        assert_eq!(read().kept.log.end(), Offset(1));
    }

    #[test]
    fn the_files_follow_appends_cuts_and_snapshots() {
        let (home, mut random) = (tempfile::tempdir().unwrap(), Random(5));
        let directory = home.path().join("log");
        let read = || Found::read(&directory).unwrap().unwrap();
        let mut files = ReplicatedLog::open(&directory, &read()).unwrap();
        let mut log = read().kept.log;
        for epoch in (1..80).map(LeaderEpoch) {
            let borders = Vec::from_iter(
                log.from(log.start())
                    .map(|it| it.base)
                    .chain([log.end(); 6]),
            );
            let base = borders[random.below(borders.len())];
            match random.below(8) {
                0 => files = ReplicatedLog::open(&directory, &read()).unwrap(),
                1 => {
                    let theirs = snapshot(base.plus(1 + random.below(3) as i64), epoch);
                    files.install(&theirs).unwrap();
                    log = Log::after(theirs);
                }
                2 if base > log.start() => {
                    let own = snapshot(base, log.epoch_before(base).unwrap());
                    replace(&directory.join(own.name.to_string()), &own.bytes).unwrap();
                    files.roll().unwrap();
                    let before = std::mem::replace(&mut log, Log::after(own));
                    before.from(base).for_each(|it| log.put(it.clone()));
                }
                _ => {
                    let batch = batch(base, epoch, 1 + random.below(3));
                    files.write(std::slice::from_ref(&batch)).unwrap();
                    log.put(batch);
                }
            }
            let found = read().kept.log;
            assert!(
                found.from(Offset::ZERO).eq(log.from(Offset::ZERO)),
                "{epoch}"
            );
            assert_eq!((found.snapshot(), found.end()), (log.snapshot(), log.end()));
            assert!(Names::read(&directory).unwrap().snapshots.len() < 2);
        }
    }
}
