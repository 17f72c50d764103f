//! The metadata log on disk, in Apache Kafka's format. It holds every metadata change in order. A change is durable before
//! any client or shard sees it.
//!
//! `__cluster_metadata-0/` holds segments `<offset>.log`, with one record batch for each change, and snapshots `<end
//! offset>-<epoch>.checkpoint`. A quorum of several has the same files: see [`replicated`].
//!
//! A single node is the only voter. So each start makes it the leader in a new epoch.
//! When the log has grown enough, the broker writes a snapshot and deletes all older files. After each step, the
//! directory still contains the same state, so a crash between steps is harmless.
//!
//! The log reserves disk space after its end. Only changes that free space may use the last part of it. So topics can
//! be deleted on a full disk, while other changes are refused until space is free.
//!
//! The log has credentials, so only its owner and its group may read it.

mod error;
mod lead;
mod load;
pub(crate) mod replicated;
mod upgrade;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

pub use error::MetadataLogError;

use crate::base::{LeaderEpoch, NodeId, Offset, TimestampMs};
use crate::io::files::{close_to_others, is_full, overwrite, remove_file, replace, sync_directory};
use crate::io::fs::{WriteFile, sync};
use crate::io::spare_space::{SpareShare, with_spare};
use crate::kraft::{Batch, Quorum, Record, SnapshotName, Stamp, encode_snapshot};
use crate::limits::{METADATA_LOG_BYTES_MAX, METADATA_RESERVE_BYTES};
use crate::log::EpochEntry;
use crate::log::files::{
    LEADER_EPOCHS, META_PROPERTIES, RECOVERY_POINT, format_leader_epochs, format_recovery_point,
    parse_leader_epochs,
};
use crate::metadata::ClusterImage;
use error::io_error;
use lead::new_quorum;
pub use load::Loaded;
pub(crate) use load::check_levels;
use load::{BOOTSTRAP, Names, QUORUM_STATE, log_path};

/// The size of a change of one partition's leader epoch. A start after a crash changes all epochs, even on a full disk.
const EPOCH_CHANGE_BYTES: u64 = 64;

/// The metadata log, open for appending.
#[derive(Debug)]
pub struct MetadataLog {
    directory: PathBuf,
    file: WriteFile,
    path: PathBuf,
    /// The first offset of the file.
    base: Offset,
    /// The position of the next batch.
    position: u64,
    /// The end of the reserved space.
    reserved: u64,
    next_offset: Offset,
    node: NodeId,
    epoch: LeaderEpoch,
    quorum: Quorum,
    /// Determines the versions of records.
    metadata_version: i16,
    /// An upper limit for the number of partitions.
    partitions: u64,
    /// The length of the log at which a snapshot is taken.
    snapshot_at: u64,
    poisoned: bool,
    /// The files outside of the log's directory that record its end.
    end_files: Vec<PathBuf>,
}

impl MetadataLog {
    /// Reads the log in a directory and rebuilds the state from it. `empty` is the image of this node without topics.
    ///
    /// # Errors
    ///
    /// If this node cannot use the log. The log then stays unchanged.
    pub fn load(
        directory: &Path,
        empty: ClusterImage,
        now: TimestampMs,
    ) -> Result<Loaded, MetadataLogError> {
        let mut names = read_names(directory)?;
        if upgrade::upgrade(directory, &names, &empty, &new_quorum(&empty), now)? {
            names = read_names(directory)?;
        }
        Loaded::read(directory, &names, empty)
    }

    /// True if only Kafka has written the log so far. Each start of Ringlog leaves its recovery point.
    pub fn is_kafkas(directory: &Path) -> Result<bool, MetadataLogError> {
        let names = read_names(directory)?;
        let has_served = directory.join(RECOVERY_POINT).exists();
        Ok(!has_served && !names.logs.is_empty() && !upgrade::is_due(directory, &names)?)
    }

