//! Estimates the memory of stored schemas and settings, so that it can have a limit.

use serde_json::Value;

use super::{Fields, Version};
use crate::content::Content;

/// The index entries of a version, a reference or a setting. One node of a JSON object has about this size, too.
const ENTRY_BYTES: usize = 512;

/// Excludes the content, which versions share.
pub(super) fn of_version(subject: &str, version: &Version) -> usize {
    let references = version.content.references.iter();
    let references = references.map(|it| ENTRY_BYTES + it.name.len() + 2 * it.subject.len());
    ENTRY_BYTES + subject.len() + version.unknown_fields.len() + references.sum::<usize>()
}

pub(super) fn of_content(content: &Content) -> usize {
    let contract = [content.contract.metadata(), content.contract.rules()];
    content.text.len_bytes() + contract.into_iter().flatten().map(of_json).sum::<usize>()
}

pub(super) fn of_setting(subject: &str, fields: &Fields) -> usize {
    subject.len() + of_fields(fields)
}

fn of_fields(fields: &Fields) -> usize {
    let sizes = fields
        .iter()
        .map(|(name, value)| size_of::<String>() + name.len() + of_json(value));
    ENTRY_BYTES + sizes.sum::<usize>()
}

fn of_json(value: &Value) -> usize {
    let heap = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(of_json).sum(),
        Value::Object(fields) => of_fields(fields),
        _ => 0,
    };
    size_of::<Value>() + heap
}
