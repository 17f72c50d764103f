//! Options as they were written: where they are in a file, and their text.

use std::collections::BTreeMap;
use std::fmt::Write;

use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

use crate::limits::{Budget, check_count, deeper};
use crate::{Result, invalid, short};

/// A level of an option counts as this many more, because it indents each line within it.
const OPTION_LEVEL: usize = 9;

/// The written options of anything that can have some.
macro_rules! written {
    ($it:expr) => {
        $it.options
            .as_ref()
            .map_or(&[][..], |it| &it.uninterpreted_option)
    };
}
pub(super) use written;

macro_rules! visit {
    ($visit:ident, $all:expr) => {
        for it in $all {
            if let Some(options) = &mut it.options
                && !$visit(&mut options.uninterpreted_option)
            {
                it.options = None;
            }
        }
    };
}

/// Returns false to remove all options of the element.
type Visit<'a> = dyn FnMut(&mut Vec<UninterpretedOption>) -> bool + 'a;

/// Calls `visit` for each list of options.
pub(super) fn each_list(
    file: &mut FileDescriptorProto,
    visit: &mut dyn FnMut(&mut Vec<UninterpretedOption>),
) {
    in_file(file, &mut |it| {
        visit(it);
        true
    });
}

pub(super) fn remove_all(file: &mut FileDescriptorProto) {
    in_file(file, &mut |_| false);
}

fn in_file(file: &mut FileDescriptorProto, visit: &mut Visit<'_>) {
    visit!(visit, [&mut *file]);
    visit!(visit, &mut file.extension);
    visit!(visit, &mut file.service);
    visit!(visit, file.service.iter_mut().flat_map(|it| &mut it.method));
    in_types(&mut file.message_type, &mut file.enum_type, visit);
}

fn in_types(
    messages: &mut [DescriptorProto],
    enums: &mut [EnumDescriptorProto],
    visit: &mut Visit<'_>,
) {
    visit!(visit, &mut *enums);
    visit!(visit, enums.iter_mut().flat_map(|it| &mut it.value));
    visit!(visit, &mut *messages);
    for message in messages {
        visit!(
            visit,
            message.field.iter_mut().chain(&mut message.extension)
        );
        visit!(visit, &mut message.oneof_decl);
        visit!(visit, &mut message.extension_range);
        in_types(&mut message.nested_type, &mut message.enum_type, visit);
    }
}

/// True for the entry of a map, whether `map<K, V>` implies it or the source spells it out.
pub(super) fn is_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|it| it.map_entry())
        || written!(message)
            .iter()
            .any(|it| name(it) == "map_entry" && it.identifier_value() != "false")
}

pub(super) fn is_message_set(message: &DescriptorProto) -> bool {
    written!(message)
        .iter()
        .any(|it| name(it) == "message_set_wire_format" && it.identifier_value() == "true")
}

/// Keeps only the options that change the meaning of a file. Returns true if there were others. Their depth is checked here,
/// because the linker has no limit for it.
pub(super) fn remove_custom(
    file: &mut FileDescriptorProto,
    has_edition: bool,
    budget: &mut Budget,
) -> Result<bool> {
    const NEEDED: [&str; 4] = [
        "allow_alias",
        "map_entry",
        "message_set_wire_format",
        "packed",
    ];
    let (mut checked, mut has_removed) = (Ok(()), false);
    each_list(file, &mut |options| {
        if checked.is_ok() {
            checked = check(options, budget);
        }
        if checked.is_ok() && has_edition && options.iter().any(|it| name(it) == "packed") {
            checked = Err(invalid(
                "editions have no option packed: use features.repeated_field_encoding",
            ));
        }
        let features = (has_edition && checked.is_ok()).then(|| feature_options(options));
        let before = options.len();
        options.retain(|it| NEEDED.contains(&&*name(it)));
        has_removed |= options.len() < before;
        options.extend(features.into_iter().flatten());
    });
    checked.map(|()| has_removed)
}

/// The features that a list of options sets, each as `features.NAME = VALUE`. Those of a single language are left out. The linker
/// checks these names and values.
fn feature_options(options: &[UninterpretedOption]) -> Vec<UninterpretedOption> {
    let part = |name_part| NamePart {
        name_part,
        is_extension: false,
    };
    let option = |(name, value)| UninterpretedOption {
        name: vec![part("features".to_owned()), part(name)],
        identifier_value: Some(value),
        ..UninterpretedOption::default()
    };
    features(options).into_iter().map(option).collect()
}

/// The names and values of those features.
pub(super) fn features(options: &[UninterpretedOption]) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for option in options {
        match &option.name[..] {
            [first, ..] if first.is_extension || first.name_part != "features" => {}
            [_] => all.extend(members(option.aggregate_value())),
            [_, name] if !name.is_extension => {
                all.push((name.name_part.clone(), option.identifier_value().to_owned()));
            }
            _ => {}
        }
    }
    all.retain(|(name, _)| !name.starts_with('['));
    all
}

