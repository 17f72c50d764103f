//! Released functions whose errors are text. Only other programs use them.

use super::audit::AuditSettings;
use super::broker::BrokerConfig;
use super::client::read_client_security;
use super::peers::PeerSecurity;

/// Reads the protection that a client's settings ask for. It ignores other settings, so the files of Kafka's tools work.
pub fn client_security(pairs: &[(&str, &str)]) -> Result<PeerSecurity, String> {
    read_client_security(pairs).map_err(|why| why.to_string())
}

impl BrokerConfig {
    /// The settings of the audit log, if it has a file or a topic.
    ///
    /// # Errors
    /// If the log would have less than the settings ask for.
    pub fn audit(&self) -> Result<Option<AuditSettings>, String> {
        self.audit_settings().map_err(|why| why.to_string())
    }

    /// Fails if stored settings would change the listeners or the security settings that the node started with.
    pub fn check_stored_protection(&self) -> Result<(), String> {
        self.check_stored_settings().map_err(|why| why.to_string())
    }
}
