//! Opens the connections of a run.

use std::sync::Arc;
use std::time::Duration;

use ringlog_client::Client;
use ringlog_client::compat::ClientError;

use crate::CLIENT_ID;
use crate::metadata::config::PeerSecurity;

/// The settings that all connections of a run share.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// The time limit for every response of the broker.
    pub timeout: Duration,
    pub security: Arc<PeerSecurity>,
}

impl Dialer {
    pub fn connect(&self, address: &str) -> Result<Client, ClientError> {
        Ok(Client::connect(
            address,
            CLIENT_ID,
            self.timeout,
            &self.security,
        )?)
    }
}
