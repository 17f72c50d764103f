//! The errors of keystores and truststores.

use der::asn1::ObjectIdentifier;
use thiserror::Error;

use crate::base::text::NotText;
use crate::limits::{KEYSTORE_BYTES_MAX, KEYSTORE_ITERATIONS_MAX, KEYSTORE_KEYS_MAX};

const USE_DEFAULTS: &str = "export it again with the default settings of keytool or openssl";

/// The reasons why a keystore or a truststore cannot be read. Each message follows the name of the file.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum KeystoreError {
    #[error("it is empty: check the step that writes or mounts it")]
    Empty,
    #[error("it is larger than {} MiB: specify a file that contains only keys and certificates", KEYSTORE_BYTES_MAX >> 20)]
    TooLarge,
    #[error("it has more than {KEYSTORE_KEYS_MAX} private keys: remove those that are not in use")]
    TooManyKeys,
    #[error("it is a single certificate in DER: convert it to PEM with openssl x509 -inform DER")]
    DerCertificate,
    #[error("it has neither a certificate nor a private key: use PEM, PKCS12, JKS or JCEKS")]
    UnknownFormat,
    #[error(transparent)]
    NotText(NotText),

    #[error("it is not a complete JKS or JCEKS store: copy it again, as a binary file")]
    MalformedJks,
    #[error("it is not a complete PKCS12 store: copy it again, as a binary file")]
    MalformedPkcs12,
    #[error("a PEM block has no -----END line: copy it again, with all its lines")]
    UnterminatedSection,
    #[error("the PEM block {label} is not valid Base64: copy it again, with all its lines")]
    NotBase64 { label: String },
    #[error(
        "Ringlog does not support the key type {label}: generate an RSA or EC key with openssl"
    )]
    UnsupportedKey { label: String },

    #[error("it needs a password: set {setting}")]
    MissingPassword { setting: &'static str },
    #[error("the password is wrong, or the file is damaged: check {setting}")]
    WrongPassword { setting: &'static str },
    #[error("the private key is encrypted: set ssl.key.password")]
    MissingKeyPassword,
    #[error("the password of the private key is wrong: check ssl.key.password")]
    WrongKeyPassword,
    #[error(
        "it is protected with a certificate instead of a password: export it again with a password"
    )]
    ProtectedByCertificate,

    #[error("its encryption data is malformed: export it again")]
    MalformedEncryption,
    #[error("its DEK-Info header is malformed: copy it again")]
    MalformedDekInfo,
    #[error("its iteration count is less than 1: export it again")]
    NoIterations,
    #[error(
        "its password-based key derivation needs more than {KEYSTORE_ITERATIONS_MAX} iterations in total: export it again \
         with a lower iteration count"
    )]
    TooManyIterations,
    #[error("it is encrypted with a cipher that Ringlog does not support: {USE_DEFAULTS}")]
    UnsupportedCipher,
    #[error(
        "it is encrypted with the algorithm {id}, which Ringlog does not support: {USE_DEFAULTS}"
    )]
    UnsupportedAlgorithm { id: ObjectIdentifier },
    #[error("its encryption uses the hash {id}, which Ringlog does not support: {USE_DEFAULTS}")]
    UnsupportedHash { id: ObjectIdentifier },
    #[error(
        "its checksum (MAC) uses the algorithm {id}, which Ringlog does not support: {USE_DEFAULTS}"
    )]
    UnsupportedChecksum { id: ObjectIdentifier },
}
