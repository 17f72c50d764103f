//! The settings with which a tool logs in and encrypts: those of Kafka's Java client.

use super::peers::{PeerSecurity, password_account};
use super::security::{JAAS, SecurityProtocol, Settings};
use crate::sasl::Mechanism;
use crate::sasl::client::Account;
use crate::sasl::jaas::Entry;

const PROTOCOL: &str = "security.protocol";
const MECHANISM: &str = "sasl.mechanism";

/// The mechanisms with a name and a password.
const MECHANISMS: [&str; 3] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];

/// Reads the protection that a client's settings ask for. It ignores other settings, so the files of Kafka's tools work.
pub fn client_security(pairs: &[(&str, &str)]) -> Result<PeerSecurity, String> {
    let settings = Settings {
        listener: "",
        pairs,
    };
    let text = |name| settings.given(name).map(|(_, text)| text.trim());
    let name = text(PROTOCOL).unwrap_or("PLAINTEXT");
    let protocol = SecurityProtocol::by_name(name).ok_or_else(|| {
        format!("{PROTOCOL} is {name}: choose from PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")
    })?;
    let mut security = PeerSecurity::default();
    if protocol.has_tls() {
        let stores = ["ssl.truststore.location", "ssl.truststore.certificates"];
        if stores.map(text).iter().flatten().all(|it| it.is_empty()) {
            return Err(format!("{PROTOCOL}={name} needs {}", stores[0]));
        }
        security.tls = Some(settings.peer_tls().map_err(|it| it.message)?);
    }
    if protocol.has_logins() {
        security.account = Some(account(text(MECHANISM), text(JAAS))?);
    }
    Ok(security)
}

fn account(mechanism: Option<&str>, jaas: Option<&str>) -> Result<Account, String> {
    let mechanism = mechanism.filter(|name| MECHANISMS.contains(name));
    let mechanism = mechanism.and_then(Mechanism::by_name);
    let unknown = || format!("set {MECHANISM} to one of {}", MECHANISMS.join(", "));
    let mechanism = mechanism.ok_or_else(unknown)?;
    let entry = Entry::parse(jaas.unwrap_or_default()).map_err(|why| format!("{JAAS}: {why}"))?;
    password_account(mechanism, &entry).map_err(|why| format!("{JAAS}: {why}"))
}

#[test]
fn a_client_never_protects_less_than_its_settings_ask_for() {
    let (sasl, plain) = ((PROTOCOL, "sasl_plaintext"), (MECHANISM, "PLAIN"));
    for (pairs, part) in [
        (&[(PROTOCOL, "TLS")][..], "choose from PLAINTEXT"),
        (&[(PROTOCOL, "SSL")], "needs ssl.truststore.location"),
        (&[sasl], "set sasl.mechanism"),
        (&[sasl, plain], "sasl.jaas.config: it is empty"),
        (
            &[sasl, plain, (JAAS, "A required password=\"p\";")],
            "username",
        ),
    ] {
        let error = client_security(pairs).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}
