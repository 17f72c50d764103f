//! The protection of the admin port, which is that of a listener.

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;
use super::security::ListenerSecurity;

const LISTENER: &str = "ringlog.admin.listener.name";

impl BrokerConfig {
    /// The name of the listener, in capitals. It is empty if the port is open.
    pub fn admin_listener(&self) -> String {
        self.text(LISTENER).to_ascii_uppercase()
    }

    /// The certificate and the logins of the admin port. `None` if it is open.
    pub fn admin_security(&self) -> Option<&ListenerSecurity> {
        let security = self.security(&self.admin_listener())?;
        Some(security)
    }

    pub(super) fn check_admin(&self) -> Result<(), BrokerSettingsError> {
        match self.text(LISTENER) {
            name if name.is_empty() || self.admin_security().is_some() => Ok(()),
            name => Err(BrokerSettingsError::UnknownAdminListener {
                name: name.to_owned(),
            }),
        }
    }
}
