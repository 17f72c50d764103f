//! Finds out whether a change of stores would lock out nodes or clients.
//!
//! Except for unusable stores and a certificate that is out of date, a change fails a check only if the old stores pass that check.
//! So a node with a useless certificate accepts the repair.

use std::net::Ipv4Addr;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};

use super::error::{Lockout, RenewalError};
use super::expiry::now_seconds;
use super::identities::Identities;
use super::node::{Change, ListenerTls, NodeTls, changes};
use super::refusal::{Cause, refusal};
use super::stores::Trusted;
use super::trust::{Trust, is_for_host};
use super::{client_config_from, exchange, peers, server_config_from, start_session, verifying};
use crate::access::Client;
use crate::certificates::leaf::Role;
use crate::certificates::x509::Certificate;
use crate::io::tls::faults::Fault;
use crate::metadata::ClusterImage;
use crate::metadata::config::{ClientCertificates, PeerTls, Tls};

type Chain = [CertificateDer<'static>];

/// All checks. The last one connects to the other nodes.
pub(super) fn check(
    before: &NodeTls,
    after: &NodeTls,
    image: &ClusterImage,
) -> Result<(), RenewalError> {
    check_usable(before, after, image)?;
    for_each(before, after, image, |it| {
        it.check_issuers()?;
        it.check_client_authorities()
    })?;
    for_each(before, after, image, peers::check)
}

/// The checks that the stores must pass whatever the clients and the other nodes trust.
pub(super) fn check_usable(
    before: &NodeTls,
    after: &NodeTls,
    image: &ClusterImage,
) -> Result<(), RenewalError> {
    for_each(before, after, image, |it| {
        it.new.server_config()?;
        it.new.client_config()?;
        it.check_dates()?;
        it.check_hosts()?;
        it.keeps(trusted_entries)?;
        it.keeps(serves_clients)?;
        it.keeps(connects_to_itself)?;
        it.keeps(|listener| is_node(listener, image))
    })
}

fn for_each(
    before: &NodeTls,
    after: &NodeTls,
    image: &ClusterImage,
    check: impl Fn(&Change<'_>) -> Result<(), Lockout>,
) -> Result<(), RenewalError> {
    changes(before, after, image).try_for_each(|it| {
        check(&it).map_err(|why| RenewalError::Lockout {
            listener: it.new.name.clone(),
            why,
        })
    })
}

impl Change<'_> {
    fn keeps<T>(
        &self,
        check: impl Fn(&ListenerTls<'_>) -> Result<T, Lockout>,
    ) -> Result<(), Lockout> {
        match check(&self.new) {
            Err(why) if check(&self.old).is_ok() => Err(why),
            _ => Ok(()),
        }
    }

    /// The keys before the change, and those that it adds.
    fn identities(&self) -> Result<[Identities; 2], Lockout> {
        let [old, new] = [self.old.identities()?, self.new.identities()?];
        let [old, mut added] = [old, new].map(|it| it.map(|it| it.0).unwrap_or_default());
        added.retain(|new| old.iter().all(|it| it.cert != new.cert));
        Ok([old, added].map(Identities))
    }

    fn check_dates(&self) -> Result<(), Lockout> {
        let [_, added] = self.identities()?;
        let mut own = added.chains().filter_map(|it| Certificate::parse(&it[0]));
        if let Some(certificate) = own.find(|it| !it.is_valid_at(now_seconds())) {
            let [first, last] = certificate.dates().unwrap_or_default();
            return Err(Lockout::OutOfDate { first, last });
        }
        self.keeps(|listener| {
            let expiry = listener.expiry()?.unwrap_or_default();
            match expiry.has_issuer_expired() {
                true => Err(Lockout::IssuerExpired),
                false => Ok(()),
            }
        })
    }

    /// Every client that verifies host names connects to the advertised host in the end.
    fn check_hosts(&self) -> Result<(), Lockout> {
        for host in peers::own_hosts(&self.new, self.image) {
            self.keeps(|listener| {
                let identities = listener.identities()?;
                let mut chains = identities.iter().flat_map(Identities::chains);
                match chains.any(|it| is_for_host(&it[0], &host)) {
                    true => Ok(()),
                    false => Err(Lockout::OtherHost { host: host.clone() }),
                }
            })?;
        }
        Ok(())
    }

    /// A node cannot see what its clients trust. It assumes the root of its current chain, its truststore, and the host's CAs.
    fn check_issuers(&self) -> Result<(), Lockout> {
        let [old, added] = self.identities()?;
        if self.new.server.is_none() || added.0.is_empty() {
            return Ok(());
        }
        let system = self
            .new
            .node
            .stores
            .trusted(&PeerTls::of_system().authorities);
        let system = system.ok().filter(|it| Trust::new(it.clone()).is_ok());
        let mut entries = system.map(|it| it.entries).unwrap_or_default();
        entries.extend(trusted_entries(&self.new).unwrap_or_default());
        let roots = old.chains().flatten().filter(|it| is_self_signed(it));
        entries.extend(roots.map(|it| it.to_vec()));
        let trust = Trust::new(Trusted {
            name: String::new(),
            entries,
            needs_setting: false,
        })?;
        let verify = |chain: &Chain| {
            trust.verify(
                &chain[0],
                &chain[1..],
                (Role::Server, None),
                UnixTime::now(),
            )
        };
        let is_unknown = |chain: &&Chain| matches!(verify(chain), Err(Cause::Unknown { .. }));
        let of_unknown_roots = Vec::from_iter(old.chains().filter(is_unknown));
        if of_unknown_roots.is_empty() && old.chains().all(|it| verify(it).is_err()) {
            return Ok(());
        }
        for chain in added.chains() {
            match verify(chain) {
                Ok(()) => {}
                Err(Cause::Unknown { .. })
                    if of_unknown_roots.iter().any(|old| has_same_root(old, chain)) => {}
                Err(Cause::Unknown { .. }) => {
                    let names = Certificate::parse(&chain[0]).map(|it| it.names());
                    let [_, issuer] = names.unwrap_or_default();
                    return Err(Lockout::OtherIssuer { issuer });
                }
                Err(cause) => {
                    return Err(Lockout::Clients(Fault(refusal(&chain[0], cause)).into()));
                }
            }
        }
        Ok(())
    }

    /// Removing a CA is how an operator revokes clients, so only the removal of all CAs at once is a lockout. Between nodes, the
    /// handshakes decide.
    fn check_client_authorities(&self) -> Result<(), Lockout> {
        if self.new.server.and_then(verifying).is_none() || self.new.to_peers().is_some() {
            return Ok(());
        }
        let valid_keys = |listener: &ListenerTls<'_>| {
            let entries = trusted_entries(listener).unwrap_or_default();
            let parsed = entries.iter().filter_map(|it| Certificate::parse(it));
            let valid = parsed.filter(|it| it.is_valid_at(now_seconds()));
            Vec::from_iter(valid.map(|it| (it.subject().to_vec(), it.key_info())))
        };
        let [old, new] = [&self.old, &self.new].map(valid_keys);
        match old.is_empty() || old.iter().any(|it| new.contains(it)) {
            true => Ok(()),
            false => Err(Lockout::NoClientAuthority),
        }
    }
}

/// The certificates in a listener's truststore. The default truststore counts as empty.
fn trusted_entries(listener: &ListenerTls<'_>) -> Result<Vec<Vec<u8>>, Lockout> {
    let Some(store) = listener.truststore() else {
        return Ok(Vec::new());
    };
    let trusted = listener.node.stores.trusted(store)?;
    Trust::new(trusted.clone())?;
    Ok(match trusted.needs_setting {
        true => Vec::new(),
        false => trusted.entries,
    })
}

/// Checks that the key works with the listener's TLS versions and cipher suites.
fn serves_clients(listener: &ListenerTls<'_>) -> Result<(), Lockout> {
    let Some(settings) = listener.server else {
        return Ok(());
    };
    let client = PeerTls {
        authorities: settings.identity.clone(),
        own: Some(settings.identity.clone()),
        ..PeerTls::of_system()
    };
    let server = Tls {
        client_certificates: ClientCertificates::Ignored,
        ..settings.clone()
    };
    connect(listener, &client, &server, Lockout::Clients)
}

/// The node stands in for other nodes, including those that are down.
fn connects_to_itself(listener: &ListenerTls<'_>) -> Result<(), Lockout> {
    match listener.to_peers().zip(listener.server) {
        Some((client, server)) => connect(listener, client, server, Lockout::Nodes),
        None => Ok(()),
    }
}

fn connect(
    listener: &ListenerTls<'_>,
    client: &PeerTls,
    server: &Tls,
    lockout: fn(std::io::Error) -> Lockout,
) -> Result<(), Lockout> {
    let client = PeerTls {
        checks_host: false,
        ..client.clone()
    };
    let client = client_config_from(&listener.node.stores, &client)?;
    let server = Arc::new(server_config_from(&listener.node.stores, server)?);
    let session = start_session(client, "localhost");
    session.and_then(|it| exchange(it, server)).map_err(lockout)
}

/// Where the certificate decides the node's principal, that principal must have the permissions of a node.
fn is_node(listener: &ListenerTls<'_>, image: &ClusterImage) -> Result<(), Lockout> {
    let config = &listener.node.config;
    let has_sasl = config
        .security(&listener.name)
        .is_some_and(|it| it.logins.is_some());
    if has_sasl || listener.to_peers().is_none() || listener.server.is_none() {
        return Ok(());
    }
    let is_allowed = listener.own_principal().is_some_and(|principal| {
        let (principal, host) = (Arc::new(principal), Ipv4Addr::LOCALHOST.into());
        let authorizer = config.authorizer.as_deref();
        authorizer.is_none_or(|it| Client::new(it, image.acls(), principal, host).is_broker())
    });
    match is_allowed {
        true => Ok(()),
        false => Err(Lockout::Principal {
            subject: listener.subject().unwrap_or_default(),
        }),
    }
}

fn is_self_signed(certificate: &[u8]) -> bool {
    Certificate::parse(certificate).is_some_and(|it| it.subject() == it.issuer())
}

/// True if the new chain names the CA at which the old chain ends. Without that CA's certificate, no signature can be verified.
fn has_same_root(old: &Chain, new: &Chain) -> bool {
    let Some(last) = old.last().and_then(|it| Certificate::parse(it)) else {
        return false;
    };
    new.iter()
        .filter_map(|it| Certificate::parse(it))
        .any(|it| {
            let keys = it.issuer_key_id().zip(last.issuer_key_id());
            it.issuer() == last.issuer() && keys.is_none_or(|(new, old)| new == old)
        })
}
