use super::*;

const AUTHORITY: &[u8] = include_bytes!("../../../../tests/certificates/authority.pem");
const BROKER: &[u8] = include_bytes!("../../../../tests/certificates/broker.pem");
const ENCRYPTED: &[u8] = include_bytes!("../../../../tests/certificates/broker-encrypted.pem");
const PKCS12: &[u8] = include_bytes!("../../../../tests/certificates/broker.p12");
const JKS: &[u8] = include_bytes!("../../../../tests/certificates/broker.jks");
const TRUST: &[u8] = include_bytes!("../../../../tests/certificates/authority.p12");
const CLIENT: &[u8] = include_bytes!("../../../../tests/certificates/client.pem");

#[test]
fn every_format_has_the_same_key_and_chain() {
    let plain = read(BROKER, "", None).unwrap();
    let authority = read(AUTHORITY, "", None).unwrap().certificates;
    assert_eq!((plain.certificates.len(), authority.len()), (1, 1));
    for (bytes, format) in [(ENCRYPTED, "PEM"), (PKCS12, "PKCS12"), (JKS, "JKS")] {
        let store = read(bytes, "secret", None).unwrap();
        assert_eq!(
            store.certificates,
            [&plain.certificates[..], &authority].concat(),
            "{format}"
        );
        assert!(store.key.is_some(), "{format}");
        assert!(read(bytes, "guess", None).is_err(), "{format}");
        assert!(read(bytes, "secret", Some("guess")).is_err(), "{format}");
        for len in (0..bytes.len()).step_by(7) {
            let _ = read(&bytes[..len], "secret", None); // It must not panic.
        }
    }
    assert_eq!(read(TRUST, "secret", None).unwrap().certificates, authority);
}

#[test]
fn settings_may_have_pem_in_one_line() {
    let text = std::str::from_utf8(BROKER).unwrap().replace('\n', " ");
    assert_eq!(read(text.as_bytes(), "", None), read(BROKER, "", None));
}

#[test]
fn what_is_no_keystore_is_refused() {
    for bytes in [
        &b""[..],
        b"hello",
        &[0xff, 0xfe],
        b"-----BEGIN PRIVATE KEY-----\nAAAA",
    ] {
        assert!(read(bytes, "", None).is_err(), "{bytes:?}");
    }
}

#[test]
fn subjects_are_written_as_in_java() {
    let certificate = &read(CLIENT, "", None).unwrap().certificates[0];
    let expected = "CN=alice,OU=Clients,O=Ringlog\\, Tests,DC=example,DC=org";
    assert_eq!(subject(certificate).as_deref(), Some(expected));
    assert_eq!(subject(&certificate[..certificate.len() / 3]), None);
}

/// The expected texts are those of `X500Principal.getName`.
#[test]
fn all_outer_blanks_of_a_name_are_escaped() {
    for (text, expected) in [
        ("  a b  ", r"\ \ a b\ \ "),
        ("   ", r"\ \ \ "),
        ("\ra\rb \r", "\\\ra\rb\\ \\\r"),
        ("é\0,", r"é\00\,"),
        ("", ""),
    ] {
        assert_eq!(subject::escaped(text), expected, "{text:?}");
    }
}

/// OpenSSL uses 2,048 iterations for the digest, for the certificates and for the key.
#[test]
fn the_iterations_of_a_file_have_one_bound() {
    let read = |budget| pkcs12::read(PKCS12, "secret", Some("secret"), &mut Budget(budget));
    assert!(read(3 * 2048).is_ok());
    assert!(read(3 * 2048 - 1).is_err());
}

#[test]
fn a_digest_with_endless_iterations_is_not_computed() {
    let value = |tag: u8, parts: &[&[u8]]| der::encoded(tag, &parts.concat());
    let sha1 = value(0x30, &[&value(6, &[&[0x2b, 0x0e, 3, 2, 0x1a]])]);
    let digest = value(0x30, &[&sha1, &value(4, &[&[0; 20]])]);
    let iterations = value(2, &[&i32::MAX.to_be_bytes()]);
    let mac = value(0x30, &[&digest, &value(4, &[b"salt"]), &iterations]);
    let contents = value(0x30, &[&value(6, &[]), &value(0xa0, &[&value(4, &[])])]);
    let file = value(0x30, &[&value(2, &[&[3]]), &contents, &mac]);
    let error = read(&file, "secret", None).unwrap_err();
    assert!(error.contains("iterations"), "{error}");
}

#[test]
fn a_key_vouches_for_its_own_certificate_only() {
    let own = read(BROKER, "", None).unwrap().certificates;
    for bytes in [PKCS12, JKS] {
        assert_eq!(read_trusted(bytes, "secret").unwrap(), own);
    }
    // As in Kafka, all certificates of PEM count, and its key needs no password.
    let chain = read(ENCRYPTED, "secret", None).unwrap().certificates;
    assert_eq!(read_trusted(ENCRYPTED, "").unwrap(), chain);
}

#[test]
fn the_hosts_of_a_certificate_are_found() {
    let [broker, client] = [BROKER, CLIENT].map(|it| read(it, "", None).unwrap().certificates);
    let hosts = [(0x82, &b"localhost"[..]), (0x87, &[127, 0, 0, 1])];
    assert_eq!(alternative_names(&broker[0]), hosts);
    assert_eq!(alternative_names(&client[0]), []);
}

#[test]
fn fuzz_seeds() {
    for pem in [BROKER, CLIENT] {
        let seed = read(pem, "", None).unwrap().certificates.remove(0);
        for at in 0..seed.len() {
            for byte in [0, 0x1e, 0x30, 0x84, 0xff] {
                let mut bytes = seed.clone();
                bytes[at] = byte;
                fuzz::fuzz_certificate(&bytes);
            }
        }
    }
}
