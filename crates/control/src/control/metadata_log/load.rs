//! Reads the metadata log at the start. This module writes nothing, so a refused directory stays unchanged.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::MetadataLogError;
use super::error::{apply_error, io_error};
use crate::base::{LeaderEpoch, NodeId, Offset, TimestampMs};
use crate::io::files::remove_file;
use crate::io::segment_file::SegmentFile;
use crate::kraft::{
    Batch, METADATA_VERSION, METADATA_VERSIONS, QuorumError, QuorumState, Record, RecordError,
    Replay, SnapshotName, is_supported,
};
use crate::log::files::{FileKind, FileName, RECOVERY_POINT, parse_recovery_point};
use crate::log::recovery::{Cut, recover};
use crate::log::{ActiveSegment, LogConfig};
use crate::metadata::ClusterImage;
use crate::metadata::upgrade::UpgradeError;
use crate::protocol::records::BatchView;

/// The file with the epoch of the quorum.
pub(super) const QUORUM_STATE: &str = "quorum-state";

/// Up to Kafka 4.3, `kafka-storage format` wrote the first features to this file in the data directory.
pub(super) const BOOTSTRAP: &str = "bootstrap.checkpoint";

/// The suffix of incomplete files.
const FRESH_SUFFIX: &str = ".tmp";

/// The suffix of snapshots.
const SNAPSHOT_SUFFIX: &str = ".checkpoint";

/// The files of the directory, by name.
#[derive(Debug, Default)]
pub(super) struct Names {
    /// The first offsets of the segments.
    pub logs: Vec<Offset>,
    pub snapshots: Vec<SnapshotName>,
    /// Snapshots of the first releases of Ringlog, `<offset>.checkpoint`.
    pub earlier_snapshots: Vec<PathBuf>,
    /// Other files of segments, with the segment's offset.
    pub others: Vec<(Offset, PathBuf)>,
    pub leftovers: Vec<PathBuf>,
}

impl Names {
    pub(super) fn read(directory: &Path) -> io::Result<Names> {
        let mut names = Names::default();
        let entries = match fs::read_dir(directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(names),
            entries => entries?,
        };
        for entry in entries {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            match FileName::parse(&name) {
                Some(file) if file.kind == FileKind::Log && !file.deleted => {
                    names.logs.push(file.offset)
                }
                Some(file) => names.others.push((file.offset, path)),
                None if name.ends_with(FRESH_SUFFIX) => names.leftovers.push(path),
                None => match SnapshotName::parse(&name) {
                    Some(snapshot) => names.snapshots.push(snapshot),
                    None if name.ends_with(SNAPSHOT_SUFFIX) => names.earlier_snapshots.push(path),
                    None => {}
                },
            }
        }
        names.logs.sort_unstable();
        names.snapshots.sort_unstable();
        names.earlier_snapshots.sort_unstable();
        Ok(names)
    }

    /// Removes the files before the segment at `base`, if a snapshot has their contents.
    pub(super) fn remove_before(&self, directory: &Path, base: Offset) -> io::Result<()> {
        let Some(newest) = self.snapshot().filter(|newest| newest.end >= base) else {
            return Ok(());
        };
        let older = self.snapshots.iter().filter(|name| **name != newest);
        let older = older.map(|name| directory.join(name.to_string()));
        let logs = self.logs.iter().filter(|log| **log < base);
        let others = self.others.iter().filter(|(offset, _)| *offset < base);
        let mut all = older
            .chain(logs.map(|log| log_path(directory, *log)))
            .chain(others.map(|it| it.1.clone()));
        all.try_for_each(|path| remove_file(&path))
    }

    /// The newest snapshot, except for the one that `kafka-storage format` writes.
    pub(super) fn snapshot(&self) -> Option<SnapshotName> {
        let newest = self.snapshots.last().copied();
        newest.filter(|snapshot| snapshot.end > Offset::ZERO)
    }
}

/// A segment after reading it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// The position after its last batch.
    pub position: u64,
}

