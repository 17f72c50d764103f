//! Finds the directory that an entry of the journal belongs to.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use super::paths_in;
use crate::base::{PartitionIndex, TopicPartition};
use crate::boot::recover::places::was_moved;
use crate::log::files::{
    JOURNAL_FOLDER, PARTITION_METADATA, parse_deleted_directory, parse_partition_directory,
    partition_directory,
};
use crate::log::journal::{NameHash, Target};
use crate::shard::storage::files::{has_records, owner};

/// The kind of the error for a partition with two directories.
pub(super) const HAS_RIVAL: io::ErrorKind = io::ErrorKind::ResourceBusy;

#[derive(Default)]
pub(super) struct Directories {
    /// The directories of partitions by their names, first those beside the journal.
    named: BTreeMap<(NameHash, PartitionIndex), Vec<PathBuf>>,
    /// The partitions whose directories the broker has renamed for their deletion.
    pub deleted: BTreeSet<TopicPartition>,
    /// Those that this replay has created or completed. `None` if it has failed to, and goes on without the records.
    pub made: BTreeMap<TopicPartition, Option<PathBuf>>,
    /// Those in which a sync has failed, with the reasons. A second one would succeed without saving anything.
    pub failed: BTreeMap<PathBuf, io::Error>,
    /// The data directories whose own journals are not replayed yet.
    pub later: Vec<PathBuf>,
}

impl Directories {
    pub(super) fn list(data_dir: &Path, others: &[&Path]) -> io::Result<Directories> {
        let mut paths = paths_in(data_dir)?;
        for other in others.iter().filter(|it| **it != data_dir) {
            paths.extend(paths_in(other)?);
        }
        let mut all = Directories::default();
        for path in paths {
            let name = path.file_name().and_then(|name| name.to_str());
            if let Some((_, partition)) = name.and_then(parse_deleted_directory) {
                let topic = owner(&path).ok().flatten().filter(|_| !was_moved(&path));
                all.deleted
                    .extend(topic.map(|topic| TopicPartition { topic, partition }));
            } else if let Some((topic, index)) = name.and_then(parse_partition_directory)
                && path.ends_with(partition_directory(topic, index))
            {
                let key = (NameHash::of(topic), index);
                all.named.entry(key).or_default().push(path);
            }
        }
        Ok(all)
    }

    /// True if the journal beside this directory may have newer entries for it.
    pub(super) fn is_for_later(&self, directory: &Path) -> bool {
        let mut later = self.later.iter();
        later.any(|it| directory.parent() == Some(it) && it.join(JOURNAL_FOLDER).exists())
    }

    /// The directory of an entry's partition. It comes with an error if only its name shows that, if it has failed, or if
    /// another one has records, too.
    pub(super) fn find(&self, target: &Target) -> Option<(&Path, io::Result<()>)> {
        let named = match self.made.get(&target.partition) {
            Some(made) => made.as_slice(),
            None => self.named.get(&(target.name, target.partition.partition))?,
        };
        let mut found = named.iter().filter_map(|path| {
            let checked = match owner(path) {
                Ok(Some(topic)) if topic == target.partition.topic => {
                    self.failed.get(path).map_or(Ok(()), |why| Err(copy_of(why)))
                }
                Ok(Some(_)) => return None, // The name belongs to a later topic.
                Ok(None) if !has_records(path) => return None,
                Ok(None) if !path.exists() => Err(io::Error::other("the target of the symbolic link does not exist")),
                Ok(None) => Err(io::Error::other(format!(
                    "{PARTITION_METADATA} is missing (if these are the partition's files, write the lines `version: 0` and `topic_id: {}` to it)",
                    target.partition.topic
                ))),
                Err(why) => Err(why),
            };
            Some((path.as_path(), checked))
        });
        let (first, checked) = found.next()?;
        // The operator has yet to choose, and might remove the one with the records.
        let rival = found.find(|(path, _)| !was_moved(path) && has_records(path));
        Some(match rival {
            None => (first, checked),
            Some(rival) if was_moved(first) => rival,
            Some((rival, _)) => {
                let why = format!(
                    "the same partition is in {}, so move one of the two directories away",
                    rival.display()
                );
                (first, Err(io::Error::new(HAS_RIVAL, why)))
            }
        })
    }
}

fn copy_of(error: &io::Error) -> io::Error {
    let other = || io::Error::new(error.kind(), error.to_string());
    error
        .raw_os_error()
        .map_or_else(other, io::Error::from_raw_os_error)
}
