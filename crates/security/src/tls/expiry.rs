//! The times at which a node's certificates expire.

use super::error::TlsConfigError;
use super::identities::Identities;
use super::stores::Stores;
use crate::certificates::x509::Certificate;
use crate::io::clock;
use crate::metadata::config::Keystore;

/// Times in seconds since the Unix epoch. A time is `None` if the stores do not tell it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Expiry {
    /// The earliest expiry among the certificates of the node's keys.
    pub certificate: Option<u64>,
    /// The earliest expiry among the CAs that have issued these certificates, directly or indirectly.
    pub issuer: Option<u64>,
}

impl Expiry {
    pub fn has_certificate_expired(self) -> bool {
        self.certificate.is_some_and(|it| it < now_seconds())
    }

    pub fn has_issuer_expired(self) -> bool {
        self.issuer.is_some_and(|it| it < now_seconds())
    }
}

pub(super) fn now_seconds() -> u64 {
    u64::try_from(clock::now().wall.0 / 1000).unwrap_or_default()
}

/// Reads both stores. Only the CAs in the node's own chains count, because truststores often keep expired CAs that nothing uses.
pub fn expiry(
    keystore: &Keystore,
    truststore: Option<&Keystore>,
) -> Result<Expiry, TlsConfigError> {
    read(&Stores::default(), keystore, truststore)
}

pub(super) fn read(
    stores: &Stores,
    keystore: &Keystore,
    truststore: Option<&Keystore>,
) -> Result<Expiry, TlsConfigError> {
    let identities = Identities::read(stores, keystore)?;
    // Not every listener uses its truststore, so a broken one is not an error here.
    let trusted = truststore.and_then(|it| stores.trusted(it).ok());
    let trusted = trusted.map(|it| it.entries).unwrap_or_default();
    let (mut certificates, mut issuers) = (Vec::new(), Vec::new());
    for identity in &identities.0 {
        let chain = identity.cert.iter().map(|it| &it[..]);
        let all = chain.chain(trusted.iter().map(Vec::as_slice));
        let mut all = all.filter_map(Certificate::parse);
        let Some(own) = all.next() else { continue };
        certificates.extend(own.not_after());
        issuers.extend(issuer_expiry(own, all.collect()));
    }
    Ok(Expiry {
        certificate: certificates.into_iter().min(),
        issuer: issuers.into_iter().min(),
    })
}

/// Follows the issuer names up to the root. If a CA has been renewed, its newest certificate counts.
fn issuer_expiry<'a>(mut child: Certificate<'a>, mut others: Vec<Certificate<'a>>) -> Option<u64> {
    let mut times = Vec::new();
    while child.issuer() != child.subject() {
        let issuers = others.extract_if(.., |it| it.subject() == child.issuer());
        let Some(newest) = issuers.max_by_key(Certificate::not_after) else {
            break;
        };
        times.extend(newest.not_after());
        child = newest;
    }
    times.into_iter().min()
}
