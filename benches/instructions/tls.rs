//! Fetch responses on their way into the records of a TLS session.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use gungraun::{library_benchmark, library_benchmark_group};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{
    ClientConfig, ClientConnection, Connection, RootCertStore, ServerConfig, ServerConnection,
};

use ringlog::io::send_queue::{Piece, SendQueue};
use ringlog::io::tls::records::encrypt;

const BROKER: &[u8] = include_bytes!("../../tests/certificates/broker.pem");
const AUTHORITY: &[u8] = include_bytes!("../../tests/certificates/authority.pem");
/// The fields of a partition in a response, before its records.
const HEADER_BYTES: usize = 36;

/// The broker's side of a session, after the handshake.
fn session() -> Result<Connection, Box<dyn std::error::Error>> {
    #[allow(deprecated, reason = "the broker uses this provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let server = ServerConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(
            vec![CertificateDer::from_pem_slice(BROKER)?],
            PrivateKeyDer::from_pem_slice(BROKER)?,
        )?;
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(AUTHORITY)?)?;
    let client = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let client = ClientConnection::new(Arc::new(client), "localhost".try_into()?)?;
    let mut client = Connection::from(client);
    let mut server = Connection::from(ServerConnection::new(Arc::new(server))?);
    while client.wants_write() || server.wants_write() {
        pass(&mut client, &mut server)?;
        pass(&mut server, &mut client)?;
    }
    assert!(!server.is_handshaking());
    Ok(server)
}

fn pass(from: &mut Connection, to: &mut Connection) -> Result<(), Box<dyn std::error::Error>> {
    let mut bytes = Vec::new();
    from.write_tls(&mut bytes)?;
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        to.read_tls(&mut rest)?;
        to.process_new_packets()?;
    }
    Ok(())
}

fn response(partitions: usize, batch_bytes: usize) -> (Connection, SendQueue) {
    let (mut queue, batch) = (SendQueue::new(), Bytes::from(vec![7; batch_bytes]));
    for _ in 0..partitions {
        queue.push(Piece::Vec(vec![1; HEADER_BYTES]));
        queue.push(Piece::Bytes(batch.clone()));
    }
    (session().expect("a handshake"), queue)
}

#[library_benchmark]
#[bench::small_batches(args = (1000, 600), setup = response)]
#[bench::large_batches(args = (6, 100_000), setup = response)]
fn tls_encrypt(input: (Connection, SendQueue)) -> (Connection, SendQueue) {
    let (mut session, mut queue) = input;
    while !queue.is_empty() {
        encrypt(&mut session, &mut queue).expect("room in the session");
        while session.wants_write() {
            (session.write_tls(&mut io::sink())).expect("a sink takes everything");
        }
    }
    (session, queue)
}

library_benchmark_group!(name = tls_scenarios, benchmarks = [tls_encrypt]);
