//! The keys of a keystore. As in Java, a handshake takes one that the peer can verify.

use std::sync::Arc;

use rustls::client::ResolvesClientCert;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::{SignatureScheme, SupportedCipherSuite};

use super::error::{IdentityError, TlsConfigError};
use super::secp521r1;
use super::stores::{self, Stores};
use crate::certificates::leaf::names_host;
use crate::certificates::x509::Certificate;
use crate::certificates::{KeyFormat, PrivateKey, Store, p521_key};
use crate::metadata::config::Keystore;

/// The usable keys with their chains, in the order of the file. No chain is empty, and a keystore has at least one.
#[derive(Debug)]
pub(super) struct Identities(pub Vec<Arc<CertifiedKey>>);

/// The same for a listener, with its cipher suites.
#[derive(Debug)]
pub(super) struct OfServer(Identities, Arc<CryptoProvider>);

impl Identities {
    /// A key that Ringlog cannot use is an error only if no other is left.
    pub(super) fn read(stores: &Stores, store: &Keystore) -> Result<Identities, TlsConfigError> {
        let all: Vec<_> = stores
            .identities(store)?
            .into_iter()
            .map(certified)
            .collect();
        let usable: Vec<_> = all.iter().flatten().cloned().collect();
        if !usable.is_empty() {
            return Ok(Identities(usable));
        }
        let why = all.into_iter().find_map(Result::err);
        Err(TlsConfigError::NoIdentity {
            store: stores::name(store, stores::KEYS),
            why: why.unwrap_or(IdentityError::NoKey),
        })
    }

    pub(super) fn chains(&self) -> impl Iterator<Item = &[CertificateDer<'static>]> {
        self.0.iter().map(|it| &it.cert[..])
    }

    pub(super) fn first_certificate(&self) -> Vec<u8> {
        self.0[0].cert[0].to_vec()
    }

    pub(super) fn of_server(self, provider: Arc<CryptoProvider>) -> OfServer {
        OfServer(self, provider)
    }

    /// The first key that suits the peer's algorithms and its wish, or else its algorithms. If none does, the handshake fails
    /// with a better reason than a missing key.
    fn choose(
        &self,
        can_sign: impl Fn(&dyn SigningKey) -> bool,
        is_wished: impl Fn(&[CertificateDer<'_>]) -> bool,
    ) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.0[..] {
            return Some(only.clone());
        }
        let able = || self.0.iter().filter(|it| can_sign(&*it.key));
        let best = able()
            .find(|it| is_wished(&it.cert))
            .or_else(|| able().next());
        best.or(self.0.first()).cloned()
    }
}

impl ResolvesServerCert for OfServer {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let OfServer(identities, provider) = self;
        let can_sign = |key: &dyn SigningKey| {
            let suits = |suite: &SupportedCipherSuite| {
                hello.cipher_suites().contains(&suite.suite())
                    && suite.usable_for_signature_algorithm(key.algorithm())
            };
            key.choose_scheme(hello.signature_schemes()).is_some()
                && provider.cipher_suites.iter().any(suits)
        };
        identities.choose(can_sign, |chain| {
            hello
                .server_name()
                .is_some_and(|host| names_host(&chain[0], host))
        })
    }
}

impl ResolvesClientCert for Identities {
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let is_known = |it: &CertificateDer<'_>| {
            Certificate::parse(it).is_some_and(|it| issuers.contains(&&it.issuer_in_request()[..]))
        };
        self.choose(
            |key| key.choose_scheme(schemes).is_some(),
            |chain| chain.iter().any(is_known),
        )
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Checks that a key and its certificate belong together. rustls would also demand X.509 version 3 for that.
fn certified(Store { key, certificates }: Store) -> Result<Arc<CertifiedKey>, IdentityError> {
    let own = certificates.first().zip(key);
    let (own, key) = own.ok_or(IdentityError::NoCertificate)?;
    let parsed = Certificate::parse(own).ok_or(IdentityError::MalformedCertificate)?;
    let key = match p521_key(&key, own) {
        Some(key) => Some(secp521r1::signing_key(key)),
        None => any_supported_type(&private_key(key)).ok(),
    };
    let key = key.filter(|key| {
        key.public_key()
            .is_some_and(|it| *it == parsed.key_info()[..])
    });
    let key = key.ok_or_else(|| IdentityError::UnusableKey {
        subject: parsed.names()[0].clone(),
        key_kind: parsed.key_kind(),
    })?;
    let chain = certificates.into_iter().map(CertificateDer::from);
    Ok(Arc::new(CertifiedKey::new(chain.collect(), key)))
}

fn private_key(key: PrivateKey) -> PrivateKeyDer<'static> {
    match key.format {
        KeyFormat::Pkcs8 => PrivateKeyDer::Pkcs8(key.der.into()),
        KeyFormat::Pkcs1 => PrivateKeyDer::Pkcs1(key.der.into()),
        KeyFormat::Sec1 => PrivateKeyDer::Sec1(key.der.into()),
    }
}
