//! The certificate of a peer itself, of which Java accepts more than browsers do.

use der::asn1::{AnyRef, ObjectIdentifier, OctetStringRef};
use der::oid::db::rfc5280::{
    ANY_EXTENDED_KEY_USAGE, ID_CE_BASIC_CONSTRAINTS, ID_CE_CERTIFICATE_POLICIES,
    ID_CE_EXT_KEY_USAGE, ID_CE_SUBJECT_ALT_NAME,
};
use der::{Encode, Tag, TagNumber};
use x509_cert::Version;
use x509_cert::ext::pkix::{ExtendedKeyUsage, KeyUsage};

use super::subject::{alternative_names, common_name};
use super::x509::{Certificate, Extension, inside, values};

/// The tags of alternative names.
const DNS_NAME: u8 = 0x82;
const IP_ADDRESS: u8 = 0x87;

const SUBJECT_ALT_NAME: &ObjectIdentifier = &ID_CE_SUBJECT_ALT_NAME;

/// A certificate with the meaning that it has for Java, in a form that a verifier for browsers takes.
pub struct Restated<'a> {
    /// It has the signature of the original.
    pub certificate: Vec<u8>,
    /// The part of it that the signature seems to cover.
    pub stated: Vec<u8>,
    /// The part of the original that the signature does cover.
    pub signed: &'a [u8],
}

/// Writes a certificate again: as version 3, and without the extensions that Java passes over in that of a peer.
///
/// `host` is a name that the certificate is taken for, perhaps by its common name. It becomes an alternative name, so the name
/// constraints of authorities apply to it.
pub fn restate<'a>(original: &'a [u8], host: Option<&str>) -> Option<Restated<'a>> {
    let certificate = Certificate::parse(original)?;
    let usage = certificate.extension::<KeyUsage>();
    let may_shake_hands = usage.is_none_or(|it| it.is_ok_and(|it| it.digital_signature()));
    let purposes = certificate
        .extension::<ExtendedKeyUsage>()
        .and_then(Result::ok);
    let has_any_purpose = purposes.is_some_and(|it| it.0.contains(&ANY_EXTENDED_KEY_USAGE));
    let names = match host {
        Some(host) => Some(with_host(&certificate, host).ok()?),
        None => None,
    };

    let mut restated = certificate.clone();
    let mut extensions = restated.signed.extensions.take().unwrap_or_default();
    extensions.retain(|it| {
        !(it.is(ID_CE_CERTIFICATE_POLICIES)
            || it.is(ID_CE_BASIC_CONSTRAINTS) && may_shake_hands
            || it.is(ID_CE_EXT_KEY_USAGE) && has_any_purpose
            || it.is(ID_CE_SUBJECT_ALT_NAME) && names.is_some())
    });
    if let Some(names) = &names {
        extensions.push(Extension {
            id: SUBJECT_ALT_NAME.into(),
            is_critical: None,
            value: OctetStringRef::new(names).ok()?,
        });
    }
    restated.signed.version = Some(Version::V3);
    (restated.signed.issuer_id, restated.signed.subject_id) = (None, None);
    restated.signed.extensions = (!extensions.is_empty()).then_some(extensions);
    Some(Restated {
        certificate: restated.to_der().ok()?,
        stated: restated.signed.to_der().ok()?,
        signed: values(inside(original)?).next()?,
    })
}

/// The encoded alternative names of a certificate, and one more.
fn with_host(certificate: &Certificate<'_>, host: &str) -> der::Result<Vec<u8>> {
    let tag = Tag::ContextSpecific {
        constructed: false,
        number: TagNumber(2),
    };
    let old = certificate.encoded_extension(ID_CE_SUBJECT_ALT_NAME);
    let new = AnyRef::new(tag, host.as_bytes())?.to_der()?;
    let all = [old.and_then(inside).unwrap_or_default(), &new].concat();
    AnyRef::new(Tag::Sequence, &all)?.to_der()
}

/// The patterns of the hosts that a certificate is for. As in Java, the common name counts if no alternative name is a host.
pub fn hosts(certificate: &[u8]) -> Vec<String> {
    let names = named(certificate, DNS_NAME);
    if names.is_empty() {
        return common_name(certificate).into_iter().collect();
    }
    let text = |name: &&[u8]| String::from_utf8_lossy(name).into_owned();
    names.iter().map(text).collect()
}

/// The IP addresses that a certificate is for, with 4 or 16 bytes. Its common name never counts as one.
pub fn addresses(certificate: &[u8]) -> Vec<&[u8]> {
    named(certificate, IP_ADDRESS)
}

/// True if a certificate is for a host with this name.
pub fn names_host(certificate: &[u8], host: &str) -> bool {
    hosts(certificate).iter().any(|pattern| fits(pattern, host))
}

/// A star stands for any part of the first label, as in `kafka-*.example.org`, if another label follows.
pub(super) fn fits(pattern: &str, host: &str) -> bool {
    let [pattern, host] =
        [pattern, host].map(|it| it.strip_suffix('.').unwrap_or(it).to_ascii_lowercase());
    let (Some((first, domain)), Some((label, rest))) =
        (pattern.split_once('.'), host.split_once('.'))
    else {
        return pattern == host;
    };
    let has_label = match first.split_once('*') {
        Some((start, end)) => label
            .strip_prefix(start)
            .is_some_and(|it| it.ends_with(end)),
        None => first == label,
    };
    has_label && domain == rest
}

fn named(certificate: &[u8], tag: u8) -> Vec<&[u8]> {
    let names = alternative_names(certificate).into_iter();
    names.filter(|it| it.0 == tag).map(|it| it.1).collect()
}
