//! How the clients of each listener log in: `listener.name.NAME.…` settings, and the ones without this prefix.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::authorizer::AUTHORIZER;
use super::def::{ConfigProblem, Value};
use super::listener::{Listener, listener_names, security_protocol};
use super::provider::Tokens;
use super::table::broker_config_def;
use super::tls::{ClientCertificates, Tls};
use crate::limits::LISTENER_NAME_WORDS_MAX;
use crate::sasl::jaas::Entry;
use crate::sasl::kerberos::Service;
use crate::sasl::{Mechanism, Passwords};

/// The prefix of settings for one listener, before its name.
pub(super) const OF_LISTENER: &str = "listener.name.";

/// The only setting of authentication that can change at run time.
pub const ENABLED_MECHANISMS: &str = "sasl.enabled.mechanisms";

/// The setting with the users of a mechanism.
pub(super) const JAAS: &str = "sasl.jaas.config";

/// Kafka's security protocols.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SecurityProtocol {
    Plaintext,
    Ssl,
    SaslPlaintext,
    SaslSsl,
}

impl SecurityProtocol {
    /// The protocol with this name, in any case.
    pub fn by_name(name: &str) -> Option<SecurityProtocol> {
        let all = [
            SecurityProtocol::Plaintext,
            SecurityProtocol::Ssl,
            SecurityProtocol::SaslPlaintext,
            SecurityProtocol::SaslSsl,
        ];
        all.into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name))
    }

    pub const fn name(self) -> &'static str {
        match self {
            SecurityProtocol::Plaintext => "PLAINTEXT",
            SecurityProtocol::Ssl => "SSL",
            SecurityProtocol::SaslPlaintext => "SASL_PLAINTEXT",
            SecurityProtocol::SaslSsl => "SASL_SSL",
        }
    }

    /// Kafka's number of the protocol.
    pub const fn code(self) -> i16 {
        self as i16
    }

    pub const fn has_logins(self) -> bool {
        matches!(
            self,
            SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl
        )
    }

    pub const fn has_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }
}

/// The protection of a listener.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenerSecurity {
    pub protocol: SecurityProtocol,
    /// `None` if connections are not encrypted.
    pub tls: Option<Tls>,
    /// `None` if clients do not log in.
    pub logins: Option<Logins>,
}

impl ListenerSecurity {
    /// True if each client must use SASL or mTLS.
    pub fn requires_authentication(&self) -> bool {
        self.logins.is_some() || self.requires_certificates()
    }

    pub fn requires_certificates(&self) -> bool {
        let tls = self.tls.as_ref();
        tls.is_some_and(|it| it.client_certificates == ClientCertificates::Required)
    }

    /// True if a client can be somebody else than `User:ANONYMOUS`.
    pub(super) fn identifies_clients(&self) -> bool {
        let asks = |it: &Tls| it.client_certificates != ClientCertificates::Ignored;
        self.logins.is_some() || self.tls.as_ref().is_some_and(asks)
    }

    /// The HTTP ports take no Kerberos tickets.
    pub fn has_only_kerberos(&self) -> bool {
        let is_kerberos = |it: &(Mechanism, i64)| it.0 == Mechanism::Gssapi;
        let logins = self.logins.as_ref();
        logins.is_some_and(|it| it.mechanisms.iter().all(is_kerberos))
    }
}

/// How clients log in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Logins {
    /// The mechanisms that clients may choose, in the order of the setting. For each, the time in milliseconds after which
    /// a client must log in again, or 0.
    pub mechanisms: Vec<(Mechanism, i64)>,
    /// The users of the mechanism PLAIN.
    pub passwords: Passwords,
    /// `None` if the listener does not offer GSSAPI.
    pub kerberos: Option<Service>,
    /// The most bytes of a request before the login.
    pub receive_bytes_max: usize,
    /// `None` if the listener does not offer OAUTHBEARER.
    pub tokens: Option<Tokens>,
}

