//! Reads and writes the bytes of records, with the crate `apache-avro`.
//!
//! That crate refuses some schemas that registries hold, and converts logical types. So it gets only the skeleton of a schema, in
//! which numbers stand for all names.

use std::sync::Once;

use apache_avro::error::Details;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::types::Value;
use apache_avro::writer::datum::GenericDatumWriter;
use apache_avro::{Schema, util};
use serde_json::json;

use super::logical::Logical;
use super::{Avro, Kind, TypeId};
use crate::limits::{NESTING_MAX, VALUE_BYTES_MAX, beyond_memory, deeper, too_deep};
use crate::{Error, Result, invalid};

type Coders<'a> = (GenericDatumReader<'a>, GenericDatumWriter<'a>);

self_cell::self_cell!(
    struct Skeleton {
        owner: Schema,
        #[covariant]
        dependent: Coders,
    }
);

pub(super) struct Codec {
    skeleton: Skeleton,
    /// By type.
    pub logical: Vec<Option<Logical>>,
}

impl Codec {
    pub(super) fn read(&self, mut bytes: &[u8]) -> Result<Value> {
        let value = self
            .skeleton
            .borrow_dependent()
            .0
            .read_value(&mut bytes)
            .map_err(|why| match why.details() {
                Details::MemoryAllocation { .. } => beyond_memory(),
                Details::DecodeRecursionLimit { .. } => too_deep(),
                Details::ConvertI64ToUsize(..) => invalid("a length is negative"),
                Details::ReadString(_)
                | Details::ReadBytes(_)
                | Details::ReadVariableIntegerBytes(_) => invalid("the bytes end early"),
                _ => invalid(why),
            })?;
        match bytes.len() {
            0 => Ok(value),
            left => Err(invalid(format_args!(
                "{left} bytes are left after the value"
            ))),
        }
    }

    pub(super) fn write(&self, value: &Value, bytes: &mut Vec<u8>) -> Result<()> {
        self.skeleton
            .borrow_dependent()
            .1
            .write_value_ref(bytes, value)
            .map(drop)
            .map_err(invalid)
    }
}

pub(super) fn field_name(at: usize) -> String {
    format!("f{at}")
}

pub(super) fn symbol_name(at: usize) -> String {
    format!("s{at}")
}

impl Avro {
    pub(crate) fn prepare_codec(&self) {
        _ = self.codec();
    }

    pub(super) fn codec(&self) -> Result<&Codec> {
        self.codec
            .get_or_init(|| self.build_codec())
            .as_ref()
            .map_err(Error::clone)
    }

    fn build_codec(&self) -> Result<Codec> {
        static LIMITS: Once = Once::new();
        LIMITS.call_once(|| {
            util::max_allocation_bytes(VALUE_BYTES_MAX);
            util::max_decode_recursion_depth(NESTING_MAX);
        });
        let skeleton = self.skeleton(self.root, &mut vec![false; self.types.len()], 0)?;
        let skeleton = Skeleton::try_new(Schema::parse(skeleton).map_err(invalid)?, |schema| {
            let writer = GenericDatumWriter::builder(schema)
                .validate(false)
                .build()?;
            Ok::<_, apache_avro::Error>((GenericDatumReader::builder(schema).build()?, writer))
        });
        Ok(Codec {
            skeleton: skeleton.map_err(invalid)?,
            logical: self.types.iter().map(Logical::of).collect(),
        })
    }

    fn skeleton(
        &self,
        id: TypeId,
        is_known: &mut [bool],
        depth: usize,
    ) -> Result<serde_json::Value> {
        let (it, name, depth) = (&self.types[id], format!("t{id}"), deeper(depth)?);
        if it.name.is_some() && std::mem::replace(&mut is_known[id], true) {
            return Ok(name.into());
        }
        let mut of = |id: TypeId| self.skeleton(id, is_known, depth);
        let object = |members: Vec<(&str, serde_json::Value)>| {
            members
                .into_iter()
                .chain([("type", it.kind.word().into())])
                .collect()
        };
        Ok(match &it.kind {
            Kind::Array(items) => object(vec![("items", of(*items)?)]),
            Kind::Map(values) => object(vec![("values", of(*values)?)]),
            Kind::Union(branches) => branches.iter().map(|it| of(*it)).collect::<Result<_>>()?,
            Kind::Record { fields, .. } => {
                let ids = fields.values().map(|it| it.of).enumerate();
                let fields = ids.map(|(at, id)| {
                    Ok(serde_json::Value::from_iter([
                        ("name", field_name(at).into()),
                        ("type", of(id)?),
                    ]))
                });
                object(vec![
                    ("name", name.into()),
                    ("fields", fields.collect::<Result<_>>()?),
                ])
            }
            Kind::Enum { symbols, .. } => object(vec![
                ("name", name.into()),
                ("symbols", (0..symbols.len()).map(symbol_name).collect()),
            ]),
            Kind::Fixed(size) => object(vec![("name", name.into()), ("size", json!(size))]),
            primitive => primitive.word().into(),
        })
    }
}
