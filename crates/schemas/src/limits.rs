//! The bounds of schemas and their records, each with its reason.

use crate::{Error, Result};

/// The text of a schema. Its record must fit into a batch, which has 1 MiB by default, but spaces and comments are not stored.
pub const SCHEMA_BYTES_MAX: usize = 2 << 20;

/// The same with all schemas that it refers to.
pub const WITH_REFERENCES_BYTES_MAX: usize = 8 << 20;

/// Levels of JSON, and of types within types. A record of Avro takes about four, and each level takes stack.
pub const NESTING_MAX: usize = 200;

/// The levels of a JSON Schema that the validation of one value may enter. In a recursive schema, each level of the value takes
/// several: a reference, a choice, and the object or array.
pub(crate) const VALIDATION_DEPTH_MAX: usize = 5 * NESTING_MAX;

/// A full name or an address. A short name in a long namespace would otherwise multiply the size of a schema.
pub const NAME_BYTES_MAX: usize = 1024;

/// All full names or addresses of a schema together.
pub const ALL_NAMES_BYTES_MAX: usize = 16 << 20;

/// The stack that a thread needs for schemas and values of that depth, also in a build without optimization.
pub const STACK_BYTES: usize = 16 << 20;

/// The memory for one decoded Protobuf message or one encoded Avro record. Empty items and defaults make both larger than their input.
pub const VALUE_BYTES_MAX: usize = 64 << 20;

/// The statements of a Protobuf schema and its references. Each takes some kilobytes while it is read.
pub const PROTOBUF_STEPS_MAX: usize = 30_000;

/// The fields, constants and reserved ranges of one message or enum. Checking them takes the square of their number.
pub const PROTOBUF_ITEMS_MAX: usize = 5000;

/// The messages that validation tries for ambiguous message indexes. Each map field beside a nested message adds one.
pub(crate) const INDEX_READINGS_MAX: usize = 32;

/// The digits of a number. Their conversion takes the square of that.
pub const NUMBER_BYTES_MAX: usize = 400;

/// The different patterns of one JSON Schema, and their text. Parsed, they take up to 20 MiB.
pub const PATTERNS_MAX: usize = 1000;
pub const PATTERN_TEXT_BYTES_MAX: usize = 128 << 10;

/// The steps of one request's comparisons: a second, or several where each version parses large imports.
pub const COMPARISON_STEPS_MAX: usize = 5_000_000;

/// The steps for a record: a base, and some for each of its bytes. A few bytes can stand for an endless array of nulls.
/// A record never gets more than a comparison.
pub const VALUE_STEPS_MIN: usize = 100_000;
pub const VALUE_STEPS_PER_BYTE: usize = 32;

/// The minimum for an Avro record that is decoded. Consumers also read records that no broker has validated.
pub(crate) const DECODING_STEPS_MIN: usize = 1_200_000;

/// Each byte of a record gets one more step for so many bytes of its schema. A short value can meet all alternatives or defaults.
pub const SCHEMA_BYTES_PER_STEP: usize = 4;

/// The reasons that one comparison names.
pub const FINDINGS_MAX: usize = 20;

/// The part of a name or a value that a message repeats.
pub const QUOTED_BYTES_MAX: usize = 120;

/// The reason for a refusal. Those of other crates repeat names of any length.
pub const REASON_BYTES_MAX: usize = 2000;

/// The steps that some work may still take. A step is about one pair of types, or one value.
#[derive(Debug)]
pub struct Budget {
    left: usize,
    total: usize,
    work: &'static str,
    /// Only the budget of a record has them.
    record_bytes: Option<usize>,
}

impl Budget {
    pub fn for_comparisons() -> Budget {
        Budget::new(COMPARISON_STEPS_MAX, "the comparison of the schemas")
    }

    /// For one record with so many bytes. The schema that checks or encodes it adds an allowance for its own size.
    pub fn for_values(bytes: usize) -> Budget {
        let mut budget = Budget::new(0, "the check of the value");
        budget.record_bytes = Some(bytes);
        budget.allow_for(0);
        budget
    }

    /// At least the budget that validates the same record.
    pub(crate) fn for_decoding(bytes: usize, schema_bytes: usize) -> Budget {
        let mut validation = Budget::for_values(bytes);
        validation.allow_for(schema_bytes);
        Budget::new(
            validation.total.max(DECODING_STEPS_MIN),
            "the decoding of the value",
        )
    }

    /// A second call with the same size adds nothing.
    pub(crate) fn allow_for(&mut self, schema_bytes: usize) {
        let Some(bytes) = self.record_bytes else {
            return;
        };
        let steps = (VALUE_STEPS_PER_BYTE + schema_bytes / SCHEMA_BYTES_PER_STEP)
            .saturating_mul(bytes)
            .saturating_add(VALUE_STEPS_MIN);
        let more = steps.min(COMPARISON_STEPS_MAX).saturating_sub(self.total);
        self.total += more;
        self.left += more;
    }

    pub(crate) fn new(steps: usize, work: &'static str) -> Budget {
        Budget {
            left: steps,
            total: steps,
            work,
            record_bytes: None,
        }
    }

    #[inline]
    pub fn spend(&mut self, steps: usize) -> Result<()> {
        if steps > self.left {
            self.left = 0;
            return Err(self.spent());
        }
        self.left -= steps;
        Ok(())
    }

    pub fn used(&self) -> usize {
        self.total - self.left
    }

    #[cold]
    fn spent(&self) -> Error {
        Error::TooLarge(format!(
            "{} takes more than {} steps",
            self.work, self.total
        ))
    }
}

/// The depth one level further in.
#[inline]
pub(crate) fn deeper(depth: usize) -> Result<usize> {
    if depth >= NESTING_MAX {
        return Err(too_deep());
    }
    Ok(depth + 1)
}

#[cold]
pub(crate) fn too_deep() -> Error {
    Error::TooLarge(format!("it is nested more than {NESTING_MAX} levels deep"))
}

pub(crate) fn check_name_length(name: &str) -> Result<()> {
    if name.len() > NAME_BYTES_MAX {
        let begin = crate::short(name);
        return Err(Error::TooLarge(format!(
            "the name {begin}... has more than {NAME_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

pub(crate) fn check_count(name: &str, items: usize) -> Result<()> {
    if items > PROTOBUF_ITEMS_MAX {
        return Err(Error::TooLarge(format!(
            "{} has {items} items, but the limit is {PROTOBUF_ITEMS_MAX}",
            crate::short(name)
        )));
    }
    Ok(())
}

pub(crate) fn beyond_memory() -> Error {
    Error::TooLarge(format!(
        "the value needs more than {VALUE_BYTES_MAX} bytes of memory"
    ))
}

pub(crate) fn beyond_room(room: usize) -> Error {
    Error::TooLarge(format!("the value has more than {room} bytes as JSON"))
}
