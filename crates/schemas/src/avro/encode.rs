//! Turns JSON into a record. A union takes its value bare or with the name of its branch, and missing fields get their defaults.

use super::binary::{write_bytes, write_len, write_long};
use super::logical::Logical;
use super::print::java_double;
use super::{Avro, Kind, TypeId, split};
use crate::json::{Decimal, Json, Object};
use crate::limits::{Budget, VALUE_BYTES_MAX, beyond_memory, deeper};
use crate::{Error, Result, Style, invalid, short, unhex};

impl Avro {
    pub(crate) fn encode(
        &self,
        value: &Json,
        style: Style,
        budget: &mut Budget,
        bytes: &mut Vec<u8>,
    ) -> Result<()> {
        self.encode_as(self.root, value, style, budget, bytes)
    }

    pub(super) fn encode_as(
        &self,
        id: TypeId,
        value: &Json,
        style: Style,
        budget: &mut Budget,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let begin = out.len();
        let mut encoder = Encoder {
            schema: self,
            style,
            is_default: false,
            budget,
            out,
        };
        encoder
            .datum(id, value, 0)
            .inspect_err(|_| out.truncate(begin))
    }

    /// True if a union has several branches besides null. Only then can a value need the name of its branch.
    pub(super) fn is_ambiguous(&self, branches: &[TypeId]) -> bool {
        let mut others = branches
            .iter()
            .filter(|it| !matches!(self.types[**it].kind, Kind::Null));
        others.nth(1).is_some()
    }
}

struct Encoder<'a, 'b> {
    schema: &'a Avro,
    style: Style,
    /// True within the default of a field.
    is_default: bool,
    budget: &'b mut Budget,
    out: &'b mut Vec<u8>,
}

