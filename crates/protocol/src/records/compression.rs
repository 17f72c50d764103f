//! The compression codecs of record batches, with the framing of Kafka's Java clients. The size of decompressed data is
//! always bounded.

use std::borrow::Cow;
use std::cell::RefCell;
use std::io::Read;

use zstd::zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective};

use super::{BuildError, InflateError};
use crate::limits::KEPT_DECODER_BYTES_MAX;

mod gzip;
mod lz4;

/// The bytes that a streaming decoder writes at a time. It is Java's number for zstd, which skips its check of the
/// window if a whole frame fits.
const STEP_BYTES: usize = 16 << 10;

thread_local! {
    /// Creating a decoder costs more than decompressing a small batch.
    static ZSTD: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// The compression of a batch's records.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Codec {
    /// No compression.
    #[default]
    None,
    /// RFC 1952.
    Gzip,
    /// Snappy blocks in the framing of snappy-java, or a single block without framing.
    Snappy,
    /// The LZ4 frame format.
    Lz4,
    /// RFC 8878 (KIP-110).
    Zstd,
}

impl Codec {
    /// Every codec, in the order of their numbers.
    pub const ALL: [Codec; 5] = [
        Codec::None,
        Codec::Gzip,
        Codec::Snappy,
        Codec::Lz4,
        Codec::Zstd,
    ];

    /// The codec's number in a batch's attributes.
    pub const fn id(self) -> i16 {
        match self {
            Codec::None => 0,
            Codec::Gzip => 1,
            Codec::Snappy => 2,
            Codec::Lz4 => 3,
            Codec::Zstd => 4,
        }
    }

    /// The codec with this number.
    pub const fn from_id(id: i16) -> Option<Codec> {
        match id {
            0 => Some(Codec::None),
            1 => Some(Codec::Gzip),
            2 => Some(Codec::Snappy),
            3 => Some(Codec::Lz4),
            4 => Some(Codec::Zstd),
            _ => None,
        }
    }

    /// The codec's name in settings and tools.
    pub const fn name(self) -> &'static str {
        match self {
            Codec::None => "none",
            Codec::Gzip => "gzip",
            Codec::Snappy => "snappy",
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }
}

/// Decompresses `bytes` to at most `max_bytes`. Without compression, this returns them without a copy.
pub fn inflate(
    codec: Codec,
    bytes: &[u8],
    max_bytes: usize,
) -> Result<Cow<'_, [u8]>, InflateError> {
    match inflate_as_java(codec, bytes, max_bytes) {
        // Logs may hold frames with linked blocks or without an end mark, which other clients can read.
        Err(InflateError::Corrupt) if codec == Codec::Lz4 => {
            read_capped(lz4_flex::frame::FrameDecoder::new(bytes), max_bytes)
        }
        inflated => inflated,
    }
}

/// Like [`inflate`], but only for bytes that Kafka's Java consumer can read. New batches must pass this.
pub fn inflate_as_java(
    codec: Codec,
    bytes: &[u8],
    max_bytes: usize,
) -> Result<Cow<'_, [u8]>, InflateError> {
    let inflated = match codec {
        Codec::None if bytes.len() > max_bytes => Err(InflateError::TooLarge { max_bytes }),
        Codec::None => return Ok(Cow::Borrowed(bytes)),
        Codec::Gzip => gzip::inflate(bytes, max_bytes),
        Codec::Snappy => snappy::inflate(bytes, max_bytes),
        Codec::Lz4 => lz4::inflate(bytes, max_bytes),
        Codec::Zstd => ZSTD.with_borrow_mut(|decoder| {
            let inflated = inflate_zstd(decoder, bytes, max_bytes);
            if decoder.sizeof() > KEPT_DECODER_BYTES_MAX {
                *decoder = DCtx::create();
            }
            inflated
        }),
    };
    inflated.map(Cow::Owned)
}

/// Compresses `bytes`. `level` has the codec's own range (gzip 1 to 9, zstd up to 22), and `None` is its default. A
/// level outside the range becomes the nearest valid one. Snappy and lz4 have only one level.
pub fn deflate(
    codec: Codec,
    bytes: &[u8],
    level: Option<i32>,
) -> Result<Cow<'_, [u8]>, BuildError> {
    let compressed = match codec {
        Codec::None => return Ok(Cow::Borrowed(bytes)),
        Codec::Gzip => gzip::deflate(bytes, level),
        Codec::Snappy => snappy::deflate(bytes),
        Codec::Lz4 => lz4::deflate(bytes),
        Codec::Zstd => {
            zstd::bulk::compress(bytes, level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL))
        }
    };
    compressed.map(Cow::Owned).map_err(|_| BuildError::Compress)
}

/// Reads up to the end. Fails after one byte more than the limit.
fn read_capped(reader: impl Read, max_bytes: usize) -> Result<Cow<'static, [u8]>, InflateError> {
    let mut out = Vec::new();
    reader
        .take((max_bytes as u64).saturating_add(1))
        .read_to_end(&mut out)
        .map_err(|_| InflateError::Corrupt)?;
    if out.len() > max_bytes {
        return Err(InflateError::TooLarge { max_bytes });
    }
    Ok(Cow::Owned(out))
}

