//! Writes Kafka's primitive types.

use super::{EncodeError, Records};
use crate::base::TopicId;
use crate::limits::STRING_BYTES_MAX;

/// The place of record bytes that are not in the buffer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Gap {
    /// The position in the buffer. The record bytes belong before the byte at this index.
    pub at: usize,
    /// The number of record bytes.
    pub len: usize,
}

/// A complete frame, except for the record bytes of its gaps.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Encoded {
    /// The length (including the gaps), the header and the body.
    pub buf: Vec<u8>,
    /// The gaps, in the order of their positions.
    pub gaps: Vec<Gap>,
    /// The place of the throttle time in the buffer, or 0 if the message has none.
    pub throttle_time_at: usize,
    pub errors: ErrorCodes,
}

/// The first few different error codes of a message, for the metrics. Free places are 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ErrorCodes([i16; 4]);

impl ErrorCodes {
    pub fn is_empty(self) -> bool {
        self.0[0] == 0
    }

    pub fn iter(self) -> impl Iterator<Item = i16> {
        self.0.into_iter().take_while(|code| *code != 0)
    }

    #[cold]
    fn insert(&mut self, code: i16) {
        if let Some(place) = self.0.iter_mut().find(|it| **it == code || **it == 0) {
            *place = code;
        }
    }
}

/// A buffer of encoded bytes, with gaps for record bytes that are elsewhere.
///
/// Methods with `flexible` write the compact form of KIP-482 when it is set.
#[derive(Debug, Default)]
pub struct Writer {
    buf: Vec<u8>,
    gaps: Vec<Gap>,
    gap_bytes: usize,
    throttle_time_at: usize,
    errors: ErrorCodes,
}

impl Writer {
    /// An empty writer.
    pub fn new() -> Writer {
        Writer::default()
    }

    /// A writer that uses the memory of these empty lists.
    #[doc(hidden)]
    #[inline]
    pub fn reusing(buf: Vec<u8>, gaps: Vec<Gap>) -> Writer {
        debug_assert!(buf.is_empty() && gaps.is_empty());
        Writer {
            buf,
            gaps,
            ..Writer::default()
        }
    }

    /// An empty writer with room for so many bytes.
    #[doc(hidden)]
    pub fn with_capacity(bytes: usize) -> Writer {
        Writer {
            buf: Vec::with_capacity(bytes),
            ..Writer::default()
        }
    }

    /// The size of the message so far, including the gaps.
    pub fn len(&self) -> usize {
        self.buf.len() + self.gap_bytes
    }

    /// True if nothing has been written.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The buffer and the gaps.
    pub fn finish(self) -> Encoded {
        Encoded {
            buf: self.buf,
            gaps: self.gaps,
            throttle_time_at: self.throttle_time_at,
            errors: self.errors,
        }
    }

    /// The buffer of a message that has no gaps.
    pub fn into_bytes(self) -> Vec<u8> {
        debug_assert!(self.gaps.is_empty(), "record bytes would be lost");
        self.buf
    }

    /// Sets the four bytes at `at` to the number of bytes after them, including gaps.
    pub fn patch_length(&mut self, at: usize) -> Result<(), EncodeError> {
        let length = self.len() - at - 4;
        let claimed = i32::try_from(length).map_err(|_| EncodeError::TooLong(length))?;
        self.buf[at..at + 4].copy_from_slice(&claimed.to_be_bytes());
        Ok(())
    }

