//! Programs that were written against a release keep compiling. `paths.rs` names each module, item, variant, field and
//! method that a release made public without hiding it, and `types.rs` checks their types. If this crate does not compile,
//! re-export or alias what has moved, or add an adapter with the released signature.
#![cfg(feature = "broker")]
#![allow(
    unused,
    deprecated,
    irrefutable_let_patterns,
    let_underscore_lock,
    clippy::all,
    clippy::pedantic,
    reason = "the paths only have to exist"
)]

use ringlog_control::control::voter::VoterError;

// The generated files do not notice a new field, which this variant is likely to get.
const _: fn(String, String) -> VoterError =
    |stored, given| VoterError::OtherVoters { stored, given };

fn any<T>() -> T {
    unreachable!("nothing here is called")
}

include!("paths.rs");
include!("types.rs");
