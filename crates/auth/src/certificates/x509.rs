//! The fields of a certificate (RFC 5280).
//!
//! They stay encoded until someone asks. So a flaw in one that nobody needs does no harm, and a certificate that is
//! [written again](super::restated) keeps the bytes of its names. `x509_cert::Certificate` allows neither.

use der::asn1::{AnyRef, BitStringRef, ObjectIdentifier, OctetStringRef, UintRef};
use der::oid::AssociatedOid;
use der::oid::db::{rfc5280, rfc5912, rfc8410};
use der::{Decode, Encode, Reader, Sequence, SliceReader};
use x509_cert::Version;
use x509_cert::spki::SubjectPublicKeyInfoRef;
use x509_cert::time::Validity;

#[derive(Clone, Sequence)]
pub struct Certificate<'a> {
    pub(super) signed: Signed<'a>,
    algorithm: AnyRef<'a>,
    signature: AnyRef<'a>,
}

/// The part that the issuer has signed.
#[derive(Clone, Sequence)]
pub(super) struct Signed<'a> {
    /// Version 1 usually leaves it out.
    #[asn1(context_specific = "0", optional = "true")]
    pub version: Option<Version>,
    serial: AnyRef<'a>,
    algorithm: AnyRef<'a>,
    issuer: AnyRef<'a>,
    validity: AnyRef<'a>,
    subject: AnyRef<'a>,
    key: AnyRef<'a>,
    #[asn1(context_specific = "1", tag_mode = "IMPLICIT", optional = "true")]
    pub issuer_id: Option<BitStringRef<'a>>,
    #[asn1(context_specific = "2", tag_mode = "IMPLICIT", optional = "true")]
    pub subject_id: Option<BitStringRef<'a>>,
    #[asn1(context_specific = "3", optional = "true")]
    pub extensions: Option<Vec<Extension<'a>>>,
}

#[derive(Clone, Sequence)]
pub(super) struct Extension<'a> {
    /// Some are too long for an `ObjectIdentifier`.
    pub id: AnyRef<'a>,
    pub is_critical: Option<bool>,
    pub value: &'a OctetStringRef,
}

impl Extension<'_> {
    pub(super) fn is(&self, id: ObjectIdentifier) -> bool {
        self.id.value() == id.as_bytes()
    }
}

impl<'a> Certificate<'a> {
    pub fn parse(der: &'a [u8]) -> Option<Certificate<'a>> {
        Certificate::from_der(der).ok()
    }

    /// The encoded name of the owner, without its tag and length.
    pub fn subject(&self) -> &'a [u8] {
        self.signed.subject.value()
    }

