//! JSON that keeps the order of its keys and the text of its numbers, because a schema's identity depends on both. serde_json
//! does that only with features that would change its output in the whole program. Avro's schemas may also have comments.

use std::fmt::{self, Write};

use indexmap::IndexMap;

use crate::limits::{NUMBER_BYTES_MAX, VALUE_BYTES_MAX, beyond_memory, deeper};
use crate::{Error, Result, invalid};

/// A repeated key keeps its first place and its last value, as in Java.
pub type Object = IndexMap<String, Json>;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Json {
    Null,
    Bool(bool),
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Box<Object>),
}

/// The memory for a key, without its text.
const KEY_BYTES: usize = 80;

/// How to print.
#[derive(Clone, Copy)]
pub(crate) struct Form {
    pub is_sorted: bool,
    pub number: fn(&str, &mut String),
}

impl Form {
    pub(crate) const AS_GIVEN: Form = Form {
        is_sorted: false,
        number: |text, out| out.push_str(text),
    };
}

impl Json {
    /// Refuses a value that needs more than [`VALUE_BYTES_MAX`]. A tree can take 50 times the memory of its text.
    pub fn parse(text: &str) -> Result<Json> {
        Parser::new(text, false).document()
    }

    /// The same for one line of a longer input, whose number only the caller knows. An error in it names only the column.
    #[doc(hidden)]
    pub fn parse_line(text: &str) -> Result<Json> {
        let mut parser = Parser::new(text, false);
        parser.names_first_line = false;
        parser.document()
    }

    pub(crate) fn parse_with_comments(text: &str) -> Result<Json> {
        Parser::new(text, true).document()
    }

    /// About the bytes of memory that it takes.
    pub(crate) fn weight(&self) -> usize {
        self.own_weight()
            + match self {
                Json::Array(items) => items.iter().map(Json::weight).sum(),
                Json::Object(object) => weight_of_members(object),
                _ => 0,
            }
    }

    /// Its place in its parent, and its smallest allocations.
    fn own_weight(&self) -> usize {
        size_of::<Json>()
            + match self {
                Json::Null | Json::Bool(_) => 0,
                Json::Number(text) | Json::String(text) => 32 + text.len(),
                Json::Array(_) => 128,
                Json::Object(_) => 320,
            }
    }

    pub fn get(&self, key: &str) -> Option<&Json> {
        self.as_object()?.get(key)
    }

    pub fn as_str(&self) -> Option<&str> {
        match self {
            Json::String(text) => Some(text),
            _ => None,
        }
    }

    pub fn as_array(&self) -> Option<&[Json]> {
        match self {
            Json::Array(items) => Some(items),
            _ => None,
        }
    }

    pub fn as_object(&self) -> Option<&Object> {
        match self {
            Json::Object(object) => Some(object),
            _ => None,
        }
    }

    /// A number that has this type without rounding. Floats take any number.
    pub fn number<N: std::str::FromStr>(&self) -> Option<N> {
        match self {
            Json::Number(text) => text.parse().ok(),
            _ => None,
        }
    }

    /// The value in a few words, for a message.
    pub(crate) fn brief(&self) -> String {
        match self {
            Json::Array(_) => "an array".to_owned(),
            Json::Object(_) => "an object".to_owned(),
            Json::String(text) => Json::String(crate::short(text).to_owned()).to_string(),
            other => other.to_string(),
        }
    }

    pub(crate) fn write(&self, form: Form, out: &mut String) {
        match self {
            Json::Null => out.push_str("null"),
            Json::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Json::Number(text) => (form.number)(text, out),
            Json::String(text) => write_string(text, out),
            Json::Array(items) => {
                out.push('[');
                for item in items {
                    write_comma(out);
                    item.write(form, out);
                }
                out.push(']');
            }
            Json::Object(object) => {
                out.push('{');
                write_members(object, form, out);
                out.push('}');
            }
        }
    }

    /// Indented text. Arrays and objects without others inside stay on one line while they are short.
    pub fn in_lines(&self) -> String {
        let mut out = String::new();
        self.write_lines(0, &mut out);
        out + "\n"
    }

