//! The passwords of one store, and the work that they may still cause.

use super::error::KeystoreError;
use crate::base::readings::repaired;
use crate::base::text::as_java_reads;
use crate::limits::KEYSTORE_ITERATIONS_MAX;

pub(super) struct Passwords<'a> {
    pub of_store: &'a str,
    /// `None` for a truststore, whose keys stay encrypted.
    pub of_keys: Option<&'a str>,
    pub budget: Budget,
}

/// The iterations that the key derivations of one file may still use.
pub(super) struct Budget(pub u32);

/// One way to turn a password into bytes.
pub(super) struct Reading {
    text: String,
    /// False for the empty password of tools that take it for none at all.
    is_terminated: bool,
}

impl<'a> Passwords<'a> {
    pub(super) fn of_keystore(of_store: &'a str, of_keys: Option<&'a str>) -> Passwords<'a> {
        Passwords {
            of_keys: Some(of_keys.unwrap_or(of_store)),
            ..Passwords::of_truststore(of_store)
        }
    }

    pub(super) fn of_truststore(of_store: &'a str) -> Passwords<'a> {
        Passwords {
            of_store,
            of_keys: None,
            budget: Budget(KEYSTORE_ITERATIONS_MAX),
        }
    }

    /// The error if the password of the store does not fit.
    pub(super) fn wrong(&self) -> KeystoreError {
        let setting = match self.of_keys {
            Some(_) => "ssl.keystore.password",
            None => "ssl.truststore.password",
        };
        match self.of_store {
            "" => KeystoreError::MissingPassword { setting },
            _ => KeystoreError::WrongPassword { setting },
        }
    }
}

/// The error if the password of a key does not fit.
pub(super) fn wrong_for_key(password: &str) -> KeystoreError {
    match password {
        "" => KeystoreError::MissingKeyPassword,
        _ => KeystoreError::WrongKeyPassword,
    }
}

impl Budget {
    /// Takes the iterations of one derivation, before it runs.
    pub(super) fn spend(&mut self, iterations: i32) -> Result<u32, KeystoreError> {
        let iterations = u32::try_from(iterations).ok().filter(|it| *it > 0);
        let iterations = iterations.ok_or(KeystoreError::NoIterations)?;
        self.0 = self
            .0
            .checked_sub(iterations)
            .ok_or(KeystoreError::TooManyIterations)?;
        Ok(iterations)
    }
}

/// The readings that the maker of a store may have used, the likely one first. Java's settings and OpenSSL before 1.1 take
/// each byte of UTF-8 for a letter.
pub(super) fn readings(password: &str) -> Vec<Reading> {
    let reading = |text: String, is_terminated| Reading {
        text,
        is_terminated,
    };
    let mut all = vec![reading(password.to_owned(), true)];
    if password.is_empty() {
        all.push(reading(String::new(), false));
    }
    if !password.is_ascii() {
        let others = [as_java_reads(password), repaired(password)].into_iter();
        let others = others.filter(|it| it != password);
        all.extend(others.map(|text| reading(text, true)));
    }
    all
}

impl Reading {
    pub(super) fn utf8(&self) -> &[u8] {
        self.text.as_bytes()
    }

    pub(super) fn utf16(&self) -> Vec<u8> {
        self.text
            .encode_utf16()
            .flat_map(u16::to_be_bytes)
            .collect()
    }

    /// The form of PKCS #12 (RFC 7292, appendix B.1).
    pub(super) fn terminated_utf16(&self) -> Vec<u8> {
        let end: &[u8] = if self.is_terminated { &[0, 0] } else { &[] };
        [&self.utf16()[..], end].concat()
    }
}
