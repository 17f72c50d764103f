//! The memory of a shard for requests and records, as a part of what the process may use.

use crate::io::memory;
use crate::limits::{
    BUFFER_MEMORY_EIGHTHS, JOURNAL_FILE_BYTES, SHARD_ARRIVING_BYTES_MAX, SHARD_IN_FLIGHT_BYTES_MAX,
    SHARD_MEMORY_BYTES_MIN, SHARD_UNWRITTEN_BYTES_MAX, TAIL_POOL_BYTES_MAX,
};

/// The default of `ringlog.journal.bytes`.
const JOURNAL_BYTES_DEFAULT: usize = 64 << 20;

/// Each has its usual size, or less if memory is short.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Buffers {
    pub in_flight_bytes: usize,
    /// Once for ordinary requests, and once for large ones.
    pub arriving_bytes: usize,
    /// Twice this much can be in memory.
    pub unwritten_bytes: u64,
    pub tail_pool_bytes: usize,
    /// The bound of the default of `ringlog.journal.bytes`.
    pub journal_bytes: u64,
    /// The bound of the default of `log.cleaner.dedupe.buffer.size`. A shard compacts one log at a time.
    pub compaction_keys_bytes: usize,
}

impl Buffers {
    pub(crate) fn of_shard(shards: usize) -> Buffers {
        // A simulation must not depend on its host.
        let allowed = memory::allowed_bytes().filter(|_| !cfg!(feature = "sim"));
        Buffers::within(allowed.unwrap_or(u64::MAX) / shards as u64)
    }

    /// The buffers of a shard that has this much memory for everything.
    fn within(memory_bytes: u64) -> Buffers {
        let all = memory_bytes.max(SHARD_MEMORY_BYTES_MIN) / 8 * BUFFER_MEMORY_EIGHTHS;
        let all = usize::try_from(all).unwrap_or(usize::MAX);
        // Tails and journals are always in use, and the others fill only when something is stuck. So these two shrink last.
        let (tail_pool_bytes, journal_bytes) = (
            TAIL_POOL_BYTES_MAX.min(all / 6),
            JOURNAL_BYTES_DEFAULT.min(all / 3),
        );
        // Of the rest: two parts in flight, twice one arriving, twice four unwritten, and two for keys.
        let part = (all - tail_pool_bytes - journal_bytes) / 14;
        Buffers {
            in_flight_bytes: SHARD_IN_FLIGHT_BYTES_MAX.min(2 * part),
            arriving_bytes: SHARD_ARRIVING_BYTES_MAX.min(part),
            unwritten_bytes: SHARD_UNWRITTEN_BYTES_MAX.min(4 * part as u64),
            tail_pool_bytes,
            journal_bytes: (journal_bytes - journal_bytes % JOURNAL_FILE_BYTES as usize) as u64,
            compaction_keys_bytes: 2 * part,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::STATE_MEMORY_DIVISOR;
    use crate::metadata::config::BrokerConfig;

    #[test]
    fn all_budgets_together_fit_the_memory_of_a_shard() {
        for mib in [128, 200, 256, 1024, 4096, 1 << 20] {
            let (memory, it) = (mib << 20, Buffers::within(mib as u64 * (1 << 20)));
            let requests = it.in_flight_bytes + 2 * it.arriving_bytes;
            let records = (2 * it.unwritten_bytes + it.journal_bytes) as usize + it.tail_pool_bytes;
            let all = requests + records + it.compaction_keys_bytes + memory / STATE_MEMORY_DIVISOR;
            assert!(all <= memory / 8 * 7, "{mib} MiB: {it:?}");
            // Clients that wait for their answers are never refused.
            assert!(it.unwritten_bytes >= 2 * it.in_flight_bytes as u64);
        }
    }

    #[test]
    fn a_shard_with_five_gib_has_the_full_sizes() {
        let it = Buffers::within(5 << 30);
        assert_eq!(it.in_flight_bytes, SHARD_IN_FLIGHT_BYTES_MAX);
        assert_eq!(it.arriving_bytes, SHARD_ARRIVING_BYTES_MAX);
        assert_eq!(it.unwritten_bytes, SHARD_UNWRITTEN_BYTES_MAX);
        assert_eq!(it.tail_pool_bytes, TAIL_POOL_BYTES_MAX);
        let (defaults, _) = BrokerConfig::parse(&[]).unwrap();
        assert_eq!(it.journal_bytes, defaults.journal_bytes());
    }
}