impl<'a> Encoder<'a, '_> {
    fn datum(&mut self, id: TypeId, value: &'a Json, depth: usize) -> Result<()> {
        let len = value.as_str().map_or(0, str::len);
        self.budget
            .spend(1 + len / 16 + self.schema.logical[id].map_or(0, |it| it.steps(len)))?;
        // Defaults add to the output without any bytes in the JSON.
        if self.out.len() + len > VALUE_BYTES_MAX {
            return Err(beyond_memory());
        }
        let depth = deeper(depth)?;
        match (&self.schema.types[id].kind, value) {
            (Kind::Union(branches), _) => self.branch(id, branches, value, depth),
            (Kind::Array(of), Json::Array(items)) => {
                self.block(items.iter().enumerate(), |this, (at, item)| {
                    this.datum(*of, item, depth)
                        .map_err(|why| why.within(format_args!("item {at}")))
                })
            }
            (Kind::Map(of), Json::Object(entries)) => {
                self.block(entries.iter(), |this, (key, entry)| {
                    this.budget.spend(key.len() / 16)?;
                    write_bytes(key.as_bytes(), this.out);
                    this.datum(*of, entry, depth)
                        .map_err(|why| why.within(short(key)))
                })
            }
            (Kind::Record { .. }, Json::Object(given)) => self.record(id, given, depth),
            _ => self.scalar(id, value).ok_or_else(|| self.misfit(id, value)),
        }
    }

    /// Writes the items of an array or a map as one block, followed by the empty block that ends the collection.
    fn block<T>(
        &mut self,
        mut items: impl ExactSizeIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Result<()>,
    ) -> Result<()> {
        if items.len() > 0 {
            write_len(items.len(), self.out);
        }
        items.try_for_each(|item| write(self, item))?;
        write_len(0, self.out);
        Ok(())
    }

    /// Returns `None` if the value does not fit the type.
    fn scalar(&mut self, id: TypeId, value: &'a Json) -> Option<()> {
        let logical = self.schema.logical[id];
        let whole = || {
            value
                .number::<i64>()
                .or_else(|| logical?.to_number(value.as_str()?))
        };
        // A number that is too large would become infinite. The parser keeps such a default as a word.
        let float = |number: Option<f64>| match value {
            Json::Number(text) => {
                number.filter(|it| it.is_finite() || text.ends_with(char::is_alphabetic))
            }
            Json::String(text) if text.ends_with(char::is_alphabetic) => java_double(text),
            _ => None,
        };
        match (&self.schema.types[id].kind, value) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Bool(value)) => self.out.push(u8::from(*value)),
            (Kind::Int, _) => write_long(i32::try_from(whole()?).ok()?.into(), self.out),
            (Kind::Long, _) => write_long(whole()?, self.out),
            (Kind::Float, _) => {
                let number = float(value.number::<f32>().map(f64::from))? as f32;
                self.out.extend(number.to_le_bytes());
            }
            (Kind::Double, _) => self.out.extend(float(value.number())?.to_le_bytes()),
            (Kind::String, Json::String(text)) => write_bytes(text.as_bytes(), self.out),
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                write_len(symbols.get_index_of(text)?, self.out)
            }
            (Kind::Bytes, _) => write_bytes(&self.bytes(id, value, None)?, self.out),
            (Kind::Fixed(size), _) => {
                let bytes = self.bytes(id, value, Some(*size));
                self.out.extend(bytes.filter(|it| it.len() == *size)?);
            }
            _ => return None,
        }
        Some(())
    }

    fn bytes(&self, id: TypeId, value: &Json, size: Option<usize>) -> Option<Vec<u8>> {
        match (
            self.schema.logical[id].filter(|it| it.has_bytes()),
            value,
            self.style,
        ) {
            (Some(logical), Json::Number(text), _)
            | (Some(logical), Json::String(text), Style::Readable) => logical.to_bytes(text, size),
            (_, Json::String(text), Style::Readable) => unhex(text),
            (logical, Json::String(text), Style::Standard) => {
                let bytes: Option<Vec<u8>> = text.chars().map(|it| u8::try_from(it).ok()).collect();
                // The digits of a decimal, taken as its bytes, are a much larger number.
                bytes.filter(|bytes| self.is_default || logical.is_none_or(|it| it.holds(bytes)))
            }
            _ => None,
        }
    }

    fn record(&mut self, id: TypeId, given: &'a Object, depth: usize) -> Result<()> {
        let record = &self.schema.types[id];
        let Kind::Record { fields, .. } = &record.kind else {
            return Err(invalid("not a record"));
        };
        self.budget.spend(given.len())?;
        // Dropping an unknown field would lose data.
        if let Some(unknown) = given.keys().find(|it| !fields.contains_key(*it)) {
            return Err(invalid(format_args!(
                "{} has no field {}",
                record.label(),
                short(unknown)
            )));
        }
        for (name, field) in fields {
            self.budget.spend(1 + name.len() / 64)?;
            let datum = match (given.get(name), &field.default) {
                (Some(value), _) => self.datum(field.of, value, depth),
                (None, Some(default)) => {
                    let outer = (self.style, self.is_default);
                    (self.style, self.is_default) = (Style::Standard, true);
                    let datum = self.datum(field.of, default, depth);
                    (self.style, self.is_default) = outer;
                    datum
                        .map_err(|why| why.within("the field is missing, and its default is wrong"))
                }
                (None, None) => Err(invalid("the field is missing, and has no default")),
            };
            datum.map_err(|why| why.within(name))?;
        }
        Ok(())
    }

    fn branch(
        &mut self,
        id: TypeId,
        branches: &[TypeId],
        value: &'a Json,
        depth: usize,
    ) -> Result<()> {
        self.budget.spend(branches.len() / 4)?;
        let types = &self.schema.types;
        let wrapped = value
            .as_object()
            .filter(|it| it.len() == 1)
            .and_then(|it| it.first());
        let named = wrapped.and_then(|(name, inner)| {
            let by = |part: fn(&str) -> &str| {
                branches
                    .iter()
                    .position(|it| part(types[*it].label()) == name)
            };
            Some((by(|full| full).or_else(|| by(|full| split(full).1))?, inner))
        });
        let mut bare = Vec::from_iter(
            (0..branches.len()).filter(|at| could_take(&types[branches[*at]].kind, value)),
        );
        // The specification gives a default to the first branch that takes it.
        if !self.is_default && bare.len() > 1 {
            self.budget.spend(bare.len())?;
            bare.sort_by_cached_key(|at| distance(&types[branches[*at]].kind, value));
        }
        // A map may have one key that is also the name of a branch. It counts as that name where decoding would write one.
        let is_name_first = !self.is_default
            && (self.style == Style::Standard || self.schema.is_ambiguous(branches));
        let (first, last) = if is_name_first {
            (named, None)
        } else {
            (None, named)
        };
        let mut failure = None;
        let begin = self.out.len();
        for (at, value) in first
            .into_iter()
            .chain(bare.into_iter().map(|at| (at, value)))
            .chain(last)
        {
            self.out.truncate(begin);
            write_len(at, self.out);
            match self.datum(branches[at], value, depth) {
                Ok(()) => return Ok(()),
                Err(limit @ Error::TooLarge(_)) => return Err(limit),
                Err(why) if matches!(value, Json::Array(_) | Json::Object(_)) => {
                    failure = failure.or(Some(why))
                }
                Err(_) => {}
            }
        }
        Err(failure.unwrap_or_else(|| self.misfit(id, value)))
    }

    fn misfit(&self, id: TypeId, value: &Json) -> Error {
        let it = &self.schema.types[id];
        let form = match (&it.kind, self.schema.logical[id]) {
            (_, Some(Logical::Decimal { .. })) if self.style == Style::Standard => {
                ", a decimal within its precision and scale: write it as a number, because a string is read as its raw bytes"
            }
            (_, Some(logical)) => logical.form(),
            (Kind::Bytes | Kind::Fixed(_), _) if self.style == Style::Readable => ", in hex digits",
            _ => "",
        };
        invalid(format_args!(
            "{} does not fit the type {}{form}",
            value.brief(),
            self.schema.describe(id)
        ))
    }
}

/// A bare value tries the branches in this order, so that one which holds it exactly comes before one which would change it.
fn distance(kind: &Kind, value: &Json) -> u8 {
    let digits = |text: &str| Decimal::parse(text).map(Decimal::reduced);
    let fits_double = |text: &str| {
        value
            .number::<f64>()
            .is_some_and(|it| digits(&format!("{it:e}")) == digits(text))
    };
    match (kind, value) {
        (Kind::Int | Kind::Long, Json::Number(_))
        | (Kind::String | Kind::Enum { .. }, Json::String(_)) => 0,
        (Kind::Record { fields, .. }, Json::Object(given)) if fields.len() == given.len() => 0,
        (Kind::Double, Json::Number(text)) if fits_double(text) => 1,
        (Kind::Float, Json::Number(text))
            if value.number::<f32>().map(f64::from) == value.number() && fits_double(text) =>
        {
            1
        }
        (Kind::Double, Json::Number(_)) => 3,
        (Kind::Float, Json::Number(_)) => 4,
        _ => 2,
    }
}

fn could_take(kind: &Kind, value: &Json) -> bool {
    match value {
        Json::Null => matches!(kind, Kind::Null),
        Json::Array(_) => matches!(kind, Kind::Array(_)),
        Json::Object(_) => matches!(kind, Kind::Map(_) | Kind::Record { .. }),
        _ => !matches!(
            kind,
            Kind::Null | Kind::Array(_) | Kind::Map(_) | Kind::Record { .. }
        ),
    }
}
