//! PEM: sections of base 64 between lines of dashes. In a setting, spaces may replace the ends of lines, so the readers of crates
//! do not fit.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::key::{KeyFormat, PrivateKey};
use super::passwords::{Budget, Passwords};
use super::pbe;
use super::store::{Contents, KeyEntry};
use super::x509::values;

pub(super) const NO_SECTIONS: &str =
    "it has neither a certificate nor a private key: use PEM, PKCS12, JKS or JCEKS";

struct Section<'a> {
    label: &'a str,
    /// The cipher and the initial vector of a key in OpenSSL's old encryption.
    encryption: Option<&'a str>,
    base64: String,
}

pub(super) fn read(text: &str, passwords: &mut Passwords<'_>) -> Result<Contents, String> {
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
        return Err(NO_SECTIONS.to_owned());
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
    fn parse(text: &'a str) -> Result<Section<'a>, String> {
        let (label, rest) = text.split_once("-----").unwrap_or_default();
        let (body, _) = rest
            .split_once(&format!("-----END {label}-----"))
            .ok_or("a section of PEM lacks its line -----END: copy it again, with all its lines")?;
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

    fn bytes(&self) -> Result<Vec<u8>, String> {
        BASE64_STANDARD.decode(&self.base64).map_err(|_| {
            format!(
                "the section {:.40} is not base 64: copy it again, with all its lines",
                self.label
            )
        })
    }

    fn key(&self, password: &str, budget: &mut Budget) -> Result<PrivateKey, String> {
        let format = match self.label {
            "ENCRYPTED PRIVATE KEY" => return pbe::decrypt_key(&self.bytes()?, password, budget),
            "PRIVATE KEY" => KeyFormat::Pkcs8,
            "RSA PRIVATE KEY" => KeyFormat::Pkcs1,
            "EC PRIVATE KEY" => KeyFormat::Sec1,
            other => {
                return Err(format!(
                    "Ringlog cannot use its {:.40}: make a key of RSA or EC with openssl",
                    other
                ));
            }
        };
        let mut der = self.bytes()?;
        if let Some(encryption) = self.encryption {
            let both = encryption
                .split_once(',')
                .and_then(|(cipher, hex)| Some((cipher, from_hex(hex)?)));
            let (cipher, vector) = both.ok_or("its line DEK-Info is malformed: copy it again")?;
            der = pbe::decrypt_old_pem(cipher, vector, &der, password, budget)?;
        }
        Ok(PrivateKey { format, der })
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    (0..text.len()).step_by(2).map(byte).collect()
}