    fn write_lines(&self, depth: usize, out: &mut String) {
        const LINE_BYTES: usize = 80;
        // Deeper levels would multiply the size of the text.
        const INDENTS_MAX: usize = 24;
        let (ends, items): ([char; 2], Vec<(Option<&String>, &Json)>) = match self {
            Json::Array(items) => (['[', ']'], items.iter().map(|it| (None, it)).collect()),
            Json::Object(object) => (
                ['{', '}'],
                object.iter().map(|it| (Some(it.0), it.1)).collect(),
            ),
            other => return other.write(Form::AS_GIVEN, out),
        };
        let is_flat = items
            .iter()
            .all(|it| !matches!(it.1, Json::Array(_) | Json::Object(_)));
        let is_short = is_flat && self.to_string().len() <= LINE_BYTES;
        let line = |depth: usize| {
            if is_short {
                String::new()
            } else {
                format!("\n{}", "  ".repeat(depth.min(INDENTS_MAX)))
            }
        };
        out.push(ends[0]);
        for (at, (key, value)) in items.into_iter().enumerate() {
            if at > 0 {
                out.push_str(if is_short { ", " } else { "," });
            }
            out.push_str(&line(depth + 1));
            if let Some(key) = key {
                write_string(key, out);
                out.push_str(": ");
            }
            value.write_lines(depth + 1, out);
        }
        out.push_str(&line(depth));
        out.push(ends[1]);
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = String::new();
        self.write(Form::AS_GIVEN, &mut out);
        f.write_str(&out)
    }
}

pub(crate) fn weight_of_members(object: &Object) -> usize {
    let weights = object
        .iter()
        .map(|(key, it)| KEY_BYTES + key.len() + it.weight());
    weights.sum()
}

/// The same JSON without spaces. It builds no tree, so it needs no more memory than the text.
pub(crate) fn compact(text: &str) -> Result<String> {
    let (mut parser, mut out) = (Parser::new(text, false), String::new());
    parser.copy(0, &mut out)?;
    parser.end().map(|()| out)
}

pub(crate) fn write_members(object: &Object, form: Form, out: &mut String) {
    let mut members = Vec::from_iter(object);
    if form.is_sorted {
        // Java compares the units of UTF-16.
        members.sort_by(|a, b| a.0.encode_utf16().cmp(b.0.encode_utf16()));
    }
    for (key, value) in members {
        write_key(key, out);
        value.write(form, out);
    }
}

/// Begins a member of an object.
pub(crate) fn write_key(key: &str, out: &mut String) {
    write_comma(out);
    write_string(key, out);
    out.push(':');
}

/// Begins an item of an array.
pub(crate) fn write_comma(out: &mut String) {
    if !out.ends_with(['[', '{']) {
        out.push(',');
    }
}

/// Escapes as Java's Jackson does.
#[inline]
pub fn write_string(text: &str, out: &mut String) {
    out.push('"');
    let mut written = 0;
    for (at, byte) in text.bytes().enumerate() {
        if !matches!(byte, b'"' | b'\\' | ..b' ') {
            continue;
        }
        out.push_str(&text[written..at]);
        match byte {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            8 => out.push_str("\\b"),
            12 => out.push_str("\\f"),
            control => _ = write!(out, "\\u{control:04X}"),
        }
        written = at + 1;
    }
    out.push_str(&text[written..]);
    out.push('"');
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    has_comments: bool,
    names_first_line: bool,
    /// Of the values so far.
    weight: usize,
}

