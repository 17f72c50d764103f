//! Checks the objects of tiered tables after the last fault.

use crate::io::{clock, executor};
use crate::sim::world::SECOND_US;
use crate::store;
use crate::tier::keys::{Keys, listed};

/// Leaders have looked for objects without a record several times by then.
const SWEPT_WITHIN_US: u64 = 120 * SECOND_US;

/// The key of an object whose segment lacks another one.
fn fragment() -> Option<String> {
    let objects = store::contents();
    listed(objects.keys().map(String::as_str))
        .iter()
        .find_map(|it| {
            let keys = Keys::for_segment(&it.segment, "").expect("it has no record");
            let is_whole = [&keys.log, &keys.indexes, &keys.manifest]
                .iter()
                .all(|it| objects.contains_key(*it));
            (!is_whole).then_some(keys.log)
        })
}

/// No part of a failed copy or of a failed deletion stays.
pub(super) fn check() {
    let latest_us = clock::mono_us() + SWEPT_WITHIN_US;
    while let Some(key) = fragment() {
        assert!(
            clock::mono_us() < latest_us,
            "the store keeps a part of the segment {key}"
        );
        let next_us = clock::mono_us() + SECOND_US;
        executor::run(|| clock::mono_us() > next_us);
    }
}
