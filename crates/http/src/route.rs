//! How the console and the proxy reach the brokers as their caller. They have no rights of their own.

use std::net::{Ipv4Addr, SocketAddr};

use super::gate::Caller;
use crate::metadata::config::{ClientCertificates, PeerSecurity, PeerTls, Tls};
use crate::protocol::ApiKey;

/// The way to the brokers for one caller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Route {
    /// The socket of this node's listener. Its advertised address may not work from its own host.
    pub address: SocketAddr,
    /// The node ids at that address: the broker's, and those of its cores if they are advertised.
    pub nodes: Vec<i32>,
    /// The encryption and the login for that address.
    pub security: PeerSecurity,
    /// The same for the other nodes.
    pub remote: PeerSecurity,
}

/// A route that can also serve a caller who has only a certificate.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProxyRoute {
    pub route: Route,
    /// If set, the route shows the broker's certificate, and each connection must switch to this user before any other request.
    pub impersonated: Option<String>,
}

/// The reasons why the brokers would see somebody with other rights than the caller.
pub enum Unfit {
    Certificate,
    /// ACLs for this principal name hosts.
    Hosts(String),
}

impl Unfit {
    /// `setting` names the listener of the `service`, and `instead` is a sentence with another way.
    pub fn explain(&self, service: &str, setting: &str, instead: &str) -> String {
        match self {
            Unfit::Certificate => format!(
                "The {service} cannot pass a client certificate on to the brokers. Set {setting} to a listener with SASL."
            ),
            Unfit::Hosts(principal) => {
                format!(
                    "ACLs for {principal} are restricted to specific hosts, and the brokers would see the {service}'s host \
                     instead of yours. {instead}"
                )
            }
        }
    }
}

impl Route {
    /// `address` is the socket of the listener.
    pub fn of(caller: &Caller, listener: &str, address: SocketAddr) -> Result<Route, Unfit> {
        if has_only_certificate(caller) {
            return Err(Unfit::Certificate);
        }
        Route::of_any(caller, listener, address)
    }

    fn of_any(caller: &Caller, listener: &str, mut address: SocketAddr) -> Result<Route, Unfit> {
        let settings = caller.image.settings();
        if !caller.is_local && caller.access(ApiKey::Metadata).depends_on_host() {
            return Err(Unfit::Hosts(caller.principal.to_string()));
        }
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        let tls = settings.security(listener).and_then(|it| it.tls.as_ref());
        let security = |checks_host| PeerSecurity {
            tls: tls.map(|tls| client_tls(tls, checks_host, caller)),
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

impl ProxyRoute {
    /// Like [`Route::of`], but impersonates a caller with a certificate if `ringlog.proxy.principals` is set.
    pub fn of(caller: &Caller, listener: &str, address: SocketAddr) -> Result<ProxyRoute, Unfit> {
        let impersonated = has_only_certificate(caller).then(|| caller.principal.name.clone());
        if impersonated.is_some() && caller.image.settings().proxy_principals().next().is_none() {
            return Err(Unfit::Certificate);
        }
        let route = Route::of_any(caller, listener, address)?;
        Ok(ProxyRoute {
            route,
            impersonated,
        })
    }
}

pub(crate) fn has_only_certificate(caller: &Caller) -> bool {
    caller.has_login() && caller.account.is_none()
}

/// The broker's certificate is shown only together with a login or an impersonation, which then decides who the client is.
fn client_tls(listener: &Tls, checks_host: bool, caller: &Caller) -> PeerTls {
    let is_required = listener.client_certificates == ClientCertificates::Required;
    let shows_certificate = has_only_certificate(caller) || caller.account.is_some() && is_required;
    let authorities = listener.authorities.as_ref();
    PeerTls {
        identity: shows_certificate.then(|| listener.identity.clone()),
        authorities: authorities.unwrap_or(&listener.identity).clone(),
        own: Some(listener.identity.clone()),
        checks_host,
        versions: listener.versions.clone(),
        suites: listener.suites.clone(),
    }
}
