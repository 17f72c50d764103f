//! The cluster's own certificate authority (CA).

use std::path::Path;
use std::time::SystemTime;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PublicKeyData,
};
use ringlog_auth::certificates::{self, x509::Certificate};
use time::{Duration, OffsetDateTime};

use super::error::InputError;
use super::supplied::read_pem;
use super::{CA_CERTIFICATE, CA_KEY, ClusterError, Identity};
use crate::base::TimestampMs;
use crate::io::random;

/// Replacing the CA involves every client, so it lasts ten years.
pub(super) const CA_DAYS: u32 = 3653;

/// A random number follows, so that a truststore can tell the CAs of several clusters apart.
const CA_NAME_PREFIX: &str = "Ringlog CA ";

/// All nodes have the same subject, so adding a node does not change `super.users` on the others.
const NODE_NAME: &str = "ringlog-node";

/// Certificates are backdated, because a host's clock may be behind.
const CLOCK_SKEW: Duration = Duration::DAY;

pub(super) struct Authority {
    /// In PEM.
    pub certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub(super) fn create(now: TimestampMs) -> Result<Authority, rcgen::Error> {
        let number = u32::from_be_bytes(random::bytes());
        let mut params = ca_params(&format!("{CA_NAME_PREFIX}{number:08x}"));
        set_validity(&mut params, CA_DAYS, now);
        let key = KeyPair::generate()?;
        Ok(Authority {
            certificate: params.self_signed(&key)?.pem(),
            issuer: Issuer::new(params, key),
        })
    }

    /// Opens the CA that [`create`](Self::create) has made. It must outlast certificates that are valid for `days`.
    pub(super) fn open(
        directory: &Path,
        days: u32,
        now: TimestampMs,
    ) -> Result<Authority, ClusterError> {
        let [certificate_path, key_path] = [CA_CERTIFICATE, CA_KEY].map(|it| directory.join(it));
        let certificate = read_pem(&certificate_path)?;
        let all = certificates::read_trusted(certificate.as_bytes(), "");
        let all = all.map_err(|why| InputError::InvalidPem(why).at(&certificate_path))?;
        let own = all.iter().filter_map(|it| Certificate::parse(it));
        let own = Vec::from_iter(own.filter_map(|it| Some((ca_name(&it)?, it))));
        if own.is_empty() {
            return Err(InputError::ForeignCa.at(&certificate_path));
        }
        let key = KeyPair::from_pem(&read_pem(&key_path)?);
        let key = key.map_err(|why| InputError::InvalidCaKey(why).at(&key_path))?;
        let public_key = key.subject_public_key_info();
        let Some((name, parsed)) = own.iter().find(|it| it.1.key_info() == public_key) else {
            return Err(InputError::WrongCaKey.at(&key_path));
        };
        let end = parsed.not_after().unwrap_or_default().cast_signed();
        let days_left = Duration::seconds(end - now.0 / 1000).whole_days().max(0);
        if days_left < days.into() {
            return Err(InputError::CaExpires { days_left }.at(&certificate_path));
        }
        let issuer = Issuer::new(ca_params(name), key);
        Ok(Authority {
            certificate,
            issuer,
        })
    }

    /// The private key in PEM.
    pub(super) fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Issues a certificate with a new key. A node uses it both as a TLS server and as a TLS client.
    pub(super) fn issue(
        &self,
        host: &str,
        days: u32,
        now: TimestampMs,
    ) -> Result<Identity, rcgen::Error> {
        let mut params = CertificateParams::new([host.to_owned()])?;
        params.distinguished_name = common_name(NODE_NAME);
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        // Python's strict verification requires this extension.
        params.use_authority_key_identifier_extension = true;
        set_validity(&mut params, days, now);
        let key = KeyPair::generate()?;
        Ok(Identity {
            chain: params.signed_by(&key, &self.issuer)?.pem(),
            key: key.serialize_pem(),
            subject: format!("CN={NODE_NAME}"),
        })
    }
}

/// The CA whose key is in a directory.
pub(super) struct CaFiles {
    public_key: Vec<u8>,
    /// All CAs have the same lifetime, so their ends show their order. The time of the key's file decides within one second.
    order: (u64, SystemTime),
}

impl CaFiles {
    pub(super) fn read(directory: &Path) -> Option<CaFiles> {
        let key_path = directory.join(CA_KEY);
        let public_key = KeyPair::from_pem(&read_pem(&key_path).ok()?)
            .ok()?
            .subject_public_key_info();
        let pem = read_pem(&directory.join(CA_CERTIFICATE)).ok()?;
        let all = certificates::read_trusted(pem.as_bytes(), "").ok()?;
        let mut parsed = all.iter().filter_map(|it| Certificate::parse(it));
        let end = parsed.find(|it| it.key_info() == public_key)?.not_after()?;
        let order = (end, key_path.metadata().ok()?.modified().ok()?);
        Some(CaFiles { public_key, order })
    }

    pub(super) fn is_newer_than(&self, other: &CaFiles) -> bool {
        self.public_key != other.public_key && self.order > other.order
    }
}

fn ca_params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// The common name of a CA that [`Authority::create`] has made.
fn ca_name(certificate: &Certificate<'_>) -> Option<String> {
    let [subject, _] = certificate.names();
    let name = subject.strip_prefix("CN=")?;
    name.starts_with(CA_NAME_PREFIX).then(|| name.to_owned())
}

fn common_name(name: &str) -> DistinguishedName {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    subject
}

fn set_validity(params: &mut CertificateParams, days: u32, now: TimestampMs) {
    let now = OffsetDateTime::UNIX_EPOCH + Duration::seconds(now.0 / 1000);
    params.not_before = now - CLOCK_SKEW;
    params.not_after = now + Duration::days(days.into());
}
