//! Finds the data directory of each partition.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::expected::{had_records, replicas};
use super::{old_format, suspects};
use crate::base::{TopicId, TopicPartition};
use crate::boot::parallel;
use crate::limits::RECOVERY_THREADS_PER_SHARD;
use crate::log::files::{MOVED, parse_partition_directory, partition_directory};
use crate::metadata::{ClusterImage, PartitionInfo, Places, is_named};
use crate::node::log_dirs::LogDirs;
use crate::shard::storage::files::{has_records, owner};

/// The reasons why a partition has no clear place.
#[derive(Debug, Error)]
pub enum PlaceError {
    /// A data directory or a partition's directory cannot be read.
    #[error("cannot read {}: {why}", path.display())]
    Unreadable { path: PathBuf, why: io::Error },
    /// A directory that a replay has created cannot get its partition's name.
    #[doc(hidden)]
    #[error("cannot rename {} to the name of its partition: {why}: fix the cause, and try again", path.display())]
    Nameless { path: PathBuf, why: io::Error },
    /// A later start could serve the directory.
    #[doc(hidden)]
    #[error("cannot rename the outdated stray directory {}: {why}: move it out of the data directory, and try again", path.display())]
    OutdatedStray { path: PathBuf, why: io::Error },
    /// Kafka still reads such messages.
    #[error("{} {}", path.display(), old_format::ADVICE)]
    OldFormat { path: PathBuf },
    /// A partition has two directories. Only the operator knows which one is right.
    #[error(
        "the same partition is in {} and in {}: move one of these directories away",
        first.display(),
        second.display()
    )]
    Twice { first: PathBuf, second: PathBuf },
}

/// Finds the partitions of known topics. `log_dirs` are the ids and paths of the data directories.
///
/// If a data directory is missing in `log.dirs`, Kafka creates its partitions again in another one, but does not serve
/// them. So a directory without records counts only if the partition has no other one.
pub fn find<'p>(
    log_dirs: impl IntoIterator<Item = (TopicId, &'p Path)>,
    image: &ClusterImage,
) -> Result<Places, PlaceError> {
    let mut found: HashMap<TopicPartition, (TopicId, PathBuf)> = HashMap::new();
    let mut ids = Vec::new();
    for (id, path) in log_dirs {
        visit(id, path, image, &mut found)?;
        ids.push(id);
    }
    found.retain(|id, (_, directory)| {
        let info = image.partition(id.topic, id.partition);
        let is_elsewhere =
            info.is_some_and(|it| is_named(it.directory) && !ids.contains(&it.directory));
        !is_elsewhere || image.has_new_log_dir() || has_records(directory)
    });
    let places = found.into_iter().map(|(id, (log_dir, _))| (id, log_dir));
    Ok(places.collect())
}

/// The partitions that had records at the last checkpoint, and now begin without a directory.
pub fn emptied(log_dirs: &LogDirs, image: &ClusterImage, places: &Places) -> Vec<String> {
    let is_offline = |id, info: &PartitionInfo| {
        info.replicas.len() == 1 && log_dirs.with_unreplayed(id).is_some()
    };
    let emptied = replicas(image)
        .filter(|(topic, id, _)| !places.contains_key(id) && had_records(log_dirs, topic, *id));
    emptied
        .filter(|(_, id, info)| !is_offline(*id, info))
        .map(|(topic, id, _)| partition_directory(&topic.name, id.partition))
        .collect()
}

/// The partitions that have left a data directory which is missing now, and whose journal may have records of them.
pub(crate) fn moved_after_crash(
    log_dirs: &LogDirs,
    image: &ClusterImage,
    places: &Places,
) -> Vec<String> {
    let has_crashed = log_dirs.iter().any(|it| !it.was_clean);
    let moved = replicas(image).filter(|(_, id, info)| {
        let is_here = places.get(id).is_some_and(|it| !log_dirs.lacks(*it));
        has_crashed && is_here && log_dirs.lacks(info.directory)
    });
    let names = moved.map(|(topic, id, _)| partition_directory(&topic.name, id.partition));
    names.collect()
}

