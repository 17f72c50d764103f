//! The certificate of a peer itself, of which Java accepts more than browsers do.

use der::asn1::ObjectIdentifier;
use der::oid::db::rfc5280::ID_CE_KEY_USAGE;

use super::subject::{DNS_NAME, IP_ADDRESS, alternative_names, common_name};
use super::x509::Certificate;

/// The extension `nsCertType`.
const NETSCAPE_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");

/// The side of a peer in a handshake.
#[derive(Clone, Copy)]
pub enum Role {
    Client,
    Server,
}

/// What a certificate lacks for this role, as OpenSSL names it. One without such an extension lacks nothing.
pub fn missing_usage(certificate: &[u8], role: Role) -> Option<&'static str> {
    let certificate = Certificate::parse(certificate)?;
    let of_role = match role {
        Role::Client => (NETSCAPE_TYPE, 0, "nsCertType=client"),
        Role::Server => (NETSCAPE_TYPE, 1, "nsCertType=server"),
    };
    let needed = [(ID_CE_KEY_USAGE, 0, "keyUsage=digitalSignature"), of_role];
    let mut needed = needed.into_iter();
    let missing = needed.find(|(id, bit, _)| certificate.flag(*id, *bit) == Some(false));
    missing.map(|(.., name)| name)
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
