//! DER, the encoding of certificates and keys.

pub(super) const INTEGER: u8 = 0x02;
pub(super) const BITS: u8 = 0x03;
pub(super) const OCTETS: u8 = 0x04;
pub(super) const OID: u8 = 0x06;
pub(super) const SEQUENCE: u8 = 0x30;
pub(super) const SET: u8 = 0x31;
/// `[0]`, with a value inside.
pub(super) const CONTEXT: u8 = 0xa0;

/// A value with its tag and length.
pub(super) fn encoded(tag: u8, contents: &[u8]) -> Vec<u8> {
    let len = contents.len().to_be_bytes();
    let zeros = len.iter().take_while(|byte| **byte == 0).count();
    let len = match contents.len() {
        short @ 0..=0x7f => vec![short as u8],
        _ => [&[0x80 + (len.len() - zeros) as u8][..], &len[zeros..]].concat(),
    };
    [&[tag][..], &len, contents].concat()
}

/// The values that follow each other in these bytes.
#[derive(Clone, Copy)]
pub(super) struct Der<'a>(pub &'a [u8]);

impl<'a> Der<'a> {
    /// The contents of the next value, if it has this tag.
    pub(super) fn field(&mut self, tag: u8) -> Option<&'a [u8]> {
        let mut rest = *self;
        let (found, contents) = rest.next()?;
        if found != tag {
            return None;
        }
        *self = rest;
        Some(contents)
    }

    /// The next value, if it has this tag, with the values inside.
    pub(super) fn inside(&mut self, tag: u8) -> Option<Der<'a>> {
        self.field(tag).map(Der)
    }

    /// The next value as a small number.
    pub(super) fn number(&mut self) -> Option<u32> {
        let bytes = self.field(INTEGER)?;
        let bytes = bytes.strip_prefix(&[0]).unwrap_or(bytes);
        let is_small = bytes.len() <= 4;
        is_small.then(|| bytes.iter().fold(0, |n, byte| n << 8 | u32::from(*byte)))
    }

    /// The next value with its tag and length.
    pub(super) fn whole(&mut self) -> Option<&'a [u8]> {
        let before = self.0;
        self.next()?;
        Some(&before[..before.len() - self.0.len()])
    }
}

impl<'a> Iterator for Der<'a> {
    type Item = (u8, &'a [u8]);

    /// The next value: its tag and its contents.
    fn next(&mut self) -> Option<(u8, &'a [u8])> {
        let (tag, rest) = self.0.split_first()?;
        let (first, rest) = rest.split_first()?;
        let (len, rest) = match first {
            0..=0x7f => (usize::from(*first), rest),
            0x81..=0x84 => {
                let (len, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
                (
                    len.iter().fold(0, |n, byte| n << 8 | usize::from(*byte)),
                    rest,
                )
            }
            _ => return None,
        };
        let (contents, rest) = rest.split_at_checked(len)?;
        self.0 = rest;
        Some((*tag, contents))
    }
}
