//! `ringlog bench`: a load generator for any Kafka-compatible broker. It reports throughput, latency and errors.
//!
//! The load generator needs less CPU time than a broker. Batches are built once ([`payload`]). Requests are pipelined
//! on connections that share one executor for each core ([`lane`], [`crew`]). Only the needed parts of responses are
//! decoded.
//!
//! | to see | look at |
//! | --- | --- |
//! | the options | [`options`] |
//! | the results of a run | [`outcome`] |
//! | one mode | [`produce`], [`consume`], [`e2e`], [`catchup`], [`connections`], [`partitions`] |
//! | when records are due, and which make a batch | [`pacing`] |
//! | the bytes of a batch | [`payload`], [`values`] |
//! | a consumer | [`fetch`] |
//! | a connection, before and under load | [`dialer`], [`client`](ringlog_client), [`lane`] |
//! | topics and their leaders | [`cluster`], [`site`] |
//! | threads, time and counts, Ctrl-C | [`crew`], [`timers`], [`meter`], [`interrupt`] |
//! | the output: lines, table, JSON, HTML page | [`output`] |
//! | the resources of the broker and the machine | [`usage`] |
#![forbid(unsafe_code)]

pub mod catchup;
pub mod cluster;
pub mod connections;
pub mod consume;
pub mod crew;
pub mod dialer;
pub mod e2e;
pub mod error;
pub mod fetch;
pub mod figures;
pub mod interrupt;
pub mod json;
pub mod lane;
pub mod meter;
pub mod options;
pub mod outcome;
pub mod output;
pub mod pacing;
pub mod partitions;
pub mod payload;
pub mod produce;
pub mod progress;
pub mod report;
pub mod site;
pub mod table;
pub mod timers;
pub mod usage;
pub mod values;

#[cfg(test)]
mod sample;

use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::limits;
use ringlog_metadata::metadata;
use ringlog_protocol as protocol;

use crate::error::BenchError;
use crate::io::checks;
use crate::options::Mode;
use crate::outcome::{Outcome, Watch};

/// The client id of all connections.
const CLIENT_ID: &str = "ringlog-bench";

/// Runs a benchmark. It reports its progress to `watch`, on this thread.
pub fn run(mode: &Mode, watch: &mut Watch<'_>) -> Result<Outcome, BenchError> {
    let threads = mode.common().cores()?.len();
    checks::host(threads).map_err(|why| BenchError::Options(why.to_string()))?;
    match mode {
        Mode::Produce(args) => produce::run(args, watch),
        Mode::Consume(args) => consume::run(args, watch),
        Mode::E2e(args) => e2e::run(args, watch),
        Mode::Catchup(args) => catchup::run(args, watch),
        Mode::Connections(args) => connections::run(args, watch),
        Mode::Partitions(args) => partitions::run(args, watch),
    }
}
