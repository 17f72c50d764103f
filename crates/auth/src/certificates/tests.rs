use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;

const AUTHORITY: &[u8] = include_bytes!("../../../../tests/certificates/authority.pem");
const BROKER: &[u8] = include_bytes!("../../../../tests/certificates/broker.pem");
const ENCRYPTED: &[u8] = include_bytes!("../../../../tests/certificates/broker-encrypted.pem");
const PKCS12: &[u8] = include_bytes!("../../../../tests/certificates/broker.p12");
const JKS: &[u8] = include_bytes!("../../../../tests/certificates/broker.jks");
const TRUST: &[u8] = include_bytes!("../../../../tests/certificates/authority.p12");
const CLIENT: &[u8] = include_bytes!("../../../../tests/certificates/client.pem");

/// The same key and chain in old formats, with a single iteration where the maker allows that.
const OLD: [&[u8]; 4] = [
    include_bytes!("../../../../tests/certificates/old/broker-rc2.p12"),
    include_bytes!("../../../../tests/certificates/old/broker-open.p12"),
    include_bytes!("../../../../tests/certificates/old/broker.jceks"),
    include_bytes!("../../../../tests/certificates/old/broker-des.pem"),
];

#[test]
fn pem_may_be_saved_as_any_text() {
    let text = format!("\u{feff}{}", str::from_utf8(BROKER).unwrap());
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let clean = read_keystore(BROKER, "", None).unwrap().certificates;
    for saved in [
        &utf16,
        text.replace('\n', "\r").as_bytes(),
        &[b"\0\x01\n", BROKER].concat(),
    ] {
        assert_eq!(read_keystore(saved, "", None).unwrap().certificates, clean);
    }
    let cut = read_keystore(&utf16[..utf16.len() - 1], "", None)
        .unwrap_err()
        .to_string();
    assert!(cut.contains("UTF-16"), "{cut}");
}

#[test]
fn every_format_has_the_same_key_and_chain() {
    let plain = read_keystore(BROKER, "", None).unwrap();
    let authority = read_keystore(AUTHORITY, "", None).unwrap().certificates;
    assert_eq!((plain.certificates.len(), authority.len()), (1, 1));
    for (bytes, format) in [(ENCRYPTED, "PEM"), (PKCS12, "PKCS12"), (JKS, "JKS")] {
        let store = read_keystore(bytes, "secret", None).unwrap();
        assert_eq!(
            store.certificates,
            [&plain.certificates[..], &authority].concat(),
            "{format}"
        );
        assert!(store.key.is_some(), "{format}");
        assert!(read_keystore(bytes, "guess", None).is_err(), "{format}");
        assert!(
            read_keystore(bytes, "secret", Some("guess")).is_err(),
            "{format}"
        );
        for len in (0..bytes.len()).step_by(7) {
            let _ = read_keystore(&bytes[..len], "secret", None); // It must not panic.
        }
    }
    assert_eq!(
        read_keystore(TRUST, "secret", None).unwrap().certificates,
        authority
    );
}

#[test]
fn settings_may_have_pem_in_one_line() {
    let text = std::str::from_utf8(BROKER).unwrap().replace('\n', " ");
    assert_eq!(
        read_keystore(text.as_bytes(), "", None),
        read_keystore(BROKER, "", None)
    );
}

#[test]
fn what_is_no_keystore_is_refused() {
    for bytes in [
        &b""[..],
        b"hello",
        &[0xff, 0xfe],
        b"-----BEGIN PRIVATE KEY-----\nAAAA",
    ] {
        assert!(read_keystore(bytes, "", None).is_err(), "{bytes:?}");
    }
}

#[test]
fn subjects_are_written_as_in_java() {
    let certificate = &read_keystore(CLIENT, "", None).unwrap().certificates[0];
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
    let read = |budget| {
        let mut passwords = Passwords::of_keystore("secret", None);
        passwords.budget = passwords::Budget(budget);
        contents(PKCS12, &mut passwords)?.identities()
    };
    assert!(read(3 * 2048).is_ok());
    assert!(read(3 * 2048 - 1).is_err());
}

#[test]
fn a_digest_with_endless_iterations_is_not_computed() {
    let value = |tag: u8, parts: &[&[u8]]| ber::encoded(tag, &parts.concat());
    let sha1 = value(0x30, &[&value(6, &[&[0x2b, 0x0e, 3, 2, 0x1a]])]);
    let digest = value(0x30, &[&sha1, &value(4, &[&[0; 20]])]);
    let iterations = value(2, &[&i32::MAX.to_be_bytes()]);
    let mac = value(0x30, &[&digest, &value(4, &[b"salt"]), &iterations]);
    let data = value(6, &[der::oid::db::rfc5911::ID_DATA.as_bytes()]);
    let contents = value(0x30, &[&data, &value(0xa0, &[&value(4, &[])])]);
    let file = value(0x30, &[&value(2, &[&[3]]), &contents, &mac]);
    let error = read_keystore(&file, "secret", None).unwrap_err();
    assert_eq!(error, KeystoreError::TooManyIterations);
    assert!(error.to_string().contains("iterations"), "{error}");
}

