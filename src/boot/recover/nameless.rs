//! Gives their names to the new partitions that a replay has created while another topic had the name. One of the two topics is
//! deleted, and only the cluster's state says which one.

use std::fs;
use std::io;
use std::path::Path;

use super::places::PlaceError;
use super::stray;
use crate::base::TopicPartition;
use crate::base::defects::{Defect, has};
use crate::io::files::rename;
use crate::log::files::{parse_partition_directory, partition_directory, stray_directory};
use crate::metadata::ClusterImage;
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::shard::storage::files::owner;

/// The name of such a directory. It is that of a stray one, which is right if its topic is the deleted one. Other stray directories
/// have a random number instead of the topic's id.
pub(crate) fn interim_name(topic: &str, id: TopicPartition) -> String {
    stray_directory(topic, id.partition, u128::from_be_bytes(id.topic.0))
}

/// Renames those whose topics exist.
pub(crate) fn name_all(log_dirs: &LogDirs, image: &ClusterImage) -> Result<(), PlaceError> {
    for log_dir in log_dirs
        .iter()
        .filter(|_| !has(Defect::TakenNameLosesRecords))
    {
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
    }
    Ok(())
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
    log_dir.checkpoints.forget(topic, id.partition)?;
    if usual.exists() {
        let aside = stray::set_aside(&log_dir.path, topic, id.partition)?;
        tracing::warn!(
            directory = %usual.display(), kept_as = %aside.display(),
            "renamed the directory of a deleted topic: delete it if you do not need its data"
        );
    }
    rename(interim, &usual)
}
