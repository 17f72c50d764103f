//! Client files in the names of librdkafka, as kcat reads them. They are translated into the names of the Java client.

use std::collections::BTreeMap;

use super::security::JAAS;
use crate::sasl::jaas::{Entry, KERBEROS_MODULE, OAUTH_MODULE, PLAIN_MODULE};

/// The names that Java's client lacks, or how they begin.
const OWN_NAMES: [&str; 14] = [
    "enable.ssl.",
    "sasl.kerberos.keytab",
    "sasl.mechanisms",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.extensions",
    "sasl.oauthbearer.method",
    "sasl.password",
    "sasl.username",
    "ssl.ca.",
    "ssl.certificate.",
    "ssl.crl.",
    "ssl.key.location",
    "ssl.key.pem",
];

/// The names of librdkafka with those of Java.
const SYNONYMS: [(&str, &str); 7] = [
    ("sasl.mechanisms", MECHANISM),
    (
        "sasl.oauthbearer.client.id",
        "sasl.oauthbearer.client.credentials.client.id",
    ),
    (
        "sasl.oauthbearer.client.secret",
        "sasl.oauthbearer.client.credentials.client.secret",
    ),
    ("ssl.ca.location", "ssl.truststore.location"),
    ("ssl.ca.pem", "ssl.truststore.certificates"),
    ("ssl.certificate.pem", "ssl.keystore.certificate.chain"),
    ("ssl.key.pem", "ssl.keystore.key"),
];

/// Files of PEM whose content Java's client has in a setting.
pub const FILES: [(&str, &str); 2] = [
    ("ssl.certificate.location", "ssl.keystore.certificate.chain"),
    ("ssl.key.location", "ssl.keystore.key"),
];

const MECHANISM: &str = "sasl.mechanism";
const SERVICE_NAME: &str = "sasl.kerberos.service.name";
const CHECKS_HOST: &str = "ssl.endpoint.identification.algorithm";
const SUITES: &str = "ssl.cipher.suites";

/// OpenSSL's list of ciphers does not apply to TLS 1.3.
const SUITES_OF_1_3: &str =
    "TLS_AES_256_GCM_SHA384,TLS_AES_128_GCM_SHA256,TLS_CHACHA20_POLY1305_SHA256";

/// The settings of a client, by name.
pub type Named = BTreeMap<String, String>;

/// Settings of librdkafka that have no equivalent.
#[derive(Debug, thiserror::Error)]
pub enum TranslationError {
    #[error(
        "ssl.crl.location is set, but Ringlog cannot check for revoked certificates (CRLs): remove the setting"
    )]
    RevocationList,
    #[error("set both sasl.username and sasl.password")]
    IncompleteLogin,
}

/// The text in the syntax of Java's properties. In kcat's file, a backslash in a password is a letter, except before `:` and `=`.
pub fn as_properties(text: &str) -> String {
    let has = |names: &[&str]| {
        let mut lines = text.lines().map(str::trim_start);
        lines.any(|line| names.iter().any(|name| line.starts_with(name)))
    };
    if !has(&OWN_NAMES) || has(&[JAAS]) {
        return text.to_owned();
    }
    let line = |line: &str| {
        let name = line.split('=').next().unwrap_or_default().trim();
        let mut ends = ["password", "secret", "username", "client.id"].into_iter();
        match ends.any(|end| name.ends_with(end)) {
            true => {
                let line = line.replace("\\:", ":").replace("\\=", "=");
                line.trim_end().replace('\\', "\\\\") + "\n"
            }
            false => format!("{line}\n"),
        }
    };
    text.lines().map(line).collect()
}

/// Adds Java's name for each setting of librdkafka. If a file has both, Java's counts.
pub fn translate(named: &mut Named) -> Result<(), TranslationError> {
    if text(named, "ssl.crl.location").is_some() {
        return Err(TranslationError::RevocationList);
    }
    for (own, javas) in SYNONYMS {
        if let Some(value) = text(named, own) {
            named.entry(javas.to_owned()).or_insert(value);
        }
    }
    if text(named, CHECKS_HOST).is_some_and(|it| it.eq_ignore_ascii_case("none")) {
        named.insert(CHECKS_HOST.to_owned(), String::new());
    }
    if let Some(list) =
        text(named, SUITES).filter(|it| !it.contains("_WITH_") && !it.starts_with("TLS_"))
    {
        named.insert(SUITES.to_owned(), suites(&list));
    }
    if text(named, JAAS).is_none()
        && let Some(entry) = login_module(named)?
    {
        named.insert(JAAS.to_owned(), entry.to_setting());
    }
    Ok(())
}

fn text(named: &Named, name: &str) -> Option<String> {
    let text = named.get(name)?.trim();
    (!text.is_empty()).then(|| text.to_owned())
}

