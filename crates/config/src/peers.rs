//! How this broker protects its connections to the other nodes of its cluster.

use super::def::{ConfigProblem, Value};
use super::listener::security_protocol;
use super::provider::Grant;
use super::security::{JAAS, SecurityProtocol, Settings};
use super::tls::PeerTls;
use crate::sasl::client::Account;
use crate::sasl::jaas::Entry;
use crate::sasl::{Mechanism, Secret};

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Peers {
    pub brokers: PeerSecurity,
    pub controllers: PeerSecurity,
}

/// The protection of connections to one kind of node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PeerSecurity {
    /// `None` if they are not encrypted.
    pub tls: Option<PeerTls>,
    /// The user as whom the broker logs in. `None` if the others want no login.
    pub account: Option<Account>,
    /// The source of the account's token, if it uses OAUTHBEARER.
    pub grant: Option<Grant>,
}

/// Reads the settings for the listeners of brokers and of controllers. `unmapped` is the protocol of one that the map lacks.
pub(super) fn read(
    [brokers, controllers]: [Option<&str>; 2],
    protocols: &str,
    unmapped: Option<SecurityProtocol>,
    pairs: &[(&str, &str)],
) -> Result<Peers, ConfigProblem> {
    let security = |listener: Option<&str>, mechanism: &str| {
        let Some(listener) = listener else {
            return Ok(PeerSecurity::default());
        };
        let settings = Settings { listener, pairs };
        let protocol = settings.peer_protocol(protocols, unmapped)?;
        let tls = protocol.has_tls().then(|| settings.peer_tls());
        let account = protocol.has_logins().then(|| settings.account(mechanism));
        let (tls, account) = (tls.transpose()?, account.transpose()?);
        let needs_token = |it: &&Account| it.mechanism == Mechanism::OAuthBearer;
        let grant = account.iter().find(needs_token).map(|_| settings.grant());
        Ok(PeerSecurity {
            grant: grant.transpose()?,
            tls,
            account,
        })
    };
    Ok(Peers {
        brokers: security(brokers, "sasl.mechanism.inter.broker.protocol")?,
        controllers: security(controllers, "sasl.mechanism.controller.protocol")?,
    })
}

impl Settings<'_> {
    fn peer_protocol(
        &self,
        map: &str,
        unmapped: Option<SecurityProtocol>,
    ) -> Result<SecurityProtocol, ConfigProblem> {
        const MAP: &str = "listener.security.protocol.map";
        let (listener, name) = (self.listener, security_protocol(map, self.listener));
        SecurityProtocol::by_name(name).or(unmapped).ok_or_else(|| {
            let why = if name == listener {
                let advice = self.protocol_advice(map);
                format!("{MAP} has no entry for {listener}, the listener that is used to connect to other nodes. Use the same security protocol as those nodes. In a new cluster, {advice}")
            } else {
                format!("{MAP} has {listener}:{name}: choose from SASL_SSL, SSL, SASL_PLAINTEXT and PLAINTEXT")
            };
            self.problem(MAP, why)
        })
    }

    /// The account for a listener, whose mechanism this setting names. As for clients, the setting with the password has the
    /// prefixes of the listener and the mechanism.
    fn account(&self, setting: &str) -> Result<Account, ConfigProblem> {
        let name = match self.value(None, setting)? {
            Value::Text(name) => name,
            other => unreachable!("{setting} is text, not {other:?}"),
        };
        let mechanism = Mechanism::by_name(&name).ok_or_else(|| {
            let known = Mechanism::ALL.map(Mechanism::name).join(", ");
            let why =
                format!("{setting} is {name}, which Ringlog does not support: choose from {known}");
            self.problem(setting, why)
        })?;
        if mechanism == Mechanism::Gssapi {
            return self.kerberos_account(setting);
        }
        if mechanism == Mechanism::OAuthBearer {
            return Ok(token_account());
        }
        let jaas = self.own_name(&format!("{}.{JAAS}", name.to_ascii_lowercase()));
        let given = self
            .given(&jaas)
            .map(|(pair, text)| (pair, text.parse::<Entry>()));
        let problem = |why: &str| ConfigProblem {
            pair: given.as_ref().map(|(pair, _)| *pair),
            message: format!("{jaas}: {why}"),
        };
        let entry = match &given {
            Some((_, entry)) => entry.as_ref().map_err(|why| problem(&why.to_string()))?,
            None => {
                return Err(problem(
                    "the broker needs it to authenticate to other nodes",
                ));
            }
        };
        password_account(mechanism, entry).map_err(|why| problem(&why.to_string()))
    }
}