fn check(options: &[UninterpretedOption], budget: &mut Budget) -> Result<()> {
    check_count("a list of options", options.len())?;
    for option in options {
        // Each part of the name is a message within a message. The decoder reads 100 of those.
        deeper(option.name.len() * OPTION_LEVEL)?;
        budget.spend(option.name.len() / 2 + option.aggregate_value().matches(' ').count() / 8)?;
        value(option, Order::Written)?;
    }
    Ok(())
}

pub(super) fn name(option: &UninterpretedOption) -> String {
    let parts = option.name.iter().map(|it| {
        if it.is_extension {
            format!("({})", it.name_part)
        } else {
            it.name_part.clone()
        }
    });
    Vec::from_iter(parts).join(".")
}

/// The order within a message.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Order {
    Written,
    /// The entries of maps are sorted. A decoded map has another order each time.
    Maps,
    /// Fields are sorted, too, and each appears once: with a list only if it has several values.
    Normal,
}

/// Sorts a list of options, and writes `(a).b = 1, (a).c = 2` as `(a) = { b: 1, c: 2 }`, as a descriptor has it.
pub(super) fn normalize(options: &mut Vec<UninterpretedOption>) {
    options.sort_by_cached_key(name);
    let member = |it: &UninterpretedOption| {
        let [_, field] = &it.name[..] else {
            return None;
        };
        let value = match (&it.aggregate_value, &it.string_value) {
            (Some(tokens), _) => format!("{{ {tokens} }}"),
            (_, Some(bytes)) => format!("\"{}\"", bytes.escape_ascii()),
            _ => value(it, Order::Written).ok()?,
        };
        (!field.is_extension).then(|| format!("{} : {value}", field.name_part))
    };
    let joined = |parts: &[UninterpretedOption]| match parts
        .iter()
        .map(member)
        .collect::<Option<Vec<_>>>()
    {
        Some(members) => vec![UninterpretedOption {
            name: parts[0].name[..1].to_vec(),
            aggregate_value: Some(members.join(" ")),
            ..UninterpretedOption::default()
        }],
        None => parts.to_vec(),
    };
    *options = options
        .chunk_by(|a, b| a.name.first() == b.name.first())
        .flat_map(joined)
        .collect();
}

/// The parser takes `inf` and `nan` for identifiers, which the linker rejects for a floating-point option. The identifier stays,
/// because it may name the constant of an enum.
pub(super) fn add_non_finite_values(options: &mut [UninterpretedOption]) {
    for option in options {
        if let Some(identifier) = &option.identifier_value {
            option.double_value = identifier.parse().ok();
        }
    }
}

/// Gives the linker a list of options as the normalized text has it.
pub(super) fn mend(options: &mut Vec<UninterpretedOption>) {
    normalize(options);
    for option in options.iter_mut().filter(|it| it.aggregate_value.is_some()) {
        if let Ok(braces) = value(option, Order::Normal) {
            option.aggregate_value = Some(braces[1..braces.len() - 1].to_owned());
        }
    }
}

/// The value, in several lines if it is a message.
pub(super) fn value(option: &UninterpretedOption, order: Order) -> Result<String> {
    if let Some(aggregate) = &option.aggregate_value {
        let mut tokens = Tokens {
            rest: aggregate,
            order,
        };
        return tokens.message("", 0);
    }
    let float = |it: f64| {
        if it.is_finite() {
            format!("{it:?}")
        } else {
            it.to_string().to_lowercase()
        }
    };
    let text = (option.identifier_value.clone())
        .or_else(|| option.string_value.as_deref().map(quoted))
        .or_else(|| option.positive_int_value.map(|it| it.to_string()))
        .or_else(|| option.negative_int_value.map(|it| it.to_string()))
        .or_else(|| option.double_value.map(float));
    text.ok_or_else(|| {
        invalid(format_args!(
            "the option {} has no value",
            short(&name(option))
        ))
    })
}

/// The names and values in the braces of an option, up to the first error.
fn members(aggregate: &str) -> Vec<(String, String)> {
    let mut tokens = Tokens {
        rest: aggregate,
        order: Order::Written,
    };
    let members = std::iter::from_fn(|| tokens.member(0).ok());
    members.map(|it| (it.0, it.1.concat())).collect()
}

pub(super) fn quoted(bytes: &[u8]) -> String {
    let mut out = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for it in chunk.valid().chars() {
            match it {
                '"' | '\\' => out.extend(['\\', it]),
                '\n' | '\r' | '\t' => out.extend(it.escape_default()),
                _ if it.is_ascii_control() => _ = write!(out, "\\{:03o}", u32::from(it)),
                _ => out.push(it),
            }
        }
        chunk
            .invalid()
            .iter()
            .for_each(|it| _ = write!(out, "\\{it:03o}"));
    }
    out + "\""
}

