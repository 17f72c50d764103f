//! The text of a record.

use std::borrow::Cow;

use crate::{Result, invalid};

/// The length of an escape such as `\ud83d`.
const ESCAPE_BYTES: usize = 6;

/// Replaces each escape of an unpaired surrogate by U+FFFD. JSON allows such escapes, and JavaScript writes one for a string that was
/// cut in the middle of an emoji, but a Rust string cannot hold them.
pub(super) fn text_of(bytes: &[u8]) -> Result<Cow<'_, str>> {
    let text = str::from_utf8(bytes).map_err(|_| invalid("not JSON: it is not UTF-8"))?;
    let unit_at = |at: usize| {
        let digits = text.get(at..at + ESCAPE_BYTES)?.strip_prefix("\\u")?;
        u16::from_str_radix(digits, 16).ok()
    };
    let (mut repaired, mut escape_end) = (Cow::Borrowed(text), 0);
    for (at, _) in text.match_indices('\\') {
        if at < escape_end {
            continue;
        }
        escape_end = at + 2;
        match unit_at(at) {
            Some(0xd800..0xdc00) if matches!(unit_at(at + ESCAPE_BYTES), Some(0xdc00..0xe000)) => {
                escape_end = at + 2 * ESCAPE_BYTES;
            }
            Some(0xd800..0xe000) => repaired
                .to_mut()
                .replace_range(at..at + ESCAPE_BYTES, "\\ufffd"),
            _ => {}
        }
    }
    Ok(repaired)
}

#[test]
fn only_unpaired_surrogates_are_replaced() {
    for (text, expected) in [
        (r"a\ud83d", r"a\ufffd"),
        (r"\ude00\ud83d\ude00", r"\ufffd\ud83d\ude00"),
        (r"\ud83d\ud83d\ude00", r"\ufffd\ud83d\ude00"),
        (r"\\ud83d\u00e9\ué\", r"\\ud83d\u00e9\ué\"),
    ] {
        assert_eq!(text_of(text.as_bytes()).as_deref(), Ok(expected));
    }
}