/// The contents of the log.
#[derive(Debug)]
pub struct Loaded {
    pub(super) directory: PathBuf,
    pub(super) image: ClusterImage,
    pub(super) replay: Replay,
    /// The offset after the last record.
    pub(super) end: Offset,
    /// The highest epoch that the log or `quorum-state` names.
    pub(super) epoch: LeaderEpoch,
    /// The newest segment, if any.
    pub(super) newest: Option<Segment>,
    /// The records that `kafka-storage format` has written for the first leader.
    pub(super) first: Vec<Record>,
}

impl Loaded {
    /// Reads the log and checks that this node may continue it. `empty` is the image of the node without topics.
    pub(super) fn read(
        directory: &Path,
        names: &Names,
        empty: ClusterImage,
    ) -> Result<Loaded, MetadataLogError> {
        let mut loaded = Loaded {
            directory: directory.to_owned(),
            image: empty,
            replay: Replay::default(),
            end: Offset::ZERO,
            epoch: LeaderEpoch(0),
            newest: None,
            first: Vec::new(),
        };
        loaded.first = read_formatted(directory, names, &mut loaded.replay)?;
        if let Some(snapshot) = names.snapshot() {
            loaded.snapshot(directory, snapshot)?;
        }
        for (place, base) in names.logs.iter().enumerate() {
            let next = names.logs.get(place + 1);
            if next.is_none_or(|next| *next > loaded.end) {
                loaded.newest = Some(loaded.segment(directory, *base, next.is_none())?);
            }
        }
        loaded.check(directory)?;
        loaded.image = loaded.image.spread_anew();
        Ok(loaded)
    }

    fn snapshot(&mut self, directory: &Path, name: SnapshotName) -> Result<(), MetadataLogError> {
        let path = directory.join(name.to_string());
        read_snapshot(&path, &mut self.replay)?;
        (self.end, self.epoch) = (name.end, name.epoch);
        self.apply(&path)
    }

    /// Applies the records of a segment that are after the current state.
    fn segment(
        &mut self,
        directory: &Path,
        base: Offset,
        is_newest: bool,
    ) -> Result<Segment, MetadataLogError> {
        let path = log_path(directory, base);
        let segment = read_segment(&path, base, is_newest, self.end, |batch| {
            self.replay.push(Batch::decode(batch)?);
            (self.end, self.epoch) = (batch.header().next_offset(), batch.header().leader_epoch);
            Ok(())
        })?;
        self.apply(&path)?;
        Ok(segment)
    }

    /// Applies the records of a whole file together, because each call copies parts of the state.
    fn apply(&mut self, path: &Path) -> Result<(), MetadataLogError> {
        let records = self.replay.take();
        let image = self.image.apply_until(&records, self.end);
        self.image = image.map_err(apply_error(path))?;
        Ok(())
    }

    fn check(&mut self, directory: &Path) -> Result<(), MetadataLogError> {
        let state = fs::read_to_string(directory.join(QUORUM_STATE)).ok();
        let state = state.and_then(|text| QuorumState::parse(&text));
        self.epoch = self
            .epoch
            .max(state.as_ref().map_or(self.epoch, |state| state.epoch));
        let settings = self.image.settings();
        // The settings name no other voter, but they may have been edited since the last election.
        let settled = state.map(|state| state.voters).unwrap_or_default();
        let quorum = &self.replay.quorum;
        let checked = match self.is_formatted_to_join() && quorum.named(&settled).is_empty() {
            true => Err(QuorumError::Joining),
            false => quorum.check(settings.node_id, self.image.directory(), &settled),
        };
        checked.map_err(|why| MetadataLogError::Quorum {
            path: directory.to_owned(),
            why,
        })?;
        self.check_features()?;
        check_alone(&self.image)?;
        check_synced(directory, self.end)?;
        self.check_writable(directory)
    }

    /// True before the first start on a formatted directory, if the settings have an address of a controller but no voters.
    /// Unless the directory names the voters, Kafka would then learn them from that controller.
    fn is_formatted_to_join(&self) -> bool {
        let settings = self.image.settings();
        let is_unused = self.image.features().is_empty() && !self.first.is_empty();
        is_unused && settings.controllers.is_empty() && !settings.bootstrap_controllers.is_empty()
    }

