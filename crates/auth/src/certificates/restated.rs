//! Certificates with the meaning that they have for Java, in a form that a verifier for browsers takes.

use der::Encode;
use der::asn1::{ObjectIdentifier, OctetStringRef};
use der::oid::db::rfc5280::{
    ANY_EXTENDED_KEY_USAGE, ID_CE_BASIC_CONSTRAINTS, ID_CE_CERTIFICATE_POLICIES,
    ID_CE_EXT_KEY_USAGE, ID_CE_NAME_CONSTRAINTS, ID_CE_SUBJECT_ALT_NAME,
};
use x509_cert::Version;
use x509_cert::ext::pkix::ExtendedKeyUsage;

use super::authority::{has_endless_depth, is_authority};
use super::ber::encoded;
use super::constraints;
use super::subject::DNS_NAME;
use super::x509::{Certificate, Extension, inside, values};

const SUBJECT_ALT_NAME: &ObjectIdentifier = &ID_CE_SUBJECT_ALT_NAME;
const SEQUENCE: u8 = 0x30;
/// The basic constraints `CA:TRUE`, without a depth.
const ENDLESS_AUTHORITY: &[u8] = &[SEQUENCE, 3, 0x01, 1, 0xff];

/// A certificate that is written again as version 3, with other extensions.
pub struct Restated<'a> {
    pub original: &'a [u8],
    /// It has the signature of the original.
    pub certificate: Vec<u8>,
    /// The part of it that the signature seems to cover.
    pub stated: Vec<u8>,
    /// The part of the original that the signature does cover.
    pub signed: &'a [u8],
}

impl<'a> Restated<'a> {
    /// Without any extension, where only the key and the dates count.
    pub fn bare(original: &'a [u8]) -> Option<Restated<'a>> {
        Restated::with(original, Vec::new())
    }

    /// Without the extensions that Java passes over in the certificate of a peer.
    ///
    /// `host` is a name that the certificate is taken for, perhaps by its common name. It becomes an alternative name, so the name
    /// constraints of authorities apply to it.
    pub fn peer(original: &'a [u8], host: Option<&str>) -> Option<Restated<'a>> {
        let certificate = Certificate::parse(original)?;
        let purposes = certificate
            .extension::<ExtendedKeyUsage>()
            .and_then(Result::ok);
        let has_any_purpose = purposes.is_some_and(|it| it.0.contains(&ANY_EXTENDED_KEY_USAGE));
        let names = host.map(|host| with_host(&certificate, host));

        let mut extensions = certificate.signed.extensions.unwrap_or_default();
        extensions.retain(|it| {
            !(it.is(ID_CE_CERTIFICATE_POLICIES)
                || it.is(ID_CE_BASIC_CONSTRAINTS)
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
        Restated::with(original, extensions)
    }

    /// Without the purposes and policies of an authority, which Java passes over, and without the constraints that are left to
    /// [`constraints::allow`]. `None` unless its extensions say that it may sign.
    pub fn signer(original: &'a [u8]) -> Option<Restated<'a>> {
        let certificate = Certificate::parse(original)?;
        if certificate.is_version_1() || !is_authority(original) {
            return None;
        }
        let names = match certificate.encoded_extension(ID_CE_NAME_CONSTRAINTS) {
            Some(extension) => constraints::for_webpki(extension)?,
            None => Vec::new(),
        };
        let mut extensions = certificate.signed.extensions?;
        extensions.retain(|it| !it.is(ID_CE_CERTIFICATE_POLICIES) && !it.is(ID_CE_EXT_KEY_USAGE));
        for it in &mut extensions {
            if it.is(ID_CE_NAME_CONSTRAINTS) {
                it.value = OctetStringRef::new(&names).ok()?;
            } else if it.is(ID_CE_BASIC_CONSTRAINTS) && has_endless_depth(it.value.as_bytes()) {
                it.value = OctetStringRef::new(ENDLESS_AUTHORITY).ok()?;
            }
        }
        Restated::with(original, extensions)
    }

    fn with(original: &'a [u8], extensions: Vec<Extension<'_>>) -> Option<Restated<'a>> {
        let mut restated = Certificate::parse(original)?;
        restated.signed.version = Some(Version::V3);
        (restated.signed.issuer_id, restated.signed.subject_id) = (None, None);
        restated.signed.extensions = (!extensions.is_empty()).then_some(extensions);
        Some(Restated {
            original,
            certificate: restated.to_der().ok()?,
            stated: restated.signed.to_der().ok()?,
            signed: values(inside(original)?).next()?,
        })
    }
}

/// The encoded alternative names of a certificate, and one more.
fn with_host(certificate: &Certificate<'_>, host: &str) -> Vec<u8> {
    let old = certificate.encoded_extension(ID_CE_SUBJECT_ALT_NAME);
    let new = encoded(DNS_NAME, host.as_bytes());
    encoded(
        SEQUENCE,
        &[old.and_then(inside).unwrap_or_default(), &new].concat(),
    )
}