/// Reads the protection of every listener, by name. Each comes with its protocol for the case that the map lacks it.
pub(super) fn of_listeners<'a>(
    listeners: impl Iterator<Item = (&'a Listener, Option<SecurityProtocol>)>,
    protocols: &str,
    pairs: &[(&str, &str)],
) -> Result<BTreeMap<String, Arc<ListenerSecurity>>, ConfigProblem> {
    let security = |(listener, unmapped): (&Listener, Option<SecurityProtocol>)| {
        let settings = Settings {
            listener: &listener.name,
            pairs,
        };
        let protocol = settings
            .protocol(protocols, listener)
            .or_else(|it| unmapped.ok_or(it))?;
        let logins = match protocol.has_logins() {
            true => Some(settings.logins()?),
            false => None,
        };
        let tls = match protocol.has_tls() {
            true => Some(settings.tls(protocol)?),
            false => None,
        };
        let security = ListenerSecurity {
            protocol,
            tls,
            logins,
        };
        Ok((listener.name.clone(), Arc::new(security)))
    };
    listeners.map(security).collect()
}

/// The settings that apply to one listener.
pub(super) struct Settings<'a> {
    pub(super) listener: &'a str,
    pub(super) pairs: &'a [(&'a str, &'a str)],
}

impl Settings<'_> {
    /// The name of a setting for this listener only.
    pub(super) fn own_name(&self, name: &str) -> String {
        format!("{OF_LISTENER}{}.{name}", self.listener.to_ascii_lowercase())
    }

    /// The name of a setting for one mechanism of this listener.
    pub(super) fn name_for(&self, mechanism: Mechanism, name: &str) -> String {
        let prefix = mechanism.name().to_ascii_lowercase();
        self.own_name(&format!("{prefix}.{name}"))
    }

    /// The setting with the login module for a mechanism. A client has no listener, and only one module.
    pub(super) fn jaas_name(&self, mechanism: Mechanism) -> String {
        match self.listener {
            "" => JAAS.to_owned(),
            _ => self.name_for(mechanism, JAAS),
        }
    }

    /// The last text that was given for this name, with its place.
    pub(super) fn given(&self, name: &str) -> Option<(usize, &str)> {
        let at = self.pairs.iter().rposition(|(given, _)| *given == name)?;
        Some((at, self.pairs[at].1))
    }

    /// The text that counts, with its place: that for the mechanism, the listener's own, or the broker's.
    pub(super) fn strongest(
        &self,
        mechanism: Option<Mechanism>,
        name: &str,
    ) -> Option<(usize, &str)> {
        let of_mechanism = mechanism.and_then(|it| self.given(&self.name_for(it, name)));
        of_mechanism
            .or_else(|| self.given(&self.own_name(name)))
            .or_else(|| self.given(name))
    }

    /// The value of a setting: the listener's own, the broker's, or the default. A setting for a mechanism has that as
    /// another prefix.
    pub(super) fn value(
        &self,
        mechanism: Option<Mechanism>,
        name: &str,
    ) -> Result<Value, ConfigProblem> {
        let def = broker_config_def(name);
        let def = def.unwrap_or_else(|| unreachable!("{name} is a setting"));
        match self.strongest(mechanism, name) {
            Some((pair, text)) => def
                .parse(text)
                .map_err(|invalid| ConfigProblem::at(pair, invalid.to_string())),
            None => Ok(def
                .default_value()
                .unwrap_or_else(|| unreachable!("{name} has a default"))),
        }
    }

    pub(super) fn number(
        &self,
        mechanism: Option<Mechanism>,
        name: &str,
    ) -> Result<i64, ConfigProblem> {
        match self.value(mechanism, name)? {
            Value::Number(number) => Ok(number),
            other => unreachable!("{name} is a number, not {other:?}"),
        }
    }

    pub(super) fn problem(&self, name: &str, message: String) -> ConfigProblem {
        let pair = self.strongest(None, name).map(|(pair, _)| pair);
        ConfigProblem { pair, message }
    }

    fn protocol(&self, map: &str, listener: &Listener) -> Result<SecurityProtocol, ConfigProblem> {
        let name = security_protocol(map, self.listener);
        SecurityProtocol::by_name(name).ok_or_else(|| {
            let of_http = match self.listener {
                "HTTP" | "HTTPS" => {
                    ". For a schema registry, set ringlog.registry.listeners instead"
                }
                _ => "",
            };
            let why = format!(
                "listeners: {listener} has no security protocol: {}{of_http}",
                self.protocol_advice(map)
            );
            self.problem("listeners", why)
        })
    }

    /// Says how to give this listener a protocol that is as secure as the node's other listeners. One open listener would be a
    /// way around all of them.
    pub(super) fn protocol_advice(&self, map: &str) -> String {
        let text_of = |name| self.given(name).map_or("", |it| it.1.trim());
        // A node that is only a controller has the brokers' listeners in its map. An entry such as SSL:SSL says nothing.
        let mapped = map.split(',').filter_map(|it| it.split_once(':'));
        let custom_names = mapped
            .filter(|(name, protocol)| name.trim() != protocol.trim())
            .map(|(name, _)| name.trim());
        let used: Vec<SecurityProtocol> = listener_names(text_of("listeners"))
            .chain(custom_names)
            .filter_map(|name| SecurityProtocol::by_name(security_protocol(map, name)))
            .collect();
        let has_tls = used.iter().any(|it| it.has_tls());
        let has_logins = used.iter().any(|it| it.has_logins());
        let protocol = match (has_tls, has_logins) {
            (true, true) => SecurityProtocol::SaslSsl,
            (true, false) => SecurityProtocol::Ssl,
            (false, true) => SecurityProtocol::SaslPlaintext,
            (false, false) if text_of(AUTHORIZER).is_empty() => SecurityProtocol::Plaintext,
            (false, false) => SecurityProtocol::SaslSsl,
        };
        let condition = match protocol {
            SecurityProtocol::Plaintext => {
                " if every client that can reach the listener should have full access; otherwise, use SASL_SSL".to_owned()
            }
            SecurityProtocol::Ssl => {
                format!(", and set {}=required", self.own_name("ssl.client.auth"))
            }
            SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => {
                ", so that it requires authentication".to_owned()
            }
        };
        format!(
            "add {}:{} to listener.security.protocol.map{condition}",
            self.listener,
            protocol.name()
        )
    }

    fn logins(&self) -> Result<Logins, ConfigProblem> {
        let mut names = self.items(ENABLED_MECHANISMS)?;
        // To offer fewer mechanisms lets nobody else in. See `misleading` for the warning.
        if names.iter().any(|it| Mechanism::by_name(it).is_some()) {
            names.retain(|it| Mechanism::by_name(it).is_some());
        }
        let mechanism = |name: &String| {
            let unknown = || {
                let known = Mechanism::ALL.map(Mechanism::name).join(", ");
                let why = format!(
                    "{ENABLED_MECHANISMS} of the listener {} has {name}, which Ringlog does not support: choose from {known}",
                    self.listener
                );
                self.problem(ENABLED_MECHANISMS, why)
            };
            let mechanism = Mechanism::by_name(name).ok_or_else(unknown)?;
            let login_ms_max = self.number(Some(mechanism), "connections.max.reauth.ms")?;
            Ok((mechanism, login_ms_max.max(0)))
        };
        let mechanisms: Vec<(Mechanism, i64)> =
            names.iter().map(mechanism).collect::<Result<_, _>>()?;
        if mechanisms.is_empty() {
            let why = format!(
                "{ENABLED_MECHANISMS} is empty, so nobody could authenticate on the listener {}",
                self.listener
            );
            return Err(self.problem(ENABLED_MECHANISMS, why));
        }
        let has_plain = mechanisms.iter().any(|(it, _)| *it == Mechanism::Plain);
        let has_gssapi = mechanisms.iter().any(|(it, _)| *it == Mechanism::Gssapi);
        let received = self.number(None, "sasl.server.max.receive.size")?;
        Ok(Logins {
            passwords: match has_plain {
                true => self.passwords()?,
                false => Passwords::default(),
            },
            kerberos: has_gssapi.then(|| self.kerberos_service()).transpose()?,
            receive_bytes_max: usize::try_from(received).unwrap_or_default(),
            tokens: self.tokens(&mechanisms)?,
            mechanisms,
        })
    }

    /// The text of a setting, unless it is empty.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        let text = self.strongest(None, name)?.1.trim();
        (!text.is_empty()).then(|| text.to_owned())
    }

    pub(super) fn items(&self, name: &str) -> Result<Vec<String>, ConfigProblem> {
        match self.value(None, name)? {
            Value::List(items) => Ok(items),
            other => unreachable!("{name} is a list, not {other:?}"),
        }
    }

    /// The users of the mechanism PLAIN. As in Kafka, only the setting with both prefixes counts.
    fn passwords(&self) -> Result<Passwords, ConfigProblem> {
        let name = self.name_for(Mechanism::Plain, JAAS);
        let Some((pair, text)) = self.given(&name) else {
            let why = format!(
                "the listener {} offers PLAIN, but nobody could authenticate: set {name} to \
                 org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME=\"PASSWORD\"; or specify a JAAS \
                 file in KAFKA_OPTS with -Djava.security.auth.login.config=FILE",
                self.listener
            );
            return Err(self.problem("sasl.enabled.mechanisms", why));
        };
        let problem = |why: &str| ConfigProblem::at(pair, format!("{name}: {why}"));
        let entry = text
            .parse::<Entry>()
            .map_err(|why| problem(&why.to_string()))?;
        if !entry.module.ends_with(".PlainLoginModule") {
            return Err(problem("the login module must be PlainLoginModule"));
        }
        Ok(Passwords(entry.users()))
    }
}

