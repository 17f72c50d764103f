//! The LZ4 frame format, as Kafka's `Lz4BlockInputStream` reads it: one frame of independent blocks, with an end mark.
//! It ignores the size and the checksum of the content, and the bytes after the frame.

use std::io::{self, Write};

use lz4_flex::block::{DecompressError, decompress_into};
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use twox_hash::XxHash32;

use super::{InflateError, take, take_array};

const MAGIC: [u8; 4] = 0x184D_2204_u32.to_le_bytes();
/// The flags of version 1 with independent blocks and without a dictionary. Only the next three may be added.
const PLAIN: u8 = 0b0110_0000;
const BLOCK_CHECKSUMS: u8 = 1 << 4;
const CONTENT_SIZE: u8 = 1 << 3;
const CONTENT_CHECKSUM: u8 = 1 << 2;
/// In the length of a block: it is not compressed.
const STORED: u32 = 1 << 31;
/// One byte of a block never decompresses to more.
const GROWTH_MAX: usize = 255;
/// A block ends with this many bytes as they are. The reference decoder relies on that.
const LAST_LITERALS: usize = 5;

pub(super) fn inflate(mut rest: &[u8], max_bytes: usize) -> Result<Vec<u8>, InflateError> {
    let (flags, block_bytes_max) = descriptor(&mut rest)?;
    // Room after `end` stays for the next block, so that it is zeroed only once.
    let (mut out, mut end) = (Vec::new(), 0);
    loop {
        let word = u32::from_le_bytes(take_array(&mut rest)?);
        let len = (word & !STORED) as usize;
        if len == 0 {
            break;
        }
        let block = take(&mut rest, len)?;
        let is_intact = flags & BLOCK_CHECKSUMS == 0
            || u32::from_le_bytes(take_array(&mut rest)?) == XxHash32::oneshot(0, block);
        if len > block_bytes_max || !is_intact {
            return Err(InflateError::Corrupt);
        }
        let possible = block_bytes_max.min(len * GROWTH_MAX);
        let allowed = possible.min(max_bytes - end);
        out.resize(out.len().max(end + allowed), 0);
        let room = &mut out[end..end + allowed];
        end += match inflate_block(block, word & STORED != 0, room)? {
            Some(len) => len,
            None if allowed < possible => return Err(InflateError::TooLarge { max_bytes }),
            None => return Err(InflateError::Corrupt),
        };
    }
    if flags & CONTENT_CHECKSUM != 0 {
        take(&mut rest, 4)?;
    }
    out.truncate(end);
    Ok(out)
}

/// Reads the start of a frame. Returns its flags, and the largest size of its blocks.
fn descriptor(rest: &mut &[u8]) -> Result<(u8, usize), InflateError> {
    let magic: [u8; 4] = take_array(rest)?;
    let [flags, sizes] = *rest.first_chunk::<2>().ok_or(InflateError::Corrupt)?;
    let covered = take(rest, if flags & CONTENT_SIZE == 0 { 2 } else { 10 })?;
    let [checksum] = take_array(rest)?;
    let is_valid = magic == MAGIC
        && flags & !(BLOCK_CHECKSUMS | CONTENT_SIZE | CONTENT_CHECKSUM) == PLAIN
        && matches!(sizes, 0x40 | 0x50 | 0x60 | 0x70)
        && checksum == XxHash32::oneshot(0, covered).to_le_bytes()[1];
    match is_valid {
        true => Ok((flags, 256 << (2 * (sizes >> 4)))),
        false => Err(InflateError::Corrupt),
    }
}

/// Returns the decompressed length, or `None` if the room is too small.
fn inflate_block(
    block: &[u8],
    is_stored: bool,
    room: &mut [u8],
) -> Result<Option<usize>, InflateError> {
    if is_stored {
        let copied = room.get_mut(..block.len());
        return Ok(copied.map(|to| {
            to.copy_from_slice(block);
            block.len()
        }));
    }
    match decompress_into(block, room) {
        Ok(len @ 1..) if block.ends_with(&room[len.saturating_sub(LAST_LITERALS)..len]) => {
            Ok(Some(len))
        }
        Err(DecompressError::OutputTooSmall { .. }) => Ok(None),
        _ => Err(InflateError::Corrupt),
    }
}

pub(super) fn deflate(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let info = FrameInfo::new()
        .block_mode(BlockMode::Independent)
        .block_size(BlockSize::Max64KB);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(bytes)?;
    encoder.finish().map_err(io::Error::other)
}
