//! Decides how much a shard needs its journal while many shards share a slow or saturated disk.

use super::Journal;
use crate::limits::{
    CONTENDED_FEW_WRITERS_MAX, CONTENDED_LATENCY_US_MIN, CONTENDED_SHARDS_MIN,
    CONTENDED_WAIT_FACTOR, JOURNAL_ENTRY_BYTES_MAX,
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
