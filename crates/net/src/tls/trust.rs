//! Decides whom a truststore lets in, by Java's rules: the owner of each certificate in it, and everyone whom one of its
//! authorities has signed. rustls alone would take every certificate for an authority.
//!
//! webpki verifies the chains. It gets the peer's own certificate [as Java understands it](restate).

use std::collections::HashSet;
use std::net::IpAddr;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, ServerName,
    SignatureVerificationAlgorithm, TrustAnchor, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use super::refusal::{Cause, refusal};
use super::secp521r1::verifiers;
use super::stores::Trusted;
use crate::certificates::is_authority;
use crate::certificates::leaf::{Restated, addresses, names_host, restate};
use crate::certificates::x509::Certificate;
use crate::limits::TRUSTED_SUBJECTS_BYTES_MAX;

/// The certificates of a truststore.
#[derive(Debug)]
pub(super) struct Trust {
    name: String,
    /// All of them. Each stands for itself, and the handshake proves that the peer has its key.
    entries: HashSet<Vec<u8>>,
    /// Their subjects, by which a client chooses its certificate. Without any, it shows what it has.
    subjects: Vec<DistinguishedName>,
    /// Those that may sign.
    authorities: Vec<TrustAnchor<'static>>,
}

impl Trust {
    pub(super) fn new(Trusted { name, entries }: Trusted) -> Result<Trust, String> {
        let (mut subjects, mut authorities) = (Vec::new(), Vec::new());
        for (number, entry) in (1..).zip(&entries) {
            let der = CertificateDer::from(&entry[..]);
            let anchor = anchor_from_trusted_cert(&der)
                .map_err(|_| format!("{name}: its certificate number {number} is malformed: remove it, or copy it again"))?;
            subjects.push(DistinguishedName::in_sequence(&anchor.subject));
            if is_authority(entry) {
                authorities.push(anchor.to_owned());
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
            entries: entries.into_iter().collect(),
            subjects,
            authorities,
        })
    }

    /// Checks the certificate of a peer. Unless it is an entry, a path must lead to an authority through the given signers.
    fn check(
        &self,
        certificate: &[u8],
        signers: &[CertificateDer<'_>],
        (usage, host): (KeyUsage, Option<&str>),
        now: UnixTime,
    ) -> Result<(), Error> {
        use webpki::Error::*;
        let refuse = |cause| refusal(certificate, cause);
        let restated = restate(certificate, host).ok_or_else(|| refuse(Cause::Chain(BadDer)))?;
        let der = CertificateDer::from(&restated.certificate[..]);
        let parsed = EndEntityCert::try_from(&der).map_err(|why| refuse(Cause::Chain(why)))?;
        if self.entries.contains(certificate) {
            // The dates come first in the search for a chain.
            return match parsed.verify_for_usage(&[], &[], &[], now, usage, None, None) {
                Err(why @ (CertExpired { .. } | CertNotValidYet { .. })) => {
                    Err(refuse(Cause::Chain(why)))
                }
                _ => Ok(()),
            };
        }
        // webpki does not look at the key usage of signers.
        let able: Vec<_> = signers
            .iter()
            .filter(|it| is_authority(it))
            .cloned()
            .collect();
        let originals: Vec<_> = verifiers()
            .all
            .iter()
            .map(|it| OfOriginal(*it, &restated))
            .collect();
        let algorithms: Vec<_> = originals
            .iter()
            .map(|it| it as &dyn SignatureVerificationAlgorithm)
            .collect();
        match parsed.verify_for_usage(
            &algorithms,
            &self.authorities,
            &able,
            now,
            usage,
            None,
            None,
        ) {
            Ok(_) => Ok(()),
            // A root of version 1 in the peer's chain is of no use unless the truststore has it.
            Err(UnknownIssuer | UnsupportedCertVersion) => {
                Err(refuse(self.missing_link(certificate, signers)))
            }
            Err(why) => Err(refuse(Cause::Chain(why))),
        }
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
            None => Cause::Unknown {
                truststore: &self.name,
            },
        }
    }
}

/// Verifies the signature of a restated certificate over the bytes that its issuer has signed, and all others as they are.
struct OfOriginal<'a>(
    &'static dyn SignatureVerificationAlgorithm,
    &'a Restated<'a>,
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
        let OfOriginal(algorithm, restated) = self;
        let signed = if message == restated.stated {
            restated.signed
        } else {
            message
        };
        algorithm.verify_signature(key, signed, signature)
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
    let restated = restate(certificate, None).ok_or_else(unproven)?;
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
            .check(certificate, signers, (KeyUsage::client_auth(), None), now)?;
        Ok(ClientCertVerified::assertion())
    }

    proof_of_key!();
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
        let (is_named, name) = match host.parse::<IpAddr>() {
            Ok(IpAddr::V4(address)) => (
                addresses(certificate).contains(&&address.octets()[..]),
                None,
            ),
            Ok(IpAddr::V6(address)) => (
                addresses(certificate).contains(&&address.octets()[..]),
                None,
            ),
            Err(_) => (
                names_host(certificate, &host),
                Some(host.trim_end_matches('.')),
            ),
        };
        let name = name.filter(|_| self.checks_host && is_named);
        self.trust
            .check(certificate, signers, (KeyUsage::server_auth(), name), now)?;
        if self.checks_host && !is_named {
            return Err(refusal(certificate, Cause::Host(&host)));
        }
        Ok(ServerCertVerified::assertion())
    }

    proof_of_key!();
}
