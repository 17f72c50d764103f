//! Decides whom a truststore lets in, by Java's rules: the owner of each certificate in it, and everyone whom one of its
//! authorities has signed. rustls alone would take every certificate for an authority.

use std::collections::HashSet;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};

use crate::certificates::is_authority;

/// The certificates of a truststore.
#[derive(Debug)]
pub(super) struct Trust {
    /// All of them. Each stands for itself, and the handshake proves that the peer has its key.
    entries: HashSet<Vec<u8>>,
    /// Their subjects, by which a client chooses its certificate.
    subjects: Vec<DistinguishedName>,
    /// Those that may sign.
    authorities: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    pub(super) fn new(entries: Vec<Vec<u8>>, provider: &CryptoProvider) -> Result<Trust, String> {
        if entries.is_empty() {
            return Err("ssl.truststore has no certificate".to_owned());
        }
        let (mut all, mut authorities) = (RootCertStore::empty(), RootCertStore::empty());
        for entry in &entries {
            let added = all.add(CertificateDer::from(&entry[..]));
            added.map_err(|why| format!("ssl.truststore: {why}"))?;
            if is_authority(entry) {
                authorities.roots.extend(all.roots.last().cloned());
            }
        }
        Ok(Trust {
            entries: entries.into_iter().collect(),
            subjects: all.subjects(),
            authorities: Arc::new(authorities),
            algorithms: provider.signature_verification_algorithms,
        })
    }

    /// Checks the certificate of a peer. Unless it is an entry, `check_chain` must find a path to an authority through the given
    /// signers.
    fn check(
        &self,
        certificate: &CertificateDer<'_>,
        signers: &[CertificateDer<'_>],
        now: UnixTime,
        check_chain: impl FnOnce(&[CertificateDer<'_>]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        if self.entries.contains(&certificate[..]) {
            return check_dates(certificate, now);
        }
        // rustls does not look at the key usage of signers.
        let signers = signers.iter().filter(|signer| is_authority(signer));
        check_chain(&signers.cloned().collect::<Vec<_>>())
    }
}

/// Fails outside of the time in which a certificate is valid. rustls checks that first when it looks for a chain.
fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), Error> {
    use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    let (parsed, nobody) = (
        ParsedCertificate::try_from(certificate)?,
        RootCertStore::empty(),
    );
    match verify_server_cert_signed_by_trust_anchor(&parsed, &nobody, &[], now, &[]) {
        Err(Error::InvalidCertificate(
            why @ (Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }),
        )) => Err(why.into()),
        _ => Ok(()),
    }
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
            verify_tls12_signature(message, certificate, signed, &self.trust.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, certificate, signed, &self.trust.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.trust.algorithms.supported_schemes()
        }
    };
}

/// Verifies the clients of a listener.
#[derive(Debug)]
pub(super) struct Clients {
    trust: Trust,
    /// `None` if the truststore has no authority.
    chains: Option<Arc<dyn ClientCertVerifier>>,
    is_required: bool,
}

impl Clients {
    pub(super) fn new(
        trust: Trust,
        is_required: bool,
        provider: Arc<CryptoProvider>,
    ) -> Result<Clients, String> {
        let chains =
            WebPkiClientVerifier::builder_with_provider(trust.authorities.clone(), provider);
        let chains = (!trust.authorities.is_empty()).then(|| chains.build());
        Ok(Clients {
            chains: chains
                .transpose()
                .map_err(|why| format!("ssl.truststore: {why}"))?,
            trust,
            is_required,
        })
    }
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
        self.trust.check(certificate, signers, now, |signers| {
            let chains = self
                .chains
                .as_ref()
                .ok_or(CertificateError::UnknownIssuer)?;
            chains
                .verify_client_cert(certificate, signers, now)
                .map(drop)
        })?;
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
        let (trust, parsed) = (&self.trust, ParsedCertificate::try_from(certificate)?);
        trust.check(certificate, signers, now, |signers| {
            let (roots, all) = (&trust.authorities, trust.algorithms.all);
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, signers, now, all)
        })?;
        if self.checks_host {
            verify_server_name(&parsed, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    proof_of_key!();
}
