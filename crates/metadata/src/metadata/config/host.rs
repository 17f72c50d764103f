//! The settings about the host.

use super::BrokerConfig;

impl BrokerConfig {
    /// `ringlog.io`.
    #[doc(hidden)]
    pub fn io(&self) -> &str {
        self.text("ringlog.io")
    }

    /// True if a light load gathers on few cores.
    #[doc(hidden)]
    pub fn has_adaptive_placement(&self) -> bool {
        self.text("ringlog.placement") == "adaptive"
    }
}
