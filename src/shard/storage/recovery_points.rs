//! Stores the recovery point of each partition beside its log. Recovery never truncates a log below it.
//!
//! Each completed sync advances the point, and the next round writes it without a sync of its own. After a kill, the
//! file is at most one round old. After a power cut, it may be about 30 seconds old, because it was only in the page
//! cache. An older point is still correct.
//!
//! The same rounds store the [waypoints](crate::log::waypoints), which keep a start short. So a busy partition passes both files to the
//! disk now and then. It also syncs records that nobody waits for. Index entries that the waypoints have then move from memory to their
//! [files](super::active_index).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{Offset, TopicPartition};
use crate::io::blocking;
use crate::io::fs::WriteFile;
use crate::io::timer::{TaskBell, sleep};
use crate::limits::{
    INDEX_ENTRIES_IN_MEMORY_MAX, RECOVERY_POINT_PAUSE_MS, RECOVERY_POINTS_PER_ROUND, RESCAN_BYTES,
    UNSYNCED_DISTANCE_MAX, WAYPOINT_BYTES_PER_ROUND, WAYPOINT_DISK_DISTANCE, WAYPOINT_DISTANCE_MIN,
    WAYPOINT_DISTANCE_PER_PRODUCER,
};
use crate::log::files::{RECOVERY_POINT, WAYPOINTS, format_recovery_point};
use crate::log::waypoints::WaypointWrite;
use crate::log::{Durability, SparseIndex};
use crate::partition::Partition;
use crate::shard::hosted::{FileJob, Hosted};
use crate::shard::storage::{Storage, active_index};

/// The partitions of a shard whose recovery points have moved.
#[derive(Default)]
pub(super) struct RecoveryPoints {
    moved: RefCell<VecDeque<Rc<Hosted>>>,
    bell: TaskBell,
    /// The number of all its partitions.
    partitions: Cell<usize>,
}

/// What a round stores for one partition.
struct Points {
    id: TopicPartition,
    directory: PathBuf,
    recovery_point: Offset,
    waypoint: Option<WaypointWrite>,
    /// The active segment, and the entries for its index files.
    index: Option<(Offset, SparseIndex)>,
}

impl RecoveryPoints {
    /// The distance of two waypoints of a partition.
    fn distance(&self, state: &Partition) -> u32 {
        let mut share = RESCAN_BYTES / self.partitions.get().max(1);
        if state.log().config().durability == Durability::Write {
            share = share.min(UNSYNCED_DISTANCE_MAX);
        }
        let for_producers = state.log().producers().len() * WAYPOINT_DISTANCE_PER_PRODUCER;
        let distance = u32::try_from(share.max(for_producers)).unwrap_or(u32::MAX);
        distance.max(WAYPOINT_DISTANCE_MIN)
    }

    /// True if the lack of a sync holds up the partition's waypoints.
    pub(super) fn lacks_sync(&self, state: &Partition) -> bool {
        let unsynced = state.unsynced_bytes();
        unsynced >= WAYPOINT_DISK_DISTANCE && unsynced >= self.distance(state)
    }
}

impl Points {
    /// Returns what it has stored.
    fn store(mut self) -> Points {
        let point = format_recovery_point(self.recovery_point);
        self.try_to_write(RECOVERY_POINT, |it| it.write_all_at(point.as_bytes(), 0));
        let waypoint = self.waypoint.as_ref();
        if waypoint.is_some_and(|it| !self.try_to_write(WAYPOINTS, |file| write_waypoint(file, it)))
        {
            self.waypoint = None;
        }
        if let Some((segment, index)) = &self.index
            && let Err(error) = active_index::append(&self.directory, *segment, index)
        {
            tracing::debug!(
                target: "ringlog::shard::partitions::recovery_points",
                directory = %self.directory.display(), %error,
                "cannot append to the index files: the entries stay in memory"
            );
            self.index = None;
        }
        self
    }

    /// True if the files should not wait for the kernel's write-back. A waypoint counts only with its recovery point.
    fn are_for_disk(&self) -> bool {
        let covered = self.waypoint.as_ref().map(|it| &it.covers);
        covered.is_some_and(|it| stretch(self.id, it.start) < stretch(self.id, it.end))
    }

    /// An older point is also correct, and the next sync writes a newer one.
    fn try_to_write(&self, name: &str, write: impl FnOnce(&WriteFile) -> io::Result<()>) -> bool {
        let path = self.directory.join(name);
        let written = WriteFile::open(&path).and_then(|file| {
            write(&file)?;
            match self.are_for_disk() {
                true => file.begin_write_back(),
                false => Ok(()),
            }
        });
        let written = written.inspect_err(|error| {
            tracing::debug!(
                target: "ringlog::shard::partitions::recovery_points",
                file = %path.display(), %error,
                "cannot write a recovery point: the next sync writes a newer one"
            );
        });
        written.is_ok()
    }
}