/// One or more frames, and nothing else.
fn inflate_zstd(
    decoder: &mut DCtx<'_>,
    mut rest: &[u8],
    max_bytes: usize,
) -> Result<Vec<u8>, InflateError> {
    let reset = decoder.reset(ResetDirective::SessionOnly);
    reset.map_err(|_| InflateError::Corrupt)?;
    let mut out = Vec::new();
    let end = append_stream(&mut out, 0, &mut rest, max_bytes, |input, room| {
        let (mut from, mut to) = (InBuffer::around(input), OutBuffer::around(room));
        let has_frame_ended = decoder.decompress_stream(&mut to, &mut from).ok()? == 0;
        let has_ended = has_frame_ended && from.pos() == input.len();
        Some((from.pos(), to.pos(), has_ended))
    })?;
    out.truncate(end);
    Ok(out)
}

/// Decompresses the stream at the start of `rest` into `out`, from `end` on. Returns the new end. `step` gets input and
/// room. It returns the bytes read, the bytes written, and true at the end of the stream.
fn append_stream(
    out: &mut Vec<u8>,
    mut end: usize,
    rest: &mut &[u8],
    max_bytes: usize,
    mut step: impl FnMut(&[u8], &mut [u8]) -> Option<(usize, usize, bool)>,
) -> Result<usize, InflateError> {
    loop {
        // One byte more than the limit shows that it is exceeded.
        out.resize(end + STEP_BYTES.min((max_bytes - end).saturating_add(1)), 0);
        let (read, written, has_ended) =
            step(rest, &mut out[end..]).ok_or(InflateError::Corrupt)?;
        take(rest, read)?;
        end += written;
        if end > max_bytes {
            return Err(InflateError::TooLarge { max_bytes });
        }
        if has_ended {
            return Ok(end);
        }
        if read == 0 && written == 0 {
            return Err(InflateError::Corrupt);
        }
    }
}

fn take<'a>(rest: &mut &'a [u8], len: usize) -> Result<&'a [u8], InflateError> {
    rest.split_off(..len).ok_or(InflateError::Corrupt)
}

fn take_array<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], InflateError> {
    take(rest, N)?.try_into().map_err(|_| InflateError::Corrupt)
}

/// The framing of snappy-java: a header, and blocks with their lengths. Other clients send a single block without
/// framing.
mod snappy {
    use std::io;

    use super::{InflateError, take, take_array};

    const MAGIC: &[u8; 8] = b"\x82SNAPPY\0";
    const VERSION: [u8; 4] = 1u32.to_be_bytes();
    const BLOCK_BYTES: usize = 32 * 1024;

    pub(super) fn inflate(bytes: &[u8], max_bytes: usize) -> Result<Vec<u8>, InflateError> {
        let mut out = Vec::new();
        let Some(framed) = bytes.strip_prefix(MAGIC) else {
            append_block(&mut out, bytes, max_bytes)?;
            return Ok(out);
        };
        // The two versions after the first magic have no effect.
        let mut rest = framed.get(8..).ok_or(InflateError::Corrupt)?;
        // Java takes an incomplete length for the end.
        while rest.len() >= 4 {
            // The input may hold several streams, each with its own header.
            if let Some(next) = rest.strip_prefix(MAGIC) {
                rest = next;
                if i32::from_be_bytes(take_array(&mut rest)?) < 1 {
                    return Err(InflateError::Corrupt);
                }
                take(&mut rest, VERSION.len())?;
                continue;
            }
            let len = u32::from_be_bytes(take_array(&mut rest)?);
            append_block(&mut out, take(&mut rest, len as usize)?, max_bytes)?;
        }
        Ok(out)
    }

    fn append_block(out: &mut Vec<u8>, block: &[u8], max_bytes: usize) -> Result<(), InflateError> {
        let len = snap::raw::decompress_len(block).map_err(|_| InflateError::Corrupt)?;
        let start = out.len();
        // In this format, three bytes never decompress to more than 64. So a larger length is wrong, and is refused
        // before memory is allocated.
        if len > block.len().saturating_mul(22) {
            return Err(InflateError::Corrupt);
        }
        if len > max_bytes.saturating_sub(start) {
            return Err(InflateError::TooLarge { max_bytes });
        }
        out.resize(start + len, 0);
        let room = out.get_mut(start..).unwrap_or_default();
        snap::raw::Decoder::new()
            .decompress(block, room)
            .map_err(|_| InflateError::Corrupt)?;
        Ok(())
    }

    pub(super) fn deflate(bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::with_capacity(16 + bytes.len() / 2);
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&VERSION);
        out.extend_from_slice(&VERSION);
        let mut encoder = snap::raw::Encoder::new();
        for block in bytes.chunks(BLOCK_BYTES) {
            let compressed = encoder.compress_vec(block).map_err(io::Error::other)?;
            out.extend_from_slice(&(compressed.len() as u32).to_be_bytes());
            out.extend_from_slice(&compressed);
        }
        Ok(out)
    }
}

#[cfg(test)]
mod tests;
