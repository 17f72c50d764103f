//! The settings about the host.

use super::BrokerConfig;

impl BrokerConfig {
    /// `ringlog.io`.
    #[doc(hidden)]
    pub fn io(&self) -> &str {
        self.text("ringlog.io")
    }
}