/// The account for OAUTHBEARER. It gets its token before each login.
pub(super) fn token_account() -> Account {
    Account {
        mechanism: Mechanism::OAuthBearer,
        user: String::new(),
        password: Secret::default(),
        kerberos: None,
    }
}

/// A login module lacks the option with this name.
#[derive(Debug, thiserror::Error)]
#[error("the option {0} is missing")]
pub struct MissingOption(&'static str);

/// The account with the user and the password in the options of a login module.
pub(super) fn password_account(
    mechanism: Mechanism,
    entry: &Entry,
) -> Result<Account, MissingOption> {
    let option = |name: &'static str| entry.options.get(name).cloned().ok_or(MissingOption(name));
    Ok(Account {
        mechanism,
        user: option("username")?,
        password: Secret(option("password")?),
        kerberos: None,
    })
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;
    use crate::testing::{MEMBER, parse_settings};

    #[test]
    fn the_broker_logs_in_where_others_want_it() {
        let listeners = [("listeners", "PLAINTEXT://:9092")];
        let joined = |more: &[(&str, &str)]| parse_settings(&[&MEMBER, &listeners, more]);
        let map = |protocol| ("listener.security.protocol.map", protocol);
        let secured = map("PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT");
        let scram = ("sasl.mechanism.controller.protocol", "SCRAM-SHA-256");
        let jaas = "listener.name.controller.scram-sha-256.sasl.jaas.config";
        let account = "a.ScramLoginModule required username=\"one\" password=\"secret\";";
        let config = joined(&[secured, scram, (jaas, account)]).unwrap();
        assert_eq!(config.peers().brokers.account, None);
        let found = config.peers().controllers.account.as_ref().unwrap();
        assert_eq!((&*found.user, &*found.password.0), ("one", "secret"));
        assert!(!format!("{found:?}").contains("secret"));
        assert_eq!(joined(&[]).unwrap().peers(), &Default::default());
        for (settings, part) in [
            (
                &[secured][..],
                "choose another mechanism in sasl.mechanism.controller.protocol",
            ),
            (&[secured, scram], "the broker needs it to authenticate"),
            (
                &[secured, scram, (jaas, "a.B required username=\"one\";")],
                "the option password is missing",
            ),
            (&[map("PLAINTEXT:PLAINTEXT")], "no entry for CONTROLLER"),
            (
                &[("controller.listener.names", "CONTROLLER,ssl")],
                "no entry for CONTROLLER",
            ),
            (
                &[
                    ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9094"),
                    ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
                ],
                "no entry for CONTROLLER",
            ),
            (
                &[map("PLAINTEXT:PLAINTEXT,CONTROLLER:SASL-SSL")],
                "has CONTROLLER:SASL-SSL",
            ),
        ] {
            let error = joined(settings).map(drop).unwrap_err();
            assert!(error.contains(part), "{settings:?}: {error}");
        }
    }

    #[test]
    fn the_first_name_of_the_controllers_listeners_decides_on_their_protection() {
        for (names, has_tls) in [
            ("QUORUM", true),
            ("quorum,CONTROLLER", true),
            ("CONTROLLER,QUORUM", false),
        ] {
            let map = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,QUORUM:SSL";
            let (config, _) = BrokerConfig::parse(&[
                ("process.roles", "broker"),
                ("controller.quorum.bootstrap.servers", "localhost:9093"),
                ("controller.listener.names", names),
                ("listeners", "PLAINTEXT://:9092"),
                ("listener.security.protocol.map", map),
                ("listener.name.quorum.ssl.truststore.location", "ca.pem"),
            ])
            .unwrap();
            assert_eq!(config.peers().controllers.tls.is_some(), has_tls, "{names}");
        }
    }
}
