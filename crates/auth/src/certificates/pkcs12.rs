//! PKCS #12 (RFC 7292), the usual format of Java's keystores.

use der::asn1::{ObjectIdentifier, OctetString};
use der::oid::db::rfc5911::{ID_DATA, ID_ENCRYPTED_DATA};
use der::oid::db::rfc5912::{ID_SHA_1, ID_SHA_224, ID_SHA_256, ID_SHA_384, ID_SHA_512};
use der::{Decode, DecodeOwned};
use hmac::digest::FixedOutputReset;
use hmac::digest::block_api::BlockSizeUser;
use hmac::{KeyInit, Mac, SimpleHmac};
use pkcs12::cms::content_info::ContentInfo;
use pkcs12::cms::encrypted_data::EncryptedData;
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use pkcs12::{
    CertBag, MacData, PKCS_12_CERT_BAG_OID, PKCS_12_KEY_BAG_OID, PKCS_12_PKCS8_KEY_BAG_OID, Pfx,
    SafeBag,
};
use sha1::Sha1;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512, Sha512_224, Sha512_256};

use super::error::KeystoreError;
use super::key::{KeyFormat, PrivateKey};
use super::passwords::{Passwords, readings};
use super::store::{Contents, KeyEntry, count_keys};
use super::x509::inside;
use super::{ber, pbe};

/// The attribute that a key and its certificate share.
const LOCAL_ID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.21");
/// The attribute with which Java marks the entry of a trusted certificate.
const TRUSTED: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113894.746875.1.1");

const ID_SHA_512_224: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.5");
const ID_SHA_512_256: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.6");

pub(super) fn read(bytes: &[u8], passwords: &mut Passwords<'_>) -> Result<Contents, KeystoreError> {
    let bags = bags(bytes, passwords)?;
    let of_kinds = |kinds: &[ObjectIdentifier]| -> Vec<&SafeBag> {
        bags.iter()
            .filter(|it| kinds.contains(&it.bag_id))
            .collect()
    };
    let keys = of_kinds(&[PKCS_12_KEY_BAG_OID, PKCS_12_PKCS8_KEY_BAG_OID]);
    let certificates = of_kinds(&[PKCS_12_CERT_BAG_OID]);
    count_keys(keys.len())?;
    // Some tools write no ids. The first certificate is then that of the key.
    let place_of = |key: &&SafeBag| {
        let id = attribute(key, LOCAL_ID);
        let own = certificates
            .iter()
            .position(|it| id.is_some() && attribute(it, LOCAL_ID) == id);
        own.unwrap_or_default()
    };
    let places: Vec<usize> = keys.iter().map(place_of).collect();

    let mut contents = Contents::default();
    for (at, bag) in certificates.iter().enumerate() {
        let der = Vec::from(decoded::<CertBag>(value(bag)?)?.cert_value);
        // OpenSSL marks no entries, but without a key, no certificate is part of a chain.
        if keys.is_empty() || places.contains(&at) || attribute(bag, TRUSTED).is_some() {
            contents.trusted.push(der.clone());
        }
        contents.certificates.push(der);
    }
    let Some(password) = passwords.of_keys else {
        return Ok(contents);
    };
    for (bag, at) in keys.iter().zip(places) {
        let key = match bag.bag_id {
            PKCS_12_KEY_BAG_OID => Ok(PrivateKey {
                format: KeyFormat::Pkcs8,
                der: value(bag)?.to_vec(),
            }),
            _ => pbe::decrypt_key(value(bag)?, password, &mut passwords.budget),
        };
        let chain = contents.certificates.get(at).cloned().into_iter().collect();
        contents.keys.push(KeyEntry { key, chain });
    }
    Ok(contents)
}

