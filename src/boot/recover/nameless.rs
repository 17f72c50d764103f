//! Gives their names to the new partitions that a replay has created while another topic had the name. One of the two topics is
//! deleted, and only the cluster's state says which one.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::places::PlaceError;
use super::restore::restore_all;
use crate::base::TopicPartition;
use crate::base::defects::{Defect, has};
use crate::io::files::{remove_file, rename, replace};
use crate::log::files::{
    JOURNAL_FOLDER, parse_partition_directory, partition_directory, stray_directory,
};
use crate::metadata::ClusterImage;
use crate::node::journal_folder;
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::shard::storage::files::owner;
use crate::shard::storage::stray::{StrayReason, rename_to_stray, save_checkpointed};

/// The name of such a directory. It is that of a stray one, which is right if its topic is the deleted one. Other stray directories
/// have a random number instead of the topic's id.
pub(crate) fn interim_name(topic: &str, id: TopicPartition) -> String {
    stray_directory(topic, id.partition, u128::from_be_bytes(id.topic.0))
}

/// The file that lists them. It keeps the journal's folder, and so other brokers away, until a start has renamed them.
pub(crate) fn list_in(data_dir: &Path) -> PathBuf {
    data_dir.join(JOURNAL_FOLDER).join("nameless")
}

/// Adds directories to that list. Returns all of it that still exist.
pub(crate) fn note(data_dir: &Path, mut all: Vec<PathBuf>) -> io::Result<Vec<PathBuf>> {
    let (list, is_new) = (list_in(data_dir), !all.is_empty());
    match fs::read_to_string(&list) {
        Ok(known) => all.extend(known.lines().map(|name| data_dir.join(name))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    all.retain(|it| it.exists());
    all.sort();
    all.dedup();
    if is_new {
        let names = all.iter().filter_map(|it| it.file_name()?.to_str());
        replace(&list, Vec::from_iter(names).join("\n").as_bytes())?;
    }
    Ok(all)
}

/// Renames those whose topics exist, and then [restores](restore_all) the other stray directories whose partitions do.
pub(crate) fn name_all(log_dirs: &LogDirs, image: &ClusterImage) -> Result<(), PlaceError> {
    if has(Defect::TakenNameLosesRecords) {
        return Ok(());
    }
    for log_dir in log_dirs.iter() {
        let unreadable = |why| {
            let path = log_dir.path.clone();
            PlaceError::Unreadable { path, why }
        };
        for entry in fs::read_dir(&log_dir.path).map_err(unreadable)? {
            let path = entry.map_err(unreadable)?.path();
            if let Some((topic, id)) = partition_of(&path, image) {
                name(log_dir, &path, topic, id)
                    .map_err(|why| PlaceError::Nameless { path, why })?;
            }
        }
        let path = list_in(&log_dir.path);
        if path.exists() {
            let removed = remove_file(&path);
            let removed = removed.and_then(|()| journal_folder::remove_if_empty(&log_dir.path));
            removed.map_err(|why| PlaceError::Nameless { path, why })?;
        }
    }
    restore_all(log_dirs, image)
}

fn partition_of<'a>(path: &Path, image: &'a ClusterImage) -> Option<(&'a str, TopicPartition)> {
    let name = path
        .file_name()?
        .to_str()
        .filter(|it| it.ends_with("-stray"))?;
    // The topic's name may be shortened.
    let (_, partition) = parse_partition_directory(name.rsplit_once('.')?.0)?;
    let topic = image.topic_by_id(owner(path).ok()??)?;
    topic.partition(partition).filter(|it| image.is_here(it))?;
    let id = TopicPartition {
        topic: topic.id,
        partition,
    };
    (name == interim_name(&topic.name, id)).then_some((&topic.name, id))
}

fn name(log_dir: &LogDir, interim: &Path, topic: &str, id: TopicPartition) -> io::Result<()> {
    let usual = log_dir.path.join(partition_directory(topic, id.partition));
    if owner(&usual)? == Some(id.topic) {
        return Err(io::Error::other(format!(
            "{} has the same partition",
            usual.display()
        )));
    }
    save_checkpointed(log_dir, topic, id.partition);
    log_dir.checkpoints.forget(topic, id.partition)?;
    if usual.exists() {
        let aside = rename_to_stray(&usual, topic, id.partition, StrayReason::Unknown)?;
        tracing::warn!(
            directory = %usual.display(), kept_as = %aside.display(),
            "renamed the directory of a deleted topic: delete it if you do not need its data"
        );
    }
    rename(interim, &usual)
}
