//! The HTTP ports use a listener's security settings. No port may open what the listeners protect.

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;
use super::listener::Listener;
use super::security::ListenerSecurity;

const LISTENER: &str = "ringlog.admin.listener.name";

impl BrokerConfig {
    /// The listener whose certificate and users the admin port has. `None` if the port is open.
    pub fn admin_listener(&self) -> Option<&str> {
        if !self.text(LISTENER).is_empty() {
            return self.listener_named_by(LISTENER);
        }
        let is_for_brokers = |it: &Listener| it.name == self.inter_broker_listener;
        let mut candidates = match self.listeners.len() {
            0 => Vec::from_iter(self.all_listeners()),
            // Strimzi always adds a listener with mTLS for the brokers, and gives its certificates to no user.
            2.. if self.is_under_strimzi() => {
                Vec::from_iter(self.listeners.iter().filter(|it| !is_for_brokers(it)))
            }
            _ => Vec::from_iter(&self.listeners),
        };
        // People have the credentials of clients, and the console can pass on a password, but no certificate.
        let has_sasl = |it: &Listener| {
            self.security(&it.name)
                .is_some_and(|it| it.logins.is_some())
        };
        candidates.sort_by_key(|it| (is_for_brokers(it), !has_sasl(it)));
        let strictest = self.strictest_listener(candidates.into_iter())?;
        let identifies_clients = self.security(strictest)?.identifies_clients();
        identifies_clients.then_some(strictest)
    }

    /// The certificate and the logins of the admin port. `None` if it is open.
    pub fn admin_security(&self) -> Option<&ListenerSecurity> {
        self.security(self.admin_listener()?).map(|it| &**it)
    }

    /// True if `/metrics` needs no TLS, authentication or permission.
    pub fn has_public_metrics(&self) -> bool {
        self.flag("ringlog.admin.metrics.public")
    }

    /// The listener whose certificate and users the `registry` or the `proxy` has.
    pub fn service_listener(&self, service: &str) -> Option<&str> {
        let setting = format!("ringlog.{service}.listener.name");
        match self.text(&setting) {
            "" => self.strictest_listener(self.listeners.iter()),
            _ => self.listener_named_by(&setting),
        }
    }

    fn listener_named_by(&self, setting: &str) -> Option<&str> {
        let mut names = self.all_listeners().map(|it| it.name.as_str());
        names.find(|it| it.eq_ignore_ascii_case(self.text(setting)))
    }

    /// The first of the candidates with the most protection.
    fn strictest_listener<'a>(
        &self,
        candidates: impl DoubleEndedIterator<Item = &'a Listener>,
    ) -> Option<&'a str> {
        let strictness = |name: &&str| {
            self.security(name).map(|it| {
                (
                    it.requires_authentication(),
                    name.eq_ignore_ascii_case(self.text(LISTENER)),
                    it.identifies_clients(),
                    !it.has_only_kerberos(),
                    it.tls.is_some(),
                )
            })
        };
        let names = candidates.map(|it| it.name.as_str());
        names.rev().max_by_key(strictness)
    }

    pub(super) fn check_admin(&self) -> Result<(), BrokerSettingsError> {
        match self.text(LISTENER) {
            name if name.is_empty() || self.admin_security().is_some() => Ok(()),
            name => Err(BrokerSettingsError::UnknownAdminListener {
                name: name.to_owned(),
            }),
        }
    }
}

#[test]
fn the_admin_port_has_the_strictest_listener_that_knows_its_clients() {
    let check = |listeners: &str, more: &[(&str, &str)], expected: Option<&str>| {
        let base = [
            ("listeners", listeners),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
            ("ssl.keystore.location", "k"),
            ("ssl.truststore.location", "t"),
        ];
        let (config, _) = BrokerConfig::parse(&[&base, more].concat()).unwrap();
        assert_eq!(config.admin_listener(), expected, "{listeners} {more:?}");
    };
    let (tls, mtls) = ("PLAINTEXT://:1,SSL://:2", ("ssl.client.auth", "required"));
    check("PLAINTEXT://:1", &[], None);
    check(tls, &[], None);
    check(tls, &[mtls], Some("SSL"));
    check(tls, &[("ssl.client.auth", "requested")], Some("SSL"));
    check(tls, &[mtls, (LISTENER, "plaintext")], Some("PLAINTEXT"));
    check("SSL://:1,SASL_PLAINTEXT://:2", &[], Some("SASL_PLAINTEXT"));
    check("SSL://:1,SASL_PLAINTEXT://:2", &[mtls], Some("SSL"));
    check("SSL://:1,SASL_SSL://:2", &[mtls], Some("SASL_SSL"));
    let strimzi = [
        mtls,
        ("inter.broker.listener.name", "SSL"),
        ("ringlog.strimzi.agent.config", "agent.properties"),
    ];
    check(tls, &strimzi, None);
    check("SSL://:1", &strimzi, Some("SSL"));
    check(
        "SSL://:1,SASL_PLAINTEXT://:2",
        &strimzi,
        Some("SASL_PLAINTEXT"),
    );
}

/// Kafka's controllers may have stored such a change.
#[test]
fn the_http_ports_follow_a_listener_that_begins_to_require_certificates() {
    let (config, _) = BrokerConfig::parse(&[
        ("listeners", "PLAINTEXT://:1,SSL://:2"),
        ("ssl.keystore.location", "k"),
        ("ssl.truststore.location", "t"),
    ])
    .unwrap();
    let changes = crate::DynamicConfigs {
        own: crate::testing::overrides(&[("ssl.client.auth", "required")]),
        ..Default::default()
    };
    let changed = config.with_dynamic(changes).unwrap();
    assert_eq!(config.admin_listener(), None);
    assert_eq!(changed.admin_listener(), Some("SSL"));
}
