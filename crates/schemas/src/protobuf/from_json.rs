//! Reads a message from JSON. `prost-reflect` reads the fields of one message at a time, and this code descends. So it can take
//! an unknown type in an `Any`, and refuse an extension on which the encoder would panic.

use std::collections::HashMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::Any;
use prost_reflect::{
    DescriptorPool, DynamicMessage, ExtensionDescriptor, Kind, MapKey, MessageDescriptor, Value,
};

use super::builtin::{ANY, type_by_url};
use super::features::has_presence;
use super::own_forms::has_own_form;
use super::weigh::{ITEM_BYTES, MESSAGE_BYTES, Weight};
use crate::json::{Json, Object, without_position};
use crate::{Result, invalid, short};

/// The parser of JSON has bounded the depth.
pub(super) fn message(kind: &MessageDescriptor, json: &Json) -> Result<DynamicMessage> {
    let mut reader = Reader {
        pool: kind.parent_pool(),
        weight: Weight::default(),
    };
    reader.weight.add(weight_of(json))?;
    reader.message(kind, json)
}

fn weight_of(value: &Json) -> usize {
    match value {
        Json::Array(items) => ITEM_BYTES + items.iter().map(weight_of).sum::<usize>(),
        Json::Object(members) => MESSAGE_BYTES + members.values().map(weight_of).sum::<usize>(),
        _ => ITEM_BYTES,
    }
}

struct Reader<'a> {
    pool: &'a DescriptorPool,
    weight: Weight,
}

impl Reader<'_> {
    fn message(&mut self, kind: &MessageDescriptor, json: &Json) -> Result<DynamicMessage> {
        match json {
            Json::Object(members) if kind.full_name() == ANY => {
                let mut message = DynamicMessage::new(kind.clone());
                message
                    .transcode_from(&self.any(members)?)
                    .map_err(invalid)?;
                Ok(message)
            }
            Json::Object(members) if !has_own_form(kind) => self.members(kind, members, None),
            _ => flat(kind, &json.to_string()),
        }
    }

    fn members(
        &mut self,
        kind: &MessageDescriptor,
        members: &Object,
        except: Option<&str>,
    ) -> Result<DynamicMessage> {
        let (mut plain, mut fields, mut extensions) = (Vec::new(), Vec::new(), Vec::new());
        for (name, json) in members.iter().filter(|it| Some(&**it.0) != except) {
            let field = kind
                .get_field_by_json_name(name)
                .or_else(|| kind.get_field_by_name(name));
            self.weight.add_search(kind, field.as_ref())?;
            if let Some(field) = field {
                if let Some(value) =
                    self.messages(&field.kind(), field.is_list(), field.is_map(), json)?
                {
                    fields.push((field, value));
                    continue;
                }
            } else if let Some(field) = extension(kind, name)?
                && let Some(value) =
                    self.messages(&field.kind(), field.is_list(), field.is_map(), json)?
            {
                extensions.push((field, value));
                continue;
            }
            plain.push(format!("{}:{json}", Json::String(name.clone())));
        }
        let mut message = flat(kind, &format!("{{{}}}", plain.join(",")))?;
        // The encoder does not know implicit presence in editions, and would write the zero values.
        let zeros = message
            .fields()
            .filter(|(field, value)| !has_presence(field) && value.is_default_for_field(field));
        for field in Vec::from_iter(zeros.map(|it| it.0)) {
            message.clear_field(&field);
        }
        for (field, value) in fields {
            if let Some(oneof) = field.containing_oneof()
                && oneof.fields().any(|it| message.has_field(&it))
            {
                return Err(invalid(format_args!(
                    "multiple fields provided for oneof '{}'",
                    oneof.name()
                )));
            }
            message
                .try_set_field(&field, value)
                .map_err(|_| invalid("a field has the wrong type"))?;
        }
        for (field, value) in extensions {
            *message.get_extension_mut(&field) = value;
        }
        Ok(message)
    }

    /// The value of a field, if it consists of messages.
    fn messages(
        &mut self,
        kind: &Kind,
        is_list: bool,
        is_map: bool,
        json: &Json,
    ) -> Result<Option<Value>> {
        let Kind::Message(kind) = kind else {
            return Ok(None);
        };
        Ok(Some(match json {
            Json::Array(items) if is_list => {
                let mut list = Vec::with_capacity(items.len());
                for item in items {
                    list.push(Value::Message(self.message(kind, item)?));
                }
                Value::List(list)
            }
            Json::Object(members) if is_map => {
                let Kind::Message(inner) = kind.map_entry_value_field().kind() else {
                    return Ok(None);
                };
                let (keys, mut map) = (kind.map_entry_key_field().kind(), HashMap::new());
                for (key, item) in members.iter() {
                    map.insert(
                        map_key(&keys, key)?,
                        Value::Message(self.message(&inner, item)?),
                    );
                }
                Value::Map(map)
            }
            Json::Object(_) if !is_list => Value::Message(self.message(kind, json)?),
            _ => return Ok(None),
        }))
    }

    fn any(&mut self, members: &Object) -> Result<Any> {
        if members.is_empty() {
            return Ok(Any::default());
        }
        let url = members.get("@type").and_then(Json::as_str);
        let url = url.ok_or_else(|| invalid("an Any needs \"@type\", with the URL of its type"))?;
        let only = members.get("value").filter(|_| members.len() == 2);
        let value = match type_by_url(self.pool, url) {
            Some(kind) if has_own_form(&kind) => {
                let missing = || invalid(format_args!("an Any with {} must have exactly the fields \"@type\" and \"value\"", kind.full_name()));
                self.message(&kind, only.ok_or_else(missing)?)?.encode_to_vec()
            }
            Some(kind) => self.members(&kind, members, Some("@type"))?.encode_to_vec(),
            None => only.and_then(|it| BASE64_STANDARD.decode(it.as_str()?).ok()).ok_or_else(|| {
                invalid(format_args!(
                    "the schema does not know {}: import that type, or give its bytes in base64 as \"value\"",
                    short(url)
                ))
            })?,
        };
        Ok(Any {
            type_url: url.to_owned(),
            value,
        })
    }
}