impl Parser<'_> {
    fn new(text: &str, has_comments: bool) -> Parser<'_> {
        Parser {
            text,
            at: 0,
            has_comments,
            names_first_line: true,
            weight: 0,
        }
    }

    fn document(mut self) -> Result<Json> {
        let value = self.value(0)?;
        self.end().map(|()| value)
    }

    fn end(&mut self) -> Result<()> {
        match self.peek() {
            None => Ok(()),
            Some(_) => Err(self.expected("the end")),
        }
    }

    fn value(&mut self, depth: usize) -> Result<Json> {
        let value = if self.takes(b'{') {
            let (mut object, depth) = (Object::new(), deeper(depth)?);
            while self.continues(b'}', object.is_empty())? {
                let key = self.key()?;
                self.weight += KEY_BYTES + key.len();
                object.insert(key, self.value(depth)?);
            }
            Json::Object(Box::new(object))
        } else if self.takes(b'[') {
            let (mut items, depth) = (Vec::new(), deeper(depth)?);
            while self.continues(b']', items.is_empty())? {
                items.push(self.value(depth)?);
            }
            Json::Array(items)
        } else {
            self.scalar()?
        };
        self.weight += value.own_weight();
        if self.weight > VALUE_BYTES_MAX {
            return Err(beyond_memory());
        }
        Ok(value)
    }

    fn copy(&mut self, depth: usize, out: &mut String) -> Result<()> {
        let (begin, end) = match self.peek() {
            Some(b'{') => ('{', b'}'),
            Some(b'[') => ('[', b']'),
            _ => return self.scalar().map(|it| it.write(Form::AS_GIVEN, out)),
        };
        let (depth, mut is_first) = (deeper(depth)?, true);
        self.at += 1;
        out.push(begin);
        while self.continues(end, std::mem::take(&mut is_first))? {
            match begin {
                '{' => write_key(&self.key()?, out),
                _ => write_comma(out),
            }
            self.copy(depth, out)?;
        }
        out.push(end.into());
        Ok(())
    }

    fn key(&mut self) -> Result<String> {
        let key = self.string()?;
        if !self.takes(b':') {
            return Err(self.expected("a colon"));
        }
        Ok(key)
    }

    fn scalar(&mut self) -> Result<Json> {
        match self.peek() {
            Some(b'"') => self.string().map(Json::String),
            _ => self.word(),
        }
    }

    /// True if another item follows before `end`.
    fn continues(&mut self, end: u8, is_first: bool) -> Result<bool> {
        if self.takes(end) {
            return Ok(false);
        }
        if is_first || self.takes(b',') {
            return Ok(true);
        }
        Err(self.expected(&format!("a comma or {}", char::from(end))))
    }

    fn word(&mut self) -> Result<Json> {
        let rest = &self.text[self.at..];
        let is_part = |it: &u8| it.is_ascii_alphanumeric() || b"+-.".contains(it);
        let word = &rest[..rest.bytes().take_while(is_part).count()];
        let value = match word {
            "null" => Json::Null,
            "true" => Json::Bool(true),
            "false" => Json::Bool(false),
            _ if !is_number(word) => return Err(self.expected("a value")),
            _ if word.len() > NUMBER_BYTES_MAX => {
                return Err(Error::TooLarge(format!(
                    "a number has more than {NUMBER_BYTES_MAX} digits"
                )));
            }
            _ => Json::Number(word.to_owned()),
        };
        self.at += word.len();
        Ok(value)
    }

    fn string(&mut self) -> Result<String> {
        if self.peek() != Some(b'"') {
            return Err(self.expected("a name in double quotes"));
        }
        let (bytes, mut end, mut has_escapes) = (self.text.as_bytes(), self.at + 1, false);
        loop {
            match bytes.get(end) {
                Some(b'"') => break,
                Some(b'\\') => (end, has_escapes) = (end + 2, true),
                Some(b' '..) => end += 1,
                _ => return Err(self.expected("a string that ends on the same line")),
            }
        }
        let text = if has_escapes {
            let unescaped = serde_json::from_str(&self.text[self.at..=end]);
            unescaped.map_err(|_| self.expected("a string with valid escapes"))?
        } else {
            self.text[self.at + 1..end].to_owned()
        };
        self.at = end + 1;
        Ok(text)
    }

    fn takes(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    /// The next byte after spaces and comments.
    fn peek(&mut self) -> Option<u8> {
        loop {
            let rest = &self.text.as_bytes()[self.at..];
            self.at += match rest {
                [b' ' | b'\n' | b'\r' | b'\t', ..] => 1,
                [b'/', b'/', ..] if self.has_comments => self.text[self.at..]
                    .find(['\n', '\r'])
                    .unwrap_or(rest.len()),
                [b'/', b'*', ..] if self.has_comments => {
                    match self.text[self.at + 2..].find("*/") {
                        Some(len) => len + 4,
                        None => return Some(b'/'),
                    }
                }
                _ => return rest.first().copied(),
            };
        }
    }

    fn expected(&self, what: &str) -> Error {
        let found = match self.text[self.at..].chars().next() {
            Some(next) => format!("{next:?}"),
            None => "the end".to_owned(),
        };
        let place = match line_and_column(self.text, self.at) {
            (1, column) if !self.names_first_line => format!("column {column}"),
            _ => position(self.text, self.at),
        };
        invalid(format_args!(
            "not JSON: {place} has {found} instead of {what}"
        ))
    }
}

/// The line and the column of a byte, in words.
pub(crate) fn position(text: &str, at: usize) -> String {
    let (line, column) = line_and_column(text, at);
    format!("line {line}, column {column}")
}

