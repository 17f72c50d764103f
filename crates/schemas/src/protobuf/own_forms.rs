//! The built-in messages whose JSON has a form of its own.

use std::sync::LazyLock;

use prost_reflect::{DescriptorPool, MessageDescriptor};

use crate::{Result, invalid};

/// True if the JSON of this message is not simply an object with its fields.
pub(super) fn has_own_form(kind: &MessageDescriptor) -> bool {
    const NAMES: &str = "Any BoolValue BytesValue DoubleValue Duration Empty FieldMask FloatValue Int32Value Int64Value ListValue \
                         StringValue Struct Timestamp UInt32Value UInt64Value Value";
    let name = kind.full_name().strip_prefix("google.protobuf.");
    name.is_some_and(|name| NAMES.split(' ').any(|it| it == name))
}

/// The conversions of those messages rely on their fields, and weigh nothing else. A file may repeat them, but not change them.
pub(super) fn check_own_forms(pool: &DescriptorPool) -> Result<()> {
    static KNOWN: LazyLock<Vec<MessageDescriptor>> = LazyLock::new(|| {
        let is_relied_on =
            |it: &MessageDescriptor| has_own_form(&it.parent_message().unwrap_or(it.clone()));
        DescriptorPool::global()
            .all_messages()
            .filter(is_relied_on)
            .collect()
    });
    let form = |message: &MessageDescriptor| {
        let fields = message.fields().map(|it| {
            let written = it.field_descriptor_proto();
            (
                it.number(),
                it.is_list(),
                format!("{:?}", it.kind()),
                written.default_value.clone(),
            )
        });
        (Vec::from_iter(fields), message.extension_ranges().len())
    };
    for known in &*KNOWN {
        if pool
            .get_message_by_name(known.full_name())
            .is_some_and(|it| form(&it) != form(known))
        {
            return Err(invalid(format_args!(
                "{} is a built-in type, but this definition has different fields",
                known.full_name()
            )));
        }
    }
    Ok(())
}