/// Finds settings for a listener that does not exist. They often ask for protection. Returns their indices, and texts.
pub(super) fn of_missing_listeners<'a>(
    listeners: impl Iterator<Item = &'a Listener>,
    pairs: &[(&str, &str)],
) -> Vec<(usize, String)> {
    let known: Vec<String> = listeners.map(|it| it.name.to_ascii_lowercase()).collect();
    let warning = |(pair, (name, _)): (usize, &(&str, &str))| {
        let rest = name.strip_prefix(OF_LISTENER)?;
        let is_missing = known.iter().all(|it| !rest.starts_with(&format!("{it}.")));
        let known = known.join(", ");
        is_missing.then(|| {
            let why = format!("{name} has no effect, because its listener does not exist: the listeners are {known}, in lower case");
            (pair, why)
        })
    };
    pairs.iter().enumerate().filter_map(warning).collect()
}

/// Finds settings that protect less, or allow less, than they seem to. Kafka reads them in the same way.
pub(super) fn misleading(
    listeners: &BTreeMap<String, Arc<ListenerSecurity>>,
    pairs: &[(&str, &str)],
) -> Vec<(usize, String)> {
    let ignores_certificates = |security: &ListenerSecurity| {
        let tls = security.tls.as_ref().filter(|_| security.logins.is_some());
        tls.is_some_and(|tls| tls.client_certificates == ClientCertificates::Ignored)
    };
    let warning = |(pair, (name, text)): (usize, &(&str, &str))| {
        let why = match *name {
            "ssl.client.auth" if text.trim() == "required" => {
                let (listener, _) = listeners.iter().find(|it| ignores_certificates(it.1))?;
                let listener = listener.to_ascii_lowercase();
                format!(
                    "{name} does not apply to SASL_SSL, so {listener} does not request a client certificate: set \
                     {OF_LISTENER}{listener}.{name}"
                )
            }
            "super.users" if text.replace(' ', "").contains(",User:") => {
                format!(
                    "{name} has a comma before User:, which makes it part of a name: separate users with a semicolon"
                )
            }
            _ if name.ends_with(ENABLED_MECHANISMS)
                && listeners.values().any(|it| it.logins.is_some()) =>
            {
                let mut mechanisms = text.split(',').map(str::trim);
                let unknown =
                    mechanisms.find(|it| !it.is_empty() && Mechanism::by_name(it).is_none())?;
                format!(
                    "{name} has {unknown}, which Ringlog does not support: clients can use only the other mechanisms"
                )
            }
            _ => return None,
        };
        Some((pair, why))
    };
    pairs.iter().enumerate().filter_map(warning).collect()
}

