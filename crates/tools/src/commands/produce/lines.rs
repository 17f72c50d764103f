//! Cuts the input of `ringlog produce` into lines of UTF-8, while it arrives.
//!
//! A value may be any bytes, and a wrong guess would be stored for good. So this reader guesses less than
//! [`text::decode`]: it takes Latin-1 only when told so, and keeps a lone CR inside a line.

use std::io::{self, Read};

use clap::ValueEnum;

use crate::base::text::{self, ByteOrder, MARK, NotText};
use crate::limits::{INPUT_LINE_BYTES_MAX, INPUT_WITHOUT_LINE_FEED_BYTES_MAX};

const READ_BYTES: usize = 64 << 10;

/// More bytes than these tell UTF-16 no better from binary values.
const GUESS_BYTES: usize = 4096;

/// The letters of Windows-1252 for the bytes from 0x80. ISO 8859-1 has only control characters there.
const WINDOWS_LETTERS: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Encoding {
    #[value(name = "utf-8", alias = "utf8")]
    Utf8,
    #[value(name = "utf-16le")]
    Utf16Le,
    #[value(name = "utf-16be")]
    Utf16Be,
    /// Also Windows-1252.
    #[value(aliases = ["latin-1", "iso-8859-1", "windows-1252"])]
    Latin1,
    /// Split lines only at line feeds, and write all other bytes unchanged.
    Bytes,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum LineError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("cannot read the input, because {0}, or give --encoding bytes")]
    NotText(NotText),
    #[error("the input is {0}, and not a text: unpack or convert it first")]
    Is(&'static str),
    #[error(
        "byte {0} is not UTF-8: give --encoding latin1 for Latin-1 or Windows-1252, or --encoding bytes to write the bytes as they are"
    )]
    NotUtf8(usize),
    #[error(
        "the input is UTF-16, but this line is cut off or has another encoding: save it as UTF-8"
    )]
    BrokenUtf16,
    #[error(
        "the input begins with a zero byte, like UTF-16 that tail or sed has cut inside a character: convert the file with \
         `iconv -f utf-16` before you cut it. If it was not cut, give --encoding utf-16be or --encoding bytes"
    )]
    CutUtf16,
    #[error("it is larger than {} MiB, which no broker accepts", INPUT_LINE_BYTES_MAX >> 20)]
    TooLong,
}

pub(super) struct Lines<R> {
    source: R,
    /// `None` until the first bytes have shown it.
    encoding: Option<Encoding>,
    /// A line feed, or CR for an input without line feeds.
    line_end: u8,
    buffer: Vec<u8>,
    /// Where the next line begins in the buffer.
    start: usize,
    is_first: bool,
    has_ended: bool,
    /// True if the input may be UTF-16LE without its first lines. Filters cut after the first byte of a line feed, so the rest
    /// looks like UTF-16BE. Both give the same text only for the letters of Latin-1.
    may_be_cut: bool,
    /// A guess that the user should know of.
    guess: Option<&'static str>,
    pub read_bytes: u64,
}

impl<R: Read> Lines<R> {
    pub(super) fn new(source: R, encoding: Option<Encoding>) -> Lines<R> {
        Lines {
            source,
            encoding,
            line_end: b'\n',
            buffer: Vec::new(),
            start: 0,
            is_first: true,
            has_ended: false,
            may_be_cut: false,
            guess: None,
            read_bytes: 0,
        }
    }

    /// The next line without its end, or `None` after the last one.
    pub(super) fn next(&mut self) -> Result<Option<Vec<u8>>, LineError> {
        if self.is_first {
            self.begin()?;
        }
        let (mut searched, width) = (0, self.unit(0).len());
        let (length, taken) = loop {
            let waiting = self.buffer.len() - self.start;
            match self.find(self.line_end, searched) {
                Some(length) => break (length, length + width),
                None if self.has_ended => break (waiting, waiting),
                None if waiting > INPUT_LINE_BYTES_MAX => return Err(LineError::TooLong),
                None => searched = waiting - waiting % width,
            }
            self.fill()?;
        };
        let line = match &self.buffer[self.start..][..length] {
            // The other half of the last line feed.
            [0] if self.may_be_cut && self.order().is_some() => Vec::new(),
            bytes => self.decode(bytes)?,
        };
        (self.start, self.is_first) = (self.start + taken, false);
        // An empty file may still have a mark, and DOS ends a file with Ctrl-Z.
        let is_rest = length == taken && (line.is_empty() || line == b"\x1a" && self.is_text());
        Ok((!is_rest).then_some(line))
    }

