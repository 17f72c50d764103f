//! Reads Protobuf's wire format, for the metrics of clients and the records in the console. The bytes may be malformed.

pub const VARINT: u64 = 0;
pub const FIXED_64: u64 = 1;
const BYTES: u64 = 2;
pub const FIXED_32: u64 = 5;

/// The bytes are not the expected message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed;

/// A value as the wire has it.
#[derive(Clone, Copy)]
pub enum Wire<'a> {
    Varint(u64),
    Fixed64([u8; 8]),
    Bytes(&'a [u8]),
    Fixed32([u8; 4]),
}

impl Wire<'_> {
    /// The bits of a number of any wire type.
    pub fn number(self) -> Option<u64> {
        match self {
            Wire::Varint(value) => Some(value),
            Wire::Fixed64(bytes) => Some(u64::from_le_bytes(bytes)),
            Wire::Fixed32(bytes) => Some(u32::from_le_bytes(bytes).into()),
            Wire::Bytes(_) => None,
        }
    }
}

/// The fields of a message: their numbers and values. It ends after the first malformed one.
pub struct Fields<'a>(pub &'a [u8]);

impl<'a> Iterator for Fields<'a> {
    type Item = Result<(u64, Wire<'a>), Malformed>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let mut input = Input(self.0);
        let field = (input.varint()).and_then(|tag| Some((tag >> 3, input.wire(tag & 7)?)));
        self.0 = if field.is_some() { input.0 } else { &[] };
        Some(field.ok_or(Malformed))
    }
}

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

    pub fn wire(&mut self, wire_type: u64) -> Option<Wire<'a>> {
        Some(match wire_type {
            VARINT => Wire::Varint(self.varint()?),
            FIXED_64 => Wire::Fixed64(self.array()?),
            BYTES => Wire::Bytes(self.varint().and_then(|len| self.take(len))?),
            FIXED_32 => Wire::Fixed32(self.array()?),
            _ => return None,
        })
    }
}

pub fn zigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}
