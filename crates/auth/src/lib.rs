//! Who a client is, and what it may do, without I/O.
//!
//! | content | module |
//! | --- | --- |
//! | principals and ACLs | [`access`] |
//! | how clients log in | [`sasl`] |
//! | certificates and their keys | [`certificates`] |
#![forbid(unsafe_code)]

pub mod access;
pub mod certificates;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
pub mod limits;
pub mod sasl;
#[doc(hidden)]
pub mod secp521r1;

use ringlog_base as base;
use ringlog_protocol as protocol;
