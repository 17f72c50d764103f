//! The options that tighten TLS in Kafka's JVM. Ringlog applies none of them, and says so.

use crate::metadata::config::java::SystemProperties;
use crate::metadata::config::{BrokerConfig, ClientCertificates, PeerSecurity};

const REVOCATION: &str = "com.sun.net.ssl.checkRevocation";

/// How the names of the other options begin.
const IDLE: [&str; 3] = ["java.security.properties", "jdk.certpath.", "jdk.tls."];

#[derive(Debug, thiserror::Error)]
#[error(
    "{place} asks to reject revoked certificates, which Ringlog cannot do: deny their users with ACLs or replace the CA \
     that issued them, and remove the option"
)]
pub(super) struct RevocationUnsupported {
    place: String,
}

/// The warnings for a broker. Fails if it would accept a revoked certificate that Kafka refuses.
pub(super) fn of_broker(
    config: &BrokerConfig,
    java: &SystemProperties,
) -> Result<Vec<String>, RevocationUnsupported> {
    let listeners = config.all_listeners();
    let (mut serves, mut verifies) = (false, false);
    for security in listeners.filter_map(|it| config.security(&it.name)) {
        let tls = security.tls.as_ref();
        let tokens = security.logins.as_ref().and_then(|it| it.tokens.as_ref());
        serves |= tls.is_some();
        verifies |= tls.is_some_and(|it| it.client_certificates != ClientCertificates::Ignored);
        verifies |= tokens.is_some_and(|it| it.keys.endpoint.location.is_encrypted());
    }
    verifies |= has_tls(&config.peers().brokers) || has_tls(&config.peers().controllers);
    match revocation(java) {
        Some(why) if verifies => Err(why),
        _ if serves || verifies => Ok(idle(java)),
        _ => Ok(Vec::new()),
    }
}

/// The warnings for a command.
pub(super) fn of_client(security: &PeerSecurity, java: &SystemProperties) -> Vec<String> {
    match has_tls(security) {
        true => {
            let warning = revocation(java).map(|why| why.to_string());
            warning.into_iter().chain(idle(java)).collect()
        }
        false => Vec::new(),
    }
}

fn has_tls(security: &PeerSecurity) -> bool {
    security.tls.is_some()
        || security
            .grant
            .iter()
            .any(|it| it.endpoint.location.is_encrypted())
}

fn revocation(java: &SystemProperties) -> Option<RevocationUnsupported> {
    java.get(REVOCATION)?
        .eq_ignore_ascii_case("true")
        .then(|| RevocationUnsupported {
            place: java.place(REVOCATION),
        })
}

fn idle(java: &SystemProperties) -> Vec<String> {
    let names = java
        .names()
        .filter(|name| IDLE.iter().any(|it| name.starts_with(it)));
    let warning = |name| {
        format!(
            "{} has no effect on TLS: restrict TLS with ssl.enabled.protocols and ssl.cipher.suites",
            java.place(name)
        )
    };
    names.map(warning).collect()
}
