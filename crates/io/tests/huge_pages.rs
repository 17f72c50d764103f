//! Huge pages are a state of the whole process, so this test has a process of its own.

use std::path::Path;

use ringlog_io::io::chunk::ChunkPool;
use ringlog_io::io::memory::{expire_huge_pages, spare_huge_pages};
use ringlog_io::io::tail_buffer::TailBuffer;

const MIB: usize = 1 << 20;

fn are_allowed() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").expect("the status of the process");
    status.contains("THP_enabled:\t1")
}

fn is_never(policy: impl AsRef<Path>) -> bool {
    let path = Path::new("/sys/kernel/mm/transparent_hugepage").join(policy);
    std::fs::read_to_string(path).is_ok_and(|it| it.contains("[never]"))
}

/// Appends batches of one MiB on a shard of their own.
fn append_on_new_shard(batches: usize) -> TailBuffer {
    let mut tail = TailBuffer::empty(&ChunkPool::new(32 * MIB));
    for _ in 0..batches {
        tail.append(&[&vec![7; MIB]]);
    }
    tail
}

#[test]
fn many_shards_with_a_moderate_throughput_write_from_huge_pages() {
    if !are_allowed() || ["enabled", "hugepages-2048kB/enabled"].iter().any(is_never) {
        return eprintln!("SKIPPED huge_pages: the host forbids them");
    }
    spare_huge_pages();
    for _second in 0..2 {
        expire_huge_pages();
        (0..5).for_each(|_| drop(append_on_new_shard(3)));
        assert!(!are_allowed());
    }
    append_on_new_shard(3);
    assert!(are_allowed());

    let chunks = append_on_new_shard(2).slices(0, 2 * MIB as u64).unwrap();
    let [first, second] = [0, 1].map(|at| chunks[at].as_ptr().addr());
    assert_eq!((first % (2 * MIB), second), (0, first + MIB));
    assert!(chunks.iter().all(|chunk| **chunk == *vec![7; MIB]));

    (0..4).for_each(|_| expire_huge_pages());
    assert!(!are_allowed());
}
