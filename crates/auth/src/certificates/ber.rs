//! Turns BER into DER. Bouncy Castle and NSS write keystores with open lengths, and with their bytes in pieces. Java reads them.

use crate::limits::KEYSTORE_DEPTH_MAX;

const OCTETS: u8 = 0x04;
const SEQUENCE: u8 = 0x30;
/// `[0]`, with bytes inside.
const CONTEXT: u8 = 0x80;
/// The bit of a tag whose contents are values.
const CONSTRUCTED: u8 = 0x20;
const OPEN_LENGTH: u8 = 0x80;
const END: [u8; 2] = [0, 0];

/// The first value of these bytes, with the shortest lengths, and with its strings of bytes in one piece.
pub(super) fn to_der(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let (tag, contents) = value(&mut bytes, None, 0)?;
    Some(encoded(tag, &contents))
}

/// Takes a value from the front. `previous` is the tag of the one before it.
fn value(bytes: &mut &[u8], previous: Option<u8>, depth: usize) -> Option<(u8, Vec<u8>)> {
    let (tag, first) = (*bytes.split_off_first()?, *bytes.split_off_first()?);
    let len = match first {
        0..OPEN_LENGTH => Some(usize::from(first)),
        OPEN_LENGTH => None,
        0x81..=0x84 => {
            let digits = bytes.split_off(..usize::from(first - OPEN_LENGTH))?;
            Some(digits.iter().fold(0, |n, it| n << 8 | usize::from(*it)))
        }
        _ => return None,
    };
    if tag & CONSTRUCTED == 0 {
        return Some((tag, bytes.split_off(..len?)?.to_vec()));
    }
    if depth == KEYSTORE_DEPTH_MAX {
        return None;
    }
    // Behind an algorithm, `[0]` stands for encrypted bytes. Elsewhere, it wraps a value.
    let is_bytes =
        tag == OCTETS | CONSTRUCTED || (tag == CONTEXT | CONSTRUCTED && previous == Some(SEQUENCE));
    let mut rest = match len {
        Some(len) => bytes.split_off(..len)?,
        None => *bytes,
    };
    let (mut contents, mut last) = (Vec::new(), None);
    while len.map_or(!rest.starts_with(&END), |_| !rest.is_empty()) {
        let (tag, inner) = value(&mut rest, last, depth + 1)?;
        match (is_bytes, tag) {
            (true, OCTETS) => contents.extend(inner),
            (true, _) => return None,
            (false, _) => contents.extend(encoded(tag, &inner)),
        }
        last = Some(tag);
    }
    if len.is_none() {
        *bytes = rest.strip_prefix(&END)?;
    }
    Some((if is_bytes { tag & !CONSTRUCTED } else { tag }, contents))
}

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
