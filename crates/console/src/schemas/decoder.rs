//! Reads the bytes of a record, and writes JSON. Both are bounded, since strangers write records and schemas.

use serde::Serialize;
use serde::de::IgnoredAny;

use crate::limits::CONSOLE_NESTING_MAX;
use crate::telemetry::protobuf::Input;

/// Each method returns `None` if the record does not fit its schema or a bound.
pub(super) struct Decoder<'a> {
    pub input: Input<'a>,
    output: String,
    /// The bytes that may still be written. Each step writes some, so this also bounds the time.
    room: usize,
    depth: usize,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(bytes: &'a [u8], room: usize) -> Decoder<'a> {
        Decoder {
            input: Input(bytes),
            output: String::new(),
            room,
            depth: 0,
        }
    }

    pub(super) fn finish(self) -> Option<String> {
        self.input.0.is_empty().then_some(self.output)
    }

    /// Copies an input that is JSON already.
    pub(super) fn json(&mut self) -> Option<()> {
        let text = str::from_utf8(std::mem::take(&mut self.input.0)).ok()?;
        serde_json::from_str::<IgnoredAny>(text).ok()?;
        self.write(text)
    }

    fn write(&mut self, text: &str) -> Option<()> {
        self.room = self.room.checked_sub(text.len())?;
        self.output.push_str(text);
        Some(())
    }

    pub(super) fn value(&mut self, value: impl Serialize) -> Option<()> {
        self.write(&serde_json::to_string(&value).ok()?)
    }

    /// Writes bytes as a string of hex digits.
    pub(super) fn bytes(&mut self, bytes: &[u8]) -> Option<()> {
        self.value(hex(bytes))
    }

    /// Begins an element of an array.
    pub(super) fn element(&mut self) -> Option<()> {
        match self.output.ends_with(['[', '{']) {
            true => Some(()),
            false => self.write(","),
        }
    }

    /// Begins a field of an object.
    pub(super) fn field(&mut self, name: &str) -> Option<()> {
        self.element()?;
        self.value(name)?;
        self.write(":")
    }

    pub(super) fn object(&mut self, fields: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.write("{")?;
        self.nested(fields)?;
        self.write("}")
    }

    pub(super) fn array(&mut self, elements: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.write("[")?;
        self.nested(elements)?;
        self.write("]")
    }

    pub(super) fn nested(&mut self, inner: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.depth += 1;
        (self.depth <= CONSOLE_NESTING_MAX).then_some(())?;
        inner(self)?;
        self.depth -= 1;
        Some(())
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    let digits = digits.filter_map(|digit| char::from_digit(digit.into(), 16));
    digits.collect()
}