    /// The state that [`MetadataLog::load`] would find. It has the same errors, and changes nothing.
    pub fn preview(
        directory: &Path,
        empty: ClusterImage,
    ) -> Result<ClusterImage, MetadataLogError> {
        let names = read_names(directory)?;
        match upgrade::preview(directory, &names, &empty)? {
            Some(image) => Ok(image),
            None => Loaded::read(directory, &names, empty)?.preview(),
        }
    }

    /// Appends changes, one batch each, with one sync for all. Returns the offset after them.
    ///
    /// # Errors
    ///
    /// [`MetadataLogError::Full`] leaves the log unchanged. After any other failed write or sync, the contents of the
    /// file are unknown, and the log refuses all further changes.
    pub fn append(
        &mut self,
        changes: &[Vec<Record>],
        now: TimestampMs,
    ) -> Result<Offset, MetadataLogError> {
        let records = || changes.iter().flatten();
        if records().next().is_some() {
            let new_partitions = records().filter(|it| matches!(it, Record::Partition(_)));
            self.partitions += new_partitions.count() as u64;
            let changes = changes.iter().filter(|records| !records.is_empty());
            let batches: Vec<Batch> = changes.cloned().map(Batch::Records).collect();
            self.write(&batches, records().all(frees_space), now)?;
        }
        Ok(self.next_offset)
    }

    /// Appends one change without which the broker cannot start. On a full disk, it uses the reserved space.
    #[doc(hidden)]
    pub fn append_for_start(
        &mut self,
        records: Vec<Record>,
        now: TimestampMs,
    ) -> Result<(), MetadataLogError> {
        self.write(&[Batch::Records(records)], true, now)
    }

    fn write(
        &mut self,
        batches: &[Batch],
        frees_space: bool,
        now: TimestampMs,
    ) -> Result<(), MetadataLogError> {
        let (mut bytes, mut next) = (Vec::new(), self.next_offset);
        let mut metadata_version = self.metadata_version;
        for batch in batches {
            let stamp = Stamp {
                base: next,
                epoch: self.epoch,
                time: now,
            };
            bytes.extend(batch.encode(stamp, metadata_version)?);
            metadata_version = batch.new_metadata_version().unwrap_or(metadata_version);
            next = next.plus(batch.len() as i64);
        }
        if self.poisoned {
            return Err(MetadataLogError::Poisoned);
        }
        self.check_alone()?;
        match self.make_room(bytes.len() as u64) {
            Err(why) if !frees_space || !is_full(&why) => return Err(self.refusal(why)),
            _ => self.write_bytes(&bytes, frees_space)?,
        }
        self.position += bytes.len() as u64;
        self.next_offset = next;
        self.metadata_version = metadata_version;
        // Synced batches are never cut off as incomplete. Without this file, only damage before the last change is
        // detected.
        let point = self.directory.join(RECOVERY_POINT);
        let _ = overwrite(&point, format_recovery_point(next).as_bytes());
        self.record_end();
        Ok(())
    }

    /// Keeps the end of the log in these files of the data directories, which outlast a restore of the log.
    pub fn record_end_in(&mut self, files: Vec<PathBuf>) {
        self.end_files = files;
        self.record_end();
    }

    fn record_end(&self) {
        let text = format_recovery_point(self.next_offset);
        // If a disk was unmounted, a file in its mount point would keep the next start from recognizing an empty directory.
        let is_mounted = |it: &&PathBuf| it.with_file_name(META_PROPERTIES).exists();
        for path in self.end_files.iter().filter(is_mounted) {
            let _ = overwrite(path, text.as_bytes()); // An older offset only proves less.
        }
    }

    /// A second process of Kafka begins its own epoch before it notices that the directory is locked.
    fn check_alone(&mut self) -> Result<(), MetadataLogError> {
        let state = fs::read_to_string(self.directory.join(QUORUM_STATE));
        let is_ours = match (self.file.len_bytes(), state) {
            (Ok(len), Ok(state)) => len == self.position && state == self.quorum_state(),
            (Ok(_), Err(why)) if why.kind() == io::ErrorKind::NotFound => false,
            // This may be a temporary problem, such as a lack of descriptors.
            (Err(why), _) | (_, Err(why)) => return Err(self.refusal(why)),
        };
        if is_ours {
            return Ok(());
        }
        self.poisoned = true;
        Err(MetadataLogError::Taken {
            path: self.directory.clone(),
        })
    }

