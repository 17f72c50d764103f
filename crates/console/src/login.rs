//! How the console reaches the brokers as its visitor. It has no rights of its own.

use std::net::{Ipv4Addr, SocketAddr};

use super::Console;
use super::http::Failure;
use super::visitor::Visitor;
use crate::metadata::config::{
    BrokerConfig, ClientCertificates, ListenerSecurity, PeerSecurity, PeerTls, Tls,
};
use crate::protocol::ApiKey;

/// The way to the brokers for one visitor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Route {
    /// The socket of this node's listener. Its advertised address may not work from its own host.
    pub address: SocketAddr,
    /// The node ids at that address: the broker's, and those of its cores if they are advertised.
    pub nodes: Vec<i32>,
    /// The encryption and the login for that address.
    pub security: PeerSecurity,
    /// The same for the other nodes.
    pub remote: PeerSecurity,
}

impl Route {
    /// Fails if the brokers would take the console for somebody with other rights than the visitor.
    pub(super) fn of(console: &Console, visitor: &Visitor) -> Result<Route, Failure> {
        let (caller, settings) = (&visitor.caller, visitor.caller.image.settings());
        let (listener, mut address) = listener(console, settings).ok_or_else(|| {
            Failure::forbidden(
                "This broker has no listener without TLS and logins. \
                 Set ringlog.admin.listener.name to the listener whose users may use the console.",
            )
        })?;
        if caller.has_login() && caller.account.is_none() {
            return Err(Failure::forbidden(
                "The console cannot pass a client certificate on to the brokers. \
                 Set ringlog.admin.listener.name to a listener with SASL.",
            ));
        }
        if !visitor.is_local && caller.access(ApiKey::Metadata).depends_on_host() {
            return Err(Failure::forbidden(format!(
                "ACLs for {} name hosts, and the brokers would see the console's host instead of yours. \
                 Use the command line.",
                caller.principal
            )));
        }
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        let tls = settings.admin_security().and_then(|it| it.tls.as_ref());
        let security = |checks_host| PeerSecurity {
            tls: tls.map(|tls| client_tls(tls, checks_host, caller.account.is_some())),
            account: caller.account.clone(),
            grant: None,
        };
        let of_brokers = settings.peers().brokers.tls.as_ref();
        let is_own = |id: &_| {
            let place = caller.image.place_of(*id);
            place.is_some_and(|place| place.broker == settings.node_id)
        };
        let nodes = caller.image.nodes(listener).map(|node| node.id);
        Ok(Route {
            address,
            nodes: nodes.filter(is_own).map(|id| id.get()).collect(),
            security: security(false),
            remote: security(of_brokers.is_none_or(|tls| tls.checks_host)),
        })
    }
}

/// The listener that protects the admin port, or else the first one without any protection.
pub(super) fn listener<'a>(
    console: &'a Console,
    settings: &BrokerConfig,
) -> Option<(&'a str, SocketAddr)> {
    let is_open = |it: &ListenerSecurity| it.tls.is_none() && it.logins.is_none();
    let named = settings.admin_listener();
    let mut listeners = console.pages.listeners.iter();
    let found = listeners.find(|(name, _)| match named.is_empty() {
        true => settings.security(name).is_none_or(|it| is_open(it)),
        false => *name == named,
    });
    found.map(|(name, address)| (name.as_str(), *address))
}

/// The console shows the broker's certificate only together with a login, which then decides who the client is.
fn client_tls(listener: &Tls, checks_host: bool, has_login: bool) -> PeerTls {
    let is_required = listener.client_certificates == ClientCertificates::Required;
    let authorities = listener.authorities.as_ref();
    PeerTls {
        identity: (has_login && is_required).then(|| listener.identity.clone()),
        authorities: authorities.unwrap_or(&listener.identity).clone(),
        own: Some(listener.identity.clone()),
        checks_host,
        versions: listener.versions.clone(),
        suites: listener.suites.clone(),
    }
}
