//! Avro, Protobuf and JSON Schema, as a schema registry needs them. [`Schema`] is the way in.
//!
//! | to see | look at |
//! | --- | --- |
//! | a format: its text, its rules of compatibility, its records | [`avro`], [`protobuf`], [`json_schema`] |
//! | JSON that keeps its order and its numbers | [`json`] |
//! | how a record names its schema | [`wire`] |
//! | what a broker accepts from a producer | [`validation`] |
//! | the result of a comparison | [`findings`] |
//!
//! Strangers write schemas and records. So all work is bounded ([`limits`]), and a schema sees only the texts that it is given.
#![forbid(unsafe_code)]

mod avro;
mod findings;
#[cfg(any(test, fuzzing))]
pub mod fuzz;
pub mod json;
mod json_schema;
pub mod limits;
mod protobuf;
#[cfg(test)]
mod testing;
mod validation;
pub mod wire;

use std::fmt;

use avro::Avro;
use findings::Findings;
pub use findings::Roles;
use json::{Form, Json};
use json_schema::JsonSchema;
pub use limits::Budget;
use limits::{SCHEMA_BYTES_MAX, WITH_REFERENCES_BYTES_MAX};
use protobuf::Protobuf;
use serde::{Deserialize, Serialize};

#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub enum SchemaType {
    #[default]
    Avro,
    Json,
    Protobuf,
}

impl SchemaType {
    pub const ALL: [SchemaType; 3] = [SchemaType::Avro, SchemaType::Json, SchemaType::Protobuf];

    /// The name in requests and records.
    pub const fn name(self) -> &'static str {
        match self {
            SchemaType::Avro => "AVRO",
            SchemaType::Json => "JSON",
            SchemaType::Protobuf => "PROTOBUF",
        }
    }

    pub fn by_name(name: &str) -> Option<SchemaType> {
        SchemaType::ALL.into_iter().find(|it| it.name() == name)
    }

    /// A schema's text with one item on each line, for people and for diffs.
    pub fn in_lines(self, text: &str) -> String {
        match Json::parse(text) {
            Ok(json) if self != SchemaType::Protobuf => json.in_lines(),
            _ => text.to_owned(),
        }
    }

    /// A text without whitespace and comments, and with the keys of JSON sorted. It identifies a schema that does not parse.
    #[doc(hidden)]
    pub fn without_layout(self, text: &str) -> String {
        let text = text.trim_start_matches(ringlog_base::text::MARK);
        if self == SchemaType::Protobuf {
            return Protobuf::without_layout(text);
        }
        let Ok(json) = Json::parse_with_comments(text) else {
            return text.trim().to_owned();
        };
        let form = Form {
            is_sorted: true,
            ..Form::AS_GIVEN
        };
        let mut sorted = String::new();
        json.write(form, &mut sorted);
        sorted
    }
}

/// The reason why a schema or a record is refused.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Error {
    Invalid(String),
    /// It may be valid, but exceeds one of the [`limits`].
    TooLarge(String),
}

impl Error {
    /// Says where the fault is.
    #[must_use]
    pub fn within(self, place: impl fmt::Display) -> Error {
        match self {
            Error::Invalid(why) => Error::Invalid(format!("{place}: {why}")),
            too_large => too_large,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Error::Invalid(why) | Error::TooLarge(why)) = self;
        f.write_str(why)
    }
}

impl std::error::Error for Error {}

pub type Result<T, E = Error> = std::result::Result<T, E>;

fn invalid(why: impl fmt::Display) -> Error {
    let mut why = why.to_string();
    why.truncate(why.floor_char_boundary(limits::REASON_BYTES_MAX));
    Error::Invalid(why)
}

/// The beginning of a stranger's text, for a message.
pub fn short(text: &str) -> &str {
    &text[..text.floor_char_boundary(limits::QUOTED_BYTES_MAX)]
}

/// Another schema that a schema refers to by this name.
#[derive(Clone, Copy, Debug)]
pub struct Import<'a> {
    pub name: &'a str,
    pub text: &'a str,
}

/// Other registries have accepted schemas that are invalid today. Those must stay usable.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Origin {
    New,
    Stored,
}

