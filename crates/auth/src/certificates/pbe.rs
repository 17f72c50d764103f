//! Encryption with a password, as in PKCS #5 version 2 (RFC 8018).

use std::num::NonZeroU32;

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt, KeyIvInit};
use aes::{Aes128, Aes192, Aes256};
use ring::pbkdf2;

use super::der::{Der, INTEGER, OCTETS, OID, SEQUENCE};
use crate::limits::KEYSTORE_ITERATIONS_MAX;

/// 1.2.840.113549.1.5.13
const PBES2: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x05, 0x0d];
/// 1.2.840.113549.1.5.12
const PBKDF2: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x05, 0x0c];
/// 1.2.840.113549.2, the hash functions. The last byte is missing.
const HMAC: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x02];
/// 2.16.840.1.101.3.4.1, the modes of AES. The last byte is missing.
const AES: &[u8] = &[0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x01];

const OLD: &str = "it is encrypted in a way that Ringlog does not support: write it again with a current keytool or openssl, \
                   which use AES";

/// The iterations that the key derivations of one file may still use.
pub(super) struct Budget(pub u32);

impl Default for Budget {
    fn default() -> Budget {
        Budget(KEYSTORE_ITERATIONS_MAX)
    }
}

impl Budget {
    /// Takes the iterations of one derivation, before it runs.
    pub(super) fn spend(&mut self, iterations: u32) -> Result<(), String> {
        self.0 = self.0.checked_sub(iterations).ok_or_else(|| {
            format!("its passwords need more than {KEYSTORE_ITERATIONS_MAX} iterations in all: write it again with fewer")
        })?;
        Ok(())
    }
}

/// Decrypts a private key in PKCS #8.
pub(super) fn decrypt_key(
    bytes: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<Vec<u8>, String> {
    let mut key = Der(bytes)
        .inside(SEQUENCE)
        .ok_or("the private key is malformed")?;
    let algorithm = key.field(SEQUENCE).ok_or("the private key is malformed")?;
    let encrypted = key.field(OCTETS).ok_or("the private key is malformed")?;
    let key = decrypt(algorithm, encrypted, password, budget)?;
    // With a wrong password, the end can look right by chance.
    match Der(&key).inside(SEQUENCE) {
        Some(_) => Ok(key),
        None => Err("the password of the private key is wrong".to_owned()),
    }
}

/// Decrypts bytes. `algorithm` names the functions, with their parameters.
pub(super) fn decrypt(
    algorithm: &[u8],
    encrypted: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<Vec<u8>, String> {
    let parameters = Parameters::read(algorithm).ok_or(OLD)?;
    let iterations = NonZeroU32::new(parameters.iterations);
    let iterations = iterations.ok_or("its number of iterations is 0")?;
    budget.spend(iterations.get())?;
    let mut key = vec![0; parameters.key_bytes];
    pbkdf2::derive(
        parameters.hash,
        iterations,
        parameters.salt,
        password.as_bytes(),
        &mut key,
    );
    let iv = parameters.iv;
    let decrypted = match key.len() {
        16 => run::<cbc::Decryptor<Aes128>>(&key, iv, encrypted),
        24 => run::<cbc::Decryptor<Aes192>>(&key, iv, encrypted),
        _ => run::<cbc::Decryptor<Aes256>>(&key, iv, encrypted),
    };
    decrypted.ok_or_else(|| "the password is wrong".to_owned())
}

/// Decrypts with one cipher. `None` if the end shows that the key is wrong.
fn run<C: KeyIvInit + BlockModeDecrypt>(key: &[u8], iv: &[u8], bytes: &[u8]) -> Option<Vec<u8>> {
    let cipher = C::new_from_slices(key, iv).ok()?;
    cipher.decrypt_padded_vec::<Pkcs7>(bytes).ok()
}

struct Parameters<'a> {
    salt: &'a [u8],
    iterations: u32,
    hash: pbkdf2::Algorithm,
    key_bytes: usize,
    iv: &'a [u8],
}

impl Parameters<'_> {
    fn read(algorithm: &[u8]) -> Option<Parameters<'_>> {
        let mut algorithm = Der(algorithm);
        if algorithm.field(OID)? != PBES2 {
            return None;
        }
        let mut both = algorithm.inside(SEQUENCE)?;
        let (mut derivation, mut cipher) = (both.inside(SEQUENCE)?, both.inside(SEQUENCE)?);
        if derivation.field(OID)? != PBKDF2 {
            return None;
        }
        let mut derivation = derivation.inside(SEQUENCE)?;
        let (salt, iterations) = (derivation.field(OCTETS)?, derivation.number()?);
        derivation.field(INTEGER); // The length of the key, which the cipher says, too.
        let hash = match derivation.inside(SEQUENCE) {
            None => 7,
            Some(mut hash) => *hash.field(OID)?.strip_prefix(HMAC)?.first()?,
        };
        let key_bytes = match cipher.field(OID)?.strip_prefix(AES)? {
            [2] => 16,
            [22] => 24,
            [42] => 32,
            _ => return None,
        };
        Some(Parameters {
            salt,
            iterations,
            hash: match hash {
                7 => pbkdf2::PBKDF2_HMAC_SHA1,
                9 => pbkdf2::PBKDF2_HMAC_SHA256,
                10 => pbkdf2::PBKDF2_HMAC_SHA384,
                11 => pbkdf2::PBKDF2_HMAC_SHA512,
                _ => return None,
            },
            key_bytes,
            iv: cipher.field(OCTETS)?,
        })
    }
}
