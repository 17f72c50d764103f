//! Removes the files of deleted partitions: their directories are renamed first, and removed later. Without proof of a
//! deletion, a directory is only [set aside](strays).

mod strays;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use crate::base::defects::{Defect, has};
use crate::base::{PartitionIndex, TopicId, TopicPartition};
use crate::io::condition::Condition;
use crate::io::files::is_shortage;
use crate::io::timer::in_time;
use crate::io::timer::sleep;
use crate::io::{blocking, files, random};
use crate::limits::{RENAMES_AT_ONCE, RETIRE_WAIT_MS_MAX};
use crate::log::files::{PARTITION_METADATA, deleted_directory, partition_directory};
use crate::metadata::Topic;
use crate::node::checkpoints::Checkpoints;
use crate::node::log_dirs::LogDir;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::moving::{CopyState, Move};
use crate::shard::storage::Storage;
use crate::shard::storage::apply::SPACE_RETRY;
use crate::shard::storage::files::{hold_ruin, move_aside, owner};
use strays::forget_strays;

/// What is left of removed replicas. A reassignment may bring a partition back meanwhile, and the topic's id does not tell the two
/// replicas apart.
pub struct Leaving {
    /// The number of those whose directories still have their names.
    named: RefCell<BTreeMap<TopicPartition, usize>>,
    /// The directories that are renamed. They show a replay that their partition's entries are not needed.
    renamed: RefCell<BTreeSet<(TopicPartition, PathBuf)>>,
    /// Stray partitions that only a replay can complete. The journal keeps the entries of a partition only while it exists.
    incomplete: RefCell<Vec<Rc<Hosted>>>,
    renames: Semaphore,
    /// The same for partitions with deleted segments, which can take much longer.
    pub(super) segment_renames: Semaphore,
    /// Setting a directory aside scans its segments. That may take only one of the threads that appends need.
    stray_scans: Semaphore,
}

impl Default for Leaving {
    fn default() -> Leaving {
        Leaving {
            named: RefCell::default(),
            renamed: RefCell::default(),
            incomplete: RefCell::default(),
            renames: Semaphore::new(RENAMES_AT_ONCE),
            segment_renames: Semaphore::new(RENAMES_AT_ONCE),
            stray_scans: Semaphore::new(1),
        }
    }
}

impl Leaving {
    pub fn begin(&self, id: TopicPartition) {
        *self.named.borrow_mut().entry(id).or_default() += 1;
    }

    fn end(&self, id: TopicPartition) {
        let mut all = self.named.borrow_mut();
        let left = all.remove(&id).filter(|count| *count > 1);
        all.extend(left.map(|count| (id, count - 1)));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.named.borrow().is_empty()
    }

    pub fn contains(&self, id: TopicPartition) -> bool {
        self.named.borrow().contains_key(&id)
    }

    /// Takes the topic's id out of the renamed directories of a partition that returns.
    pub(super) async fn disown(&self, id: TopicPartition) -> io::Result<()> {
        let first = || {
            let renamed = self.renamed.borrow();
            let first = renamed.range((id, PathBuf::new())..).next();
            first.filter(|it| it.0 == id).cloned()
        };
        while let Some(renamed) = first() {
            let file = renamed.1.join(PARTITION_METADATA);
            blocking::run(move || files::remove_file(&file)).await?;
            self.renamed.borrow_mut().remove(&renamed);
        }
        Ok(())
    }
}

impl Storage {
    /// Renames the directories of deleted partitions, and waits for that up to a limit.
    pub async fn remove_all_files(self: &Rc<Self>, gone: Vec<Rc<Hosted>>) {
        let (left, ended) = (Rc::new(Cell::new(gone.len())), Rc::<Condition>::default());
        let mut by_directory: BTreeMap<TopicId, Vec<Rc<Hosted>>> = BTreeMap::new();
        for hosted in gone {
            let neighbours = by_directory.entry(hosted.log_dir().id).or_default();
            neighbours.push(hosted);
        }
        for neighbours in by_directory.into_values() {
            let (storage, left, ended) = (self.clone(), left.clone(), ended.clone());
            spawn(async move {
                forget_together(&neighbours).await;
                let strays = neighbours.iter().filter(|it| it.is_stray.get());
                let strays: Rc<BTreeSet<_>> = Rc::new(strays.map(|it| name_of(it)).collect());
                for hosted in neighbours {
                    let strays = strays.clone();
                    let (storage, left, ended) = (storage.clone(), left.clone(), ended.clone());
                    spawn(async move {
                        storage.remove_files(&hosted).await;
                        storage.leaving.end(hosted.id);
                        // Only the last task gets them.
                        if let Some(strays) = Rc::into_inner(strays) {
                            forget_strays(hosted.log_dir(), strays).await;
                        }
                        left.set(left.get() - 1);
                        ended.notify();
                    });
                }
            });
        }
        let all_ended = ended.until(|| left.get() == 0);
        if in_time(RETIRE_WAIT_MS_MAX.unsigned_abs(), all_ended)
            .await
            .is_none()
        {
            tracing::warn!(
                target: "ringlog::shard::partitions::removal",
                partitions = left.get(),
                "slow disk: deletion of partition directories continues in the background"
            );
        }
    }

