//! The id that a new cluster gets. Kafka has no setting for it, because a tool formats its directories.

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;

#[doc(hidden)]
pub const CLUSTER_ID: &str = "ringlog.cluster.id";

/// Kafka's own ids have 22 characters of base64, but it takes others, too. These need no escape in `meta.properties`.
#[doc(hidden)]
pub fn is_cluster_id(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=255).contains(&text.len()) && text.bytes().all(is_plain)
}

impl BrokerConfig {
    /// `None` if a new cluster gets a random id.
    #[doc(hidden)]
    pub fn new_cluster_id(&self) -> Option<&str> {
        Some(self.text(CLUSTER_ID)).filter(|id| !id.is_empty())
    }

    pub(super) fn check_cluster_id(&self) -> Result<(), BrokerSettingsError> {
        match self.new_cluster_id().is_none_or(is_cluster_id) {
            true => Ok(()),
            false => Err(BrokerSettingsError::InvalidClusterId),
        }
    }
}
