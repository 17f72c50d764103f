//! Encryption with a password, in the schemes of PKCS #5 (RFC 8018), of PKCS #12 (RFC 7292), of Java and of OpenSSL's old PEM.
//!
//! Most of them are weak. They protect only files that the operator has chosen, and never a connection.

use std::num::NonZeroU32;

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use aes::{Aes128, Aes192, Aes256};
use der::asn1::{AnyRef, OctetString};
use der::{Decode, DecodeValue, FixedTag, Sequence, Tag, Tagged};
use des::{Des, TdesEde2, TdesEde3};
use md5::{Digest, Md5};
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use pkcs12::pbe_params::{EncryptedPrivateKeyInfo, Pbes2Params, Pkcs12PbeParams};
use rc2::Rc2;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN, digest};
use ring::pbkdf2;
use x509_cert::spki::AlgorithmIdentifierOwned as Algorithm;

use super::ber;
use super::error::KeystoreError;
use super::key::{KeyFormat, PrivateKey};
use super::passwords::{Budget, Reading, readings, wrong_for_key};

/// A cipher, always in the mode CBC.
#[derive(Clone, Copy)]
enum Cipher {
    Aes(usize),
    Des,
    TripleDes(usize),
    Rc2(usize),
}

/// How a password becomes the key and the initial vector of a cipher.
enum Derivation {
    Pbkdf2(pbkdf2::Algorithm, Vec<u8>),
    Pkcs12,
    /// PBKDF1, with this hash.
    Pbkdf1(fn(&[u8]) -> Vec<u8>),
    Jceks,
    /// OpenSSL's `EVP_BytesToKey`. The salt is the initial vector.
    OldPem,
}

enum Scheme {
    Block {
        derivation: Derivation,
        salt: Vec<u8>,
        iterations: i32,
        cipher: Cipher,
    },
    /// A stream of digests hides the key.
    Jks,
}

/// The type of `pkcs12` demands the hash, which is optional, and that of `pkcs5` takes no salt above 32 bytes.
#[derive(Sequence)]
struct Pbkdf2Params {
    salt: OctetString,
    iterations: i32,
    key_bytes: Option<u16>,
    hash: Option<Algorithm>,
}

