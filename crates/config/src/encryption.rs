//! Reads the settings `ssl.*` of a listener, and of connections to it.

use super::def::{ConfigProblem, Value};
use super::provider::SYSTEM_AUTHORITIES;
use super::security::{SecurityProtocol, Settings};
use super::tls::{ClientCertificates, Keystore, PeerTls, Place, Tls};
use crate::sasl::Secret;

impl Settings<'_> {
    pub(super) fn tls(&self, protocol: SecurityProtocol) -> Result<Tls, ConfigProblem> {
        let listener = self.listener;
        let identity = self.identity().ok_or_else(|| {
            let why = format!(
                "the listener {listener} needs a certificate and its private key: set ssl.keystore.location, or \
                 ssl.keystore.key and ssl.keystore.certificate.chain"
            );
            self.problem("listeners", why)
        })?;
        let client_certificates = self.client_certificates(protocol)?;
        let authorities = match (self.authorities(), client_certificates) {
            (None, ClientCertificates::Requested | ClientCertificates::Required) => {
                Some(self.default_authorities()?)
            }
            (given, _) => given,
        };
        Ok(Tls {
            identity,
            authorities,
            client_certificates,
            rules: self
                .text("ssl.principal.mapping.rules")
                .unwrap_or_else(|| "DEFAULT".to_owned()),
            versions: self.items("ssl.enabled.protocols")?,
            suites: self.items("ssl.cipher.suites")?,
            allows_kernel: self.value(None, "ringlog.ssl.kernel.enable")? == Value::Boolean(true),
        })
    }

    /// The settings for connections to this listener on other nodes.
    pub(super) fn peer_tls(&self) -> Result<PeerTls, ConfigProblem> {
        let algorithm = self.value(None, "ssl.endpoint.identification.algorithm")?;
        Ok(PeerTls {
            identity: self.identity(),
            authorities: self.authorities().unwrap_or_else(system_authorities),
            own: None,
            checks_host: algorithm != Value::Text(String::new()),
            versions: self.items("ssl.enabled.protocols")?,
            suites: self.items("ssl.cipher.suites")?,
        })
    }

    fn identity(&self) -> Option<Keystore> {
        let chain = self.text("ssl.keystore.certificate.chain");
        let place = match self.text("ssl.keystore.key").zip(chain) {
            Some((key, chain)) => Place::Text(Secret(format!("{key}\n{chain}"))),
            None => Place::File(self.text("ssl.keystore.location")?),
        };
        Some(Keystore {
            place,
            password: Secret(self.text("ssl.keystore.password").unwrap_or_default()),
            key_password: self.text("ssl.key.password").map(Secret),
        })
    }

    fn authorities(&self) -> Option<Keystore> {
        let place = match self.text("ssl.truststore.certificates") {
            Some(text) => Place::Text(Secret(text)),
            None => Place::File(self.text("ssl.truststore.location")?),
        };
        Some(Keystore {
            place,
            password: Secret(self.text("ssl.truststore.password").unwrap_or_default()),
            key_password: None,
        })
    }

    /// The truststore for clients where the settings name none, which Java's options must then name. With a trace of a setting,
    /// such as a variable that nobody has set, another truststore was meant. Kafka does not start then, either.
    fn default_authorities(&self) -> Result<Keystore, ConfigProblem> {
        let mut traces = [
            "ssl.truststore.location",
            "ssl.truststore.certificates",
            "ssl.truststore.password",
        ]
        .into_iter();
        let Some(trace) = traces.find(|it| self.strongest(None, it).is_some()) else {
            return Ok(system_authorities());
        };
        let why = format!(
            "ssl.client.auth of the listener {} needs the CA certificates that verify clients: set ssl.truststore.location or \
             ssl.truststore.certificates",
            self.listener
        );
        Err(self.problem(trace, why))
    }

    /// With logins, only the listener's own setting counts, as in Kafka.
    fn client_certificates(
        &self,
        protocol: SecurityProtocol,
    ) -> Result<ClientCertificates, ConfigProblem> {
        const NAME: &str = "ssl.client.auth";
        if protocol.has_logins() && self.given(&self.own_name(NAME)).is_none() {
            return Ok(ClientCertificates::Ignored);
        }
        Ok(match self.value(None, NAME)? {
            Value::Text(text) if text == "required" => ClientCertificates::Required,
            Value::Text(text) if text == "requested" => ClientCertificates::Requested,
            _ => ClientCertificates::Ignored,
        })
    }
}

impl PeerTls {
    /// For a server that the usual authorities have certified.
    #[doc(hidden)]
    pub fn of_system() -> PeerTls {
        let versions = ["TLSv1.2", "TLSv1.3"].map(str::to_owned).into();
        PeerTls {
            identity: None,
            authorities: system_authorities(),
            own: None,
            checks_host: true,
            versions,
            suites: Vec::new(),
        }
    }
}

/// As in Kafka, a missing truststore stands for the usual authorities.
fn system_authorities() -> Keystore {
    Keystore {
        place: Place::File(SYSTEM_AUTHORITIES.to_owned()),
        password: Secret::default(),
        key_password: None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;
    use super::*;

    #[test]
    fn tls_needs_certificates() {
        let security = |more: &[(&str, &str)]| {
            let listeners = ("listeners", "SSL://:1,SASL_SSL://:2");
            let mechanism = ("sasl.enabled.mechanisms", "SCRAM-SHA-256");
            let parsed = BrokerConfig::parse(&[&[listeners, mechanism], more].concat());
            parsed.map_err(|problems| problems[0].message.clone())
        };
        let (keys, trust) = (
            ("ssl.keystore.location", "k"),
            ("ssl.truststore.location", "t"),
        );
        let auth = ("ssl.client.auth", "required");
        for (settings, part) in [
            (&[trust][..], "the listener SSL needs a certificate"),
            (
                &[("ssl.keystore.key", "k")],
                "the listener SSL needs a certificate",
            ),
            (
                &[keys, auth, (trust.0, "")],
                "ssl.client.auth of the listener SSL needs",
            ),
            (
                &[keys, auth, ("ssl.truststore.password", "secret")],
                "set ssl.truststore.location",
            ),
        ] {
            let error = security(settings).unwrap_err();
            assert!(error.contains(part), "{settings:?}: {error}");
        }
        let (config, _) = security(&[keys, auth]).unwrap();
        let tls = config.security("SSL").unwrap().tls.as_ref().unwrap();
        assert_eq!(tls.authorities, Some(system_authorities()));
        let (config, _) =
            security(&[keys, auth, trust, ("ssl.keystore.password", "secret")]).unwrap();
        let tls = |name| config.security(name).unwrap().tls.as_ref().unwrap();
        assert_eq!(tls("SSL").client_certificates, ClientCertificates::Required);
        assert_eq!(
            tls("SASL_SSL").client_certificates,
            ClientCertificates::Ignored
        );
        assert_eq!(tls("SSL").identity.place, Place::File("k".to_owned()));
        assert!(!format!("{:?}", tls("SSL")).contains("secret"));
    }
}
