use proptest::prelude::*;

use super::*;

fn bytes_at(from: u64, len: usize) -> Vec<u8> {
    let (period, skipped) = (Vec::from_iter(0..249), (from % 249) as usize);
    period.repeat(len / 249 + 2)[skipped..skipped + len].to_vec()
}

fn read(tail: &TailBuffer, from: u64, to: u64) -> Option<Vec<u8>> {
    Some(joined(&tail.slices(from, to)?))
}

/// Copies whole slices, because an iterator over bytes is slow without optimization.
fn joined(slices: &[impl std::ops::Deref<Target = [u8]>]) -> Vec<u8> {
    Vec::from_iter(slices.iter().map(|slice| &**slice)).concat()
}

/// The bytes that a write of the pages would put on disk.
fn written(tail: &TailBuffer, from: u64, to: u64) -> Option<Vec<u8>> {
    Some(bytes_of(&tail.pages(from, to)?))
}

/// The bytes that the kernel would read now.
fn bytes_of(pieces: &[WritePiece]) -> Vec<u8> {
    let mut out = Vec::new();
    for piece in pieces {
        // SAFETY: the piece keeps its memory, and all of it is initialised.
        let bytes = unsafe { std::slice::from_raw_parts(piece.start(), piece.len_bytes()) };
        out.extend_from_slice(bytes);
    }
    out
}

#[test]
fn the_bytes_of_a_write_in_flight_never_change() {
    for len in [1, 100, PAGE, PAGE + 1, 3 * PAGE - 1, 200_000] {
        let pool = ChunkPool::new(0);
        let mut tail = TailBuffer::empty(&pool);
        let mut expected = bytes_at(0, len);
        tail.append(&[&expected]);
        expected.resize(len.next_multiple_of(PAGE), 0);
        let in_flight = tail.pages(0, expected.len() as u64).unwrap();
        tail.append(&[&[0xee; 10_000]]);
        assert!(bytes_of(&in_flight) == expected, "{len}: after an append");
        tail.release_below(tail.end());
        tail.shrink_to_tail_page();
        // A truncation begins a new tail, which reuses the memory that is free.
        tail = TailBuffer::resume(&pool, 1, &[0xdd]);
        tail.append(&[&vec![0xcc; len]]);
        assert!(bytes_of(&in_flight) == expected, "{len}: after reuse");
        drop((tail, in_flight));
        assert_eq!(pool.held_bytes(), 0);
    }
}

#[test]
fn appends_gather_and_span_chunks() {
    let pool = ChunkPool::new(1 << 20);
    let mut tail = TailBuffer::empty(&pool);
    assert_eq!(tail.append(&[&bytes_at(0, 61), &bytes_at(61, 5000)]), 0);
    assert_eq!(tail.append(&[&bytes_at(5061, 300_000)]), 5061);
    assert_eq!(tail.end(), 305_061);
    assert_eq!(read(&tail, 0, 305_061).unwrap(), bytes_at(0, 305_061));
    assert_eq!(read(&tail, 5000, 5100).unwrap(), bytes_at(5000, 100));
    assert_eq!(read(&tail, 7, 7).unwrap(), b"");
    assert!(tail.slices(0, 305_062).is_none());
}

#[test]
fn the_last_page_is_padded_with_zeros_even_in_reused_memory() {
    let pool = ChunkPool::new(1 << 20);
    for round in 0..3 {
        let mut tail = TailBuffer::empty(&pool);
        tail.append(&[&[0xee; 100_000]]);
        drop(tail);
        let mut tail = TailBuffer::empty(&pool);
        tail.append(&[&bytes_at(0, 100)]);
        tail.append(&[&bytes_at(100, 5)]);
        let mut page = bytes_at(0, 105);
        page.resize(PAGE, 0);
        assert_eq!(written(&tail, 0, PAGE_BYTES).unwrap(), page, "{round}");
    }
    assert_eq!(pool.held_bytes(), 0);
}

