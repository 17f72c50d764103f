//! Moves partitions to other data directories while clients use them (AlterReplicaLogDirs).
//!
//! One partition at a time is copied to a `-future` directory, as in Kafka, while its log grows. For the last part the
//! partition holds its writes back for some milliseconds; appends continue in memory. Then it uses the new directory.
//! Readers keep the old files open.
//!
//! If the process ends before that, the next start copies again. The directory exists as soon as a move is accepted, so
//! moves that still wait are not forgotten either. A partition without files has nothing to continue with, so it does not wait
//! for others.
//!
//! All moves of a partition to the same data directory use the same name for their copy, and remove it when they are given up.
//! So a move begins only after the one before it has ended, and no request changes it during its last part. A cancelled move
//! still writes to its copy until its current step ends, so only that move removes the copy (see [`CopyLock`](crate::shard::hosted::moving::CopyLock)).

pub(crate) mod copy;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::TopicPartition;
use crate::base::defects::{Defect, has};
use crate::io::timer::{TaskBell, sleep};
use crate::io::{blocking, files};
use crate::limits::{MOVE_REST_MS_MAX, MOVE_STEP_BYTES};
use crate::log::files::partition_directory;
use crate::node::calls::control::MovedReplicas;
use crate::node::calls::shard::{MoveReplica, Reply};
use crate::node::log_dirs::LogDir;
use crate::protocol::ErrorCode;
use crate::quota::Copies;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::moving::Move;
use crate::shard::maintenance::Maintenance;
use crate::shard::storage::removal::{remove_copy, remove_unused_copy};
use copy::{Copy, Written};

/// Operators set levels by this released name.
const LOGGER: &str = "ringlog::shard::partitions::moves";

/// The moves of a shard.
#[derive(Default)]
pub(crate) struct Moves {
    with_files: Waiting,
    without_files: Waiting,
    /// The partitions whose move is under way.
    pub(super) running: RefCell<BTreeSet<TopicPartition>>,
}

/// Partitions that move one after the other.
#[derive(Default)]
struct Waiting {
    partitions: RefCell<BTreeSet<TopicPartition>>,
    bell: TaskBell,
}

/// The reasons why a move ends early.
enum Halt {
    /// The partition or the shard has ended, or the partition has another destination. Nothing is wrong.
    Interrupted,
    Failed(io::Error),
}

impl From<io::Error> for Halt {
    fn from(error: io::Error) -> Halt {
        Halt::Failed(error)
    }
}

impl Maintenance {
    /// Begins to move partitions.
    pub(crate) async fn accept_moves(self: Rc<Self>, asked: Vec<MoveReplica>) -> Reply {
        let mut errors = Vec::with_capacity(asked.len());
        for asked in asked {
            errors.push(self.accept_move(&asked).await);
        }
        Reply::Moves(errors)
    }

    /// Runs for as long as the shard does.
    pub(super) async fn run_moves(self: Rc<Self>) {
        let copies = self.run_waiting(&self.moves.with_files);
        futures_lite::future::zip(copies, self.run_waiting(&self.moves.without_files)).await;
    }

    async fn run_waiting(self: &Rc<Self>, waiting: &Waiting) {
        let (next, running) = (
            || waiting.partitions.borrow_mut().pop_first(),
            &self.moves.running,
        );
        loop {
            waiting.bell.rung().await;
            while let Some(id) = next().filter(|_| !self.ends.get()) {
                let Some(hosted) = self.hub.partitions.get(id) else {
                    continue;
                };
                let Some(this) = hosted.moving.borrow().clone() else {
                    continue;
                };
                // It may wait in both places, if it got its files meanwhile.
                if this.has_begun.replace(true) {
                    continue;
                }
                self.progress
                    .until(|| running.borrow_mut().insert(id))
                    .await;
                let is_done = self.move_files(&hosted, &this).await;
                running.borrow_mut().remove(&id);
                self.progress.notify();
                if is_done {
                    let moved = MovedReplicas {
                        partitions: vec![id],
                        directory: this.to.id,
                    };
                    // Without an answer, the next start corrects the metadata.
                    let _ = self.hub.ask_control(moved).await;
                }
            }
        }
    }

