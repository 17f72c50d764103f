//! RFC 1952, as Java's `GZIPInputStream` reads it: one or more members. It ignores other bytes after them.

use std::cell::RefCell;
use std::io::{self, Write};

use flate2::{Crc, Decompress, FlushDecompress, Status};

use super::{InflateError, append_stream, take, take_array};

/// The two bytes of the format, and the one for deflate.
const MAGIC: [u8; 3] = [0x1f, 0x8b, 8];
const HEADER_CHECKSUM: u8 = 1 << 1;
const EXTRA: u8 = 1 << 2;
const NAME: u8 = 1 << 3;
const COMMENT: u8 = 1 << 4;

thread_local! {
    /// Creating a decoder costs more than decompressing a small batch. flate2 can reuse only one without the framing.
    static DECODER: RefCell<Decompress> = RefCell::new(Decompress::new(false));
}

pub(super) fn inflate(mut rest: &[u8], max_bytes: usize) -> Result<Vec<u8>, InflateError> {
    // Room after `end` stays for the next member, so that it is zeroed only once.
    let (mut out, mut end) = (Vec::new(), 0);
    loop {
        skip_header(&mut rest)?;
        let start = end;
        end = DECODER.with_borrow_mut(|decoder| {
            decoder.reset(false);
            append_stream(&mut out, start, &mut rest, max_bytes, |input, room| {
                let (read, written) = (decoder.total_in(), decoder.total_out());
                let status = decoder.decompress(input, room, FlushDecompress::None);
                let (read, written) = (decoder.total_in() - read, decoder.total_out() - written);
                let has_ended = status.ok()? == Status::StreamEnd;
                Some((read as usize, written as usize, has_ended))
            })
        })?;
        let crc = crc_of(&out[start..end]);
        if u32::from_le_bytes(take_array(&mut rest)?) != crc.sum()
            || u32::from_le_bytes(take_array(&mut rest)?) != crc.amount()
        {
            return Err(InflateError::Corrupt);
        }
        if !rest.starts_with(&MAGIC) {
            out.truncate(end);
            return Ok(out);
        }
    }
}

fn skip_header(rest: &mut &[u8]) -> Result<(), InflateError> {
    let whole = *rest;
    let [first, second, method, flags, ..] = take_array::<10>(rest)?;
    if flags & EXTRA != 0 {
        let len = u16::from_le_bytes(take_array(rest)?);
        take(rest, len.into())?;
    }
    for text in [NAME, COMMENT] {
        if flags & text != 0 {
            let len = rest.iter().position(|byte| *byte == 0);
            take(rest, len.ok_or(InflateError::Corrupt)? + 1)?;
        }
    }
    let covered = &whole[..whole.len() - rest.len()];
    let is_intact = flags & HEADER_CHECKSUM == 0
        || u16::from_le_bytes(take_array(rest)?) == crc_of(covered).sum() as u16;
    match [first, second, method] == MAGIC && is_intact {
        true => Ok(()),
        false => Err(InflateError::Corrupt),
    }
}

fn crc_of(bytes: &[u8]) -> Crc {
    let mut crc = Crc::new();
    crc.update(bytes);
    crc
}

pub(super) fn deflate(bytes: &[u8], level: Option<i32>) -> io::Result<Vec<u8>> {
    let level = level.map_or(flate2::Compression::default(), |level| {
        flate2::Compression::new(level.clamp(1, 9).unsigned_abs())
    });
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
    encoder.write_all(bytes)?;
    encoder.finish()
}
