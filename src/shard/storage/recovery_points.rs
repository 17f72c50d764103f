//! Stores the recovery point of each partition beside its log. Recovery never truncates a log below it.
//!
//! Each completed sync advances the point, and the next round writes it without a sync of its own. After a kill, the
//! file is at most one round old. After a power cut, it may be about 30 seconds old, because it was only in the page
//! cache. An older point is still correct.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use crate::base::Offset;
use crate::io::blocking;
use crate::io::files::overwrite;
use crate::io::timer::{TaskBell, sleep};
use crate::limits::{RECOVERY_POINT_PAUSE_MS, RECOVERY_POINTS_PER_ROUND};
use crate::log::files::{RECOVERY_POINT, format_recovery_point};
use crate::shard::hosted::{FileJob, Hosted};
use crate::shard::storage::Storage;

/// The partitions of a shard whose recovery points have moved.
#[derive(Default)]
pub(super) struct RecoveryPoints {
    moved: RefCell<Vec<Rc<Hosted>>>,
    bell: TaskBell,
}

impl Storage {
    /// Queues a partition's recovery point for the next round.
    pub fn recovery_point_moved(&self, hosted: &Rc<Hosted>) {
        if !hosted.point_moved.replace(true) {
            self.recovery_points.moved.borrow_mut().push(hosted.clone());
            self.recovery_points.bell.ring();
        }
    }

    /// Runs until the shard ends.
    pub async fn run_recovery_point_rounds(self: Rc<Self>) {
        loop {
            self.recovery_points.bell.rung().await;
            let (jobs, points) = self.next_points();
            let write_all = move || {
                for (path, point) in points {
                    if let Err(error) = overwrite(&path, format_recovery_point(point).as_bytes()) {
                        tracing::debug!(
                            target: "ringlog::shard::partitions::recovery_points",
                            file = %path.display(), %error,
                            "cannot write a recovery point: the next sync writes a newer one"
                        );
                    }
                }
                Ok(())
            };
            // An older point is also correct, and the next sync writes a newer one.
            let _ = blocking::run(write_all).await;
            drop(jobs);
            sleep(Duration::from_millis(RECOVERY_POINT_PAUSE_MS)).await;
            if !self.recovery_points.moved.borrow().is_empty() {
                self.recovery_points.bell.ring();
            }
        }
    }

    /// The files of the next round with their points. The jobs keep the partitions in their directories meanwhile.
    fn next_points(&self) -> (Vec<FileJob>, Vec<(PathBuf, Offset)>) {
        let mut moved = self.recovery_points.moved.borrow_mut();
        let count = moved.len().min(RECOVERY_POINTS_PER_ROUND);
        let round = moved.drain(..count).filter_map(|hosted| {
            hosted.point_moved.set(false);
            let point = hosted.state.borrow().recovery_point();
            let path = hosted.directory().join(RECOVERY_POINT);
            Some((hosted.begin_job()?, (path, point)))
        });
        round.unzip()
    }
}
