//! Gives files with the same meaning the same text. Messages keep their order, because records name them by it.

use std::collections::BTreeMap;

use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::names::simple_type_name;
use super::options::{self, written};
use super::print::{in_camel_case, is_entry_of};

/// `linked` is the same file with full names.
pub(super) fn file(
    mut file: FileDescriptorProto,
    linked: &FileDescriptorProto,
) -> FileDescriptorProto {
    file.syntax.get_or_insert_with(|| "proto2".to_owned());
    options::each_list(&mut file, &mut options::normalize);
    fields(&mut file.extension, &linked.extension);
    messages(&mut file.message_type, &linked.message_type);
    file.enum_type.iter_mut().for_each(constants);
    let methods = file.service.iter_mut().flat_map(|it| &mut it.method);
    for (method, linked) in methods.zip(linked.service.iter().flat_map(|it| &it.method)) {
        (method.input_type, method.output_type) =
            (linked.input_type.clone(), linked.output_type.clone());
    }
    file
}

fn messages(all: &mut [DescriptorProto], linked: &[DescriptorProto]) {
    for (message, linked) in all.iter_mut().zip(linked) {
        fields(&mut message.field, &linked.field);
        fields(&mut message.extension, &linked.extension);
        messages(&mut message.nested_type, &linked.nested_type);
        message.enum_type.iter_mut().for_each(constants);
        message.reserved_range.sort_by_key(|it| it.start);
        message.extension_range.sort_by_key(|it| it.start);
        message.reserved_name.sort();
        shorten_maps(message);
    }
}

/// A descriptor spells the entries of maps out. Those that `map<K, V>` can stand for are marked as the parser marks its own.
fn shorten_maps(message: &mut DescriptorProto) {
    let scope = format!(".{}", message.name());
    let is_in_scope = |it: &&FieldDescriptorProto| {
        it.type_name()
            .rsplit_once('.')
            .is_some_and(|it| it.0.ends_with(&scope))
    };
    let lists = message
        .field
        .iter()
        .filter(|it| it.label() == Label::Repeated)
        .filter(is_in_scope);
    let lists = BTreeMap::from_iter(lists.map(|it| (simple_type_name(it), it)));
    for entry in &mut message.nested_type {
        let is_map = lists
            .get(entry.name())
            .is_some_and(|it| is_entry_of(it, entry))
            && entry
                .field
                .iter()
                .map(FieldDescriptorProto::name)
                .eq(["key", "value"])
            && entry.nested_type.len() + entry.enum_type.len() + entry.extension.len() == 0
            && written!(entry)
                .iter()
                .any(|it| options::name(it) == "map_entry" && it.identifier_value() == "true");
        if is_map {
            entry.options.get_or_insert_default().map_entry = Some(true);
        }
    }
}

fn fields(all: &mut [FieldDescriptorProto], linked: &[FieldDescriptorProto]) {
    for (field, linked) in all.iter_mut().zip(linked) {
        (field.r#type, field.type_name, field.extendee) = (
            linked.r#type,
            linked.type_name.clone(),
            linked.extendee.clone(),
        );
        let usual = in_camel_case(field.name(), false);
        field.json_name.take_if(|it| *it == usual);
    }
    all.sort_by(|a, b| (&a.extendee, a.number).cmp(&(&b.extendee, b.number)));
}

/// The first constant stays, because it is the default.
fn constants(choice: &mut EnumDescriptorProto) {
    if let [_, others @ ..] = &mut choice.value[..] {
        others.sort_by_key(|it| it.number);
    }
    choice.reserved_range.sort_by_key(|it| it.start);
    choice.reserved_name.sort();
}
