//! Creates the files of new partitions in rounds, one round at a time.
//!
//! A round handles all partitions that wait at its start. A few syncs make all of their files durable. Without rounds,
//! each partition would need four syncs.
//!
//! The first small appends of a partition without other replicas do not wait for that. They go to the [journal](super::journal).

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{MonoMs, Offset};
use crate::io::backoff::Backoff;
use crate::io::blocking;
use crate::io::clock;
use crate::io::files::is_shortage;
use crate::io::segment_file::SegmentFile;
use crate::io::timer::{TaskBell, sleep};
use crate::io::volume::volume_of;
use crate::limits::{
    DIRECTORY_WAIT_MS_MAX, FOUNDED_TOGETHER_MAX, FREE_SPACE_AGE_MS_MAX, JOURNAL_FREE_BYTES_MIN,
    NEW_PARTITION_BYTES,
};
use crate::log::write_plan::ReserveOp;
use crate::node::log_dirs::LogDir;
use crate::partition::Partition;
use crate::shard::calls::oneshot::{Sender, oneshot};
use crate::shard::hosted::EpochFile;
use crate::shard::hosted::Hosted;
use crate::shard::start::ShardStart;
use crate::shard::storage::Storage;
use crate::shard::storage::files::{Founded, Site, found};

/// The pauses before the files of a new partition are tried again.
const RETRIES: Backoff = Backoff::from_ms(2, PAUSE_MS_MAX);
const PAUSE_MS_MAX: u64 = 50;

/// The partitions of a shard that wait for their first files in a data directory.
pub(super) struct Founding {
    log_dir: Arc<LogDir>,
    waiting: RefCell<Vec<(Site, Sender<io::Result<Founded>>)>>,
    bell: TaskBell,
    shards: u64,
    /// The shard's part of the free disk space, and the time at which it has to be measured again.
    free: tokio::sync::Mutex<(u64, MonoMs)>,
    /// The space for the partitions whose records precede their files.
    promised_bytes: Cell<u64>,
    /// The last attempt to create a partition's files has failed, for example without a free inode.
    has_failed: Cell<bool>,
}

impl Storage {
    /// Creates a partition's files for its first reservation. If possible, its records go to the journal meanwhile.
    pub(super) async fn first_files(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        op: ReserveOp,
    ) -> io::Result<Arc<SegmentFile>> {
        if hosted.state.borrow().writes().is_ahead_of_files() {
            // A later attempt. It must not wait for a checkpoint, because that needs these files.
            return self.created(hosted, op.segment).await;
        }
        let (founding, bytes) = (self.founding_of(hosted), op.to + NEW_PARTITION_BYTES);
        let may_precede = || op.segment == Offset::ZERO && self.may_precede_files(hosted);
        if !(may_precede() && founding.takes(bytes).await && may_precede()) {
            return self.founded(hosted, op.segment).await;
        }
        self.change(hosted, Partition::precede_files);
        founding.promised_bytes.update(|all| all + bytes);
        let file = self.created(hosted, op.segment).await;
        founding.promised_bytes.update(|all| all - bytes);
        file
    }

    /// A replica among others waits for its files, because a start judges by them whether it may lead.
    fn may_precede_files(&self, hosted: &Hosted) -> bool {
        let topic = hosted.topic.borrow();
        let info = topic.partition(hosted.id.partition);
        info.is_some_and(|it| it.replicas.len() == 1)
            && !hosted.state.borrow().writes().is_out_of_space()
            && !self.founding_of(hosted).has_failed.get()
            && !self.leaving.contains(hosted.id)
            && self.is_new_to_journal(hosted)
    }

    fn founding_of(&self, hosted: &Hosted) -> &Founding {
        let mut all = self.founding.iter();
        let founding = all.find(|founding| Arc::ptr_eq(&founding.log_dir, &hosted.log_dir()));
        founding.expect("each data directory has its rounds")
    }

    /// Creates the files that a partition needs before its first write, and opens its first segment. A deleted topic
    /// with the same name may still have the directory, on this shard or another one, which will soon move it away.
    /// Nothing is written yet, so any failure is retried for a while.
    pub(crate) async fn founded(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        segment: Offset,
    ) -> io::Result<Arc<SegmentFile>> {
        // An earlier replica of this partition would take the new files with it.
        while self.leaving.contains(hosted.id) {
            if hosted.is_closed() {
                return Err(io::Error::other("the partition was removed"));
            }
            sleep(Duration::from_millis(PAUSE_MS_MAX)).await;
        }
        // And a replay would write its records to them.
        self.forget_entries(hosted.id).await?;
        self.created(hosted, segment).await
    }

