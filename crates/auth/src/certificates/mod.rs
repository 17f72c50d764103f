//! Certificates and their keys, in the formats of Kafka's keystores, and the names in client certificates.

mod authority;
mod der;
mod ec;
pub mod fuzz;
mod jks;
mod pbe;
mod pem;
mod pkcs12;
mod rules;
mod subject;

#[doc(hidden)]
pub use authority::is_authority;
pub use rules::Rules;
pub(crate) use rules::expand;
pub use subject::{alternative_names, subject};

use std::fmt;

use pbe::Budget;

/// The format of a private key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyFormat {
    Pkcs8,
    /// `BEGIN RSA PRIVATE KEY`.
    Pkcs1,
    /// `BEGIN EC PRIVATE KEY`.
    Sec1,
}

/// A private key, in DER. Its debug output hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct PrivateKey {
    pub format: KeyFormat,
    pub der: Vec<u8>,
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a private key")
    }
}

/// The contents of a keystore.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Store {
    /// The first private key. The certificates of its chain come first, beginning with its own.
    pub key: Option<PrivateKey>,
    /// The certificates, in DER.
    pub certificates: Vec<Vec<u8>>,
}

/// Reads a keystore. Its format shows in its first bytes, so a setting with another one does no harm. The password of the
/// key is that of the store, unless it is given.
pub fn read(bytes: &[u8], password: &str, key_password: Option<&str>) -> Result<Store, String> {
    let key_password = key_password.unwrap_or(password);
    let mut store = contents(bytes, password, Some(key_password))?.store;
    let own = store.key.as_ref().zip(store.certificates.first());
    let completed = own.and_then(|(key, certificate)| ec::completed(key, certificate));
    store.key = completed.or(store.key);
    Ok(store)
}

/// Reads the certificates that a truststore vouches for, as Java does. A private key gives only its own certificate: its chain
/// says who has signed the key, not whom its owner trusts. PEM has no entries, so all its certificates count, as in Kafka.
#[doc(hidden)]
pub fn read_trusted(bytes: &[u8], password: &str) -> Result<Vec<Vec<u8>>, String> {
    Ok(contents(bytes, password, None)?.trusted)
}

/// A file in both its roles.
#[derive(Default)]
struct Contents {
    store: Store,
    trusted: Vec<Vec<u8>>,
}

/// Without `key_password`, no key is decrypted.
fn contents(bytes: &[u8], password: &str, key_password: Option<&str>) -> Result<Contents, String> {
    let budget = &mut Budget::default();
    match bytes {
        [0xfe, 0xed, 0xfe, 0xed, ..] => jks::read(bytes, password, key_password),
        [0x30, ..] => pkcs12::read(bytes, password, key_password, budget),
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => pem::read(text, key_password, budget),
            Err(_) => Err("the format is unknown: use PEM, PKCS12 or JKS".to_owned()),
        },
    }
}

#[cfg(test)]
mod tests;
