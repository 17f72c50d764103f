//! Reads Kafka's primitive types from untrusted bytes. It borrows from them, checks all bounds and never panics.

use std::cell::OnceCell;

use super::{DecodeError, DecodeFault, Records};
use crate::base::TopicId;
use crate::limits::{DECODED_BYTES_MAX, REQUEST_DECODED_BYTES_MAX, STRING_BYTES_MAX};

/// Reads the bytes of one message.
///
/// It never reads past their end, and never allocates memory only because of a length: the remaining bytes must be able
/// to contain the elements of an array. It also has a memory budget for decoded arrays, because one byte on the wire
/// can become a struct of a hundred bytes.
///
/// Methods with `flexible` read the compact form of KIP-482 when it is set.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    /// The offset at which `rest` ends, for positions in errors.
    end: usize,
    budget_bytes: usize,
    /// Keeps strings that are not UTF-8. Without it, they are an error.
    lossy: Option<&'a LossyStrings>,
}

/// The strings of one message that were not UTF-8. As in Java, replacement characters stand for the invalid bytes. The
/// message borrows the strings from here.
#[derive(Debug, Default)]
pub struct LossyStrings(OnceCell<Box<LossyString>>);

#[derive(Debug)]
struct LossyString {
    text: String,
    next: LossyStrings,
}

impl Drop for LossyStrings {
    /// Frees the strings one after the other. Nested drops could overflow the stack, because a peer can send any number
    /// of strings.
    fn drop(&mut self) {
        let mut next = self.0.take();
        while let Some(mut string) = next {
            next = string.next.0.take();
        }
    }
}

