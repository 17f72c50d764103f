//! Avro's binary encoding (specification 1.12). A union shows only its value.

use std::collections::BTreeMap;

use serde_json::Value;

use super::decoder::Decoder;
use super::logical::Logical;
use crate::limits::CONSOLE_TYPE_NAME_BYTES_MAX;

pub(super) struct Schema {
    root: Type,
    /// Records, enums and fixed types. They may refer to themselves.
    named: Vec<Type>,
}

enum Type {
    Null,
    Boolean,
    Integer(Option<Logical>),
    Float,
    Double,
    Bytes(Option<Logical>),
    String,
    Fixed(u64, Option<Logical>),
    Enum(Vec<String>),
    Array(Box<Type>),
    Map(Box<Type>),
    Union(Vec<Type>),
    Record(Vec<(String, Type)>),
    /// An index into [`Schema::named`].
    Named(usize),
}

#[derive(Default)]
struct Parser {
    named: Vec<Type>,
    names: BTreeMap<String, usize>,
}

impl Parser {
    /// The parser of JSON has bounded the depth.
    fn parse(&mut self, schema: &Value, namespace: &str) -> Option<Type> {
        let object = match schema {
            Value::String(name) => return self.by_name(name, namespace),
            Value::Array(all) => {
                let branches = all.iter().map(|it| self.parse(it, namespace));
                return branches.collect::<Option<_>>().map(Type::Union);
            }
            object => object,
        };
        Some(match object["type"].as_str() {
            Some("array") => Type::Array(Box::new(self.parse(object.get("items")?, namespace)?)),
            Some("map") => Type::Map(Box::new(self.parse(object.get("values")?, namespace)?)),
            Some("record" | "error" | "enum" | "fixed") => self.define(object, namespace)?,
            Some("int" | "long") => Type::Integer(Logical::of(object)),
            Some("bytes") => Type::Bytes(Logical::of(object)),
            _ => self.parse(object.get("type")?, namespace)?,
        })
    }

    fn by_name(&self, name: &str, namespace: &str) -> Option<Type> {
        Some(match name {
            "null" => Type::Null,
            "boolean" => Type::Boolean,
            "int" | "long" => Type::Integer(None),
            "float" => Type::Float,
            "double" => Type::Double,
            "bytes" => Type::Bytes(None),
            "string" => Type::String,
            _ => {
                let found = self.names.get(&full_name(name, namespace)?);
                Type::Named(*found.or(self.names.get(name))?)
            }
        })
    }

    fn define(&mut self, object: &Value, outer: &str) -> Option<Type> {
        let namespace = object["namespace"].as_str().unwrap_or(outer);
        let name = full_name(object["name"].as_str()?, namespace)?;
        let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
        let index = self.named.len();
        self.named.push(Type::Null);
        self.names.insert(name.clone(), index);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        self.named[index] = match object["type"].as_str()? {
            "fixed" => Type::Fixed(object["size"].as_u64()?, Logical::of(object)),
            "enum" => {
                let symbols = object["symbols"].as_array()?.iter().map(text);
                Type::Enum(symbols.collect::<Option<_>>()?)
            }
            _ => {
                let field = |it: &Value| {
                    Some((text(&it["name"])?, self.parse(it.get("type")?, namespace)?))
                };
                let fields = object["fields"].as_array()?.iter().map(field);
                Type::Record(fields.collect::<Option<_>>()?)
            }
        };
        Some(Type::Named(index))
    }
}

fn full_name(name: &str, namespace: &str) -> Option<String> {
    let full = match name.contains('.') || namespace.is_empty() {
        true => name.to_owned(),
        false => format!("{namespace}.{name}"),
    };
    (full.len() <= CONSOLE_TYPE_NAME_BYTES_MAX).then_some(full)
}

impl Schema {
    /// `None` also if the schema refers to a type of another one.
    pub(super) fn parse(text: &str) -> Option<Schema> {
        let mut parser = Parser::default();
        let root = parser.parse(&serde_json::from_str(text).ok()?, "")?;
        let named = parser.named;
        Some(Schema { root, named })
    }

    pub(super) fn decode(&self, decoder: &mut Decoder<'_>) -> Option<()> {
        self.value(&self.root, decoder)
    }

    fn value(&self, kind: &Type, d: &mut Decoder<'_>) -> Option<()> {
        match kind {
            Type::Null => d.value(()),
            Type::Boolean => d.input.array().and_then(|[byte]| d.value(byte != 0)),
            Type::Integer(logical) => {
                let number = d.input.signed()?;
                match logical.and_then(|it| it.of_number(number)) {
                    Some(text) => d.value(text),
                    None => d.value(number),
                }
            }
            Type::Float => d
                .input
                .array()
                .and_then(|it| d.value(f32::from_le_bytes(it))),
            Type::Double => d
                .input
                .array()
                .and_then(|it| d.value(f64::from_le_bytes(it))),
            Type::Bytes(logical) => show(bytes(d)?, *logical, d),
            Type::String => string(d).and_then(|it| d.value(it)),
            Type::Fixed(len, logical) => show(d.input.take(*len)?, *logical, d),
            Type::Enum(symbols) => chosen(symbols, d).and_then(|it| d.value(it)),
            Type::Union(branches) => d.nested(|d| self.value(chosen(branches, d)?, d)),
            Type::Named(index) => self.value(&self.named[*index], d),
            Type::Array(items) => d.array(|d| {
                blocks(d, |d| {
                    d.element()?;
                    self.value(items, d)
                })
            }),
            Type::Map(values) => d.object(|d| {
                blocks(d, |d| {
                    string(d).and_then(|key| d.field(key))?;
                    self.value(values, d)
                })
            }),
            Type::Record(fields) => d.object(|d| {
                fields.iter().try_for_each(|(name, kind)| {
                    d.field(name)?;
                    self.value(kind, d)
                })
            }),
        }
    }
}

fn show(bytes: &[u8], logical: Option<Logical>, d: &mut Decoder<'_>) -> Option<()> {
    match logical.and_then(|it| it.of_bytes(bytes)) {
        Some(text) => d.value(text),
        None => d.bytes(bytes),
    }
}

fn bytes<'a>(d: &mut Decoder<'a>) -> Option<&'a [u8]> {
    let len = d.input.signed()?;
    d.input.take(u64::try_from(len).ok()?)
}

fn string<'a>(d: &mut Decoder<'a>) -> Option<&'a str> {
    str::from_utf8(bytes(d)?).ok()
}

fn chosen<'t, T>(all: &'t [T], d: &mut Decoder<'_>) -> Option<&'t T> {
    all.get(usize::try_from(d.input.signed()?).ok()?)
}

/// The items of an array or a map. A negative count is followed by the size of its block.
fn blocks<'a>(d: &mut Decoder<'a>, item: impl Fn(&mut Decoder<'a>) -> Option<()>) -> Option<()> {
    loop {
        let count = d.input.signed()?;
        match count {
            0 => return Some(()),
            ..0 => _ = d.input.signed()?,
            _ => {}
        }
        (0..count.unsigned_abs()).try_for_each(|_| item(d))?;
    }
}