/// The login module for the settings `sasl.*`. `None` if they describe no login, so that a JAAS file can.
fn login_module(named: &Named) -> Result<Option<Entry>, TranslationError> {
    let mut options = BTreeMap::new();
    let mut copy = |name: &str, option: &str| {
        let value = text(named, name);
        options.extend(value.clone().map(|value| (option.to_owned(), value)));
        value.is_some()
    };
    let module = match text(named, MECHANISM).as_deref() {
        Some("OAUTHBEARER") => {
            copy("https.ca.location", "ssl.truststore.location");
            copy("https.ca.pem", "ssl.truststore.certificates");
            let extensions = text(named, "sasl.oauthbearer.extensions").unwrap_or_default();
            for (name, value) in extensions.split(',').filter_map(|it| it.split_once('=')) {
                options.insert(
                    format!("extension_{}", name.trim()),
                    value.trim().to_owned(),
                );
            }
            OAUTH_MODULE
        }
        Some("GSSAPI") | None => {
            if copy("sasl.kerberos.keytab", "keyTab") {
                copy("sasl.kerberos.principal", "principal");
                let service = text(named, SERVICE_NAME).unwrap_or_else(|| "kafka".to_owned());
                options.insert("serviceName".to_owned(), service);
            }
            KERBEROS_MODULE
        }
        Some(_) => {
            if copy("sasl.username", "username") != copy("sasl.password", "password") {
                return Err(TranslationError::IncompleteLogin);
            }
            PLAIN_MODULE
        }
    };
    let module = module.to_owned();
    Ok((!options.is_empty()).then_some(Entry { module, options }))
}

/// Translates names such as `ECDHE-RSA-AES256-GCM-SHA384`. A list of classes such as `HIGH:!aNULL` allows all that Ringlog has.
fn suites(list: &str) -> String {
    let translated = |name: &str| {
        let (signature, cipher) = name.strip_prefix("ECDHE-")?.split_once('-')?;
        let cipher = match cipher {
            "AES128-GCM-SHA256" => "AES_128_GCM_SHA256",
            "AES256-GCM-SHA384" => "AES_256_GCM_SHA384",
            "CHACHA20-POLY1305" => "CHACHA20_POLY1305_SHA256",
            _ => return None,
        };
        Some(format!("TLS_ECDHE_{signature}_WITH_{cipher},"))
    };
    let named: String = list.split([':', ',', ' ']).filter_map(translated).collect();
    match named.is_empty() {
        true => named,
        false => named + SUITES_OF_1_3,
    }
}

#[cfg(test)]
mod tests {
    use super::super::{PeerSecurity, Place, properties, read_client_security};
    use super::*;

    fn read(text: &str) -> Result<PeerSecurity, String> {
        let written = properties::parse(&as_properties(text)).unwrap().into_iter();
        let mut named: Named = written.map(|it| (it.name, it.value)).collect();
        translate(&mut named).map_err(|why| why.to_string())?;
        read_client_security(&Vec::from_iter(named.iter().map(|it| (&**it.0, &**it.1))))
            .map_err(|why| why.to_string())
    }

    #[test]
    fn passwords_are_read_as_kcat_reads_them() {
        for (written, password) in [
            (r#"a"b';c "#, r#"a"b';c"#),
            (r"dom\user\", r"dom\user\"),
            (r"a\=b\:c", "a=b:c"),
        ] {
            let text = format!(
                "sasl.password={written}\nsecurity.protocol=sasl_plaintext\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=u"
            );
            assert_eq!(read(&text).unwrap().account.unwrap().password.0, password);
        }
    }

    #[test]
    fn tls_has_the_same_meaning() {
        let text = "security.protocol=ssl\nssl.ca.location=/ca\nssl.endpoint.identification.algorithm=none\n\
                    ssl.certificate.pem=C\nssl.key.pem=K\nssl.cipher.suites=ECDHE-RSA-AES128-GCM-SHA256:!aNULL";
        let tls = read(text).unwrap().tls.unwrap();
        assert_eq!(tls.authorities.place, Place::File("/ca".to_owned()));
        assert!(!tls.checks_host && tls.identity.is_some());
        assert_eq!(tls.suites[0], "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
        assert_eq!(suites("HIGH:!aNULL"), "");
        let error = read(&format!("{text}\nssl.crl.location=/crl")).unwrap_err();
        assert!(error.contains("revoked"), "{error}");
    }

    #[test]
    fn tokens_and_keytabs_have_the_same_meaning() {
        let text = "security.protocol=sasl_plaintext\nsasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer.method=oidc\n\
                    sasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b\nsasl.oauthbearer.extensions=x=1, y=2\n\
                    sasl.oauthbearer.token.endpoint.url=http://id/token";
        let grant = read(text).unwrap().grant.unwrap();
        assert_eq!(grant.credentials.unwrap().id, "a");
        assert!(grant.extensions.keys().eq(["x", "y"]));

        let text = "security.protocol=sasl_plaintext\nsasl.kerberos.keytab=/k\nsasl.kerberos.principal=a@R";
        let caller = read(text).unwrap().account.unwrap().kerberos.unwrap();
        assert_eq!(
            (&*caller.identity.keytab, &*caller.service_name),
            ("/k", "kafka")
        );
    }
}