    /// Checks that the start can continue the log. Its files belong to another user if Kafka ran as that one.
    fn check_writable(&self, directory: &Path) -> Result<(), MetadataLogError> {
        let Some(newest) = self.newest else {
            return Ok(());
        };
        let path = log_path(directory, newest.base);
        match fs::File::options().write(true).open(&path) {
            Ok(_) => Ok(()),
            Err(why) => Err(MetadataLogError::Io { path, why }),
        }
    }

    /// Checks the levels at which the cluster runs, or will run once it has its first records.
    fn check_features(&self) -> Result<(), MetadataLogError> {
        let formatted = self.first.iter().filter_map(|record| match record {
            Record::FeatureLevel(it) => Some((&it.name, it.feature_level)),
            _ => None,
        });
        let finalized = self.image.features();
        let formatted = formatted.filter(|_| finalized.is_empty());
        let finalized = finalized.iter().map(|(name, level)| (name, *level));
        check_levels(finalized.chain(formatted))
    }
}

/// Checks that this release can run with features at these levels.
pub(crate) fn check_levels<'a>(
    levels: impl Iterator<Item = (&'a String, i16)>,
) -> Result<(), MetadataLogError> {
    for (name, level) in levels {
        if name == METADATA_VERSION && !METADATA_VERSIONS.contains(&level) {
            return Err(MetadataLogError::MetadataVersion(level));
        }
        if !is_supported(name, level) {
            let name = name.clone();
            return Err(MetadataLogError::Feature { name, level });
        }
    }
    Ok(())
}

/// Reads the first voters, which `kafka-storage format` has written. Returns its first features.
pub(super) fn read_formatted(
    directory: &Path,
    names: &Names,
    replay: &mut Replay,
) -> Result<Vec<Record>, MetadataLogError> {
    if names.snapshots.first() == Some(&SnapshotName::BOOTSTRAP) {
        read_snapshot(&directory.join(SnapshotName::BOOTSTRAP.to_string()), replay)?;
    }
    let (first, older) = (replay.take(), directory.with_file_name(BOOTSTRAP));
    if !first.is_empty() || !older.exists() {
        return Ok(first);
    }
    read_snapshot(&older, replay)?;
    Ok(replay.take())
}

fn read_snapshot(path: &Path, replay: &mut Replay) -> Result<(), MetadataLogError> {
    replay.footer = false;
    let (position, cut) = read_batches(path, Offset::ZERO, |batch| -> Result<(), RecordError> {
        replay.push(Batch::decode(batch)?);
        Ok(())
    })?;
    match cut {
        Some(cut) => Err(damaged(path, &cut)),
        None if !replay.footer => Err(MetadataLogError::Damaged {
            path: path.to_owned(),
            position,
            reason: "the end is missing".to_owned(),
        }),
        None => Ok(()),
    }
}

