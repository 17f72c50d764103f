//! JSON Schema, drafts 4 to 2020-12. A schema is compiled to a graph of [`Shape`]s, on which comparisons and checks of values
//! both work.
//!
//! No crate checks the values: none of them bounds its work, and a small schema can ask for 2^60 steps.

mod bound;
mod choices;
mod compare;
mod compile;
mod containers;
mod documents;
mod draft;
mod pattern;
mod pattern_syntax;
mod record;
#[cfg(test)]
mod tests;
mod validate;
#[cfg(test)]
mod validate_tests;

use std::collections::{BTreeSet, HashMap};
use std::fmt::Write;
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};

use self::bound::Bound;
use self::choices::Choices;
use self::pattern::Pattern;
use self::record::text_of;
use crate::Result;
use crate::json::{Decimal, Form, Json, compact};
use crate::limits::beyond_room;

pub(crate) struct JsonSchema {
    document: Json,
    shapes: Vec<Shape>,
    /// For each shape. Comparisons ignore it.
    coverage: Vec<Coverage>,
    root: ShapeId,
    /// For long lists of alternatives.
    choices: HashMap<ShapeId, Choices>,
    /// The memory of the patterns, and of what the shapes have copied from references.
    other_weight: usize,
}

/// An index into [`JsonSchema::shapes`].
type ShapeId = usize;

/// The first three shapes of every schema. `UNCHECKED` is a [`Shape::Anything`] that stands for keywords which are not checked.
const ANYTHING: ShapeId = 0;
const NOTHING: ShapeId = 1;
const UNCHECKED: ShapeId = 2;

/// How well a shape represents the schema object that it was compiled from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Coverage {
    Full,
    /// The object has unchecked keywords too, so a value that fits the shape may still be invalid.
    Partial,
    /// The shape is a dynamic reference whose target depends on the path to it, so its result says nothing.
    Absent,
}

/// One demand on a value. A schema with several is [`Combination::All`] of them.
enum Shape {
    Anything,
    Nothing,
    Reference(ShapeId),
    /// Unless the type is required, values of other types pass.
    Typed {
        is_required: bool,
        rules: Rules,
    },
    /// `enum` or `const`, by the [`identity`] of each value.
    OneOfValues(BTreeSet<String>),
    Not(ShapeId),
    /// `if`, `then` and `else`.
    Conditional([ShapeId; 3]),
    Combined(Combination, Vec<ShapeId>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Combination {
    All,
    Any,
    One,
}

enum Rules {
    Null,
    Boolean,
    String {
        length: Counts,
        pattern: Option<Arc<Pattern>>,
    },
    Number(NumberRules),
    Array(Box<ArrayRules>),
    Object(Box<ObjectRules>),
}

/// The least and the most characters, items or properties.
#[derive(Clone, Copy)]
struct Counts {
    min: usize,
    max: usize,
}

struct NumberRules {
    is_integer: bool,
    /// Draft 4 does not count `1.0` as an integer, although some of its validators do.
    is_draft_4: bool,
    min: Bound,
    max: Bound,
    multiple_of: Option<Decimal>,
}

struct ArrayRules {
    /// The items by position, and all later ones.
    first: Vec<ShapeId>,
    rest: ShapeId,
    /// `additionalItems` without a tuple. It restricts no value, but Confluent's registry compares it.
    idle: ShapeId,
    length: Counts,
    is_unique: bool,
    contains: Option<(ShapeId, Counts)>,
}

struct ObjectRules {
    properties: IndexMap<String, ShapeId>,
    with_default: BTreeSet<String>,
    by_pattern: Vec<(Arc<Pattern>, ShapeId)>,
    others: ShapeId,
    required: IndexSet<String>,
    size: Counts,
    names: ShapeId,
    /// If the object has a property: the others that it then needs, and the shape that it must then have.
    needs: IndexMap<String, IndexSet<String>>,
    implies: IndexMap<String, ShapeId>,
}

impl Rules {
    fn type_name(&self) -> &'static str {
        match self {
            Rules::Null => "null",
            Rules::Boolean => "boolean",
            Rules::String { .. } => "string",
            Rules::Number(rules) if rules.is_integer => "integer",
            Rules::Number(_) => "number",
            Rules::Array(_) => "array",
            Rules::Object(_) => "object",
        }
    }
}

impl JsonSchema {
    pub(crate) fn text(&self, is_normalized: bool) -> String {
        let mut out = String::new();
        self.document.write(
            Form {
                is_sorted: is_normalized,
                number: write_as_big_decimal,
            },
            &mut out,
        );
        out
    }