    fn quorum_state(&self) -> String {
        self.quorum.state_of_leader(self.node, self.epoch)
    }

    /// Reserves space for these bytes, and the part after them for changes that free space.
    fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let spare = METADATA_RESERVE_BYTES + self.partitions * EPOCH_CHANGE_BYTES;
        let needed = self.position + bytes + spare;
        if needed <= self.reserved {
            return Ok(());
        }
        let reserved = needed + METADATA_RESERVE_BYTES;
        self.file.reserve(reserved)?;
        self.reserved = reserved;
        Ok(())
    }

    fn write_bytes(&mut self, bytes: &[u8], frees_space: bool) -> Result<(), MetadataLogError> {
        let share = match frees_space {
            true => SpareShare::All,
            false => SpareShare::ThreeQuarters,
        };
        let write = || self.file.write_all_at(bytes, self.position);
        if let Err(why) = with_spare(&self.path, share, write) {
            // Cut off the written part again. It is not synced.
            self.poisoned =
                !is_full(&why) || truncate(&self.file, &self.path, self.position).is_err();
            self.reserved = self.position;
            return Err(self.refusal(why));
        }
        self.file.sync_data().map_err(|why| {
            self.poisoned = true;
            let path = self.path.clone();
            MetadataLogError::Io { path, why }
        })
    }

    fn refusal(&self, why: io::Error) -> MetadataLogError {
        let path = self.path.clone();
        match is_full(&why) && !self.poisoned {
            true => MetadataLogError::Full { path, why },
            false => MetadataLogError::Io { path, why },
        }
    }

    /// Lets the next write fail, as on a broken disk.
    #[cfg(test)]
    pub fn fail_writes(&mut self) {
        self.file = WriteFile::broken(&self.path).expect("the log is there");
    }

    /// True if the log has grown enough for a snapshot.
    pub fn wants_snapshot(&self) -> bool {
        self.position >= self.snapshot_at && !self.poisoned
    }

    /// Writes a snapshot of the current state, and begins a new segment after it. If that fails, the log continues
    /// without it, and tries again when its size has doubled.
    pub fn snapshot(
        &mut self,
        image: &ClusterImage,
        now: TimestampMs,
    ) -> Result<(), MetadataLogError> {
        self.snapshot_at = self.position.saturating_mul(2).max(METADATA_LOG_BYTES_MAX);
        let records = image.snapshot();
        let version = self.metadata_version;
        let bytes = encode_snapshot(&self.quorum, records, version, self.epoch, now)?;
        let name = SnapshotName {
            end: self.next_offset,
            epoch: self.epoch,
        };
        self.replace_file(&name.to_string(), &bytes)?;
        let path = log_path(&self.directory, name.end);
        let io = io_error(&path);
        self.file = open_segment(&path, 0).map_err(|why| {
            // The log continues in its old segment, which no start would read while the new one exists.
            self.poisoned |= path == self.path || remove_file(&path).is_err();
            io(why)
        })?;
        keep_private(&self.directory);
        self.path.clone_from(&path);
        self.base = name.end;
        (self.position, self.reserved) = (0, 0);
        self.partitions = image.partition_count() as u64;
        self.snapshot_at = (bytes.len() as u64 * 2).max(METADATA_LOG_BYTES_MAX);
        // If the disk is full, it may have space again for the next append.
        let _ = self.make_room(0);
        let begins = EpochEntry {
            epoch: self.epoch,
            start_offset: name.end,
        };
        self.replace_file(LEADER_EPOCHS, format_leader_epochs(&[begins]))?;
        self.remove_before(name.end).map_err(io)
    }

    /// Removes the files before the newest segment, if a snapshot has their contents.
    fn remove_before(&self, base: Offset) -> io::Result<()> {
        let names = Names::read(&self.directory)?;
        names.remove_before(&self.directory, base)?;
        names
            .leftovers
            .iter()
            .try_for_each(|path| remove_file(path))
    }

    fn write_quorum_state(&self) -> Result<(), MetadataLogError> {
        let (path, state) = (self.directory.join(QUORUM_STATE), self.quorum_state());
        let written = match replace(&path, state.as_bytes()) {
            // Overwrite the file in place, because a full disk has no room for a second one. The text never gets
            // shorter.
            Err(why) if is_full(&why) => with_spare(&path, SpareShare::All, || {
                overwrite(&path, state.as_bytes())
            })
            .and_then(|()| sync(&path)),
            written => written,
        };
        written.map_err(io_error(&path))
    }

    /// Writes the start of an epoch to the leader epoch checkpoint. The file may be missing, because Kafka can rebuild
    /// it from the log.
    fn note_epoch(&self, entry: EpochEntry) {
        let path = self.directory.join(LEADER_EPOCHS);
        let known = fs::read_to_string(&path).ok();
        let known = known.and_then(|text| parse_leader_epochs(&text).ok());
        let mut entries = known.unwrap_or_default();
        let is_before = |known: &EpochEntry| {
            known.epoch < entry.epoch && known.start_offset < entry.start_offset
        };
        entries.retain(is_before);
        entries.push(entry);
        let _ = replace(&path, format_leader_epochs(&entries).as_bytes());
    }

    fn replace_file(&self, name: &str, contents: impl AsRef<[u8]>) -> Result<(), MetadataLogError> {
        let path = self.directory.join(name);
        replace(&path, contents.as_ref()).map_err(io_error(&path))
    }
}

