//! Reads the file of a partition and checks it. On request, it passes over damage.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::files::{check_length, extended, path_of};
use super::manifest::{Part, failed};
use super::replay::Stream;
use crate::commands::CommandError;
use crate::protocol::records::{BatchFault, BatchHeader, BatchView, HEADER_BYTES};

/// The bytes that are read at a time in the search for the batch after a damaged one.
const SEARCH_BYTES: usize = 64 << 10;

/// What a restore does at records that it cannot read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OnDamage {
    Fail,
    Skip,
}

/// An intact batch, or what is wrong with the bytes in its place.
type Found = Result<Vec<u8>, BatchDamage>;

#[derive(Debug, Error)]
enum BatchDamage {
    #[error("a batch extends past the end of the file")]
    BeyondEnd,
    #[error(transparent)]
    Invalid(BatchFault),
}

pub(super) struct Scan {
    path: PathBuf,
    expected: Part,
    on_damage: OnDamage,
    /// The bytes that count. A file that has lost its end has fewer than expected.
    length: u64,
    position: u64,
    checksum: u32,
    /// The offset after the last batch that was read.
    next_offset: i64,
    /// `None` while the scan rests, so that many can take turns. Otherwise the file with its position.
    file: Option<(BufReader<File>, u64)>,
}

impl Scan {
    pub(super) fn open(
        directory: &Path,
        folder: &str,
        index: i32,
        part: &Part,
        on_damage: OnDamage,
    ) -> Result<Scan, CommandError> {
        let path = path_of(directory, folder, index, part);
        let length = match on_damage {
            OnDamage::Fail => check_length(&path, part).map(|()| part.bytes)?,
            OnDamage::Skip => match path.metadata() {
                Ok(file) => file.len().min(part.bytes),
                Err(why) if why.kind() == io::ErrorKind::NotFound => 0,
                Err(why) => return Err(failed("read", &path, why)),
            },
        };
        Ok(Scan {
            path,
            expected: *part,
            on_damage,
            length,
            position: 0,
            checksum: 0,
            next_offset: 0,
            file: None,
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// True if the batches that were read are the whole file as it was written.
    pub(super) fn is_intact(&self) -> bool {
        self.position == self.expected.bytes && self.checksum == self.expected.checksum
    }

    /// Appends the bytes from `position` on, as far as they count.
    fn read_at(&mut self, position: u64, length: usize, out: &mut Vec<u8>) -> io::Result<()> {
        let (file, at) = match &mut self.file {
            Some(open) => open,
            None => self
                .file
                .insert((BufReader::new(File::open(&self.path)?), 0)),
        };
        if *at != position {
            file.seek(SeekFrom::Start(position))?;
        }
        let length = self.length.saturating_sub(position).min(length as u64);
        *at = position + file.take(length).read_to_end(out)? as u64;
        Ok(())
    }

    fn header_at(
        &mut self,
        position: u64,
    ) -> io::Result<(Vec<u8>, Result<BatchHeader, BatchFault>)> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES);
        self.read_at(position, HEADER_BYTES, &mut bytes)?;
        let header = BatchHeader::parse(&bytes);
        Ok((bytes, header))
    }

    fn batch_at(&mut self, position: u64) -> io::Result<Found> {
        let (mut batch, header) = self.header_at(position)?;
        let size = match header {
            Ok(header) if position + header.size_bytes() as u64 <= self.length => {
                header.size_bytes()
            }
            Ok(_) => return Ok(Err(BatchDamage::BeyondEnd)),
            Err(why) => return Ok(Err(BatchDamage::Invalid(why))),
        };
        self.read_at(
            position + HEADER_BYTES as u64,
            size - HEADER_BYTES,
            &mut batch,
        )?;
        let verified = BatchView::first(&batch).and_then(|it| it.verify_checksum());
        Ok(verified.map(|()| batch).map_err(BatchDamage::Invalid))
    }

    /// The position of the first intact batch after the damaged one here, or the end.
    fn position_after_damage(&mut self) -> io::Result<u64> {
        // The batch's own length comes first, because the value of a record may itself hold batches.
        if let (_, Ok(header)) = self.header_at(self.position)? {
            let next = self.position + header.size_bytes() as u64;
            if next == self.length || self.batch_at(next)?.is_ok() {
                return Ok(next);
            }
        }
        let later_offsets = self.next_offset..self.expected.next;
        for start in (self.position + 1..self.length).step_by(SEARCH_BYTES) {
            let mut bytes = Vec::new();
            self.read_at(start, SEARCH_BYTES + HEADER_BYTES - 1, &mut bytes)?;
            for (position, header) in (start..).zip(bytes.windows(HEADER_BYTES)) {
                let is_plausible = BatchHeader::parse(header)
                    .is_ok_and(|it| later_offsets.contains(&it.base_offset.get()));
                if is_plausible && self.batch_at(position)?.is_ok() {
                    return Ok(position);
                }
            }
        }
        Ok(self.length)
    }

    /// `None` at the end. An error of the disk is never taken for damage, because the next attempt may succeed.
    fn next_batch(&mut self) -> io::Result<Option<Found>> {
        while self.position < self.length {
            match self.batch_at(self.position)? {
                Err(_) if self.on_damage == OnDamage::Skip => {
                    self.position = self.position_after_damage()?;
                }
                found => return Ok(Some(found)),
            }
        }
        Ok(None)
    }
}

impl Stream for Scan {
    /// Closes the file until the next batch.
    fn rest(&mut self) {
        self.file = None;
    }

