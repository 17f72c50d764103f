//! The memory of a shard for requests and records, as a part of what the process may use.

use crate::io::memory;
use crate::limits::{
    BUFFER_MEMORY_EIGHTHS, CROWDED_REQUESTS_DIVISOR, JOURNAL_FILE_BYTES,
    REMOTE_CACHE_MEMORY_DIVISOR, SHARD_ARRIVING_BYTES_MAX, SHARD_IN_FLIGHT_BYTES_MAX,
    SHARD_MEMORY_BYTES_MIN, SHARD_UNWRITTEN_BYTES_MAX, TAIL_POOL_BYTES_MAX,
};

/// The default of `ringlog.journal.bytes`.
const JOURNAL_BYTES_DEFAULT: usize = 64 << 20;

/// Each has its usual size, or less if memory is short.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Buffers {
    /// The records of these requests need as much again until they are written.
    pub in_flight_bytes: usize,
    /// Once for ordinary requests, and once for large ones.
    pub arriving_bytes: usize,
    /// Small requests are read beyond those budgets. From this total on, only tiny ones are.
    pub crowded_bytes: usize,
    /// Unwritten records whose clients have left. Twice this much can be in memory.
    pub abandoned_bytes: u64,
    pub tail_pool_bytes: usize,
    /// Partitions without readers keep written records only below this use of that pool, so followers leave it to the leaders.
    pub unread_tail_bytes: usize,
    /// A follower's records in one answer or stream, and those that are late for one disk. They count as abandoned.
    pub copied_bytes: usize,
    /// Once for the dead letters in the making, and once for the records that are kept for further ones.
    pub dead_letter_bytes: usize,
    /// The others are settings. These are the highest defaults that fit.
    pub journal_bytes: usize,
    /// A shard compacts one log at a time.
    pub compaction_keys_bytes: usize,
    /// The shard's part of a cache that all shards share.
    pub remote_cache_bytes: usize,
    /// A single request, or decompressed batch. It may exceed the budgets above, and is in memory two or three times.
    pub message_bytes: usize,
}

impl Buffers {
    pub(crate) fn of_shard(shards: usize) -> Buffers {
        // A simulation must not depend on its host.
        let allowed = memory::allowed_bytes().filter(|_| !cfg!(feature = "sim"));
        Buffers::within(allowed.unwrap_or(u64::MAX) / shards as u64)
    }

    /// The buffers of a shard that has this much memory for everything.
    fn within(memory_bytes: u64) -> Buffers {
        let memory =
            usize::try_from(memory_bytes.max(SHARD_MEMORY_BYTES_MIN)).unwrap_or(usize::MAX);
        let all = memory / 8 * BUFFER_MEMORY_EIGHTHS;
        // Tails and journals are always in use, and the others fill only when something is stuck. So these two shrink last.
        let tail_pool_bytes = TAIL_POOL_BYTES_MAX.min(all / 6);
        let journal_bytes = JOURNAL_BYTES_DEFAULT.min(all / 3);
        // Of the rest: twice two parts in flight, twice one arriving, twice three abandoned, and two each for keys and letters.
        let part = (all - tail_pool_bytes - journal_bytes) / 16;
        Buffers {
            in_flight_bytes: SHARD_IN_FLIGHT_BYTES_MAX.min(2 * part),
            arriving_bytes: SHARD_ARRIVING_BYTES_MAX.min(part),
            crowded_bytes: memory / CROWDED_REQUESTS_DIVISOR,
            abandoned_bytes: SHARD_UNWRITTEN_BYTES_MAX.min(3 * part as u64),
            tail_pool_bytes,
            unread_tail_bytes: tail_pool_bytes / 2,
            copied_bytes: part.min(SHARD_UNWRITTEN_BYTES_MAX as usize / 3),
            dead_letter_bytes: part,
            journal_bytes: journal_bytes - journal_bytes % JOURNAL_FILE_BYTES as usize,
            compaction_keys_bytes: 2 * part,
            remote_cache_bytes: memory / REMOTE_CACHE_MEMORY_DIVISOR,
            message_bytes: memory / 8,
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
            let requests = 2 * it.in_flight_bytes + 2 * it.arriving_bytes;
            let records = 2 * it.abandoned_bytes as usize + it.journal_bytes + it.tail_pool_bytes;
            let work = it.compaction_keys_bytes + 2 * it.dead_letter_bytes;
            let all = requests + records + work + memory / STATE_MEMORY_DIVISOR;
            assert!(all + it.message_bytes <= memory, "{mib} MiB: {it:?}");
        }
    }

    #[test]
    fn a_shard_with_eight_gib_has_the_full_sizes() {
        let it = Buffers::within(8 << 30);
        assert_eq!(it.in_flight_bytes, SHARD_IN_FLIGHT_BYTES_MAX);
        assert_eq!(it.arriving_bytes, SHARD_ARRIVING_BYTES_MAX);
        assert_eq!(it.abandoned_bytes, SHARD_UNWRITTEN_BYTES_MAX);
        assert_eq!(it.tail_pool_bytes, TAIL_POOL_BYTES_MAX);
        assert_eq!(
            it.journal_bytes as u64,
            BrokerConfig::default().journal_bytes()
        );
    }
}
