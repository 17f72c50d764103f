//! Says why the certificate of a peer is refused, and what to do.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use rustls::{CertificateError, Error, OtherError};

use super::error::KINDS_OF_KEYS;
use crate::certificates::leaf::{addresses, hosts};
use crate::certificates::x509::Certificate;
use crate::io::tls::faults::words;
use crate::limits::DENIED_NAME_CHARS_MAX;

/// How the encoded algorithm RSASSA-PSS begins. Its parameters follow.
const PSS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0a";

pub(super) enum Cause<'a> {
    /// No path leads to an authority in the truststore with this name.
    Unknown {
        truststore: &'a str,
    },
    /// No path leads to an authority of the host, and the settings name no truststore.
    NoTruststore,
    /// The certificate with this subject has signed, but is no authority.
    NoAuthority {
        signer: String,
    },
    Chain(webpki::Error),
    /// It lacks this flag.
    Usage(&'static str),
    Host(&'a str),
    /// The signature of the handshake is wrong.
    Proof,
}

/// The error for rustls. As from Java, the peer gets the alert `certificate_unknown`.
pub(super) fn refusal(der: &[u8], cause: Cause<'_>) -> Error {
    let text = match Certificate::parse(der) {
        Some(certificate) => {
            let subject = short(&certificate.names()[0]);
            format!(
                "the certificate of {subject} was rejected: {}",
                reason(der, &certificate, cause)
            )
        }
        None => "the peer's certificate is malformed: reissue it".to_owned(),
    };
    CertificateError::Other(OtherError(Arc::new(io::Error::other(text)))).into()
}

fn reason(der: &[u8], certificate: &Certificate<'_>, cause: Cause<'_>) -> String {
    match cause {
        Cause::Unknown { truststore } if certificate.subject() == certificate.issuer() => {
            format!("it is self-signed, and not in the truststore: add it to {truststore}")
        }
        Cause::Unknown { truststore } => format!(
            "its issuer is unknown: add the CA {} to {truststore}, or add the missing part of the certificate chain to the \
             peer's keystore",
            short(&certificate.names()[1])
        ),
        Cause::NoTruststore => format!(
            "its issuer is unknown, and no truststore is set: set ssl.truststore.location to a file with the certificate of {}",
            short(&certificate.names()[1])
        ),
        Cause::NoAuthority { signer } => format!(
            "it is signed by {}, which is not a CA: reissue the signing certificate with basicConstraints=CA:TRUE and \
             keyUsage=keyCertSign",
            short(&signer)
        ),
        Cause::Usage(flag) => {
            format!("its key usage does not allow this use: reissue it with {flag}")
        }
        Cause::Host(host) => {
            let addresses = addresses(der).into_iter().filter_map(address);
            let names: Vec<String> = hosts(der).into_iter().chain(addresses).collect();
            let names = if names.is_empty() {
                "no host".to_owned()
            } else {
                short(&names.join(", "))
            };
            format!(
                "it names {names}, but has no subjectAltName {host}: reissue it with that name, or connect to a host that \
                 the certificate lists"
            )
        }
        Cause::Proof => format!(
            "the peer did not prove that it holds the private key, which is {}: the key must be {KINDS_OF_KEYS}",
            certificate.key_kind()
        ),
        Cause::Chain(why) => of_chain(certificate, why),
    }
}

fn of_chain(certificate: &Certificate<'_>, why: webpki::Error) -> String {
    use webpki::Error::*;
    match why {
        CertExpired { .. } | CertNotValidYet { .. } | InvalidCertValidity => {
            let [first, last] = certificate.dates().unwrap_or_default();
            format!(
                "it or a CA certificate in its chain has expired, or is not valid yet; the certificate itself is valid \
                 from {first} to {last}: renew the expired certificate, or correct the system clock"
            )
        }
        RequiredEkuNotFoundContext(_) | EmptyEkuExtension => {
            "its extended key usage does not allow this purpose: reissue it with extendedKeyUsage=serverAuth,clientAuth".to_owned()
        }
        InvalidSignatureForPublicKey => {
            "a signature in its certificate chain is invalid: check that the truststore has the CA's current certificate, \
             and that RSA keys have at least 2048 bits"
                .to_owned()
        }
        UnsupportedSignatureAlgorithmContext(it) if it.signature_algorithm_id.starts_with(PSS) => {
            "a signature in its certificate chain uses RSA-PSS parameters that Ringlog does not support: sign with SHA-256 \
             and -sigopt rsa_pss_saltlen:32, or without PSS"
                .to_owned()
        }
        UnsupportedSignatureAlgorithmContext(_) | UnsupportedSignatureAlgorithmForPublicKeyContext(_) => format!(
            "a signature in its certificate chain uses an algorithm that Ringlog does not support, such as SHA-1: sign \
             with SHA-256 or SHA-384, and use a key that is {KINDS_OF_KEYS}"
        ),
        NameConstraintViolation => {
            "a CA's name constraints do not permit a name in this certificate or in an intermediate certificate, or they \
             apply to a name type that Ringlog cannot check, such as URIs: reissue the affected certificate with a \
             different subject or different subject alternative names"
                .to_owned()
        }
        other => format!("its certificate chain failed validation with the error \"{}\": reissue it", words(&other)),
    }
}

fn address(bytes: &[u8]) -> Option<String> {
    let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let address = short.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    Some(address.ok()?.to_string())
}

/// The peer chooses these names.
fn short(name: &str) -> String {
    name.chars().take(DENIED_NAME_CHARS_MAX).collect()
}
