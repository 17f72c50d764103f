//! A worker's connection to a controller. Every call has a time limit.

#[cfg(not(feature = "sim"))]
mod real;
#[cfg(feature = "sim")]
mod simulated;

use std::io;
use std::time::Duration;

use ringlog_client::blocking::Patience;

use crate::limits::CONTROLLER_SILENCE_MS_MAX;
pub(crate) use crate::metadata::is_ringlog;
use crate::protocol::Message;
#[cfg(not(feature = "sim"))]
pub(crate) use real::Connection;
pub(crate) use ringlog_client::session::Answer;
#[cfg(feature = "sim")]
pub(crate) use simulated::Connection;

/// The patience for whatever takes the controller no work.
pub(super) const SOON: Patience<'static> =
    Patience::of(Duration::from_millis(CONTROLLER_SILENCE_MS_MAX));

impl Connection {
    /// Sends a request that takes the controller no work, and waits for its response.
    pub async fn call<'m, Q: Message<'m>>(&mut self, request: &Q) -> io::Result<Answer> {
        self.call_while(request, SOON).await
    }
}
