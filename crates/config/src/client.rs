//! The settings with which a tool logs in and encrypts: those of Kafka's Java client.

use super::peers::{PeerSecurity, password_account, token_account};
use super::security::{JAAS, SecurityProtocol, Settings};
use crate::sasl::Mechanism;
use crate::sasl::client::Account;
use crate::sasl::jaas::{Entry, KERBEROS_MODULE};

const PROTOCOL: &str = "security.protocol";
const MECHANISM: &str = "sasl.mechanism";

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
        let account = account(&settings)?;
        if account.mechanism == Mechanism::OAuthBearer {
            security.grant = Some(settings.grant().map_err(|it| it.message)?);
        }
        security.account = Some(account);
    }
    Ok(security)
}

fn account(settings: &Settings<'_>) -> Result<Account, String> {
    let entry = settings.text(JAAS).map(|text| Entry::parse(&text));
    let entry = entry.transpose().map_err(|why| format!("{JAAS}: {why}"))?;
    // GSSAPI is the default. Without any sign of Kerberos, the mechanism is more likely forgotten.
    let has_kerberos = entry.as_ref().is_some_and(|it| it.is(KERBEROS_MODULE))
        || (entry.is_none() && settings.text("sasl.kerberos.service.name").is_some());
    let mechanism = match settings.text(MECHANISM) {
        Some(name) => Mechanism::by_name(&name),
        None => has_kerberos.then_some(Mechanism::Gssapi),
    };
    let known = Mechanism::ALL.map(Mechanism::name).join(", ");
    let mechanism = mechanism.ok_or_else(|| format!("set {MECHANISM} to one of {known}"))?;
    match (mechanism, entry) {
        (Mechanism::Gssapi, entry) => settings.kerberos_client(entry.as_ref()),
        (Mechanism::OAuthBearer, _) => Ok(token_account()),
        (_, None) => Err(format!(
            "{JAAS}: it is empty: set it, or sasl.username and sasl.password, or name a JAAS file with a section \
             KafkaClient in KAFKA_OPTS"
        )),
        (_, Some(entry))
            if entry
                .options
                .get("tokenauth")
                .is_some_and(|it| it.eq_ignore_ascii_case("true")) =>
        {
            Err(format!(
                "{JAAS} has tokenauth, but commands cannot authenticate with a delegation token: use its owner's credentials"
            ))
        }
        (_, Some(entry)) => {
            password_account(mechanism, &entry).map_err(|why| format!("{JAAS}: {why}"))
        }
    }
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
