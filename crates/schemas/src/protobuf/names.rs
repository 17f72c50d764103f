//! Joins and splits the names of types.

use prost_reflect::prost_types::FieldDescriptorProto;

/// The name of a type within the messages in `scope`, which is empty at the top level.
pub(super) fn nested_name(scope: &str, name: &str) -> String {
    let dot = if scope.is_empty() { "" } else { "." };
    format!("{scope}{dot}{name}")
}

pub(super) fn simple_type_name(field: &FieldDescriptorProto) -> &str {
    field.type_name().rsplit('.').next().unwrap_or_default()
}