/// How values look as JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Style {
    /// In Avro, bytes are hex, and logical types are text. A union shows only its value, unless that would mean another branch.
    /// Protobuf has the names of its source.
    Readable,
    /// The JSON encoding of each format's specification.
    Standard,
}

/// A parsed schema, with everything that it refers to.
pub struct Schema {
    parsed: Parsed,
    /// With its references.
    text_bytes: usize,
}

enum Parsed {
    Avro(Avro),
    Json(JsonSchema),
    Protobuf(Box<Protobuf>),
}

impl Schema {
    /// `imports` also has the imports of imports, each before the schemas that need it. Protobuf may be a descriptor in base64.
    pub fn parse(
        kind: SchemaType,
        text: &str,
        imports: &[Import<'_>],
        origin: Origin,
    ) -> Result<Schema> {
        let in_all = Schema::check_size(text, imports.iter().map(|it| it.text.len()).sum())?;
        let text = text.trim_start_matches(ringlog_base::text::MARK);
        let imports = &Vec::from_iter(imports.iter().map(|it| Import {
            text: it.text.trim_start_matches(ringlog_base::text::MARK),
            ..*it
        }));
        let parsed = match kind {
            SchemaType::Avro => Parsed::Avro(Avro::parse(text, imports, origin)?),
            SchemaType::Json => Parsed::Json(JsonSchema::parse(text, imports, origin)?),
            SchemaType::Protobuf => {
                let schema = Protobuf::parse(text, imports, origin)?;
                // Comments are not printed, and an empty text could not be read again.
                if origin == Origin::New
                    && schema.name().is_none()
                    && schema.text(false)?.trim().is_empty()
                {
                    return Err(invalid("the schema is empty"));
                }
                Parsed::Protobuf(Box::new(schema))
            }
        };
        Ok(Schema {
            parsed,
            text_bytes: in_all,
        })
    }

    /// The checks of [`Schema::parse`] that need no parser. Returns the size with the imports.
    #[doc(hidden)]
    pub fn check_size(text: &str, imported_bytes: usize) -> Result<usize> {
        let text = text.trim_start_matches(ringlog_base::text::MARK);
        if text.trim().is_empty() {
            return Err(invalid("the schema is empty"));
        }
        let in_all = text.len() + imported_bytes;
        if text.len() > SCHEMA_BYTES_MAX || in_all > WITH_REFERENCES_BYTES_MAX {
            return Err(Error::TooLarge(format!(
                "the schema has {} bytes, and {in_all} with its references: the limits are {SCHEMA_BYTES_MAX} and \
                 {WITH_REFERENCES_BYTES_MAX}",
                text.len()
            )));
        }
        Ok(in_all)
    }

    /// The bytes of memory that it keeps alive, also after its first records. It is a rough upper estimate, and walks the schema.
    pub fn weight(&self) -> usize {
        size_of::<Schema>()
            + match &self.parsed {
                Parsed::Avro(schema) => schema.weight(),
                Parsed::Json(schema) => schema.weight(),
                Parsed::Protobuf(schema) => schema.weight(),
            }
    }

    pub fn kind(&self) -> SchemaType {
        match self.parsed {
            Parsed::Avro(_) => SchemaType::Avro,
            Parsed::Json(_) => SchemaType::Json,
            Parsed::Protobuf(_) => SchemaType::Protobuf,
        }
    }

    /// The text that a registry stores. If it is normalized, an order without meaning does not change it.
    pub fn text(&self, is_normalized: bool) -> Result<String> {
        match &self.parsed {
            Parsed::Avro(schema) => schema.text(is_normalized, false),
            Parsed::Json(schema) => Ok(schema.text(is_normalized)),
            Parsed::Protobuf(schema) => schema.text(is_normalized),
        }
    }

    /// The text for a request's `format`: `resolved` Avro includes its references, and `serialized` Protobuf is a descriptor.
    /// `None` if this schema has no such format.
    pub fn in_format(&self, format: &str) -> Result<Option<String>> {
        Ok(match (&self.parsed, format) {
            (Parsed::Avro(schema), "resolved") => Some(schema.text(false, true)?),
            (Parsed::Protobuf(schema), "serialized") => Some(schema.serialized()?),
            _ => None,
        })
    }

    /// The format `serialized` of a stored Protobuf schema whose syntax is valid, but which [`Schema::parse`] rejects.
    #[doc(hidden)]
    pub fn serialized_unlinked(text: &str) -> Result<String> {
        Protobuf::serialized_unlinked(text.trim_start_matches(ringlog_base::text::MARK))
    }

    /// True for a stored Protobuf schema that uses a type of this file, but does not import the file.
    #[doc(hidden)]
    pub fn uses_without_import(&self, file: &str) -> bool {
        matches!(&self.parsed, Parsed::Protobuf(schema) if schema.uses_without_import(file))
    }

    /// The full name of the record or of the first message, or the title.
    pub fn name(&self) -> Option<String> {
        match &self.parsed {
            Parsed::Avro(schema) => schema.name().map(str::to_owned),
            Parsed::Json(schema) => schema.title().map(str::to_owned),
            Parsed::Protobuf(schema) => schema.name(),
        }
    }

    pub fn top_level_fields(&self) -> Vec<String> {
        match &self.parsed {
            Parsed::Avro(schema) => schema.top_level_fields(),
            Parsed::Json(schema) => schema.top_level_fields(),
            Parsed::Protobuf(schema) => schema.top_level_fields(),
        }
    }

    /// The reasons why this schema cannot read all data of `writer`. None if it can.
    pub fn misreads(
        &self,
        writer: &Schema,
        roles: Roles<'_>,
        budget: &mut Budget,
    ) -> Result<Vec<String>> {
        let mut findings = Findings::new(roles, budget);
        match (&self.parsed, &writer.parsed) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => {
                reader.compare(writer, &mut findings)?
            }
            (Parsed::Json(reader), Parsed::Json(writer)) => {
                reader.compare(writer, &mut findings)?
            }
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => {
                reader.compare(writer, &mut findings)?
            }
            _ => {
                let (ours, theirs) = (self.kind().name(), writer.kind().name());
                findings.differ("SCHEMA_TYPE_CHANGED", "the type", ours, theirs);
            }
        }
        Ok(findings.into_messages())
    }