#[test]
fn a_resumed_tail_goes_on_where_the_file_ends() {
    let pool = ChunkPool::new(1 << 20);
    let mut tail = TailBuffer::resume(&pool, 10_000, &bytes_at(8192, 10_000 - 8192));
    assert_eq!(tail.start(), 8192);
    assert_eq!(tail.append(&[&bytes_at(10_000, 100)]), 10_000);
    assert_eq!(read(&tail, 8192, 10_100).unwrap(), bytes_at(8192, 1908));
    assert!(tail.slices(8191, 9000).is_none());
    assert!(tail.pages(4096, 8192).is_none());
    let at_a_page = TailBuffer::resume(&pool, 8192, &[]);
    assert_eq!((at_a_page.start(), at_a_page.held_bytes()), (8192, 0));
}

#[test]
fn only_what_is_written_is_let_go_and_readers_keep_what_they_hold() {
    let pool = ChunkPool::new(0);
    let mut tail = TailBuffer::empty(&pool);
    tail.append(&[&bytes_at(0, 3_000_000)]);
    let held = tail.slices(0, 1000).unwrap();
    tail.release_below(10);
    assert_eq!(tail.start(), 0);
    tail.release_below(3_000_000);
    assert!(tail.start() > 1_000_000, "{}", tail.start());
    assert_eq!(
        read(&tail, tail.start(), tail.end()).unwrap().len() as u64,
        tail.end() - tail.start()
    );
    assert_eq!(held[0].to_vec(), bytes_at(0, 1000));
    assert_eq!(held[0].cut(10, 20).to_vec(), bytes_at(10, 10));
}

#[test]
fn many_tails_hold_little_more_than_what_is_in_them() {
    let pool = ChunkPool::new(1 << 20);
    let mut tails: Vec<TailBuffer> = (0..1000).map(|_| TailBuffer::empty(&pool)).collect();
    for round in 0..40 {
        for tail in &mut tails {
            let written = tail.append(&[&[round; 1000]]) + 1000;
            tail.release_below(written);
        }
        assert!(pool.held_bytes() <= (1 << 20) + 2 * tails.len() * PAGE);
    }
    let alone = ChunkPool::new(1 << 20);
    let mut tail = TailBuffer::empty(&alone);
    for _ in 0..1000 {
        tail.append(&[&[1; 1000]]);
    }
    assert!(
        tail.chunks
            .iter()
            .any(|held| held.writer.capacity() >= 128 * 1024)
    );
    drop((tails, tail));
    assert_eq!((pool.held_bytes(), alone.held_bytes()), (0, 0));
    assert_eq!((pool.open(), alone.open()), (0, 0));
}

#[test]
fn only_a_large_batch_gets_the_largest_chunk() {
    let mut tail = TailBuffer::empty(&ChunkPool::new(1 << 30));
    let largest = |tail: &TailBuffer| tail.chunks.iter().map(|it| it.writer.capacity()).max();
    for _ in 0..40 {
        tail.append(&[&[1; 60_000]]);
    }
    assert_eq!(largest(&tail), Some(128 << 10));
    tail.append(&[&vec![1; 500_000]]);
    assert_eq!(largest(&tail), Some(1 << 20));
}

#[test]
fn a_tail_at_rest_holds_one_page() {
    let pool = ChunkPool::new(1 << 30);
    let mut tail = TailBuffer::empty(&pool);
    tail.append(&[&bytes_at(0, 2_000_003)]);
    tail.shrink_to_tail_page();
    assert_eq!(tail.held_bytes(), PAGE);
    assert_eq!(tail.end(), 2_000_003);
    let page = 2_000_003 / PAGE_BYTES * PAGE_BYTES;
    let rest = (2_000_003 - page) as usize;
    assert_eq!(read(&tail, page, 2_000_003).unwrap(), bytes_at(page, rest));
    assert_eq!(pool.held_bytes(), PAGE);
}

#[derive(Clone, Debug)]
enum Step {
    Append(usize, usize),
    Release(u64),
    Shrink,
    Read(u64, u64),
    Write(u64),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0usize..200, 0usize..150_000).prop_map(|(a, b)| Step::Append(a, b)),
        1 => (0u64..3_000_000).prop_map(Step::Release),
        1 => Just(Step::Shrink),
        3 => (0u64..1_000_000, 0u64..1_000_000).prop_map(|(a, b)| Step::Read(a, b)),
        3 => (0u64..300).prop_map(Step::Write),
    ]
}

