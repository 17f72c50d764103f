//! Reads the bytes of a record, and writes JSON. Both are bounded, since strangers write records and schemas.

use serde::Serialize;
use serde::de::IgnoredAny;

use crate::limits::CONSOLE_NESTING_MAX;

/// Bytes that are read from the front.
pub struct Input<'a>(pub &'a [u8]);

impl<'a> Input<'a> {
    pub fn take(&mut self, len: u64) -> Option<&'a [u8]> {
        self.0.split_off(..usize::try_from(len).ok()?)
    }

    pub fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N as u64)?.try_into().ok()
    }

    pub fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    pub fn signed(&mut self) -> Option<i64> {
        self.varint().map(zigzag)
    }
}

pub fn zigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

/// Each method returns `None` if the record does not fit its schema or a bound.
pub struct Decoder<'a> {
    pub input: Input<'a>,
    output: String,
    /// The bytes that may still be written. Each step writes some, so this also bounds the time.
    room: usize,
    depth: usize,
}

impl<'a> Decoder<'a> {
    pub fn new(bytes: &'a [u8], room: usize) -> Decoder<'a> {
        Decoder {
            input: Input(bytes),
            output: String::new(),
            room,
            depth: 0,
        }
    }

    pub fn finish(self) -> Option<String> {
        self.input.0.is_empty().then_some(self.output)
    }

    /// Copies an input that is JSON already.
    pub fn json(&mut self) -> Option<()> {
        let text = str::from_utf8(std::mem::take(&mut self.input.0)).ok()?;
        serde_json::from_str::<IgnoredAny>(text).ok()?;
        self.write(text)
    }

    fn write(&mut self, text: &str) -> Option<()> {
        self.room = self.room.checked_sub(text.len())?;
        self.output.push_str(text);
        Some(())
    }

    pub fn value(&mut self, value: impl Serialize) -> Option<()> {
        self.write(&serde_json::to_string(&value).ok()?)
    }

    /// Writes bytes as a string of hex digits.
    pub fn bytes(&mut self, bytes: &[u8]) -> Option<()> {
        self.value(hex(bytes))
    }

    /// Begins an element of an array.
    pub fn element(&mut self) -> Option<()> {
        match self.output.ends_with(['[', '{']) {
            true => Some(()),
            false => self.write(","),
        }
    }

    /// Begins a field of an object.
    pub fn field(&mut self, name: &str) -> Option<()> {
        self.element()?;
        self.value(name)?;
        self.write(":")
    }

    pub fn object(&mut self, fields: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.write("{")?;
        self.nested(fields)?;
        self.write("}")
    }

    pub fn array(&mut self, elements: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.write("[")?;
        self.nested(elements)?;
        self.write("]")
    }

    pub fn nested(&mut self, inner: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.depth += 1;
        (self.depth <= CONSOLE_NESTING_MAX).then_some(())?;
        inner(self)?;
        self.depth -= 1;
        Some(())
    }
}

pub fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    let digits = digits.filter_map(|digit| char::from_digit(digit.into(), 16));
    digits.collect()
}
