//! Encryption and logins for the connections of tools.

use std::io::{self, Read, Write};
use std::net::TcpStream;

use rustls::{ClientConnection, StreamOwned};

use super::{Client, ClientError, check_with};
use crate::io::random;
use crate::metadata::config::PeerTls;
use crate::protocol::ApiKey;
use crate::protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use crate::sasl::client::{Account, Visit};
use crate::tls::client_session;

/// A socket, with or without TLS.
#[derive(Debug)]
pub enum Stream {
    Plain(TcpStream),
    Tls(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Stream {
    /// Completes the handshake, if `tls` asks for one.
    pub fn new(mut socket: TcpStream, address: &str, tls: Option<&PeerTls>) -> io::Result<Stream> {
        let Some(tls) = tls else {
            return Ok(Stream::Plain(socket));
        };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let mut session = client_session(tls, host)?;
        while session.is_handshaking() {
            session.complete_io(&mut socket)?;
        }
        Ok(Stream::Tls(Box::new(StreamOwned::new(session, socket))))
    }

    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Stream::Plain(socket) => socket.write_all(bytes),
            Stream::Tls(tls) => tls.write_all(bytes).and_then(|()| tls.flush()),
        }
    }

    /// Reads text until the connection ends.
    pub fn read_rest(&mut self, bytes_max: u64) -> io::Result<String> {
        match self {
            Stream::Plain(socket) => io::read_to_string(socket.take(bytes_max)),
            Stream::Tls(tls) => io::read_to_string(tls.take(bytes_max)),
        }
    }

    pub(super) fn read_exact(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        match self {
            Stream::Plain(socket) => socket.read_exact(bytes),
            Stream::Tls(tls) => tls.read_exact(bytes),
        }
    }
}

impl Client {
    pub(super) fn log_in(&mut self, account: &Account) -> Result<(), ClientError> {
        let mechanism = account.mechanism.name();
        let what = || format!("the login as {} with {mechanism}", account.user);
        let request = SaslHandshakeRequest { mechanism };
        let answer = self.call(ApiKey::SaslHandshake, &request)?;
        let response: SaslHandshakeResponse<'_> = answer.read()?;
        let offered = match response.mechanisms.is_empty() {
            true => "the listener has no logins".to_owned(),
            false => format!("the listener offers {}", response.mechanisms.join(", ")),
        };
        check_with(response.error_code, Some(&offered), what)?;
        let refused = |why| ClientError::Refused { what: what(), why };
        let (mut visit, mut heard) = (Visit::new(account, random::text()), Vec::new());
        while let Some(message) = visit.step(&heard).map_err(refused)? {
            let request = SaslAuthenticateRequest {
                auth_bytes: &message,
            };
            let answer = self.call(ApiKey::SaslAuthenticate, &request)?;
            let response: SaslAuthenticateResponse<'_> = answer.read()?;
            check_with(response.error_code, response.error_message, what)?;
            heard = response.auth_bytes.to_vec();
        }
        Ok(())
    }
}
