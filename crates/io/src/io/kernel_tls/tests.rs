//! ring plays the kernel here, so that this runs on every machine. scripts/trials/kernel-tls.py tries a real one.

use std::io::Read;

use ring::aead::{self, Aad, LessSafeKey, Nonce, UnboundKey};
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::cipher_suite;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConnection, SupportedCipherSuite,
};

use super::*;

const DATA: u8 = 23;

/// A client and a server after their handshake, and the server's secret.
fn connected(suite: SupportedCipherSuite) -> (Connection, Connection, Secret) {
    let pem = |name| {
        format!(
            "{}/../../tests/certificates/{name}",
            env!("CARGO_MANIFEST_DIR")
        )
    };
    let certificate = |name| CertificateDer::from_pem_file(pem(name)).unwrap();
    #[allow(deprecated, reason = "the broker uses this provider")]
    let provider = Arc::new(CryptoProvider {
        cipher_suites: vec![suite],
        ..rustls::crypto::ring::default_provider()
    });
    let key = PrivateKeyDer::from_pem_file(pem("broker.pem")).unwrap();
    let server = ServerConfig::builder_with_provider(provider.clone());
    let server = server.with_safe_default_protocol_versions().unwrap();
    let server = server.with_no_client_auth();
    let server = server.with_single_cert(vec![certificate("broker.pem")], key);
    let (handover, server) = Handover::new(&server.unwrap());
    let mut roots = RootCertStore::empty();
    roots.add(certificate("authority.pem")).unwrap();
    let client = ClientConfig::builder_with_provider(provider);
    let client = client.with_safe_default_protocol_versions().unwrap();
    let client = client.with_root_certificates(roots).with_no_client_auth();
    let client = ClientConnection::new(Arc::new(client), "localhost".try_into().unwrap());
    let mut client = Connection::from(client.unwrap());
    let mut server = Connection::from(ServerConnection::new(server).unwrap());
    while client.wants_write() || server.wants_write() {
        pass(&mut client, &mut server);
        pass(&mut server, &mut client);
    }
    let secret = handover.take(&server).unwrap();
    (client, server, secret)
}

fn pass(from: &mut Connection, to: &mut Connection) {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }
    receive(to, &bytes);
}

fn receive(session: &mut Connection, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        session.read_tls(&mut bytes).unwrap();
        session.process_new_packets().unwrap();
    }
}

/// The record with this number, as the kernel makes it.
fn record(secret: &Secret, number: u8, (kind, bytes): (u8, &[u8])) -> Vec<u8> {
    let cipher = match secret.cipher {
        libc::TLS_CIPHER_AES_GCM_128 => &aead::AES_128_GCM,
        libc::TLS_CIPHER_AES_GCM_256 => &aead::AES_256_GCM,
        _ => &aead::CHACHA20_POLY1305,
    };
    let (key, mut nonce) = secret.key_and_nonce();
    nonce[11] ^= number;
    let mut body = [bytes, &[kind]].concat();
    let header = [DATA, 3, 3, 0, (body.len() + cipher.tag_len()) as u8];
    let key = LessSafeKey::new(UnboundKey::new(cipher, &key).unwrap());
    let nonce = Nonce::try_assume_unique_for_key(&nonce).unwrap();
    key.seal_in_place_append_tag(nonce, Aad::from(header), &mut body)
        .unwrap();
    [&header[..], &body].concat()
}

#[test]
fn a_client_reads_the_records_of_the_derived_keys() {
    for suite in [
        cipher_suite::TLS13_AES_128_GCM_SHA256,
        cipher_suite::TLS13_AES_256_GCM_SHA384,
        cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
    ] {
        let (mut client, _, first) = connected(suite);
        let records = [
            record(&first, 0, (DATA, b"old key, ")),
            record(&first, 1, KEY_UPDATE),
            record(&first.next(), 0, (DATA, b"new key")),
            record(&first.next(), 1, CLOSE_NOTIFY),
        ];
        receive(&mut client, &records.concat());
        let mut text = String::new();
        client.reader().read_to_string(&mut text).unwrap();
        assert_eq!(text, "old key, new key", "{suite:?}");
    }
}

#[test]
fn a_request_for_a_new_key_is_noticed_once() {
    let (mut client, mut server, _) = connected(cipher_suite::TLS13_AES_128_GCM_SHA256);
    assert!(!has_asked_for_new_key(&mut server).unwrap());
    client.refresh_traffic_keys().unwrap();
    pass(&mut client, &mut server);
    assert!(has_asked_for_new_key(&mut server).unwrap());
    assert!(!has_asked_for_new_key(&mut server).unwrap());
}
