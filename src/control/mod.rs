//! The control plane: ordinary threads that decide metadata changes, write the metadata log and answer HTTP.
//!
//! | to see | look at |
//! | --- | --- |
//! | requests of shards, and their answers | [`calls::control`](crate::calls::control) |
//! | how a request becomes a change | [`controller`], [`draft`], one file per API in `handlers/` |
//! | how a change becomes durable | [`log_writer`], [`metadata_log`] |
//! | a cluster with other controllers | [`member`] |
//! | the identity provider of OAUTHBEARER | [`provider`] |
//! | the loop, signals, clean shutdown | [`run`](mod@run), [`log_dirs`], [`checkpoints`] |
//! | the admin server | [`web`], [`gate`], [`exposition`], [`metrics`], [`client_metrics`] |
//! | the audit log | [`audit`] |
//! | the figures that a scrape asks for | [`surveyor`], [`mailbox`], [`families`] |

pub mod audit;
pub(crate) mod checkpoints;
pub(crate) mod client_metrics;
pub(crate) mod controller;
pub(crate) mod draft;
pub(crate) mod exposition;
mod families;
pub mod gate;
mod handlers;
pub(crate) mod kerberos;
pub(crate) mod log_dirs;
pub(crate) mod log_writer;
pub mod mailbox;
pub(crate) mod member;
pub mod metadata_log;
pub mod metrics;
pub mod provider;
pub mod run;
pub(crate) mod story;
pub mod surveyor;
pub mod tls;
pub mod turns;
pub mod web;