    /// Writes bytes without a length.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.buf.extend_from_slice(bytes);
    }

    /// A BOOLEAN.
    pub fn bool(&mut self, value: bool) {
        self.buf.push(u8::from(value));
    }

    /// An INT8.
    pub fn i8(&mut self, value: i8) {
        self.raw(&value.to_be_bytes());
    }

    /// An INT16.
    pub fn i16(&mut self, value: i16) {
        self.raw(&value.to_be_bytes());
    }

    /// A UINT16.
    pub fn u16(&mut self, value: u16) {
        self.raw(&value.to_be_bytes());
    }

    /// An INT32.
    pub fn i32(&mut self, value: i32) {
        self.raw(&value.to_be_bytes());
    }

    /// The time in milliseconds for which a client is throttled. Its place is kept, because the time may be known only after
    /// the response is encoded.
    pub fn throttle_time_ms(&mut self, value: i32) {
        self.throttle_time_at = self.buf.len();
        self.i32(value);
    }

    /// An error code. It is kept, so that no handler has to count its errors.
    pub fn error_code(&mut self, value: i16) {
        if value != 0 {
            self.errors.insert(value);
        }
        self.i16(value);
    }

    /// An INT64.
    pub fn i64(&mut self, value: i64) {
        self.raw(&value.to_be_bytes());
    }

    /// A FLOAT64.
    pub fn f64(&mut self, value: f64) {
        self.raw(&value.to_be_bytes());
    }

    pub fn uuid(&mut self, value: TopicId) {
        self.raw(&value.0);
    }

    /// An UNSIGNED_VARINT.
    pub fn uvarint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.buf.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.buf.push(value as u8);
    }

    /// Ends a struct without tagged fields.
    #[inline]
    pub(crate) fn end_struct(&mut self, flexible: bool) {
        if flexible {
            self.uvarint(0);
        }
    }

    fn length(
        &mut self,
        flexible: bool,
        short: bool,
        length: Option<usize>,
    ) -> Result<(), EncodeError> {
        let value = match length {
            None => -1,
            Some(length) => i32::try_from(length).map_err(|_| EncodeError::TooLong(length))?,
        };
        if flexible {
            self.uvarint((value as u32).wrapping_add(1));
        } else if short {
            self.i16(value as i16);
        } else {
            self.i32(value);
        }
        Ok(())
    }

    /// A (COMPACT_)STRING.
    pub fn string(&mut self, flexible: bool, value: &str) -> Result<(), EncodeError> {
        self.nullable_string(flexible, Some(value))
    }

    /// A (COMPACT_)NULLABLE_STRING. Kafka's limit of 32,767 bytes applies to the compact form, too.
    pub fn nullable_string(
        &mut self,
        flexible: bool,
        value: Option<&str>,
    ) -> Result<(), EncodeError> {
        let length = value.map(str::len);
        if let Some(length) = length.filter(|length| *length > STRING_BYTES_MAX) {
            return Err(EncodeError::TooLong(length));
        }
        self.length(flexible, true, length)?;
        self.raw(value.unwrap_or_default().as_bytes());
        Ok(())
    }

    /// An error message, as a nullable string. It may repeat a long name from the request, so it is cut if necessary.
    pub fn message(&mut self, flexible: bool, value: Option<&str>) -> Result<(), EncodeError> {
        let cut = value.map(|text| &text[..text.floor_char_boundary(STRING_BYTES_MAX)]);
        self.nullable_string(flexible, cut)
    }

    /// (COMPACT_)BYTES.
    pub fn bytes(&mut self, flexible: bool, value: &[u8]) -> Result<(), EncodeError> {
        self.nullable_bytes(flexible, Some(value))
    }

    /// (COMPACT_)NULLABLE_BYTES.
    pub fn nullable_bytes(
        &mut self,
        flexible: bool,
        value: Option<&[u8]>,
    ) -> Result<(), EncodeError> {
        self.length(flexible, false, value.map(<[u8]>::len))?;
        self.raw(value.unwrap_or_default());
        Ok(())
    }

    /// (COMPACT_)RECORDS: external ones leave a gap.
    pub fn records(
        &mut self,
        flexible: bool,
        value: Option<Records<'_>>,
    ) -> Result<(), EncodeError> {
        self.length(flexible, false, value.map(Records::len))?;
        match value {
            None => {}
            Some(Records::Inline(bytes)) => self.raw(bytes),
            Some(Records::External { len: 0 }) => {}
            Some(Records::External { len }) => {
                let at = self.buf.len();
                self.gaps.push(Gap { at, len });
                self.gap_bytes += len;
            }
        }
        Ok(())
    }

    /// A (COMPACT_)ARRAY.
    pub fn array<T>(
        &mut self,
        flexible: bool,
        elements: &[T],
        element: impl FnMut(&mut Self, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.nullable_array(flexible, Some(elements), element)
    }

    /// A (COMPACT_)ARRAY that may be null.
    pub fn nullable_array<T>(
        &mut self,
        flexible: bool,
        elements: Option<&[T]>,
        mut element: impl FnMut(&mut Self, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.length(flexible, false, elements.map(<[T]>::len))?;
        for it in elements.unwrap_or_default() {
            element(self, it)?;
        }
        Ok(())
    }

    /// An array of numbers or ids, whose encoding cannot fail.
    pub(crate) fn scalars<T: Copy>(
        &mut self,
        flexible: bool,
        elements: &[T],
        element: impl Fn(&mut Self, T),
    ) -> Result<(), EncodeError> {
        self.nullable_scalars(flexible, Some(elements), element)
    }

    pub(crate) fn nullable_scalars<T: Copy>(
        &mut self,
        flexible: bool,
        elements: Option<&[T]>,
        element: impl Fn(&mut Self, T),
    ) -> Result<(), EncodeError> {
        self.nullable_array(flexible, elements, |w, it| {
            element(w, *it);
            Ok(())
        })
    }

    /// The flag before a nullable struct.
    pub fn is_present(&mut self, present: bool) {
        self.i8(if present { 1 } else { -1 });
    }

    /// Writes a tagged field: its tag, its size, and the bytes from `value`. The caller writes the number of tagged
    /// fields before, and calls this in the order of the tags.
    pub fn tagged_field(
        &mut self,
        tag: u32,
        value: impl FnOnce(&mut Self) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.uvarint(tag);
        let (start, gaps_before) = (self.buf.len(), self.gaps.len());
        let len_before = self.len();
        value(self)?;
        // The size must come first, but is known last. So append it, and rotate it to the front.
        let size = self.len() - len_before;
        let end = self.buf.len();
        self.uvarint(u32::try_from(size).map_err(|_| EncodeError::TooLong(size))?);
        let prefix = self.buf.len() - end;
        self.buf[start..].rotate_right(prefix);
        for gap in &mut self.gaps[gaps_before..] {
            gap.at += prefix;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
