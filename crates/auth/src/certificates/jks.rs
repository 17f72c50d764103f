//! JKS and JCEKS, the old formats of Java's keystores. They differ in the encryption of keys, and JCEKS may have secrets.

use ring::digest::SHA1_OUTPUT_LEN;

use super::error::KeystoreError;
use super::java_objects::Fields;
use super::passwords::{Passwords, Reading, readings};
use super::pbe;
use super::store::{Contents, KeyEntry, count_keys};

/// The kinds of entries.
const KEY: u32 = 1;
const CERTIFICATE: u32 = 2;
const SECRET: u32 = 3;

struct Entry<'a> {
    /// It is still encrypted.
    key: Option<&'a [u8]>,
    chain: Vec<Vec<u8>>,
}

pub(super) fn read(bytes: &[u8], passwords: &mut Passwords<'_>) -> Result<Contents, KeystoreError> {
    let (bytes, digest) = bytes
        .split_last_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or(KeystoreError::MalformedJks)?;
    let entries = entries(Fields(bytes)).ok_or(KeystoreError::MalformedJks)?;
    let fits =
        |it: &Reading| pbe::sha1(&[&it.utf16()[..], b"Mighty Aphrodite", bytes].concat()) == digest;
    // As in Java, a store without a password is not checked.
    if !passwords.of_store.is_empty() && !readings(passwords.of_store).iter().any(fits) {
        return Err(passwords.wrong());
    }
    count_keys(entries.iter().filter(|it| it.key.is_some()).count())?;
    let mut contents = Contents::default();
    for Entry { key, chain } in entries {
        contents.trusted.extend(chain.first().cloned());
        contents.certificates.extend(chain.iter().cloned());
        if let Some((key, password)) = key.zip(passwords.of_keys) {
            let key = pbe::decrypt_key(key, password, &mut passwords.budget);
            contents.keys.push(KeyEntry { key, chain });
        }
    }
    Ok(contents)
}

fn entries(mut fields: Fields<'_>) -> Option<Vec<Entry<'_>>> {
    let (_format, version, count) = (fields.number()?, fields.number()?, fields.number()?);
    (0..count).map(|_| entry(&mut fields, version)).collect()
}

fn entry<'a>(fields: &mut Fields<'a>, version: u32) -> Option<Entry<'a>> {
    let (kind, _alias, _date) = (fields.number()?, fields.text()?, fields.take(8)?);
    let (key, certificates) = match kind {
        KEY => (Some(fields.long()?), fields.number()?),
        CERTIFICATE => (None, 1),
        SECRET => fields.skip_object().map(|()| (None, 0))?,
        _ => return None,
    };
    let certificate = |_| {
        if version > 1 {
            let _kind = fields.text()?;
        }
        Some(fields.long()?.to_vec())
    };
    let chain = (0..certificates).map(certificate).collect::<Option<_>>()?;
    Some(Entry { key, chain })
}
