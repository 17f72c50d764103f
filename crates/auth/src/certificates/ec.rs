//! Private keys on elliptic curves (RFC 5915).

use der::oid::db::rfc5912::{ID_EC_PUBLIC_KEY, SECP_521_R_1};
use der::{Decode, Encode};
use pkcs8::PrivateKeyInfoRef;
use sec1::EcPrivateKey;

use super::key::{KeyFormat, PrivateKey};
use super::x509::Certificate;
use crate::secp521r1;

/// The same key with the public key of its certificate, if it has none. That field is optional, and Java leaves it out. ring
/// needs it, and checks that both belong together.
pub(super) fn completed(key: &PrivateKey, certificate: &[u8]) -> Option<PrivateKey> {
    let key = fields(key).filter(|it| it.public_key.is_none())?;
    let public = Certificate::parse(certificate)?.key()?.subject_public_key;
    let completed = EcPrivateKey {
        private_key: key.private_key,
        parameters: None,
        public_key: Some(public.raw_bytes()),
    };
    Some(PrivateKey {
        format: KeyFormat::Sec1,
        der: completed.to_der().ok()?,
    })
}

/// The key, if its certificate names the curve P-521. The caller checks that both belong together.
pub fn p521_key(key: &PrivateKey, certificate: &[u8]) -> Option<secp521r1::Key> {
    let curve = Certificate::parse(certificate)?
        .key()?
        .algorithm
        .parameters_oid();
    curve.ok().filter(|it| *it == SECP_521_R_1)?;
    secp521r1::Key::new(fields(key)?.private_key)
}

fn fields(key: &PrivateKey) -> Option<EcPrivateKey<'_>> {
    let bytes = match key.format {
        KeyFormat::Pkcs1 => return None,
        KeyFormat::Sec1 => &key.der[..],
        KeyFormat::Pkcs8 => {
            let info = PrivateKeyInfoRef::from_der(&key.der).ok();
            let info = info.filter(|it| it.algorithm.oid == ID_EC_PUBLIC_KEY)?;
            info.private_key.as_bytes()
        }
    };
    EcPrivateKey::from_der(bytes).ok()
}
