//! JKS, the old format of Java's keystores.

use ring::digest::{Context, Digest, SHA1_FOR_LEGACY_USE_ONLY};

use super::der::{Der, OCTETS, SEQUENCE};
use super::{Contents, KeyFormat, PrivateKey, Store};

const DIGEST_BYTES: usize = 20;
const CUT: &str = "the keystore is incomplete";
const WRONG: &str = "the password is wrong, or the keystore is damaged";

/// The kind of an entry with a private key. The others are single certificates.
const KEY: u32 = 1;

pub(super) fn read(
    bytes: &[u8],
    password: &str,
    key_password: Option<&str>,
) -> Result<Contents, String> {
    let len = bytes.len().checked_sub(DIGEST_BYTES).ok_or(CUT)?;
    let (contents, digest) = bytes.split_at(len);
    if !password.is_empty()
        && sha1(&[&utf16(password), b"Mighty Aphrodite", contents]).as_ref() != digest
    {
        return Err(WRONG.to_owned());
    }
    let mut fields = Fields(contents);
    fields.take(4).ok_or(CUT)?;
    let version = fields.number().ok_or(CUT)?;
    let entries = fields.number().ok_or(CUT)?;
    let (mut store, mut trusted) = (Store::default(), Vec::new());
    for _ in 0..entries {
        let kind = fields.number().ok_or(CUT)?;
        fields.text().ok_or(CUT)?;
        fields.take(8).ok_or(CUT)?;
        let mut certificates = 1;
        let mut is_first_key = false;
        if kind == KEY {
            let key = fields.long().ok_or(CUT)?;
            is_first_key = store.key.is_none();
            if is_first_key && let Some(key_password) = key_password {
                let format = KeyFormat::Pkcs8;
                let der =
                    decrypt(key, key_password).ok_or("the password of the private key is wrong")?;
                store.key = Some(PrivateKey { format, der });
            }
            certificates = fields.number().ok_or(CUT)?;
        }
        let mut chain = Vec::new();
        for _ in 0..certificates {
            if version > 1 {
                fields.text().ok_or(CUT)?;
            }
            chain.push(fields.long().ok_or(CUT)?.to_vec());
        }
        trusted.extend(chain.first().cloned());
        match is_first_key {
            true => drop(store.certificates.splice(0..0, chain)),
            false => store.certificates.extend(chain),
        }
    }
    Ok(Contents { store, trusted })
}

/// Decrypts a private key: a stream of digests hides it.
fn decrypt(key: &[u8], password: &str) -> Option<Vec<u8>> {
    let mut key = Der(key).inside(SEQUENCE)?;
    key.field(SEQUENCE)?;
    let (salt, rest) = key.field(OCTETS)?.split_at_checked(DIGEST_BYTES)?;
    let (hidden, check) = rest.split_at_checked(rest.len().checked_sub(DIGEST_BYTES)?)?;
    let password = utf16(password);
    let mut mask = salt.to_vec();
    let mut plain = Vec::with_capacity(hidden.len());
    for part in hidden.chunks(DIGEST_BYTES) {
        mask = sha1(&[&password, &mask]).as_ref().to_vec();
        plain.extend(part.iter().zip(&mask).map(|(a, b)| a ^ b));
    }
    (sha1(&[&password, &plain]).as_ref() == check).then_some(plain)
}

fn sha1(parts: &[&[u8]]) -> Digest {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish()
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(taken)
    }

    fn number(&mut self) -> Option<u32> {
        let bytes = self.take(4)?.try_into().ok()?;
        Some(u32::from_be_bytes(bytes))
    }

    /// Text with a short length before it.
    fn text(&mut self) -> Option<&'a [u8]> {
        let len = self.take(2)?.try_into().ok()?;
        self.take(u16::from_be_bytes(len).into())
    }

    /// Bytes with a long length before them.
    fn long(&mut self) -> Option<&'a [u8]> {
        let len = usize::try_from(self.number()?).ok()?;
        self.take(len)
    }
}
