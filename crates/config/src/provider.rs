//! The identity provider of OAUTHBEARER: where it is, and what the broker gets from it.

use std::collections::BTreeMap;
use std::fmt;

use super::tls::PeerTls;
use crate::sasl::oauth::grant::Credentials;
use crate::sasl::oauth::token::Rules;

/// The truststore where the settings name none. It stands for the file of the operating system.
pub const SYSTEM_AUTHORITIES: &str = "(the system's CA certificates)";

/// The tokens that a listener accepts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tokens {
    pub rules: Rules,
    pub keys: KeySource,
}

/// The source of the keys that verify tokens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeySource {
    pub endpoint: Endpoint,
    pub refresh_ms: u64,
}

/// The source of this broker's own token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Grant {
    pub endpoint: Endpoint,
    /// `None` if a file has the token.
    pub credentials: Option<Credentials>,
    /// The part of a token's life after which the broker asks for the next one.
    pub renewal_percent: i64,
    /// Names and values that the broker sends with the token.
    pub extensions: BTreeMap<String, String>,
}

/// A location, and the patience with it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    pub location: Location,
    /// `None` for a file. A URL with http may redirect to https.
    pub tls: Option<PeerTls>,
    pub connect_ms: u64,
    pub answer_ms: u64,
    /// The pause after the first failure. It doubles with each further one.
    pub backoff_ms: u64,
    pub backoff_ms_max: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Location {
    File(String),
    /// A URL with http or https.
    Web(String),
}

impl Location {
    pub(super) fn parse(url: &str) -> Option<Location> {
        let (scheme, rest) = url.split_once(':')?;
        let scheme = scheme.to_ascii_lowercase();
        match scheme.as_str() {
            "file" => {
                let path = rest.strip_prefix("//").unwrap_or(rest);
                (!path.is_empty()).then(|| Location::File(path.to_owned()))
            }
            "http" | "https" => {
                let host = rest.strip_prefix("//")?.split(['/', '?']).next()?;
                // The log shows the URL, so it must not have a password.
                let is_valid = !host.is_empty() && !host.contains('@');
                is_valid.then(|| Location::Web(format!("{scheme}:{rest}")))
            }
            _ => None,
        }
    }

    pub fn is_encrypted(&self) -> bool {
        matches!(self, Location::Web(url) if url.starts_with("https:"))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Location::File(text) | Location::Web(text)) = self;
        f.write_str(text)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Place};
    use super::*;
    use crate::testing::{MEMBER, parse_settings};

    const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
    const OWN: &str = "listener.name.sasl_plaintext.oauthbearer.";

    fn parse(more: &[(&str, &str)]) -> Result<BrokerConfig, String> {
        let base = [
            ("listeners", "SASL_PLAINTEXT://:1"),
            ("sasl.enabled.mechanisms", "OAUTHBEARER,SCRAM-SHA-256"),
            (URL, "https://id.example/keys"),
            ("sasl.oauthbearer.expected.audience", "a,b"),
            ("sasl.oauthbearer.expected.issuer", "id"),
        ];
        parse_settings(&[&base, more])
    }

    fn tokens(config: &BrokerConfig) -> Tokens {
        let security = config.security("SASL_PLAINTEXT").unwrap();
        security.logins.clone().unwrap().tokens.unwrap()
    }

    #[test]
    fn the_most_specific_setting_counts() {
        let found = tokens(&parse(&[]).unwrap());
        let system = Place::File(SYSTEM_AUTHORITIES.to_owned());
        assert_eq!(found.keys.endpoint.tls.unwrap().authorities.place, system);
        assert_eq!(found.rules.audiences, ["a", "b"]);
        assert_eq!(found.rules.clock_skew_ms, 30_000);
        let config = parse(&[
            (&format!("{OWN}{URL}"), "file:///keys.json"),
            (
                &format!("{OWN}sasl.server.callback.handler.class"),
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            ),
            ("sasl.oauthbearer.expected.issuer", ""),
            ("sasl.oauthbearer.allow.unverified.issuer", "true"),
            ("ringlog.oauthbearer.roles.claim.name", "roles"),
        ]);
        let config = config.unwrap();
        let found = tokens(&config);
        let file = Location::File("/keys.json".to_owned());
        assert_eq!(found.keys.endpoint.location, file);
        assert_eq!(found.rules.issuer, None);
        assert_eq!(found.rules.group_claims, [("Role", "roles".to_owned())]);
        let same = config.with_dynamic(Default::default()).unwrap();
        assert_eq!(tokens(&same), found);
    }

    #[test]
    fn settings_that_protect_less_than_they_say_stop_the_start() {
        let handler = format!("{OWN}sasl.server.callback.handler.class");
        let of_scram = handler.replace("oauthbearer", "scram-sha-256");
        let unsecured = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.\
                         OAuthBearerUnsecuredValidatorCallbackHandler";
        for (name, text, part) in [
            (URL, "", "does not support unsecured tokens"),
            (URL, "ftp://id.example/keys", "must be https://"),
            (URL, "https://me:secret@id.example/keys", "without a user"),
            ("sasl.oauthbearer.expected.audience", "", "other services"),
            ("sasl.oauthbearer.expected.issuer", "", "other services"),
            (&handler, "io.strimzi.Handler", "cannot load Java classes"),
            (&of_scram, "com.example.Handler", "cannot load Java classes"),
            (&handler, unsecured, "Ringlog supports only"),
            (
                "sasl.oauthbearer.jwt.validator.class",
                "a.B",
                "supports only",
            ),
        ] {
            let error = parse(&[(name, text)]).map(drop).unwrap_err();
            assert!(error.contains(part) && !error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn the_broker_needs_credentials_for_its_own_token() {
        let joined = |more: &[(&str, &str)]| {
            let login = [
                (
                    "listener.security.protocol.map",
                    "CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
                ),
                ("inter.broker.listener.name", "SASL_PLAINTEXT"),
                ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
                ("sasl.oauthbearer.token.endpoint.url", "http://id/token"),
            ];
            parse(&[&MEMBER[..], &login, more].concat())
                .map(|config| config.peers().brokers.clone())
        };
        assert!(joined(&[]).unwrap_err().contains("client.id"));
        let jaas = format!("{OWN}sasl.jaas.config");
        let module = "a.B required clientId=one clientSecret=hush extension_zone=a;";
        let scope = ("sasl.oauthbearer.scope", "a b");
        let grant = joined(&[(&jaas, module), scope]).unwrap().grant.unwrap();
        assert!(!format!("{grant:?}").contains("hush"));
        assert_eq!(grant.extensions["zone"], "a");
        let credentials = grant.credentials.unwrap();
        assert_eq!(credentials.authorization().0, "Basic b25lOmh1c2g=");
        assert_eq!(
            credentials.form(),
            "grant_type=client_credentials&scope=a+b"
        );
    }
}
