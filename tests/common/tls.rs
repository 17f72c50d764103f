//! The certificates of the tests, and connections with TLS.

use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;

use ringlog::control::tls::client_session;
use ringlog::metadata::config::client_security;
use rustls::{ClientConnection, StreamOwned};

use super::{PATIENCE, deps};

pub type TlsStream = StreamOwned<ClientConnection, TcpStream>;

/// The folder with all certificates.
pub fn certificates() -> PathBuf {
    deps::root().join("tests/certificates")
}

/// The path of a file in that folder.
pub fn certificate(file: &str) -> String {
    certificates().join(file).display().to_string()
}

/// The path of a keystore or a truststore in its folder `trust`.
pub fn store(name: &str) -> String {
    certificate(&format!("trust/{name}"))
}

/// Connects with a truststore, and perhaps a keystore, from that folder. The first use of the stream does the handshake.
pub fn connect(address: SocketAddr, truststore: &str, keystore: Option<&str>) -> TlsStream {
    let (truststore, keystore) = (certificate(truststore), keystore.map(certificate));
    open(address, "localhost", &truststore, keystore.as_deref())
}

/// The same with the paths of any stores. The server's certificate must name its IP address.
pub fn connect_with(address: SocketAddr, truststore: &str, keystore: Option<&str>) -> TlsStream {
    open(address, &address.ip().to_string(), truststore, keystore)
}

fn open(address: SocketAddr, host: &str, truststore: &str, keystore: Option<&str>) -> TlsStream {
    let mut settings = vec![
        ("security.protocol", "SSL"),
        ("ssl.truststore.location", truststore),
    ];
    settings.extend(keystore.map(|it| ("ssl.keystore.location", it)));
    let tls = client_security(&settings).expect("valid").tls.expect("TLS");
    let session = client_session(&tls, host).expect("readable");
    let socket = TcpStream::connect(address).expect("it listens");
    socket.set_read_timeout(Some(PATIENCE)).expect("a socket");
    StreamOwned::new(session, socket)
}
