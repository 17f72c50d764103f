//! Writes the leader epochs of partitions to their files, one partition after the other.
//!
//! After a start, each partition has a new epoch with its first record. Each file needs two syncs. With one task for
//! all partitions, other disk work does not have to wait for thousands of syncs.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;

use crate::io::blocking;
use crate::io::files::{is_shortage, replace};
use crate::io::timer::{TaskBell, sleep};
use crate::log::files::LEADER_EPOCHS;
use crate::shard::hosted::EpochFile;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;
use crate::shard::storage::apply::SPACE_RETRY;

/// The partitions of a shard whose leader epochs have changed.
#[derive(Default)]
pub(super) struct EpochFiles {
    changed: RefCell<VecDeque<Rc<Hosted>>>,
    bell: TaskBell,
}

impl Storage {
    /// Starts to write a partition's leader epochs. If the partition has no directory yet, they are written later.
    pub(crate) fn write_epochs(&self, hosted: &Rc<Hosted>) {
        if !hosted.has_directory.get() {
            hosted.epoch_file.set(EpochFile::Stale);
        } else if hosted.epoch_file.replace(EpochFile::Queued) != EpochFile::Queued {
            self.epoch_files
                .changed
                .borrow_mut()
                .push_back(hosted.clone());
            self.epoch_files.bell.ring();
        }
    }

    /// Runs until the shard ends.
    pub async fn run_epoch_writes(self: Rc<Self>) {
        loop {
            self.epoch_files.bell.rung().await;
            loop {
                let next = self.epoch_files.changed.borrow_mut().pop_front();
                let Some(hosted) = next else { break };
                hosted.epoch_file.set(EpochFile::Stale); // Later changes need another write.
                match self.store_epochs(&hosted).await {
                    Ok(()) => {}
                    Err(_) if hosted.is_closed() => {}
                    Err(error) if is_shortage(&error) => {
                        self.write_epochs(&hosted);
                        sleep(SPACE_RETRY).await;
                    }
                    Err(error) => self.io_failed(&hosted, "write the leader epochs", &error),
                }
            }
        }
    }

    async fn store_epochs(&self, hosted: &Rc<Hosted>) -> io::Result<()> {
        let Some(_job) = hosted.job().await else {
            return Ok(()); // The file was deleted with its directory.
        };
        let (text, path) = (hosted.epochs_text(), hosted.directory().join(LEADER_EPOCHS));
        let written = text.clone();
        blocking::run(move || replace(&path, text.as_bytes())).await?;
        if hosted.epoch_file.get() == EpochFile::Stale && hosted.epochs_text() == written {
            hosted.epoch_file.set(EpochFile::Current);
        }
        Ok(())
    }
}
