//! The schema registry: Confluent's HTTP interface, on the topic `_schemas`. docs/internals/registry.md has the decisions.
//!
//! | to see | look at |
//! | --- | --- |
//! | the topic's records, and what they add up to | [`record`], [`state`] |
//! | a schema with its references, metadata and rules | [`content`], [`text`], [`contract`], [`sources`] |
//! | subjects and contexts | [`names`] |
//! | what a caller may learn through IDs, contexts and references | [`visibility`] |
//! | the answer to each request, and the records that it writes | [`api`] |
//! | the work on schemas, and the child processes that do it | [`job`], `sandbox` |
//! | how nodes read and write the topic together | [`log`] |
//! | what a broker remembers without the topic | [`notes`] |
//! | the way of a request | [`service`] |
//! | what `ringlog check` reports about a topic | `inspection` |
//! | the check of produced records | [`validation`] |
//!
//! The first five rows are pure. Nothing here runs on a shard.
#![forbid(unsafe_code)]

pub mod api;
mod compat;
pub mod content;
mod contract;
pub mod fault;
#[cfg(any(test, fuzzing))]
pub mod fuzz;
#[doc(hidden)]
pub mod inspection;
mod job;
pub mod limits;
mod log;
pub mod names;
mod notes;
mod record;
#[doc(hidden)]
pub mod sandbox;
mod service;
pub mod sources;
pub mod state;
mod strategy;
pub mod text;
mod validation;
mod visibility;

use ringlog_auth::access;
use ringlog_io::io;
use ringlog_metadata::{audit, metadata};
use {ringlog_base as base, ringlog_node as node};
use {ringlog_protocol as protocol, ringlog_schemas as schemas};

pub use compat::{pool, server};
pub use service::{Registry, rights_of};
