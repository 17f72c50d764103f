//! Protobuf's binary encoding. Fields that the file does not describe, such as those of imported types, show their numbers.

use std::collections::BTreeMap;

use super::decoder::Decoder;
use super::proto_file::{Field, File};
use crate::telemetry::protobuf::{FIXED_32, FIXED_64, Fields, Input, VARINT, Wire, zigzag};

/// The name of a type, and its scope if the file has it.
type Kind<'f> = (&'f str, Option<usize>);

/// The values of a message, by the numbers of their fields.
fn fields(bytes: &[u8]) -> Option<BTreeMap<u64, Vec<Wire<'_>>>> {
    let mut fields = BTreeMap::<_, Vec<_>>::new();
    for field in Fields(bytes) {
        let (number, value) = field.ok().filter(|(number, _)| *number > 0)?;
        fields.entry(number).or_default().push(value);
    }
    Some(fields)
}

/// The bytes begin with the path to their message in the file. An empty path means the first message.
pub(super) fn decode(file: &File, d: &mut Decoder<'_>) -> Option<()> {
    let (len, mut scope) = (d.input.signed()?, 0);
    for _ in 0..len.max(1) {
        let index = if len == 0 { 0 } else { d.input.signed()? };
        scope = *file.scopes[scope]
            .messages
            .get(usize::try_from(index).ok()?)?;
    }
    let bytes = std::mem::take(&mut d.input.0);
    Message { file, scope }.decode(bytes, d)
}

#[derive(Clone, Copy)]
struct Message<'f> {
    file: &'f File,
    /// The file's own scope has no fields, so it stands for unknown messages.
    scope: usize,
}

impl Message<'_> {
    fn decode(self, bytes: &[u8], d: &mut Decoder<'_>) -> Option<()> {
        d.object(|d| {
            for (number, values) in fields(bytes)? {
                match self.file.scopes[self.scope].fields.get(&number) {
                    Some(field) => self.field(field, &values, d)?,
                    None => {
                        let unknown = Field {
                            name: number.to_string(),
                            kind: String::new(),
                            scope: None,
                            key: None,
                            is_repeated: values.len() > 1,
                        };
                        self.field(&unknown, &values, d)?;
                    }
                }
            }
            Some(())
        })
    }

    fn field(self, field: &Field, values: &[Wire<'_>], d: &mut Decoder<'_>) -> Option<()> {
        d.field(&field.name)?;
        let (kind, mut all) = ((&*field.kind, field.scope), values.iter());
        match &field.key {
            Some(key) => d.object(|d| all.try_for_each(|it| self.entry(key, kind, *it, d))),
            None if field.is_repeated => {
                d.array(|d| all.try_for_each(|it| self.elements(kind, *it, d)))
            }
            None => self.value(kind, *values.last()?, d),
        }
    }

    /// An entry of a map is a message with the key and the value. It may omit a default.
    fn entry(
        self,
        key_kind: &str,
        kind: Kind<'_>,
        entry: Wire<'_>,
        d: &mut Decoder<'_>,
    ) -> Option<()> {
        let Wire::Bytes(bytes) = entry else {
            return None;
        };
        let fields = fields(bytes)?;
        let last = |number: u64| fields.get(&number)?.last().copied();
        let key = match last(1) {
            Some(Wire::Bytes(text)) => str::from_utf8(text).ok()?.to_owned(),
            None if key_kind == "string" => String::new(),
            number => {
                let mut key = Decoder::new(&[], usize::MAX);
                self.value(
                    (key_kind, None),
                    number.unwrap_or(Wire::Varint(0)),
                    &mut key,
                )?;
                key.finish()?
            }
        };
        d.field(&key)?;
        match last(2) {
            Some(value) => self.value(kind, value, d),
            None => d.value(()),
        }
    }

    /// Numbers may be packed: many in one value.
    fn elements(self, kind: Kind<'_>, value: Wire<'_>, d: &mut Decoder<'_>) -> Option<()> {
        let is_enum = |at: usize| self.file.scopes[at].symbols.is_some();
        let packed = match kind.0 {
            "double" | "fixed64" | "sfixed64" => Some(FIXED_64),
            "float" | "fixed32" | "sfixed32" => Some(FIXED_32),
            "bool" | "int32" | "int64" | "uint32" | "uint64" | "sint32" | "sint64" => Some(VARINT),
            _ => kind.1.is_some_and(is_enum).then_some(VARINT),
        };
        let (Some(wire_type), Wire::Bytes(bytes)) = (packed, value) else {
            d.element()?;
            return self.value(kind, value, d);
        };
        let mut input = Input(bytes);
        while !input.0.is_empty() {
            d.element()?;
            self.value(kind, input.wire(wire_type)?, d)?;
        }
        Some(())
    }

    fn value(self, kind: Kind<'_>, value: Wire<'_>, d: &mut Decoder<'_>) -> Option<()> {
        let (kind, scope) = kind;
        match (value, kind) {
            (Wire::Varint(it), "bool") => d.value(it != 0),
            (Wire::Varint(it), "sint32" | "sint64") => d.value(zigzag(it)),
            (Wire::Varint(it), "uint32" | "uint64") => d.value(it),
            (Wire::Varint(it), _) => {
                let symbols = scope.and_then(|at| self.file.scopes[at].symbols.as_ref());
                match symbols.and_then(|symbols| symbols.get(&(it as i32))) {
                    Some(symbol) => d.value(symbol),
                    None => d.value(it as i64),
                }
            }
            (Wire::Fixed64(it), "double") => d.value(f64::from_le_bytes(it)),
            (Wire::Fixed64(it), "sfixed64") => d.value(i64::from_le_bytes(it)),
            (Wire::Fixed64(it), _) => d.value(u64::from_le_bytes(it)),
            (Wire::Fixed32(it), "float") => d.value(f32::from_le_bytes(it)),
            (Wire::Fixed32(it), "sfixed32") => d.value(i32::from_le_bytes(it)),
            (Wire::Fixed32(it), _) => d.value(u32::from_le_bytes(it)),
            (Wire::Bytes(it), "string") => d.value(str::from_utf8(it).ok()?),
            (Wire::Bytes(it), "bytes") => d.bytes(it),
            // Without a type, the bytes may be a text as well as a message.
            (Wire::Bytes(it), "") => match str::from_utf8(it) {
                Ok(text) if !text.contains(char::is_control) => d.value(text),
                _ => d.bytes(it),
            },
            (Wire::Bytes(it), _) if scope.is_none() && fields(it).is_none() => d.bytes(it),
            (Wire::Bytes(it), _) => {
                let scope = scope.unwrap_or(0);
                Message { scope, ..self }.decode(it, d)
            }
        }
    }
}
