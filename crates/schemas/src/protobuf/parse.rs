//! Parses source. `protox-parse` knows only proto2 and proto3, so other statements are first rewritten into forms that it accepts.
//!
//! | Statement | Rewritten as | Accepted |
//! | --- | --- | --- |
//! | `edition`, `import option`, `export`, `local`, `reserved name` | proto2; the [`Edition`] keeps the difference | in editions |
//! | a field without a label | `optional` | in editions, and in stored proto2 |
//! | `extensions 5 [...]` | `extensions 5 to 5 [...]` | always |
//! | `(option) = [1, 2]`, which Confluent's Java libraries print | one assignment for each value | always |
//! | a floating-point default that is too large for an integer | the same with `.0` | always |
//! | `(option) = -inf` and `-nan` | `-1e999` and `nan` | always |
//! | a range that ends with a message set's highest number | `max` | in stored schemas |
//! | `reserved 2, "name"` | separate statements for numbers and names | in stored schemas |
//! | a label in a oneof | no label, or proto3's `optional` without the oneof | in stored schemas |
//! | an import such as `../a.proto` | a placeholder, which is replaced after parsing | in stored schemas |

use std::fmt::Display;
use std::ops::Range;

use prost_reflect::prost_types::FileDescriptorProto;

use super::edition::{Edition, Visibility};
use super::indexes;
use super::tokens::{Token, tokens};
use crate::json::position;
use crate::limits::{NESTING_MAX, SCHEMA_BYTES_MAX};
use crate::{Error, Origin, Result, invalid};

/// The number of the field `syntax` in a file's descriptor.
const SYNTAX: i32 = 12;

/// The meaning of `max` in a message with the option `message_set_wire_format`.
pub(super) const MESSAGE_SET_NUMBER_MAX: i32 = i32::MAX - 1;

/// A file whose names and options are still as they were written.
#[derive(Clone)]
pub(super) struct ParsedFile {
    /// It has the syntax proto2 if the file has an edition.
    pub file: FileDescriptorProto,
    pub edition: Option<Edition>,
}

impl ParsedFile {
    pub(super) fn is_option_import(&self, name: &str) -> bool {
        let edition = self.edition.as_ref();
        edition.is_some_and(|it| it.option_imports.contains(name))
    }
}

pub(super) fn file(name: &str, source: &str, origin: Origin) -> Result<ParsedFile> {
    let mut rewriter = Rewriter {
        source,
        is_lenient: origin == Origin::Stored,
        ..Rewriter::default()
    };
    rewriter.scan()?;
    let text = rewriter.rewritten();
    let mut file = protox_parse::parse(name, &text).map_err(|why| match why.span() {
        Some(span) if is_invalid_import(&why, &text[text.floor_char_boundary(span.start)..]) => {
            let why = "an import needs a relative path, without . or .. as a part";
            rewriter.error_at(rewriter.original_offset(span.start), why)
        }
        Some(span) => rewriter.error_at(rewriter.original_offset(span.start), why),
        None => invalid(why),
    })?;
    let places = file.source_code_info.take().unwrap_or_default().location;
    if places.iter().any(|it| it.path == [SYNTAX]) {
        file.syntax.get_or_insert_with(|| "proto2".to_owned());
    }
    for (path, import) in file.dependency.iter_mut().zip(&rewriter.imports) {
        if let Some(original) = import.replaced_path {
            original.clone_into(path);
        }
        if let Some(edition) = rewriter.edition.as_mut().filter(|_| import.is_option) {
            edition.option_imports.insert(path.clone());
        }
    }
    indexes::arrange(&mut file);
    Ok(ParsedFile {
        file,
        edition: rewriter.edition,
    })
}

/// The parser reports an invalid import with the message for an invalid group name, and keeps the kind of its errors private.
/// `rest` is the source from the position of the error.
fn is_invalid_import(error: &protox_parse::ParseError, rest: &str) -> bool {
    error.to_string() == "invalid group name" && rest.starts_with(['"', '\''])
}

#[derive(Default)]
struct Rewriter<'a> {
    source: &'a str,
    is_lenient: bool,
    is_proto3: bool,
    edition: Option<Edition>,
    imports: Vec<ImportStatement<'a>>,
    blocks: Vec<Block<'a>>,
    /// Spans of the source that do not overlap, with their replacements.
    edits: Vec<(Range<usize>, String)>,
    /// The size of the names that lists of option values have repeated.
    repeated_bytes: usize,
}

