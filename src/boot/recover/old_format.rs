//! Finds messages in the formats 0 and 1, from before Kafka 0.11. Kafka still reads them, so they must not count as damage.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;

use std::fs;
use std::io;
use std::path::Path;

use crate::base::Offset;
use crate::io::segment_file::SegmentFile;
use crate::limits::{LOG_BATCH_BYTES_MAX, OLD_FORMAT_BATCHES_MAX};
use crate::log::files::{FileKind, FileName, RECOVERY_POINT};
use crate::log::index::OffsetIndexFile;
use crate::log::locate::ReadAt;

/// The end of an error that begins with the place of such messages.
pub(super) const ADVICE: &str = "has messages in a format from before Kafka 0.11, which Ringlog cannot read: continue with Kafka \
                                 until they have expired, or copy them to a new topic and delete this one";

/// The positions of the length, the checksum of a message, and the format. Batches have their length and format there, too.
const LENGTH: usize = 8;
const CHECKSUM: usize = 12;
const MAGIC: usize = 16;

/// True if a segment of a partition begins or ends with such a message. A topic's format could change in both directions at any
/// time, but a start cannot read whole segments.
pub(super) fn is_in(directory: &Path) -> io::Result<bool> {
    let mut bases = Vec::new();
    for entry in fs::read_dir(directory)? {
        let file = entry?.file_name().to_str().and_then(FileName::parse);
        let file = file.filter(|it| it.kind == FileKind::Log && !it.deleted);
        bases.extend(file.map(|it| it.offset));
    }
    bases.sort_unstable();
    // An earlier start has looked further, and Kafka in KRaft mode writes only batches. The newest segment may have no index.
    let was_served = directory.join(RECOVERY_POINT).exists();
    let mut is_first = true;
    for base in bases {
        let path = |kind| directory.join(FileName::new(base, kind).to_string());
        let file = SegmentFile::open(&path(FileKind::Log))?;
        if let Some(head) = Head::at(&file, 0)? {
            // Old messages are to be expected at the beginning of a log, so one needs no intact checksum there.
            if head.is_old && (is_first || is_at(&file, 0)?) {
                return Ok(true);
            }
            is_first = false;
        }
        let indexed = || last_indexed(&path(FileKind::Index), base).unwrap_or(0);
        if !was_served && follows(&file, indexed().into())? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// True if an intact message begins at this position. Damage and torn writes can also leave a 0 in the place of the format.
pub(super) fn is_at(file: &impl ReadAt, position: u64) -> io::Result<bool> {
    let Some(head) = Head::at(file, position)?.filter(|head| head.is_old) else {
        return Ok(false);
    };
    let mut message = vec![0; head.size];
    if file.read_at(&mut message, position)? < head.size {
        return Ok(false);
    }
    let mut checksum = flate2::Crc::new();
    checksum.update(&message[MAGIC..]);
    Ok(checksum.sum().to_be_bytes() == message[CHECKSUM..MAGIC])
}

/// True if the batches from this position on soon lead to a message.
fn follows(file: &impl ReadAt, mut position: u64) -> io::Result<bool> {
    for _ in 0..OLD_FORMAT_BATCHES_MAX {
        match Head::at(file, position)? {
            Some(head) if head.is_old => return is_at(file, position),
            Some(head) => position += head.size as u64,
            None => break,
        }
    }
    Ok(false)
}

fn last_indexed(path: &Path, base: Offset) -> Option<u32> {
    let file = SegmentFile::open(path).ok()?;
    let index = OffsetIndexFile::new(&file, file.len_bytes().ok()?, base).ok()?;
    Some(index.entry(index.entries().checked_sub(1)?).ok()?.position)
}

/// The fields that messages and batches share.
struct Head {
    size: usize,
    is_old: bool,
}

impl Head {
    /// `None` at the end of the file, in reserved space, and for an impossible length.
    fn at(file: &impl ReadAt, position: u64) -> io::Result<Option<Head>> {
        let mut bytes = [0; MAGIC + 1];
        let read = file.read_at(&mut bytes, position)?;
        let length = u32::from_be_bytes(std::array::from_fn(|at| bytes[LENGTH + at]));
        let size = CHECKSUM + length as usize;
        let is_possible =
            read == bytes.len() && (bytes.len()..=LOG_BATCH_BYTES_MAX).contains(&size);
        Ok(is_possible.then_some(Head {
            size,
            is_old: bytes[MAGIC] < 2,
        }))
    }
}
