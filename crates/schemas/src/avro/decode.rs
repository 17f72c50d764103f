//! Turns a record into JSON, or only validates it. Neither builds the values in memory.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write};

use super::binary::Reader;
use super::print::special;
use super::{Avro, Kind, TypeId};
use crate::json::{Json, write_comma, write_key, write_string};
use crate::limits::{Budget, beyond_room, deeper};
use crate::{Result, Style, hex};

const BRANCHES: &str = "union branches";
const SYMBOLS: &str = "enum symbols";

impl Avro {
    pub(crate) fn decode(
        &self,
        bytes: &[u8],
        style: Style,
        room: usize,
        budget: &mut Budget,
    ) -> Result<String> {
        // Items can have no bytes, so a short record can claim billions of them. The check rejects it before anything is printed.
        self.check(bytes, budget)?;
        let mut printer = Printer {
            schema: self,
            style,
            room,
            out: String::new(),
            trials: Budget::for_values(bytes.len()),
        };
        printer.value(self.root, &mut Reader(bytes))?;
        Ok(printer.out)
    }

    pub(crate) fn check(&self, bytes: &[u8], budget: &mut Budget) -> Result<()> {
        budget.spend(1 + bytes.len() / 256)?;
        let mut reader = Reader(bytes);
        self.skip(self.root, &mut reader, budget, 0)?;
        reader.finish()
    }

    pub(crate) fn is_bytes(&self) -> bool {
        matches!(self.types[self.root].kind, Kind::Bytes)
    }

    /// Each value costs one step. Its container pays that in advance, so a huge count fails at once.
    fn skip(
        &self,
        id: TypeId,
        reader: &mut Reader<'_>,
        budget: &mut Budget,
        depth: usize,
    ) -> Result<()> {
        let depth = deeper(depth)?;
        match &self.types[id].kind {
            Kind::Null => Ok(()),
            Kind::Boolean => reader.boolean().map(drop),
            Kind::Int => reader.int().map(drop),
            Kind::Long => reader.long().map(drop),
            Kind::Float => reader.fixed(size_of::<f32>()).map(drop),
            Kind::Double => reader.fixed(size_of::<f64>()).map(drop),
            Kind::Bytes => reader.bytes().map(drop),
            Kind::String => reader.string().map(drop),
            Kind::Fixed(size) => reader.fixed(*size).map(drop),
            Kind::Enum { symbols, .. } => reader.index(symbols.len(), SYMBOLS).map(drop),
            Kind::Array(of) | Kind::Map(of) => {
                let has_keys = matches!(self.types[id].kind, Kind::Map(_));
                while let count @ 1.. = reader.block()? {
                    budget.spend(count)?;
                    for _ in 0..count {
                        if has_keys {
                            reader.string()?;
                        }
                        self.skip(*of, reader, budget, depth)?;
                    }
                }
                Ok(())
            }
            Kind::Union(branches) => {
                budget.spend(1)?;
                let branch = branches[reader.index(branches.len(), BRANCHES)?];
                self.skip(branch, reader, budget, depth)
            }
            Kind::Record { fields, .. } => {
                budget.spend(fields.len())?;
                fields
                    .values()
                    .try_for_each(|field| self.skip(field.of, reader, budget, depth))
            }
        }
    }
}

struct Printer<'a> {
    schema: &'a Avro,
    style: Style,
    room: usize,
    out: String,
    /// For finding out which unions can do without the name of their branch. After that, all get it.
    trials: Budget,
}

