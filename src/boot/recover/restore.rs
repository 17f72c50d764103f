//! Gives stray directories their names back, if the metadata knows their partitions again.
//!
//! An earlier start may have had metadata that was too old, or that of another cluster. The topic id in a directory proves which
//! partition it is, and its [name](stray) proves that the replica has not continued without it. Each stray directory of
//! this node's replicas is restored or superseded here before the partition can change, or it keeps the partition offline.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::directory::Directory;
use super::places::{PlaceError, was_moved};
use super::segment::Opened;
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicPartition};
use crate::io::files::rename;
use crate::log::files::partition_directory;
use crate::metadata::{ClusterImage, Topic, is_named};
use crate::node::checkpoints::strays::RestoredOffsets;
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::shard::storage::files::{has_records, owner};
use crate::shard::storage::stray::{self, StrayDirectory, StrayReason};

/// The reasons why a stray directory is not restored.
#[derive(Clone, Copy, Debug, Error)]
enum Rejection {
    #[error("the partition has another directory")]
    HasOtherDirectory,
    #[error("the partition may have changed since it was set aside")]
    NotRestorable,
    #[error("the metadata does not have the replica in this data directory")]
    AssignedElsewhere,
    #[error("the partition received more records after this directory was set aside")]
    Outdated,
}

/// A stray directory of a partition that this node has.
struct Candidate<'a> {
    log_dir: &'a LogDir,
    path: PathBuf,
    topic: &'a Topic,
    id: TopicPartition,
    is_restorable: bool,
}

/// Call this before the start looks for the directories of the partitions.
pub(super) fn restore_all(log_dirs: &LogDirs, image: &ClusterImage) -> Result<(), PlaceError> {
    if has(Defect::StraysAreNotRestored) {
        return Ok(());
    }
    let mut chosen = Vec::new();
    for candidates in find_candidates(log_dirs, image)?.into_values() {
        let choice = choose(log_dirs, image, &candidates)?;
        for (index, candidate) in candidates.into_iter().enumerate() {
            match choice {
                Ok(best) if best == index => chosen.push(candidate),
                Ok(_) => candidate.reject(Rejection::HasOtherDirectory)?,
                Err(Rejection::AssignedElsewhere)
                    if candidate.is_restorable && candidate.is_only_replica() =>
                {
                    candidate.hold_offline(log_dirs)
                }
                Err(reason) => candidate.reject(reason)?,
            }
        }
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
            let Some(StrayDirectory { id, is_restorable }) = stray::identify(&path) else {
                continue;
            };
            let info = image.partition(id.topic, id.partition);
            let topic = image.topic_by_id(id.topic);
            if let Some(topic) = topic.filter(|_| info.is_some_and(|it| image.is_here(it))) {
                found.entry(id).or_default().push(Candidate {
                    log_dir,
                    path,
                    topic,
                    id,
                    is_restorable,
                });
            } else if is_restorable {
                log_dirs.restorable_strays().insert(id);
                log_dirs
                    .unknown_strays()
                    .extend(info.is_none().then_some(id));
            }
        }
    }
    Ok(found)
}

/// The index of the directory with the latest state of one partition, or the reason why there is none.
fn choose(
    log_dirs: &LogDirs,
    image: &ClusterImage,
    candidates: &[Candidate<'_>],
) -> Result<Result<usize, Rejection>, PlaceError> {
    let has_directory =
        |stray: &Candidate<'_>| log_dirs.iter().any(|it| stray.has_own_directory(it));
    if candidates.first().is_some_and(has_directory) {
        return Ok(Err(Rejection::HasOtherDirectory));
    }
    // An interrupted move leaves a restorable directory on each of its two disks.
    let restorable = || {
        candidates
            .iter()
            .enumerate()
            .filter(|it| it.1.is_restorable)
    };
    let mut measured = Vec::new();
    for (index, candidate) in restorable() {
        let end = log_end(&candidate.path).map_err(unreadable(&candidate.path))?;
        measured.push((end, index, candidate));
    }
    let best = measured.into_iter();
    let Some((end, index, best)) = best.max_by_key(|(end, _, it)| (*end, !was_moved(&it.path)))
    else {
        return Ok(Err(Rejection::NotRestorable));
    };
    if !restorable().any(|it| it.1.is_in_assigned_directory(image)) {
        return Ok(Err(Rejection::AssignedElsewhere));
    }
    if log_dirs
        .iter()
        .any(|it| best.recovery_point(it) > Some(end))
    {
        return Ok(Err(Rejection::Outdated));
    }
    Ok(Ok(index))
}

impl Candidate<'_> {
    /// The metadata may be an old copy, or the directory was moved by hand. So it may still have the only records of its partition.
    fn hold_offline(self, log_dirs: &LogDirs) {
        log_dirs.unknown_strays().insert(self.id);
        tracing::error!(
            stray = %self.path.display(), name = %self.usual_path(self.log_dir).display(),
            "a partition is offline, because it has only a stray directory, and the metadata assigns it to another data directory: \
             stop the broker, then rename the stray directory to the logged name to serve it, or move it away to let the partition \
             start empty"
        );
    }

    /// Keeps the directory, and makes sure that no later start serves it. That start may no longer see the reason.
    fn reject(self, reason: Rejection) -> Result<(), PlaceError> {
        let mut path = self.path.clone();
        if self.is_restorable {
            let renamed = stray::rename_to_stray(
                &path,
                &self.topic.name,
                self.id.partition,
                StrayReason::Superseded,
            );
            path = renamed.map_err(|why| PlaceError::OutdatedStray { path, why })?;
        }
        tracing::warn!(
            stray = %path.display(), reason = reason.to_string(),
            "a stray directory is not served: copy its records if you need them, then delete it"
        );
        Ok(())
    }

    /// False if the replica has continued elsewhere, for example while this disk was not mounted.
    fn is_in_assigned_directory(&self, image: &ClusterImage) -> bool {
        let info = image.partition(self.id.topic, self.id.partition);
        let assigned = info.filter(|_| image.names_directories()).and_then(|it| {
            if image.is_alone() {
                Some(it.directory)
            } else {
                it.reported_directory(image.settings().node_id)
            }
        });
        assigned.is_none_or(|it| !is_named(it) || it == self.log_dir.id)
    }

    fn is_only_replica(&self) -> bool {
        let info = self.topic.partition(self.id.partition);
        info.is_some_and(|it| it.replicas.len() == 1)
    }

    fn usual_path(&self, log_dir: &LogDir) -> PathBuf {
        let name = partition_directory(&self.topic.name, self.id.partition);
        log_dir.path.join(name)
    }

    /// True if recovery would take the directory with the partition's name for the partition.
    fn has_own_directory(&self, log_dir: &LogDir) -> bool {
        let path = self.usual_path(log_dir);
        match owner(&path) {
            Ok(Some(topic)) => topic == self.id.topic,
            Ok(None) => path.symlink_metadata().is_ok() && has_records(&path),
            Err(_) => true,
        }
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
