//! The public keys of an identity provider (a JSON Web Key Set, RFC 7517), and the signatures that they verify.

use ring::digest::SHA512;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey};
use serde_json::Value;

use super::{DocumentError, Object, TokenError, decoded};
use crate::limits::{PROVIDER_KEYS_MAX, TOKEN_KEYS_TRIED_MAX};
use crate::secp521r1::{self, Encoding};

/// The keys of a provider that verify signatures.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Keys(Vec<Key>);

#[derive(Clone, PartialEq, Eq, Debug)]
struct Key {
    id: Option<String>,
    /// The only algorithm of this key, if the provider names one.
    algorithm: Option<String>,
    public: Public,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Public {
    Rsa { n: Vec<u8>, e: Vec<u8> },
    P256(Vec<u8>),
    P384(Vec<u8>),
    P521(Vec<u8>),
    Ed25519(Vec<u8>),
}

/// A signature algorithm (RFC 7518, RFC 8037). `none` and those with a shared secret are missing on purpose: with them,
/// everyone could sign.
#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static RsaParameters),
    P256,
    P384,
    P521,
    Ed25519,
}

impl Keys {
    /// Reads a key set. It ignores encryption keys and keys of unknown types (RFC 7517, section 5).
    #[doc(hidden)]
    pub fn from_json(json: &[u8]) -> Result<Keys, DocumentError> {
        let set: Object = serde_json::from_slice(json).map_err(|_| DocumentError::NotJson)?;
        let listed = set.get("keys").and_then(Value::as_array);
        let listed = listed.ok_or(DocumentError::NoKeyList)?;
        if listed.len() > PROVIDER_KEYS_MAX {
            return Err(DocumentError::TooManyKeys);
        }
        Ok(Keys(listed.iter().filter_map(Key::read).collect()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, id: &str) -> bool {
        self.0.iter().any(|key| key.id.as_deref() == Some(id))
    }

    /// Checks a signature with the key that has this id. Without an id, any key may have signed.
    pub(super) fn verify(
        &self,
        algorithm: &str,
        id: Option<&str>,
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), TokenError> {
        let known = Algorithm::by_name(algorithm).ok_or_else(|| match algorithm {
            "none" => TokenError::Unsecured,
            other => TokenError::UnsupportedAlgorithm {
                algorithm: other.to_owned(),
            },
        })?;
        if let Some(id) = id.filter(|id| !self.has(id)) {
            return Err(TokenError::UnknownKey { id: id.to_owned() });
        }
        let fits = |key: &&Key| {
            (id.is_none() || key.id.as_deref() == id)
                && key.algorithm.as_deref().is_none_or(|own| own == algorithm)
        };
        let keys = self.0.iter().filter(fits);
        let verdicts = keys.filter_map(|key| key.public.verifies(known, signed, signature));
        match verdicts.take(TOKEN_KEYS_TRIED_MAX).any(|is_right| is_right) {
            true => Ok(()),
            false => Err(TokenError::WrongSignature {
                algorithm: algorithm.to_owned(),
            }),
        }
    }
}

impl Key {
    fn read(key: &Value) -> Option<Key> {
        let text = |name: &str| key.get(name).and_then(Value::as_str);
        let bytes = |name: &str| decoded(text(name)?);
        let operations = key.get("key_ops").and_then(Value::as_array);
        if text("use").is_some_and(|purpose| purpose != "sig")
            || operations.is_some_and(|all| all.iter().all(|it| it != "verify"))
        {
            return None;
        }
        // Providers write numbers with too many or too few leading zeros.
        let number = |name: &str| -> Option<Vec<u8>> {
            Some(bytes(name)?.into_iter().skip_while(|it| *it == 0).collect())
        };
        let point = |len: usize| {
            let mut uncompressed = vec![4];
            for coordinate in [number("x")?, number("y")?] {
                uncompressed.extend(vec![0; len.checked_sub(coordinate.len())?]);
                uncompressed.extend(coordinate);
            }
            Some(uncompressed)
        };
        let public = match (text("kty")?, text("crv")) {
            ("RSA", _) => Public::Rsa {
                n: number("n")?,
                e: number("e")?,
            },
            ("EC", Some("P-256")) => Public::P256(point(32)?),
            ("EC", Some("P-384")) => Public::P384(point(48)?),
            ("EC", Some("P-521")) => Public::P521(point(secp521r1::NUMBER_BYTES)?),
            ("OKP", Some("Ed25519")) => Public::Ed25519(bytes("x")?),
            _ => return None,
        };
        Some(Key {
            id: text("kid").map(str::to_owned),
            algorithm: text("alg").map(str::to_owned),
            public,
        })
    }
}

impl Public {
    /// `None` if the algorithm needs another type of key.
    fn verifies(&self, algorithm: Algorithm, signed: &[u8], signature: &[u8]) -> Option<bool> {
        let (algorithm, key): (&dyn signature::VerificationAlgorithm, _) = match (self, algorithm) {
            (Public::Rsa { n, e }, Algorithm::Rsa(parameters)) => {
                let key = RsaPublicKeyComponents { n, e };
                return Some(key.verify(parameters, signed, signature).is_ok());
            }
            (Public::P256(key), Algorithm::P256) => (&signature::ECDSA_P256_SHA256_FIXED, key),
            (Public::P384(key), Algorithm::P384) => (&signature::ECDSA_P384_SHA384_FIXED, key),
            (Public::P521(key), Algorithm::P521) => {
                return Some(secp521r1::verifies(
                    key,
                    &SHA512,
                    signed,
                    signature,
                    Encoding::Fixed,
                ));
            }
            (Public::Ed25519(key), Algorithm::Ed25519) => (&signature::ED25519, key),
            _ => return None,
        };
        let key = UnparsedPublicKey::new(algorithm, key);
        Some(key.verify(signed, signature).is_ok())
    }
}

impl Algorithm {
    fn by_name(name: &str) -> Option<Algorithm> {
        Some(match name {
            "RS256" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Algorithm::P256,
            "ES384" => Algorithm::P384,
            "ES512" => Algorithm::P521,
            "EdDSA" | "Ed25519" => Algorithm::Ed25519,
            _ => return None,
        })
    }
}

/// Released signatures, whose errors are text.
mod compat {
    use super::Keys;

    impl Keys {
        /// Reads a key set. It ignores encryption keys and keys of unknown types (RFC 7517, section 5).
        pub fn parse(json: &[u8]) -> Result<Keys, String> {
            Keys::from_json(json).map_err(|why| why.to_string())
        }
    }
}
