//! `descriptor.proto`, which defines descriptors and their options. The copy in `prost-reflect` predates the released editions,
//! so it is updated here.

use std::sync::LazyLock;

use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, FieldDescriptor, FileDescriptor, MessageDescriptor};

use super::options;
use crate::{Result, invalid};

pub(super) const DESCRIPTORS: &str = "google/protobuf/descriptor.proto";

/// Messages gain these fields. Enums and extension ranges replace the older ones.
const UPDATES: &str = "
    enum Edition {
      EDITION_UNKNOWN = 0; EDITION_LEGACY = 900; EDITION_PROTO2 = 998; EDITION_PROTO3 = 999; EDITION_2023 = 1000; EDITION_2024 = 1001;
      EDITION_2026 = 1002; EDITION_UNSTABLE = 9999; EDITION_MAX = 2147483647;
    }
    enum SymbolVisibility { VISIBILITY_UNSET = 0; VISIBILITY_LOCAL = 1; VISIBILITY_EXPORT = 2; }
    message FileDescriptorProto { repeated string option_dependency = 15; }
    message DescriptorProto { optional SymbolVisibility visibility = 11; }
    message EnumDescriptorProto { optional SymbolVisibility visibility = 6; }
    message FileOptions { extensions 990 to 998, 1000 to max; }
    message EnumValueOptions { optional FieldOptions.FeatureSupport feature_support = 4; extensions 990 to 998, 1000 to max; }
    message FieldOptions {
      optional FeatureSupport feature_support = 22;
      message FeatureSupport {
        optional Edition edition_introduced = 1; optional Edition edition_deprecated = 2; optional string deprecation_warning = 3;
        optional Edition edition_removed = 4; optional string removal_error = 5;
      }
    }
    message FeatureSet {
      optional EnforceNamingStyle enforce_naming_style = 7;
      optional VisibilityFeature.DefaultSymbolVisibility default_symbol_visibility = 8;
      optional ProtoLimitsFeature.EnforceProtoLimits enforce_proto_limits = 9;
      extensions 1000 to 10000;
      enum Utf8Validation { UTF8_VALIDATION_UNKNOWN = 0; VERIFY = 2; NONE = 3; }
      enum EnforceNamingStyle { ENFORCE_NAMING_STYLE_UNKNOWN = 0; STYLE2024 = 1; STYLE_LEGACY = 2; STYLE2026 = 3; }
      message ProtoLimitsFeature {
        enum EnforceProtoLimits { PROTO_LIMITS_UNKNOWN = 0; LEGACY_NO_EXPLICIT_LIMITS = 1; PROTO_LIMITS2026 = 2; }
      }
      message VisibilityFeature {
        enum DefaultSymbolVisibility {
          DEFAULT_SYMBOL_VISIBILITY_UNKNOWN = 0; EXPORT_ALL = 1; EXPORT_TOP_LEVEL = 2; LOCAL_ALL = 3; STRICT = 4;
        }
      }
    }";

static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let old = DescriptorPool::global().get_file_by_name(DESCRIPTORS);
    let mut file = old.expect("it is built in").file_descriptor_proto().clone();
    let updates = protox_parse::parse(DESCRIPTORS, UPDATES).expect("the updates are valid");
    update_messages(&mut file.message_type, updates.message_type);
    replace_enums(&mut file.enum_type, updates.enum_type);
    let mut pool = DescriptorPool::new();
    pool.add_file_descriptor_proto(file)
        .expect("the updates link");
    pool
});

fn update_messages(all: &mut Vec<DescriptorProto>, updates: Vec<DescriptorProto>) {
    for update in updates {
        let Some(message) = all.iter_mut().find(|it| it.name == update.name) else {
            all.push(update);
            continue;
        };
        message.field.extend(update.field);
        if !update.extension_range.is_empty() {
            message.extension_range = update.extension_range;
        }
        update_messages(&mut message.nested_type, update.nested_type);
        replace_enums(&mut message.enum_type, update.enum_type);
    }
}

fn replace_enums(all: &mut Vec<EnumDescriptorProto>, updates: Vec<EnumDescriptorProto>) {
    all.retain(|old| updates.iter().all(|it| it.name != old.name));
    all.extend(updates);
}

/// One of the files of Protobuf itself.
pub(super) fn file(name: &str) -> Option<FileDescriptor> {
    match name {
        DESCRIPTORS => POOL.get_file_by_name(name),
        _ => DescriptorPool::global().get_file_by_name(name),
    }
}

/// The type of a file's descriptor, with the custom options that `pool` defines.
pub(super) fn descriptor_type(pool: &DescriptorPool) -> MessageDescriptor {
    const NAME: &str = "google.protobuf.FileDescriptorProto";
    let imported = pool.get_message_by_name(NAME);
    imported
        .filter(|it| it.parent_file().name() == DESCRIPTORS)
        .or_else(|| POOL.get_message_by_name(NAME))
        .expect("it is built in")
}

/// Serializers register `descriptor.proto` like any other import, in the version of their Protobuf library. The linker then encodes
/// options with that file's definitions, and panics unless the built-in ones can decode them. So a copy may add and omit
/// fields, but must not change their types.
pub(super) fn check_copy(pool: &DescriptorPool, file: &FileDescriptorProto) -> Result<()> {
    let known = |name: &str| {
        let message = DescriptorPool::global().get_message_by_name(name);
        message.filter(|it| it.parent_file().name() == DESCRIPTORS)
    };
    let is_known =
        |it: &DescriptorProto| known(&format!("google.protobuf.{}", it.name())).is_some();
    // The package can also be spelled as nested messages.
    let is_copy = match file.package() {
        "google.protobuf" => file.message_type.iter().any(is_known),
        "google" => file.message_type.iter().any(|it| it.name() == "protobuf"),
        "" => file.message_type.iter().any(|it| it.name() == "google"),
        _ => false,
    };
    let extends_copy = || pool.get_file_by_name(DESCRIPTORS).is_none() && has_options_type(pool);
    if !is_copy && !extends_copy() {
        return Ok(());
    }
    let (mut trial, mut file) = (pool.clone(), file.clone());
    options::remove_all(&mut file);
    trial.add_file_descriptor_proto(file).map_err(invalid)?;
    let form = |it: &FieldDescriptor| {
        let kind = it.kind();
        let is_message = kind.as_message().is_some();
        (it.is_list(), it.is_group(), is_message, format!("{kind:?}"))
    };
    for original in POOL.all_messages() {
        let Some(copy) = trial.get_message_by_name(original.full_name()) else {
            continue;
        };
        let is_changed = |it: &FieldDescriptor| {
            copy.get_extension(it.number()).is_some()
                || (copy.get_field(it.number())).is_some_and(|copy| form(&copy) != form(it))
        };
        if let Some(field) = original.fields().find(is_changed) {
            return Err(invalid(format_args!(
                "{} is a built-in type, and its field {} has a different type in the built-in definition: import {DESCRIPTORS}, which \
                 needs no reference",
                original.full_name(),
                field.number()
            )));
        }
    }
    Ok(())
}

fn has_options_type(pool: &DescriptorPool) -> bool {
    const KINDS: &str = "File Message Field Oneof Enum EnumValue Service Method ExtensionRange";
    KINDS.split(' ').any(|kind| {
        let name = format!("google.protobuf.{kind}Options");
        pool.get_message_by_name(&name).is_some()
    })
}
