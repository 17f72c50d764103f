//! How shards divide the budget for unread records.

use super::*;
use crate::shard::handover::tests::on_two_shards;
use crate::shard::memory_watch::MemoryWatch;

const SHARDS: usize = 32;
const EQUAL_BYTES: usize = UNREAD_TAILS_BYTES_MAX / SHARDS;
const BURST_BYTES: usize = UNREAD_TAILS_BYTES_MAX / 2;

fn shards() -> [UnreadTails; SHARDS] {
    let shared = Arc::new(Memory::default());
    [(); SHARDS].map(|()| UnreadTails::new(shared.clone(), SHARDS, BURST_BYTES))
}

fn write_on_all(shards: &[UnreadTails], held_bytes: usize) -> usize {
    shards.iter().map(|it| it.target_bytes(held_bytes)).sum()
}

#[test]
fn shards_with_few_records_leave_the_budget_to_a_burst() {
    let shards = shards();
    assert_eq!(write_on_all(&shards, EQUAL_BYTES), UNREAD_TAILS_BYTES_MAX);
    assert_eq!(shards[0].target_bytes(BURST_BYTES), BURST_BYTES);
}

#[test]
fn busy_shards_divide_the_budget_until_their_claims_expire() {
    let shards = shards();
    write_on_all(&shards, BURST_BYTES);
    assert_eq!(write_on_all(&shards, BURST_BYTES), UNREAD_TAILS_BYTES_MAX);
    for _ in 0..UNREAD_TAILS_CLAIM_SECONDS {
        assert_eq!(shards[0].target_bytes(BURST_BYTES), EQUAL_BYTES);
        shards.iter().for_each(UnreadTails::expire);
    }
    assert_eq!(shards[0].target_bytes(BURST_BYTES), BURST_BYTES);
}

#[test]
fn a_shard_that_stops_writing_gives_up_its_claim() {
    on_two_shards(async |node| {
        let shard = &node.shards[1];
        let tails = &shard.partitions.storage.unread_tails;
        let claims = || tails.shared.unread_tail_claims.load(Relaxed);
        tails.target_bytes(UNREAD_TAILS_BYTES_MAX);
        let mut watch = MemoryWatch::new(shard.now().mono);
        for _ in 0..UNREAD_TAILS_CLAIM_SECONDS {
            assert_eq!(claims(), 1);
            watch.tick(shard, 0);
        }
        assert_eq!(claims(), 0);
    });
}