    /// Creates the directory for the copy, and begins the move.
    async fn accept_move(&self, asked: &MoveReplica) -> ErrorCode {
        let Some(hosted) = self.hub.partitions.get(asked.partition) else {
            return self.hub.partitions.not_hosted(asked.partition);
        };
        if hosted.is_closed() {
            return ErrorCode::KafkaStorageError;
        }
        // The partition keeps its place meanwhile, and no copy begins.
        let Some(_job) = hosted.job().await else {
            return self.hub.partitions.not_hosted(asked.partition);
        };
        let copies = hosted.copies.lock().await;
        let to = self.hub.partitions.log_dirs.get(asked.to);
        let (topic, id) = (hosted.topic.borrow().name.clone(), hosted.id);
        if !hosted.is_moving_to(to) && !Arc::ptr_eq(&hosted.log_dir(), to) {
            let copy = to.future_directory(&topic, id);
            let created = blocking::run(move || copy::create(&copy)).await;
            if let Err(error) = created {
                tracing::error!(
                    target: LOGGER, partition = %hosted.name(), to = %to.path.display(), %error,
                    "cannot create a directory in the target data directory: the partition does not move"
                );
                return ErrorCode::KafkaStorageError;
            }
            if hosted.is_closed() {
                // Its topic was deleted meanwhile.
                remove_unused_copy(&hosted, &copies, to).await;
                return self.hub.partitions.not_hosted(id);
            }
        }
        let given_up = self.move_to(&hosted, to).filter(|it| !it.has_begun.get());
        if let Some(given_up) = given_up {
            remove_unused_copy(&hosted, &copies, &given_up.to).await;
        }
        ErrorCode::None
    }

    /// Begins to move a partition to a data directory. If it is there already, this ends its move to another one. Returns
    /// the move that this one replaces.
    pub(crate) fn move_to(&self, hosted: &Hosted, to: &Arc<LogDir>) -> Option<Rc<Move>> {
        if hosted.is_moving_to(to) {
            return None;
        }
        let is_there = Arc::ptr_eq(&hosted.log_dir(), to);
        let new = (!is_there).then(|| {
            Rc::new(Move {
                to: to.clone(),
                bytes: Cell::default(),
                has_begun: Cell::default(),
            })
        });
        if !is_there {
            let waiting = match hosted.has_directory.get() {
                true => &self.moves.with_files,
                false => &self.moves.without_files,
            };
            waiting.partitions.borrow_mut().insert(hosted.id);
            waiting.bell.ring();
        }
        hosted.progress.notify();
        hosted.moving.replace(new)
    }

    /// Moves a partition. Returns false if it stays where it is.
    async fn move_files(self: &Rc<Self>, hosted: &Rc<Hosted>, this: &Rc<Move>) -> bool {
        let topic = hosted.topic.borrow().name.clone();
        let copy = this.to.future_directory(&topic, hosted.id);
        hosted.copies.lock().await.in_use = Some(this.to.id);
        let moved = self.moved(hosted, this, &copy).await;
        self.storage.admit(hosted);
        let mut copies = hosted.copies.lock().await;
        // An empty copy makes the next start continue a move: this one after a shutdown, or a later one to the same directory.
        let is_repeated = hosted.is_moving_to(&this.to) && !hosted.has_move(this);
        let is_suspended = moved.is_err() && self.ends.get() && hosted.has_move(this);
        remove_copy(move || {
            if is_repeated || is_suspended {
                return copy::create_empty(&copy);
            }
            files::remove_directory(&copy)
        })
        .await;
        copies.in_use = None;
        let is_wanted = self.check(hosted, this).is_ok();
        if is_wanted {
            hosted.moving.take();
        }
        drop(copies);
        let to = this.to.path.display();
        match &moved {
            Ok(()) => {
                tracing::info!(target: LOGGER, partition = %hosted.name(), %to, "moved a partition to another data directory")
            }
            Err(Halt::Interrupted) => {}
            // A deleted topic takes its files away from the copy, and a later request the copy itself.
            Err(Halt::Failed(_)) if !is_wanted => {}
            Err(Halt::Failed(error)) => tracing::error!(
                target: LOGGER, partition = %hosted.name(), %to, %error,
                "cannot move a partition to another data directory: repair the target directory, then repeat the move"
            ),
        }
        moved.is_ok()
    }

    async fn moved(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        this: &Rc<Move>,
        to: &Path,
    ) -> Result<(), Halt> {
        while !hosted.has_directory.get() {
            // It has no records. Its files will be created in the new place.
            self.storage.leave_journal(hosted).await;
            self.hold(hosted, this).await?;
            let is_empty = !hosted.has_directory.get();
            if is_empty {
                hosted.take_place(&this.to);
            }
            self.storage.release(hosted);
            if is_empty {
                return Ok(());
            }
        }
        loop {
            // A truncation or a compaction may still be replacing files.
            self.until(hosted, this, || !hosted.has_jobs()).await?;
            let changes = hosted.replacements();
            let (from, empty) = (hosted.directory().to_owned(), to.to_owned());
            let copy = blocking::run(move || Copy::begin(&from, &empty));
            if self.copied(hosted, this, copy.await?, changes).await? {
                return Ok(());
            }
        }
    }