struct ImportStatement<'a> {
    is_option: bool,
    replaced_path: Option<&'a str>,
}

enum Block<'a> {
    Message(&'a str),
    Enum,
    Extend,
    Oneof(Oneof<'a>),
    Other,
}

struct Oneof<'a> {
    name: &'a str,
    /// From the keyword to the opening brace.
    head: Range<usize>,
    statements: usize,
    labels: Vec<Token<'a>>,
}

impl<'a> Rewriter<'a> {
    fn scan(&mut self) -> Result<()> {
        let (mut statement, mut depth) = (Vec::<Token<'a>>::new(), 0usize);
        for token in tokens(self.source) {
            // The parser rejects this depth.
            if self.blocks.len() > NESTING_MAX {
                break;
            }
            let follows_equals = statement.last().is_some_and(|it| it.text == "=");
            match token.text {
                "[" => depth += 1,
                "{" if depth > 0 || follows_equals => depth += 1,
                "]" | "}" if depth > 0 => depth -= 1,
                ";" | "{" | "}" if depth == 0 => {
                    self.statement(&statement, token)?;
                    statement.clear();
                    continue;
                }
                _ => {}
            }
            statement.push(token);
        }
        self.edits.sort_by_key(|it| (it.0.start, it.0.end));
        Ok(())
    }

    fn statement(&mut self, tokens: &[Token<'a>], end: Token<'a>) -> Result<()> {
        if end.text == "}" {
            if let Some(Block::Oneof(oneof)) = self.blocks.pop() {
                self.close_oneof(oneof, end);
            }
            return Ok(());
        }
        if let Some(Block::Oneof(oneof)) = self.blocks.last_mut() {
            oneof.statements += usize::from(!tokens.is_empty());
        }
        let words = Vec::from_iter(tokens.iter().take(4).map(|it| it.text));
        if end.text == "{" {
            let block = self.open_block(tokens, &words, end)?;
            self.blocks.push(block);
            return Ok(());
        }
        match (self.blocks.last(), &words[..]) {
            (_, []) => return Ok(()),
            (_, ["option", ..]) => return self.expand_lists(&tokens[1..], "; option"),
            (None, ["syntax", "=", _]) => self.is_proto3 = tokens[2].unquoted() == Some("proto3"),
            (None, ["edition", "=", _]) => self.edition(tokens)?,
            (None, ["import", _, ..]) => self.import(tokens)?,
            (Some(Block::Message(_) | Block::Enum), ["reserved", ..]) => self.reserved(tokens),
            (Some(Block::Message(_)), ["extensions", ..]) => self.extensions(tokens),
            (Some(Block::Message(_)), ["map", "<", ..]) => {}
            _ => self.label(tokens[0])?,
        }
        self.large_numbers(tokens);
        match tokens.iter().position(|it| it.text == "[") {
            Some(at) => self.expand_lists(&tokens[at + 1..], ","),
            None => Ok(()),
        }
    }

    fn open_block(
        &mut self,
        tokens: &[Token<'a>],
        words: &[&'a str],
        brace: Token<'a>,
    ) -> Result<Block<'a>> {
        Ok(match *words {
            [keyword, "message" | "enum", name]
                if let Some(visibility) = Visibility::by_keyword(keyword) =>
            {
                let messages = self.blocks.iter().filter_map(|it| match it {
                    Block::Message(name) => Some(*name),
                    _ => None,
                });
                let path = Vec::from_iter(messages.chain([name])).join(".");
                let edition = self.remove_keyword_of_2024(tokens[0])?;
                edition.visibility.insert(path, visibility);
                self.open_block(&tokens[1..], &words[1..], brace)?
            }
            ["message", name] => Block::Message(name),
            ["enum", _] => Block::Enum,
            ["extend", ..] => Block::Extend,
            ["oneof", name] => Block::Oneof(Oneof {
                name,
                head: tokens[0].span().start..brace.span().end,
                statements: 0,
                labels: Vec::new(),
            }),
            ["group", name, "=", ..] | [_, "group", name, "="] => {
                if self.edition.is_some() {
                    let why = "editions have no groups: use a message field with features.message_encoding = DELIMITED";
                    return Err(self.error_at(tokens[0].span().start, why));
                }
                self.label(tokens[0])?;
                Block::Message(name)
            }
            _ => Block::Other,
        })
    }

    fn edition(&mut self, tokens: &[Token<'a>]) -> Result<()> {
        let (start, value) = (tokens[0].span().start, tokens[2]);
        let edition = Edition::by_name(value.unquoted().unwrap_or("without quotes"));
        self.edition = Some(edition.map_err(|why| self.error_at(value.span().start, why))?);
        self.replace(start..value.span().end, "syntax = 'proto2'");
        Ok(())
    }

    fn remove_keyword_of_2024(&mut self, keyword: Token<'a>) -> Result<&mut Edition> {
        self.replace(keyword.span(), "");
        let (source, start) = (self.source, keyword.span().start);
        let edition = self.edition.as_mut().filter(|it| it.is_2024_or_later());
        edition.ok_or_else(|| {
            let place = position(source, start);
            invalid(format_args!(
                "{place}: the keyword {} needs edition 2024 here",
                keyword.text
            ))
        })
    }

    fn import(&mut self, tokens: &[Token<'a>]) -> Result<()> {
        let (is_option, path) = (tokens[1].text == "option", tokens[tokens.len() - 1]);
        if is_option {
            self.remove_keyword_of_2024(tokens[1])?;
        }
        let is_unusual = |path: &&str| {
            !path.contains('\\') && path.split('/').any(|it| ["", ".", ".."].contains(&it))
        };
        let replaced_path = path
            .unquoted()
            .filter(|it| self.is_lenient && is_unusual(it));
        if replaced_path.is_some() {
            self.replace(path.span(), "'placeholder'");
        }
        self.imports.push(ImportStatement {
            is_option,
            replaced_path,
        });
        Ok(())
    }

    fn reserved(&mut self, tokens: &[Token<'a>]) {
        let is_name = |it: &Token<'_>| {
            it.text
                .starts_with(|it: char| it.is_alphabetic() || it == '_')
        };
        if self.edition.is_some() && tokens.get(1).is_some_and(is_name) {
            for name in tokens[1..].iter().filter(|it| is_name(it)) {
                self.replace(name.span(), format_args!("'{}'", name.text));
            }
        }
        for neighbors in tokens.windows(3) {
            if let [before, comma, after] = neighbors
                && self.is_lenient
                && comma.text == ","
                && before.unquoted().is_some() != after.unquoted().is_some()
            {
                self.replace(comma.span(), "; reserved ");
            }
        }
    }

    fn extensions(&mut self, tokens: &[Token<'a>]) {
        let bracket = tokens.iter().position(|it| it.text == "[");
        if let Some([.., before, number]) = bracket.map(|at| &tokens[..at])
            && before.text != "to"
        {
            self.replace(number.span(), format_args!("{0} to {0}", number.text));
        }
    }

    /// The printer writes the default `7e22` as an integer, and has stored `max` of a message set as a number.
    fn large_numbers(&mut self, tokens: &[Token<'a>]) {
        let words = Vec::from_iter(tokens.iter().map(|it| it.text));
        let is_float = words
            .iter()
            .take(2)
            .any(|it| ["float", "double"].contains(it));
        for (at, word) in words.iter().enumerate() {
            match words[..at] {
                [.., "default", "="] | [.., "default", "=", "-"]
                    if is_float
                        && word.parse::<i64>().is_err()
                        && word.bytes().all(|it| it.is_ascii_digit())
                        && words.get(at + 1) != Some(&".") =>
                {
                    self.replace(tokens[at].span(), format_args!("{word}.0"));
                }
                ["extensions" | "reserved", .., "to"]
                    if self.is_lenient
                        && matches!(self.blocks.last(), Some(Block::Message(_)))
                        && word.parse() == Ok(MESSAGE_SET_NUMBER_MAX) =>
                {
                    self.replace(tokens[at].span(), "max");
                }
                _ => {}
            }
        }
    }

    /// `first` is the first token of a field.
    fn label(&mut self, first: Token<'a>) -> Result<()> {
        let has_label = ["optional", "required", "repeated"].contains(&first.text);
        let (start, has_edition) = (first.span().start, self.edition.is_some());
        let why = match (self.blocks.last_mut(), first.text) {
            (Some(Block::Oneof(oneof)), "optional" | "required") if self.is_lenient => {
                oneof.labels.push(first);
                return Ok(());
            }
            (Some(Block::Message(_) | Block::Extend), _) if !has_label => {
                if has_edition || self.is_lenient && !self.is_proto3 {
                    self.replace(start..start, "optional ");
                }
                return Ok(());
            }
            (Some(Block::Message(_) | Block::Extend), "optional")
                if has_edition && !self.is_lenient =>
            {
                "editions have no label optional: remove it, because fields have explicit presence by default"
            }
            (Some(Block::Message(_) | Block::Extend), "required") if has_edition => {
                "editions have no label required: use features.field_presence = LEGACY_REQUIRED"
            }
            _ => return Ok(()),
        };
        Err(self.error_at(start, why))
    }

    /// A descriptor represents proto3's `optional` as a oneof named `_FIELD`, and some registries have printed both.
    fn close_oneof(&mut self, oneof: Oneof<'a>, brace: Token<'a>) {
        let is_synthetic = self.is_proto3
            && oneof.name.starts_with('_')
            && oneof.statements == 1
            && matches!(oneof.labels[..], [label] if label.text == "optional");
        if is_synthetic {
            self.replace(oneof.head, "");
            self.replace(brace.span(), "");
        } else {
            for label in oneof.labels {
                self.replace(label.span(), "");
            }
        }
    }

    /// `tokens` are assignments of options with commas between them. `separator` begins another assignment.
    fn expand_lists(&mut self, tokens: &[Token<'a>], separator: &str) -> Result<()> {
        let (mut name_from, mut depth, mut list_name) = (0, 0usize, None);
        for (at, token) in tokens.iter().enumerate() {
            match (token.text, depth, &list_name) {
                ("[", 0, _)
                    if let [name @ .., equals] = &tokens[name_from..at]
                        && equals.text == "=" =>
                {
                    list_name = Some(String::from_iter(name.iter().map(|it| it.text)));
                    self.replace(token.span(), " ");
                }
                (",", 1, Some(name)) => {
                    self.repeated_bytes += name.len();
                    if self.repeated_bytes > SCHEMA_BYTES_MAX {
                        return Err(Error::TooLarge(format!(
                            "the formatted schema has more than {SCHEMA_BYTES_MAX} bytes"
                        )));
                    }
                    self.replace(token.span(), format_args!("{separator} {name} = "));
                }
                ("]", 1, Some(_)) => {
                    list_name = None;
                    self.replace(token.span(), " ");
                }
                // The parser accepts a negative identifier only as a default.
                ("inf" | "nan", 0, _) | ("inf" | "nan", 1, Some(_))
                    if let [name, .., sign] = &tokens[name_from..at]
                        && name.text != "default"
                        && sign.text == "-" =>
                {
                    match token.text {
                        "inf" => self.replace(token.span(), "1e999"),
                        _ => self.replace(sign.span(), " "),
                    }
                }
                (",", 0, _) => name_from = at + 1,
                _ => {}
            }
            match token.text {
                "[" | "{" => depth += 1,
                "]" | "}" => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        Ok(())
    }

    fn replace(&mut self, span: Range<usize>, text: impl Display) {
        self.edits.push((span, text.to_string()));
    }

    fn rewritten(&self) -> String {
        let (mut text, mut copied) = (String::with_capacity(self.source.len()), 0);
        for (span, replacement) in &self.edits {
            // Edits can overlap only in source that the parser rejects.
            text.push_str(self.source.get(copied..span.start).unwrap_or_default());
            text.push_str(replacement);
            copied = copied.max(span.end);
        }
        text + &self.source[copied..]
    }

    /// Converts an offset in the rewritten text to an offset in the source.
    fn original_offset(&self, offset: usize) -> usize {
        let (mut rest, mut copied) = (offset, 0);
        for (span, replacement) in &self.edits {
            let unchanged = span.start.saturating_sub(copied);
            if rest < unchanged + replacement.len() {
                return copied + rest.min(unchanged);
            }
            rest -= unchanged + replacement.len();
            copied = span.end;
        }
        copied + rest
    }

    fn error_at(&self, offset: usize, why: impl Display) -> Error {
        let offset = self.source.floor_char_boundary(offset);
        invalid(format_args!("{}: {why}", position(self.source, offset)))
    }
}
