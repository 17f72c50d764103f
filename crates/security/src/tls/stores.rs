//! Reads keystores and truststores. Each error names its file.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use super::error::TlsConfigError;
use crate::base::text;
use crate::certificates::{self, KeystoreError, Store};
use crate::limits::KEYSTORE_BYTES_MAX;
use crate::metadata::config::provider::SYSTEM_AUTHORITIES;
use crate::metadata::config::{Keystore, Place};
use crate::sasl::Secret;
use crate::variables::Variables;

/// The files in which Debian, Red Hat, SUSE and Alpine keep their CA certificates.
const SYSTEM_FILES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The certificates of a truststore.
#[derive(Clone)]
pub(super) struct Trusted {
    /// Where they are, for messages.
    pub name: String,
    pub entries: Vec<Vec<u8>>,
    /// True if a rejection should advise to set a truststore, instead of changing the CA certificates of the whole host.
    pub needs_setting: bool,
}

/// The contents that stand for some stores, whatever their files contain now. Any other store is read when it is needed.
#[derive(Clone, PartialEq, Eq, Default)]
pub(super) struct Stores(Vec<(Keystore, Content)>);

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Content {
    /// The store that it comes from, with the passwords.
    source: Keystore,
    /// `None` if the source is read when it is needed.
    bytes: Option<Arc<[u8]>>,
}

impl Content {
    pub(super) fn read(store: &Keystore) -> Result<Content, TlsConfigError> {
        Ok(Content {
            source: store.clone(),
            bytes: Some(read_store(store)?),
        })
    }

    fn unread(source: Keystore) -> Content {
        let bytes = None;
        Content { source, bytes }
    }

    fn open<T>(
        &self,
        settings: &str,
        read: impl Fn(&[u8], &str, Option<&str>) -> Result<T, KeystoreError>,
    ) -> Result<T, TlsConfigError> {
        let source = &self.source;
        let bytes = self.bytes.clone().map_or_else(|| read_store(source), Ok)?;
        let key_password = source.key_password.as_ref().map(|it| it.0.as_str());
        read(&bytes, &source.password.0, key_password).map_err(|why| TlsConfigError::InvalidStore {
            store: name(source, settings),
            why,
        })
    }
}

impl Stores {
    pub(super) fn held(&self) -> impl Iterator<Item = &Keystore> {
        self.0.iter().map(|it| &it.0)
    }

    pub(super) fn holds(&self, store: &Keystore) -> bool {
        self.held().any(|it| it == store)
    }

    pub(super) fn hold(&mut self, store: &Keystore, content: Content) {
        match self.0.iter_mut().find(|it| it.0 == *store) {
            Some(held) => held.1 = content,
            None => self.0.push((store.clone(), content)),
        }
    }

    pub(super) fn content(&self, store: &Keystore) -> Content {
        let held = self.0.iter().find(|it| it.0 == *store);
        held.map_or_else(|| Content::unread(store.clone()), |it| it.1.clone())
    }

    /// The keys of a keystore, each with its chain.
    pub(super) fn identities(&self, store: &Keystore) -> Result<Vec<Store>, TlsConfigError> {
        self.content(store)
            .open(KEYS, certificates::read_identities)
    }

    /// All certificates of a keystore, beginning with that of its first key.
    pub(super) fn certificates(&self, store: &Keystore) -> Result<Vec<Vec<u8>>, TlsConfigError> {
        let read = self.content(store).open(KEYS, certificates::read_keystore);
        Ok(read?.certificates)
    }