/// Calls `each` for the batches of a segment from the offset `next` on. Only the newest segment may end inside a batch.
pub(super) fn read_segment(
    path: &Path,
    base: Offset,
    is_newest: bool,
    mut next: Offset,
    mut each: impl FnMut(&BatchView<'_>) -> Result<(), RecordError>,
) -> Result<Segment, MetadataLogError> {
    let (mut gap, mut end) = (None, base);
    let (position, cut) = read_batches(path, base, |batch| {
        let header = batch.header();
        end = header.next_offset();
        if end <= next || gap.is_some() {
            return Ok(());
        }
        if header.base_offset != next {
            gap = Some((next, header.base_offset));
            return Ok(());
        }
        next = end;
        each(batch)
    })?;
    if let Some((expected, found)) = gap {
        let path = path.to_owned();
        return Err(MetadataLogError::Gap {
            path,
            expected,
            found,
        });
    }
    if let Some(cut) = cut {
        if !is_newest || !is_torn(path, &cut)? {
            return Err(damaged(path, &cut));
        }
        tracing::warn!(
            target: "ringlog::control::metadata_log::load",
            file = %path.display(), position = cut.position, bytes = cut.bytes, reason = %cut.reason,
            "ignored an incomplete batch that a crash left at the end of the metadata log"
        );
    }
    Ok(Segment {
        base,
        end,
        position,
    })
}

/// The offset up to which Ringlog has synced the log, at least.
pub(super) fn recovery_point(directory: &Path) -> Option<Offset> {
    parse_recovery_point(&fs::read_to_string(directory.join(RECOVERY_POINT)).ok()?)
}

/// Checks that the log has all changes that were synced.
pub(super) fn check_synced(directory: &Path, end: Offset) -> Result<(), MetadataLogError> {
    match recovery_point(directory).filter(|synced| end < *synced) {
        None => Ok(()),
        Some(synced) => Err(MetadataLogError::Missing {
            path: directory.to_owned(),
            end,
            synced,
        }),
    }
}

/// Checks that no record is elsewhere. Other brokers with replicas would also wait for a controller.
fn check_alone(image: &ClusterImage) -> Result<(), MetadataLogError> {
    let me = image.settings().node_id;
    for topic in image.topics() {
        if topic.lacks_store(image.settings()) {
            let topic = topic.name.to_string();
            return Err(MetadataLogError::Tiered { topic });
        }
        for (partition, info) in (0..).zip(&topic.partitions) {
            if info.replicas != [me] {
                let replicas: Vec<String> = info.replicas.iter().map(NodeId::to_string).collect();
                return Err(MetadataLogError::Cluster {
                    topic: topic.name.to_string(),
                    partition,
                    replicas: replicas.join(", "),
                });
            }
        }
    }
    Ok(())
}

pub(super) fn log_path(directory: &Path, base: Offset) -> PathBuf {
    directory.join(FileName::new(base, FileKind::Log).to_string())
}

/// Calls `each` for every batch of a file, until it fails. Returns the position after the last valid batch, and the
/// problem there.
pub(super) fn read_batches<E: Into<ReadError>>(
    path: &Path,
    base: Offset,
    mut each: impl FnMut(&BatchView<'_>) -> Result<(), E>,
) -> Result<(u64, Option<Cut>), MetadataLogError> {
    let io = io_error(path);
    let file = SegmentFile::open(path).map_err(io)?;
    // A process that was killed after a failed sync may have left pages in the cache that the disk lacks.
    file.drop_clean_pages(0);
    let len = file.len_bytes().map_err(io)?;
    let (time, config) = (TimestampMs(0), LogConfig::default());
    let segment = ActiveSegment::empty(base, time);
    let mut read = Ok(());
    let recovered = recover(&file, len, segment, base, &config, time, |_, batch| {
        if read.is_ok() {
            read = each(batch);
        }
    });
    let recovered = recovered.map_err(io)?;
    read.map_err(|why| why.into().at(path))?;
    let end = u64::from(recovered.segment.segment.size_bytes);
    Ok((end, recovered.cut))
}

/// The reasons why the records of a batch cannot be read.
pub(super) enum ReadError {
    Record(RecordError),
    Earlier(UpgradeError),
}

impl From<RecordError> for ReadError {
    fn from(why: RecordError) -> ReadError {
        ReadError::Record(why)
    }
}

impl From<UpgradeError> for ReadError {
    fn from(why: UpgradeError) -> ReadError {
        ReadError::Earlier(why)
    }
}

impl ReadError {
    fn at(self, path: &Path) -> MetadataLogError {
        let path = path.to_owned();
        match self {
            ReadError::Record(why) => MetadataLogError::Record { path, why },
            ReadError::Earlier(why) => MetadataLogError::Earlier { path, why },
        }
    }
}

/// True if a crash explains why a segment ends inside a batch.
pub(super) fn is_torn(path: &Path, cut: &Cut) -> Result<bool, MetadataLogError> {
    let torn = SegmentFile::open(path).and_then(|file| cut.is_torn(&file));
    torn.map_err(io_error(path))
}

pub(super) fn damaged(path: &Path, cut: &Cut) -> MetadataLogError {
    MetadataLogError::Damaged {
        path: path.to_owned(),
        position: cut.position,
        reason: cut.reason.to_string(),
    }
}