    /// Returns a guess once, after the first line.
    pub(super) fn take_guess(&mut self) -> Option<&'static str> {
        self.guess.take()
    }

    /// True if the next line has arrived already.
    pub(super) fn has_more(&self) -> bool {
        self.find(self.line_end, 0).is_some()
    }

    /// Reads the first line, and finds the encoding and the kind of line ends.
    fn begin(&mut self) -> Result<(), LineError> {
        self.fill_first_line()?;
        if self.encoding.is_none() {
            while !self.has_ended && is_undecided(&self.buffer) {
                self.fill()?;
            }
            self.encoding = Some(match whole_lines_of_utf16(&self.buffer) {
                // The piece may end inside a character.
                Some(encoding) if !self.has_ended => encoding,
                _ => detect(&self.buffer)?,
            });
            let has_mark = matches!(self.buffer[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
            let has_wide_line_end = |it: &[u8]| it == b"\0\n" || it == b"\n\0";
            let is_wide = self.order().is_some() || self.buffer.windows(2).any(has_wide_line_end);
            self.may_be_cut = is_wide && matches!(self.buffer[..], [0, 1..=255, ..]);
            if self.order().is_some() && !has_mark {
                self.guess = Some("the input looks like UTF-16, and is converted to UTF-8");
            } else if self.may_be_cut {
                self.guess = Some(
                    "the input is written with its zero bytes: if it is UTF-16, convert the file with `iconv -f utf-16` first",
                );
            }
            // In UTF-16, the byte of a line feed may be half of one, or of another letter.
            self.fill_first_line()?;
        }
        let has_only_cr = self.find(b'\n', 0).is_none() && self.find(b'\r', 0).is_some();
        let is_binary = self.order().is_none()
            && (self.buffer.iter()).any(|byte| text::is_control(char::from(*byte)));
        if has_only_cr && self.is_text() && !is_binary {
            self.line_end = b'\r';
            let width = self.unit(0).len();
            if self
                .find(b'\r', 0)
                .is_some_and(|at| at + width < self.buffer.len())
            {
                self.guess
                    .get_or_insert("the input has no line feed, so each CR ends a record");
            }
        }
        Ok(())
    }

    fn fill_first_line(&mut self) -> io::Result<()> {
        let (mut searched, width) = (0, self.unit(0).len());
        while !self.has_ended
            && searched < INPUT_WITHOUT_LINE_FEED_BYTES_MAX
            && self.find(b'\n', searched).is_none()
        {
            searched = self.buffer.len() - self.buffer.len() % width;
            self.fill()?;
        }
        Ok(())
    }

    fn fill(&mut self) -> io::Result<()> {
        self.buffer.drain(..std::mem::take(&mut self.start));
        let filled = self.buffer.len();
        self.buffer.resize(filled + READ_BYTES, 0);
        let count = loop {
            match self.source.read(&mut self.buffer[filled..]) {
                Err(why) if why.kind() == io::ErrorKind::Interrupted => {}
                read => break read?,
            }
        };
        self.buffer.truncate(filled + count);
        self.read_bytes += count as u64;
        self.has_ended = count == 0;
        Ok(())
    }

    /// The distance of a character from the start of the next line. The search begins at the distance `from`.
    fn find(&self, character: u8, from: usize) -> Option<usize> {
        let (rest, unit) = (&self.buffer[self.start + from..], self.unit(character));
        let found = match unit[..] {
            [byte] => rest.iter().position(|it| *it == byte),
            _ => rest.chunks_exact(2).position(|it| it == unit),
        };
        Some(from + found? * unit.len())
    }

    /// The bytes of a character of ASCII.
    fn unit(&self, character: u8) -> Vec<u8> {
        match self.order() {
            None => vec![character],
            Some(ByteOrder::Little) => vec![character, 0],
            Some(ByteOrder::Big) => vec![0, character],
        }
    }

    fn order(&self) -> Option<ByteOrder> {
        match self.encoding? {
            Encoding::Utf16Le => Some(ByteOrder::Little),
            Encoding::Utf16Be => Some(ByteOrder::Big),
            Encoding::Utf8 | Encoding::Latin1 | Encoding::Bytes => None,
        }
    }

    fn is_text(&self) -> bool {
        self.encoding != Some(Encoding::Bytes)
    }

    fn decode(&self, bytes: &[u8]) -> Result<Vec<u8>, LineError> {
        let line: String = match (self.encoding, self.order()) {
            (Some(Encoding::Bytes), _) => return Ok(bytes.to_vec()),
            (Some(Encoding::Latin1), _) => bytes.iter().copied().map(windows_letter).collect(),
            (_, Some(order)) => {
                // Lines that were added with single bytes end in half a character.
                let was_extended = order == ByteOrder::Little && bytes.ends_with(b"\n");
                let is_whole = bytes.len().is_multiple_of(2) && !(was_extended && self.has_ended);
                let line = order.characters(bytes).collect::<Option<String>>();
                let is_latin = |line: &String| line.chars().all(|it| u8::try_from(it).is_ok());
                if self.may_be_cut && !line.as_ref().is_some_and(is_latin) {
                    return Err(LineError::CutUtf16);
                }
                line.filter(|_| is_whole).ok_or(LineError::BrokenUtf16)?
            }
            (_, None) => String::from_utf8(bytes.to_vec()).map_err(|error| {
                match text::kind_of_file(bytes).filter(|_| self.is_first) {
                    Some(kind) => LineError::Is(kind),
                    None if self.may_be_cut => LineError::CutUtf16,
                    None => LineError::NotUtf8(error.utf8_error().valid_up_to() + 1),
                }
            })?,
        };
        // Any line may begin with a mark, because people join files with `cat`.
        Ok(line.trim_start_matches(MARK).trim_end_matches('\r').into())
    }
}

/// True if only further pieces can tell UTF-16 from binary values or from an empty line.
fn is_undecided(start: &[u8]) -> bool {
    let (pairs, half) = whole_characters(start);
    let is_little = text::utf16_order(pairs) == Ok(Some(ByteOrder::Little));
    let is_one_letter = matches!(pairs, [byte, 0] if !text::is_control(char::from(*byte)));
    let may_end_in_half_a_line_feed = half == b"\n" && (is_little || is_one_letter);
    let is_binary = pairs.chunks(2).any(|it| it == [0, 0]);
    let begins_with_surrogate = matches!(
        start,
        [_, 0xd8..=0xdb, ..] | [0xd8..=0xdb, _, 0xdc..=0xdf, ..]
    );
    let may_be_utf16 = match is_utf8(start) {
        _ if is_binary => false,
        true => start.contains(&0) && !start.ends_with(b"\n"),
        // Unless it is UTF-16, only its refusal waits.
        false => start.contains(&0) || begins_with_surrogate,
    };
    let is_empty_line = matches!(start, b"\n" | b"\0\n");
    (may_end_in_half_a_line_feed || is_empty_line || may_be_utf16 && start.len() < GUESS_BYTES)
        && start.len() < INPUT_WITHOUT_LINE_FEED_BYTES_MAX
        && whole_lines_of_utf16(start).is_none()
}

/// The bytes that may be whole characters of UTF-16, and an odd last byte.
fn whole_characters(start: &[u8]) -> (&[u8], &[u8]) {
    let (pairs, half) = start.as_chunks::<2>();
    // In UTF-16LE, the second half of a surrogate pair may begin with the byte of a line feed, where filters end a piece.
    let ([whole @ .., [_, 0xd8..=0xdb]] | whole) = pairs;
    (whole.as_flattened(), half)
}

/// The encoding, if the whole characters are UTF-16 with a line end.
fn whole_lines_of_utf16(start: &[u8]) -> Option<Encoding> {
    let (pairs, half) = whole_characters(start);
    let order = text::utf16_order(pairs).ok()??;
    // Values that end with a zero byte have line ends like those of UTF-16BE.
    let may_be_binary = order == ByteOrder::Big && half == b"\n";
    (has_lines(start, order) && !may_be_binary).then(|| utf16(order))
}

/// Binary values may look like UTF-16. So an input that is also UTF-8 needs a line end of UTF-16 to count as that.
fn detect(start: &[u8]) -> Result<Encoding, LineError> {
    let is_utf8 = is_utf8(start);
    match text::utf16_order(start) {
        Ok(Some(order)) if !is_utf8 || has_lines(start, order) => Ok(utf16(order)),
        Err(why) if !is_utf8 || start.contains(&b'\n') => Err(LineError::NotText(why)),
        _ => Ok(Encoding::Utf8),
    }
}

/// The bytes may end inside a character.
fn is_utf8(start: &[u8]) -> bool {
    str::from_utf8(start).map_or_else(|it| it.error_len().is_none(), |_| true)
}

fn has_lines(bytes: &[u8], order: ByteOrder) -> bool {
    let mut characters = order.characters(bytes);
    characters.any(|it| matches!(it, Some('\n' | '\r')))
}

fn utf16(order: ByteOrder) -> Encoding {
    match order {
        ByteOrder::Little => Encoding::Utf16Le,
        ByteOrder::Big => Encoding::Utf16Be,
    }
}

fn windows_letter(byte: u8) -> char {
    let index = byte.checked_sub(0x80).filter(|it| *it < 0x20);
    let letter = index.and_then(|index| WINDOWS_LETTERS.chars().nth(index.into()));
    letter.unwrap_or(char::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::testing::Random;

    fn all(source: impl Read, encoding: Option<Encoding>) -> Result<Vec<Vec<u8>>, String> {
        let mut lines = Lines::new(source, encoding);
        let all = std::iter::from_fn(|| lines.next().map_err(|it| it.to_string()).transpose());
        all.collect()
    }

    #[track_caller]
    fn check(bytes: &[u8], encoding: Option<Encoding>, expected: &[&[u8]]) {
        assert_eq!(all(bytes, encoding).unwrap(), expected);
    }

    #[test]
    fn a_text_gives_the_lines_of_the_clean_file() {
        check(b"", None, &[]);
        check(b"\xef\xbb\xbf", None, &[]);
        check(b"\xef\xbb\xbfa\r\n\r\nb", None, &[b"a", b"", b"b"]);
        check(b"a\n\xef\xbb\xbfb\r\r\n\x1a", None, &[b"a", b"b"]);
        check(b"a\rb\r", None, &[b"a", b"b"]);
        check(b"\xff\xfea\0", None, &[b"a"]);
        check(b"a\0b\0", Some(Encoding::Utf16Le), &[b"ab"]);
        check(
            b"\xfc\x80\x9f\n",
            Some(Encoding::Latin1),
            &["ü€Ÿ".as_bytes()],
        );
    }

    /// Gives one piece for each read.
    struct Pipe<I>(I);

    impl<'a, I: Iterator<Item = &'a [u8]>> Read for Pipe<I> {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            self.0.next().unwrap_or_default().read(into)
        }
    }

    #[test]
    fn a_pipe_may_end_a_piece_anywhere_in_utf16() {
        // The byte of a line feed is a part of 上 and of 😊.
        for text in [
            "\u{feff}上\r\nb\r\n",
            "abc\ndef\n",
            "1\n2\n",
            "\nabc\n",
            "\n\n\na\n",
            "\r\nabc\r\n",
            "id\nhi 😊\n",
            "a😊😊\nb\n",
            "😊😊 hello\n",
            "café 上 上\nabc\n",
        ] {
            let expected = Vec::from_iter(text.trim_start_matches(MARK).lines().map(Vec::from));
            let expected = Ok(expected);
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                let mut bytes = Vec::from_iter(text.encode_utf16().flat_map(unit));
                if bytes[0] == 0 && !text.is_ascii() {
                    bytes.splice(0..0, [0xfe, 0xff]);
                }
                for at in 0..bytes.len() {
                    let lines = all(bytes[..at].chain(&bytes[at..]), None);
                    assert_eq!(lines, expected, "{bytes:?} cut at {at}");
                    let lines = all(Pipe(bytes.chunks(at + 1)), None);
                    assert_eq!(lines, expected, "{bytes:?} cut after each {}", at + 1);
                }
                let filtered = Pipe(bytes.split_inclusive(|it| *it == b'\n'));
                assert_eq!(all(filtered, None), expected, "{bytes:?} from a filter");
            }
        }
    }

    #[test]
    fn utf16_without_its_header_line_is_never_changed_in_silence() {
        let cut = |name: &str| {
            let text = format!("id\r\n1,{name}\r\n2,{name}\r\n");
            let bytes = text.encode_utf16().flat_map(u16::to_le_bytes);
            Vec::from_iter(bytes.skip_while(|it| *it != b'\n').skip(1))
        };
        check(
            &cut("Jörg"),
            None,
            &["1,Jörg".as_bytes(), "2,Jörg".as_bytes()],
        );
        for name in ["Michał Nowak", "it’s 5 €"] {
            let bytes = cut(name);
            let first = Lines::new(&bytes[..], None).next();
            assert!(matches!(first, Err(LineError::CutUtf16)), "{name}");
        }
        let one_line = Lines::new(&b"\x001\0,\x005\0 \0\xac\x20\n"[..], None).next();
        assert!(matches!(one_line, Err(LineError::CutUtf16)));
        let bytes = cut("Анна");
        let mut lines = Lines::new(&bytes[..], None);
        lines.next().unwrap();
        assert!(lines.take_guess().unwrap().contains("iconv"));
    }

    #[test]
    fn a_whole_line_does_not_wait_for_further_pieces() {
        struct Silent;
        impl Read for Silent {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::ErrorKind::WouldBlock.into())
            }
        }
        // A filter of lines ends each piece with the byte of a line feed.
        for (first, second) in [
            (&b"abcd\n"[..], &b""[..]),
            (b"\xff\xfea\0b\0c\0d\0\n", b"\0e\0\n"),
            (b"a\0b\0c\0d\0\n", b"\0e\0\n"),
        ] {
            let mut lines = Lines::new(first.chain(second).chain(Silent), None);
            assert_eq!(lines.next().unwrap().unwrap(), b"abcd");
        }
        // The second byte of the Arabic line could be that of a surrogate.
        for line in ["\0\0\0\0\u{1}{}", "a\u{627}"] {
            let piece = format!("{line}\n{}", &line[..1]);
            let mut lines = Lines::new(piece.as_bytes().chain(Silent), None);
            assert_eq!(lines.next().unwrap().unwrap(), line.as_bytes());
        }
    }

    #[test]
    fn binary_values_stay_as_they_are() {
        for value in [
            &b"\0\0\0\0\x01{\"a\":1}"[..],
            b"a\0b\0c\0",
            b"\0a\0b",
            b"\x08\x01\r\x02",
            b"\0\0\0*",
        ] {
            check(value, None, &[value]);
            check(&[value, b"\n"].concat(), None, &[value]);
            check(&[value, b"\n"].concat().repeat(2), None, &[value, value]);
        }
        check(b"ab\0\ncde\0\n", None, &[b"ab\0", b"cde\0"]);
        check(b"a\rb\n", None, &[b"a\rb"]);
        let bytes = Some(Encoding::Bytes);
        check(b"\xff\xfe\r\n\x1a", bytes, &[b"\xff\xfe\r", b"\x1a"]);
    }

    #[test]
    fn a_guess_that_changes_valid_values_is_told() {
        for (bytes, is_told) in [
            (&b"a\rb"[..], true),
            (b"\0a\0\n", true),
            (b"a\r", false),
            (b"a\r\nb", false),
            (b"\xfe\xff\0a\0\n", false),
        ] {
            let mut lines = Lines::new(bytes, None);
            assert_eq!(lines.next().unwrap().unwrap(), b"a");
            assert_eq!(lines.take_guess().is_some(), is_told, "{bytes:?}");
        }
    }

    #[test]
    fn a_refusal_names_its_cause() {
        for (bytes, cause) in [
            (&b"a\nGr\xfc\xdfe\n"[..], "byte 3 is not UTF-8"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"a\0\0\0b\0\0\0\n\0\0\0", "UTF-32"),
            (b"\x1f\x8b\x08\0", "gzip"),
            (b"\xff\xfea\0\n\0b", "cut off"),
            (b"\xff\xfea\0\n\0bcd\n", "another encoding"),
        ] {
            let told = all(bytes, None).unwrap_err();
            assert!(told.contains(cause), "{told}");
        }
    }

    #[test]
    fn random_texts_are_the_same_in_each_form_and_in_any_pieces() {
        let mut random = Random(5);
        let words = ["a", "value", " ", "é", "名", "😀", "\t"];
        for _ in 0..300 {
            let mut lines = vec!["first".to_owned()];
            for _ in 0..random.below(8) {
                let length = [0, 5, 9000][random.below(3)];
                lines.push((0..length).map(|_| words[random.below(7)]).collect());
            }
            let end = ["\n", "\r\n", "\r"][random.below(3)];
            let text = format!("{MARK}{}{end}", lines.join(end));
            let bytes: Vec<u8> = match random.below(3) {
                0 => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                1 => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                _ => text.into(),
            };
            let (first, second) = bytes.split_at(random.below(bytes.len()));
            let expected: Vec<Vec<u8>> = lines.into_iter().map(Vec::from).collect();
            assert!(all(first.chain(second), None) == Ok(expected));
        }
    }
}
