//! A mock broker for the tests of this crate.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use crate::protocol::messages::api_versions::ApiVersion;
use crate::protocol::messages::{ApiVersionsResponse, MetadataResponse};
use crate::protocol::{ApiKey, encode_response};

/// Serves one connection, and answers ApiVersions and Metadata itself. `respond` gets the correlation id and the version of any
/// other request. If it returns `None`, the broker sends a part of a response and closes the connection.
pub(crate) fn mock_broker(
    respond: impl Fn(i32, i16) -> Option<Vec<u8>> + Send + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || serve(listener.accept()?.0, respond));
    address
}

/// Serves a connection until either side closes it.
pub(crate) fn serve(
    mut socket: TcpStream,
    respond: impl Fn(i32, i16) -> Option<Vec<u8>>,
) -> io::Result<()> {
    let offered = [
        ApiKey::Metadata,
        ApiKey::FindCoordinator,
        ApiKey::InitProducerId,
    ];
    let offered = offered.map(|api| ApiVersion {
        api_key: api.code(),
        min_version: 0,
        max_version: api.spec().max_version,
    });
    let versions = ApiVersionsResponse {
        api_keys: offered.into(),
        ..Default::default()
    };
    loop {
        let mut length = [0; 4];
        socket.read_exact(&mut length)?;
        let mut request = vec![0; u32::from_be_bytes(length) as usize];
        socket.read_exact(&mut request)?;
        let [key, version] = [0, 2].map(|at| i16::from_be_bytes([request[at], request[at + 1]]));
        let id = i32::from_be_bytes(request[4..8].try_into().unwrap());
        let response = match ApiKey::from_code(key) {
            Some(ApiKey::ApiVersions) => encode_response(id, version, &versions).unwrap().buf,
            Some(ApiKey::Metadata) => {
                let metadata = MetadataResponse::default();
                encode_response(id, version, &metadata).unwrap().buf
            }
            _ => match respond(id, version) {
                Some(response) => response,
                None => return socket.write_all(&[0, 0, 0, 8, 0]),
            },
        };
        socket.write_all(&response)?;
    }
}
