//! Which certificates may sign others.

use super::der::{BITS, CONTEXT, Der, SEQUENCE};
use super::subject::{extension, issuer_bytes, subject_bytes};

const BOOLEAN: u8 = 0x01;

/// 2.5.29.19
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 19];
/// 2.5.29.15
const KEY_USAGE: &[u8] = &[0x55, 0x1d, 15];
/// Bit 5 of the key usage.
const KEY_CERT_SIGN: u8 = 0x80 >> 5;

/// True if a certificate says `CA:TRUE`, and its key usage, if it has one, includes `keyCertSign` (RFC 5280, 4.2.1).
///
/// Version 1 has no extensions. Java then takes every certificate for an authority, but here it must be its own issuer: many
/// recipes give clients certificates of that version.
pub fn is_authority(certificate: &[u8]) -> bool {
    if is_version_1(certificate) {
        let subject = subject_bytes(certificate);
        return subject.is_some() && subject == issuer_bytes(certificate);
    }
    let constraints = extension(certificate, BASIC_CONSTRAINTS);
    let flag = constraints.and_then(|mut it| it.inside(SEQUENCE)?.field(BOOLEAN));
    let allows_signing = |mut usage: Der<'_>| {
        // The first byte counts the unused bits.
        matches!(usage.field(BITS), Some([_, bits, ..]) if bits & KEY_CERT_SIGN != 0)
    };
    matches!(flag, Some([1..=u8::MAX]))
        && extension(certificate, KEY_USAGE).is_none_or(allows_signing)
}

/// Only later versions have a field with their number.
fn is_version_1(certificate: &[u8]) -> bool {
    let fields = Der(certificate)
        .inside(SEQUENCE)
        .and_then(|mut it| it.inside(SEQUENCE));
    fields.is_some_and(|mut fields| fields.field(CONTEXT).is_none())
}
