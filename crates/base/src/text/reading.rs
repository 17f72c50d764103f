//! The one reader for the texts that a person hands in: settings, client files, passwords. Editors and shells add byte order
//! marks, write UTF-16 or Latin-1, and end lines in three ways. All of these give the text of the clean file.

use std::io::{self, Read};
use std::{error, fmt};

use crate::limits::TEXT_BYTES_MAX;

/// The byte order mark as a character.
pub const MARK: char = '\u{feff}';

/// The bytes that decide whether a text without a mark is UTF-16.
const SAMPLE_BYTES: usize = 4096;

/// Files that people give by mistake, by their first bytes.
const SIGNATURES: [(&[u8], &str); 8] = [
    (b"\xfe\xed\xfe\xed", "a JKS store"),
    (b"\xce\xce\xce\xce", "a JCEKS store"),
    (
        b"\x30\x82",
        "a PKCS12 store, or a key or certificate in DER",
    ),
    (b"\x1f\x8b", "compressed with gzip"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"PK\x03\x04", "a ZIP archive or an Office document"),
    (b"\xd0\xcf\x11\xe0", "an Office document"),
    (b"\x7fELF", "a program"),
];

/// A text without byte order marks, whose lines end with `\n`. It has no `Debug`, because it may be a password.
#[derive(Clone, PartialEq, Eq)]
pub struct Decoded {
    pub text: String,
    pub encoding: Encoding,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// Only ASCII, perhaps after the mark of UTF-8.
    Ascii,
    /// UTF-8 with letters outside ASCII. Java reads other letters from such a properties file: see [`as_java_reads`].
    Utf8,
    Utf16(ByteOrder),
    /// Not UTF-8, so each byte is a letter of ISO 8859-1, as in Java.
    Latin1,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByteOrder {
    Little,
    Big,
}

/// Why bytes are no text. The message has the cause and the cure, and nothing of the content. It follows a file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotText {
    TooLarge,
    Utf32,
    BrokenUtf16 {
        line: usize,
    },
    /// A known kind of file.
    Is(&'static str),
    Binary {
        line: usize,
    },
}

/// Reads a source to its end, and decodes it. A [`NotText`] becomes an error of the kind `InvalidData`.
pub fn read(source: impl Read) -> io::Result<Decoded> {
    let mut bytes = Vec::new();
    let mut source = source.take(TEXT_BYTES_MAX as u64 + 1);
    source.read_to_end(&mut bytes)?;
    Ok(decode(&bytes)?)
}

/// Decodes a whole file.
pub fn decode(bytes: &[u8]) -> Result<Decoded, NotText> {
    if bytes.len() > TEXT_BYTES_MAX {
        return Err(NotText::TooLarge);
    }
    let (text, mut encoding) = match utf16_order(bytes)? {
        Some(order) => (from_utf16(bytes, order)?, Encoding::Utf16(order)),
        None => match str::from_utf8(bytes) {
            Ok(text) => (text.to_owned(), Encoding::Utf8),
            Err(_) => {
                let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
                (from_latin1(bytes), Encoding::Latin1)
            }
        },
    };
    let text = with_clean_lines(&text);
    // Any bytes are Latin-1, so only control characters tell it from binary data.
    let is_binary = |it| it == '\0' || (encoding == Encoding::Latin1 && is_control(it));
    if let Some(at) = text.find(is_binary) {
        let line = last_line(&text[..at]);
        return Err(kind_of_file(bytes).map_or(NotText::Binary { line }, NotText::Is));
    }
    if encoding == Encoding::Utf8 && text.is_ascii() {
        encoding = Encoding::Ascii;
    }
    Ok(Decoded { text, encoding })
}

/// The letters that Java's `Properties` reads where a file of [`Encoding::Utf8`] has `text`: `Ã¼` for `ü`.
pub fn as_java_reads(text: &str) -> String {
    from_latin1(text.as_bytes())
}

/// The byte order of a text that begins with `start`, if it is UTF-16.
pub fn utf16_order(start: &[u8]) -> Result<Option<ByteOrder>, NotText> {
    let sample = &start[..start.len().min(SAMPLE_BYTES)];
    match sample {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(NotText::Utf32),
        [0xff, 0xfe, ..] => Ok(Some(ByteOrder::Little)),
        [0xfe, 0xff, ..] => Ok(Some(ByteOrder::Big)),
        _ if looks_like_utf32(sample) => Err(NotText::Utf32),
        _ => {
            let orders = [ByteOrder::Big, ByteOrder::Little].into_iter();
            let likely = orders.filter_map(|order| Some((ascii_in_utf16(sample, order)?, order)));
            Ok(likely.max_by_key(|(ascii, _)| *ascii).map(|it| it.1))
        }
    }
}

/// Names a file that is no text by its first bytes, such as `compressed with gzip`.
pub fn kind_of_file(start: &[u8]) -> Option<&'static str> {
    let known = SIGNATURES.iter().find(|it| start.starts_with(it.0));
    known.map(|it| it.1)
}