impl Printer<'_> {
    /// [`Avro::check`] has limited the depth and the number of values.
    fn value(&mut self, id: TypeId, reader: &mut Reader<'_>) -> Result<()> {
        match &self.schema.types[id].kind {
            Kind::Null => self.out.push_str("null"),
            Kind::Boolean => _ = write!(self.out, "{}", reader.boolean()?),
            Kind::Int => self.whole(id, reader.int()?.into()),
            Kind::Long => self.whole(id, reader.long()?),
            Kind::Float => {
                let number = f32::from_le_bytes(reader.array()?);
                self.float(number.into(), &number);
            }
            Kind::Double => {
                let number = f64::from_le_bytes(reader.array()?);
                self.float(number, &number);
            }
            Kind::Bytes => self.bytes(id, reader.bytes()?),
            Kind::String => write_string(reader.string()?, &mut self.out),
            Kind::Fixed(size) => self.bytes(id, reader.fixed(*size)?),
            Kind::Enum { symbols, .. } => {
                let symbol = &symbols[reader.index(symbols.len(), SYMBOLS)?];
                write_string(symbol, &mut self.out);
            }
            Kind::Array(of) => {
                self.out.push('[');
                while let count @ 1.. = reader.block()? {
                    for _ in 0..count {
                        write_comma(&mut self.out);
                        self.value(*of, reader)?;
                    }
                }
                self.out.push(']');
            }
            Kind::Map(of) => self.map(*of, reader)?,
            Kind::Union(branches) => self.union(id, branches, reader)?,
            Kind::Record { fields, .. } => {
                self.out.push('{');
                for (name, field) in fields {
                    write_key(name, &mut self.out);
                    self.value(field.of, reader)?;
                }
                self.out.push('}');
            }
        }
        if self.out.len() > self.room {
            return Err(beyond_room(self.room));
        }
        Ok(())
    }

    /// Prints the entries sorted by key. As in Java, the last value of a repeated key wins.
    fn map(&mut self, of: TypeId, reader: &mut Reader<'_>) -> Result<()> {
        let begin = self.out.len();
        let mut entries = BTreeMap::new();
        self.out.push('{');
        while let count @ 1.. = reader.block()? {
            for _ in 0..count {
                let key = reader.string()?;
                write_key(key, &mut self.out);
                let value_begin = self.out.len();
                self.value(of, reader)?;
                entries.insert(key, value_begin - begin..self.out.len() - begin);
            }
        }
        let unsorted = self.out.split_off(begin);
        self.out.push('{');
        for (key, value) in entries {
            write_key(key, &mut self.out);
            self.out.push_str(&unsorted[value]);
        }
        self.out.push('}');
        Ok(())
    }

    fn union(&mut self, id: TypeId, branches: &[TypeId], reader: &mut Reader<'_>) -> Result<()> {
        let index = reader.index(branches.len(), BRANCHES)?;
        let branch = &self.schema.types[branches[index]];
        let begin = self.out.len();
        self.value(branches[index], reader)?;
        let needs_label = branch.kind != Kind::Null
            && (self.style == Style::Standard
                || self.schema.is_ambiguous(branches) && !self.chooses(id, index, begin));
        if needs_label {
            let mut key = "{".to_owned();
            write_key(branch.label(), &mut key);
            self.out.insert_str(begin, &key);
            self.out.push('}');
        }
        Ok(())
    }

    /// True if the text from `begin` on would be encoded as this branch of the union.
    fn chooses(&mut self, union: TypeId, branch: usize, begin: usize) -> bool {
        let text = &self.out[begin..];
        if self.trials.spend(1 + text.len() / 16).is_err() {
            return false;
        }
        let mut encoded = Vec::new();
        let is_valid = Json::parse(text)
            .and_then(|it| {
                self.schema
                    .encode_as(union, &it, self.style, &mut self.trials, &mut encoded)
            })
            .is_ok();
        is_valid && Reader(&encoded).long() == Ok(branch as i64)
    }

    fn whole(&mut self, id: TypeId, number: i64) {
        let logical = self.schema.logical[id].filter(|_| self.style == Style::Readable);
        match logical.and_then(|it| it.of_number(number)) {
            Some(text) => write_string(&text, &mut self.out),
            None => _ = write!(self.out, "{number}"),
        }
    }

    fn float(&mut self, number: f64, in_own_width: &dyn Debug) {
        if number.is_finite() {
            _ = write!(self.out, "{in_own_width:?}");
        } else {
            write_string(special(number), &mut self.out);
        }
    }

    fn bytes(&mut self, id: TypeId, bytes: &[u8]) {
        let text = match self.style {
            Style::Readable => self.schema.logical[id]
                .and_then(|it| it.of_bytes(bytes))
                .unwrap_or_else(|| hex(bytes)),
            Style::Standard => bytes.iter().copied().map(char::from).collect(),
        };
        write_string(&text, &mut self.out);
    }
}
