//! Tests the codec against its schema: the generator, and every message in every version.

mod generate;
mod generated;
mod group_records;
mod hostile;
#[expect(dead_code, reason = "the tests of the broker use the rest")]
mod random;
mod round_trip;
mod rust;
mod schema;
mod table;
mod value;

/// The folder of the schema in this package.
const SCHEMA: &str = "schema";
