//! From a file to objects, and back to batches.

use super::*;
use crate::base::{ProducerId, TimestampMs};
use crate::layout::Layout;
use crate::protocol::records::Batches;
use crate::testing::{Packed, file, pack};
use crate::window::Window;

impl Packed {
    fn layout(&self) -> Result<Layout> {
        let manifest = Manifest::decode(&self.manifest)?;
        Layout::in_windows_of(5000, &self.segment, manifest, &self.indexes)
    }

    fn windows(&self) -> Result<Vec<Window>> {
        let layout = self.layout()?;
        let load = |window| {
            let extent = layout.locate(window)?;
            let stored = self
                .log
                .get(extent.stored.start as usize..extent.stored.end as usize);
            Window::from_stored(
                &extent,
                stored.ok_or(SegmentError::ShortObject)?.to_vec().into(),
            )
        };
        (0..layout.window_count()).map(load).collect()
    }
}

#[test]
fn every_offset_and_time_is_found_again() {
    let file = file(300);
    for compression in [Compression::Never, Compression::OfPlainBatches] {
        let packed = pack(&file, compression, Vec::new()).unwrap();
        assert_eq!(packed.log == file, compression == Compression::Never);
        let (layout, windows) = (packed.layout().unwrap(), packed.windows().unwrap());
        assert!(windows.len() > 3);
        assert_eq!(
            Vec::from_iter(windows.iter().map(Window::bytes)).concat(),
            file
        );
        for offset in (packed.segment.start.get()..packed.segment.end.get()).map(Offset) {
            let mut later = windows[layout.window_at(offset)..].iter().take(2);
            let read = |it: &Window| {
                it.read(offset..packed.segment.end, 0, true)
                    .map(|it| it.0.to_vec())
            };
            let batch = later.find_map(read).unwrap();
            let [header] = Vec::from_iter(Batches::new(&batch).map(|it| *it.unwrap().header()))[..]
            else {
                panic!("one batch")
            };
            assert!((header.base_offset..header.next_offset()).contains(&offset));
            let window = &windows[layout.window_at_time(TimestampMs(offset.get()))];
            assert!(window.offsets().start <= offset);
        }
        let last = layout.window_at_time(packed.segment.max_timestamp);
        assert!(last + 2 >= windows.len());
    }
}

#[test]
fn a_read_keeps_to_its_limits() {
    let packed = pack(&file(3), Compression::Never, Vec::new()).unwrap();
    let window = &packed.windows().unwrap()[0];
    let batch = packed.log.len() / 3;
    for (offsets, max_bytes, min_one, expected) in [
        (100..106, 3 * batch, false, Some((3, 106))),
        (101..106, 3 * batch - 1, false, Some((2, 104))),
        (102..105, 3 * batch, false, Some((1, 104))),
        (102..106, batch - 1, false, Some((0, 102))),
        (102..103, batch, true, Some((0, 102))),
        (106..107, batch, true, None),
    ] {
        let read = window.read(
            Offset(offsets.start)..Offset(offsets.end),
            max_bytes,
            min_one,
        );
        let read = read.map(|(bytes, end)| (bytes.len() / batch, end.get()));
        assert_eq!(read, expected, "{offsets:?}");
    }
}

#[test]
fn a_flipped_bit_is_neither_copied_nor_served() {
    let (intact, mut random) = (file(100), crate::base::testing::Random(7));
    let batch = intact.len() / 100;
    for _ in 0..300 {
        let bit = random.below(8 * intact.len());
        // No checksum covers the leader epoch of a batch.
        if (12..16).contains(&(bit / 8 % batch)) {
            continue;
        }
        let mut packed = pack(&intact, Compression::Never, Vec::new()).unwrap();
        packed.log[bit / 8] ^= 1 << (bit % 8);
        assert!(packed.windows().is_err(), "bit {bit}");
        assert!(
            pack(&packed.log, Compression::Never, Vec::new()).is_err(),
            "bit {bit}"
        );
    }
}

#[test]
fn no_flipped_bit_in_the_indexes_or_the_manifest_changes_what_is_aborted() {
    let aborted = vec![AbortedTxn {
        producer_id: ProducerId(7),
        first_offset: Offset(102),
        last_offset: Offset(106),
        last_stable_offset: Offset(107),
    }];
    let mut packed = pack(&file(10), Compression::Never, aborted.clone()).unwrap();
    let flip = |bytes: &mut [u8], bit: usize| bytes[bit / 8] ^= 1 << (bit % 8);
    let aborts_of = |layout: Layout| {
        let mut found = Vec::new();
        layout.collect_aborted(Offset(100)..Offset(120), Offset(120), &mut found);
        found
    };
    for bit in 0..8 * packed.indexes.len() {
        flip(&mut packed.indexes, bit);
        assert!(packed.layout().is_err(), "bit {bit}");
        flip(&mut packed.indexes, bit);
    }
    for bit in 0..8 * packed.manifest.len() {
        flip(&mut packed.manifest, bit);
        let found = packed.layout().map(aborts_of).ok();
        assert!(found.is_none_or(|it| it == aborted), "bit {bit}");
        flip(&mut packed.manifest, bit);
    }
    let unchecked = String::from_utf8_lossy(&packed.manifest).replace("Crc32c", "");
    packed.manifest = unchecked.into_bytes();
    assert_eq!(packed.layout().map(aborts_of).unwrap(), aborted);
}

#[test]
fn the_search_for_aborts_ends_where_all_transactions_have_ended() {
    let txn = |first, marker, stable| AbortedTxn {
        producer_id: ProducerId(first),
        first_offset: Offset(first),
        last_offset: Offset(marker),
        last_stable_offset: Offset(stable),
    };
    let aborted = vec![txn(104, 106, 90), txn(90, 110, 111), txn(112, 114, 115)];
    let packed = pack(&file(10), Compression::Never, aborted).unwrap();
    let layout = packed.layout().unwrap();
    for (markers, end, expected, is_all) in [
        (100..120, 102, &[90][..], true),
        (100..120, 120, &[104, 90, 112], true),
        (107..120, 113, &[90, 112], true),
        (100..108, 108, &[104], false),
    ] {
        let (markers, mut found) = (Offset(markers.start)..Offset(markers.end), Vec::new());
        assert_eq!(
            layout.collect_aborted(markers, Offset(end), &mut found),
            is_all
        );
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.producer_id.0)),
            expected
        );
    }
}
