//! The errors of a benchmark from the console.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;

use ringlog_client::values::size;
use thiserror::Error;

use crate::bench::error::BenchError;
use crate::limits::BENCH_FREE_BYTES_MIN;
use crate::metadata::config::ClientSecurityError;

/// The reasons why a benchmark cannot connect to the broker on behalf of a visitor.
#[derive(Debug, Error)]
pub(super) enum LinkError {
    #[error("it could not delete its topic (delete.topic.enable)")]
    DeletionDisabled,
    #[error("the broker has not joined its cluster")]
    NotRegistered,
    #[error(
        "no listener has the security settings of the admin port (ringlog.admin.listener.name)"
    )]
    NoListener,
    #[error("it does not have the private key of your client certificate")]
    NeedsClientKey,
    #[error("it can authenticate only with a password")]
    NoPassword,
    #[error("your user has no credentials for any enabled SASL mechanism")]
    NoMechanism,
    #[error(transparent)]
    Settings(#[from] ClientSecurityError),
}

/// A [`LinkError`] with advice for the visitor.
#[derive(Debug, Error)]
#[error(
    "The console cannot start a benchmark, because {0}. Run ringlog bench with --command-config FILE."
)]
pub(super) struct CannotStart(pub LinkError);

/// The reasons why a run or its cleanup fails.
#[derive(Debug, Error)]
pub(super) enum RunError {
    #[error("{}: {why}", path.display())]
    Volume { path: PathBuf, why: io::Error },
    #[error("it needs {} of free space, and {} has {}", size(BENCH_FREE_BYTES_MIN), path.display(), size(*free_bytes))]
    LowSpace { path: PathBuf, free_bytes: u64 },
    #[error(transparent)]
    Link(LinkError),
    /// The topic cannot be created or deleted.
    #[error(transparent)]
    Topic(#[from] BenchError),
    #[error("cannot start ringlog bench: {0}")]
    Spawn(io::Error),
    /// The child process cannot be watched or interrupted.
    #[error(transparent)]
    Watch(#[from] io::Error),
    #[error("ringlog bench did not end in time")]
    TimedOut,
    /// The child process has printed this error.
    #[error("{0}")]
    Reported(String),
    /// The child process has exited without a result or an error message.
    #[error("{0}")]
    Exited(ExitStatus),
}
