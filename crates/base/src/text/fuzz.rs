//! The fuzz entry of the texts that people hand in.

use super::{Decoded, Encoding, MARK, decode};
use crate::fuzz::Parser;

pub const TEXTS: &[Parser] = &[Parser {
    entry: fuzz_text,
    seeds: || {
        let texts: [&[u8]; 5] = [
            b"\xef\xbb\xbfa=\xc3\xbc\r\n\xef\xbb\xbfb\r\x1a",
            b"a=s\xfc\xdf\n\0\0",
            b"\xff\xfea\0\r\0\n\0=\xd8\0\xde",
            b"\xfe\xff\0a\0\n\xfe\xff\0b",
            b"a\0=\0b\0\n\0",
        ];
        texts.map(Vec::from).into()
    },
}];

/// Any bytes give an error, or a clean text.
fn fuzz_text(bytes: &[u8]) -> bool {
    let Ok(Decoded { text, encoding }) = decode(bytes) else {
        return false;
    };
    assert!(!text.contains(['\r', '\0']));
    assert!(text.lines().all(|line| !line.starts_with(MARK)));
    assert!(encoding != Encoding::Ascii || text.is_ascii());
    assert!(encoding != Encoding::Utf8 || !text.is_ascii());
    true
}

#[test]
fn changed_texts_keep_the_properties() {
    crate::fuzz::try_changed_seeds(TEXTS, 20_000);
}
