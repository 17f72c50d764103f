//! Joins the mechanism GSSAPI to the system's Kerberos library. All of this reads files, and may wait for a KDC.

pub use compat::{accept, check};

use std::io;

use thiserror::Error;

use crate::base::gss::TICKETS;
use crate::io::gssapi::{self, GssError};
use crate::io::random;
use crate::metadata::config::BrokerConfig;
use crate::sasl::client::{Account, Visit};
use crate::sasl::kerberos::{Accepted, Identity, PrincipalError, Service};

/// A keytab of the settings is not usable.
#[doc(hidden)]
#[derive(Debug, Error)]
#[error("GSSAPI cannot use the principal {principal} with the keytab {keytab}: {why}")]
pub struct KeytabError {
    pub principal: String,
    pub keytab: String,
    pub why: GssError,
}

/// The reasons why a client's ticket is not accepted.
#[doc(hidden)]
#[derive(Debug, Error)]
pub enum TicketError {
    #[error(transparent)]
    Invalid(#[from] GssError),
    #[error(transparent)]
    NoUser(#[from] PrincipalError),
}

/// Checks that the keytabs of the settings have the keys of their principals. Without GSSAPI, this loads no library.
#[doc(hidden)]
pub fn check_keytabs(config: &BrokerConfig) -> Result<(), KeytabError> {
    let of_listeners = config.all_listeners().filter_map(|listener| {
        let logins = config.security(&listener.name)?.logins.as_ref()?;
        Some(&logins.kerberos.as_ref()?.identity)
    });
    let peers = [&config.peers().brokers, &config.peers().controllers].into_iter();
    let of_peers = peers.filter_map(|it| Some(&it.account.as_ref()?.kerberos.as_ref()?.identity));
    for Identity { principal, keytab } in of_listeners.chain(of_peers) {
        gssapi::verify_keytab(principal, keytab).map_err(|why| KeytabError {
            principal: principal.clone(),
            keytab: keytab.clone(),
            why,
        })?;
    }
    Ok(())
}

/// Verifies a client's first token, and finds its user.
#[doc(hidden)]
pub fn accept_ticket(service: &Service, token: &[u8]) -> Result<Accepted, TicketError> {
    let Identity { principal, keytab } = &service.identity;
    let client = gssapi::accept_ticket(principal, keytab, token)?;
    // Without a default realm, the rule DEFAULT fits nobody.
    let default_realm = gssapi::configured_realm().unwrap_or_default();
    Ok(Accepted {
        user: service.rules.user_of(&client.name, &default_realm)?,
        context: Box::new(client.context),
        reply: client.reply,
    })
}

/// Begins a login at the node on this host, with any mechanism.
pub fn begin_visit(account: &Account, host: &str) -> io::Result<Visit> {
    let Some(caller) = &account.kerberos else {
        return Ok(Visit::new(account, random::text()));
    };
    let Identity { principal, keytab } = &caller.identity;
    let server = format!("{}@{}", caller.service_name, host.trim_matches(['[', ']']));
    let context = gssapi::Initiator::for_server(principal, keytab, &server).map_err(|why| {
        io::Error::other(match keytab.starts_with(TICKETS) {
            true => {
                format!("cannot get a Kerberos ticket: {why}: run kinit, or configure a keytab")
            }
            false => format!("cannot get a Kerberos ticket for {principal}: {why}"),
        })
    })?;
    Ok(Visit::with_kerberos(account, Box::new(context)))
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{Accepted, BrokerConfig, Service, accept_ticket, check_keytabs};

    /// Checks that the keytabs of the settings have the keys of their principals.
    pub fn check(config: &BrokerConfig) -> Result<(), String> {
        check_keytabs(config).map_err(|why| why.to_string())
    }

    /// Verifies a client's first token, and finds its user.
    pub fn accept(service: &Service, token: &[u8]) -> Result<Accepted, String> {
        accept_ticket(service, token).map_err(|why| why.to_string())
    }
}
