//! Released signatures, whose errors are text. That includes the traits of [`gss`].

use super::{Client, Context, Initiator, accept_ticket, configured_realm, verify_keytab};
use crate::base::gss;

/// Checks that the library can be loaded, and that the keytab has a key of this principal.
pub fn check_keytab(principal: &str, keytab: &str) -> Result<(), String> {
    verify_keytab(principal, keytab).map_err(|why| why.to_string())
}

/// Verifies a client's ticket for this principal.
pub fn accept(principal: &str, keytab: &str, token: &[u8]) -> Result<Client, String> {
    accept_ticket(principal, keytab, token).map_err(|why| why.to_string())
}

/// The default realm of the system's Kerberos configuration.
pub fn default_realm() -> Result<String, String> {
    configured_realm().map_err(|why| why.to_string())
}

impl Initiator {
    /// Prepares a login at `service@host`.
    pub fn new(principal: &str, keytab: &str, server: &str) -> Result<Initiator, String> {
        Initiator::for_server(principal, keytab, server).map_err(|why| why.to_string())
    }

    /// Takes the server's token. Returns the next one, and true once the server has proven its identity.
    pub fn advance(&mut self, token: &[u8]) -> Result<(Vec<u8>, bool), String> {
        self.next_token(token).map_err(|why| why.to_string())
    }
}

impl Context {
    /// Signs a message.
    pub fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        self.sign(message).map_err(|why| why.to_string())
    }

    /// Verifies a message of the other side, and returns its content.
    pub fn unwrap(&mut self, signed: &[u8]) -> Result<Vec<u8>, String> {
        self.verify(signed).map_err(|why| why.to_string())
    }
}

impl gss::Context for Context {
    fn wrap(&mut self, message: &[u8]) -> gss::LoginResult<Vec<u8>> {
        Context::wrap(self, message)
    }

    fn unwrap(&mut self, signed: &[u8]) -> gss::LoginResult<Vec<u8>> {
        Context::unwrap(self, signed)
    }
}

impl gss::Context for Initiator {
    fn wrap(&mut self, message: &[u8]) -> gss::LoginResult<Vec<u8>> {
        self.context.wrap(message)
    }

    fn unwrap(&mut self, signed: &[u8]) -> gss::LoginResult<Vec<u8>> {
        self.context.unwrap(signed)
    }
}

impl gss::Initiator for Initiator {
    fn advance(&mut self, token: &[u8]) -> gss::LoginResult<(Vec<u8>, bool)> {
        Initiator::advance(self, token)
    }
}