fn line_and_column(text: &str, at: usize) -> (usize, usize) {
    let before = &text[..text.floor_char_boundary(at)];
    let column = before.chars().rev().take_while(|it| *it != '\n').count() + 1;
    (before.matches('\n').count() + 1, column)
}

/// The message of an error without its line and column. `serde_json` offers the message only together with them.
#[doc(hidden)]
pub fn without_position(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let suffix = format!(" at line {} column {}", error.line(), error.column());
    message.strip_suffix(&suffix).unwrap_or(&message).to_owned()
}

fn is_number(word: &str) -> bool {
    let are_digits = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
    let word = word.strip_prefix('-').unwrap_or(word);
    let (digits, exponent) = word.split_once(['e', 'E']).unwrap_or((word, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let exponent = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
    [whole, fraction, exponent].into_iter().all(are_digits)
        && (whole == "0" || !whole.starts_with('0'))
}

/// A number, taken apart without rounding: `digits` times ten to the power of `exponent`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Decimal {
    pub is_negative: bool,
    /// Without leading zeros, so zero has none.
    pub digits: String,
    pub exponent: i64,
}

impl Decimal {
    pub(crate) fn parse(text: &str) -> Option<Decimal> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (digits, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let digits = format!("{whole}{fraction}")
            .trim_start_matches('0')
            .to_owned();
        let exponent = i64::from(exponent.parse::<i32>().ok()?) - fraction.len() as i64;
        let is_negative = text.starts_with('-') && !digits.is_empty();
        (is_number(text) && text.len() <= NUMBER_BYTES_MAX).then_some(Decimal {
            is_negative,
            digits,
            exponent,
        })
    }

    /// The same number without zeros at the end of its digits. Equal numbers are then equal values.
    pub(crate) fn reduced(mut self) -> Decimal {
        let len = self.digits.trim_end_matches('0').len();
        self.exponent = if len == 0 {
            0
        } else {
            self.exponent + (self.digits.len() - len) as i64
        };
        self.digits.truncate(len);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_and_numbers_stay() {
        let text = "{\"b\":1.50,\"a\":[12345678901234567890123,\"\\u001F\\n\u{7f}é\"],\"c\":{}}";
        assert_eq!(Json::parse(text).unwrap().to_string(), text);
        let commented =
            Json::parse_with_comments("/* a */ {\"a\": 1, // b\n \"b\": 2, \"a\": 3}").unwrap();
        assert_eq!(commented.to_string(), r#"{"a":3,"b":2}"#);
        let lines = Json::parse(r#"{"a":[1,2],"b":[{"c":null}]}"#)
            .unwrap()
            .in_lines();
        assert_eq!(
            lines,
            "{\n  \"a\": [1, 2],\n  \"b\": [\n    {\"c\": null}\n  ]\n}\n"
        );
    }

    #[test]
    fn faults_have_their_place() {
        for (text, expected) in [
            (
                "{\"a\": 1,\n}",
                "line 2, column 1 has '}' instead of a name in double quotes",
            ),
            (
                "{“a”: 1}",
                "line 1, column 2 has '“' instead of a name in double quotes",
            ),
            ("[1 2]", "has '2' instead of a comma or ]"),
            ("[01]", "instead of a value"),
            ("\"a\\", "instead of a string that ends on the same line"),
            ("1 // c", "instead of the end"),
            (&"[".repeat(100_000), "nested more than 200 levels"),
        ] {
            let error = Json::parse(text).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
            assert_eq!(compact(text).unwrap_err().to_string(), error);
        }
    }

    #[test]
    fn only_a_tree_is_bounded_by_its_memory() {
        let text = format!("[{}0]", "[{}],".repeat(150_000));
        assert_eq!(Json::parse(&text).err(), Some(beyond_memory()));
        assert!(compact(&text) == Ok(text));
        let spaced = "{ \"a[\": [1.0, \"\\u00e9{\", {}],\n \"b\": null }";
        assert_eq!(compact(spaced).unwrap(), r#"{"a[":[1.0,"é{",{}],"b":null}"#);
    }

    #[test]
    fn positions_can_be_left_out() {
        let error = serde_json::from_str::<bool>("true x").unwrap_err();
        assert_eq!(without_position(&error), "trailing characters");
        for (text, expected) in [
            ("1 x", "not JSON: column 3 has"),
            ("1\nx", "not JSON: line 2, column 1 has"),
        ] {
            let message = Json::parse_line(text).unwrap_err().to_string();
            assert!(message.starts_with(expected), "{message}");
        }
    }
}
