//! Reads and writes the primitive types of Kafka's schemas, for group records only.

use thiserror::Error;

use crate::protocol::DecodeError;

/// The reasons why a record of `__consumer_offsets` is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ReplayError {
    /// The bytes end within a field.
    #[error("a group record ends within a field")]
    Truncated,
    /// A length is negative or too large.
    #[error("a group record has an impossible length")]
    BadLength,
    /// A string is not UTF-8.
    #[error("a group record has a string that is not UTF-8")]
    NotUtf8,
    /// A required field is null.
    #[error("a group record lacks a mandatory field")]
    Null,
    /// The value has an unknown version.
    #[error("a group record's value has the unknown version {0}")]
    UnknownVersion(i16),
    /// The record of a consumer group is damaged.
    #[error("a damaged record of a consumer group: {0}")]
    Damaged(#[from] DecodeError),
    /// The record describes an inconsistent group.
    #[error("a group record describes an impossible group: {0}")]
    Impossible(&'static str),
}

/// Reads primitive values from a slice. Checks every length against the remaining bytes.
pub(super) struct Cursor<'a> {
    left: &'a [u8],
}

impl<'a> Cursor<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Cursor<'a> {
        Cursor { left: bytes }
    }

    pub(super) fn take(&mut self, len: usize) -> Result<&'a [u8], ReplayError> {
        let (taken, rest) = self
            .left
            .split_at_checked(len)
            .ok_or(ReplayError::Truncated)?;
        self.left = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], ReplayError> {
        let (taken, rest) = self
            .left
            .split_first_chunk()
            .ok_or(ReplayError::Truncated)?;
        self.left = rest;
        Ok(*taken)
    }

    pub(super) fn i16(&mut self) -> Result<i16, ReplayError> {
        self.array().map(i16::from_be_bytes)
    }

    pub(super) fn i32(&mut self) -> Result<i32, ReplayError> {
        self.array().map(i32::from_be_bytes)
    }

    pub(super) fn i64(&mut self) -> Result<i64, ReplayError> {
        self.array().map(i64::from_be_bytes)
    }

    pub(super) fn uuid(&mut self) -> Result<[u8; 16], ReplayError> {
        self.array()
    }

    /// Reads an unsigned varint of at most five bytes.
    pub(super) fn uvarint(&mut self) -> Result<u32, ReplayError> {
        let mut value = 0u64;
        for shift in (0..35).step_by(7) {
            let [byte] = self.array()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return u32::try_from(value).map_err(|_| ReplayError::BadLength);
            }
        }
        Err(ReplayError::BadLength)
    }

    /// Reads the length of a string: 16 bits, or a varint minus one in a flexible version. `None` for null. A length
    /// may not exceed 16 bits.
    fn string_len(&mut self, flexible: bool) -> Result<Option<usize>, ReplayError> {
        let len = match flexible {
            true => i64::from(self.uvarint()?) - 1,
            false => i64::from(self.i16()?),
        };
        match len > i64::from(i16::MAX) {
            true => Err(ReplayError::BadLength),
            false => checked_len(len),
        }
    }

    /// Reads the length of bytes or of an array: 32 bits, or a varint minus one in a flexible version. `None` for null.
    pub(super) fn len(&mut self, flexible: bool) -> Result<Option<usize>, ReplayError> {
        let len = match flexible {
            true => i64::from(self.uvarint()?) - 1,
            false => i64::from(self.i32()?),
        };
        checked_len(len)
    }

    pub(super) fn nullable_str(&mut self, flexible: bool) -> Result<Option<&'a str>, ReplayError> {
        let Some(len) = self.string_len(flexible)? else {
            return Ok(None);
        };
        let text = std::str::from_utf8(self.take(len)?).map_err(|_| ReplayError::NotUtf8)?;
        Ok(Some(text))
    }

    pub(super) fn str(&mut self, flexible: bool) -> Result<&'a str, ReplayError> {
        self.nullable_str(flexible)?.ok_or(ReplayError::Null)
    }

    pub(super) fn bytes(&mut self, flexible: bool) -> Result<&'a [u8], ReplayError> {
        let len = self.len(flexible)?.ok_or(ReplayError::Null)?;
        self.take(len)
    }

    /// Reads the tagged fields at the end of a flexible structure.
    pub(super) fn tagged(
        &mut self,
        flexible: bool,
        mut field: impl FnMut(u32, &mut Cursor<'a>) -> Result<(), ReplayError>,
    ) -> Result<(), ReplayError> {
        if !flexible {
            return Ok(());
        }
        for _ in 0..self.uvarint()? {
            let tag = self.uvarint()?;
            let len = self.uvarint()? as usize;
            field(tag, &mut Cursor::new(self.take(len)?))?;
        }
        Ok(())
    }
}

fn checked_len(len: i64) -> Result<Option<usize>, ReplayError> {
    match len {
        -1 => Ok(None),
        _ => usize::try_from(len)
            .map(Some)
            .map_err(|_| ReplayError::BadLength),
    }
}

pub(super) fn put_uvarint(out: &mut Vec<u8>, mut value: u32) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Writes a string with a 16-bit length. All strings from the wire fit. A longer one would be a bug, and is cut so that
/// its length stays correct.
pub(super) fn put_str(out: &mut Vec<u8>, text: &str) {
    debug_assert!(i16::try_from(text.len()).is_ok());
    let text = &text[..text.floor_char_boundary(i16::MAX as usize)];
    out.extend_from_slice(&(text.len() as i16).to_be_bytes());
    out.extend_from_slice(text.as_bytes());
}

pub(super) fn put_nullable_str(out: &mut Vec<u8>, text: Option<&str>) {
    match text {
        Some(text) => put_str(out, text),
        None => out.extend_from_slice(&(-1i16).to_be_bytes()),
    }
}

pub(super) fn put_compact_str(out: &mut Vec<u8>, text: &str) {
    put_uvarint(out, (text.len() as u32).saturating_add(1));
    out.extend_from_slice(text.as_bytes());
}

pub(super) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as i32).to_be_bytes());
    out.extend_from_slice(bytes);
}