/// Decrypts a private key in PKCS #8.
pub(super) fn decrypt_key(
    bytes: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<PrivateKey, KeystoreError> {
    let key =
        EncryptedPrivateKeyInfo::from_der(bytes).map_err(|_| KeystoreError::MalformedEncryption)?;
    let encrypted = key.encrypted_data.as_bytes();
    let der = decrypt(&key.encryption_algorithm, encrypted, password, budget)?;
    Ok(PrivateKey {
        format: KeyFormat::Pkcs8,
        der: der.ok_or_else(|| wrong_for_key(password))?,
    })
}

/// Decrypts a sequence of ASN.1. `None` if the password is wrong.
pub(super) fn decrypt(
    algorithm: &Algorithm,
    encrypted: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<Option<Vec<u8>>, KeystoreError> {
    Scheme::of(algorithm)?.decrypt(encrypted, password, budget)
}

/// Decrypts a section of PEM with the header `DEK-Info`, which names the cipher and the initial vector.
pub(super) fn decrypt_old_pem(
    cipher: &str,
    vector: Vec<u8>,
    encrypted: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<Vec<u8>, KeystoreError> {
    let cipher = match cipher {
        "AES-128-CBC" => Cipher::Aes(16),
        "AES-192-CBC" => Cipher::Aes(24),
        "AES-256-CBC" => Cipher::Aes(32),
        "DES-CBC" => Cipher::Des,
        "DES-EDE3-CBC" => Cipher::TripleDes(24),
        _ => return Err(KeystoreError::UnsupportedCipher),
    };
    let scheme = Scheme::Block {
        derivation: Derivation::OldPem,
        salt: vector,
        iterations: 1,
        cipher,
    };
    let key = scheme.decrypt(encrypted, password, budget)?;
    key.ok_or_else(|| wrong_for_key(password))
}

impl Scheme {
    fn of(algorithm: &Algorithm) -> Result<Scheme, KeystoreError> {
        let (derivation, cipher) = match &*algorithm.oid.to_string() {
            "1.2.840.113549.1.5.3" => (Derivation::Pbkdf1(md5), Cipher::Des),
            "1.2.840.113549.1.5.10" => (Derivation::Pbkdf1(sha1), Cipher::Des),
            "1.2.840.113549.1.5.13" => return Scheme::pbes2(&parameters(algorithm)?),
            "1.2.840.113549.1.12.1.3" => (Derivation::Pkcs12, Cipher::TripleDes(24)),
            "1.2.840.113549.1.12.1.4" => (Derivation::Pkcs12, Cipher::TripleDes(16)),
            "1.2.840.113549.1.12.1.5" => (Derivation::Pkcs12, Cipher::Rc2(16)),
            "1.2.840.113549.1.12.1.6" => (Derivation::Pkcs12, Cipher::Rc2(5)),
            "1.3.6.1.4.1.42.2.17.1.1" => return Ok(Scheme::Jks),
            "1.3.6.1.4.1.42.2.19.1" => (Derivation::Jceks, Cipher::TripleDes(24)),
            _ => return Err(KeystoreError::UnsupportedAlgorithm { id: algorithm.oid }),
        };
        let Pkcs12PbeParams { salt, iterations } = parameters(algorithm)?;
        Ok(Scheme::Block {
            derivation,
            salt: salt.into(),
            iterations,
            cipher,
        })
    }

    fn pbes2(Pbes2Params { kdf, encryption }: &Pbes2Params) -> Result<Scheme, KeystoreError> {
        if kdf.oid.to_string() != "1.2.840.113549.1.5.12" {
            return Err(KeystoreError::UnsupportedAlgorithm { id: kdf.oid });
        }
        let derivation: Pbkdf2Params = parameters(kdf)?;
        let hash = match derivation.hash.map(|it| it.oid) {
            None => pbkdf2::PBKDF2_HMAC_SHA1,
            Some(id) => match &*id.to_string() {
                "1.2.840.113549.2.7" => pbkdf2::PBKDF2_HMAC_SHA1,
                "1.2.840.113549.2.9" => pbkdf2::PBKDF2_HMAC_SHA256,
                "1.2.840.113549.2.10" => pbkdf2::PBKDF2_HMAC_SHA384,
                "1.2.840.113549.2.11" => pbkdf2::PBKDF2_HMAC_SHA512,
                _ => return Err(KeystoreError::UnsupportedHash { id }),
            },
        };
        let cipher = match &*encryption.oid.to_string() {
            "2.16.840.1.101.3.4.1.2" => Cipher::Aes(16),
            "2.16.840.1.101.3.4.1.22" => Cipher::Aes(24),
            "2.16.840.1.101.3.4.1.42" => Cipher::Aes(32),
            "1.2.840.113549.3.7" => Cipher::TripleDes(24),
            "1.3.14.3.2.7" => Cipher::Des,
            _ => return Err(KeystoreError::UnsupportedAlgorithm { id: encryption.oid }),
        };
        let vector: OctetString = parameters(encryption)?;
        Ok(Scheme::Block {
            derivation: Derivation::Pbkdf2(hash, vector.into()),
            salt: derivation.salt.into(),
            iterations: derivation.iterations,
            cipher,
        })
    }

    fn decrypt(
        &self,
        encrypted: &[u8],
        password: &str,
        budget: &mut Budget,
    ) -> Result<Option<Vec<u8>>, KeystoreError> {
        for password in readings(password) {
            let plain = match self {
                Scheme::Jks => unmask(encrypted, &password.utf16()),
                Scheme::Block {
                    derivation,
                    salt,
                    iterations,
                    cipher,
                } => {
                    let iterations = budget.spend(*iterations)?;
                    let derived = derivation.run(&password, salt, iterations, cipher.key_bytes());
                    derived.and_then(|(key, vector)| cipher.decrypt(&key, &vector, encrypted))
                }
            };
            // With a wrong password, the padding can look right by chance.
            let plain = plain.and_then(|it| ber::to_der(&it));
            let is_sequence =
                |it: &Vec<u8>| AnyRef::from_der(it).is_ok_and(|it| it.tag() == Tag::Sequence);
            if let Some(plain) = plain.filter(is_sequence) {
                return Ok(Some(plain));
            }
        }
        Ok(None)
    }
}

impl Derivation {
    /// The key and the initial vector. `None` if the salt does not suit the scheme.
    fn run(
        &self,
        password: &Reading,
        salt: &[u8],
        iterations: u32,
        key_bytes: usize,
    ) -> Option<(Vec<u8>, Vec<u8>)> {
        /// The block of DES and RC2, and the salt of the schemes with MD5.
        const BLOCK_BYTES: usize = 8;
        let split = |both: Vec<u8>| {
            let (key, rest) = both.split_at_checked(key_bytes)?;
            Some((key.to_vec(), rest.get(..BLOCK_BYTES)?.to_vec()))
        };
        match self {
            Derivation::Pbkdf2(hash, vector) => {
                let (mut key, rounds) = (vec![0; key_bytes], NonZeroU32::new(iterations)?);
                pbkdf2::derive(*hash, rounds, salt, password.utf8(), &mut key);
                Some((key, vector.clone()))
            }
            Derivation::Pkcs12 => {
                let (password, rounds) = (password.terminated_utf16(), iterations.try_into().ok()?);
                let derive =
                    |kind, len| derive_key::<sha1::Sha1>(&password, salt, kind, rounds, len).ok();
                derive(Pkcs12KeyType::EncryptionKey, key_bytes)
                    .zip(derive(Pkcs12KeyType::Iv, BLOCK_BYTES))
            }
            Derivation::Pbkdf1(hash) => {
                let first = [password.utf8(), salt].concat();
                split((0..iterations).fold(first, |bytes, _| hash(&bytes)))
            }
            Derivation::Jceks => {
                let half = |half: &[u8]| {
                    (0..iterations).fold(half.to_vec(), |bytes, _| {
                        md5(&[&bytes, password.utf8()].concat())
                    })
                };
                let halves = salt.get(..BLOCK_BYTES)?.chunks(BLOCK_BYTES / 2);
                split(halves.flat_map(half).collect())
            }
            Derivation::OldPem => {
                let seed = [password.utf8(), salt.get(..BLOCK_BYTES)?].concat();
                let mut key = md5(&seed);
                key.extend(md5(&[&key[..], &seed].concat()));
                key.truncate(key_bytes);
                Some((key, salt.to_vec()))
            }
        }
    }
}

impl Cipher {
    fn key_bytes(self) -> usize {
        match self {
            Cipher::Aes(len) | Cipher::TripleDes(len) | Cipher::Rc2(len) => len,
            Cipher::Des => 8,
        }
    }

    /// `None` if the padding shows that the key is wrong.
    fn decrypt(self, key: &[u8], vector: &[u8], bytes: &[u8]) -> Option<Vec<u8>> {
        match self {
            Cipher::Aes(16) => cbc::<Aes128>(key, vector, bytes),
            Cipher::Aes(24) => cbc::<Aes192>(key, vector, bytes),
            Cipher::Aes(_) => cbc::<Aes256>(key, vector, bytes),
            Cipher::Des => cbc::<Des>(key, vector, bytes),
            Cipher::TripleDes(16) => cbc::<TdesEde2>(key, vector, bytes),
            Cipher::TripleDes(_) => cbc::<TdesEde3>(key, vector, bytes),
            Cipher::Rc2(_) => cbc::<Rc2>(key, vector, bytes),
        }
    }
}

fn cbc<C: KeyInit + BlockCipherDecrypt>(
    key: &[u8],
    vector: &[u8],
    bytes: &[u8],
) -> Option<Vec<u8>> {
    let mode = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, vector).ok()?;
    mode.decrypt_padded_vec::<Pkcs7>(bytes).ok()
}

/// Decrypts a key of JKS: a salt, the masked key, and a digest of the plain one.
fn unmask(encrypted: &[u8], password: &[u8]) -> Option<Vec<u8>> {
    let (salt, rest) = encrypted.split_at_checked(SHA1_OUTPUT_LEN)?;
    let (masked, check) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>()?;
    let (mut mask, mut plain) = (salt.to_vec(), Vec::with_capacity(masked.len()));
    for part in masked.chunks(SHA1_OUTPUT_LEN) {
        mask = sha1(&[password, &mask].concat());
        plain.extend(part.iter().zip(&mask).map(|(a, b)| a ^ b));
    }
    (sha1(&[password, &plain].concat()) == check).then_some(plain)
}

pub(super) fn sha1(bytes: &[u8]) -> Vec<u8> {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes).as_ref().to_vec()
}

fn md5(bytes: &[u8]) -> Vec<u8> {
    Md5::digest(bytes).to_vec()
}

fn parameters<'a, T: DecodeValue<'a> + FixedTag + 'a>(
    algorithm: &'a Algorithm,
) -> Result<T, KeystoreError> {
    let parameters = algorithm
        .parameters
        .as_ref()
        .and_then(|it| it.decode_as().ok());
    parameters.ok_or(KeystoreError::MalformedEncryption)
}