fn flat(kind: &MessageDescriptor, json: &str) -> Result<DynamicMessage> {
    let message =
        DynamicMessage::deserialize(kind.clone(), &mut serde_json::Deserializer::from_str(json));
    // The position is one in a text that the user has not seen.
    message.map_err(|why| invalid(without_position(&why)))
}

/// The encoder finds an extension by its number, so only the first with each number can be written.
fn extension(kind: &MessageDescriptor, name: &str) -> Result<Option<ExtensionDescriptor>> {
    let Some(found) = kind.get_extension_by_json_name(name) else {
        return Ok(None);
    };
    match kind.get_extension(found.number()) {
        Some(first) if first.full_name() != found.full_name() => Err(invalid(format_args!(
            "the extensions {} and {} both have the number {}: give one of them another",
            first.full_name(),
            found.full_name(),
            found.number()
        ))),
        _ => Ok(Some(found)),
    }
}

fn map_key(kind: &Kind, text: &str) -> Result<MapKey> {
    let key = match kind {
        Kind::Bool => text.parse().ok().map(MapKey::Bool),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => text.parse().ok().map(MapKey::I32),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => text.parse().ok().map(MapKey::I64),
        Kind::Uint32 | Kind::Fixed32 => text.parse().ok().map(MapKey::U32),
        Kind::Uint64 | Kind::Fixed64 => text.parse().ok().map(MapKey::U64),
        _ => Some(MapKey::String(text.to_owned())),
    };
    key.ok_or_else(|| {
        invalid(format_args!(
            "the key {} is not a valid {kind:?}",
            short(text)
        ))
    })
}