    /// Renames a partition's directory once its I/O has ended, and removes it later.
    async fn remove_files(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        self.forget_move(hosted).await;
        // The earlier replica may still write to the directory.
        if hosted.is_behind_stray.get() {
            return hosted.leave_directory().await;
        }
        if hosted.is_stray.get() {
            return self.remove_stray(hosted).await;
        }
        hosted.leave_directory().await;
        self.release_files(hosted);
        let topic = hosted.topic.borrow().clone();
        let directory = hosted.directory().to_owned();
        let aside = self
            .rename_directory(hosted.id, &topic, &hosted.log_dir(), directory)
            .await;
        if let Some(aside) = aside {
            let (storage, id, delay) = (self.clone(), hosted.id, delay_of(&topic));
            let renamed = (id, aside.clone());
            self.leaving.renamed.borrow_mut().insert(renamed.clone());
            spawn(async move {
                sleep(delay).await;
                if storage.leaving.renamed.borrow().contains(&renamed) {
                    storage.try_to_forget_entries(id).await;
                }
                remove_renamed(aside).await;
                storage.leaving.renamed.borrow_mut().remove(&renamed);
            });
        }
        let may_return = hosted.state.borrow().writes().may_be_created()
            && !has(Defect::DeletionKeepsFirstEntries);
        // This comes last, because the checkpoint may wait for a new topic that needs the name.
        // Entries that the start has left would outlast a clean shutdown, and keep Kafka out.
        if may_return || self.is_unreplayed(hosted.id) {
            // If the entries stay on a disk that fails, the next start sets their directory aside.
            let _ = self.forget_entries(hosted.id).await;
        }
    }

    fn release_files(&self, hosted: &Hosted) {
        self.files.forget_partition(hosted.id);
        self.count_unwritten(hosted);
    }

    /// The wait has a limit, because the disk may be full. A start can tell from the cluster's state that the entries are not needed.
    async fn try_to_forget_entries(&self, id: TopicPartition) {
        in_time(RETIRE_WAIT_MS_MAX.unsigned_abs(), self.forget_entries(id)).await;
    }

    /// Forgets the waiting move of a deleted partition. Its directory would move the next partition with that name at the
    /// next start.
    async fn forget_move(&self, hosted: &Hosted) {
        let copies = hosted.copies.lock().await;
        let waits = |it: &mut Rc<Move>| !it.has_begun.get();
        let forgotten = hosted.moving.borrow_mut().take_if(waits);
        if let Some(forgotten) = forgotten {
            remove_unused_copy(hosted, &copies, &forgotten.to).await;
        }
    }

    /// Renames a directory that a partition has left, and removes it later.
    pub(crate) async fn remove_directory(
        &self,
        id: TopicPartition,
        topic: &Topic,
        log_dir: &Arc<LogDir>,
        directory: PathBuf,
    ) {
        if let Some(aside) = self.rename_directory(id, topic, log_dir, directory).await {
            let delay = delay_of(topic);
            spawn(async move {
                sleep(delay).await;
                remove_renamed(aside).await;
            });
        }
    }

    /// Returns its new name, if it was there.
    async fn rename_directory(
        &self,
        id: TopicPartition,
        topic: &Topic,
        log_dir: &Arc<LogDir>,
        directory: PathBuf,
    ) -> Option<PathBuf> {
        let unique = u128::from_be_bytes(random::bytes());
        let aside = deleted_directory(&topic.name, id.partition, unique);
        let aside = log_dir.path.join(aside);
        let (topic_id, partition) = (id.topic, id.partition);
        let renamed = loop {
            let (from, to) = (directory.clone(), aside.clone());
            let (log_dir, name) = (log_dir.clone(), topic.name.clone());
            let turn = self.leaving.renames.acquire().await;
            let moved = blocking::run(move || {
                let forgotten = forget(&log_dir.checkpoints, &name, partition, &from, topic_id);
                forgotten.and_then(|()| move_aside(&from, topic_id, &to))
            });
            let moved = moved.await;
            drop(turn);
            match moved {
                // The checkpoints and the new name, which is longer, may need another disk block.
                Err(error) if is_shortage(&error) => {}
                renamed => break renamed,
            }
            // A replay would keep the entries of missing segments, which takes space, too.
            self.try_to_forget_entries(id).await;
            let from = directory.clone();
            match blocking::run(move || free_space(&from, topic_id)).await {
                Err(error) if !is_shortage(&error) => break Err(error),
                _ => sleep(SPACE_RETRY).await,
            }
        };
        let renamed = renamed.inspect_err(|error| {
            tracing::error!(
                target: "ringlog::shard::partitions::removal",
                directory = %directory.display(), %error,
                "cannot remove the directory of a deleted partition: remove it by hand"
            );
        });
        renamed.ok()?.then_some(aside)
    }
}