    /// `None` at the end, once the checksum of the whole file is right.
    fn next(&mut self) -> Result<Option<Vec<u8>>, CommandError> {
        let found = self.next_batch();
        let why = match found.map_err(|why| failed("read", &self.path, why))? {
            Some(Ok(batch)) => {
                if let Ok(header) = BatchHeader::parse(&batch) {
                    // No checksum of a batch covers its offset, so that may be anything.
                    let next = header
                        .base_offset
                        .get()
                        .saturating_add(header.last_offset_delta.into());
                    if (self.next_offset..self.expected.next).contains(&next) {
                        self.next_offset = next + 1;
                    }
                }
                self.position += batch.len() as u64;
                self.checksum = extended(self.checksum, &batch);
                return Ok(Some(batch));
            }
            None if self.on_damage == OnDamage::Skip || self.is_intact() => return Ok(None),
            None => "it is damaged: its checksum is wrong".to_owned(),
            Some(Err(why)) => format!("it is damaged at byte {}: {why}", self.position),
        };
        Err(failed("use", &self.path, why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{Offset, TimestampMs};
    use crate::protocol::crc::crc32c;
    use crate::protocol::records::BatchBuilder;

    #[test]
    fn any_damaged_byte_is_noticed_and_costs_at_most_its_batch() {
        let batches = [0, 1, 2].map(|offset| {
            let mut batch = BatchBuilder::new().base_offset(Offset(offset));
            batch.push(TimestampMs(0), None, Some(&[offset as u8; 9]), &[]);
            batch.build().unwrap()
        });
        let intact = batches.concat();
        let part = Part {
            next: 3,
            bytes: intact.len() as u64,
            checksum: crc32c(&intact),
            ..Part::default()
        };
        let home = tempfile::tempdir().unwrap();
        let path = path_of(home.path(), "t", 0, &part);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        let read = |on_damage| {
            let mut scan = Scan::open(home.path(), "t", 0, &part, on_damage)?;
            std::iter::from_fn(|| scan.next().transpose()).collect::<Result<Vec<_>, _>>()
        };
        for (at, mask) in (0..intact.len()).flat_map(|at| [(at, 1), (at, 0x7f), (at, 0xff)]) {
            let mut damaged = intact.clone();
            damaged[at] ^= mask;
            std::fs::write(&path, damaged).unwrap();
            assert!(read(OnDamage::Fail).is_err(), "{at}");
            let found = read(OnDamage::Skip).unwrap();
            let kept = batches.iter().filter(|it| found.contains(it));
            assert_eq!(kept.count(), 2, "{at} {mask}");
        }
    }
}
