//! The settings of the registry and of the proxy: `ringlog.registry.*` and `ringlog.proxy.*`.

use super::broker::BrokerConfig;
use super::error::ServiceSettingsError;
use super::listener::Listener;
use crate::topic_name;

const ADVERTISED_URL: &str = "ringlog.proxy.advertised.url";
const PRINCIPALS: &str = "ringlog.proxy.principals";

/// The addresses of a service, and its protection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServicePort {
    /// Their names are `HTTP` and `HTTPS`.
    pub addresses: Vec<Listener>,
    /// The listener whose certificate and users the service has.
    pub listener: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RegistrySettings {
    pub topic: String,
    /// The group whose writer gets the changes.
    pub group: Option<String>,
    pub level: String,
}

impl BrokerConfig {
    /// `service` is `registry` or `proxy`. `None` if it is off.
    #[doc(hidden)]
    pub fn service_port(&self, service: &str) -> Result<Option<ServicePort>, ServiceSettingsError> {
        let (setting, of_listener) = (
            format!("ringlog.{service}.listeners"),
            format!("ringlog.{service}.listener.name"),
        );
        let parse = |text: &String| {
            let found = Listener::parse(text.trim_end_matches('/'))
                .ok()
                .filter(|it| matches!(&*it.name, "HTTP" | "HTTPS"));
            found.ok_or_else(|| ServiceSettingsError::InvalidAddress {
                service: service.to_owned(),
                address: text.clone(),
            })
        };
        let addresses = self
            .values
            .items(&setting)
            .iter()
            .map(parse)
            .collect::<Result<Vec<_>, _>>()?;
        // The nodes of a cluster may share one file, in which only the roles differ.
        if addresses.is_empty() || self.listeners.is_empty() {
            return Ok(None);
        }
        let listener = self.service_listener(service);
        let listener = listener.unwrap_or(self.text(&of_listener));
        let listener = listener.to_ascii_uppercase();
        let security = self
            .security(&listener)
            .filter(|_| self.listeners.iter().any(|it| it.name == listener));
        let service = service.to_owned();
        let Some(security) = security else {
            return Err(ServiceSettingsError::UnknownListener { service, listener });
        };
        let has = |scheme: &str| addresses.iter().any(|it| it.name == scheme);
        if has("HTTPS") && security.tls.is_none() {
            return Err(ServiceSettingsError::NoCertificate { service, listener });
        }
        if has("HTTP") && security.requires_certificates() {
            return Err(ServiceSettingsError::NeedsHttps { service, listener });
        }
        if security.has_only_kerberos() {
            return Err(ServiceSettingsError::OnlyKerberos { service, listener });
        }
        Ok(Some(ServicePort {
            addresses,
            listener,
        }))
    }

    #[doc(hidden)]
    pub fn registry(&self) -> RegistrySettings {
        let text = |name: &str| self.text(&format!("ringlog.registry.{name}")).to_owned();
        RegistrySettings {
            topic: text("topic"),
            group: Some(text("group.id")).filter(|it| !it.is_empty()),
            level: text("compatibility.level"),
        }
    }

    /// The time after which the proxy closes a consumer that gets no requests.
    #[doc(hidden)]
    pub fn proxy_consumer_idle_ms(&self) -> u64 {
        self.values.read("ringlog.proxy.consumer.idle.ms")
    }

    #[doc(hidden)]
    pub fn proxy_advertised_url(&self) -> Option<&str> {
        Some(self.text(ADVERTISED_URL).trim_end_matches('/')).filter(|it| !it.is_empty())
    }

    #[doc(hidden)]
    pub fn proxy_reads_committed(&self) -> bool {
        self.text("ringlog.proxy.consumer.isolation.level") == "read_committed"
    }

    /// The principals that may impersonate other users.
    #[doc(hidden)]
    pub fn proxy_principals(&self) -> impl Iterator<Item = &str> {
        let names = self.text(PRINCIPALS).split(';').map(str::trim);
        names.filter(|it| !it.is_empty())
    }

