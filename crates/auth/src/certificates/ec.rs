//! Private keys on elliptic curves (RFC 5915).

use super::der::{BITS, CONTEXT, Der, INTEGER, OCTETS, OID, SEQUENCE, encoded};
use super::subject::public_key;
use super::{KeyFormat, PrivateKey};

/// 1.2.840.10045.2.1
const EC_PUBLIC_KEY: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01];
/// `[1]`, the field with the public key.
const PUBLIC: u8 = CONTEXT + 1;

/// The same key with the public key of its certificate, if it has none. That field is optional, and Java leaves it out. ring
/// needs it, and checks that both belong together.
pub(super) fn completed(key: &PrivateKey, certificate: &[u8]) -> Option<PrivateKey> {
    let mut fields = Der(&key.der).inside(SEQUENCE)?;
    match key.format {
        KeyFormat::Pkcs1 => return None,
        KeyFormat::Sec1 => {}
        KeyFormat::Pkcs8 => {
            fields.number()?;
            let algorithm = fields.inside(SEQUENCE)?.field(OID);
            algorithm.filter(|it| *it == EC_PUBLIC_KEY)?;
            fields = fields.inside(OCTETS)?.inside(SEQUENCE)?;
        }
    }
    let (version, secret) = (fields.field(INTEGER)?, fields.field(OCTETS)?);
    if fields.any(|(tag, _)| tag == PUBLIC) {
        return None;
    }
    let fields = [
        encoded(INTEGER, version),
        encoded(OCTETS, secret),
        encoded(PUBLIC, &encoded(BITS, public_key(certificate)?)),
    ];
    Some(PrivateKey {
        format: KeyFormat::Sec1,
        der: encoded(SEQUENCE, &fields.concat()),
    })
}
