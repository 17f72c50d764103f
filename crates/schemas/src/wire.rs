//! How a record names its schema: by an id before its bytes, or by a GUID in a header.

use std::fmt;

use crate::{Result, invalid, unhex};

pub const KEY_HEADER: &[u8] = b"__key_schema_id";
pub const VALUE_HEADER: &[u8] = b"__value_schema_id";

/// The name of a schema that is the same in every registry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Guid(pub [u8; 16]);

impl Guid {
    pub fn parse(text: &str) -> Option<Guid> {
        let is_grouped = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
        let bytes = unhex(&text.replace('-', "")).filter(|_| is_grouped)?;
        bytes.try_into().ok().map(Guid)
    }
}

impl fmt::Display for Guid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = u128::from_be_bytes(self.0);
        let part = |shift: u32| (all >> shift) as u16;
        let (first, last) = ((all >> 96) as u32, all as u64 & ((1 << 48) - 1));
        write!(
            f,
            "{first:08x}-{:04x}-{:04x}-{:04x}-{last:012x}",
            part(80),
            part(64),
            part(48)
        )
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum SchemaName {
    Id(i32),
    Guid(Guid),
}

impl fmt::Display for SchemaName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaName::Id(id) => write!(f, "{id}"),
            SchemaName::Guid(guid) => write!(f, "{guid}"),
        }
    }
}

/// A key or a value that names its schema.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Framed<'a> {
    pub schema: SchemaName,
    /// The rest of the header, if that names the schema. Protobuf's indexes are then there, and not in the payload.
    in_header: Option<&'a [u8]>,
    pub payload: &'a [u8],
}

impl<'a> Framed<'a> {
    /// `header` is the value of the last [`KEY_HEADER`] or [`VALUE_HEADER`]. It counts more than a prefix, as in the clients.
    pub fn of(data: &'a [u8], header: Option<&'a [u8]>) -> Option<Framed<'a>> {
        let (schema, rest) = match header.unwrap_or(data).split_first()? {
            (0, rest) => {
                let (id, rest) = rest.split_first_chunk()?;
                (SchemaName::Id(i32::from_be_bytes(*id)), rest)
            }
            (1, rest) => {
                let (guid, rest) = rest.split_first_chunk()?;
                (SchemaName::Guid(Guid(*guid)), rest)
            }
            _ => return None,
        };
        Some(Framed {
            schema,
            in_header: header.map(|_| rest),
            payload: if header.is_some() { data } else { rest },
        })
    }

    /// The way to Protobuf's message among those of its file, and the message's bytes.
    pub(crate) fn message(&self) -> Result<(Vec<usize>, &'a [u8])> {
        let mut rest = self.in_header.unwrap_or(self.payload);
        let mut read = || {
            let count = if self.in_header == Some(&[]) {
                0
            } else {
                take_index(&mut rest)?
            };
            (0..count)
                .map(|_| take_index(&mut rest))
                .collect::<Option<Vec<_>>>()
        };
        let indexes = read().ok_or_else(|| invalid("its message indexes are malformed"))?;
        let indexes = if indexes.is_empty() { vec![0] } else { indexes };
        Ok((
            indexes,
            if self.in_header.is_some() {
                self.payload
            } else {
                rest
            },
        ))
    }
}

pub(crate) fn prefix(id: i32) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..]].concat()
}

pub(crate) fn put_indexes(indexes: &[usize], bytes: &mut Vec<u8>) {
    let indexes = if indexes == [0] { &[] } else { indexes };
    for number in [indexes.len()].iter().chain(indexes) {
        prost_reflect::prost::encoding::encode_varint(*number as u64 * 2, bytes);
    }
}

/// A zigzag number that is not negative.
fn take_index(bytes: &mut &[u8]) -> Option<usize> {
    let zigzag = prost_reflect::prost::encoding::decode_varint(bytes).ok()?;
    usize::try_from(zigzag / 2).ok().filter(|_| zigzag % 2 == 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_counts_more_than_a_prefix() {
        let header = [&[1], &[7; 16][..], &[4, 2, 0]].concat();
        let framed = Framed::of(b"\0\0\0\0\x05\0x", Some(&header)).unwrap();
        assert_eq!(
            framed.schema.to_string(),
            "07070707-0707-0707-0707-070707070707"
        );
        assert_eq!(framed.message(), Ok((vec![1, 0], &b"\0\0\0\0\x05\0x"[..])));
        let framed = Framed::of(b"\0\0\0\0\x05\0x", None).unwrap();
        assert_eq!(
            (framed.schema, framed.message()),
            (SchemaName::Id(5), Ok((vec![0], &b"x"[..])))
        );
        for data in [&b""[..], b"\0\0\0\0", b"{}", b"\x01short"] {
            assert_eq!(Framed::of(data, None), None);
        }
        assert!(
            Framed::of(b"\0\0\0\0\x05\xfe\xff\xff\xff\x0f", None)
                .unwrap()
                .message()
                .is_err()
        );
    }
}