/// Closes the log in a directory to other users, with the records that `kafka-storage format` has left beside it. A new file
/// is safe even before this, once its directory is closed.
///
/// A failure does not stop the broker: the files may belong to Kafka's user, or be on a file system without permissions.
#[doc(hidden)]
pub fn keep_private(directory: &Path) {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    let known = [directory.to_owned(), directory.with_file_name(BOOTSTRAP)];
    let paths = known.into_iter().chain(files.map(|it| it.path()));
    let failures = paths.filter_map(|path| Some((close_to_others(&path).err()?, path)));
    if let Some((why, path)) = failures.collect::<Vec<_>>().first() {
        tracing::warn!(
            target: "ringlog::control::metadata_log",
            path = %path.display(), %why,
            "other users may be able to read the credentials in the metadata log: run chmod -R o= on it as its owner"
        );
    }
}

fn read_names(directory: &Path) -> Result<Names, MetadataLogError> {
    Names::read(directory).map_err(io_error(directory))
}

/// True if the change must work on a full disk: it frees space, or belongs to the start of a broker that can then
/// free space.
fn frees_space(record: &Record) -> bool {
    if let Record::Config(it) = record {
        let names = [
            "retention.ms",
            "retention.bytes",
            crate::metadata::DECOY_KEY,
        ];
        return names.iter().any(|name| it.name.ends_with(name));
    }
    matches!(
        record,
        Record::RemoveTopic(_)
            | Record::PartitionChange(_)
            | Record::RegisterBroker(_)
            | Record::BrokerRegistrationChange(_)
    )
}

/// Cuts a segment. If its last block is shared with a copy, that needs disk space, even if the length does not change.
fn truncate(file: &WriteFile, path: &Path, len: u64) -> io::Result<()> {
    with_spare(path, SpareShare::All, || match file.set_len(len) {
        Err(why) if is_full(&why) && file.len_bytes()? == len => Ok(()),
        result => result,
    })
}

/// Creates or opens a segment, and cuts it at the end of its batches.
fn open_segment(path: &Path, position: u64) -> io::Result<WriteFile> {
    let file = WriteFile::open(path)?;
    if file.len_bytes()? != position {
        truncate(&file, path, position)?;
    }
    file.sync_all()?;
    path.parent().map_or(Ok(()), sync_directory)?;
    Ok(file)
}

#[cfg(test)]
mod tests;
