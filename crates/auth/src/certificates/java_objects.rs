//! The values of Java's `DataOutputStream`, and the end of a serialized object.

use crate::limits::KEYSTORE_DEPTH_MAX;

/// The first bytes of serialized objects, and the kinds of their parts.
const STREAM: &[u8] = &[0xac, 0xed, 0, 5];
const NULL: u8 = 0x70;
const REFERENCE: u8 = 0x71;
const CLASS: u8 = 0x72;
const OBJECT: u8 = 0x73;
const STRING: u8 = 0x74;
const ARRAY: u8 = 0x75;
const END_OF_CLASS: u8 = 0x78;

pub(super) struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub(super) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    pub(super) fn number(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    /// Text with a short length before it.
    pub(super) fn text(&mut self) -> Option<&'a [u8]> {
        let len = self.short()?;
        self.take(len)
    }

    /// Bytes with a long length before them.
    pub(super) fn long(&mut self) -> Option<&'a [u8]> {
        let len = usize::try_from(self.number()?).ok()?;
        self.take(len)
    }

    /// Passes over a `SealedObject`, in which JCEKS keeps a secret. It has no length. Its fields are texts and arrays of bytes.
    pub(super) fn skip_object(&mut self) -> Option<()> {
        self.0 = self.0.strip_prefix(STREAM)?.strip_prefix(&[OBJECT])?;
        (0..self.class(0)?).try_for_each(|_| self.skip_value())
    }

    /// Passes over a class and its ancestors, and returns the number of their fields.
    fn class(&mut self, depth: usize) -> Option<usize> {
        match self.byte()? {
            NULL => Some(0),
            REFERENCE => self.number().map(|_| 0),
            CLASS if depth < KEYSTORE_DEPTH_MAX => {
                let (_name, _version_and_flags, count) =
                    (self.text()?, self.take(9)?, self.short()?);
                for _ in 0..count {
                    let (_kind, _name) = (self.byte()?, self.text()?);
                    let class_name = self.byte()?;
                    self.skip_text(class_name)?;
                }
                self.0 = self.0.strip_prefix(&[END_OF_CLASS])?;
                Some(count + self.class(depth + 1)?)
            }
            _ => None,
        }
    }

    fn skip_value(&mut self) -> Option<()> {
        match self.byte()? {
            ARRAY => self.class(0).and_then(|_| self.long()).map(drop),
            other => self.skip_text(other),
        }
    }

    fn skip_text(&mut self, kind: u8) -> Option<()> {
        match kind {
            NULL => Some(()),
            REFERENCE => self.number().map(drop),
            STRING => self.text().map(drop),
            _ => None,
        }
    }

    fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    fn short(&mut self) -> Option<usize> {
        Some(u16::from_be_bytes(self.take(2)?.try_into().ok()?).into())
    }
}