fn apply(tail: &mut TailBuffer, step: Step) {
    match step {
        Step::Append(first, second) => {
            let at = tail.end();
            let all = bytes_at(at, first + second);
            assert_eq!(tail.append(&[&all[..first], &all[first..]]), at);
        }
        Step::Release(written) => tail.release_below(written),
        Step::Shrink => tail.shrink_to_tail_page(),
        Step::Read(back, len) => {
            let from = tail.end().saturating_sub(back);
            let to = (from + len).min(tail.end());
            if let Some(bytes) = read(tail, from, to) {
                assert_eq!(bytes, bytes_at(from, (to - from) as usize));
            } else {
                assert!(from < tail.start());
            }
        }
        Step::Write(pages_back) => {
            let to = tail.end().next_multiple_of(PAGE_BYTES);
            let from = to.saturating_sub(pages_back * PAGE_BYTES);
            if let Some(bytes) = written(tail, from, to) {
                let data = (tail.end().max(from) - from) as usize;
                assert_eq!(bytes[..data], bytes_at(from, data));
                assert!(bytes[data..].iter().all(|byte| *byte == 0));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn a_tail_mirrors_its_file(steps in prop::collection::vec(step(), 1..60)) {
        let pool = ChunkPool::new(256 * 1024);
        let mut tail = TailBuffer::empty(&pool);
        for step in steps {
            apply(&mut tail, step);
        }
        drop(tail);
        prop_assert_eq!(pool.held_bytes(), 0);
    }
}

#[test]
fn released_chunks_are_pinned_until_their_readers_leave() {
    let pool = ChunkPool::new(PAGE);
    let mut tail = TailBuffer::empty(&pool);
    tail.append(&[&[7; 4 * PAGE]]);
    let read = tail.slices(0, 1);
    assert!(!pool.is_pinned());
    tail.release_below(tail.end());
    assert!(pool.is_pinned());
    drop(read);
    assert!(!pool.is_pinned());
}

proptest! {
    /// The lengths put the ends of headers and records before, at and after the ends of chunks.
    #[test]
    fn only_committed_bytes_remain_of_staged_appends(
        appends in prop::collection::vec(
            (prop_oneof![61..200usize, 4030..4100usize, 16_300..16_400usize, 61..300_000usize], any::<bool>()),
            1..12,
        ),
    ) {
        let pool = ChunkPool::new(1 << 30);
        let tail = std::cell::RefCell::new(TailBuffer::empty(&pool));
        let mut expected = Vec::new();
        for (len, commits) in appends {
            let (end, held) = (expected.len() as u64, (pool.held_bytes(), pool.open()));
            let earlier = tail.borrow().slices(0, end).unwrap();
            let batch = bytes_at(end + u64::from(commits), len);
            let staged = Staged::new(tail.borrow_mut(), &batch, 21);
            prop_assert_eq!(staged.position(), end);
            prop_assert_eq!(staged.checksum(), ringlog_protocol::crc::crc32c(&batch[21..]));
            if commits {
                staged.commit(&[0xff; 61]);
                expected.extend([&[0xff; 61], &batch[61..]].concat());
            } else {
                drop(staged);
                prop_assert_eq!((pool.held_bytes(), pool.open()), held);
            }
            prop_assert!(joined(&earlier) == expected[..end as usize]);
            prop_assert_eq!(tail.borrow().end(), expected.len() as u64);
        }
        let padded = expected.len().next_multiple_of(PAGE);
        expected.resize(padded, 0);
        prop_assert!(written(&tail.borrow(), 0, padded as u64).unwrap() == expected);
    }
}

#[test]
fn sealed_pages_begin_with_the_checksum_of_their_other_bytes() {
    let (pool, bytes) = (ChunkPool::new(0), bytes_at(0, 5000));
    for part_len in [1, 3, 4, 20, 700, 5000] {
        let pages = pool.sealed_pages_of(5000, bytes.chunks(part_len), u32::to_be_bytes);
        let checksum = ringlog_protocol::crc::crc32c(&bytes[4..]).to_be_bytes();
        assert!(bytes_of(&pages) == [&checksum, &bytes[4..], &[0; 3192]].concat());
    }
}
