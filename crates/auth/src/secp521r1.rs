//! The elliptic curve P-521, which ring lacks. The generic code of its crate is compiled once, here.

use p521::ecdsa::signature::hazmat::{PrehashSigner, PrehashVerifier};
use p521::ecdsa::{Signature, SigningKey, VerifyingKey};
use ring::digest::{self, SHA512, SHA512_OUTPUT_LEN};

/// The bytes of a private key, and of a coordinate. The first one has a single bit.
pub const NUMBER_BYTES: usize = 66;

/// A private key. Its debug output hides it.
#[derive(Clone, Debug)]
pub struct Key(SigningKey);

/// How a signature writes its two numbers.
#[derive(Clone, Copy, Debug)]
pub enum Encoding {
    /// As in certificates and in TLS.
    Der,
    /// One after the other, as in tokens.
    Fixed,
}

impl Key {
    /// `None` if the number is 0, or too large for the curve.
    pub fn new(secret: &[u8]) -> Option<Key> {
        SigningKey::from_slice(secret).ok().map(Key)
    }

    /// The public key, as an uncompressed point.
    pub fn public(&self) -> Vec<u8> {
        let point = self.0.verifying_key().to_sec1_point(false);
        point.as_bytes().to_vec()
    }

    /// A signature with SHA-512, in DER. It needs no random numbers (RFC 6979).
    pub fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        let digest = digest::digest(&SHA512, message);
        let signature: Signature = self.0.sign_prehash(digest.as_ref()).ok()?;
        Some(signature.to_der().as_bytes().to_vec())
    }

    /// The secret that this key shares with the owner of an uncompressed point.
    pub fn agree(&self, public: &[u8]) -> Option<Vec<u8>> {
        let other = public_key(public)?;
        let shared = p521::ecdh::diffie_hellman(self.0.as_nonzero_scalar(), other.as_affine());
        Some(shared.raw_secret_bytes().to_vec())
    }
}

/// True if the owner of an uncompressed point has signed the message.
pub fn verifies(
    public: &[u8],
    hash: &'static digest::Algorithm,
    message: &[u8],
    signature: &[u8],
    encoding: Encoding,
) -> bool {
    let signature = match encoding {
        Encoding::Der => Signature::from_der(signature),
        Encoding::Fixed => Signature::from_slice(signature),
    };
    // A digest is a number. The crate takes none that is much shorter than the key.
    let mut number = vec![0; SHA512_OUTPUT_LEN - hash.output_len()];
    number.extend(digest::digest(hash, message).as_ref());
    let both = public_key(public).zip(signature.ok());
    both.is_some_and(|(key, signature)| key.verify_prehash(&number, &signature).is_ok())
}

fn public_key(point: &[u8]) -> Option<VerifyingKey> {
    const UNCOMPRESSED: u8 = 4;
    let key = point.starts_with(&[UNCOMPRESSED]).then_some(point)?;
    VerifyingKey::from_sec1_bytes(key).ok()
}
