//! Text that a terminal or a log shows: numbers, and escapes. Clients choose names, and must neither control a terminal nor
//! forge lines. [`read`] and [`decode`] go the other way: from the bytes that a person hands in, to text.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod reading;

use std::borrow::Cow;
use std::fmt::Write;

pub use reading::{
    ByteOrder, Decoded, Encoding, MARK, NotText, as_java_reads, decode, is_control, kind_of_file,
    read, utf16_order,
};

/// True for a character that acts instead of being shown: C0, DEL and C1, the separators of lines and paragraphs, and
/// Unicode's `Bidi_Control`.
fn acts(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{2028}' | '\u{2029}' | '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

/// The text as one line, with escapes such as `\n` and `\u{1b}`.
pub fn escaped(text: &str) -> Cow<'_, str> {
    replaced(text, &[], as_in_rust)
}

/// The same for a text whose line feeds and tabs are its layout.
pub fn escaped_lines(text: &str) -> Cow<'_, str> {
    replaced(text, &['\n', '\t'], as_in_rust)
}

/// Encoded JSON with the same meaning. Encoders escape only C0, so a line feed is outside of any string.
pub fn escaped_json(json: &str) -> Cow<'_, str> {
    replaced(json, &['\n'], |character, out| {
        // A string takes any text.
        let _ = write!(out, "\\u{:04x}", u32::from(character));
    })
}

fn as_in_rust(character: char, out: &mut String) {
    out.extend(character.escape_default());
}

fn replaced<'t>(text: &'t str, kept: &[char], escape: fn(char, &mut String)) -> Cow<'t, str> {
    let is_replaced = |character: char| acts(character) && !kept.contains(&character);
    if !text.contains(is_replaced) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match is_replaced(character) {
            true => escape(character, &mut out),
            false => out.push(character),
        }
    }
    Cow::Owned(out)
}

/// A whole number with its digits in groups of three.
pub fn count(value: u64) -> String {
    grouped(&value.to_string())
}

/// Puts commas between groups of three digits before the point.
pub fn grouped(number: &str) -> String {
    let (whole, fraction) = number.split_at(number.find('.').unwrap_or(number.len()));
    let (sign, digits) = whole.split_at(whole.len() - whole.trim_start_matches('-').len());
    let mut text = sign.to_owned();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text + fraction
}

/// A duration in its largest unit, such as `3 min`. A round one, as settings have, is exact: `36 h`, not `1 d`.
pub fn duration(ms: i64) -> String {
    let units = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "min"),
        (1000, "s"),
    ];
    let is_round = ms % 1_800_000 == 0;
    let fits = |unit: i64| ms >= unit && (!is_round || ms % unit == 0);
    match units.iter().find(|(unit, _)| fits(*unit)) {
        Some((unit, name)) => format!("{} {name}", ms / unit),
        None => format!("{ms} ms"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    const NAME: &str = "é\\\u{1b}[2J\r\n\t\0\u{7f}\u{85}\u{9b}\u{2028}\u{202e}\u{2066}名";

    #[test]
    fn a_name_stays_text() {
        let end = r"\u{0}\u{7f}\u{85}\u{9b}\u{2028}\u{202e}\u{2066}名";
        assert_eq!(escaped(NAME), format!(r"é\\u{{1b}}[2J\r\n\t{end}"));
        assert_eq!(escaped(&escaped(NAME)), escaped(NAME));
        assert_eq!(escaped_lines(NAME), format!("é\\\\u{{1b}}[2J\\r\n\t{end}"));
    }

    #[test]
    fn json_keeps_its_meaning() {
        let json = Value::from(NAME).to_string();
        let shown = escaped_json(&json);
        assert!(!shown.contains(acts), "{shown:?}");
        assert_eq!(serde_json::from_str::<Value>(&shown).unwrap(), NAME);
    }
}
