//! The protection of the admin port, which is that of a listener.

use super::broker::BrokerConfig;
use super::security::ListenerSecurity;

const LISTENER: &str = "ringlog.admin.listener.name";

impl BrokerConfig {
    /// The certificate and the logins of the admin port. `None` if it is open.
    pub fn admin_security(&self) -> Option<&ListenerSecurity> {
        let security = self.security(&self.text(LISTENER).to_ascii_uppercase())?;
        Some(security)
    }

    pub(super) fn check_admin(&self) -> Result<(), String> {
        match self.text(LISTENER) {
            name if name.is_empty() || self.admin_security().is_some() => Ok(()),
            name => Err(format!("{LISTENER}: {name} is not one of listeners")),
        }
    }
}
