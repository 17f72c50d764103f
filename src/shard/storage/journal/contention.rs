//! Decides how much a shard needs its journal while many shards share a slow or saturated disk.

use super::Journal;
use super::files::Files;
use crate::limits::{
    CONTENDED_FEW_WRITERS_MAX, CONTENDED_LATENCY_US_MIN, CONTENDED_SHARDS_MIN,
    CONTENDED_WAIT_FACTOR, CONTENDED_WAIT_MS_MAX, JOURNAL_ENTRY_BYTES_MAX,
};
use crate::log::write_plan::WriteOp;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Contention {
    None,
    /// Bulk loads bypass the journal. It would save few syncs, and its second copy would take bandwidth from the records.
    FewWriters,
    /// Entries wait this long for the journal's first files. Their own syncs would starve the creation of those.
    ManyWriters {
        wait_ms: u64,
    },
}

impl Contention {
    fn of(shards: usize, writers: usize, latency_us: u64) -> Contention {
        if shards < CONTENDED_SHARDS_MIN || latency_us < CONTENDED_LATENCY_US_MIN {
            Contention::None
        } else if writers <= CONTENDED_FEW_WRITERS_MAX {
            Contention::FewWriters
        } else {
            let wait_ms = CONTENDED_WAIT_FACTOR * latency_us / 1000;
            Contention::ManyWriters { wait_ms }
        }
    }

    /// How long entries without room may wait, after `waited_ms` without a block. They do not wait for checkpoints here, because
    /// a checkpoint can depend on them. A journal needs two files to work without a pause.
    pub(super) fn file_wait_ms(self, files: &Files, waited_ms: u64) -> Option<u64> {
        let Contention::ManyWriters { wait_ms } = self else {
            return None;
        };
        let left_ms = CONTENDED_WAIT_MS_MAX.saturating_sub(waited_ms);
        (files.is_growing && files.created < 2 && left_ms > 0).then(|| wait_ms.min(left_ms))
    }
}

impl Storage {
    pub(super) fn contention(&self, journal: &Journal) -> Contention {
        let writers = self.disk_ops.in_flight() + journal.waiting.borrow().len();
        let directory = self.directory_index(&journal.log_dir);
        Contention::of(journal.shards, writers, self.queue.latency_us_in(directory))
    }

    /// Call this when a write to a segment begins.
    pub(in crate::shard::storage) fn decide_bypass(&self, hosted: &Hosted, op: WriteOp) {
        let journal = self.journal_in(&hosted.borrow_log_dir());
        let mut state = hosted.state.borrow_mut();
        let is_allowed = journal.files_max > 0
            && state.writes().is_write_durable()
            && self.contention(journal) == Contention::FewWriters;
        state.allow_bulk(is_allowed);
        let bytes = op.file_to - op.file_from;
        if is_allowed && bytes <= JOURNAL_ENTRY_BYTES_MAX.into() {
            journal.bypassed_bytes.update(|it| it + bytes);
        }
    }

    /// The bytes that the journals have written, and those that they would write if more partitions gathered on this shard.
    pub(crate) fn journal_demand_bytes(&self) -> u64 {
        let bypassed = self.journals.iter().map(|it| it.bypassed_bytes.get());
        self.metrics.journal_bytes.get() + bypassed.sum::<u64>()
    }
}

#[test]
fn only_many_shards_on_a_slow_disk_contend() {
    let many = |wait_ms| Contention::ManyWriters { wait_ms };
    assert_eq!(Contention::of(2, 30, 10_000), Contention::None);
    assert_eq!(Contention::of(32, 30, 1_000), Contention::None);
    assert_eq!(Contention::of(32, 3, 10_000), Contention::FewWriters);
    assert_eq!(Contention::of(32, 30, 10_000), many(80));
}

#[test]
fn many_writers_wait_for_the_first_two_files_for_a_limited_time() {
    let (many, mut files) = (Contention::ManyWriters { wait_ms: 2_000 }, Files::default());
    assert_eq!(many.file_wait_ms(&files, 0), None);
    files.is_growing = true;
    let waits = [0, 2_000, 3_000].map(|waited_ms| many.file_wait_ms(&files, waited_ms));
    assert_eq!(waits, [Some(2_000), Some(1_000), None]);
    assert_eq!(Contention::FewWriters.file_wait_ms(&files, 0), None);
    files.created = 2;
    assert_eq!(many.file_wait_ms(&files, 0), None);
}
