use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

const LAP: Lap = Lap(7);

fn target(number: usize) -> Target {
    Target {
        partition: TopicPartition {
            topic: TopicId([number as u8; 16]),
            partition: PartitionIndex(number as i32),
        },
        name: NameHash::of("t"),
        segment: Offset(1 << 40),
        position: 3 * number as u32,
        up_to: Offset(number as i64),
    }
}

/// Writes one block for each of these records over the start of a file. Returns their positions, and the end.
fn write(file: &mut Vec<u8>, lap: Lap, records: &[Vec<u8>], are_synced: bool) -> Vec<usize> {
    let (mut bytes, mut block, mut positions) = (head(lap, 0), Block::default(), Vec::new());
    for (number, records) in records.iter().enumerate() {
        positions.push(bytes.len());
        block.clear();
        let (first, second) = records.split_at(records.len() / 2);
        block.push(&target(number), vec![first, second]);
        let durable_end = if are_synced { bytes.len() } else { PAGE };
        bytes.extend(block.to_bytes(lap, durable_end as u32));
        bytes.resize(bytes.len().next_multiple_of(PAGE), 0);
    }
    positions.push(bytes.len());
    file.resize(file.len().max(bytes.len()), 0);
    file[..bytes.len()].copy_from_slice(&bytes);
    positions
}

fn entries(records: &[Vec<u8>]) -> Vec<Entry<'_>> {
    let entry = |(number, bytes)| Entry {
        target: target(number),
        bytes,
    };
    let all = records.iter().map(Vec::as_slice);
    all.enumerate().map(entry).collect()
}

fn some_records() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let records = (any::<u8>(), 1..10_000usize).prop_map(|(byte, len)| vec![byte; len]);
    vec(records, 1..8)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 200,
        failure_persistence: None,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn only_the_present_lap_counts(earlier in some_records(), records in some_records()) {
        let mut file = Vec::new();
        write(&mut file, Lap(6), &earlier, true);
        write(&mut file, LAP, &records, true);
        let expected = Contents { entries: entries(&records), damaged_at: None };
        prop_assert_eq!(read(&file), Ok(expected));
    }

    #[test]
    fn a_bad_block_is_damage_only_if_it_was_durable(
        records in some_records(),
        which: prop::sample::Index,
        byte: prop::sample::Index,
        are_synced: bool,
    ) {
        let mut file = Vec::new();
        let positions = write(&mut file, LAP, &records, are_synced);
        let bad = which.index(records.len());
        let len = BLOCK_HEADER_BYTES + ENTRY_HEADER_BYTES + records[bad].len();
        file[positions[bad] + byte.index(len)] ^= 1;
        let is_damage = are_synced && bad + 1 < records.len();
        let mut entries = entries(&records);
        entries.drain(bad..if is_damage { bad + 1 } else { records.len() });
        let damaged_at = is_damage.then_some(positions[bad]);
        prop_assert_eq!(read(&file), Ok(Contents { entries, damaged_at }));
    }

    #[test]
    fn a_file_that_is_cut_is_damaged(records in some_records(), end: prop::sample::Index) {
        let entries = entries(&records);
        let file = file_of(&entries);
        prop_assert_eq!(read(&file), Ok(Contents { entries, damaged_at: None }));
        let end = end.index(file.len());
        match read(&file[..end]) {
            Ok(contents) => prop_assert_eq!(contents.damaged_at, Some(end)),
            Err(error) => prop_assert!(error == HeadError::Damaged && end < 28),
        }
    }
}

#[test]
fn the_first_page_tells_damage_from_a_later_release() {
    let mut page = head(LAP, PAGE as u32);
    assert_eq!(read(&page), Ok(Contents::default()));
    page[11] = 2;
    assert_eq!(read(&page), Err(HeadError::Damaged));
    let checksum = crc32c(&page[..24]);
    page[24..28].copy_from_slice(&checksum.to_be_bytes());
    assert_eq!(read(&page), Err(HeadError::Version(2)));
}
