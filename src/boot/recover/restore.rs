//! Gives stray directories their names back, if the metadata knows their partitions again.
//!
//! An earlier start may have had metadata that was too old, or that of another cluster. The topic id in a directory proves which
//! partition it is, so no operator has to rename anything.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::directory::Directory;
use super::places::{PlaceError, was_moved};
use super::segment::Opened;
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicPartition};
use crate::io::files::rename;
use crate::log::files::partition_directory;
use crate::metadata::{ClusterImage, Topic};
use crate::node::checkpoints::strays::RestoredOffsets;
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::shard::storage::files::{has_records, owner};
use crate::shard::storage::stray::{self, StrayReason};

/// A stray directory of a partition that this node has.
struct Candidate<'a> {
    log_dir: &'a LogDir,
    path: PathBuf,
    topic: &'a Topic,
    id: TopicPartition,
}

/// Call this before the start looks for the directories of the partitions.
pub(super) fn restore_all(log_dirs: &LogDirs, image: &ClusterImage) -> Result<(), PlaceError> {
    if has(Defect::StraysAreNotRestored) {
        return Ok(());
    }
    let mut chosen = Vec::new();
    for candidates in find_candidates(log_dirs, image)?.into_values() {
        chosen.extend(choose(log_dirs, candidates)?);
    }
    for log_dir in log_dirs.iter() {
        let here = chosen.iter().filter(|it| it.log_dir.id == log_dir.id);
        restore(log_dir, &here.collect::<Vec<_>>())?;
    }
    Ok(())
}

fn find_candidates<'a>(
    log_dirs: &'a LogDirs,
    image: &'a ClusterImage,
) -> Result<BTreeMap<TopicPartition, Vec<Candidate<'a>>>, PlaceError> {
    let mut found: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for log_dir in log_dirs.iter() {
        for entry in fs::read_dir(&log_dir.path).map_err(unreadable(&log_dir.path))? {
            let path = entry.map_err(unreadable(&log_dir.path))?.path();
            let Some(id) = stray::restorable_partition(&path) else {
                continue;
            };
            let topic = image.topic_by_id(id.topic);
            let Some((topic, info)) = topic.zip(image.partition(id.topic, id.partition)) else {
                log_dirs.unknown_strays().insert(id);
                continue;
            };
            // A data directory that is missing may have a newer log.
            let reported = info.reported_directory(image.settings().node_id);
            let mut directories = reported.into_iter().chain([info.directory]);
            if image.is_here(info) && !directories.any(|it| log_dirs.lacks(it)) {
                found.entry(id).or_default().push(Candidate {
                    log_dir,
                    path,
                    topic,
                    id,
                });
            }
        }
    }
    Ok(found)
}

/// The longest log of one partition, unless the node has or had a newer one.
fn choose<'a>(
    log_dirs: &LogDirs,
    candidates: Vec<Candidate<'a>>,
) -> Result<Option<Candidate<'a>>, PlaceError> {
    let Some(first) = candidates.first() else {
        return Ok(None);
    };
    if let Some(directory) = log_dirs.iter().find_map(|it| first.own_directory(it)) {
        tracing::warn!(
            directory = %directory.display(), stray = %first.path.display(),
            "a partition also has a stray directory, which is not served: copy its records if you need them, then delete it"
        );
        return Ok(None);
    }
    let mut measured = Vec::new();
    for candidate in candidates {
        let end = log_end(&candidate.path).map_err(unreadable(&candidate.path))?;
        measured.push((end, candidate));
    }
    let best = measured.into_iter();
    let Some((end, best)) = best.max_by_key(|(end, it)| (*end, !was_moved(&it.path))) else {
        return Ok(None);
    };
    let synced = log_dirs.iter().filter_map(|it| best.recovery_point(it));
    if let Some(synced) = synced.max().filter(|synced| *synced > end) {
        tracing::warn!(
            stray = %best.path.display(), end_offset = %end, synced_offset = %synced,
            "a stray directory is not served, because its partition had more records later: restore the partition's own directory"
        );
        return Ok(None);
    }
    Ok(Some(best))
}

impl Candidate<'_> {
    fn usual_path(&self, log_dir: &LogDir) -> PathBuf {
        let name = partition_directory(&self.topic.name, self.id.partition);
        log_dir.path.join(name)
    }

    /// The directory with the partition's name, if recovery would take it for the partition.
    fn own_directory(&self, log_dir: &LogDir) -> Option<PathBuf> {
        let path = self.usual_path(log_dir);
        let is_own = match owner(&path) {
            Ok(Some(topic)) => topic == self.id.topic,
            Ok(None) => path.symlink_metadata().is_ok() && has_records(&path),
            Err(_) => true,
        };
        is_own.then_some(path)
    }

    /// The checkpoints have only names, so they are about another topic if that has the directory.
    fn recovery_point(&self, log_dir: &LogDir) -> Option<Offset> {
        let checkpoints = &log_dir.checkpoints;
        let point = checkpoints.recovery_point(self.topic, self.id.partition);
        point.filter(|_| !self.usual_path(log_dir).exists())
    }
}

/// The offset that the log in a directory has reached, at least. Recovery judges any damage before it.
fn log_end(path: &Path) -> io::Result<Offset> {
    let directory = Directory::list(path)?;
    let reached = match directory.segments.last() {
        Some(base) => Opened::open(&directory, *base)?.reached(),
        None => None,
    };
    let synced = directory.synced_end(None);
    Ok(reached.map_or(synced, |reached| reached.max(synced)))
}

/// After a crash between any two steps, the next start repeats the remaining ones.
fn restore(log_dir: &LogDir, chosen: &[&Candidate<'_>]) -> Result<(), PlaceError> {
    let Some(first) = chosen.first() else {
        return Ok(());
    };
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |why| PlaceError::Nameless { path, why }
    };
    // Another topic with the same name may have the directory, and then the entries in the checkpoints.
    for candidate in chosen {
        stray::save_checkpointed(log_dir, &candidate.topic.name, candidate.id.partition);
    }
    let offsets = chosen.iter().map(|it| RestoredOffsets {
        topic: &it.topic.name,
        partition: it.id.partition,
        offsets: stray::saved_offsets(&it.path),
    });
    let restored = log_dir.checkpoints.restore(&offsets.collect::<Vec<_>>());
    restored.map_err(failed(&first.path))?;
    for candidate in chosen {
        rename_back(candidate).map_err(failed(&candidate.path))?;
    }
    Ok(())
}

fn rename_back(candidate: &Candidate<'_>) -> io::Result<()> {
    let usual = candidate.usual_path(candidate.log_dir);
    if usual.exists() {
        let (topic, index) = (&candidate.topic.name, candidate.id.partition);
        let aside = stray::rename_to_stray(&usual, topic, index, StrayReason::Unknown)?;
        tracing::warn!(
            directory = %usual.display(), kept_as = %aside.display(),
            "renamed the directory of another topic with the same name: delete it if you do not need its data"
        );
    }
    rename(&candidate.path, &usual)?;
    tracing::info!(
        directory = %usual.display(), stray = %candidate.path.display(),
        "restored a stray directory, because the metadata has its partition again"
    );
    Ok(())
}

fn unreadable(path: &Path) -> impl FnOnce(io::Error) -> PlaceError {
    let path = path.to_owned();
    move |why| PlaceError::Unreadable { path, why }
}