    /// Copies the files, and continues with the copy. Returns false if segments were replaced meanwhile.
    async fn copied(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        this: &Rc<Move>,
        mut copy: Copy,
        changes: u32,
    ) -> Result<bool, Halt> {
        let mut is_prepared = false;
        loop {
            self.check(hosted, this)?;
            if hosted.replacements() != changes {
                return Ok(false);
            }
            let written = hosted.written();
            let work = move || {
                let bytes = copy.step(&written)?;
                Ok((copy, bytes))
            };
            let (same, bytes) = blocking::read(work).await?;
            copy = same;
            this.bytes.set(copy.bytes());
            self.hub
                .partitions
                .count_copied(hosted, Copies::BetweenDirectories, bytes);
            self.rest(hosted, this).await?;
            if bytes == MOVE_STEP_BYTES {
                continue; // More remains to copy.
            }
            if !is_prepared {
                if !has(Defect::MoveKeepsEntries) {
                    self.storage.leave_journal(hosted).await;
                }
                // The disk may have much to write, also for others. Writes are not held back for that.
                let prepare = move || copy.prepare().map(|()| copy);
                copy = blocking::read(prepare).await?;
                is_prepared = true;
                continue;
            }
            self.hold(hosted, this).await?;
            if hosted.replacements() != changes {
                self.storage.release(hosted);
                return Ok(false);
            }
            let (old, old_directory) = (hosted.log_dir(), hosted.directory().to_owned());
            let result = self.change_place(hosted, this, copy).await;
            self.storage.release(hosted);
            result?;
            // On a full disk this may take long.
            let topic = hosted.topic.borrow().clone();
            self.storage
                .remove_directory(hosted.id, &topic, &old, old_directory)
                .await;
            return Ok(true);
        }
    }

    /// Waits while the broker moves more than it may.
    async fn rest(&self, hosted: &Rc<Hosted>, this: &Rc<Move>) -> Result<(), Halt> {
        loop {
            let ms = self.hub.partitions.move_rest_ms(hosted);
            if ms == 0 {
                return Ok(());
            }
            // The limit may change meanwhile.
            sleep(Duration::from_millis(ms.min(MOVE_REST_MS_MAX))).await;
            self.check(hosted, this)?;
        }
    }

    /// Copies the rest, and uses the copy from then on.
    async fn change_place(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        this: &Rc<Move>,
        mut copy: Copy,
    ) -> Result<(), Halt> {
        let topic = hosted.topic.borrow().clone();
        let (written, compacted) = (hosted.written(), hosted.compacted.get());
        let start = hosted.checkpoint(&hosted.state.borrow()).log_start;
        let (to, name, index) = (this.to.clone(), topic.name.clone(), hosted.id.partition);
        let work = move || {
            copy.finish(&written)?;
            to.checkpoints.expect(&name, index, start, compacted)?;
            let placed = copy.put_in_place(&to.path.join(partition_directory(&name, index)));
            // If this fails too, the next partition with that name forgets them.
            placed.inspect_err(|_| drop(to.checkpoints.expect(&name, index, None, None)))
        };
        blocking::run(work).await?;
        hosted.take_place(&this.to);
        self.storage.files.forget_partition(hosted.id);
        Ok(())
    }

    /// Waits until only readers use the files. Nobody else does then until `Storage::release`, and no request can
    /// replace the move.
    async fn hold(self: &Rc<Self>, hosted: &Rc<Hosted>, this: &Rc<Move>) -> Result<(), Halt> {
        self.until(hosted, this, || hosted.begin_change_of_place())
            .await?;
        let still = self.until(hosted, this, || hosted.state.borrow().is_still());
        still.await.inspect_err(|_| self.storage.release(hosted))
    }

    /// Waits for a state of the partition, unless the move has to end.
    async fn until(
        &self,
        hosted: &Hosted,
        this: &Rc<Move>,
        holds: impl Fn() -> bool,
    ) -> Result<(), Halt> {
        let is_over = || self.check(hosted, this).is_err() || holds();
        hosted.progress.until(is_over).await;
        self.check(hosted, this)
    }

    /// Fails if the move has to end.
    fn check(&self, hosted: &Hosted, this: &Rc<Move>) -> Result<(), Halt> {
        match hosted.has_move(this) && !hosted.is_closed() && !self.ends.get() {
            true => Ok(()),
            false => Err(Halt::Interrupted),
        }
    }
}

impl Hosted {
    /// The segments with their written bytes.
    fn written(&self) -> Vec<Written> {
        let state = self.state.borrow();
        let segments = state.log().segments();
        let written = segments.map(|segment| Written {
            base: segment.base_offset,
            bytes: self
                .written_end(segment.base_offset, segment.size_bytes)
                .into(),
            is_sealed: !state.writes().is_unsealed(segment.base_offset),
            last_modified: segment.last_modified,
        });
        written.collect()
    }
}