impl<'a> Reader<'a> {
    /// A reader with the budget of [`DECODED_BYTES_MAX`].
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader::with_budget(bytes, DECODED_BYTES_MAX)
    }

    /// A reader with a memory budget of `budget_bytes` for all decoded arrays.
    pub fn with_budget(bytes: &'a [u8], budget_bytes: usize) -> Reader<'a> {
        Reader {
            rest: bytes,
            end: bytes.len(),
            budget_bytes,
            lossy: None,
        }
    }

    /// A reader of a request, with the budget of [`REQUEST_DECODED_BYTES_MAX`]. Like Kafka, it accepts strings that are
    /// not UTF-8.
    pub fn of_request(bytes: &'a [u8], lossy: &'a LossyStrings) -> Reader<'a> {
        Reader {
            lossy: Some(lossy),
            ..Reader::with_budget(bytes, REQUEST_DECODED_BYTES_MAX)
        }
    }

    /// The same reader with another memory budget.
    #[doc(hidden)]
    pub fn within(self, budget_bytes: usize) -> Reader<'a> {
        Reader {
            budget_bytes,
            ..self
        }
    }

    /// The number of bytes read so far.
    pub fn position(&self) -> usize {
        self.end - self.rest.len()
    }

    /// The bytes that have not been read.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// The remaining memory budget.
    pub fn budget_bytes(&self) -> usize {
        self.budget_bytes
    }

    /// An error at the current position.
    #[cold]
    pub fn error(&self, fault: DecodeFault) -> DecodeError {
        DecodeError {
            at: self.position(),
            fault,
        }
    }

    /// The next `needed` bytes.
    pub fn take(&mut self, needed: usize) -> Result<&'a [u8], DecodeError> {
        let Some((taken, rest)) = self.rest.split_at_checked(needed) else {
            return Err(self.truncated(needed));
        };
        self.rest = rest;
        Ok(taken)
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let Some((taken, rest)) = self.rest.split_first_chunk::<N>() else {
            return Err(self.truncated(N));
        };
        self.rest = rest;
        Ok(*taken)
    }

    #[cold]
    fn truncated(&self, needed: usize) -> DecodeError {
        let left = self.rest.len();
        self.error(DecodeFault::Truncated { needed, left })
    }

    /// A BOOLEAN. Any byte except zero is true.
    pub fn bool(&mut self) -> Result<bool, DecodeError> {
        Ok(self.i8()? != 0)
    }

    /// An INT8.
    pub fn i8(&mut self) -> Result<i8, DecodeError> {
        Ok(i8::from_be_bytes(self.fixed()?))
    }

    /// An INT16.
    pub fn i16(&mut self) -> Result<i16, DecodeError> {
        Ok(i16::from_be_bytes(self.fixed()?))
    }

    /// A UINT16.
    pub fn u16(&mut self) -> Result<u16, DecodeError> {
        Ok(u16::from_be_bytes(self.fixed()?))
    }

    /// An INT32.
    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        Ok(i32::from_be_bytes(self.fixed()?))
    }

    /// An INT64.
    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        Ok(i64::from_be_bytes(self.fixed()?))
    }

    /// A FLOAT64.
    pub fn f64(&mut self) -> Result<f64, DecodeError> {
        Ok(f64::from_be_bytes(self.fixed()?))
    }

    pub fn uuid(&mut self) -> Result<TopicId, DecodeError> {
        Ok(TopicId(self.fixed()?))
    }

    /// An UNSIGNED_VARINT: seven bits in each byte, the lowest ones first, and at most 32 bits in total.
    pub fn uvarint(&mut self) -> Result<u32, DecodeError> {
        let mut value: u32 = 0;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.fixed()?;
            if shift == 28 && byte > 0x0f {
                return Err(self.error(DecodeFault::Varint));
            }
            value |= u32::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(self.error(DecodeFault::Varint))
    }

    /// Reads a length. `None` is null. The compact form is the length plus one, and zero is null.
    fn length(&mut self, flexible: bool, short: bool) -> Result<Option<usize>, DecodeError> {
        let length = if flexible {
            i64::from(self.uvarint()?) - 1
        } else if short {
            i64::from(self.i16()?)
        } else {
            i64::from(self.i32()?)
        };
        match length {
            // Kafka reads any negative length as null.
            i64::MIN..=-1 => Ok(None),
            0..=0x7fff_ffff => Ok(Some(length as usize)),
            _ => Err(self.error(DecodeFault::Length(length))),
        }
    }

    fn not_null<T>(&self, value: Option<T>) -> Result<T, DecodeError> {
        value.ok_or_else(|| self.error(DecodeFault::Null))
    }

    /// A (COMPACT_)STRING.
    pub fn string(&mut self, flexible: bool) -> Result<&'a str, DecodeError> {
        let value = self.nullable_string(flexible)?;
        self.not_null(value)
    }

    /// A (COMPACT_)NULLABLE_STRING. Kafka refuses compact strings above 32,767 bytes, too.
    pub fn nullable_string(&mut self, flexible: bool) -> Result<Option<&'a str>, DecodeError> {
        let Some(length) = self.length(flexible, true)? else {
            return Ok(None);
        };
        if length > STRING_BYTES_MAX {
            return Err(self.error(DecodeFault::Length(length as i64)));
        }
        let bytes = self.take(length)?;
        match std::str::from_utf8(bytes) {
            Ok(string) => Ok(Some(string)),
            Err(_) => self.lossy_string(bytes).map(Some),
        }
    }

    #[cold]
    fn lossy_string(&mut self, bytes: &[u8]) -> Result<&'a str, DecodeError> {
        let lossy = self.lossy.ok_or_else(|| self.error(DecodeFault::Utf8))?;
        let text = String::from_utf8_lossy(bytes).into_owned();
        // A replacement character can be longer than the invalid bytes, and the string must still fit into a response.
        if text.len() > STRING_BYTES_MAX {
            return Err(self.error(DecodeFault::Length(text.len() as i64)));
        }
        self.charge(size_of::<LossyString>() + text.len())?;
        let next = LossyStrings::default();
        let string = lossy.0.get_or_init(|| Box::new(LossyString { text, next }));
        self.lossy = Some(&string.next);
        Ok(&string.text)
    }

    /// (COMPACT_)BYTES.
    pub fn bytes(&mut self, flexible: bool) -> Result<&'a [u8], DecodeError> {
        let value = self.nullable_bytes(flexible)?;
        self.not_null(value)
    }

    /// (COMPACT_)NULLABLE_BYTES.
    pub fn nullable_bytes(&mut self, flexible: bool) -> Result<Option<&'a [u8]>, DecodeError> {
        match self.length(flexible, false)? {
            None => Ok(None),
            Some(length) => Ok(Some(self.take(length)?)),
        }
    }

    /// (COMPACT_)RECORDS.
    pub fn records(&mut self, flexible: bool) -> Result<Option<Records<'a>>, DecodeError> {
        Ok(self.nullable_bytes(flexible)?.map(Records::Inline))
    }

    /// A (COMPACT_)ARRAY. Each element needs at least `element_bytes_min` bytes on the wire.
    pub fn array<T>(
        &mut self,
        flexible: bool,
        element_bytes_min: usize,
        element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let value = self.nullable_array(flexible, element_bytes_min, element)?;
        self.not_null(value)
    }

    /// A (COMPACT_)ARRAY that may be null.
    pub fn nullable_array<T>(
        &mut self,
        flexible: bool,
        element_bytes_min: usize,
        element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        self.nullable_array_in(Vec::with_capacity, flexible, element_bytes_min, element)
    }

    /// A (COMPACT_)ARRAY in the memory that `allocate` returns for its length.
    pub(crate) fn array_in<T>(
        &mut self,
        allocate: impl FnOnce(usize) -> Vec<T>,
        flexible: bool,
        element_bytes_min: usize,
        element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let value = self.nullable_array_in(allocate, flexible, element_bytes_min, element)?;
        self.not_null(value)
    }

    fn nullable_array_in<T>(
        &mut self,
        allocate: impl FnOnce(usize) -> Vec<T>,
        flexible: bool,
        element_bytes_min: usize,
        mut element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        let Some(length) = self.length(flexible, false)? else {
            return Ok(None);
        };
        self.admit_array(length, element_bytes_min, size_of::<T>())?;
        let mut elements = allocate(length);
        for _ in 0..length {
            elements.push(element(self)?);
        }
        Ok(Some(elements))
    }

    /// Checks the length of an array against the remaining bytes, and subtracts the necessary memory from the budget.
    fn admit_array(
        &mut self,
        length: usize,
        wire_bytes_min: usize,
        memory_bytes: usize,
    ) -> Result<(), DecodeError> {
        let left = self.rest.len();
        if length > left / wire_bytes_min.max(1) {
            let claimed = length;
            return Err(self.error(DecodeFault::ArrayLength { claimed, left }));
        }
        self.charge(length.saturating_mul(memory_bytes))
    }

    fn charge(&mut self, bytes: usize) -> Result<(), DecodeError> {
        match self.budget_bytes.checked_sub(bytes) {
            Some(left) => self.budget_bytes = left,
            None => return Err(self.error(DecodeFault::Budget)),
        }
        Ok(())
    }

    /// True if a nullable struct is present. Kafka marks null by a negative byte.
    pub fn is_present(&mut self) -> Result<bool, DecodeError> {
        Ok(self.i8()? >= 0)
    }

    /// Reads the tagged fields at the end of a flexible struct. `known` reads the fields whose tags it knows, and
    /// returns true for them. The others are skipped.
    pub fn tagged_fields(
        &mut self,
        mut known: impl FnMut(u32, &mut Self) -> Result<bool, DecodeError>,
    ) -> Result<(), DecodeError> {
        for _ in 0..self.uvarint()? {
            let tag = self.uvarint()?;
            let size = self.uvarint()? as usize;
            let Some((field, after)) = self.rest.split_at_checked(size) else {
                return Err(self.truncated(size));
            };
            // Use this reader for the field, with a shorter range, so that both share one budget.
            self.rest = field;
            self.end -= after.len();
            if known(tag, self)? && !self.rest.is_empty() {
                let left = self.rest.len();
                return Err(self.error(DecodeFault::TaggedField { tag, left }));
            }
            self.rest = after;
            self.end += after.len();
        }
        Ok(())
    }

    /// Skips the tagged fields of a struct without known ones.
    pub fn skip_tagged_fields(&mut self) -> Result<(), DecodeError> {
        self.tagged_fields(|_, _| Ok(false))
    }

    /// The same if its version may have none.
    #[inline]
    pub(crate) fn end_struct(&mut self, flexible: bool) -> Result<(), DecodeError> {
        if flexible {
            self.skip_tagged_fields()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
