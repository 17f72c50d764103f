//! The registry's error codes, in addition to those that it shares with the proxy.

use std::fmt::Display;

pub use ringlog_http::fault::*;

use crate::schemas::short;

pub const NO_SUBJECT: u32 = 40401;
pub const NO_VERSION: u32 = 40402;
pub const NO_SCHEMA: u32 = 40403;
pub const SUBJECT_DELETED: u32 = 40404;
pub const SUBJECT_NOT_DELETED: u32 = 40405;
pub const VERSION_DELETED: u32 = 40406;
pub const VERSION_NOT_DELETED: u32 = 40407;
pub const NO_CONFIG: u32 = 40408;
pub const NO_MODE: u32 = 40409;
pub const INCOMPATIBLE: u32 = 409;
pub const INVALID_VERSION: u32 = 42202;
pub const INVALID_LEVEL: u32 = 42203;
pub const INVALID_MODE: u32 = 42204;
pub const NOT_PERMITTED: u32 = 42205;
pub const REFERENCED: u32 = 42206;
pub const INVALID_SUBJECT: u32 = 42208;
pub const INVALID_RULES: u32 = 42210;
pub const CONTEXT_NOT_EMPTY: u32 = 42211;
pub const FORWARDING: u32 = 50003;
pub const NO_LEADER: u32 = 50004;

// Programs search these three messages for Confluent's words.

pub(crate) fn no_subject(subject: &str) -> Fault {
    Fault::new(
        NO_SUBJECT,
        format_args!("Subject '{}' not found.", short(subject)),
    )
}

pub(crate) fn no_version(version: impl Display) -> Fault {
    Fault::new(NO_VERSION, format_args!("Version {version} not found."))
}

pub(crate) fn no_schema(name: impl Display) -> Fault {
    Fault::new(NO_SCHEMA, format_args!("Schema {name} not found"))
}

pub(crate) fn not_permitted(why: impl Display) -> Fault {
    Fault::new(NOT_PERMITTED, why)
}
