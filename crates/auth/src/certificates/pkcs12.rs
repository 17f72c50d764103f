//! PKCS #12 (RFC 7292), the usual format of Java's keystores.

use ring::{digest, hmac};

use super::der::{CONTEXT, Der, OCTETS, OID, SEQUENCE, SET};
use super::pbe::{self, Budget};
use super::{Contents, KeyFormat, PrivateKey, Store, subject};

/// 1.2.840.113549.1.7, the kinds of contents. The last byte is missing.
const CONTENTS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07];
const DATA: &[u8] = &[1];
const ENCRYPTED: &[u8] = &[6];
/// 1.2.840.113549.1.12.10.1, the kinds of bags. The last byte is missing.
const BAGS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x0c, 0x0a, 0x01];
/// 1.2.840.113549.1.9.21, the attribute that a key and its certificate share.
const LOCAL_ID: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x09, 0x15];
/// 2.16.840.1.113894.746875.1.1, the attribute with which Java marks the entry of a trusted certificate.
const TRUSTED: &[u8] = &[
    0x60, 0x86, 0x48, 0x01, 0x86, 0xf9, 0x66, 0xad, 0xca, 0x7b, 0x01, 0x01,
];
/// `[0]`, with bytes inside.
const CONTEXT_BYTES: u8 = 0x80;

const MALFORMED: &str = "the PKCS12 keystore is malformed";

pub(super) fn read(
    bytes: &[u8],
    password: &str,
    key_password: Option<&str>,
    budget: &mut Budget,
) -> Result<Contents, String> {
    let mut file = Der(bytes).inside(SEQUENCE).ok_or(MALFORMED)?;
    file.number().ok_or(MALFORMED)?;
    let contents = file.inside(SEQUENCE).and_then(|mut contents| {
        contents.field(OID)?;
        contents.inside(CONTEXT)?.field(OCTETS)
    });
    let contents = contents.ok_or(MALFORMED)?;
    if let Some(mac) = file.field(SEQUENCE) {
        check(mac, contents, password, budget)?;
    }
    let mut bags = Bags::default();
    for (_, part) in Der(contents).inside(SEQUENCE).ok_or(MALFORMED)? {
        let mut part = Der(part);
        let kind = part.field(OID).and_then(|kind| kind.strip_prefix(CONTENTS));
        let mut value = part.inside(CONTEXT).ok_or(MALFORMED)?;
        match kind {
            Some(DATA) => bags.read(value.field(OCTETS).ok_or(MALFORMED)?, key_password, budget)?,
            Some(ENCRYPTED) => {
                let (algorithm, encrypted) = encrypted(value).ok_or(MALFORMED)?;
                let plain = pbe::decrypt(algorithm, encrypted, password, budget)?;
                bags.read(&plain, key_password, budget)?;
            }
            _ => {
                return Err(
                    "the keystore is encrypted for a certificate, not with a password".to_owned(),
                );
            }
        }
    }
    Ok(Contents {
        trusted: bags.trusted(),
        store: bags.into_store(),
    })
}

fn encrypted(mut value: Der<'_>) -> Option<(&[u8], &[u8])> {
    let mut data = value.inside(SEQUENCE)?;
    data.number()?;
    let mut info = data.inside(SEQUENCE)?;
    info.field(OID)?;
    Some((info.field(SEQUENCE)?, info.field(CONTEXT_BYTES)?))
}

/// Checks the digest of the contents, which depends on the password.
fn check(mac: &[u8], contents: &[u8], password: &str, budget: &mut Budget) -> Result<(), String> {
    let mut mac = Der(mac);
    let fields = mac.inside(SEQUENCE).and_then(|mut digest| {
        let algorithm = digest.inside(SEQUENCE)?.field(OID)?;
        Some((algorithm, digest.field(OCTETS)?, mac.field(OCTETS)?))
    });
    let (algorithm, expected, salt) = fields.ok_or(MALFORMED)?;
    let iterations = mac.number().unwrap_or(1);
    budget.spend(iterations)?;
    let (hash, hmac) = match algorithm {
        [0x2b, 0x0e, 0x03, 0x02, 0x1a] => (
            &digest::SHA1_FOR_LEGACY_USE_ONLY,
            hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        ),
        [0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x01] => {
            (&digest::SHA256, hmac::HMAC_SHA256)
        }
        [0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x03] => {
            (&digest::SHA512, hmac::HMAC_SHA512)
        }
        _ => return Err("the checksum of the keystore has an unknown form".to_owned()),
    };
    let key = derive(hash, salt, iterations, password);
    let key = hmac::Key::new(hmac, &key);
    let is_right = hmac::verify(&key, contents, expected).is_ok();
    is_right
        .then_some(())
        .ok_or_else(|| "the password is wrong, or the keystore is damaged".to_owned())
}

