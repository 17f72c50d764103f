//! Ringlog's HTTP stack: one client, and one server for the admin port, the schema registry and the proxy.
//!
//! | to see | look at |
//! | --- | --- |
//! | requests to other servers | [`client`] |
//! | the keys and tokens of an OAuth identity provider | [`provider`] |
//! | objects from the Kubernetes API server | [`kubernetes`] |
//! | connections, TLS and connection limits | [`server`] |
//! | authentication and authorization of a request | [`gate`], [`hosts`], [`scrape`] |
//! | how a service reaches the brokers with its caller's credentials | [`route`] |
//! | the requests and errors of the registry and the proxy | [`rest`], [`fault`] |
#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod client;
pub mod fault;
pub mod gate;
pub mod health;
mod hosts;
pub mod kubernetes;
pub mod limits;
pub mod provider;
pub mod rest;
pub mod route;
pub mod scrape;
pub mod server;

use ringlog_auth::{access, certificates, sasl};
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::{audit, metadata};
use ringlog_protocol as protocol;
