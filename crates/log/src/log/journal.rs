//! The format of a journal's file. All numbers are big-endian.
//!
//! | part | fields |
//! | --- | --- |
//! | the first page | `RLJOURNL`, version (4), lap (8), size of the file (4), CRC-32C of these (4) |
//! | a block, padded to whole pages | lap (8), CRC-32C of the rest (4), durable end of the file (4), length of the entries (4), entries |
//! | an entry | topic id (16), CRC-32C of its name (4), partition (4), segment (8), position (4), end offset (8), length (4), bytes of the segment |
//!
//! An entry for the segment -1 is a **note** on the partition's files. With the topic's name as its bytes, it says that they may be
//! missing. Without bytes, it says that they were made. Its end offset counts the earlier laps of the journal.
//!
//! A file is used again and again. Each use is a **lap** with a random number, and only blocks with the number of the first page
//! count. A counter would not do: a producer could guess it, and hide a forged block of a later lap in its records.
//!
//! A page is written once in a lap, so a torn write never harms an earlier block.

use std::ops::Deref;

use thiserror::Error;

use crate::base::defects::{Defect, has};
use crate::base::{Offset, PartitionIndex, TopicId, TopicPartition};
use crate::limits::PAGE_BYTES;
use crate::protocol::crc::crc32c;

const MAGIC: [u8; 8] = *b"RLJOURNL";
const VERSION: u32 = 1;
const PAGE: usize = PAGE_BYTES as usize;
const BLOCK_HEADER_BYTES: usize = 20;
/// The checksum of a block covers what follows its first two fields.
pub const CHECKED_FROM: usize = 12;

/// The bytes of an entry before its records.
pub const ENTRY_HEADER_BYTES: usize = 48;

/// One use of a file, from its first block to its last one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Lap(pub u64);

/// Stands for the name of a topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct NameHash(u32);

impl NameHash {
    pub fn of(topic: &str) -> NameHash {
        NameHash(crc32c(topic.as_bytes()))
    }
}

/// The place of an entry's bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Target {
    pub partition: TopicPartition,
    /// It finds the partition's directory, also if that cannot be read.
    pub name: NameHash,
    /// The segment, by base offset.
    pub segment: Offset,
    pub position: u32,
    /// The offset after the last batch.
    pub up_to: Offset,
}

impl Target {
    /// The segment of a note. It sorts before all others.
    pub const NOTE: Offset = Offset(-1);
}

/// Whole batches, with their place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry<'a> {
    pub target: Target,
    pub bytes: &'a [u8],
}

/// The entries of a file's present lap.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Contents<'a> {
    pub entries: Vec<Entry<'a>>,
    /// The position of a block that was durable and is not intact, or the end of a file that is too short. The entries include those after it.
    pub damaged_at: Option<usize>,
}

/// The reasons why a file has no readable lap.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum HeadError {
    #[error("its first page is damaged")]
    Damaged,
    #[error("it has version {0}, which was written by a newer release")]
    Version(u32),
}

/// The first page of a file, which begins a lap. Its fields are in one sector, which a disk writes completely or not at all.
pub fn head(lap: Lap, file_bytes: u32) -> Vec<u8> {
    let mut page = [
        &MAGIC[..],
        &VERSION.to_be_bytes(),
        &lap.0.to_be_bytes(),
        &file_bytes.to_be_bytes(),
    ]
    .concat();
    page.extend(crc32c(&page).to_be_bytes());
    page.resize(PAGE, 0);
    page
}

/// A whole file with these entries.
pub fn file_of(entries: &[Entry<'_>]) -> Vec<u8> {
    let mut block = Block::default();
    for entry in entries {
        block.push(&entry.target, [entry.bytes]);
    }
    // The block is durable once the file has its name. An empty one after it says so.
    let (lap, end) = (Lap(1), PAGE + block.len_bytes().next_multiple_of(PAGE));
    let mut file = head(lap, (end + PAGE) as u32);
    file.extend(block.to_bytes(lap, PAGE as u32));
    file.resize(end, 0);
    block.clear();
    file.extend(block.to_bytes(lap, end as u32));
    file.resize(end + PAGE, 0);
    file
}

/// A block that is being filled. It keeps the parts of its entries where they are, so that they are copied only once.
#[derive(Debug)]
pub struct Block<P> {
    header: [u8; BLOCK_HEADER_BYTES],
    parts: Vec<Part<P>>,
    entries_bytes: usize,
}

#[derive(Debug)]
enum Part<P> {
    Header([u8; ENTRY_HEADER_BYTES]),
    Records(P),
}

impl<P> Default for Block<P> {
    fn default() -> Self {
        Block {
            header: [0; BLOCK_HEADER_BYTES],
            parts: Vec::new(),
            entries_bytes: 0,
        }
    }
}

impl<P: Deref<Target = [u8]>> Block<P> {
    /// Begins again without entries.
    pub fn clear(&mut self) {
        self.parts.clear();
        self.entries_bytes = 0;
    }

    /// Its size without padding.
    pub fn len_bytes(&self) -> usize {
        BLOCK_HEADER_BYTES + self.entries_bytes
    }

    pub fn has_entries(&self) -> bool {
        self.entries_bytes > 0
    }

    /// Adds an entry whose bytes are these parts.
    pub fn push(&mut self, target: &Target, parts: impl IntoIterator<Item = P>) {
        let (at, mut len) = (self.parts.len(), 0);
        self.parts.push(Part::Header([0; ENTRY_HEADER_BYTES]));
        for part in parts {
            len += part.len();
            self.parts.push(Part::Records(part));
        }
        self.parts[at] = Part::Header(joined(&[
            &target.partition.topic.0,
            &target.name.0.to_be_bytes(),
            &target.partition.partition.0.to_be_bytes(),
            &target.segment.0.to_be_bytes(),
            &target.position.to_be_bytes(),
            &target.up_to.0.to_be_bytes(),
            &(len as u32).to_be_bytes(),
        ]));
        self.entries_bytes += ENTRY_HEADER_BYTES + len;
    }

    /// Completes the block except for its [`seal`], and returns its bytes without padding. The file is durable up to `durable_end`
    /// before the block is written.
    pub fn unsealed(&mut self, durable_end: u32) -> impl Iterator<Item = &[u8]> {
        let len = self.entries_bytes as u32;
        self.header = joined(&[
            &[0; CHECKED_FROM],
            &durable_end.to_be_bytes(),
            &len.to_be_bytes(),
        ]);
        let parts = self.parts.iter().map(|part| match part {
            Part::Header(header) => header.as_slice(),
            Part::Records(records) => records,
        });
        std::iter::once(self.header.as_slice()).chain(parts)
    }

    /// A copy of the complete block, without padding.
    pub fn to_bytes(&mut self, lap: Lap, durable_end: u32) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.len_bytes());
        self.unsealed(durable_end).for_each(|it| bytes.extend(it));
        let (first, checked) = bytes.split_at_mut(CHECKED_FROM);
        first.copy_from_slice(&seal(lap, crc32c(checked)));
        bytes
    }
}

