//! The errors of keystores and truststores.

use der::asn1::ObjectIdentifier;
use thiserror::Error;

use crate::base::text::NotText;
use crate::limits::{KEYSTORE_BYTES_MAX, KEYSTORE_ITERATIONS_MAX, KEYSTORE_KEYS_MAX};

const USE_DEFAULTS: &str = "write it again with the defaults of keytool or openssl";

/// The reasons why a keystore or a truststore cannot be read. Each message follows the name of the file.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum KeystoreError {
    #[error("it is empty: check the step that writes or mounts it")]
    Empty,
    #[error("it has more than {} MiB: name a file with only keys and certificates", KEYSTORE_BYTES_MAX >> 20)]
    TooLarge,
    #[error("it has more than {KEYSTORE_KEYS_MAX} private keys: remove those that are not in use")]
    TooManyKeys,
    #[error("it is a single certificate in DER: convert it to PEM with openssl x509 -inform DER")]
    DerCertificate,
    #[error("it has neither a certificate nor a private key: use PEM, PKCS12, JKS or JCEKS")]
    UnknownFormat,
    #[error(transparent)]
    NotText(NotText),

    #[error("it is no complete JKS or JCEKS store: copy it again, as a binary file")]
    MalformedJks,
    #[error("it is no complete PKCS12 store: copy it again, as a binary file")]
    MalformedPkcs12,
    #[error("a section of PEM lacks its line -----END: copy it again, with all its lines")]
    UnterminatedSection,
    #[error("the section {label} is not base 64: copy it again, with all its lines")]
    NotBase64 { label: String },
    #[error("Ringlog cannot use its {label}: make a key of RSA or EC with openssl")]
    UnsupportedKey { label: String },

    #[error("it needs a password: set {setting}")]
    MissingPassword { setting: &'static str },
    #[error("the password is wrong, or the file is damaged: check {setting}")]
    WrongPassword { setting: &'static str },
    #[error("the private key is encrypted: set ssl.key.password")]
    MissingKeyPassword,
    #[error("the password of the private key is wrong: check ssl.key.password")]
    WrongKeyPassword,
    #[error("a certificate protects it: write it again with a password")]
    ProtectedByCertificate,

    #[error("its encryption is malformed: write it again")]
    MalformedEncryption,
    #[error("its line DEK-Info is malformed: copy it again")]
    MalformedDekInfo,
    #[error("its number of iterations is below 1: write it again")]
    NoIterations,
    #[error(
        "its passwords need more than {KEYSTORE_ITERATIONS_MAX} iterations in all: write it again with fewer"
    )]
    TooManyIterations,
    #[error("it is encrypted with a cipher that Ringlog lacks: {USE_DEFAULTS}")]
    UnsupportedCipher,
    #[error("it is encrypted with the algorithm {id} that Ringlog lacks: {USE_DEFAULTS}")]
    UnsupportedAlgorithm { id: ObjectIdentifier },
    #[error("it is encrypted with the hash {id} that Ringlog lacks: {USE_DEFAULTS}")]
    UnsupportedHash { id: ObjectIdentifier },
    #[error("its checksum has the algorithm {id}, which Ringlog lacks: {USE_DEFAULTS}")]
    UnsupportedChecksum { id: ObjectIdentifier },
}
