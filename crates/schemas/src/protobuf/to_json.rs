//! Writes a message as JSON, by Protobuf's own mapping. `prost-reflect` does that only for the types with a form of their own:
//! it fails on an unknown type in an `Any`, follows known ones to any depth, and gives maps another order each time.

use std::io::{self, Write};

use base64::display::Base64Display;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost_types::Any;
use prost_reflect::{
    DescriptorPool, DynamicMessage, Kind, MapKey, ReflectMessage, SerializeOptions, Value,
};

use super::builtin::{ANY, type_by_url};
use super::features::has_presence;
use super::own_forms::has_own_form;
use super::weigh::Weight;
use crate::limits::{beyond_room, deeper};
use crate::{Result, Style, invalid};

pub(super) fn text(
    message: &DynamicMessage,
    weight: Weight,
    style: Style,
    room: usize,
) -> Result<String> {
    let mut writer = Writer {
        pool: message.descriptor().parent_pool().clone(),
        is_readable: style == Style::Readable,
        weight,
        out: Room {
            bytes: Vec::new(),
            room,
            is_full: false,
        },
    };
    match writer.message(message, 0) {
        Ok(()) => String::from_utf8(writer.out.bytes).map_err(invalid),
        Err(_) if writer.out.is_full => Err(beyond_room(room)),
        Err(why) => Err(why),
    }
}

struct Writer {
    pool: DescriptorPool,
    is_readable: bool,
    weight: Weight,
    out: Room,
}

impl Writer {
    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let (kind, depth) = (message.descriptor(), deeper(depth)?);
        if kind.full_name() == ANY {
            return self.any(message.transcode_to().map_err(invalid)?, depth);
        }
        if has_own_form(&kind) {
            let options = SerializeOptions::new().stringify_64_bit_integers(!self.is_readable);
            let mut serializer = serde_json::Serializer::new(&mut self.out);
            return message
                .serialize_with_options(&mut serializer, &options)
                .map_err(invalid);
        }
        self.put("{")?;
        self.members(message, depth)?;
        self.put("}")
    }

    /// A record leaves out 0, false and empty text. They are values all the same, unless the field can tell that it is not set.
    fn members(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let kind = message.descriptor();
        self.weight.add(kind.fields().len())?;
        for field in kind.fields() {
            if !has_presence(&field) || message.has_field(&field) {
                self.key(if self.is_readable {
                    field.name()
                } else {
                    field.json_name()
                })?;
                self.value(&message.get_field(&field), &field.kind(), depth)?;
            }
        }
        for (field, value) in message.extensions() {
            self.key(field.json_name())?;
            self.value(value, &field.kind(), depth)?;
        }
        Ok(())
    }

    /// The value of an unknown type stays bytes.
    fn any(&mut self, any: Any, depth: usize) -> Result<()> {
        if any == Any::default() {
            return self.put("{}");
        }
        self.put("{")?;
        self.key("@type")?;
        self.string(&any.type_url)?;
        if let Some(kind) = type_by_url(&self.pool, &any.type_url) {
            self.weight.add(any.value.len())?;
            let inner = self.weight.decode(kind, &any.value, depth)?;
            if has_own_form(&inner.descriptor()) {
                self.key("value")?;
                self.message(&inner, depth)?;
            } else {
                self.members(&inner, depth)?;
            }
        } else {
            self.key("value")?;
            self.value(&Value::Bytes(any.value.into()), &Kind::Bytes, depth)?;
        }
        self.put("}")
    }

    fn value(&mut self, value: &Value, kind: &Kind, depth: usize) -> Result<()> {
        let quote = if self.is_readable { "" } else { "\"" };
        match value {
            Value::Bool(it) => write!(self.out, "{it}"),
            Value::I32(it) => write!(self.out, "{it}"),
            Value::U32(it) => write!(self.out, "{it}"),
            Value::I64(it) => write!(self.out, "{quote}{it}{quote}"),
            Value::U64(it) => write!(self.out, "{quote}{it}{quote}"),
            Value::F32(it) if it.is_finite() => {
                Ok(serde_json::to_writer(&mut self.out, it).map_err(invalid)?)
            }
            Value::F64(it) if it.is_finite() => {
                Ok(serde_json::to_writer(&mut self.out, it).map_err(invalid)?)
            }
            Value::F32(it) => return self.string(name_of_float((*it).into())),
            Value::F64(it) => return self.string(name_of_float(*it)),
            Value::String(it) => return self.string(it),
            Value::Bytes(it) => {
                write!(self.out, "\"{}\"", Base64Display::new(it, &BASE64_STANDARD))
            }
            Value::EnumNumber(number) => match kind.as_enum() {
                Some(it) if it.full_name() == "google.protobuf.NullValue" => {
                    return self.put("null");
                }
                Some(it) if let Some(constant) = it.get_value(*number) => {
                    return self.string(constant.name());
                }
                _ => write!(self.out, "{number}"),
            },
            Value::Message(it) => return self.message(it, depth),
            Value::List(items) => {
                self.put("[")?;
                for item in items {
                    self.comma()?;
                    self.value(item, kind, depth)?;
                }
                return self.put("]");
            }
            Value::Map(entries) => {
                let kind = kind.as_message().and_then(|it| it.get_field(2));
                let kind = kind.ok_or_else(|| invalid("a map has no values"))?.kind();
                let mut entries = Vec::from_iter(entries);
                entries.sort_unstable_by_key(|it| it.0);
                self.put("{")?;
                for (key, value) in entries {
                    match key {
                        MapKey::String(key) => self.key(key)?,
                        other => self.key(&Value::from(other.clone()).to_string())?,
                    }
                    self.value(value, &kind, depth)?;
                }
                return self.put("}");
            }
        }
        .map_err(invalid)
    }

    fn key(&mut self, name: &str) -> Result<()> {
        self.comma()?;
        self.string(name)?;
        self.put(":")
    }

    fn comma(&mut self) -> Result<()> {
        let is_first = matches!(self.out.bytes.last(), Some(b'{' | b'['));
        self.put(if is_first { "" } else { "," })
    }

    fn string(&mut self, text: &str) -> Result<()> {
        serde_json::to_writer(&mut self.out, text).map_err(invalid)
    }

    fn put(&mut self, text: &str) -> Result<()> {
        self.out.write_all(text.as_bytes()).map_err(invalid)
    }
}

fn name_of_float(number: f64) -> &'static str {
    match number {
        f64::INFINITY => "Infinity",
        f64::NEG_INFINITY => "-Infinity",
        _ => "NaN",
    }
}

struct Room {
    bytes: Vec<u8>,
    room: usize,
    is_full: bool,
}

impl Write for Room {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.is_full |= self.bytes.len() + bytes.len() > self.room;
        if self.is_full {
            Ok(0)
        } else {
            self.bytes.write(bytes)
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