/// Finds the replicas in a cluster that have lost their files, have old ones, or have not finished to copy them again.
pub fn note_incomplete(log_dirs: &LogDirs, image: &ClusterImage, places: &mut Places) {
    suspects::note_incomplete(log_dirs, image, places);
}

fn visit(
    log_dir: TopicId,
    directory: &Path,
    image: &ClusterImage,
    found: &mut HashMap<TopicPartition, (TopicId, PathBuf)>,
) -> Result<(), PlaceError> {
    let unreadable = |why| {
        let path = directory.to_owned();
        PlaceError::Unreadable { path, why }
    };
    let mut partitions = Vec::new();
    for entry in fs::read_dir(directory).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        partitions.extend(partition_of(&path, image).map(|id| (id, path)));
    }
    let are_old = parallel::map(&partitions, RECOVERY_THREADS_PER_SHARD, |(_, path)| {
        old_format::is_in(path).unwrap_or(false)
    });
    for ((id, path), is_old) in partitions.into_iter().zip(are_old) {
        if is_old {
            return Err(PlaceError::OldFormat { path });
        }
        match found.entry(id) {
            Entry::Vacant(place) => {
                place.insert((log_dir, path));
            }
            Entry::Occupied(mut place) => {
                let first = place.get().1.clone();
                let [first_counts, counts] =
                    match [is_of(&first, id.topic)?, is_of(&path, id.topic)?] {
                        [true, true] => match [was_moved(&first), was_moved(&path)] {
                            [false, false] => [has_records(&first), has_records(&path)],
                            [first, path] => [!first, !path],
                        },
                        of_topic => of_topic,
                    };
                match (first_counts, counts) {
                    (true, true) => {
                        return Err(PlaceError::Twice {
                            first,
                            second: path,
                        });
                    }
                    (false, true) => drop(place.insert((log_dir, path))),
                    (_, false) => {}
                }
            }
        }
    }
    Ok(())
}

/// The partition with the name of a directory, if it exists.
fn partition_of(path: &Path, image: &ClusterImage) -> Option<TopicPartition> {
    let name = path.file_name()?.to_str()?;
    let (topic, partition) = parse_partition_directory(name)?;
    let known = image.topic(topic)?;
    known.partition(partition).filter(|it| image.is_here(it))?;
    let id = TopicPartition {
        topic: known.id,
        partition,
    };
    (name == partition_directory(topic, partition)).then_some(id)
}

/// True if the partition has moved from here to another data directory.
pub(crate) fn was_moved(directory: &Path) -> bool {
    directory.join(MOVED).exists()
}

