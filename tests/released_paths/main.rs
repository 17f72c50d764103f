//! Programs that were written against a release keep compiling. `paths.rs` names each module, item, variant, field and
//! method that a release made public without hiding it. If this crate does not compile, re-export or alias what has moved.
#![cfg(feature = "broker")]
#![allow(
    unused,
    deprecated,
    clippy::all,
    clippy::pedantic,
    reason = "the paths only have to exist"
)]

mod signatures;

fn any<T>() -> T {
    unreachable!("nothing here is called")
}

include!("paths.rs");
