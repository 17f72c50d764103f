//! Adds the curve P-521 to the algorithms of ring. It comes last in each list, because it is slow.

use std::sync::{Arc, LazyLock};

use ring::digest::{self, SHA256, SHA384, SHA512};
use ring::rand::{SecureRandom, SystemRandom};
use ringlog_auth::secp521r1::{Encoding, Key, NUMBER_BYTES, verifies};
use rustls::crypto::{
    ActiveKeyExchange, SharedSecret, SupportedKxGroup, WebPkiSupportedAlgorithms,
};
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer,
    alg_id,
};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, NamedGroup, PeerMisbehaved, SignatureAlgorithm, SignatureScheme};

const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;

type Verifiers = Vec<&'static dyn SignatureVerificationAlgorithm>;

/// Verifies the signatures with one hash.
#[derive(Debug)]
struct Verifier(
    SignatureScheme,
    AlgorithmIdentifier,
    &'static digest::Algorithm,
);

/// In TLS 1.2, a scheme names only the hash. In TLS 1.3, only its first verifier counts.
static VERIFIERS: [Verifier; 3] = [
    Verifier(
        SignatureScheme::ECDSA_NISTP256_SHA256,
        alg_id::ECDSA_SHA256,
        &SHA256,
    ),
    Verifier(
        SignatureScheme::ECDSA_NISTP384_SHA384,
        alg_id::ECDSA_SHA384,
        &SHA384,
    ),
    Verifier(SCHEME, alg_id::ECDSA_SHA512, &SHA512),
];

/// The verifiers of ring, and those of this curve.
#[allow(deprecated, reason = "ring has no post-quantum algorithms")]
pub(super) fn verifiers() -> WebPkiSupportedAlgorithms {
    static BOTH: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
        let ring = rustls::crypto::ring::default_provider().signature_verification_algorithms;
        let extended = |others: &[&'static dyn SignatureVerificationAlgorithm],
                        scheme: Option<SignatureScheme>| {
            let mut all: Verifiers = others.to_vec();
            for verifier in VERIFIERS
                .iter()
                .filter(|it| scheme.is_none_or(|scheme| it.0 == scheme))
            {
                all.push(verifier);
            }
            &*all.leak()
        };
        let schemes = ring.mapping.iter().copied().chain([(SCHEME, &[][..])]);
        let mapping = schemes.map(|(scheme, others)| (scheme, extended(others, Some(scheme))));
        WebPkiSupportedAlgorithms {
            all: extended(ring.all, None),
            mapping: mapping.collect::<Vec<_>>().leak(),
        }
    });
    *BOTH
}

impl SignatureVerificationAlgorithm for Verifier {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let is_right = verifies(key, self.2, message, signature, Encoding::Der);
        is_right.then_some(()).ok_or(InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.1
    }
}

#[derive(Clone, Debug)]
struct Signing(Key);

pub(super) fn signing_key(key: Key) -> Arc<dyn SigningKey> {
    Arc::new(Signing(key))
}

impl SigningKey for Signing {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered
            .contains(&SCHEME)
            .then(|| Box::new(self.clone()) as _)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&alg_id::ECDSA_P521, self.0.public()))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for Signing {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature = self.0.sign(message);
        signature.ok_or_else(|| Error::General("the key cannot sign".to_owned()))
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}

/// The exchange of keys. With TLS 1.2, a server uses its certificate only if the client offers the same curve for that.
#[derive(Debug)]
pub(super) struct Group;

struct Exchange {
    key: Key,
    public: Vec<u8>,
}

impl SupportedKxGroup for Group {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let mut secret = [0; NUMBER_BYTES];
        let filled = SystemRandom::new().fill(&mut secret);
        secret[0] &= 1;
        // One number in 2^260 is too large.
        let key = filled.ok().and_then(|()| Key::new(&secret));
        let key = key.ok_or(Error::FailedToGetRandomBytes)?;
        Ok(Box::new(Exchange {
            public: key.public(),
            key,
        }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, public: &[u8]) -> Result<SharedSecret, Error> {
        let shared = self.key.agree(public);
        Ok(shared.ok_or(PeerMisbehaved::InvalidKeyShare)?.into())
    }

    fn pub_key(&self) -> &[u8] {
        &self.public
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}
