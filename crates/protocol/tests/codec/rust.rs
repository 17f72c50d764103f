//! Translates the schema's versions, types and defaults to Rust.

use crate::schema::{Field, Struct, Type, Versions};

/// The condition on `version` for a part of `around`. `None` if the part always exists.
pub(crate) fn condition(part: Versions, around: Versions) -> Option<String> {
    let Versions { first, last } = part;
    match (first > around.first, last < around.last) {
        (false, false) => None,
        (true, false) => Some(format!("version >= {first}")),
        (false, true) => Some(format!("version <= {last}")),
        (true, true) if first == last => Some(format!("version == {first}")),
        (true, true) => Some(format!("({first}..={last}).contains(&version)")),
    }
}

/// The opposite of [`condition`].
pub(crate) fn lacking(part: Versions, around: Versions) -> Option<String> {
    match (part.first > around.first, part.last < around.last) {
        (false, false) => None,
        (true, false) => Some(format!("version < {}", part.first)),
        (false, true) => Some(format!("version > {}", part.last)),
        (true, true) => Some(format!(
            "!({}..={}).contains(&version)",
            part.first, part.last
        )),
    }
}

pub(crate) fn label(part: Versions, around: Versions) -> String {
    let Versions { first, last } = part;
    if last == around.last {
        format!("Versions {first}+")
    } else if first == last {
        format!("Version {first}")
    } else {
        format!("Versions {first}-{last}")
    }
}

pub(crate) fn struct_of(kind: &Type) -> Option<&Struct> {
    match kind {
        Type::Struct(it) => Some(it),
        Type::Array(element) => struct_of(element),
        _ => None,
    }
}

pub(crate) fn borrows(it: &Struct) -> bool {
    it.fields.iter().any(|field| type_borrows(&field.kind))
}

fn type_borrows(kind: &Type) -> bool {
    match kind {
        Type::String | Type::Bytes | Type::Records => true,
        Type::Array(element) => type_borrows(element),
        Type::Struct(it) => borrows(it),
        _ => false,
    }
}

/// True if its values can be compared for equality: floating point numbers cannot.
pub(crate) fn has_equality(it: &Struct) -> bool {
    let mut fields = it.fields.iter();
    fields.all(|field| match struct_of(&field.kind) {
        Some(it) => has_equality(it),
        None => !matches!(field.kind, Type::Float64),
    })
}

pub(crate) fn type_name(it: &Struct) -> String {
    format!("{}{}", it.name, if borrows(it) { "<'a>" } else { "" })
}

fn rust_type(kind: &Type) -> String {
    match kind {
        Type::Bool => "bool".to_owned(),
        Type::Uuid => "TopicId".to_owned(),
        Type::String => "&'a str".to_owned(),
        Type::OwnedString => "String".to_owned(),
        Type::Bytes => "&'a [u8]".to_owned(),
        Type::OwnedBytes => "Vec<u8>".to_owned(),
        Type::Records => "Records<'a>".to_owned(),
        Type::Array(element) => format!("Vec<{}>", rust_type(element)),
        Type::Struct(it) => type_name(it),
        integer => method(integer).to_owned(),
    }
}

pub(crate) fn field_type(field: &Field) -> String {
    let kind = rust_type(&field.kind);
    if is_option(field) {
        format!("Option<{kind}>")
    } else {
        kind
    }
}

/// Records can be null on the wire wherever they occur.
fn is_option(field: &Field) -> bool {
    field.nullable.is_some() || matches!(field.kind, Type::Records)
}

/// The name of the method that reads and writes a type of fixed size. For numbers, this is also Rust's type.
pub(crate) fn method(kind: &Type) -> &'static str {
    match kind {
        Type::Bool => "bool",
        Type::Int8 => "i8",
        Type::Int16 => "i16",
        Type::Uint16 => "u16",
        Type::Int32 => "i32",
        Type::Int64 => "i64",
        Type::Float64 => "f64",
        Type::Uuid => "uuid",
        _ => panic!("a type of variable size"),
    }
}

/// Kafka's default of the field, as an expression.
pub(crate) fn default(field: &Field) -> String {
    if field.default.as_deref() == Some("null") || matches!(field.kind, Type::Records) {
        return "None".to_owned();
    }
    let value = match &field.kind {
        Type::Bool => field.default.as_deref().unwrap_or("false").to_owned(),
        Type::Float64 => "0.0".to_owned(),
        Type::Uuid => "TopicId::ZERO".to_owned(),
        Type::String => "\"\"".to_owned(),
        Type::Bytes => "&[]".to_owned(),
        Type::OwnedString => "String::new()".to_owned(),
        Type::OwnedBytes | Type::Array(_) => "Vec::new()".to_owned(),
        Type::Struct(it) => format!("{}::default()", it.name),
        Type::Records => unreachable!("records are null by default"),
        integer => match field.default.as_deref() {
            None => "0".to_owned(),
            Some("min") => format!("{}::MIN", method(integer)),
            Some("max") => format!("{}::MAX", method(integer)),
            Some(value) => value.to_owned(),
        },
    };
    if is_option(field) {
        format!("Some({value})")
    } else {
        value
    }
}

/// The field's value with `derive(Default)`.
pub(crate) fn rust_default(field: &Field) -> String {
    if is_option(field) {
        return "None".to_owned();
    }
    let kind = &field.kind;
    match kind {
        Type::Bool => "false".to_owned(),
        Type::Int8 | Type::Int16 | Type::Uint16 | Type::Int32 | Type::Int64 => "0".to_owned(),
        _ => default(field),
    }
}

/// The condition that the field differs from its default.
pub(crate) fn differs(field: &Field) -> String {
    let name = &field.name;
    let has_length = matches!(
        field.kind,
        Type::String | Type::OwnedString | Type::Bytes | Type::OwnedBytes | Type::Array(_)
    );
    match &*default(field) {
        "None" => format!("self.{name}.is_some()"),
        "false" => format!("self.{name}"),
        "true" => format!("!self.{name}"),
        _ if has_length && is_option(field) => {
            format!("self.{name}.as_ref().is_none_or(|it| !it.is_empty())")
        }
        _ if has_length => format!("!self.{name}.is_empty()"),
        value => format!("self.{name} != {value}"),
    }
}

/// `FetchTopic` becomes `FETCH_TOPIC`.
pub(crate) fn constant_name(type_name: &str) -> String {
    let mut name = String::new();
    for letter in type_name.chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}