    /// A record's bytes as JSON of at most `room` bytes.
    pub fn decode(&self, framed: &wire::Framed<'_>, style: Style, room: usize) -> Result<String> {
        match &self.parsed {
            Parsed::Avro(schema) => {
                let mut budget = Budget::for_decoding(framed.payload.len(), self.text_bytes);
                schema.decode(framed.payload, style, room, &mut budget)
            }
            Parsed::Json(_) => json_schema::decode(framed.payload, room),
            Parsed::Protobuf(schema) => schema.decode(framed, style, room),
        }
    }

    /// Checks that a record's bytes are one whole value of this schema.
    pub fn check(&self, framed: &wire::Framed<'_>, budget: &mut Budget) -> Result<()> {
        budget.allow_for(self.text_bytes);
        match &self.parsed {
            Parsed::Avro(schema) => schema.check(framed.payload, budget),
            Parsed::Json(schema) => schema.check(framed.payload, budget),
            Parsed::Protobuf(schema) => schema.check(framed, budget),
        }
    }

    /// The bytes of a record for this value, with the schema's id before them. `message` chooses among Protobuf's messages.
    pub fn encode(
        &self,
        id: i32,
        value: &Json,
        message: Option<&str>,
        style: Style,
        budget: &mut Budget,
    ) -> Result<Vec<u8>> {
        budget.allow_for(self.text_bytes);
        let mut bytes = wire::prefix(id);
        match &self.parsed {
            Parsed::Avro(schema) => schema.encode(value, style, budget, &mut bytes)?,
            Parsed::Json(schema) => {
                schema.validate(value, budget)?;
                bytes.extend(value.to_string().bytes());
            }
            Parsed::Protobuf(schema) => schema.encode(value, message, &mut bytes)?,
        }
        Ok(bytes)
    }
}

/// Bytes as hex digits.
pub fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn unhex(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else {
        return None;
    };
    let digit = |it: u8| char::from(it).to_digit(16);
    pairs
        .iter()
        .map(|[high, low]| Some((digit(*high)? << 4 | digit(*low)?) as u8))
        .collect()
}
