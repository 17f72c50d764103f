//! Fuzz entries of the input of `ringlog produce`.

use std::io::Read;

use clap::ValueEnum;
use serde_json::Value;

use super::lines::{Encoding, Lines};
use super::{Kept, json};
use crate::base::fuzz::{Parser, texts};

pub const INPUTS: &[Parser] = &[
    Parser {
        entry: |bytes| match bytes {
            [encoding, cut, input @ ..] => fuzz_lines(*encoding, *cut, input),
            _ => false,
        },
        seeds: || {
            let inputs: [&[u8]; 6] = [
                b"\0\x04\xef\xbb\xbfone\r\n\r\ntw\xc3\xb6\n\x1a",
                b"\0\x03\xff\xfea\0\r\0\n\0=\xd8\0\xde\n\0",
                b"\0\x02a\rb\r",
                b"\x03\x01\0a\0\n\0b",
                b"\x04\x02Gr\xfc\xdfe \x80\n",
                b"\x05\x01\0\xff\r\n\x1a",
            ];
            inputs.map(Vec::from).into()
        },
    },
    Parser {
        entry: |bytes| fuzz_json(bytes).is_some(),
        seeds: || {
            texts(&[
                r#"{"key":"k\u00e9","value":{"b":1.10,"a":[]},"headers":[["h",null],["i"]]}"#,
                r#"{"value":{"base64":"AP8="},"partition":2,"time":"2026-02-28T18:00:05.123Z"}"#,
                r#"{"Key":1,"value":null,"value":"v","headers":{"a":2},"offset":7}"#,
            ])
        },
    },
];

/// A pipe delivers an input in any pieces. With a known encoding, that changes no line.
fn fuzz_lines(encoding: u8, cut: u8, input: &[u8]) -> bool {
    let known = Encoding::value_variants();
    let encoding = (usize::from(encoding) % (known.len() + 1)).checked_sub(1);
    let encoding = encoding.map(|index| known[index]);
    let (first, second) = input.split_at(usize::from(cut).min(input.len()));
    let in_pieces = all_lines(first.chain(second), encoding);
    let Some(lines) = all_lines(input, encoding) else {
        return false;
    };
    if encoding == Some(Encoding::Bytes) {
        let whole = input.strip_suffix(b"\n").unwrap_or(input);
        assert_eq!(lines.join(&b'\n'), whole);
    } else {
        assert!(lines.iter().all(|line| str::from_utf8(line).is_ok()));
    }
    if encoding.is_some() {
        assert_eq!(in_pieces, Some(lines));
    }
    true
}

fn all_lines(source: impl Read, encoding: Option<Encoding>) -> Option<Vec<Vec<u8>>> {
    let mut lines = Lines::new(source, encoding);
    let all: Result<_, _> = std::iter::from_fn(|| lines.next().transpose()).collect();
    all.ok()
}

/// A value is the text of a string, decoded base64, or a part of the line. Each other field is used or named.
fn fuzz_json(text: &[u8]) -> Option<()> {
    let parsed = json::parse(text, &[Kept::Partition, Kept::Time], 1, &[None, None]).ok()?;
    // Numbers may be too large for a `Value`, and nesting too deep.
    let Ok(Value::Object(fields)) = serde_json::from_slice(text) else {
        return Some(());
    };
    for (name, read) in [("key", &parsed.line.key), ("value", &parsed.line.value)] {
        match fields.get(name) {
            None | Some(Value::Null) => assert_eq!(*read, None),
            Some(Value::String(it)) => assert_eq!(read.as_deref(), Some(it.as_bytes())),
            Some(Value::Object(it)) if it.contains_key("base64") => assert!(read.is_some()),
            Some(_) => {
                let read = read.as_deref().expect("only null is no value");
                assert!(text.windows(read.len()).any(|part| part == read));
            }
        }
    }
    for (name, value) in &fields {
        let is_used = match name.as_str() {
            "key" | "value" => true,
            "headers" => value.is_null() || value.is_array() || value.is_object(),
            "partition" => value.is_null() || parsed.line.partition.is_some(),
            "time" => value.is_null() || parsed.line.time_ms.is_some(),
            _ => parsed.unused.contains(&name.as_str()),
        };
        assert!(is_used || parsed.left_out.iter().any(|it| it.0 == *name));
    }
    Some(())
}

#[test]
fn changed_inputs_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(INPUTS, 5000);
}
