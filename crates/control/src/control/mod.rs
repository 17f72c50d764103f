//! The control plane: ordinary threads that decide metadata changes, and write or follow the metadata log.
//!
//! | to see | look at |
//! | --- | --- |
//! | requests of shards, and their answers | [`calls::control`](crate::node::calls::control) |
//! | how a request becomes a change | [`controller`], [`draft`], one file per API in `handlers/` |
//! | how a change becomes durable | [`log_writer`], [`metadata_log`] |
//! | the broker of a cluster | [`member`] |
//! | the controller of a cluster | [`voter`] |
//! | the loop, signals, clean shutdown | [`run`](mod@run) |

pub mod controller;
pub(crate) mod draft;
mod handlers;
#[doc(hidden)]
pub mod handovers;
#[cfg_attr(
    feature = "sim",
    expect(dead_code, reason = "the simulation has no threads")
)]
pub mod log_writer;
pub mod member;
pub mod metadata_log;
pub mod run;
mod signals;
pub mod story;
pub mod voter;
