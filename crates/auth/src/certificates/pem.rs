//! PEM: sections of base 64 between lines of dashes. In a setting, spaces may replace the ends of lines, so the readers of crates
//! do not fit.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::error::KeystoreError;
use super::key::{KeyFormat, PrivateKey};
use super::passwords::{Budget, Passwords};
use super::pbe;
use super::store::{Contents, KeyEntry};
use super::x509::values;

struct Section<'a> {
    label: &'a str,
    /// The cipher and the initial vector of a key in OpenSSL's old encryption.
    encryption: Option<&'a str>,
    base64: String,
}

pub(super) fn read(text: &str, passwords: &mut Passwords<'_>) -> Result<Contents, KeystoreError> {
    let (mut certificates, mut key) = (Vec::new(), None);
    for section in text.split("-----BEGIN ").skip(1) {
        let section = Section::parse(section)?;
        match section.label {
            "CERTIFICATE" | "X509 CERTIFICATE" => certificates.push(section.bytes()?),
            // OpenSSL's notes on its uses follow the certificate.
            "TRUSTED CERTIFICATE" => {
                certificates.extend(values(&section.bytes()?).next().map(<[u8]>::to_vec))
            }
            label if label.ends_with("PRIVATE KEY") => key = key.or(Some(section)),
            _ => {}
        }
    }
    if key.is_none() && certificates.is_empty() {
        return Err(KeystoreError::UnknownFormat);
    }
    let entry = key.zip(passwords.of_keys).map(|(key, password)| KeyEntry {
        key: key.key(password, &mut passwords.budget),
        chain: certificates.clone(),
    });
    Ok(Contents {
        keys: entry.into_iter().collect(),
        trusted: certificates.clone(),
        certificates,
    })
}

impl<'a> Section<'a> {
    /// Reads the text after `-----BEGIN `.
    fn parse(text: &'a str) -> Result<Section<'a>, KeystoreError> {
        let (label, rest) = text.split_once("-----").unwrap_or_default();
        let (body, _) = rest
            .split_once(&format!("-----END {label}-----"))
            .ok_or(KeystoreError::UnterminatedSection)?;
        let (mut words, mut encryption, mut base64) =
            (body.split_whitespace(), None, String::new());
        while let Some(word) = words.next() {
            match word {
                "DEK-Info:" => encryption = words.next(),
                "Proc-Type:" => drop(words.next()),
                _ => base64.push_str(word),
            }
        }
        Ok(Section {
            label,
            encryption,
            base64,
        })
    }

    fn bytes(&self) -> Result<Vec<u8>, KeystoreError> {
        let bytes = BASE64_STANDARD.decode(&self.base64);
        bytes.map_err(|_| KeystoreError::NotBase64 {
            label: self.short_label(),
        })
    }

    /// The label for an error. In a damaged file, it can have any length.
    fn short_label(&self) -> String {
        self.label.chars().take(40).collect()
    }

    fn key(&self, password: &str, budget: &mut Budget) -> Result<PrivateKey, KeystoreError> {
        let format = match self.label {
            "ENCRYPTED PRIVATE KEY" => return pbe::decrypt_key(&self.bytes()?, password, budget),
            "PRIVATE KEY" => KeyFormat::Pkcs8,
            "RSA PRIVATE KEY" => KeyFormat::Pkcs1,
            "EC PRIVATE KEY" => KeyFormat::Sec1,
            _ => {
                let label = self.short_label();
                return Err(KeystoreError::UnsupportedKey { label });
            }
        };
        let mut der = self.bytes()?;
        if let Some(encryption) = self.encryption {
            let both = encryption
                .split_once(',')
                .and_then(|(cipher, hex)| Some((cipher, from_hex(hex)?)));
            let (cipher, vector) = both.ok_or(KeystoreError::MalformedDekInfo)?;
            der = pbe::decrypt_old_pem(cipher, vector, &der, password, budget)?;
        }
        Ok(PrivateKey { format, der })
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    (0..text.len()).step_by(2).map(byte).collect()
}