#[test]
fn a_key_vouches_for_its_own_certificate_only() {
    let own = read_keystore(BROKER, "", None).unwrap().certificates;
    for bytes in [PKCS12, JKS] {
        assert_eq!(read_trusted(bytes, "secret").unwrap(), own);
    }
    // As in Kafka, all certificates of PEM count, and its key needs no password.
    let chain = read_keystore(ENCRYPTED, "secret", None)
        .unwrap()
        .certificates;
    assert_eq!(read_trusted(ENCRYPTED, "").unwrap(), chain);
}

#[test]
fn the_hosts_of_a_certificate_are_found() {
    let [broker, client] =
        [BROKER, CLIENT].map(|it| read_keystore(it, "", None).unwrap().certificates);
    let hosts = [(0x82, &b"localhost"[..]), (0x87, &[127, 0, 0, 1])];
    assert_eq!(alternative_names(&broker[0]), hosts);
    assert_eq!(alternative_names(&client[0]), []);
}

#[test]
fn fuzz_seeds() {
    for pem in [BROKER, CLIENT] {
        let seed = read_keystore(pem, "", None).unwrap().certificates.remove(0);
        for at in 0..seed.len() {
            for byte in [0, 0x1e, 0x30, 0x84, 0xff] {
                let mut bytes = seed.clone();
                bytes[at] = byte;
                fuzz::fuzz_certificate(&bytes);
            }
        }
    }
}

#[test]
fn old_formats_have_the_same_chain() {
    let expected = read_keystore(PKCS12, "secret", None).unwrap().certificates;
    for (at, bytes) in OLD.iter().enumerate() {
        let store = read_keystore(bytes, "secret", None).unwrap();
        assert!(
            store.key.is_some() && store.certificates == expected,
            "{at}"
        );
        let error = read_keystore(bytes, "guess", None).unwrap_err().to_string();
        assert!(
            error.contains("password") && error.contains("check ssl."),
            "{at}: {error}"
        );
    }
}

/// Writes a value as Bouncy Castle does: with open lengths, and with long strings of bytes in pieces.
fn loosened(value: &[u8]) -> Vec<u8> {
    let (tag, contents) = (value[0], x509::inside(value).unwrap());
    let open =
        |tag: u8, parts: Vec<Vec<u8>>| [vec![tag, 0x80], parts.concat(), vec![0, 0]].concat();
    let in_pieces = |bytes: &[u8]| bytes.chunks(100).map(|it| ber::encoded(4, it)).collect();
    // The checksum covers the bytes inside, so only a file without one may change there.
    let is_nested =
        contents.starts_with(&[0x30, 0x82]) && x509::Certificate::parse(contents).is_none();
    match tag {
        0x30 | 0x31 | 0xa0 => open(tag, x509::values(contents).map(loosened).collect()),
        0x04 if is_nested => open(0x24, in_pieces(&loosened(contents))),
        0x04 | 0x80 => open(tag | 0x20, in_pieces(contents)),
        _ => value.to_vec(),
    }
}

#[test]
fn a_keystore_may_have_open_lengths() {
    let strict = read_keystore(OLD[1], "secret", None).unwrap();
    assert_eq!(
        read_keystore(&loosened(OLD[1]), "secret", None).unwrap(),
        strict
    );
    assert_eq!(ber::to_der(&[0x30, 0x80].repeat(100_000)), None);
}

#[test]
fn a_password_has_the_readings_of_java_and_of_utf8() {
    let texts = |password| -> Vec<Vec<u8>> {
        let readings = passwords::readings(password);
        readings.iter().map(|it| it.terminated_utf16()).collect()
    };
    assert_eq!(texts("a"), [[0, b'a', 0, 0]]);
    assert_eq!(texts(""), [&[0, 0][..], &[]]);
    assert_eq!(
        texts("é"),
        [&[0, 0xe9, 0, 0][..], &[0, 0xc3, 0, 0xa9, 0, 0]]
    );
    assert!(texts("Ã©").contains(&texts("é")[0]));
}

#[test]
fn a_star_stands_for_a_part_of_the_first_label() {
    for (pattern, host, expected) in [
        ("Broker", "broker.", true),
        ("*.example.org", "a.EXAMPLE.org", true),
        ("kafka-*.local", "kafka-1.local", true),
        ("kafka-*.local", "other-1.local", false),
        ("ab*ba.local", "aba.local", false),
        ("*.example.org", "a.b.example.org", false),
        ("*.example.org", "example.org", false),
        ("a.*.org", "a.example.org", false),
        ("*", "broker", false),
        ("*.", "broker.", false),
    ] {
        assert_eq!(leaf::fits(pattern, host), expected, "{pattern} {host}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 1000, ..ProptestConfig::default() })]

    #[test]
    fn changed_keystores_do_no_harm(
        seed in select([&OLD[..], &[JKS, BROKER]].concat()),
        changes in prop::collection::vec(any::<(Index, u8)>(), 1..4),
    ) {
        let mut bytes = seed.to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut bytes) = byte;
        }
        fuzz::fuzz_keystore(&bytes);
    }
}
