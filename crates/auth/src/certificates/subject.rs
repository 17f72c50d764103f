//! The name in a certificate, written as Java does (RFC 2253), because access control lists contain it.

use super::der::{BITS, CONTEXT, Der, INTEGER, OCTETS, OID, SEQUENCE};

/// The keywords of RFC 2253, by the last bytes of their object identifiers.
const KEYWORDS: [(&[u8], &str); 9] = [
    (&[0x55, 4, 3], "CN"),
    (&[0x55, 4, 6], "C"),
    (&[0x55, 4, 7], "L"),
    (&[0x55, 4, 8], "ST"),
    (&[0x55, 4, 10], "O"),
    (&[0x55, 4, 11], "OU"),
    (&[0x55, 4, 9], "STREET"),
    (
        &[0x09, 0x92, 0x26, 0x89, 0x93, 0xf2, 0x2c, 0x64, 1, 25],
        "DC",
    ),
    (
        &[0x09, 0x92, 0x26, 0x89, 0x93, 0xf2, 0x2c, 0x64, 1, 1],
        "UID",
    ),
];

const UTF8: u8 = 0x0c;
const PRINTABLE: u8 = 0x13;
const TELETEX: u8 = 0x14;
const IA5: u8 = 0x16;
const UTF16: u8 = 0x1e;

/// The subject of a certificate, such as `CN=alice,O=Example`.
pub fn subject(certificate: &[u8]) -> Option<String> {
    let names = Der(subject_bytes(certificate)?);
    let parts = names.map(|(_, part)| {
        let attributes = Der(part).map(|(_, attribute)| shown(attribute));
        Some(attributes.collect::<Option<Vec<_>>>()?.join("+"))
    });
    let mut parts = parts.collect::<Option<Vec<_>>>()?;
    parts.reverse();
    Some(parts.join(","))
}

/// The hosts and other alternative names of a certificate, each with its tag.
pub fn alternative_names(certificate: &[u8]) -> Vec<(u8, &[u8])> {
    const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 17];
    let names = extension(certificate, ALTERNATIVE_NAMES).and_then(|mut it| it.inside(SEQUENCE));
    names.into_iter().flatten().collect()
}

/// The value of the extension with this identifier.
pub(super) fn extension<'a>(certificate: &'a [u8], id: &[u8]) -> Option<Der<'a>> {
    const EXTENSIONS: u8 = CONTEXT + 3;
    let (_, extensions) = after_issuer(certificate)?.1.find(|it| it.0 == EXTENSIONS)?;
    Der(extensions)
        .inside(SEQUENCE)?
        .find_map(|(_, extension)| {
            let mut fields = Der(extension);
            fields.field(OID).filter(|found| *found == id)?;
            Some(Der(fields.find(|it| it.0 == OCTETS)?.1))
        })
}

/// The encoded subject.
pub(super) fn subject_bytes(certificate: &[u8]) -> Option<&[u8]> {
    let mut fields = after_issuer(certificate)?.1;
    fields.field(SEQUENCE)?; // The dates between which it is valid.
    fields.field(SEQUENCE)
}

/// The bits of the public key, after the count of unused ones.
pub(super) fn public_key(certificate: &[u8]) -> Option<&[u8]> {
    // The dates and the subject come first, and the algorithm comes before the key.
    let (_, info) = after_issuer(certificate)?.1.nth(2)?;
    let mut info = Der(info);
    info.field(SEQUENCE)?;
    info.field(BITS)
}

/// The encoded name of the issuer.
pub(super) fn issuer_bytes(certificate: &[u8]) -> Option<&[u8]> {
    Some(after_issuer(certificate)?.0)
}

/// The issuer, and the fields after it.
fn after_issuer(certificate: &[u8]) -> Option<(&[u8], Der<'_>)> {
    let mut fields = Der(certificate).inside(SEQUENCE)?.inside(SEQUENCE)?;
    fields.field(CONTEXT); // The version, which is optional.
    fields.field(INTEGER)?;
    fields.field(SEQUENCE)?;
    Some((fields.field(SEQUENCE)?, fields))
}

fn shown(attribute: &[u8]) -> Option<String> {
    let mut attribute = Der(attribute);
    let id = attribute.field(OID)?;
    let mut rest = attribute;
    let (tag, value) = rest.next()?;
    let known = KEYWORDS.iter().find(|(known, _)| *known == id);
    let text = match tag {
        UTF8 | PRINTABLE | IA5 => std::str::from_utf8(value).ok().map(str::to_owned),
        TELETEX => Some(value.iter().copied().map(char::from).collect()),
        UTF16 => {
            let units = value.chunks_exact(2);
            let units: Vec<u16> = units.map(|it| u16::from_be_bytes([it[0], it[1]])).collect();
            String::from_utf16(&units).ok()
        }
        _ => None,
    };
    Some(match (known, text) {
        (Some((_, keyword)), Some(text)) => format!("{keyword}={}", escaped(&text)),
        (Some((_, keyword)), None) => format!("{keyword}=#{}", hex(attribute.whole()?)),
        (None, _) => format!("{}=#{}", dotted(id)?, hex(attribute.whole()?)),
    })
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

/// An object identifier as numbers with dots between them.
fn dotted(id: &[u8]) -> Option<String> {
    let mut numbers = Vec::new();
    let mut number: u64 = 0;
    for byte in id {
        number = number.checked_mul(128)? + u64::from(byte & 0x7f);
        if byte & 0x80 == 0 {
            numbers.push(std::mem::take(&mut number));
        }
    }
    let (first, rest) = numbers.split_first()?;
    let top = (first / 40).min(2);
    let all = [top, first - top * 40]
        .into_iter()
        .chain(rest.iter().copied());
    let all: Vec<String> = all.map(|number| number.to_string()).collect();
    Some(all.join("."))
}
