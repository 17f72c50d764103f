//! The settings with which a tool logs in and encrypts: those of Kafka's Java client.

use super::def::ConfigProblem;
use super::peers::{MissingOption, PeerSecurity, password_account, token_account};
use super::security::{JAAS, SecurityProtocol, Settings};
use crate::sasl::Mechanism;
use crate::sasl::client::Account;
use crate::sasl::jaas::{Entry, JaasError, KERBEROS_MODULE};

const PROTOCOL: &str = "security.protocol";
const MECHANISM: &str = "sasl.mechanism";

/// A client's settings for TLS or SASL are wrong or incomplete.
#[derive(Debug, thiserror::Error)]
pub enum ClientSecurityError {
    #[error("{PROTOCOL} is {name}: choose from PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")]
    UnknownProtocol { name: String },
    #[error("{PROTOCOL}={protocol} needs ssl.truststore.location")]
    NoTruststore { protocol: String },
    /// A setting for TLS or OAUTHBEARER that brokers have, too.
    #[error("{}", .0.message)]
    InvalidSetting(ConfigProblem),
    #[error("{JAAS}: {0}")]
    InvalidJaas(JaasError),
    /// The mechanism is unknown, or not set.
    #[error("set {MECHANISM} to one of {}", Mechanism::ALL.map(Mechanism::name).join(", "))]
    NoMechanism,
    #[error(
        "{JAAS}: it is empty: set it, set sasl.username and sasl.password, or specify a JAAS file with a KafkaClient \
         section in KAFKA_OPTS"
    )]
    NoLoginModule,
    #[error(
        "{JAAS} has tokenauth, but commands cannot authenticate with a delegation token: use its owner's credentials"
    )]
    DelegationToken,
    #[error("{JAAS}: {0}")]
    MissingOption(MissingOption),
    #[error("a keytab needs its principal: set the option principal, or sasl.kerberos.principal")]
    KeytabWithoutPrincipal,
}

/// Reads the protection that a client's settings ask for. It ignores other settings, so the files of Kafka's tools work.
pub fn read_client_security(pairs: &[(&str, &str)]) -> Result<PeerSecurity, ClientSecurityError> {
    let settings = Settings {
        listener: "",
        pairs,
    };
    let text = |name| settings.given(name).map(|(_, text)| text.trim());
    let name = text(PROTOCOL).unwrap_or("PLAINTEXT");
    let protocol =
        SecurityProtocol::by_name(name).ok_or_else(|| ClientSecurityError::UnknownProtocol {
            name: name.to_owned(),
        })?;
    let mut security = PeerSecurity::default();
    if protocol.has_tls() {
        let stores = ["ssl.truststore.location", "ssl.truststore.certificates"];
        if stores.map(text).iter().flatten().all(|it| it.is_empty()) {
            return Err(ClientSecurityError::NoTruststore {
                protocol: name.to_owned(),
            });
        }
        let tls = settings.peer_tls();
        security.tls = Some(tls.map_err(ClientSecurityError::InvalidSetting)?);
    }
    if protocol.has_logins() {
        let account = account(&settings)?;
        if account.mechanism == Mechanism::OAuthBearer {
            let grant = settings.grant();
            security.grant = Some(grant.map_err(ClientSecurityError::InvalidSetting)?);
        }
        security.account = Some(account);
    }
    Ok(security)
}

fn account(settings: &Settings<'_>) -> Result<Account, ClientSecurityError> {
    let entry = settings.text(JAAS).map(|text| text.parse::<Entry>());
    let entry = entry
        .transpose()
        .map_err(ClientSecurityError::InvalidJaas)?;
    // GSSAPI is the default. Without any sign of Kerberos, the mechanism is more likely forgotten.
    let has_kerberos = entry.as_ref().is_some_and(|it| it.is(KERBEROS_MODULE))
        || (entry.is_none() && settings.text("sasl.kerberos.service.name").is_some());
    let mechanism = match settings.text(MECHANISM) {
        Some(name) => Mechanism::by_name(&name),
        None => has_kerberos.then_some(Mechanism::Gssapi),
    };
    let mechanism = mechanism.ok_or(ClientSecurityError::NoMechanism)?;
    match (mechanism, entry) {
        (Mechanism::Gssapi, entry) => settings.kerberos_client(entry.as_ref()),
        (Mechanism::OAuthBearer, _) => Ok(token_account()),
        (_, None) => Err(ClientSecurityError::NoLoginModule),
        (_, Some(entry))
            if entry
                .options
                .get("tokenauth")
                .is_some_and(|it| it.eq_ignore_ascii_case("true")) =>
        {
            Err(ClientSecurityError::DelegationToken)
        }
        (_, Some(entry)) => {
            password_account(mechanism, &entry).map_err(ClientSecurityError::MissingOption)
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
        let error = read_client_security(pairs).unwrap_err().to_string();
        assert!(error.contains(part), "{error}");
    }
}
