//! Avro's binary encoding of numbers, strings and collections ("Binary Encoding" in the specification).

use prost_reflect::prost::encoding::{decode_varint, encode_varint};

use crate::{Error, Result, invalid};

/// The unread bytes of a record.
pub(super) struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn long(&mut self) -> Result<i64> {
        let is_complete = self.0.iter().any(|byte| byte & 0x80 == 0);
        match decode_varint(&mut self.0) {
            Ok(zigzag) => Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64)),
            Err(_) if is_complete => Err(invalid("a number has more than 64 bits")),
            Err(_) => Err(truncated()),
        }
    }

    pub(super) fn int(&mut self) -> Result<i32> {
        let number = self.long()?;
        i32::try_from(number)
            .map_err(|_| invalid(format_args!("{number} is out of range for the type int")))
    }

    pub(super) fn boolean(&mut self) -> Result<bool> {
        match self.array()? {
            [0] => Ok(false),
            [1] => Ok(true),
            [other] => Err(invalid(format_args!("{other} is not a valid boolean"))),
        }
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk().ok_or_else(truncated)?;
        self.0 = rest;
        Ok(*taken)
    }

    pub(super) fn fixed(&mut self, len: usize) -> Result<&'a [u8]> {
        self.0.split_off(..len).ok_or_else(truncated)
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8]> {
        let len = usize::try_from(self.long()?).map_err(|_| invalid("a length is negative"))?;
        self.fixed(len)
    }

    pub(super) fn string(&mut self) -> Result<&'a str> {
        str::from_utf8(self.bytes()?).map_err(|_| invalid("a string is not UTF-8"))
    }

    /// Reads the index of one of `count` union branches or enum symbols.
    pub(super) fn index(&mut self, count: usize, choices: &str) -> Result<usize> {
        let index = self.long()?;
        let known = usize::try_from(index).ok().filter(|it| *it < count);
        known.ok_or_else(|| {
            invalid(format_args!(
                "the index {index} is not one of {count} {choices}"
            ))
        })
    }

    /// Reads the number of items in the next block of an array or a map. An empty block ends the collection.
    pub(super) fn block(&mut self) -> Result<usize> {
        let count = self.long()?;
        // A negative count is followed by the size of the block, for readers that skip it.
        if count < 0 {
            self.long()?;
        }
        Ok(usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX))
    }

    pub(super) fn finish(self) -> Result<()> {
        match self.0.len() {
            0 => Ok(()),
            left => Err(invalid(format_args!(
                "{left} bytes are left after the value"
            ))),
        }
    }
}

#[cold]
fn truncated() -> Error {
    invalid("the data ends unexpectedly")
}

pub(super) fn write_long(number: i64, out: &mut Vec<u8>) {
    encode_varint(((number << 1) ^ (number >> 63)) as u64, out);
}

/// Writes a length, a count or an index.
pub(super) fn write_len(len: usize, out: &mut Vec<u8>) {
    write_long(len as i64, out);
}

pub(super) fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_len(bytes.len(), out);
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numbers_have_the_bytes_of_the_specification() {
        for (number, bytes) in [
            (0, &[0][..]),
            (-1, &[1]),
            (1, &[2]),
            (-64, &[0x7f]),
            (64, &[0x80, 1]),
        ] {
            let mut written = Vec::new();
            write_long(number, &mut written);
            assert_eq!(written, bytes);
        }
    }

    proptest! {
        #[test]
        fn a_long_survives_a_round_trip_and_no_prefix_of_it_is_a_number(number: i64, shift in 0..64_u32) {
            let mut written = Vec::new();
            write_long(number >> shift, &mut written);
            let mut reader = Reader(&written);
            prop_assert_eq!(reader.long(), Ok(number >> shift));
            prop_assert_eq!(reader.finish(), Ok(()));
            prop_assert_eq!(Reader(&written[..written.len() - 1]).long(), Err(truncated()));
        }
    }
}