/// The first bytes of a block. `checksum` covers all its other bytes.
pub fn seal(lap: Lap, checksum: u32) -> [u8; CHECKED_FROM] {
    joined(&[&lap.0.to_be_bytes(), &checksum.to_be_bytes()])
}

fn joined<const N: usize>(fields: &[&[u8]]) -> [u8; N] {
    let (mut all, mut at) = ([0; N], 0);
    for field in fields {
        all[at..at + field.len()].copy_from_slice(field);
        at += field.len();
    }
    all
}

/// Reads a file.
///
/// The lap ends at the first place without an intact block. A power cut may have kept later blocks, which nobody was told to be
/// durable. But if one of them says that this place was durable, it is damaged.
pub fn read(file: &[u8]) -> Result<Contents<'_>, HeadError> {
    let (lap, file_bytes) = read_head(file)?;
    let mut contents = Contents {
        damaged_at: (file.len() < file_bytes).then_some(file.len()),
        ..Contents::default()
    };
    // The first place without a block, and the number of entries before it.
    let mut end = None;
    let mut at = PAGE;
    while let Some(rest) = file.get(at..).filter(|rest| !rest.is_empty()) {
        let Some((durable_end, mut entries)) = read_block(rest, lap) else {
            end.get_or_insert((at, contents.entries.len()));
            at += PAGE;
            continue;
        };
        if let Some((end, _)) = end.take_if(|(end, _)| *end < durable_end) {
            contents.damaged_at.get_or_insert(end);
        }
        at += (BLOCK_HEADER_BYTES + entries.len()).next_multiple_of(PAGE);
        (contents.entries).extend(std::iter::from_fn(|| read_entry(&mut entries)));
    }
    if let Some((_, count)) = end.filter(|_| !has(Defect::ReplayPassesHoles)) {
        contents.entries.truncate(count);
    }
    Ok(contents)
}

/// The lap, and the size of the file.
fn read_head(file: &[u8]) -> Result<(Lap, usize), HeadError> {
    let mut rest = file;
    let mut fields = || {
        let (magic, version) = (take(&mut rest)?, u32::from_be_bytes(take(&mut rest)?));
        let lap = Lap(u64::from_be_bytes(take(&mut rest)?));
        let file_bytes = u32::from_be_bytes(take(&mut rest)?) as usize;
        let checksum = crc32c(&file[..file.len() - rest.len()]);
        let is_intact = magic == MAGIC && take(&mut rest)? == checksum.to_be_bytes();
        is_intact.then_some((version, lap, file_bytes))
    };
    match fields().ok_or(HeadError::Damaged)? {
        (VERSION, lap, file_bytes) => Ok((lap, file_bytes)),
        (other, ..) => Err(HeadError::Version(other)),
    }
}

/// The durable end and the entries of an intact block of this lap.
fn read_block(bytes: &[u8], lap: Lap) -> Option<(usize, &[u8])> {
    let mut rest = bytes;
    if take(&mut rest)? != lap.0.to_be_bytes() && !has(Defect::EarlierLapsCount) {
        return None;
    }
    let mut number = || take(&mut rest).map(u32::from_be_bytes);
    let (checksum, durable_end, len) = (number()?, number()?, number()? as usize);
    let entries = rest.get(..len)?;
    let is_intact = crc32c(&bytes[CHECKED_FROM..BLOCK_HEADER_BYTES + len]) == checksum;
    (is_intact || has(Defect::TornBlocksCount)).then_some((durable_end as usize, entries))
}

fn read_entry<'a>(rest: &mut &'a [u8]) -> Option<Entry<'a>> {
    let topic = TopicId(take(rest)?);
    let target = Target {
        name: NameHash(u32::from_be_bytes(take(rest)?)),
        partition: TopicPartition {
            topic,
            partition: PartitionIndex(i32::from_be_bytes(take(rest)?)),
        },
        segment: Offset(i64::from_be_bytes(take(rest)?)),
        position: u32::from_be_bytes(take(rest)?),
        up_to: Offset(i64::from_be_bytes(take(rest)?)),
    };
    let len = u32::from_be_bytes(take(rest)?) as usize;
    let bytes = rest.split_off(..len)?;
    Some(Entry { target, bytes })
}

pub(super) fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

#[cfg(test)]
mod tests;
