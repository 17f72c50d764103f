//! Splits source into tokens. It accepts any text, because the parser reports the errors.

use std::ops::Range;

#[derive(Clone, Copy)]
pub(super) struct Token<'a> {
    pub text: &'a str,
    start: usize,
}

impl<'a> Token<'a> {
    pub(super) fn span(&self) -> Range<usize> {
        self.start..self.start + self.text.len()
    }

    /// The content of a string literal, with its escapes as they were written.
    pub(super) fn unquoted(&self) -> Option<&'a str> {
        ['"', '\'']
            .into_iter()
            .find_map(|quote| self.text.strip_prefix(quote)?.strip_suffix(quote))
    }
}

/// The words, string literals and punctuation characters, without whitespace and comments.
pub(super) fn tokens(source: &str) -> impl Iterator<Item = Token<'_>> {
    let mut rest = source;
    std::iter::from_fn(move || {
        rest = skip_comments(rest);
        let start = source.len() - rest.len();
        let (text, after) = rest.split_at(token_len(rest)?);
        rest = after;
        Some(Token { text, start })
    })
}

fn skip_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let (comment, end) = match text.as_bytes() {
            [b'/', b'*', ..] => (&text[2..], "*/"),
            [b'/', b'/', ..] | [b'#', ..] => (text, "\n"),
            _ => return text,
        };
        text = comment.split_once(end).map_or("", |it| it.1);
    }
}

fn token_len(text: &str) -> Option<usize> {
    let is_in_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let len = match text.chars().next()? {
        quote @ ('"' | '\'') => {
            let mut is_escaped = false;
            let is_end = |it: char| {
                let is_end = it == '\n' || it == quote && !is_escaped;
                is_escaped = it == '\\' && !is_escaped;
                is_end
            };
            text[1..].find(is_end).map(|at| at + 2)
        }
        first if is_in_word(first) => text.find(|it| !is_in_word(it)),
        other => Some(other.len_utf8()),
    };
    Some(len.unwrap_or(text.len()))
}
