//! Avro 1.12, as its Java library reads, prints and compares it. Registries identify a schema by that library's text.
//!
//! The crates for Avro drop properties, reorder keys, and reject some schemas that registries hold. So none of them is used.

mod binary;
mod compare;
mod decode;
mod encode;
mod logical;
mod parse;
mod print;
#[cfg(test)]
mod tests;

use indexmap::{IndexMap, IndexSet};

use crate::json::{Json, Object, weight_of_members};

pub(crate) struct Avro {
    types: Vec<Type>,
    root: TypeId,
    /// The types before this one come from references.
    own_from: TypeId,
    /// The logical type of each type.
    logical: Vec<Option<logical::Logical>>,
}

/// An index into [`Avro::types`].
type TypeId = usize;

#[derive(PartialEq)]
struct Type {
    kind: Kind,
    /// Only records, enums and fixed types have one.
    name: Option<Box<Name>>,
    /// The keys that Avro itself does not define, such as `logicalType`.
    properties: Object,
}

#[derive(PartialEq)]
enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Record {
        is_error: bool,
        fields: IndexMap<String, Field>,
    },
    Enum {
        symbols: IndexSet<String>,
        default: Option<String>,
    },
    Fixed(usize),
}

#[derive(PartialEq)]
struct Name {
    full: String,
    doc: Option<String>,
    /// Full names.
    aliases: IndexSet<String>,
}

#[derive(PartialEq)]
struct Field {
    of: TypeId,
    doc: Option<String>,
    default: Option<Json>,
    /// `None` is ascending.
    order: Option<&'static str>,
    aliases: IndexSet<String>,
    properties: Object,
}

impl Kind {
    fn primitive(name: &str) -> Option<Kind> {
        Some(match name {
            "null" => Kind::Null,
            "boolean" => Kind::Boolean,
            "int" => Kind::Int,
            "long" => Kind::Long,
            "float" => Kind::Float,
            "double" => Kind::Double,
            "bytes" => Kind::Bytes,
            "string" => Kind::String,
            _ => return None,
        })
    }

    fn word(&self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Int => "int",
            Kind::Long => "long",
            Kind::Float => "float",
            Kind::Double => "double",
            Kind::Bytes => "bytes",
            Kind::String => "string",
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
            Kind::Record { .. } => "record",
            Kind::Enum { .. } => "enum",
            Kind::Fixed(_) => "fixed",
        }
    }
}

impl Type {
    /// The name by which a union tells its branches apart.
    fn label(&self) -> &str {
        self.name.as_ref().map_or(self.kind.word(), |it| &it.full)
    }
}

/// The namespace, which may be empty, and the name within it.
fn split(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}

impl Avro {
    pub(crate) fn name(&self) -> Option<&str> {
        Some(&self.types[self.root].name.as_ref()?.full)
    }

    pub(crate) fn top_level_fields(&self) -> Vec<String> {
        match &self.types[self.root].kind {
            Kind::Record { fields, .. } => fields.keys().cloned().collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn weight(&self) -> usize {
        // Upper estimates, each including its allocations.
        const TYPE_BYTES: usize = 512;
        const NAMED_BYTES: usize = 1536;
        const FIELD_BYTES: usize = 768;
        const TEXT_BYTES: usize = 160;
        let text = |it: &String| TEXT_BYTES + it.len();
        let texts = |all: &IndexSet<String>| all.iter().map(text).sum::<usize>();
        let mut bytes = 0;
        for it in &self.types {
            bytes += TYPE_BYTES + 2 * weight_of_members(&it.properties);
            if let Some(name) = &it.name {
                bytes += NAMED_BYTES
                    + text(&name.full)
                    + name.doc.as_ref().map_or(0, text)
                    + texts(&name.aliases);
            }
            match &it.kind {
                Kind::Record { fields, .. } => {
                    for (name, field) in fields {
                        bytes += FIELD_BYTES
                            + name.len()
                            + field.doc.as_ref().map_or(0, text)
                            + field.default.as_ref().map_or(0, Json::weight)
                            + texts(&field.aliases)
                            + 2 * weight_of_members(&field.properties);
                    }
                }
                Kind::Enum { symbols, default } => {
                    bytes += texts(symbols) + default.as_ref().map_or(0, text)
                }
                Kind::Union(branches) => bytes += TEXT_BYTES * branches.len(),
                _ => {}
            }
        }
        bytes
    }

    /// A type in a few words, for a message.
    fn describe(&self, id: TypeId) -> String {
        const SHOWN: usize = 8;
        let Kind::Union(branches) = &self.types[id].kind else {
            return self.types[id].label().to_owned();
        };
        let labels = branches
            .iter()
            .map(|it| self.types[*it].label())
            .take(SHOWN);
        let more = (branches.len() > SHOWN).then_some("...");
        format!("[{}]", Vec::from_iter(labels.chain(more)).join(", "))
    }
}