/// The keys, certificates and secrets of a file. The keys are still encrypted.
fn bags(bytes: &[u8], passwords: &mut Passwords<'_>) -> Result<Vec<SafeBag>, KeystoreError> {
    let file: Pfx = decoded(bytes)?;
    let contents = plain(&file.auth_safe)?;
    // As in Java, a store without a password is not checked. Its certificates may be readable.
    if let Some(mac) = file.mac_data.filter(|_| !passwords.of_store.is_empty()) {
        check(&mac, &contents, passwords)?;
    }
    let mut bags = Vec::new();
    for part in decoded::<Vec<ContentInfo>>(&contents)? {
        let part = match part.content_type {
            ID_ENCRYPTED_DATA => decrypted(&part, passwords)?,
            _ => plain(&part)?,
        };
        bags.extend(decoded::<Vec<SafeBag>>(&part)?);
    }
    Ok(bags)
}

fn plain(part: &ContentInfo) -> Result<Vec<u8>, KeystoreError> {
    if part.content_type != ID_DATA {
        return Err(KeystoreError::ProtectedByCertificate);
    }
    let bytes = part.content.decode_as::<OctetString>();
    Ok(bytes.map_err(|_| KeystoreError::MalformedPkcs12)?.into())
}

fn decrypted(part: &ContentInfo, passwords: &mut Passwords<'_>) -> Result<Vec<u8>, KeystoreError> {
    let data: EncryptedData = part
        .content
        .decode_as()
        .map_err(|_| KeystoreError::MalformedPkcs12)?;
    let algorithm = &data.enc_content_info.content_enc_alg;
    let bytes = data
        .enc_content_info
        .encrypted_content
        .as_ref()
        .ok_or(KeystoreError::MalformedPkcs12)?;
    let plain = pbe::decrypt(
        algorithm,
        bytes.as_bytes(),
        passwords.of_store,
        &mut passwords.budget,
    )?;
    plain.ok_or_else(|| passwords.wrong())
}

/// Checks the digest of the contents, which depends on the password.
fn check(
    mac: &MacData,
    contents: &[u8],
    passwords: &mut Passwords<'_>,
) -> Result<(), KeystoreError> {
    let fits = match mac.mac.algorithm.oid {
        ID_SHA_1 => fits::<Sha1>,
        ID_SHA_224 => fits::<Sha224>,
        ID_SHA_256 => fits::<Sha256>,
        ID_SHA_384 => fits::<Sha384>,
        ID_SHA_512 => fits::<Sha512>,
        ID_SHA_512_224 => fits::<Sha512_224>,
        ID_SHA_512_256 => fits::<Sha512_256>,
        id => return Err(KeystoreError::UnsupportedChecksum { id }),
    };
    for password in readings(passwords.of_store) {
        passwords.budget.spend(mac.iterations)?;
        if fits(mac, contents, &password.terminated_utf16()) {
            return Ok(());
        }
    }
    Err(passwords.wrong())
}

fn fits<D>(mac: &MacData, contents: &[u8], password: &[u8]) -> bool
where
    D: Digest + FixedOutputReset + BlockSizeUser,
{
    let (salt, len) = (mac.mac_salt.as_bytes(), <D as Digest>::output_size());
    let key = derive_key::<D>(password, salt, Pkcs12KeyType::Mac, mac.iterations, len);
    let hmac = key
        .ok()
        .and_then(|key| SimpleHmac::<D>::new_from_slice(&key).ok());
    hmac.is_some_and(|it| {
        it.chain_update(contents)
            .verify_slice(mac.mac.digest.as_bytes())
            .is_ok()
    })
}

fn decoded<T: DecodeOwned>(bytes: &[u8]) -> Result<T, KeystoreError> {
    let value = ber::to_der(bytes).and_then(|der| <T as Decode>::from_der(&der).ok());
    value.ok_or(KeystoreError::MalformedPkcs12)
}

fn value(bag: &SafeBag) -> Result<&[u8], KeystoreError> {
    inside(&bag.bag_value).ok_or(KeystoreError::MalformedPkcs12)
}

/// The first value of the attribute with this identifier.
fn attribute(bag: &SafeBag, id: ObjectIdentifier) -> Option<&[u8]> {
    let found = bag
        .bag_attributes
        .as_ref()?
        .iter()
        .find(|it| it.oid == id)?;
    Some(found.values.iter().next()?.value())
}