    pub(crate) fn weight(&self) -> usize {
        // The shapes copy names and values from the document.
        2 * self.document.weight() + self.shapes.capacity() * size_of::<Shape>() + self.other_weight
    }

    pub(crate) fn title(&self) -> Option<&str> {
        self.document.get("title")?.as_str()
    }

    pub(crate) fn top_level_fields(&self) -> Vec<String> {
        let properties = self.document.get("properties").and_then(Json::as_object);
        properties
            .iter()
            .flat_map(|it| it.keys().cloned())
            .collect()
    }
}

pub(crate) fn decode(bytes: &[u8], room: usize) -> Result<String> {
    if bytes.len() > room {
        return Err(beyond_room(room));
    }
    compact(&text_of(bytes)?)
}

/// A text that is the same for equal values.
fn identity(value: &Json) -> String {
    let number = |text: &str, out: &mut String| match Decimal::parse(text).map(Decimal::reduced) {
        Some(it) => write_decimal(&it, true, out),
        None => out.push_str(text),
    };
    let mut out = String::new();
    value.write(
        Form {
            is_sorted: true,
            number,
        },
        &mut out,
    );
    out
}

/// Java's `BigDecimal.toString`, which Confluent's registry prints.
fn write_as_big_decimal(text: &str, out: &mut String) {
    match Decimal::parse(text) {
        Some(number) => write_decimal(&number, false, out),
        None => out.push_str(text),
    }
}

fn write_decimal(number: &Decimal, spells_zeros: bool, out: &mut String) {
    const ZEROS_MAX: i64 = 20;
    let (digits, exponent) = (
        if number.digits.is_empty() {
            "0"
        } else {
            &number.digits
        },
        number.exponent,
    );
    let magnitude = digits.len() as i64 - 1 + exponent;
    out.push_str(if number.is_negative { "-" } else { "" });
    if exponent == 0 || spells_zeros && (1..=ZEROS_MAX).contains(&exponent) {
        _ = write!(out, "{digits}{}", "0".repeat(exponent as usize));
    } else if exponent < 0 && magnitude >= -6 {
        let padded = format!(
            "{digits:0>width$}",
            width = exponent.unsigned_abs() as usize + 1
        );
        let (whole, fraction) = padded.split_at(padded.len() - exponent.unsigned_abs() as usize);
        _ = write!(out, "{whole}.{fraction}");
    } else {
        let (first, rest) = digits.split_at(1);
        _ = write!(
            out,
            "{first}{}{rest}E{magnitude:+}",
            if rest.is_empty() { "" } else { "." }
        );
    }
}

/// True if `number` is a whole multiple of `unit`, which is above zero. Floats would say that 0.3 is none of 0.1.
/// `None` if the unit has too many digits to tell.
fn is_multiple(number: &Decimal, unit: &Decimal) -> Option<bool> {
    // The unit has fewer than 128 factors 2 or 5, so further zeros change nothing.
    const ZEROS_MAX: i64 = 128;
    let Ok(divisor @ 1..=0xffff_ffff_ffff_ffff_ffff_ffff_ffff) = unit.digits.parse::<u128>() else {
        return (number == unit).then_some(true);
    };
    let zeros = (0..(number.exponent - unit.exponent).min(ZEROS_MAX)).map(|_| 0);
    let digits = number
        .digits
        .bytes()
        .map(|it| u128::from(it - b'0'))
        .chain(zeros);
    let divides = || digits.fold(0, |rest, it| (rest * 10 + it) % divisor) == 0;
    Some(number.digits.is_empty() || number.exponent >= unit.exponent && divides())
}