    async fn created(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        segment: Offset,
    ) -> io::Result<Arc<SegmentFile>> {
        let _opening = self.files.room().await;
        let until = clock::now().mono.plus_ms(DIRECTORY_WAIT_MS_MAX);
        let mut backoff = RETRIES;
        loop {
            hosted.epoch_file.set(EpochFile::Current); // The round writes the present epochs.
            let founded = self.next_round(hosted, segment).await;
            self.founding_of(hosted).has_failed.set(founded.is_err());
            let error = match founded {
                Ok(Some(file)) => {
                    hosted.has_directory.set(true);
                    if hosted.epoch_file.get() != EpochFile::Current {
                        self.write_epochs(hosted);
                    }
                    return Ok(self.files.insert((hosted.id, segment), Arc::new(file)));
                }
                Ok(None) => {
                    let what = format!(
                        "the directory {} belongs to another topic",
                        hosted.directory().display()
                    );
                    io::Error::new(io::ErrorKind::AlreadyExists, what)
                }
                Err(error) => error,
            };
            if hosted.is_closed() || is_shortage(&error) || clock::now().mono >= until {
                return Err(error);
            }
            backoff.pause().await;
        }
    }

    async fn next_round(&self, hosted: &Rc<Hosted>, segment: Offset) -> io::Result<Founded> {
        self.leaving.disown(hosted.id).await?;
        let (done, result) = oneshot();
        let site = Site {
            directory: hosted.directory().to_owned(),
            topic: hosted.id.topic,
            epochs: hosted.epochs_text(),
            segment,
        };
        let founding = self.founding_of(hosted);
        founding.waiting.borrow_mut().push((site, done));
        founding.bell.ring();
        let given_up = || Err(io::Error::other("cannot create the partition's files"));
        result.await.unwrap_or_else(given_up)
    }
}

impl Founding {
    pub(super) fn of(start: &ShardStart, log_dir: &Arc<LogDir>) -> Rc<Founding> {
        Rc::new(Founding {
            log_dir: log_dir.clone(),
            waiting: RefCell::default(),
            bell: TaskBell::default(),
            shards: start.shards as u64,
            free: Default::default(),
            promised_bytes: Cell::default(),
            has_failed: Cell::default(),
        })
    }

    /// Takes these bytes from the free space. False if the disk might be full before the partition has them.
    async fn takes(&self, bytes: u64) -> bool {
        let (left, expires) = &mut *self.free.lock().await;
        if *expires <= clock::now().mono {
            let path = self.log_dir.path.clone();
            // The threads for small files may be busy with a round.
            let volume = blocking::read(move || volume_of(&path)).await;
            let usable = volume.map_or(0, |it| it.usable_bytes);
            let share = usable.saturating_sub(JOURNAL_FREE_BYTES_MIN) / self.shards;
            *left = share.saturating_sub(self.promised_bytes.get());
            *expires = clock::now().mono.plus_ms(FREE_SPACE_AGE_MS_MAX);
        }
        let has_room = bytes <= *left;
        *left = left.saturating_sub(bytes);
        has_room
    }

    /// Runs until the shard ends.
    pub(super) async fn run_rounds(self: Rc<Self>) {
        loop {
            self.bell.rung().await;
            let (sites, waiting): (Vec<_>, Vec<_>) = {
                let mut waiting = self.waiting.borrow_mut();
                let count = waiting.len().min(FOUNDED_TOGETHER_MAX);
                waiting.drain(..count).unzip()
            };
            if sites.is_empty() {
                continue;
            }
            let log_dir = self.log_dir.clone();
            let founded = blocking::run(move || Ok(found(&log_dir, &sites))).await;
            match founded {
                Ok(results) => {
                    let each = waiting.into_iter().zip(results);
                    each.for_each(|(waiting, result)| waiting.send(result));
                }
                // The waiting partitions then try again.
                Err(error) => {
                    tracing::error!(
                        target: "ringlog::shard::partitions::founding", %error,
                        "cannot create the files of new partitions: the next write tries again"
                    )
                }
            }
            self.bell.ring(); // More partitions may be waiting.
        }
    }
}
