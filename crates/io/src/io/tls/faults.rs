//! The errors of rustls in words. Its own texts often have only the name of a variant.

use std::{fmt, io};

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

/// An error of a session, which shows its cause and the cure.
#[derive(Debug)]
pub struct Fault(pub Error);

impl std::error::Error for Fault {}

impl From<Fault> for io::Error {
    fn from(fault: Fault) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, fault)
    }
}

/// The same error, in words if it is one of rustls.
pub fn explained(error: io::Error) -> io::Error {
    match error.downcast::<Error>() {
        Ok(error) => Fault(error).into(),
        // For a connection that ends without TLS's own notice, rustls refers to its manual.
        Err(other) if other.kind() == io::ErrorKind::UnexpectedEof => {
            io::Error::new(other.kind(), "the peer closed the connection")
        }
        Err(other) => other,
    }
}

const NO_VERSION: &str =
    "the client and the server have no TLS version in common: allow TLSv1.2 or TLSv1.3 on both";
const NO_SUITE: &str = "the client and the server have no cipher suite in common that works with the server's key: allow a cipher suite with ECDHE and GCM, or a TLSv1.3 cipher suite";

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use PeerIncompatible::*;
        match &self.0 {
            // The verifier has said it.
            Error::InvalidCertificate(CertificateError::Other(why)) => write!(f, "{}", why.0),
            Error::InvalidCertificate(why) => write!(f, "the peer's certificate was rejected: {}", words(why)),
            Error::NoCertificatesPresented => f.write_str(
                "the peer sent no certificates: configure the peer with a keystore whose certificate the truststore accepts",
            ),
            Error::AlertReceived(alert) => {
                write!(f, "the peer closed the TLS connection with the alert \"{}\"", words(alert))?;
                advice(*alert).map_or(Ok(()), |advice| write!(f, ": {advice}"))
            }
            Error::PeerIncompatible(
                ServerDoesNotSupportTls12Or13
                | ServerTlsVersionIsDisabledByOurConfig
                | SupportedVersionsExtensionRequired
                | Tls12NotOffered
                | Tls12NotOfferedOrEnabled
                // Only versions before 1.2 lack it.
                | SignatureAlgorithmsExtensionRequired,
            ) => f.write_str(NO_VERSION),
            Error::PeerIncompatible(NoCipherSuitesInCommon) => f.write_str(NO_SUITE),
            Error::PeerIncompatible(why) => write!(f, "the peer's TLS configuration is incompatible: {}", words(why)),
            Error::PeerMisbehaved(why) => write!(f, "the peer violated the TLS protocol: {}", words(why)),
            Error::InvalidMessage(InvalidMessage::InvalidContentType) => f.write_str("the peer does not speak TLS"),
            Error::InvalidMessage(why) => write!(f, "the peer sent a malformed TLS message: {}", words(why)),
            Error::General(why) => f.write_str(why),
            other => write!(f, "the TLS session failed: {}", words(other)),
        }
    }
}

fn advice(alert: AlertDescription) -> Option<&'static str> {
    use AlertDescription::*;
    Some(match alert {
        CertificateRequired => {
            "the peer requires a client certificate: configure a keystore that contains one"
        }
        CertificateExpired => "renew the local certificate, or correct the clocks of both hosts",
        BadCertificate | CertificateUnknown | UnknownCA | UnsupportedCertificate => {
            "the peer rejected the local certificate, or did not receive one: check that the peer's truststore contains \
             the issuing CA, and that the server's certificate matches its host name"
        }
        ProtocolVersion => NO_VERSION,
        HandshakeFailure | InsufficientSecurity => {
            "compare the TLS versions and cipher suites of both sides, and see the peer's log"
        }
        _ => return None,
    })
}

/// The name of a variant without its fields, as in `unknown ca` for `UnknownCA`.
pub fn words(variant: &dyn fmt::Debug) -> String {
    let (name, mut words) = (format!("{variant:?}"), String::new());
    let mut was_upper = true;
    for letter in name.chars().take_while(char::is_ascii_alphanumeric) {
        if letter.is_ascii_uppercase() && !was_upper {
            words.push(' ');
        }
        was_upper = letter.is_ascii_uppercase();
        words.push(letter.to_ascii_lowercase());
    }
    words.trim_end_matches(" context").to_owned()
}

#[test]
fn errors_have_no_names_of_variants() {
    for (error, expected) in [
        (
            Error::AlertReceived(AlertDescription::UnknownCA),
            "\"unknown ca\": the peer rejected",
        ),
        (
            Error::AlertReceived(AlertDescription::Unknown(200)),
            "alert \"",
        ),
        (
            InvalidMessage::MissingData("Random").into(),
            "message: missing data",
        ),
        (
            PeerIncompatible::NoKxGroupsInCommon.into(),
            "no kx groups in common",
        ),
        (PeerIncompatible::Tls12NotOffered.into(), "allow TLSv1.2"),
        (Error::DecryptError, "failed: decrypt error"),
    ] {
        let said = explained(io::Error::other(error)).to_string();
        assert!(said.contains(expected) && !said.contains('('), "{said}");
    }
}

#[test]
fn an_abrupt_end_keeps_its_kind() {
    let raw = io::Error::new(io::ErrorKind::UnexpectedEof, "see https://docs.rs/rustls");
    let error = explained(raw);
    assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    assert_eq!(error.to_string(), "the peer closed the connection");
}