/// False if the directory belongs to a deleted topic with the same name.
fn is_of(directory: &Path, topic: TopicId) -> Result<bool, PlaceError> {
    match owner(directory) {
        Ok(owner) => Ok(owner.is_none_or(|owner| owner == topic)),
        Err(why) => Err(PlaceError::Unreadable {
            path: directory.to_owned(),
            why,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::PartitionIndex;
    use crate::kraft::Record;
    use crate::log::files::{
        CHECKPOINTED_TOPICS, PARTITION_METADATA, RECOVERY_POINTS, format_partition_metadata,
        format_topic_ids,
    };
    use crate::metadata::testing;
    use crate::node::log_dirs::LogDir;
    use crate::protocol::messages::metadata_records::PartitionRecord;

    const TOPIC: TopicId = TopicId([7; 16]);
    const IDS: [TopicId; 2] = [TopicId([1; 16]), TopicId([2; 16])];

    #[test]
    fn a_partition_that_has_moved_to_other_brokers_has_no_place() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("t-0")).unwrap();
        let elsewhere = PartitionRecord {
            partition_id: 0,
            topic_id: TOPIC,
            replicas: vec![2],
            ..PartitionRecord::default()
        };
        let records = [testing::topic(TOPIC, "t"), Record::Partition(elsewhere)];
        let image = testing::member_image(&IDS).apply(&records).unwrap();
        let places = find([(IDS[0], root.path())], &image).unwrap();
        assert!(places.is_empty());
    }

    #[test]
    fn messages_of_old_releases_stop_the_start() {
        let root = tempfile::tempdir().unwrap();
        let log = root.path().join("t-0/00000000000000000000.log");
        fs::create_dir(root.path().join("t-0")).unwrap();
        let records = [testing::topic(TOPIC, "t"), testing::partition(TOPIC, 0, 0)];
        let image = testing::empty_image(1).apply(&records).unwrap();
        // The length is 9, and then 0, as in reserved space.
        for (length, is_fine) in [(9, false), (0, true)] {
            let mut message = [0; 100];
            message[11] = length;
            fs::write(&log, message).unwrap();
            let found = find([(IDS[0], root.path())], &image);
            assert_eq!(found.is_ok(), is_fine);
        }
    }

    #[test]
    fn a_partition_has_one_place() {
        let root = tempfile::tempdir().unwrap();
        let paths = ["a", "b"].map(|name| root.path().join(name));
        let make = |log_dir: usize, name: &str, topic: TopicId| {
            let directory = paths[log_dir].join(name);
            fs::create_dir_all(&directory).unwrap();
            let text = format_partition_metadata(topic);
            fs::write(directory.join(PARTITION_METADATA), text).unwrap();
            fs::write(directory.join("00000000000000000000.log"), "records").unwrap();
        };
        let mut records = vec![testing::topic(TOPIC, "t")];
        records.extend((0..4).map(|index| testing::partition(TOPIC, index, 0)));
        let image = testing::empty_image(1).apply(&records).unwrap();
        let earlier = TopicId([6; 16]);
        make(0, "t-0", TOPIC);
        make(1, "t-1", TOPIC);
        // The topic was deleted and created again before a crash.
        make(0, "t-2", earlier);
        make(1, "t-2", TOPIC);
        make(0, "t-3", TOPIC);
        make(1, "t-3", earlier);
        for log_dir in [0, 1] {
            make(log_dir, "other-0", TOPIC);
            make(log_dir, "t-9", TOPIC);
            make(log_dir, "t-00", TOPIC);
        }
        let log_dirs = || IDS.into_iter().zip(paths.iter().map(PathBuf::as_path));
        let places = find(log_dirs(), &image).unwrap();
        let place = |index| {
            let partition = PartitionIndex(index);
            places[&TopicPartition {
                topic: TOPIC,
                partition,
            }]
        };
        assert_eq!(places.len(), 4);
        assert_eq!([0, 1, 2, 3].map(place), [IDS[0], IDS[1], IDS[1], IDS[0]]);

        fs::remove_dir_all(paths[1].join("t-1")).unwrap();
        fs::remove_dir_all(paths[0].join("t-3")).unwrap();
        fs::write(
            paths[0].join(RECOVERY_POINTS),
            "0\n3\nt 0 9\nt 1 9\nt 3 0\n",
        )
        .unwrap();
        let read = log_dirs().map(|(id, path)| LogDir::read(id, path, true));
        let read = LogDirs::new(read.collect());
        let places = find(log_dirs(), &image).unwrap();
        assert_eq!(emptied(&read, &image, &places), ["t-1"]);
        // The topic was deleted and created again after the last checkpoint.
        let topics = format_topic_ids(&[("t".to_owned(), earlier)]);
        fs::write(paths[1].join(CHECKPOINTED_TOPICS), &topics).unwrap();
        fs::write(paths[0].join(CHECKPOINTED_TOPICS), topics).unwrap();
        let read = log_dirs().map(|(id, path)| LogDir::read(id, path, false));
        let read = LogDirs::new(read.collect());
        assert!(emptied(&read, &image, &places).is_empty());

        make(1, "t-0", TOPIC);
        let empty = paths[1].join("t-0/00000000000000000000.log");
        fs::write(empty, "").unwrap();
        assert_eq!(find(log_dirs(), &image).unwrap(), places);
        make(1, "t-0", TOPIC);
        let error = find(log_dirs(), &image).unwrap_err().to_string();
        assert!(
            error.contains("a/t-0 and in ") && error.contains("b/t-0"),
            "{error}"
        );
    }
}
