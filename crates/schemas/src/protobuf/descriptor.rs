//! Converts between a file's descriptor and its source. Clients in most languages have only the descriptor.

use std::collections::{BTreeSet, VecDeque};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::text_format::FormatOptions;
use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor, Kind, ReflectMessage, Value};

use super::edition::Edition;
use super::options::{self, Order};
use super::parse::ParsedFile;
use super::print;
use super::standard::descriptor_type;
use super::weigh::{MESSAGE_BYTES, Weight};
use crate::limits::Budget;
use crate::{Result, invalid};

/// The source has the options that `pool` defines. Also returns true if the file has others.
pub(super) fn source(
    bytes: &[u8],
    pool: &DescriptorPool,
    budget: &mut Budget,
) -> Result<(String, bool)> {
    const NEITHER: &str = "it is neither .proto source nor a base64-encoded descriptor";
    let damaged = |why| invalid(why).within(NEITHER);
    let known = descriptor_type(pool);
    let mut weight = Weight::default();
    weight
        .add_message(Some(&known), &mut &*bytes, 0)
        .map_err(|why| why.within(NEITHER))?;
    budget.spend(weight.bytes / MESSAGE_BYTES / 2)?;
    let mut message = DynamicMessage::decode(known, bytes).map_err(damaged)?;
    let edition = Edition::of_descriptor(&mut message)?;
    let has_unknown_options = unlink(&mut message, Order::Maps);
    let mut file: FileDescriptorProto = message.transcode_to().map_err(damaged)?;
    file.syntax = file
        .syntax
        .filter(|it| !it.is_empty())
        .or_else(|| Some("proto2".to_owned()));
    let option_imports = edition.iter().flat_map(|it| &it.option_imports);
    file.dependency.extend(option_imports.cloned());
    let source = print::file(&ParsedFile { file, edition }, false)?;
    Ok((source, has_unknown_options))
}

/// The descriptor in base64. `bytes` is the form of `written` that the linker got, with other imports and without an edition.
/// Clients fail on an import that they cannot load, so the result has only those that `is_available`.
pub(super) fn serialized(
    written: &ParsedFile,
    bytes: &[u8],
    is_available: impl Fn(&str) -> bool,
) -> Result<String> {
    // Unlike a plain descriptor, a dynamic one keeps custom options.
    let kind = descriptor_type(&DescriptorPool::new());
    let mut file = DynamicMessage::decode(kind, bytes).map_err(invalid)?;
    let public_indexes = BTreeSet::from_iter(&written.file.public_dependency);
    let (mut names, mut public) = (Vec::new(), Vec::new());
    for (at, name) in (0..).zip(&written.file.dependency) {
        if is_available(name) && !written.is_option_import(name) {
            let index = Value::I32(names.len() as i32);
            public.extend(public_indexes.contains(&at).then_some(index));
            names.push(Value::String(name.clone()));
        }
    }
    file.set_field_by_name("dependency", Value::List(names));
    file.set_field_by_name("public_dependency", Value::List(public));
    file.clear_field_by_name("weak_dependency");
    if let Some(edition) = &written.edition {
        edition.write_to(&mut file);
    } else if let Some(syntax) = &written.file.syntax {
        file.set_field_by_name("syntax", Value::String(syntax.clone()));
    }
    Ok(BASE64_STANDARD.encode(file.encode_to_vec()))
}

/// `written`, with each option as a client's descriptor would have it. `None` if one of them cannot be printed so.
pub(super) fn with_linked_options(
    written: &FileDescriptorProto,
    linked: &FileDescriptor,
) -> Option<FileDescriptorProto> {
    let kind = descriptor_type(linked.parent_pool());
    let mut message = Weight::default()
        .decode(kind, &linked.encode_to_vec(), 0)
        .ok()?;
    unlink(&mut message, Order::Normal);
    let mut lists = VecDeque::new();
    options::each_list(&mut message.transcode_to().ok()?, &mut |it| {
        lists.push_back(std::mem::take(it))
    });
    let mut is_whole = lists
        .iter()
        .flatten()
        .all(|it| options::value(it, Order::Written).is_ok());
    let mut file = written.clone();
    options::each_list(&mut file, &mut |it| match lists.pop_front() {
        Some(list) => *it = list,
        None => is_whole = false,
    });
    (is_whole && lists.is_empty()).then_some(file)
}

