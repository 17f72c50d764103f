//! Decides whom a truststore lets in, by Java's rules: the owner of each certificate in it, and everyone whom one of its
//! authorities has signed. rustls alone would take every certificate for an authority.
//!
//! webpki verifies the chains. It gets the certificates [as Java understands them](Restated).

use std::collections::HashSet;
use std::net::IpAddr;
use std::ptr;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, ServerName,
    SignatureVerificationAlgorithm, TrustAnchor, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath, anchor_from_trusted_cert};

use super::error::TlsConfigError;
use super::refusal::{Cause, refusal};
use super::secp521r1::verifiers;
use super::stores::Trusted;
use crate::certificates::leaf::{Role, addresses, missing_usage, names_host};
use crate::certificates::restated::Restated;
use crate::certificates::x509::Certificate;
use crate::certificates::{constraints, is_authority};
use crate::limits::TRUSTED_SUBJECTS_BYTES_MAX;

/// The certificates of a truststore.
#[derive(Debug)]
pub(super) struct Trust {
    name: String,
    needs_setting: bool,
    /// All of them. Each stands for itself, and the handshake proves that the peer has its key.
    entries: HashSet<Vec<u8>>,
    /// Their subjects, by which a client chooses its certificate. Without any, it shows what it has.
    subjects: Vec<DistinguishedName>,
    /// Those that may sign.
    authorities: Vec<TrustAnchor<'static>>,
    /// The certificate of each authority.
    originals: Vec<Vec<u8>>,
}

impl Trust {
    pub(super) fn new(
        Trusted {
            name,
            entries,
            needs_setting,
        }: Trusted,
    ) -> Result<Trust, TlsConfigError> {
        let (mut subjects, mut authorities, mut originals) = (Vec::new(), Vec::new(), Vec::new());
        for (number, entry) in (1..).zip(&entries) {
            let restated = Restated::signer(entry);
            let der =
                CertificateDer::from(&restated.as_ref().map_or(entry, |it| &it.certificate)[..]);
            let anchor = anchor_from_trusted_cert(&der).map_err(|_| {
                TlsConfigError::MalformedTrustEntry {
                    store: name.clone(),
                    number,
                }
            })?;
            subjects.push(DistinguishedName::in_sequence(&anchor.subject));
            if is_authority(entry) {
                authorities.push(anchor.to_owned());
                originals.push(entry.clone());
            }
        }
        if subjects
            .iter()
            .map(|it| it.as_ref().len() + 2)
            .sum::<usize>()
            > TRUSTED_SUBJECTS_BYTES_MAX
        {
            subjects.clear();
        }
        Ok(Trust {
            name,
            needs_setting,
            entries: entries.into_iter().collect(),
            subjects,
            authorities,
            originals,
        })
    }

    fn check(
        &self,
        certificate: &[u8],
        signers: &[CertificateDer<'_>],
        purpose: (Role, Option<&str>),
        now: UnixTime,
    ) -> Result<(), Error> {
        let verified = self.verify(certificate, signers, purpose, now);
        verified.map_err(|cause| refusal(certificate, cause))
    }

    /// Checks the certificate of a peer. Unless it is an entry, a path must lead to an authority through the given signers.
    pub(super) fn verify(
        &self,
        certificate: &[u8],
        signers: &[CertificateDer<'_>],
        (role, host): (Role, Option<&str>),
        now: UnixTime,
    ) -> Result<(), Cause<'_>> {
        use webpki::Error::*;
        let usage = match role {
            Role::Client => KeyUsage::client_auth(),
            Role::Server => KeyUsage::server_auth(),
        };
        let is_entry = self.entries.contains(certificate);
        let own = match is_entry {
            true => Restated::bare(certificate),
            false => Restated::peer(certificate, host),
        };
        let chain = with_signers(own.ok_or(Cause::Chain(BadDer))?, signers);
        let ders: Vec<_> = chain
            .iter()
            .map(|it| CertificateDer::from(&it.certificate[..]))
            .collect();
        let parsed = EndEntityCert::try_from(&ders[0]).map_err(Cause::Chain)?;
        if is_entry {
            // The dates come first in the search for a chain.
            return match parsed.verify_for_usage(&[], &[], &[], now, usage, None, None) {
                Err(why @ (CertExpired { .. } | CertNotValidYet { .. } | InvalidCertValidity)) => {
                    Err(Cause::Chain(why))
                }
                _ => Ok(()),
            };
        }
        let originals: Vec<_> = verifiers()
            .all
            .iter()
            .map(|it| OfOriginal(*it, &chain))
            .collect();
        let algorithms: Vec<_> = originals
            .iter()
            .map(|it| it as &dyn SignatureVerificationAlgorithm)
            .collect();
        let check_names = |path: &VerifiedPath<'_>| match self.original_path(path, &chain) {
            Some(path) if constraints::allow(&path) => Ok(()),
            _ => Err(NameConstraintViolation),
        };
        match parsed.verify_for_usage(
            &algorithms,
            &self.authorities,
            &ders[1..],
            now,
            usage,
            None,
            Some(&check_names),
        ) {
            Ok(_) => missing_usage(certificate, role).map_or(Ok(()), |it| Err(Cause::Usage(it))),
            Err(UnknownIssuer) => Err(self.missing_link(certificate, signers)),
            Err(why) => Err(Cause::Chain(why)),
        }
    }