    /// The entries are empty only for the default of a host without CA certificates.
    pub(super) fn trusted(&self, store: &Keystore) -> Result<Trusted, TlsConfigError> {
        let content = self.content(store);
        let needs_setting = is_default(&content.source);
        let content = match needs_setting {
            true => default().map(Content::unread),
            false => Some(content),
        };
        let Some(content) = content else {
            return Ok(Trusted {
                name: "this host, which has no CA certificates".to_owned(),
                entries: Vec::new(),
                needs_setting,
            });
        };
        let entries = content.open(TRUST, |bytes, password, _| {
            certificates::read_trusted(bytes, password)
        })?;
        let name = name(&content.source, TRUST);
        if entries.is_empty() {
            return Err(TlsConfigError::EmptyTruststore { store: name });
        }
        Ok(Trusted {
            name,
            entries,
            needs_setting,
        })
    }
}

/// Fails if nobody has chosen the CAs that verify clients. Anyone can get a certificate from those of the operating system.
pub(super) fn check_chosen(store: &Keystore) -> Result<(), TlsConfigError> {
    let is_chosen = !is_default(store)
        || Variables::of_process()
            .java()
            .get(JAVA_TRUSTSTORE)
            .is_some();
    is_chosen
        .then_some(())
        .ok_or(TlsConfigError::NoClientAuthorities)
}

pub(super) fn is_default(store: &Keystore) -> bool {
    matches!(&store.place, Place::File(path) if path == SYSTEM_AUTHORITIES)
}

const JAVA_TRUSTSTORE: &str = "javax.net.ssl.trustStore";

/// The truststore where the settings name none: the one that Kafka's JVM would get, or else that of the operating system.
fn default() -> Option<Keystore> {
    let variables = Variables::of_process();
    let java = variables.java();
    let store = |path: &str, password: &str| Keystore {
        place: Place::File(path.to_owned()),
        password: Secret(password.to_owned()),
        key_password: None,
    };
    if let Some(path) = java.get(JAVA_TRUSTSTORE) {
        return Some(store(
            path,
            java.get("javax.net.ssl.trustStorePassword")
                .unwrap_or_default(),
        ));
    }
    let usual = SYSTEM_FILES
        .into_iter()
        .find(|file| Path::new(file).exists());
    Some(store(variables.get("SSL_CERT_FILE").or(usual)?, ""))
}

/// The settings with the PEM of a keystore, and of a truststore.
pub(super) const KEYS: &str = "ssl.keystore.key and ssl.keystore.certificate.chain";
const TRUST: &str = "ssl.truststore.certificates";

/// The files of a store, or else these settings.
pub(super) fn name(store: &Keystore, settings: &str) -> String {
    match &store.place.files()[..] {
        [] => format!("the PEM in {settings}"),
        files => files.join(" and "),
    }
}

fn read_store(store: &Keystore) -> Result<Arc<[u8]>, TlsConfigError> {
    Ok(match &store.place {
        Place::File(path) => read_file(path)?.into(),
        Place::Text(text) => with_files(&text.0)?.into_bytes().into(),
    })
}

/// Replaces each reference to a file with the file's text.
fn with_files(pem: &str) -> Result<String, TlsConfigError> {
    let mut whole = String::new();
    for line in pem.split_inclusive('\n') {
        let Some(path) = Place::referenced_file(line) else {
            whole += line;
            continue;
        };
        // Each file may have its own encoding.
        let decoded = text::decode(&read_file(path)?);
        let decoded = decoded.map_err(|why| TlsConfigError::NotText {
            path: path.to_owned(),
            why,
        })?;
        whole += &decoded.text;
        whole.push('\n');
        if whole.len() > KEYSTORE_BYTES_MAX {
            break;
        }
    }
    Ok(whole)
}

fn read_file(path: &str) -> Result<Vec<u8>, TlsConfigError> {
    let mut bytes = Vec::new();
    // One more byte shows that the file is too large.
    let file = File::open(path).map(|it| it.take(KEYSTORE_BYTES_MAX as u64 + 1));
    let read = file.and_then(|mut it| it.read_to_end(&mut bytes));
    read.map_err(|why| TlsConfigError::Unreadable {
        path: path.to_owned(),
        why,
    })?;
    Ok(bytes)
}