/// The number of the stretch of [`WAYPOINT_DISK_DISTANCE`] that has this position. Partitions often grow in step, so their stretches are
/// shifted against each other. Otherwise a power cut could find all of them at the end of one.
fn stretch(id: TopicPartition, position: u32) -> u64 {
    const SHIFTS: u64 = 16;
    let distance = u64::from(WAYPOINT_DISK_DISTANCE);
    let number = u64::from(id.topic.0[15]) + u64::from(id.partition.0.unsigned_abs());
    (u64::from(position) + number % SHIFTS * (distance / SHIFTS)) / distance
}

fn write_waypoint(file: &WriteFile, waypoint: &WaypointWrite) -> io::Result<()> {
    file.write_all_at(&waypoint.bytes, waypoint.position)?;
    let end = waypoint.position + waypoint.bytes.len() as u64;
    match file.len_bytes()? > end {
        true => file.set_len(end),
        false => Ok(()),
    }
}

impl Storage {
    /// Queues a partition's recovery point for the next round.
    pub fn recovery_point_moved(&self, hosted: &Rc<Hosted>) {
        if !hosted.point_moved.replace(true) {
            self.recovery_points
                .moved
                .borrow_mut()
                .push_back(hosted.clone());
            self.recovery_points.bell.ring();
        }
    }

    /// Syncs a partition that has become idle long after its last waypoint. Syncs that complete while an earlier waypoint waits for its
    /// round get no waypoint of their own, and the records after them may be too few to cause another sync.
    pub(crate) fn catch_up_waypoints(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        // Its pages would otherwise count towards the limit of the page cache for ever.
        if hosted.count_buffered() {
            return self.queue_write_back(hosted);
        }
        let state = hosted.state.borrow();
        if state.recovery_point() == state.log().log_end_offset() {
            return;
        }
        let behind = state.log().bytes_since_waypoint();
        if behind >= WAYPOINT_DISK_DISTANCE && behind >= self.recovery_points.distance(&state) {
            drop(state);
            self.change(hosted, Partition::sync_for_waypoint);
        }
    }

    /// The partitions of a shard share the bytes that a start may have to scan.
    pub(crate) fn count_partitions(&self, count: usize) {
        self.recovery_points.partitions.set(count);
    }

    /// Runs until the shard ends.
    pub async fn run_recovery_point_rounds(self: Rc<Self>) {
        loop {
            self.recovery_points.bell.rung().await;
            let (jobs, points) = self.next_points();
            let stored = blocking::run(move || Ok(points.into_iter().map(Points::store).collect()));
            let stored: Vec<Points> = stored.await.unwrap_or_default();
            for job in &jobs {
                job.hosted().is_appending_index.set(false);
            }
            for (job, stored) in jobs.into_iter().zip(stored) {
                let hosted = job.hosted();
                if let Some((segment, index)) = &stored.index {
                    hosted.state.borrow_mut().evict_index(*segment, index);
                }
                if stored.waypoint.is_some() {
                    hosted.state.borrow_mut().on_waypoint_stored();
                    // Its index entries may move now. And it may have waited for its sync so long that the next one is due.
                    self.recovery_point_moved(hosted);
                }
            }
            sleep(Duration::from_millis(RECOVERY_POINT_PAUSE_MS)).await;
            if !self.recovery_points.moved.borrow().is_empty() {
                self.recovery_points.bell.ring();
            }
        }
    }

    /// The points of the next round. The jobs keep the partitions in their directories meanwhile.
    fn next_points(&self) -> (Vec<FileJob>, Vec<Points>) {
        let mut moved = self.recovery_points.moved.borrow_mut();
        let (mut jobs, mut points, mut bytes) = (Vec::new(), Vec::new(), 0);
        while jobs.len() < RECOVERY_POINTS_PER_ROUND
            && bytes < WAYPOINT_BYTES_PER_ROUND
            && let Some(hosted) = moved.pop_front()
        {
            hosted.point_moved.set(false);
            let Some(job) = hosted.begin_job() else {
                continue;
            };
            let mut state = hosted.state.borrow_mut();
            let distance = self.recovery_points.distance(&state);
            let waypoint = state.next_waypoint(distance);
            bytes += waypoint.as_ref().map_or(0, |it| it.bytes.len());
            let index = state.index_to_evict(INDEX_ENTRIES_IN_MEMORY_MAX);
            hosted.is_appending_index.set(index.is_some());
            jobs.push(job);
            points.push(Points {
                id: hosted.id,
                directory: hosted.directory().to_owned(),
                recovery_point: state.recovery_point(),
                waypoint,
                index,
            });
        }
        (jobs, points)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{PartitionIndex, TopicId};

    #[test]
    fn partitions_that_grow_in_step_pass_their_waypoints_to_the_disk_in_turns() {
        let quarter = WAYPOINT_DISK_DISTANCE / 4;
        for start in (0..8).map(|it| it * quarter) {
            let ids = (0..160).map(|index| TopicPartition {
                topic: TopicId([7; 16]),
                partition: PartitionIndex(index),
            });
            let due = ids.filter(|id| stretch(*id, start) < stretch(*id, start + quarter));
            assert_eq!(due.count(), 40, "{start}");
        }
    }
}