/// The items between two brackets, one on each line.
pub(super) fn in_lines(open: char, items: &[String], close: char) -> String {
    let lines = items
        .iter()
        .map(|it| format!("\n  {}", it.replace('\n', "\n  ")));
    format!("{open}{}\n{close}", Vec::from_iter(lines).join(","))
}

/// A message in Protobuf's text format, as the parser leaves it: its tokens with a space between them.
struct Tokens<'a> {
    rest: &'a str,
    order: Order,
}

impl<'a> Tokens<'a> {
    fn peek(&self) -> &'a str {
        let mut is_escaped = false;
        let ends_text = |it: char| {
            let ends = it == '"' && !is_escaped;
            is_escaped = it == '\\' && !is_escaped;
            ends
        };
        let len = match self.rest.strip_prefix('"') {
            Some(text) => text.find(ends_text).map(|at| at + 2),
            None => self.rest.find(' '),
        };
        &self.rest[..len.unwrap_or(self.rest.len())]
    }

    fn next(&mut self) -> &'a str {
        let token = self.peek();
        self.rest = self.rest[token.len()..].trim_start();
        token
    }

    fn takes(&mut self, token: &str) -> bool {
        self.peek() == token && self.next() == token
    }

    fn message(&mut self, end: &str, depth: usize) -> Result<String> {
        let (mut lines, mut by_name) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        while !self.takes(end) {
            let (name, values, is_list) = self.member(depth)?;
            if self.order == Order::Normal {
                by_name.entry(name).or_default().extend(values);
            } else {
                lines.push(self.line(&name, values, is_list));
            }
        }
        for (name, values) in by_name.into_iter().filter(|it| !it.1.is_empty()) {
            let is_list = values.len() > 1;
            lines.push(self.line(&name, values, is_list));
        }
        Ok(in_lines('{', &lines, '}'))
    }

    /// Returns the name, the values, and whether they were written as a list.
    fn member(&mut self, depth: usize) -> Result<(String, Vec<String>, bool)> {
        let mut name = self.word()?.to_owned();
        while name.starts_with('[') && !name.ends_with(']') {
            name.push_str(self.word()?);
        }
        self.takes(":");
        let (depth, is_list) = (deeper(depth + OPTION_LEVEL)?, self.takes("["));
        let values = if is_list {
            self.items(depth)?
        } else {
            vec![self.value(depth)?]
        };
        let _ = self.takes(",") || self.takes(";");
        Ok((name, values, is_list))
    }

    fn line(&self, name: &str, mut values: Vec<String>, is_list: bool) -> String {
        if self.order != Order::Written && values.iter().any(|it| it.starts_with("{\n  key: ")) {
            values.sort();
        }
        let value = if is_list {
            in_lines('[', &values, ']')
        } else {
            values.concat()
        };
        format!("{name}: {value}")
    }

    /// The rest of a list.
    fn items(&mut self, depth: usize) -> Result<Vec<String>> {
        let mut items = Vec::new();
        while !self.takes("]") {
            items.push(self.value(depth)?);
            self.takes(",");
        }
        Ok(items)
    }

    fn value(&mut self, depth: usize) -> Result<String> {
        match self.word()? {
            "{" => self.message("}", depth),
            "<" => self.message(">", depth),
            "-" => Ok(format!("-{}", self.word()?)),
            first if first.starts_with('"') => {
                let mut bytes = unescaped(first);
                while self.peek().starts_with('"') {
                    bytes.extend(unescaped(self.next()));
                }
                Ok(quoted(&bytes))
            }
            word => Ok(word.to_owned()),
        }
    }

    fn word(&mut self) -> Result<&'a str> {
        let word = Some(self.next()).filter(|it| !["", "}", ">", ":", ",", ";"].contains(it));
        word.ok_or_else(|| {
            invalid("the braces of an option must contain pairs of names and values")
        })
    }
}

/// The reverse of Rust's `escape_ascii`, without the quotes.
fn unescaped(token: &str) -> Vec<u8> {
    let (mut rest, mut bytes) = (
        token.get(1..token.len() - 1).unwrap_or_default().as_bytes(),
        Vec::new(),
    );
    loop {
        let (byte, len) = match rest {
            [] => return bytes,
            [b'\\', b'x', digits @ ..]
                if let Some([byte]) = digits
                    .get(..2)
                    .and_then(|it| crate::unhex(str::from_utf8(it).ok()?))
                    .as_deref() =>
            {
                (*byte, 4)
            }
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', byte, ..] => (*byte, 2),
            [byte, ..] => (*byte, 1),
        };
        bytes.push(byte);
        rest = &rest[len..];
    }
}
