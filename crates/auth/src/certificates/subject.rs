//! The name in a certificate, written as Java does (RFC 2253), because access control lists contain it.

use der::asn1::{Any, ObjectIdentifier};
use der::oid::db::rfc3280::EMAIL_ADDRESS;
use der::oid::db::rfc4519::{C, CN, DC, L, O, OU, ST, STREET, UID};
use der::oid::db::rfc5280::ID_CE_SUBJECT_ALT_NAME;
use der::{Decode, Encode, Tag, Tagged};
use x509_cert::attr::AttributeTypeAndValue;

use super::x509::{Certificate, all_values, inside, values};

/// The tags of alternative names.
pub(super) const MAIL_ADDRESS: u8 = 0x81;
pub(super) const DNS_NAME: u8 = 0x82;
pub(super) const DIRECTORY_NAME: u8 = 0xa4;
pub(super) const IP_ADDRESS: u8 = 0x87;

/// The keywords of RFC 2253.
const KEYWORDS: [(ObjectIdentifier, &str); 9] = [
    (CN, "CN"),
    (C, "C"),
    (L, "L"),
    (ST, "ST"),
    (O, "O"),
    (OU, "OU"),
    (STREET, "STREET"),
    (DC, "DC"),
    (UID, "UID"),
];

/// The subject of a certificate, such as `CN=alice,O=Example`.
pub fn subject(certificate: &[u8]) -> Option<String> {
    shown_name(Certificate::parse(certificate)?.subject())
}

/// The hosts and other alternative names of a certificate, each with its tag.
pub fn alternative_names(certificate: &[u8]) -> Vec<(u8, &[u8])> {
    let certificate = Certificate::parse(certificate);
    let names = certificate.and_then(|it| inside(it.encoded_extension(ID_CE_SUBJECT_ALT_NAME)?));
    let names = values(names.unwrap_or_default());
    names
        .filter_map(|name| Some((*name.first()?, inside(name)?)))
        .collect()
}

impl Certificate<'_> {
    /// The names of the owner and of the issuer, for people.
    pub fn names(&self) -> [String; 2] {
        [self.subject(), self.issuer()].map(|name| shown_name(name).unwrap_or_default())
    }
}

/// The most specific common name of the subject.
pub(super) fn common_name(certificate: &[u8]) -> Option<String> {
    let parts = parts(Certificate::parse(certificate)?.subject())?;
    text(&parts.iter().rev().flatten().find(|it| it.oid == CN)?.value)
}

/// The attributes `emailAddress` of a name.
pub(super) fn mail_addresses(name: &[u8]) -> Option<Vec<String>> {
    let all = parts(name)?.into_iter().flatten();
    all.filter(|it| it.oid == EMAIL_ADDRESS)
        .map(|it| text(&it.value))
        .collect()
}

/// The parts of a name, in a form in which case, runs of blanks and the type of a string make no difference.
pub(super) fn comparable_parts(name: &[u8]) -> Option<Vec<Vec<String>>> {
    let attribute = |AttributeTypeAndValue { oid, value }: &AttributeTypeAndValue| match text(value)
    {
        Some(text) => format!(
            "{oid}={}",
            Vec::from_iter(text.split_ascii_whitespace())
                .join(" ")
                .to_lowercase()
        ),
        None => format!("{oid}#{}", hex(value.value())),
    };
    let part = |attributes: &Vec<AttributeTypeAndValue>| {
        let mut all: Vec<String> = attributes.iter().map(attribute).collect();
        all.sort();
        all
    };
    Some(parts(name)?.iter().map(part).collect())
}

fn shown_name(name: &[u8]) -> Option<String> {
    let part = |attributes: &Vec<AttributeTypeAndValue>| {
        let shown: Option<Vec<_>> = attributes.iter().map(shown).collect();
        Some(shown?.join("+"))
    };
    let shown: Option<Vec<_>> = parts(name)?.iter().rev().map(part).collect();
    Some(shown?.join(","))
}

/// The attributes of each part of a name, in the order of their bytes. `x509_cert::name::Name` would sort them.
fn parts(name: &[u8]) -> Option<Vec<Vec<AttributeTypeAndValue>>> {
    let part = |part: &[u8]| -> Option<Vec<AttributeTypeAndValue>> {
        let attributes = all_values(inside(part)?)?.into_iter();
        attributes
            .map(|it| AttributeTypeAndValue::from_der(it).ok())
            .collect()
    };
    all_values(name)?.into_iter().map(part).collect()
}

fn shown(AttributeTypeAndValue { oid, value }: &AttributeTypeAndValue) -> Option<String> {
    let known = KEYWORDS.iter().find(|(known, _)| known == oid);
    Some(match (known, text(value)) {
        (Some((_, keyword)), Some(text)) => format!("{keyword}={}", escaped(&text)),
        (Some((_, keyword)), None) => format!("{keyword}=#{}", hex(&value.to_der().ok()?)),
        (None, _) => format!("{oid}=#{}", hex(&value.to_der().ok()?)),
    })
}

fn text(value: &Any) -> Option<String> {
    let bytes = value.value();
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String => {
            std::str::from_utf8(bytes).ok().map(str::to_owned)
        }
        Tag::TeletexString => Some(bytes.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let units = bytes.chunks_exact(2);
            let units: Vec<u16> = units.map(|it| u16::from_be_bytes([it[0], it[1]])).collect();
            String::from_utf16(&units).ok()
        }
        _ => None,
    }
}

pub(super) fn escaped(text: &str) -> String {
    const BLANKS: [char; 2] = [' ', '\r'];
    let start = text.len() - text.trim_start_matches(BLANKS).len();
    let inner = start..text.trim_end_matches(BLANKS).len();
    let mut shown = String::new();
    for (at, letter) in text.char_indices() {
        match letter {
            '\0' => shown.push_str("\\00"),
            _ if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) => {
                shown.extend(['\\', letter])
            }
            _ => shown.push(letter),
        }
    }
    shown
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
