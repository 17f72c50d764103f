use futures_util::FutureExt;

use super::*;
use crate::shard::handover::tests::{PARTITIONS, on_two_shards};

#[test]
fn shared_turns_pause_while_producers_wait_for_syncs() {
    on_two_shards(async |node| {
        let hosted = node.hosted(PARTITIONS[0]);
        let (shard, log_dir) = (WriteBacks::new(SHARED_WRITE_BACKS), hosted.log_dir());
        (log_dir.buffered_bytes).store(DIRECTORY_BUFFERED_BYTES_MAX / 2, Relaxed);
        let later = clock::mono().plus_ms(3_600_000);
        protect_durable_appends(&hosted, later);
        assert!(free_turns(&shard, &log_dir).len() > WRITE_BACKS_AT_ONCE);
        hosted.last_append.set(later);
        protect_durable_appends(&hosted, later);
        assert_eq!(free_turns(&shard, &log_dir).len(), WRITE_BACKS_AT_ONCE);
    });
}

fn free_turns(shard: &WriteBacks, log_dir: &LogDir) -> Vec<Turn> {
    std::iter::from_fn(|| shard.take_turn(log_dir).now_or_never()).collect()
}

#[test]
fn shards_share_additional_turns_while_the_disk_is_behind() {
    let directory = tempfile::tempdir().unwrap();
    let log_dir = LogDir::read(TopicId([1; 16]), directory.path(), false);
    let [first, second] = [SHARED_WRITE_BACKS; 2].map(WriteBacks::new);
    let all = WRITE_BACKS_AT_ONCE + SHARED_WRITE_BACKS;
    assert_eq!(free_turns(&first, &log_dir).len(), WRITE_BACKS_AT_ONCE);

    (log_dir.buffered_bytes).store(DIRECTORY_BUFFERED_BYTES_MAX / 2, Relaxed);
    let turns = free_turns(&first, &log_dir);
    assert_eq!(turns.len(), all);
    assert_eq!(free_turns(&second, &log_dir).len(), WRITE_BACKS_AT_ONCE);
    drop(turns);
    assert_eq!(free_turns(&second, &log_dir).len(), all);

    let with_one_spare_worker = free_turns(&WriteBacks::new(1), &log_dir);
    assert_eq!(with_one_spare_worker.len(), WRITE_BACKS_AT_ONCE + 1);
}
