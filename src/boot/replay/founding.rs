//! Creates the files of new partitions whose first records only the journal has.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};

use super::directories::Directories;
use super::{OnDamage, ReplayError, Replayed, at, paths_in};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicId, TopicPartition};
use crate::boot::recover::nameless::interim_name;
use crate::limits::FOUNDED_TOGETHER_MAX;
use crate::log::files::{
    CLEANER_OFFSETS, FileKind, FileName, LOG_START_OFFSETS, format_leader_epochs,
    parse_partition_directory, partition_directory,
};
use crate::log::journal::{Entry, Target};
use crate::node::log_dirs::LogDir;
use crate::shard::storage::files::{Site, found, has_records, owner};

/// A partition whose files are missing or incomplete, because the broker has ended before it had made them.
pub(super) struct Unfounded {
    id: TopicPartition,
    topic: String,
    /// Its directory, if that has the topic's id already.
    begun: Option<PathBuf>,
}

impl Unfounded {
    /// Judges a partition by its notes, and by its `first` entry with records.
    pub(super) fn of(
        notes: &[Entry<'_>],
        first: &Target,
        directories: &Directories,
    ) -> Option<Unfounded> {
        let id = first.partition;
        let name = notes.iter().find(|it| !it.bytes.is_empty())?;
        let topic = str::from_utf8(name.bytes).ok()?;
        // The name becomes part of a path.
        parse_partition_directory(&partition_directory(topic, id.partition))?;
        let were_made = notes.iter().any(|it| it.bytes.is_empty())
            || (first.segment, first.position) != (Offset::ZERO, 0);
        if were_made || directories.made.contains_key(&id) || has(Defect::ReplayCreatesNoFiles) {
            return None;
        }
        let begun = match directories.find(first) {
            Some((directory, Ok(()))) if is_unused(directory) => Some(directory.to_owned()),
            Some(_) => return None,
            None => None,
        };
        let topic = topic.to_owned();
        Some(Unfounded { id, topic, begun })
    }
}

/// True if the directory has at most an empty first segment. The entries of the directory may then not be durable.
fn is_unused(directory: &Path) -> bool {
    let is_later = |path: &PathBuf| {
        let name = path
            .file_name()
            .and_then(|it| FileName::parse(it.to_str()?));
        name.is_some_and(|it| it.kind == FileKind::Log && it.offset > Offset::ZERO)
    };
    !has_records(directory) && paths_in(directory).is_ok_and(|all| !all.iter().any(is_later))
}

/// Creates the files durably, and adds them to `directories`.
///
/// # Errors
/// If any of them cannot be created. A start would take a partition without a directory for an empty one.
pub(super) fn create(
    data_dir: &Path,
    all: &[Unfounded],
    on_damage: OnDamage,
    directories: &mut Directories,
    replayed: &mut Replayed,
) -> Result<(), ReplayError> {
    let log_dir = LogDir::read(TopicId::ZERO, data_dir, false);
    let mut taken: BTreeSet<PathBuf> = all.iter().filter_map(|it| it.begun.clone()).collect();
    for round in all.chunks(FOUNDED_TOGETHER_MAX) {
        let site = |it: &Unfounded| {
            let usual = data_dir.join(partition_directory(&it.topic, it.id.partition));
            let directory = match &it.begun {
                Some(begun) => begun.clone(),
                None if matches!(owner(&usual), Ok(None)) && taken.insert(usual.clone()) => usual,
                None => {
                    let interim = data_dir.join(interim_name(&it.topic, it.id));
                    replayed.nameless.push(interim.clone());
                    interim
                }
            };
            Site {
                directory,
                topic: it.id.topic,
                epochs: format_leader_epochs(&[]), // Recovery takes them from the batches.
                segment: Offset::ZERO,
            }
        };
        let sites: Vec<Site> = round.iter().map(site).collect();
        let results = found(&log_dir, &sites);
        for ((it, Site { directory, .. }), result) in round.iter().zip(sites).zip(results) {
            let is_taken = || io::Error::other("it belongs to another topic");
            let made = match result.and_then(|file| file.ok_or_else(is_taken)) {
                Ok(_) => {
                    let files = paths_in(&directory).unwrap_or_default();
                    hand_over(data_dir, files.iter().chain([&directory]));
                    Some(directory)
                }
                Err(why) if !on_damage.gives_up(&why) => return Err(at(&directory)(why)),
                Err(_) => {
                    replayed.skipped.push(directory);
                    None
                }
            };
            directories.made.insert(it.id, made);
        }
    }
    let checkpoints = [LOG_START_OFFSETS, CLEANER_OFFSETS].map(|it| data_dir.join(it));
    hand_over(data_dir, checkpoints.iter());
    Ok(())
}

/// Gives files to the owner of a directory. The command may run as root, and the broker has to write them later.
pub(super) fn hand_over<'a>(directory: &Path, paths: impl Iterator<Item = &'a PathBuf>) {
    let Ok(model) = directory.metadata() else {
        return;
    };
    for path in paths {
        let _ = lchown(path, Some(model.uid()), Some(model.gid()));
    }
}
