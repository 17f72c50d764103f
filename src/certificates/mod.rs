//! Certificates and their keys, in the formats of Kafka's keystores, and the names in client certificates.

mod der;
pub mod fuzz;
mod jks;
mod pbe;
mod pem;
mod pkcs12;
mod rules;
mod subject;

pub use rules::Rules;
pub(crate) use rules::expand;
pub use subject::{alternative_names, subject};

use std::fmt;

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
    match bytes {
        [0xfe, 0xed, 0xfe, 0xed, ..] => jks::read(bytes, password, key_password),
        [0x30, ..] => pkcs12::read(bytes, password, key_password),
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => pem::read(text, key_password),
            Err(_) => Err("the format is unknown: use PEM, PKCS12 or JKS".to_owned()),
        },
    }
}

#[cfg(test)]
mod tests;