fn name_of(hosted: &Hosted) -> (Arc<str>, PartitionIndex) {
    (hosted.topic.borrow().name.clone(), hosted.id.partition)
}

/// The time for which a renamed directory stays.
fn delay_of(topic: &Topic) -> Duration {
    Duration::from_millis(u64::try_from(topic.config.file_delete_delay_ms).unwrap_or(0))
}

async fn remove_renamed(directory: PathBuf) {
    if let Err(error) = blocking::run(move || files::remove_directory(&directory)).await {
        tracing::warn!(
            target: "ringlog::shard::partitions::removal",
            %error,
            "cannot remove the directory of a deleted partition: the next start tries again"
        );
    }
}

/// Removes the directories that a start has found renamed, one after the other.
pub(super) async fn remove_leftovers(log_dir: Arc<LogDir>) {
    let all = std::mem::take(&mut *log_dir.leftovers());
    for directory in all {
        remove_renamed(directory).await;
    }
}

/// Forgets the checkpoints of deleted partitions in one data directory with one write. Otherwise each would write those of all others.
async fn forget_together(all: &[Rc<Hosted>]) {
    let [first, _, ..] = all else {
        return;
    };
    let deleted = all.iter().filter(|it| !it.is_stray.get());
    let all: BTreeMap<_, _> = deleted.map(|it| (name_of(it), it.id.topic)).collect();
    let log_dir = first.log_dir();
    let forget = move || {
        log_dir.checkpoints.retain(|topic, index| {
            let present = || owner(&log_dir.path.join(partition_directory(topic, index)));
            let deleted = all.get(&(topic.into(), index));
            deleted.is_none_or(|deleted| !present().is_ok_and(|it| it == Some(*deleted)))
        })
    };
    // If that fails, each one tries again.
    let _ = blocking::run(forget).await;
}

/// Forgets the checkpoints of a deleted partition, unless a newer topic has its name and directory already.
fn forget(
    checkpoints: &Checkpoints,
    name: &str,
    partition: PartitionIndex,
    directory: &Path,
    deleted: TopicId,
) -> io::Result<()> {
    let ruin = hold_ruin(directory);
    match ruin.is_none() && owner(directory)?.is_some_and(|it| it != deleted) {
        true => Ok(()),
        false => checkpoints.forget(name, partition),
    }
}

/// Removes the segments of a deleted partition, whose directory keeps its name for now.
fn free_space(directory: &Path, deleted: TopicId) -> io::Result<()> {
    let ruin = hold_ruin(directory);
    if ruin.is_none() && owner(directory)? != Some(deleted) {
        return Ok(());
    }
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "log") {
            files::remove_file(&path)?;
        }
    }
    Ok(())
}

/// Removes the copy of a partition in a data directory, unless a running move uses it. That move removes it when it ends.
pub(crate) async fn remove_unused_copy(hosted: &Hosted, copies: &CopyState, log_dir: &LogDir) {
    if copies.in_use != Some(log_dir.id) {
        let copy = log_dir.future_directory(&hosted.topic.borrow().name, hosted.id);
        remove_copy(move || files::remove_directory(&copy)).await;
    }
}

/// Removes the incomplete copy of a partition.
pub(crate) async fn remove_copy(remove: impl FnOnce() -> io::Result<()> + Send + 'static) {
    if let Err(error) = blocking::run(remove).await {
        tracing::warn!(
            target: "ringlog::shard::partitions::moves", %error,
            "cannot remove an incomplete copy of a partition: the next start removes it"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Offset;
    use crate::log::files::{
        LOG_START_OFFSETS, PARTITION_METADATA, format_partition_metadata, partition_directory,
    };

    /// The deletion of an empty topic may be slower than the first DeleteRecords of its successor.
    #[test]
    fn a_newer_topic_keeps_its_log_start_offset() {
        let (old, new) = (TopicId([1; 16]), TopicId([2; 16]));
        let (data, index) = (tempfile::tempdir().unwrap(), PartitionIndex(0));
        std::fs::write(data.path().join(LOG_START_OFFSETS), "0\n1\na 0 5\n").unwrap();
        let checkpoints = Checkpoints::read(data.path(), false);
        let directory = data.path().join(partition_directory("a", index));
        std::fs::create_dir(&directory).unwrap();
        let metadata = format_partition_metadata(new);
        std::fs::write(directory.join(PARTITION_METADATA), metadata).unwrap();
        for (deleted, left) in [(old, Some(Offset(5))), (new, None)] {
            forget(&checkpoints, "a", index, &directory, deleted).unwrap();
            assert_eq!(checkpoints.log_start("a", index), left);
        }
    }
}
