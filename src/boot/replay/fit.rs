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

/// True if these batches would overwrite any part of another intact one. That searches the whole file before their end.
pub(super) fn overlaps_other_batch(
    file: &SegmentFile,
    position: u64,
    batches: &[u8],
) -> io::Result<bool> {
    let end = file.len_bytes()?;
    any_header_before(
        file,
        end.min(position + batches.len() as u64),
        |from, header| {
            let own = from
                .checked_sub(position)
                .and_then(|at| BatchHeader::parse(&batches[at as usize..]).ok());
            if from + header.size_bytes() as u64 <= position || own == Some(*header) {
                return Ok(false);
            }
            match Scan::new(file, Extent { from, end }).next_whole() {
                Err(LocateError::Io(why)) => Err(why),
                found => Ok(found.is_ok_and(|it| it.is_some())),
            }
        },
    )
}

/// True if the file begins at this position, or has a batch that ends there and may precede these. An entry begins where the synced
/// part ends, so that holds after every crash.
pub(super) fn leads_up_to(file: &SegmentFile, position: u64, batches: &[u8]) -> io::Result<bool> {
    let first = BatchHeader::parse(batches).map_err(io::Error::other)?;
    if position == 0 || position > file.len_bytes()? {
        return Ok(position == 0);
    }
    any_header_before(file, position, |at, it| {
        Ok(at + it.size_bytes() as u64 == position && it.base_offset < first.base_offset)
    })
}

/// Tries all that looks like a header and begins before `end`, from there backwards.
fn any_header_before(
    file: &SegmentFile,
    mut end: u64,
    is_it: impl Fn(u64, &BatchHeader) -> io::Result<bool>,
) -> io::Result<bool> {
    let mut step = STEP_BYTES_MIN;
    while end > 0 {
        let from = end.saturating_sub(step);
        let mut bytes = vec![0; (end - from) as usize + HEADER_BYTES];
        file.read_at(&mut bytes, from)?;
        for at in (from..end).rev() {
            if let Ok(header) = BatchHeader::parse(&bytes[(at - from) as usize..])
                && is_it(at, &header)?
            {
                return Ok(true);
            }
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
    fn only_another_intact_batch_is_in_the_way() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("segment");
        let (intact, other) = (batch(1, 500), batch(7, 9));
        let torn = [&batch(2, 500)[..100], &[0; 1000], &[0xff; 100]].concat();
        // A scan from the beginning would end at these zeros.
        std::fs::write(&path, [&[0; 200][..], &intact, &torn].concat()).unwrap();
        let (file, end) = (SegmentFile::open(&path).unwrap(), 200 + intact.len());
        let overlaps = |position: usize, batches: &[u8]| {
            overlaps_other_batch(&file, position as u64, batches).unwrap()
        };
        for position in [201 - other.len(), 200, 201, end - 1] {
            assert!(overlaps(position, &other), "{position}");
        }
        for position in [200 - other.len(), end, end + 50, end + 1150, end + 9000] {
            assert!(!overlaps(position, &other), "{position}");
        }
        assert!(!overlaps(200, &intact));
    }
}
