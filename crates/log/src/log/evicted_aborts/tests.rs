use std::collections::BTreeMap;

use super::*;
use crate::base::ProducerId;
use crate::base::testing::Random;

const SEGMENT_OFFSETS: i64 = 5_000;
const END: i64 = 4 * SEGMENT_OFFSETS;

struct File<'a>(&'a [u8]);

impl ReadAt for File<'_> {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let mut rest = self.0.get(position as usize..).unwrap_or_default();
        io::Read::read(&mut rest, buffer)
    }
}

/// A log of interleaved transactions. Producer 0 has long transactions that span several blocks.
struct Bench {
    all: Vec<AbortedTxn>,
    files: BTreeMap<Offset, Vec<u8>>,
    evicted: EvictedAborts,
}

impl Bench {
    fn new(random: &mut Random) -> Bench {
        let (mut all, mut open) = (Vec::new(), BTreeMap::new());
        for offset in (0..END).map(Offset) {
            let producer = match random.below(4_000) {
                0 => 0,
                _ => 1 + random.below(5) as i64,
            };
            let Some(first_offset) = open.remove(&producer) else {
                open.insert(producer, offset);
                continue;
            };
            all.push(AbortedTxn {
                producer_id: ProducerId(producer),
                first_offset,
                last_offset: offset,
                last_stable_offset: offset.next(), // Wrong, as after the loss of a snapshot.
            });
        }
        let base = |it: &AbortedTxn| Offset(it.last_offset.0 / SEGMENT_OFFSETS * SEGMENT_OFFSETS);
        let (mut files, mut evicted) = (BTreeMap::new(), EvictedAborts::default());
        let mut segments = Vec::from_iter(all.chunk_by(|a, b| base(a) == base(b)));
        segments.rotate_left(random.below(4));
        for stored in segments {
            files.insert(base(&stored[0]), encode_aborted(stored));
            evicted.insert(base(&stored[0]), stored);
        }
        Bench {
            all,
            files,
            evicted,
        }
    }

    fn lookup(&self, start: i64, end: i64) -> AbortLookup {
        let offsets = Offset(start)..Offset(end);
        AbortLookup {
            found: Vec::new(),
            blocks: self.evicted.overlapping(offsets.clone()).copied().collect(),
            offsets,
        }
    }

    fn complete(&self, lookup: AbortLookup) -> Result<Vec<AbortedTxn>, Offset> {
        let found = lookup.complete(|segment| Ok(File(&self.files[&segment])));
        found.map_err(|(segment, _)| segment)
    }
}

#[test]
fn a_lookup_finds_all_overlapping_transactions_in_few_blocks() {
    for seed in 1..=5 {
        let mut random = Random(seed);
        let bench = Bench::new(&mut random);
        let edges = bench.evicted.0.iter();
        let edges = edges.flat_map(|it| [it.first_offset, it.last_marker, it.floor]);
        for start in edges.flat_map(|it| [it.0 - 1, it.0, it.0 + 1]) {
            let end = start + [1, 2, 100][random.below(3)];
            let mut expected = bench.all.clone();
            expected.retain(|it| it.last_offset.0 >= start && it.first_offset.0 < end);
            let lookup = bench.lookup(start, end);
            assert!(lookup.blocks.len() <= 3);
            assert_eq!(bench.complete(lookup), Ok(expected), "{start}..{end}");
        }
    }
}

#[test]
fn a_changed_or_shortened_file_is_an_error() {
    let changes: [fn(&mut Vec<u8>); 3] =
        [|it| it[9] ^= 1, |it| it.truncate(ENTRY_BYTES), Vec::clear];
    for change in changes {
        let (mut bench, segment) = (Bench::new(&mut Random(1)), Offset(SEGMENT_OFFSETS));
        change(bench.files.get_mut(&segment).unwrap());
        assert_eq!(bench.complete(bench.lookup(0, END)), Err(segment));
        bench.evicted.remove(segment..segment.next());
        assert!(bench.complete(bench.lookup(0, END)).is_ok());
    }
}

#[test]
fn an_entry_in_memory_replaces_the_stored_one() {
    let mut bench = Bench::new(&mut Random(1));
    bench.all[100].first_offset = Offset::ZERO;
    let mut lookup = bench.lookup(0, END);
    lookup.found.push(bench.all[100]);
    assert_eq!(bench.complete(lookup).unwrap(), bench.all);
}