/// Derives the key of the digest (RFC 7292, appendix B). One block of it is enough.
fn derive(
    hash: &'static digest::Algorithm,
    salt: &[u8],
    iterations: u32,
    password: &str,
) -> Vec<u8> {
    /// The purpose of the key.
    const FOR_DIGEST: u8 = 3;
    let block = hash.block_len();
    let repeated = |bytes: &[u8]| -> Vec<u8> {
        let len = bytes.len().div_ceil(block) * block;
        bytes.iter().copied().cycle().take(len).collect()
    };
    let password = password.encode_utf16().chain([0]);
    let password: Vec<u8> = password.flat_map(u16::to_be_bytes).collect();
    let first = [vec![FOR_DIGEST; block], repeated(salt), repeated(&password)].concat();
    let mut key = digest::digest(hash, &first);
    for _ in 1..iterations {
        key = digest::digest(hash, key.as_ref());
    }
    key.as_ref().to_vec()
}

/// The attribute that a key shares with its certificate. Some tools write none.
type LocalId = Option<Vec<u8>>;

/// The contents of a keystore.
#[derive(Default)]
struct Bags {
    /// The first private key.
    key: Option<Vec<u8>>,
    /// The ids of all private keys.
    key_ids: Vec<LocalId>,
    certificates: Vec<Certificate>,
}

struct Certificate {
    der: Vec<u8>,
    id: LocalId,
    /// True if it is an entry of its own, and not just in the chain of a key.
    is_entry: bool,
}

impl Bags {
    fn read(
        &mut self,
        contents: &[u8],
        key_password: Option<&str>,
        budget: &mut Budget,
    ) -> Result<(), String> {
        for (_, bag) in Der(contents).inside(SEQUENCE).ok_or(MALFORMED)? {
            let mut bag = Der(bag);
            let kind = bag.field(OID).and_then(|kind| kind.strip_prefix(BAGS));
            let mut value = bag.inside(CONTEXT).ok_or(MALFORMED)?;
            let attributes = bag.inside(SET).unwrap_or(Der(&[]));
            let id = attribute(attributes, LOCAL_ID).map(<[u8]>::to_vec);
            match kind {
                Some([kind @ (1 | 2)]) => {
                    self.key_ids.push(id);
                    if let Some(password) = key_password.filter(|_| self.key.is_none()) {
                        self.key = Some(match kind {
                            1 => value.whole().ok_or(MALFORMED)?.to_vec(),
                            _ => pbe::decrypt_key(value.0, password, budget)?,
                        });
                    }
                }
                Some([3]) => {
                    let der = value.inside(SEQUENCE).and_then(|mut bag| {
                        bag.field(OID)?;
                        bag.inside(CONTEXT)?.field(OCTETS)
                    });
                    self.certificates.push(Certificate {
                        der: der.ok_or(MALFORMED)?.to_vec(),
                        id,
                        is_entry: attribute(attributes, TRUSTED).is_some(),
                    });
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The place of the certificate of a key: the one with its id, or else the first one.
    fn place_of(&self, key: &LocalId) -> Option<usize> {
        let mut certificates = self.certificates.iter();
        let own = certificates.position(|it| key.is_some() && it.id == *key);
        own.or((!self.certificates.is_empty()).then_some(0))
    }

    /// The certificates of keys, and those that are entries. OpenSSL marks none, but without a key, none is part of a chain.
    fn trusted(&self) -> Vec<Vec<u8>> {
        let keys = self.key_ids.iter();
        let of_keys: Vec<usize> = keys.filter_map(|id| self.place_of(id)).collect();
        let all = self.certificates.iter().enumerate();
        let trusted =
            all.filter(|(at, it)| it.is_entry || of_keys.is_empty() || of_keys.contains(at));
        trusted.map(|(_, it)| it.der.clone()).collect()
    }

    /// Puts the chain of the key first: its own certificate, then the one of its issuer, and so on.
    fn into_store(mut self) -> Store {
        let mut certificates = Vec::new();
        let mut next = self.key_ids.first().and_then(|id| self.place_of(id));
        while let Some(at) = next {
            let certificate = self.certificates.remove(at).der;
            let issuer = subject::issuer_bytes(&certificate);
            let mut others = self.certificates.iter();
            next =
                others.position(|it| issuer.is_some() && subject::subject_bytes(&it.der) == issuer);
            certificates.push(certificate);
        }
        certificates.extend(self.certificates.into_iter().map(|it| it.der));
        let key = self.key.map(|der| PrivateKey {
            format: KeyFormat::Pkcs8,
            der,
        });
        Store { key, certificates }
    }
}

/// The values of the attribute with this identifier.
fn attribute<'a>(mut attributes: Der<'a>, id: &[u8]) -> Option<&'a [u8]> {
    attributes.find_map(|(_, attribute)| {
        let mut attribute = Der(attribute);
        attribute.field(OID).filter(|found| *found == id)?;
        attribute.field(SET)
    })
}
