//! Prints a schema as Java's `Schema.toString` does, byte for byte.

use std::collections::HashSet;
use std::fmt::Write;

use super::{Avro, Field, Kind, TypeId, split};
use crate::Result;
use crate::json::{Form, write_comma, write_key, write_members, write_string};
use crate::limits::deeper;

/// A type with such a name is written with its namespace.
const WORDS: [&str; 6] = ["record", "enum", "array", "map", "union", "fixed"];

impl Avro {
    /// Unless it `is_resolved`, the text has only the names of the types from references.
    pub(crate) fn text(&self, is_normalized: bool, is_resolved: bool) -> Result<String> {
        let mut printer = Printer {
            schema: self,
            form: Form {
                is_sorted: is_normalized,
                number: write_number,
            },
            is_known: (0..self.types.len())
                .map(|id| id < self.own_from && !is_resolved)
                .collect(),
            names: (self.types.iter())
                .filter_map(|it| Some(split(&it.name.as_ref()?.full)))
                .collect(),
            out: String::new(),
        };
        printer.any(self.root, "", 0)?;
        Ok(printer.out)
    }
}

struct Printer<'a> {
    schema: &'a Avro,
    form: Form,
    /// The named types that need no definition any more.
    is_known: Vec<bool>,
    /// The namespace and the simple name of each named type.
    names: HashSet<(&'a str, &'a str)>,
    out: String,
}

impl Printer<'_> {
    fn any(&mut self, id: TypeId, outer: &str, depth: usize) -> Result<()> {
        let it = &self.schema.types[id];
        let (namespace, simple) = it
            .name
            .as_ref()
            .map_or((outer, ""), |name| split(&name.full));
        match (&it.kind, &it.name) {
            (_, Some(name)) if std::mem::replace(&mut self.is_known[id], true) => {
                // Java omits the dot, and would then read the name as that of the type in the enclosing namespace.
                let is_shadowed = namespace.is_empty()
                    && self.names.contains(&(outer, simple))
                    && !outer.is_empty();
                let dot = if is_shadowed { "." } else { "" };
                write_string(
                    &format!("{dot}{}", relative(&name.full, outer)),
                    &mut self.out,
                );
                return Ok(());
            }
            (Kind::Union(branches), _) => {
                self.out.push('[');
                for branch in branches {
                    write_comma(&mut self.out);
                    self.any(*branch, outer, deeper(depth)?)?;
                }
                self.out.push(']');
                return Ok(());
            }
            (kind, None)
                if it.properties.is_empty() && !matches!(kind, Kind::Array(_) | Kind::Map(_)) =>
            {
                write_string(kind.word(), &mut self.out);
                return Ok(());
            }
            _ => self.out.push('{'),
        }
        let is_error = matches!(it.kind, Kind::Record { is_error: true, .. });
        self.member(
            "type",
            Some(if is_error { "error" } else { it.kind.word() }),
        );
        if let Some(name) = &it.name {
            self.member("name", Some(simple));
            self.member("namespace", Some(namespace).filter(|it| *it != outer));
            self.member("doc", name.doc.as_deref());
        }
        self.parts(&it.kind, namespace, deeper(depth)?)?;
        write_members(&it.properties, self.form, &mut self.out);
        let aliases = it.name.iter().flat_map(|name| &name.aliases);
        self.aliases(aliases.map(|it| relative(it, namespace)).collect());
        self.out.push('}');
        Ok(())
    }

    fn parts(&mut self, kind: &Kind, namespace: &str, depth: usize) -> Result<()> {
        match kind {
            Kind::Array(of) | Kind::Map(of) => {
                write_key(
                    if matches!(kind, Kind::Map(_)) {
                        "values"
                    } else {
                        "items"
                    },
                    &mut self.out,
                );
                self.any(*of, namespace, depth)?;
            }
            Kind::Record { fields, .. } => {
                self.out.push_str(",\"fields\":[");
                for (name, field) in fields {
                    self.field(name, field, namespace, deeper(deeper(depth)?)?)?;
                }
                self.out.push(']');
            }
            Kind::Enum { symbols, default } => {
                self.texts("symbols", symbols.iter().map(String::as_str).collect());
                self.member("default", default.as_deref());
            }
            Kind::Fixed(size) => _ = write!(self.out, ",\"size\":{size}"),
            _ => {}
        }
        Ok(())
    }

    fn field(&mut self, name: &str, field: &Field, namespace: &str, depth: usize) -> Result<()> {
        write_comma(&mut self.out);
        self.out.push('{');
        self.member("name", Some(name));
        write_key("type", &mut self.out);
        self.any(field.of, namespace, depth)?;
        self.member("doc", field.doc.as_deref());
        if let Some(default) = &field.default {
            write_key("default", &mut self.out);
            default.write(self.form, &mut self.out);
        }
        self.member("order", field.order);
        self.aliases(field.aliases.iter().map(String::as_str).collect());
        write_members(&field.properties, self.form, &mut self.out);
        self.out.push('}');
        Ok(())
    }

    fn member(&mut self, key: &str, text: Option<&str>) {
        if let Some(text) = text {
            write_key(key, &mut self.out);
            write_string(text, &mut self.out);
        }
    }

    fn aliases(&mut self, mut aliases: Vec<&str>) {
        if self.form.is_sorted {
            aliases.sort_unstable();
        }
        if !aliases.is_empty() {
            self.texts("aliases", aliases);
        }
    }

    fn texts(&mut self, key: &str, texts: Vec<&str>) {
        write_key(key, &mut self.out);
        self.out.push('[');
        for text in texts {
            write_comma(&mut self.out);
            write_string(text, &mut self.out);
        }
        self.out.push(']');
    }
}

fn relative<'a>(full: &'a str, outer: &str) -> &'a str {
    let (namespace, simple) = split(full);
    let is_word = WORDS.contains(&simple) || Kind::primitive(simple).is_some();
    if namespace == outer && !is_word {
        simple
    } else {
        full
    }
}

/// A number in a text, as far as Java and Rust read it alike.
pub(super) fn java_double(text: &str) -> Option<f64> {
    let has_letters = text.contains(['n', 'N']);
    let is_word = ["NaN", "Infinity", "+Infinity", "-Infinity"].contains(&text);
    text.parse().ok().filter(|_| !has_letters || is_word)
}

/// Java keeps whole numbers, and makes doubles of all others.
fn write_number(text: &str, out: &mut String) {
    if text.bytes().all(|it| it.is_ascii_digit() || it == b'-') {
        return out.push_str(if text == "-0" { "0" } else { text });
    }
    let number: f64 = text.parse().unwrap_or(f64::NAN);
    if !number.is_finite() {
        return write_string(special(number), out);
    }
    let is_plain = number == 0.0 || (1e-3..1e7).contains(&number.abs());
    let text = if is_plain {
        format!("{number}")
    } else {
        format!("{number:E}")
    };
    let (digits, exponent) = text.split_at(text.find('E').unwrap_or(text.len()));
    _ = write!(
        out,
        "{digits}{}{exponent}",
        if digits.contains('.') { "" } else { ".0" }
    );
}

/// Java's word for a number that JSON lacks.
pub(super) fn special(number: f64) -> &'static str {
    match number {
        f64::INFINITY => "Infinity",
        f64::NEG_INFINITY => "-Infinity",
        _ => "NaN",
    }
}