/// Puts all options back into the form in which they were written. Returns true if it has dropped unknown ones. The decoder has
/// bounded the depth.
fn unlink(message: &mut DynamicMessage, order: Order) -> bool {
    let mut has_dropped = false;
    for (field, value) in message.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => {
                has_dropped |= has_unknown_fields(options);
                *options = as_written(options, order);
            }
            Value::List(items) => {
                for item in items.iter_mut().filter_map(Value::as_message_mut) {
                    has_dropped |= unlink(item, order);
                }
            }
            _ => {}
        }
    }
    has_dropped
}

/// The value of an option can have extensions too, such as the features of a language.
fn has_unknown_fields(message: &DynamicMessage) -> bool {
    let values = (message.fields().map(|it| it.1)).chain(message.extensions().map(|it| it.1));
    let values = values.flat_map(|it| it.as_list().unwrap_or(std::slice::from_ref(it)));
    message.unknown_fields().next().is_some()
        || values.filter_map(Value::as_message).any(has_unknown_fields)
}

fn as_written(options: &DynamicMessage, order: Order) -> DynamicMessage {
    const WRITTEN: &str = "uninterpreted_option";
    let own = options
        .fields()
        .map(|(it, value)| (it.name().to_owned(), false, it.kind(), value));
    let custom = options
        .extensions()
        .map(|(it, value)| (it.full_name().to_owned(), true, it.kind(), value));
    let mut written = DynamicMessage::new(options.descriptor());
    let Some(Kind::Message(item)) = options
        .descriptor()
        .get_field_by_name(WRITTEN)
        .map(|it| it.kind())
    else {
        return written;
    };
    let mut items = Vec::new();
    for (name_part, is_extension, kind, value) in own.filter(|it| it.0 != WRITTEN).chain(custom) {
        for value in value.as_list().unwrap_or(std::slice::from_ref(value)) {
            let name = vec![NamePart {
                name_part: name_part.clone(),
                is_extension,
            }];
            let mut converted = DynamicMessage::new(item.clone());
            if converted
                .transcode_from(&UninterpretedOption {
                    name,
                    ..option_value(value, &kind, order)
                })
                .is_ok()
            {
                items.push(Value::Message(converted));
            }
        }
    }
    written.set_field_by_name(WRITTEN, Value::List(items));
    written
}

fn option_value(value: &Value, kind: &Kind, order: Order) -> UninterpretedOption {
    let mut option = UninterpretedOption::default();
    match value {
        Value::String(text) => option.string_value = Some(text.as_bytes().to_vec()),
        Value::Bytes(bytes) => option.string_value = Some(bytes.to_vec()),
        Value::Message(message) => {
            // An `Any` stays bytes, because nothing bounds the depth within it.
            let text = message.to_text_format_with_options(&FormatOptions::new().expand_any(false));
            // The printer wants the spaces of the parser.
            let parsed = protox_parse::parse("", &format!("option a = {{{text}}};"));
            let parsed = parsed
                .ok()
                .and_then(|it| it.options?.uninterpreted_option.pop());
            option.identifier_value = parsed.and_then(|it| options::value(&it, order).ok());
        }
        Value::EnumNumber(number) => {
            let constant = kind.as_enum().and_then(|it| it.get_value(*number));
            option.identifier_value =
                Some(constant.map_or_else(|| number.to_string(), |it| it.name().to_owned()));
        }
        // An extension cannot be a map.
        Value::Map(_) => {}
        // Rust prints `NaN`, which `protoc` rejects.
        Value::F32(number) if number.is_nan() => option.double_value = Some(f64::NAN),
        Value::F64(number) if number.is_nan() => option.double_value = Some(f64::NAN),
        // Numbers and booleans are printed as they are.
        other => option.identifier_value = Some(other.to_string()),
    }
    option
}
