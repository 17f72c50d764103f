//! PEM: sections of base 64 between lines of dashes. In a setting, spaces may replace the ends of lines.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::pbe::{self, Budget};
use super::{Contents, KeyFormat, PrivateKey, Store};

pub(super) fn read(
    text: &str,
    key_password: Option<&str>,
    budget: &mut Budget,
) -> Result<Contents, String> {
    let mut store = Store::default();
    let mut sections = text.split("-----BEGIN ");
    sections.next();
    for section in sections {
        let (label, rest) = section
            .split_once("-----")
            .ok_or("a line of dashes is incomplete")?;
        let end = format!("-----END {label}-----");
        let (body, _) = rest
            .split_once(&end)
            .ok_or_else(|| format!("{end} is missing"))?;
        let body: String = body.split_whitespace().collect();
        let bytes = || {
            let bytes = BASE64_STANDARD.decode(&body);
            bytes.map_err(|_| format!("the section {label} is not base 64"))
        };
        let (format, der) = match label {
            "CERTIFICATE" => {
                store.certificates.push(bytes()?);
                continue;
            }
            "PRIVATE KEY" => (KeyFormat::Pkcs8, bytes()?),
            "ENCRYPTED PRIVATE KEY" => match key_password {
                Some(password) => (
                    KeyFormat::Pkcs8,
                    pbe::decrypt_key(&bytes()?, password, budget)?,
                ),
                None => continue,
            },
            "RSA PRIVATE KEY" => (KeyFormat::Pkcs1, bytes()?),
            "EC PRIVATE KEY" => (KeyFormat::Sec1, bytes()?),
            _ => continue,
        };
        store.key.get_or_insert(PrivateKey { format, der });
    }
    match store.key.is_none() && store.certificates.is_empty() {
        true => Err("it has neither a certificate nor a private key".to_owned()),
        false => Ok(Contents {
            trusted: store.certificates.clone(),
            store,
        }),
    }
}
