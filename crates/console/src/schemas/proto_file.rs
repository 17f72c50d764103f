//! Reads the messages and enums of a `.proto` file. The registry has checked it, so all else is skipped.

use std::collections::BTreeMap;

use crate::limits::{CONSOLE_NESTING_MAX, CONSOLE_TYPE_NAME_BYTES_MAX};

/// The file is the first scope. Messages and enums are the others.
pub(super) struct File {
    pub scopes: Vec<Scope>,
    package: String,
}

#[derive(Default)]
pub(super) struct Scope {
    parent: Option<usize>,
    names: BTreeMap<String, usize>,
    /// The messages in it, in their order.
    pub messages: Vec<usize>,
    pub fields: BTreeMap<u64, Field>,
    /// `None` unless it is an enum.
    pub symbols: Option<BTreeMap<i32, String>>,
}

pub(super) struct Field {
    pub name: String,
    /// The name of the type. For a map, that of its values.
    pub kind: String,
    /// The message or the enum of that name, if the file has it.
    pub scope: Option<usize>,
    /// The type of the keys of a map.
    pub key: Option<String>,
    pub is_repeated: bool,
}

impl File {
    pub(super) fn parse(text: &str) -> Option<File> {
        let mut file = File {
            scopes: vec![Scope::default()],
            package: String::new(),
        };
        file.block(&mut Tokens(text), 0, 0)?;
        // A name may take thousands of steps, so no value of a record resolves one.
        for at in 0..file.scopes.len() {
            let mut fields = std::mem::take(&mut file.scopes[at].fields);
            for field in fields.values_mut() {
                field.scope = file.resolve(at, &field.kind);
            }
            file.scopes[at].fields = fields;
        }
        Some(file)
    }

    /// The message or the enum that a name means in a scope. `None` for a type of another file.
    fn resolve(&self, scope: usize, name: &str) -> Option<usize> {
        let within = |scope: usize, name: &str| {
            let mut parts = name.split('.');
            parts.try_fold(scope, |at, part| self.scopes[at].names.get(part).copied())
        };
        let mut outwards = std::iter::successors(Some(scope), |at| self.scopes[*at].parent);
        outwards.find_map(|at| within(at, name)).or_else(|| {
            let name = name.trim_start_matches('.').strip_prefix(&self.package)?;
            within(0, name.trim_start_matches('.'))
        })
    }

    /// Reads statements up to the end of their block.
    fn block(&mut self, tokens: &mut Tokens<'_>, scope: usize, depth: usize) -> Option<()> {
        (depth <= CONSOLE_NESTING_MAX).then_some(())?;
        let mut words = Vec::new();
        while let Some(token) = tokens.next() {
            match (token, &words[..]) {
                ("}", _) => break,
                ("[", _) => tokens.skip_to("[", "]"),
                ("{", &[kind @ ("message" | "enum"), name]) => {
                    let inner = self.add_scope(scope, name, kind == "enum");
                    self.block(tokens, inner, depth + 1)?;
                }
                ("{", ["oneof", _]) => self.block(tokens, scope, depth + 1)?,
                ("{", _) => tokens.skip_to("{", "}"),
                (";", _) => _ = self.statement(scope, &words),
                _ => words.push(token),
            }
            if ["{", ";"].contains(&token) {
                words.clear();
            }
        }
        Some(())
    }

    fn add_scope(&mut self, parent: usize, name: &str, is_enum: bool) -> usize {
        let index = self.scopes.len();
        self.scopes.push(Scope {
            parent: Some(parent),
            symbols: is_enum.then(BTreeMap::new),
            ..Scope::default()
        });
        let parent = &mut self.scopes[parent];
        parent.names.insert(name.to_owned(), index);
        parent.messages.extend((!is_enum).then_some(index));
        index
    }

    fn statement(&mut self, scope: usize, words: &[&str]) -> Option<()> {
        let scope = &mut self.scopes[scope];
        let (is_repeated, key, kind, name, number) = match *words {
            ["package", name] => {
                self.package = name.to_owned();
                return None;
            }
            [name, "=", number] => {
                let symbols = scope.symbols.as_mut()?;
                symbols
                    .entry(number.parse().ok()?)
                    .or_insert(name.to_owned());
                return None;
            }
            ["option", ..] => return None,
            ["map", "<", key, ",", kind, ">", name, "=", number] => {
                (true, Some(key), kind, name, number)
            }
            [label, kind, name, "=", number] => (label == "repeated", None, kind, name, number),
            [kind, name, "=", number] => (false, None, kind, name, number),
            _ => return None,
        };
        (kind.len() <= CONSOLE_TYPE_NAME_BYTES_MAX).then_some(())?;
        let field = Field {
            name: name.to_owned(),
            kind: kind.to_owned(),
            scope: None,
            key: key.map(str::to_owned),
            is_repeated,
        };
        scope.fields.insert(number.parse().ok()?, field).map(drop)
    }
}

/// Words, strings and single signs, without comments.
struct Tokens<'a>(&'a str);

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        loop {
            self.0 = self.0.trim_start();
            let end = match self.0.get(..2) {
                Some("//") => "\n",
                Some("/*") => "*/",
                _ => break,
            };
            self.0 = self.0[2..].split_once(end).map_or("", |(_, rest)| rest);
        }
        let is_of_word = |c: char| c.is_ascii_alphanumeric() || ['_', '.', '-'].contains(&c);
        let len = match self.0.chars().next()? {
            quote @ ('"' | '\'') => {
                let mut is_escaped = false;
                let end = self.0[1..].find(|c| {
                    let is_end = c == quote && !is_escaped;
                    is_escaped = c == '\\' && !is_escaped;
                    is_end
                });
                end.map(|at| at + 2)
            }
            first if is_of_word(first) => self.0.find(|c| !is_of_word(c)),
            first => Some(first.len_utf8()),
        };
        let token;
        (token, self.0) = self.0.split_at(len.unwrap_or(self.0.len()));
        Some(token)
    }
}

impl Tokens<'_> {
    /// Skips to the end of a bracket that is open.
    fn skip_to(&mut self, open: &str, close: &str) {
        let mut depth = 1_usize;
        while depth > 0
            && let Some(token) = self.next()
        {
            depth = depth + usize::from(token == open) - usize::from(token == close);
        }
    }
}
