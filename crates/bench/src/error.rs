//! The reasons why a run has no result. Each is one line.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use ringlog_client::compat::ClientError;

/// The reasons why a run has no result.
#[derive(Debug, Error)]
pub enum BenchError {
    /// The options contradict each other.
    #[error("{0}")]
    Options(String),
    #[error("cannot read --payload-file {}: {why}", path.display())]
    PayloadFile { path: PathBuf, why: io::Error },
    /// A request has no answer.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A required topic does not exist.
    #[error("there is no topic {0}")]
    NoTopic(String),
    /// Ctrl-C.
    #[error("interrupted before anything was measured")]
    Interrupted,
    /// An error of the machine that generates the load.
    #[error("cannot generate the load: {0}")]
    Generator(#[from] io::Error),
}

#[doc(hidden)]
impl From<ringlog_client::ClientError> for BenchError {
    fn from(error: ringlog_client::ClientError) -> BenchError {
        BenchError::Client(error.into())
    }
}
