//! Certificates and their keys, in the formats of Kafka's keystores, and the names in client certificates.
//!
//! | to see | look at |
//! | --- | --- |
//! | the formats of stores | [`pem`], [`pkcs12`], [`jks`] |
//! | how passwords protect them | [`passwords`], [`pbe`] |
//! | the fields of a certificate | [`x509`] |
//! | who may sign, and what Java accepts of a peer | [`authority`], [`constraints`], [`leaf`], [`restated`] |
//! | the user of a certificate | [`subject`](mod@subject), [`rules`] |

mod authority;
mod ber;
mod compat;
#[doc(hidden)]
pub mod constraints;
mod ec;
mod error;
pub mod fuzz;
mod java_objects;
mod jks;
mod key;
#[doc(hidden)]
pub mod leaf;
mod passwords;
mod pbe;
mod pem;
mod pkcs12;
#[doc(hidden)]
pub mod restated;
mod rules;
mod store;
mod subject;
#[doc(hidden)]
pub mod x509;

#[doc(hidden)]
pub use authority::is_authority;
pub use compat::read;
#[doc(hidden)]
pub use ec::p521_key;
#[doc(hidden)]
pub use error::KeystoreError;
pub use key::{KeyFormat, PrivateKey};
pub use rules::Rules;
pub(crate) use rules::expand;
#[doc(hidden)]
pub use rules::{MappingRuleError, UnmappedCertificate};
pub use store::Store;
pub use subject::{alternative_names, subject};

use crate::base::text::{self, NotText};
use crate::limits::KEYSTORE_BYTES_MAX;
use passwords::Passwords;
use store::Contents;

const PEM_START: &[u8] = b"-----BEGIN ";

/// Reads a keystore. It detects the format from the first bytes, so a wrong keystore type in the settings does no harm.
/// Without `key_password`, the key is decrypted with the keystore's password.
#[doc(hidden)]
pub fn read_keystore(
    bytes: &[u8],
    password: &str,
    key_password: Option<&str>,
) -> Result<Store, KeystoreError> {
    let contents = contents(bytes, &mut Passwords::of_keystore(password, key_password))?;
    let mut store = contents
        .identities()?
        .into_iter()
        .next()
        .unwrap_or_default();
    let others = contents.certificates.into_iter();
    let others: Vec<_> = others
        .filter(|it| !store.certificates.contains(it))
        .collect();
    store.certificates.extend(others);
    Ok(store)
}

/// Reads each key that the passwords open, with its chain.
#[doc(hidden)]
pub fn read_identities(
    bytes: &[u8],
    password: &str,
    key_password: Option<&str>,
) -> Result<Vec<Store>, KeystoreError> {
    contents(bytes, &mut Passwords::of_keystore(password, key_password))?.identities()
}

/// Reads the certificates that a truststore vouches for, as Java does. A private key gives only its own certificate: its chain
/// says who has signed the key, not whom its owner trusts. PEM has no entries, so all its certificates count, as in Kafka.
#[doc(hidden)]
pub fn read_trusted(bytes: &[u8], password: &str) -> Result<Vec<Vec<u8>>, KeystoreError> {
    Ok(contents(bytes, &mut Passwords::of_truststore(password))?.trusted)
}

fn contents(bytes: &[u8], passwords: &mut Passwords<'_>) -> Result<Contents, KeystoreError> {
    match bytes {
        [] => Err(KeystoreError::Empty),
        _ if bytes.len() > KEYSTORE_BYTES_MAX => Err(KeystoreError::TooLarge),
        [0xfe, 0xed, 0xfe, 0xed, ..] | [0xce, 0xce, 0xce, 0xce, ..] => jks::read(bytes, passwords),
        [0x30, ..] if x509::Certificate::parse(bytes).is_some() => {
            Err(KeystoreError::DerCertificate)
        }
        // Text may begin with a 0, too, but not with a length after it.
        [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02, ..] => pkcs12::read(bytes, passwords),
        _ => match text::decode(bytes) {
            Ok(read) => pem::read(&read.text, passwords),
            // A bundle may be larger than other texts, and any bytes may stand between its sections.
            Err(_) if bytes.windows(PEM_START.len()).any(|it| it == PEM_START) => {
                pem::read(&String::from_utf8_lossy(bytes), passwords)
            }
            Err(NotText::Binary { .. } | NotText::TooLarge) => Err(KeystoreError::UnknownFormat),
            Err(why) => Err(KeystoreError::NotText(why)),
        },
    }
}

#[cfg(test)]
mod tests;