    /// The origins of the web pages that may use a service. `*` stands for all.
    #[doc(hidden)]
    pub fn cors_origins(&self, service: &str) -> impl Iterator<Item = &str> + use<'_> {
        let origins = self
            .values
            .items(&format!("ringlog.{service}.cors.origins"));
        origins.iter().map(|it| as_browsers_send(it))
    }

    pub(super) fn check_services(&self) -> Result<(), ServiceSettingsError> {
        for service in ["registry", "proxy"] {
            if let Some(wrong) = self.cors_origins(service).find(|it| !is_origin(it)) {
                return Err(ServiceSettingsError::InvalidOrigin {
                    service: service.to_owned(),
                    origin: wrong.to_owned(),
                });
            }
        }
        let is_wrong =
            |it: &&str| !it.starts_with("User:") || it.replace(' ', "").contains(",User:");
        if let Some(wrong) = self.proxy_principals().find(is_wrong) {
            return Err(ServiceSettingsError::InvalidPrincipal {
                principal: wrong.to_owned(),
            });
        }
        if let Some(url) = self
            .proxy_advertised_url()
            .filter(|it| !it.starts_with("http://") && !it.starts_with("https://"))
        {
            return Err(ServiceSettingsError::InvalidAdvertisedUrl {
                url: url.to_owned(),
            });
        }
        let has_registry = self.service_port("registry")?.is_some();
        self.service_port("proxy")?;
        let topic = self.registry().topic;
        topic_name::validate(&topic).map_err(ServiceSettingsError::InvalidTopic)?;
        if topic_name::is_internal(&topic) || topic == topic_name::CLUSTER_METADATA {
            return Err(ServiceSettingsError::InternalTopic { topic });
        }
        if has_registry && self.text("ringlog.audit.topic") == topic {
            return Err(ServiceSettingsError::SharesAuditTopic { topic });
        }
        Ok(())
    }
}

/// A browser sends an origin without a final slash, and without the default port of its scheme.
fn as_browsers_send(origin: &str) -> &str {
    let origin = origin.strip_suffix('/').unwrap_or(origin);
    let without = |scheme, port| {
        origin
            .strip_suffix(port)
            .filter(|it| it.starts_with(scheme))
    };
    let short = without("http://", ":80").or(without("https://", ":443"));
    short.unwrap_or(origin)
}

/// `null` is not accepted, because every page can send that origin from a sandboxed frame.
fn is_origin(text: &str) -> bool {
    let is_part = |part: &str| {
        let is_legal = |it: u8| it.is_ascii_alphanumeric() || b".-_+:[]".contains(&it);
        !part.is_empty() && part.bytes().all(is_legal)
    };
    let parts = text.split_once("://");
    text == "*" || parts.is_some_and(|(scheme, host)| is_part(scheme) && is_part(host))
}

#[test]
fn a_service_has_the_strictest_listener_unless_one_is_named() {
    let port = |more: &[(&str, &str)]| {
        let listeners = ("listeners", "PLAINTEXT://:1,SSL://:2,SASL_PLAINTEXT://:3");
        let base = [
            listeners,
            ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
            ("ssl.keystore.location", "k"),
            ("ssl.truststore.location", "t"),
        ];
        let config = crate::testing::parse_settings(&[&base, more])?;
        let port = config
            .service_port("proxy")
            .map_err(|why| why.to_string())?;
        Ok::<_, String>(port.map(|it| it.listener))
    };
    let (http, https, named) = (
        ("ringlog.proxy.listeners", "http://:8082/"),
        ("ringlog.proxy.listeners", "https://[::1]:1"),
        "ringlog.proxy.listener.name",
    );
    assert_eq!(port(&[]), Ok(None));
    assert_eq!(port(&[http]), Ok(Some("SASL_PLAINTEXT".to_owned())));
    assert_eq!(
        port(&[http, ("ringlog.admin.listener.name", "ssl")]),
        Ok(Some("SASL_PLAINTEXT".to_owned()))
    );
    assert_eq!(
        port(&[http, (named, "plaintext")]),
        Ok(Some("PLAINTEXT".to_owned()))
    );
    for (settings, part) in [
        (
            &[("ringlog.proxy.listeners", "localhost:8082")][..],
            "write http://HOST:PORT",
        ),
        (&[https], "has no certificate"),
        (&[("ringlog.proxy.cors.origins", "*,null")], "has null"),
        (
            &[("ringlog.proxy.cors.origins", "https://*.a.org")],
            "wildcard",
        ),
        (
            &[("ringlog.registry.cors.origins", "https://a.org/b")],
            "without a path",
        ),
        (&[(PRINCIPALS, "CN=a")], "write User:NAME"),
        (&[(PRINCIPALS, "User:a, User:b")], "semicolon"),
        (&[http, (named, "OTHER")], "not one of listeners"),
        (
            &[http, ("ssl.client.auth", "required")],
            "requires client certificates",
        ),
        (
            &[("ringlog.registry.topic", "__consumer_offsets")],
            "internal topic",
        ),
        (
            &[
                ("ringlog.registry.listeners", "http://:1"),
                ("ringlog.audit.topic", "_schemas"),
            ],
            "the schema registry's topic",
        ),
        (
            &[
                http,
                (
                    "listener.name.sasl_plaintext.sasl.enabled.mechanisms",
                    "GSSAPI",
                ),
                ("sasl.kerberos.service.name", "kafka"),
                (
                    "listener.name.sasl_plaintext.gssapi.sasl.jaas.config",
                    r#"com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="k" principal="kafka/h@R";"#,
                ),
            ],
            "has only GSSAPI",
        ),
    ] {
        let error = port(settings).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}