/// The setting that a name with the prefix of a listener stands for, without the prefixes of listener and mechanism.
pub(super) fn without_prefixes(name: &str) -> Option<&str> {
    let rest = name.strip_prefix(OF_LISTENER)?;
    let dots = rest.match_indices('.').take(LISTENER_NAME_WORDS_MAX + 1);
    let mut ends = dots.map(|(at, _)| &rest[at + 1..]);
    ends.find(|end| broker_config_def(end).is_some())
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;
    use super::*;
    use crate::sasl::scram::Hash;
    use crate::testing::parse_settings;

    const PLAIN: &str =
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"secret\";";

    fn parse(more: &[(&str, &str)]) -> Result<BrokerConfig, String> {
        let listeners = ("listeners", "SASL_PLAINTEXT://:1,IN://:2");
        let map = (
            "listener.security.protocol.map",
            "IN:plaintext,SASL_PLAINTEXT:SASL_PLAINTEXT",
        );
        parse_settings(&[&[listeners, map], more])
    }

    #[test]
    fn misleading_settings_have_a_warning() {
        for (name, text, part) in [
            (
                "ssl.client.auth",
                "required",
                "set listener.name.sasl_ssl.ssl.client.auth",
            ),
            ("super.users", "User:a, User:b", "semicolon"),
            (ENABLED_MECHANISMS, "NTLM,SCRAM-SHA-512", "has NTLM"),
        ] {
            let pairs = [
                ("listeners", "SASL_SSL://:1"),
                ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
                ("ssl.keystore.location", "broker.pem"),
                (
                    "authorizer.class.name",
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                ),
                (name, text),
            ];
            let (_, warnings) = BrokerConfig::parse(&pairs).unwrap();
            assert!(format!("{warnings:?}").contains(part), "{warnings:?}");
        }
    }

    #[test]
    fn each_listener_has_its_own_logins() {
        let config = parse(&[
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            ("connections.max.reauth.ms", "100"),
            (
                "listener.name.sasl_plaintext.sasl.enabled.mechanisms",
                "PLAIN,SCRAM-SHA-256",
            ),
            ("listener.name.sasl_plaintext.plain.sasl.jaas.config", PLAIN),
            (
                "listener.name.sasl_plaintext.plain.connections.max.reauth.ms",
                "200",
            ),
        ]);
        let config = config.unwrap();
        assert_eq!(config.security("IN").unwrap().logins, None);
        let security = config.security("SASL_PLAINTEXT").unwrap();
        let logins = security.logins.as_ref().unwrap();
        let scram = Mechanism::Scram(Hash::Sha256);
        assert_eq!(logins.mechanisms, [(Mechanism::Plain, 200), (scram, 100)]);
        assert_eq!(logins.passwords.0["a"], "secret");
        assert!(!format!("{config:?} {logins:?}").contains("secret"));
        let same = config.with_dynamic(Default::default()).unwrap();
        assert_eq!(same.security("SASL_PLAINTEXT"), Some(security));
    }

    #[test]
    fn settings_for_no_listener_are_warned_of() {
        let auth = ("listener.name.SSL.ssl.client.auth", "required");
        let (_, warnings) = BrokerConfig::parse(&[("listeners", "PLAINTEXT://:1"), auth]).unwrap();
        let warning = warnings[0].instead.as_deref().unwrap();
        assert!(warning.contains("has no effect"), "{warning}");
    }

    #[test]
    fn logins_that_nobody_could_use_stop_the_start() {
        const JAAS: &str = "listener.name.sasl_plaintext.plain.sasl.jaas.config";
        for (settings, part) in [
            (&[][..], "uses GSSAPI, which is Kafka's default"),
            (&[(ENABLED_MECHANISMS, "NTLM")], "has NTLM"),
            (&[(ENABLED_MECHANISMS, "")], "nobody could authenticate"),
            (&[(ENABLED_MECHANISMS, "PLAIN")], JAAS),
            (
                &[(ENABLED_MECHANISMS, "PLAIN"), ("sasl.jaas.config", PLAIN)],
                JAAS,
            ),
            (
                &[
                    (ENABLED_MECHANISMS, "PLAIN"),
                    (JAAS, "a.B required user_a=\"secret\";"),
                ],
                "PlainLoginModule",
            ),
            (
                &[
                    (ENABLED_MECHANISMS, "PLAIN"),
                    (JAAS, "a.PlainLoginModule user_a=\"secret\";"),
                ],
                "'required'",
            ),
        ] {
            let error = parse(settings).map(drop).unwrap_err();
            assert!(
                error.contains(part) && !error.contains("secret"),
                "{settings:?}: {error}"
            );
        }
    }
}
