//! Resolves the features of editions. The linker knows only proto2 and proto3, so a file is *lowered* to the proto2 file with the
//! same wire format. Comparisons and records use that file.
//!
//! | Feature | Lowered to |
//! | --- | --- |
//! | `field_presence = LEGACY_REQUIRED` | the label `required` |
//! | `field_presence = IMPLICIT` | a marker that [`has_presence`] reads |
//! | `message_encoding = DELIMITED` | a group |
//! | `repeated_field_encoding = PACKED` | the option `packed` |

use std::collections::BTreeSet;

use prost_reflect::FieldDescriptor;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};

use super::names::simple_type_name;
use super::options::{self, written};
use crate::{Result, invalid, short};

/// The features in effect for an element. It inherits those that it does not set from the enclosing element.
#[derive(Clone, Copy)]
pub(super) struct Features {
    presence: Presence,
    is_packed: bool,
    is_delimited: bool,
    is_enum_open: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Presence {
    Explicit,
    Implicit,
    Required,
}

impl Features {
    /// All supported editions have the same defaults for the wire format.
    pub(super) const EDITIONS: Features = Features {
        presence: Presence::Explicit,
        is_packed: true,
        is_delimited: false,
        is_enum_open: true,
    };

    /// For a proto3 file that fails the linker's checks of proto3. Its enums may begin with any number.
    pub(super) const PROTO3: Features = Features {
        presence: Presence::Implicit,
        is_enum_open: false,
        ..Features::EDITIONS
    };

    fn with(mut self, options: &[UninterpretedOption]) -> Features {
        for (name, value) in options::features(options) {
            match (&*name, &*value) {
                ("field_presence", "IMPLICIT") => self.presence = Presence::Implicit,
                ("field_presence", "LEGACY_REQUIRED") => self.presence = Presence::Required,
                ("field_presence", _) => self.presence = Presence::Explicit,
                ("repeated_field_encoding", value) => self.is_packed = value == "PACKED",
                ("message_encoding", value) => self.is_delimited = value == "DELIMITED",
                ("enum_type", value) => self.is_enum_open = value == "OPEN",
                _ => {}
            }
        }
        self
    }
}

/// True if a message can tell whether this field is set.
pub(super) fn has_presence(field: &FieldDescriptor) -> bool {
    let is_implicit = field.field_descriptor_proto().proto3_optional == Some(false);
    field.supports_presence() && (!is_implicit || field.kind().as_message().is_some())
}

pub(super) fn lower(file: &mut FileDescriptorProto, defaults: Features) -> Result<()> {
    let features = defaults.with(written!(file));
    for field in &mut file.extension {
        lower_field(field, features)?;
    }
    lower_types(&mut file.message_type, &file.enum_type, features)
}

/// The parser has bounded the depth.
fn lower_types(
    messages: &mut [DescriptorProto],
    enums: &[EnumDescriptorProto],
    outer: Features,
) -> Result<()> {
    let starts_with_zero =
        |it: &EnumDescriptorProto| it.value.iter().take(1).all(|it| it.number() == 0);
    if let Some(it) =
        (enums.iter()).find(|it| outer.with(written!(it)).is_enum_open && !starts_with_zero(it))
    {
        return Err(invalid(format_args!(
            "the first value of the open enum {} must be 0: change it, or set features.enum_type = CLOSED",
            short(it.name())
        )));
    }
    for message in messages {
        let mut features = outer.with(written!(message));
        // Maps always have a length prefix, and so do their values.
        features.is_delimited &= !options::is_map_entry(message);
        let entries = (message.nested_type.iter()).filter(|it| options::is_map_entry(it));
        let entries = BTreeSet::from_iter(entries.map(DescriptorProto::name));
        let oneofs =
            Vec::from_iter((message.oneof_decl.iter()).map(|it| features.with(written!(it))));
        for field in message.field.iter_mut().chain(&mut message.extension) {
            let oneof = field.oneof_index.and_then(|at| oneofs.get(at as usize));
            let mut inherited = *oneof.unwrap_or(&features);
            inherited.is_delimited &= !entries.contains(simple_type_name(field));
            lower_field(field, inherited)?;
        }
        lower_types(&mut message.nested_type, &message.enum_type, features)?;
    }
    Ok(())
}

fn lower_field(field: &mut FieldDescriptorProto, inherited: Features) -> Result<()> {
    let features = inherited.with(written!(field));
    // `map<K, V>` already has its type. The linker ignores this type if the name is that of an enum.
    if features.is_delimited && field.r#type.is_none() {
        field.set_type(Type::Group);
    }
    if field.label() == Label::Repeated {
        if !(written!(field).iter()).any(|it| options::name(it) == "packed") {
            field.options.get_or_insert_default().packed = Some(features.is_packed);
        }
        return Ok(());
    }
    match features.presence {
        _ if field.oneof_index.is_some() || field.extendee.is_some() => {}
        Presence::Explicit => {}
        Presence::Required => field.set_label(Label::Required),
        Presence::Implicit if field.default_value.is_some() => {
            return Err(invalid(format_args!(
                "the field {} has implicit presence, so it cannot have a default",
                short(field.name())
            )));
        }
        Presence::Implicit => field.proto3_optional = Some(false),
    }
    Ok(())
}
