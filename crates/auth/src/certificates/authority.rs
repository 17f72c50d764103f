//! Which certificates may sign others.

use der::asn1::UintRef;
use der::oid::db::rfc5280::{ID_CE_BASIC_CONSTRAINTS, ID_CE_KEY_USAGE};
use der::{Decode, Sequence};

use super::x509::Certificate;

/// A bit of the key usage.
const KEY_CERT_SIGN: usize = 5;

/// The type of `x509_cert` takes no depth above 255, and keytool writes 2147483647.
#[derive(Sequence)]
struct BasicConstraints<'a> {
    is_authority: Option<bool>,
    depth_max: Option<UintRef<'a>>,
}

/// True if a certificate says `CA:TRUE`, and its key usage, if it has one, includes `keyCertSign` (RFC 5280, 4.2.1).
///
/// Version 1 has no extensions. Java then takes every certificate in a truststore for an authority, but here it must be its own
/// issuer: many recipes give clients certificates of that version.
pub fn is_authority(certificate: &[u8]) -> bool {
    let Some(certificate) = Certificate::parse(certificate) else {
        return false;
    };
    if certificate.is_version_1() {
        return certificate.subject() == certificate.issuer();
    }
    let constraints = certificate.encoded_extension(ID_CE_BASIC_CONSTRAINTS);
    let constraints = constraints.and_then(|it| BasicConstraints::from_der(it).ok());
    constraints.is_some_and(|it| it.is_authority == Some(true))
        && certificate.flag(ID_CE_KEY_USAGE, KEY_CERT_SIGN) != Some(false)
}

/// True if these basic constraints allow a depth above 255, which no chain has, and webpki cannot read.
pub(super) fn has_endless_depth(constraints: &[u8]) -> bool {
    let depth = BasicConstraints::from_der(constraints)
        .ok()
        .and_then(|it| it.depth_max);
    depth.is_some_and(|it| it.as_bytes().len() > 1)
}
