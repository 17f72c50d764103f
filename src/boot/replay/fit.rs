//! Checks that entries belong into a segment's file. An operator may have put another one in its place: an incomplete copy, a backup,
//! or a log that has gone on without them.

use std::io;

use crate::base::ReadAt;
use crate::io::segment_file::SegmentFile;
use crate::log::locate::{Extent, LocateError, Scan};
use crate::protocol::records::{BatchHeader, Batches, HEADER_BYTES};

/// The sizes of the first and of the largest read in search of a batch. Most batches before an entry are small, too.
const STEP_BYTES_MIN: u64 = 8 << 10;
const STEP_BYTES_MAX: u64 = 1 << 20;

/// True if another intact batch begins where one of the journal's does. A crash leaves only zeros, garbage or the same batch there.
pub(super) fn has_other_batch(
    file: &SegmentFile,
    position: u64,
    batches: &[u8],
) -> io::Result<bool> {
    let mut present = vec![0; batches.len()];
    file.read_at(&mut present, position)?;
    let (mut at, end) = (0, file.len_bytes()?);
    for batch in Batches::new(batches).map_while(Result::ok) {
        let from = position + at as u64;
        let differs =
            BatchHeader::parse(&present[at..]).is_ok_and(|it| it.crc != batch.header().crc);
        let is_intact = || {
            Scan::new(file, Extent { from, end })
                .next_whole()
                .is_ok_and(|it| it.is_some())
        };
        if differs && is_intact() {
            return Ok(true);
        }
        at += batch.bytes().len();
    }
    Ok(false)
}

/// True if this position is within an intact batch. That reads all headers before it.
pub(super) fn is_within_batch(file: &SegmentFile, position: u64) -> io::Result<bool> {
    let end = file.len_bytes()?;
    let (mut scan, mut from) = (Scan::new(file, Extent { from: 0, end }), 0);
    let found = loop {
        match scan.next() {
            Ok(Some(batch)) if batch.end() <= position => from = batch.end(),
            Ok(Some(_)) if from < position => {
                let mut rest = Scan::new(file, Extent { from, end });
                break rest.next_whole().map(|it| it.is_some());
            }
            other => break other.map(|_| false),
        }
    };
    match found {
        Err(LocateError::Io(why)) => Err(why),
        found => Ok(found.unwrap_or(false)),
    }
}

/// True if the file begins at this position, or has a batch that ends there and may precede these. An entry begins where the synced
/// part ends, so that holds after every crash.
pub(super) fn leads_up_to(file: &SegmentFile, position: u64, batches: &[u8]) -> io::Result<bool> {
    let first = BatchHeader::parse(batches).map_err(io::Error::other)?;
    if position == 0 || position > file.len_bytes()? {
        return Ok(position == 0);
    }
    let (mut end, mut step) = (position, STEP_BYTES_MIN);
    while end > 0 {
        let from = end.saturating_sub(step);
        let mut bytes = vec![0; (position.min(end + HEADER_BYTES as u64) - from) as usize];
        file.read_at(&mut bytes, from)?;
        let precedes = |at: u64| {
            BatchHeader::parse(&bytes[(at - from) as usize..]).is_ok_and(|it| {
                at + it.size_bytes() as u64 == position && it.base_offset < first.base_offset
            })
        };
        if (from..end).rev().any(precedes) {
            return Ok(true);
        }
        (end, step) = (from, STEP_BYTES_MAX.min(step * 8));
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{Offset, TimestampMs};
    use crate::protocol::records::BatchBuilder;

    fn batch(offset: i64, bytes: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new().base_offset(Offset(offset));
        builder.push(TimestampMs(0), None, Some(&vec![2; bytes]), &[]);
        builder.build().unwrap()
    }

    #[test]
    fn only_the_end_of_an_earlier_batch_leads_up_to_an_entry() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("segment");
        // Some headers lie across the edge of the first read.
        for bytes in (8090..8200).chain([0, 3 << 20]) {
            let log = [batch(0, 50), batch(1, bytes)].concat();
            std::fs::write(&path, [&log[..], &[0; 100]].concat()).unwrap();
            let (file, end) = (SegmentFile::open(&path).unwrap(), log.len() as u64);
            let fits = |position, offset| leads_up_to(&file, position, &batch(offset, 9)).unwrap();
            assert!(fits(end, 2) && fits(0, 0), "{bytes}");
            assert!(!fits(end, 1) && !fits(end - 1, 2), "{bytes}");
            assert!(!fits(end + 70, 2) && !fits(end + 700, 2), "{bytes}");
        }
    }

    #[test]
    fn garbage_is_no_batch() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("segment");
        let (first, second) = (batch(0, 50), batch(1, 500));
        let torn = [&batch(2, 500)[..100], &[0; 1000], &[0xff; 100]].concat();
        std::fs::write(&path, [&first[..], &second, &torn].concat()).unwrap();
        let file = SegmentFile::open(&path).unwrap();
        let within = |position: usize| is_within_batch(&file, position as u64).unwrap();
        let (one, two) = (first.len(), first.len() + second.len());
        assert!(within(1) && within(one + 1) && within(two - 1));
        for position in [0, one, two, two + 50, two + 1150, two + 9000] {
            assert!(!within(position), "{position}");
        }
    }
}