    /// The encoded name of the issuer, without its tag and length.
    pub fn issuer(&self) -> &'a [u8] {
        self.signed.issuer.value()
    }

    /// The encoded name of the issuer, as a server lists it when it asks for a certificate.
    pub fn issuer_in_request(&self) -> Vec<u8> {
        self.signed.issuer.to_der().unwrap_or_default()
    }

    /// The first and the last moment at which it is valid, for people.
    pub fn dates(&self) -> Option<[String; 2]> {
        let validity: Validity = self.signed.validity.decode_as().ok()?;
        Some([validity.not_before, validity.not_after].map(|it| it.to_string()))
    }

    /// The last moment at which it is valid, in seconds since the Unix epoch.
    pub fn not_after(&self) -> Option<u64> {
        let validity: Validity = self.signed.validity.decode_as().ok()?;
        Some(validity.not_after.to_unix_duration().as_secs())
    }

    /// True if it is valid at this time, in seconds since the Unix epoch.
    pub fn is_valid_at(&self, seconds: u64) -> bool {
        self.signed.validity.decode_as().is_ok_and(|it: Validity| {
            let [first, last] =
                [it.not_before, it.not_after].map(|it| it.to_unix_duration().as_secs());
            (first..=last).contains(&seconds)
        })
    }

    /// The key identifier in its extension `authorityKeyIdentifier`, which tells CAs with the same name apart.
    pub fn issuer_key_id(&self) -> Option<&'a [u8]> {
        const KEY_IDENTIFIER_TAG: u8 = 0x80;
        let extension = self.encoded_extension(rfc5280::ID_CE_AUTHORITY_KEY_IDENTIFIER)?;
        values(inside(extension)?).find(|it| it.first() == Some(&KEY_IDENTIFIER_TAG))
    }

    /// The encoded public key with its algorithm.
    pub fn key_info(&self) -> Vec<u8> {
        self.signed.key.to_der().unwrap_or_default()
    }

    /// The kind of its key, for people.
    pub fn key_kind(&self) -> String {
        let Some(key) = self.key() else {
            return "malformed".to_owned();
        };
        match (key.algorithm.oid, key.algorithm.parameters_oid()) {
            (rfc5912::RSA_ENCRYPTION, _) => {
                let numbers = Vec::<UintRef<'_>>::from_der(key.subject_public_key.raw_bytes());
                let bytes = numbers
                    .ok()
                    .and_then(|it| Some(it.first()?.as_bytes().len()));
                format!("RSA with {} bits", 8 * bytes.unwrap_or_default())
            }
            (rfc5912::ID_EC_PUBLIC_KEY, Ok(rfc5912::SECP_256_R_1)) => "EC with P-256".to_owned(),
            (rfc5912::ID_EC_PUBLIC_KEY, Ok(rfc5912::SECP_384_R_1)) => "EC with P-384".to_owned(),
            (rfc5912::ID_EC_PUBLIC_KEY, Ok(rfc5912::SECP_521_R_1)) => "EC with P-521".to_owned(),
            (rfc5912::ID_EC_PUBLIC_KEY, Ok(curve)) => format!("EC with the curve {curve}"),
            (rfc5912::ID_EC_PUBLIC_KEY, Err(_)) => "EC without a named curve".to_owned(),
            (rfc5912::ID_RSASSA_PSS, _) => "RSA-PSS".to_owned(),
            (rfc5912::ID_DSA, _) => "DSA".to_owned(),
            (rfc8410::ID_ED_25519, _) => "Ed25519".to_owned(),
            (rfc8410::ID_ED_448, _) => "Ed448".to_owned(),
            (other, _) => format!("of the algorithm {other}"),
        }
    }

    pub(super) fn key(&self) -> Option<SubjectPublicKeyInfoRef<'a>> {
        self.signed.key.decode_as().ok()
    }

    pub(super) fn is_version_1(&self) -> bool {
        self.signed.version.unwrap_or_default() == Version::V1
    }

    /// The encoded value of the extension with this identifier.
    pub(super) fn encoded_extension(&self, id: ObjectIdentifier) -> Option<&'a [u8]> {
        let mut all = self.signed.extensions.iter().flatten();
        all.find(|it| it.is(id)).map(|it| it.value.as_bytes())
    }

    /// A bit of an extension with flags, or `None` without the extension. The types of `x509_cert` refuse unused bytes at its end.
    pub(super) fn flag(&self, id: ObjectIdentifier, bit: usize) -> Option<bool> {
        let flags = BitStringRef::from_der(self.encoded_extension(id)?);
        Some(flags.is_ok_and(|it| it.bits().nth(bit) == Some(true)))
    }

    /// `None` if the certificate lacks this extension.
    pub(super) fn extension<T>(&self) -> Option<der::Result<T>>
    where
        T: AssociatedOid + Decode<'a, Error = der::Error>,
    {
        self.encoded_extension(T::OID).map(T::from_der)
    }
}

/// The values that follow each other in these bytes, each with its tag and length. It ends at a malformed one.
pub(super) fn values(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut reader = SliceReader::new(bytes).ok();
    std::iter::from_fn(move || reader.as_mut()?.tlv_bytes().ok()).fuse()
}

/// The same as [`values`], or `None` if one is malformed.
pub(super) fn all_values(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let all: Vec<&[u8]> = values(bytes).collect();
    (all.iter().map(|it| it.len()).sum::<usize>() == bytes.len()).then_some(all)
}

/// A value without its tag and length.
pub(super) fn inside(value: &[u8]) -> Option<&[u8]> {
    AnyRef::from_der(value).ok().map(AnyRef::value)
}
