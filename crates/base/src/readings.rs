//! The two readings of letters outside ASCII. Java reads a properties file as Latin-1, so it has `Ã¼` where a file in UTF-8 has
//! `ü`. Kafka's brokers and clients agree on such a password, and Kafka creates a directory with such a name.

use crate::text::as_java_reads;

/// The other reading of a text, unless it is ASCII.
pub fn other(text: &str) -> Option<String> {
    if text.is_ascii() {
        return None;
    }
    let repaired = repaired(text);
    Some(match repaired == text {
        true => as_java_reads(text),
        false => repaired,
    })
}

/// Undoes Java's reading of UTF-8. Other letters stay, because the file may have them as escapes.
pub fn repaired(text: &str) -> String {
    let mut repaired = String::with_capacity(text.len());
    let mut bytes = Vec::new();
    for letter in text.chars().map(Some).chain([None]) {
        if let Some(byte) = letter.and_then(|it| u8::try_from(it).ok()) {
            bytes.push(byte);
            continue;
        }
        for chunk in bytes.utf8_chunks() {
            repaired.push_str(chunk.valid());
            repaired.extend(chunk.invalid().iter().copied().map(char::from));
        }
        bytes.clear();
        repaired.extend(letter);
    }
    repaired
}

#[test]
fn each_reading_leads_to_the_other() {
    for text in ["Süßholz", "à", "пароль", "鍵🔑"] {
        let garbled = other(text).unwrap();
        assert_eq!(garbled, as_java_reads(text));
        assert_eq!(other(&garbled).unwrap(), text);
    }
    assert_eq!(other("plain"), None);
    assert_eq!(repaired("Ã¼ä鍵Ã¼"), "üä鍵ü");
}