/// True for the characters of C0 that no text has.
pub fn is_control(character: char) -> bool {
    character < ' ' && !matches!(character, '\t' | '\n' | '\x0c' | '\r' | '\x1b')
}

impl ByteOrder {
    pub fn unit(self, pair: [u8; 2]) -> u16 {
        match self {
            ByteOrder::Little => u16::from_le_bytes(pair),
            ByteOrder::Big => u16::from_be_bytes(pair),
        }
    }

    /// The characters of UTF-16, with `None` for half of a surrogate pair. An odd last byte is left out.
    pub fn characters(self, bytes: &[u8]) -> impl Iterator<Item = Option<char>> {
        let (pairs, _) = bytes.as_chunks::<2>();
        char::decode_utf16(pairs.iter().map(move |pair| self.unit(*pair))).map(Result::ok)
    }
}

/// Counts the characters of ASCII, if the sample is likely to be UTF-16 of this order. Only they have a zero byte in all scripts.
fn ascii_in_utf16(sample: &[u8], order: ByteOrder) -> Option<usize> {
    let mut characters: Vec<Option<char>> = order.characters(sample).collect();
    if sample.len() == SAMPLE_BYTES {
        // The sample may end inside a surrogate pair.
        characters.pop();
    }
    let text: String = characters.into_iter().collect::<Option<_>>()?;
    let all = text.chars().count();
    let ascii = text.chars().filter(char::is_ascii).count();
    // In lines of single bytes, a line feed is only half of a character.
    let is_half = |unit: u16| unit > 0xff && unit.to_le_bytes().contains(&b'\n');
    let has_byte_lines = str::from_utf8(sample).is_ok() && text.encode_utf16().any(is_half);
    let is_text = sample.len().is_multiple_of(2) && !text.contains(is_control) && !has_byte_lines;
    (is_text && all >= 2 && (ascii * 2 >= all || text.contains(['\n', '\r']))).then_some(ascii)
}

fn looks_like_utf32(sample: &[u8]) -> bool {
    let (units, rest) = sample.as_chunks::<4>();
    let is_text = |unit: fn([u8; 4]) -> u32| {
        let mut characters = units.iter().map(|it| char::from_u32(unit(*it)));
        characters.all(|it| it.is_some_and(|it| !is_control(it)))
    };
    let orders: [fn([u8; 4]) -> u32; 2] = [u32::from_le_bytes, u32::from_be_bytes];
    units.len() >= 3 && rest.is_empty() && orders.into_iter().any(is_text)
}

fn from_utf16(bytes: &[u8], order: ByteOrder) -> Result<String, NotText> {
    let mut text = String::with_capacity(bytes.len() / 2);
    let broken = |text: &str| NotText::BrokenUtf16 {
        line: last_line(&with_clean_lines(text)),
    };
    for character in order.characters(bytes) {
        text.push(character.ok_or_else(|| broken(&text))?);
    }
    // `echo … >> FILE` adds single bytes. They would be read as Chinese, and their setting would be lost.
    let was_extended = order == ByteOrder::Little && bytes.ends_with(b"\n");
    match was_extended || !bytes.len().is_multiple_of(2) {
        true => Err(broken(&text)),
        false => Ok(text),
    }
}

fn from_latin1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

/// Any line may begin with a mark, because people join files with `cat`. A file that was converted twice has `\r\r\n`. DOS ends
/// a file with Ctrl-Z, and some programs fill it with zeros.
fn with_clean_lines(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    for line in text.trim_end_matches(['\0', '\x1a']).split_inclusive('\n') {
        let content = line.strip_suffix('\n').map(|it| it.trim_end_matches('\r'));
        for part in content.unwrap_or(line).split('\r') {
            clean.push_str(part.trim_start_matches(MARK));
            clean.push('\n');
        }
        if content.is_none() {
            clean.pop();
        }
    }
    clean
}

fn last_line(text: &str) -> usize {
    text.matches('\n').count() + 1
}

