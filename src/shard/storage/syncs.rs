//! Group commit for all partitions of a shard. Syncs run in rounds, one round at a time.
//!
//! A round syncs every partition that waits at its start, and covers all bytes written by then. Concurrent syncs share
//! the file system's journal commit. Bytes written during a round belong to the next one.
//!
//! Each data directory has its own rounds, so that a disk that hangs does not stop the others.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::TopicId;
use crate::io::segment_file::SegmentFile;
use crate::io::timer::TaskBell;
use crate::log::write_plan::SyncOp;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;
use crate::shard::storage::apply::DiskOp;

/// The syncs of a shard.
#[derive(Default)]
pub(super) struct SyncRounds {
    rounds: RefCell<Rounds<(Rc<Hosted>, SyncOp)>>,
    bell: TaskBell,
}

/// The rounds of each data directory, by its id.
struct Rounds<T>(BTreeMap<TopicId, Round<T>>);

struct Round<T> {
    /// The syncs of the next round.
    waiting: Vec<T>,
    under_way: usize,
}

impl<T> Default for Rounds<T> {
    fn default() -> Rounds<T> {
        Rounds(BTreeMap::new())
    }
}

impl<T> Rounds<T> {
    fn add(&mut self, log_dir: TopicId, sync: T) {
        let round = self.0.entry(log_dir).or_insert_with(|| Round {
            waiting: Vec::new(),
            under_way: 0,
        });
        round.waiting.push(sync);
    }

    /// Begins a round in every directory whose last one has ended. Returns the syncs, each with its directory.
    fn begin(&mut self) -> Vec<(TopicId, T)> {
        let mut begun = Vec::new();
        for (log_dir, round) in &mut self.0 {
            if round.under_way == 0 {
                round.under_way = round.waiting.len();
                begun.extend(round.waiting.drain(..).map(|sync| (*log_dir, sync)));
            }
        }
        begun
    }

    /// A sync has ended. Returns true if it was the last one of its round.
    fn end(&mut self, log_dir: TopicId) -> bool {
        let round = self.0.get_mut(&log_dir);
        let round = round.expect("a sync belongs to a round");
        round.under_way -= 1;
        round.under_way == 0
    }
}

impl Storage {
    /// Adds a partition's sync to the next round.
    pub fn sync(&self, hosted: &Rc<Hosted>, op: SyncOp) {
        let mut rounds = self.syncs.rounds.borrow_mut();
        rounds.add(hosted.log_dir().id, (hosted.clone(), op));
        self.syncs.bell.ring();
    }

    /// Runs until the shard ends.
    pub async fn run_sync_rounds(self: Rc<Self>) {
        loop {
            self.syncs.bell.rung().await;
            let begun = self.syncs.rounds.borrow_mut().begin();
            for (log_dir, (hosted, op)) in begun {
                self.begin_sync(&hosted, op, Some(log_dir));
            }
        }
    }

    pub(super) fn begin_sync(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        op: SyncOp,
        round: Option<TopicId>,
    ) {
        if let Some(file) = self.files.get((hosted.id, op.segment)) {
            return self.submit_sync(hosted, &file, round);
        }
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            match storage.file_in_the_end(&hosted, op.segment).await {
                Ok(file) => storage.submit_sync(&hosted, &file, round),
                Err(error) => storage.not_begun(&hosted, DiskOp::Sync { round }, &error),
            }
        });
    }

    fn submit_sync(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        file: &Arc<SegmentFile>,
        round: Option<TopicId>,
    ) {
        self.metrics.disk_syncs.increment();
        hosted.state.borrow_mut().sync_begins();
        let id = self.disk.submit_fdatasync(file);
        self.disk_ops.open(id, hosted, DiskOp::Sync { round });
    }

    /// A sync has ended, with or without an error.
    pub(crate) fn sync_ended(&self, round: Option<TopicId>) {
        if round.is_some_and(|it| self.syncs.rounds.borrow_mut().end(it)) {
            self.syncs.bell.ring();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_that_hangs_stops_only_its_own_directory() {
        let [hangs, works] = [TopicId([1; 16]), TopicId([2; 16])];
        let mut rounds = Rounds::default();
        rounds.add(hangs, "never ends");
        assert_eq!(rounds.begin(), [(hangs, "never ends")]);
        for sync in ["first", "second"] {
            rounds.add(hangs, "waits");
            rounds.add(works, sync);
            assert_eq!(rounds.begin(), [(works, sync)]);
            assert!(rounds.begin().is_empty());
            assert!(rounds.end(works));
        }
        assert!(rounds.end(hangs));
        assert_eq!(rounds.begin(), [(hangs, "waits"); 2]);
        assert!(!rounds.end(hangs));
    }
}
