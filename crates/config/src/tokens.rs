//! The settings of delegation tokens.

use super::broker::BrokerConfig;

/// The `delegation.token.*` settings. They do not change while the broker runs.
pub struct TokenSettings<'a> {
    /// The key from which the passwords of tokens derive.
    pub secret_key: &'a str,
    /// How long a token is valid after its creation or renewal.
    pub expiry_time_ms: i64,
    /// How long renewals can keep a token valid.
    pub max_lifetime_ms: i64,
    pub expiry_check_interval_ms: i64,
}

impl BrokerConfig {
    /// The settings of delegation tokens, or `None` if tokens are off.
    pub fn tokens(&self) -> Option<TokenSettings<'_>> {
        let secret_key = self.text("delegation.token.secret.key");
        if secret_key.is_empty() {
            return None;
        }
        Some(TokenSettings {
            secret_key,
            expiry_time_ms: self.number("delegation.token.expiry.time.ms")?,
            max_lifetime_ms: self.number("delegation.token.max.lifetime.ms")?,
            expiry_check_interval_ms: self.number("delegation.token.expiry.check.interval.ms")?,
        })
    }
}
