//! The errors of `ringlog generate cluster` and `ringlog generate certificate`.

use std::io;
use std::path::{Path, PathBuf};

use ringlog_auth::certificates::KeystoreError;
use ringlog_security::tls::TlsConfigError;
use thiserror::Error;

use super::hosts::HostError;
use super::{CA_CERTIFICATE, DEFAULT_DIRECTORY};

/// The reasons why the files are not written.
#[derive(Debug, Error)]
pub enum ClusterError {
    #[error(transparent)]
    Hosts(#[from] HostError),
    #[error("--admin-user may contain only ASCII letters, digits and ._-@")]
    InvalidAdminUser,
    #[error("--config-dir must be a path without : and }}")]
    InvalidConfigDir,
    #[error("--data-dir must not be empty")]
    EmptyDataDir,
    #[error(
        "--controllers is {count}, but it must be an odd number of at most {nodes}, the number of nodes"
    )]
    ControllerCount { count: usize, nodes: usize },
    #[error("cannot read {}: {why}", path.display())]
    Unreadable { path: PathBuf, why: io::Error },
    #[error("cannot use {}: {why}", path.display())]
    Unusable { path: PathBuf, why: InputError },
    #[error("cannot issue a certificate: {0}")]
    Issue(#[from] rcgen::Error),
    #[error("{} is not empty: name a new directory with --to. To renew certificates, run ringlog generate certificate", .0.display())]
    NotEmpty(PathBuf),
    #[error(
        "{} has a newer CA for the same host than {DEFAULT_DIRECTORY}: name the directory of the CA that the nodes trust with --to",
        .0.display()
    )]
    NewerCa(PathBuf),
    #[error("cannot write {}: {why}", path.display())]
    Unwritable { path: PathBuf, why: io::Error },
    #[error("cannot print the result: {0}")]
    Print(#[from] io::Error),
}

/// The reasons why an existing certificate, key or directory cannot be used. Each message follows its path.
#[derive(Debug, Error)]
pub enum InputError {
    #[error("it needs the files {host}.crt and {host}.key")]
    MissingFiles { host: String },
    #[error(transparent)]
    InvalidPem(KeystoreError),
    #[error("it contains no certificate")]
    NoCertificate,
    #[error("the key is encrypted, but no node stores a password: decrypt it with `openssl pkey`")]
    EncryptedKey,
    #[error(transparent)]
    InvalidIdentity(TlsConfigError),
    #[error("a client of {host} would reject it: {why}")]
    RejectedAsServer { host: String, why: io::Error },
    #[error(
        "the nodes also use it as a client certificate, and would reject it: {0}. \
         To use it only for clients, see docs/reference/generated-cluster.md"
    )]
    RejectedAsClient(io::Error),
    #[error(
        "super.users must name its subject, which is empty or contains a semicolon: issue it with a common name"
    )]
    InvalidSubject,
    #[error(
        "ringlog generate cluster has not created this CA: issue the certificates with the CA's own tools"
    )]
    ForeignCa,
    #[error("its CA certificate in {} has expired, so clients would reject it: use the CA's current certificate", path.display())]
    ExpiredCa { path: PathBuf },
    #[error(transparent)]
    InvalidCaKey(rcgen::Error),
    #[error("it is not the key of {CA_CERTIFICATE}")]
    WrongCaKey,
    #[error(
        "the CA expires in {days_left} days, before the new certificates would: lower --days, or replace the CA"
    )]
    CaExpires { days_left: i64 },
}

impl InputError {
    pub(super) fn at(self, path: &Path) -> ClusterError {
        ClusterError::Unusable {
            path: path.to_owned(),
            why: self,
        }
    }
}