impl fmt::Display for NotText {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotText::TooLarge => write!(
                out,
                "it has more than {} MiB, the limit for a text file: check the path",
                TEXT_BYTES_MAX >> 20
            ),
            NotText::Utf32 => write!(out, "it is UTF-32: save it as UTF-8"),
            NotText::BrokenUtf16 { line } => write!(
                out,
                "it is UTF-16, but line {line} is cut off or has another encoding: save it as UTF-8"
            ),
            NotText::Is(kind) => write!(out, "it is {kind}, not a text file: check the path"),
            NotText::Binary { line } => write!(
                out,
                "line {line} has binary data, or UTF-16 among other text: check the path, or save the file as UTF-8"
            ),
        }
    }
}

impl error::Error for NotText {}

impl From<NotText> for io::Error {
    fn from(why: NotText) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, why)
    }
}

#[cfg(test)]
mod tests {
    use super::ByteOrder::{Big, Little};
    use super::*;
    use crate::testing::Random;

    fn utf16(text: &str, order: ByteOrder) -> Vec<u8> {
        let bytes = |unit: u16| order.unit(unit.to_le_bytes()).to_le_bytes();
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[track_caller]
    fn check(bytes: &[u8], expected: Result<(&str, Encoding), NotText>) {
        let read = decode(bytes).map(|it| (it.text, it.encoding));
        assert_eq!(read, expected.map(|it| (it.0.to_owned(), it.1)));
    }

    #[test]
    fn each_form_gives_the_clean_text() {
        check(b"", Ok(("", Encoding::Ascii)));
        check(b"\xef\xbb\xbfa=1", Ok(("a=1", Encoding::Ascii)));
        check(b"a\r\n\r\nb\rc\r\r\n", Ok(("a\n\nb\nc\n", Encoding::Ascii)));
        check(b"a\n\xef\xbb\xbfb\n\x1a", Ok(("a\nb\n", Encoding::Ascii)));
        check(b"a=1\n\0\0\0\0", Ok(("a=1\n", Encoding::Ascii)));
        check("\u{feff}süß\r".as_bytes(), Ok(("süß\n", Encoding::Utf8)));
        check(b"s\xfc\xdf\x85", Ok(("süß\u{85}", Encoding::Latin1)));
        check(b"\xef\xbb\xbfs\xfc", Ok(("sü", Encoding::Latin1)));
        for order in [Little, Big] {
            for text in ["pw", "пароль\n", "上海の雨\n", "a=😀\n"] {
                let expected = Ok((text, Encoding::Utf16(order)));
                check(&utf16(text, order), expected);
                check(&utf16(&format!("{MARK}{text}"), order), expected);
            }
        }
        assert_eq!(as_java_reads("süß"), "sÃ¼Ã\u{9f}");
    }

    #[test]
    fn a_refusal_names_its_cause() {
        check(b"\xff\xfe\0\0a\0\0\0", Err(NotText::Utf32));
        check(b"\0\0\0a\0\0\0=\0\0\0b", Err(NotText::Utf32));
        let broken = Err(NotText::BrokenUtf16 { line: 2 });
        check(b"\xff\xfea\0\n\0b", broken);
        check(b"\xff\xfea\0\n\0\0\xd8b\0", broken);
        check(b"\xff\xfea\0\n\0b=1\n", broken);
        let binary = Err(NotText::Binary { line: 2 });
        check(b"a=1\nb\0=\0c\0\r\0\n\0", binary);
        check(b"a\n\x01\xff", binary);
        check(
            b"\xfe\xed\xfe\xed\0\0\0\x02",
            Err(NotText::Is("a JKS store")),
        );
        let endless = read(io::repeat(b'a')).err().unwrap();
        assert_eq!(endless.to_string(), NotText::TooLarge.to_string());
    }

    #[test]
    fn random_texts_are_the_same_in_each_form() {
        let mut random = Random(31);
        let words = ["key", "=", " ", "\n", "é", "ß", "名", "я", "😀", "\t", "#"];
        for _ in 0..300 {
            let length = [5, 40, 3000][random.below(3)];
            let text = (0..length).map(|_| words[random.below(words.len())]);
            let text = format!("name={}\n", text.collect::<String>());
            let mark = ["", "\u{feff}"][random.below(2)];
            let end = ["\n", "\r\n", "\r"][random.below(3)];
            let saved = format!("{mark}{}", text.replace('\n', end));
            for bytes in [utf16(&saved, Little), utf16(&saved, Big), saved.into()] {
                assert_eq!(decode(&bytes).map(|it| it.text).as_ref(), Ok(&text));
            }
        }
    }
}