    /// The certificates of a path as their issuers wrote them, from the peer to the authority.
    fn original_path<'a>(
        &'a self,
        path: &VerifiedPath<'_>,
        chain: &[Restated<'a>],
    ) -> Option<Vec<&'a [u8]>> {
        let mut originals = vec![chain.first()?.original];
        for signer in path.intermediate_certificates() {
            let der = signer.der();
            originals.push(chain.iter().find(|it| it.certificate == der[..])?.original);
        }
        let at = self
            .authorities
            .iter()
            .position(|it| ptr::addr_eq(it, path.anchor()))?;
        originals.push(&self.originals[at]);
        Some(originals)
    }

    /// The reason why no path leads to an authority.
    fn missing_link(&self, own: &[u8], signers: &[CertificateDer<'_>]) -> Cause<'_> {
        let sent = signers.iter().map(|it| &it[..]);
        let issuers = sent.clone().chain([own]).filter_map(Certificate::parse);
        let issuers: HashSet<&[u8]> = issuers
            .filter(|it| it.issuer() != it.subject())
            .map(|it| it.issuer())
            .collect();
        let unable = sent
            .chain(self.entries.iter().map(Vec::as_slice))
            .find_map(|der| {
                Certificate::parse(der)
                    .filter(|it| issuers.contains(it.subject()) && !is_authority(der))
            });
        match unable.map(|it| it.names()) {
            Some([signer, _]) => Cause::NoAuthority { signer },
            None if self.needs_setting => Cause::NoTruststore,
            None => Cause::Unknown {
                truststore: &self.name,
            },
        }
    }
}

/// A peer's certificate, and then those of its chain that may sign. webpki does not look at their key usage.
fn with_signers<'a>(own: Restated<'a>, signers: &'a [CertificateDer<'_>]) -> Vec<Restated<'a>> {
    let able = signers.iter().filter_map(|it| Restated::signer(it));
    let mut chain: Vec<_> = [own].into_iter().chain(able).collect();
    // Each statement must stand for one original. Otherwise, a copy without constraints could borrow the signature of the real one.
    let mut seen = HashSet::new();
    chain.retain(|it| seen.insert(it.stated.clone()));
    chain
}

/// Verifies the signature of a restated certificate over the bytes that its issuer has signed.
struct OfOriginal<'a>(
    &'static dyn SignatureVerificationAlgorithm,
    &'a [Restated<'a>],
);

impl std::fmt::Debug for OfOriginal<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl SignatureVerificationAlgorithm for OfOriginal<'_> {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let OfOriginal(algorithm, chain) = self;
        let restated = chain.iter().find(|it| it.stated == message);
        algorithm.verify_signature(key, restated.ok_or(InvalidSignature)?.signed, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}

/// Checks the signature of a handshake with the key of a certificate of any version.
fn prove(
    certificate: &[u8],
    verify: impl FnOnce(&CertificateDer<'_>) -> Result<HandshakeSignatureValid, Error>,
) -> Result<HandshakeSignatureValid, Error> {
    let unproven = || refusal(certificate, Cause::Proof);
    let restated = Restated::bare(certificate).ok_or_else(unproven)?;
    verify(&restated.certificate.into()).map_err(|why| match why {
        Error::InvalidCertificate(_) => unproven(),
        other => other,
    })
}

/// The proof that a peer has the key of its certificate. It is the same in both directions, but rustls has a trait for each.
macro_rules! proof_of_key {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            prove(certificate, |it| {
                verify_tls12_signature(message, it, signed, &verifiers())
            })
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            prove(certificate, |it| {
                verify_tls13_signature(message, it, signed, &verifiers())
            })
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            verifiers().supported_schemes()
        }
    };
}

/// Verifies the clients of a listener.
#[derive(Debug)]
pub(super) struct Clients {
    pub trust: Trust,
    pub is_required: bool,
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.trust.subjects
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        signers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust
            .check(certificate, signers, (Role::Client, None), now)?;
        Ok(ClientCertVerified::assertion())
    }

    proof_of_key!();
}

/// True if a certificate is valid for this host name or IP address.
pub(super) fn is_for_host(certificate: &[u8], host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => addresses(certificate).contains(&&address.octets()[..]),
        Ok(IpAddr::V6(address)) => addresses(certificate).contains(&&address.octets()[..]),
        Err(_) => names_host(certificate, host),
    }
}

/// Verifies brokers, controllers, admin ports and identity providers.
#[derive(Debug)]
pub(super) struct Servers {
    pub trust: Trust,
    /// This node's certificate. Its console must reach it even after the certificate has expired.
    pub own: Option<Vec<u8>>,
    pub checks_host: bool,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        signers: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _revocation: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.checks_host && self.own.as_deref() == Some(&certificate[..]) {
            return Ok(ServerCertVerified::assertion());
        }
        let host = host.to_str();
        let (is_named, is_address) = (
            is_for_host(certificate, &host),
            host.parse::<IpAddr>().is_ok(),
        );
        let name =
            (self.checks_host && is_named && !is_address).then(|| host.trim_end_matches('.'));
        self.trust
            .check(certificate, signers, (Role::Server, name), now)?;
        if self.checks_host && !is_named {
            return Err(refusal(certificate, Cause::Host(&host)));
        }
        Ok(ServerCertVerified::assertion())
    }

    proof_of_key!();
}
