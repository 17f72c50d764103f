//! How a record names its message: by its place among the messages of each scope.
//!
//! Clients differ on the entries that `map<K, V>` implies. Java's do not count them. Those that are built on protoc count each
//! where its map was declared, which the stored text does not tell, because it has the fields first. So the entries come last
//! here. That is right for Java, and for protoc if the maps follow the nested messages.

use std::collections::BTreeSet;

use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use super::names::simple_type_name;
use crate::limits::INDEX_READINGS_MAX;

/// Puts the messages of each scope in the order of their indexes: written ones, groups, entries.
pub(super) fn arrange(file: &mut FileDescriptorProto) {
    arrange_scope(&mut file.message_type, &[], &file.extension);
}

fn arrange_scope(
    all: &mut [DescriptorProto],
    fields: &[FieldDescriptorProto],
    extensions: &[FieldDescriptorProto],
) {
    let groups = fields
        .iter()
        .chain(extensions)
        .filter(|it| it.r#type() == Type::Group);
    let groups = BTreeSet::from_iter(groups.map(simple_type_name));
    all.sort_by_key(|it| (is_implied_entry(it), groups.contains(it.name())));
    for it in all {
        arrange_scope(&mut it.nested_type, &it.field, &it.extension);
    }
}

/// An entry that is spelled out still has its option as it was written.
fn is_implied_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|it| it.map_entry())
}

/// The full name of the message with these indexes, in an arranged file.
pub(super) fn name_at(file: &FileDescriptorProto, indexes: &[usize]) -> Option<String> {
    let (mut name, mut scope) = (file.package().to_owned(), &file.message_type);
    for index in indexes {
        let mut found = scope.get(*index)?;
        // No record is an entry, so its writer has counted the maps first.
        if is_implied_entry(found) {
            let entries = scope.len() - scope.partition_point(|it| !is_implied_entry(it));
            found = &scope[index.checked_sub(entries)?];
        }
        name.extend([if name.is_empty() { "" } else { "." }, found.name()]);
        scope = &found.nested_type;
    }
    Some(name)
}

/// The full names of all messages that these indexes can mean, depending on how many entries the writer has counted before each.
pub(super) fn possible_names(file: &FileDescriptorProto, indexes: &[usize]) -> Vec<String> {
    let mut readings = vec![(file.package().to_owned(), &file.message_type)];
    for index in indexes {
        let deeper = readings.iter().flat_map(|(outer, scope)| {
            let written = scope.partition_point(|it| !is_implied_entry(it));
            let first = index.saturating_sub(scope.len() - written);
            let places = first..written.min(index.saturating_add(1));
            let dot = if outer.is_empty() { "" } else { "." };
            places.rev().map(move |at| {
                (
                    format!("{outer}{dot}{}", scope[at].name()),
                    &scope[at].nested_type,
                )
            })
        });
        readings = deeper.take(INDEX_READINGS_MAX).collect();
    }
    readings.into_iter().map(|it| it.0).collect()
}
