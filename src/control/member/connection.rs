//! A blocking connection to a controller. Every call has a time limit.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::time::{Duration, Instant};

use rustls::StreamOwned;

use crate::base::MonoMs;
use crate::io::clock;
use crate::io::dial::dial;
use crate::limits::{CONTROLLER_CHECK_MS, CONTROLLER_SILENCE_MS_MAX, PEER_RESPONSE_BYTES_MAX};
use crate::metadata::config::PeerSecurity;
use crate::net::kerberos::begin_visit;
use crate::net::provider;
use crate::net::tls::client_session;
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse,
    SaslHandshakeRequest, SaslHandshakeResponse,
};
use crate::protocol::{Message, Reader, decode_header_for, encode_request};
use crate::sasl::client::renewal_ms;

/// A socket, with or without TLS.
trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

pub struct Connection {
    stream: Box<dyn Stream>,
    /// The lowest and the highest version of each API.
    pub versions: BTreeMap<i16, (i16, i16)>,
    /// The client id for the controller's logs.
    name: String,
    last_id: i32,
    /// The time of the next login, its settings, and the other host.
    renewal: Option<(MonoMs, PeerSecurity, String)>,
}

/// The body of a response.
pub struct Answer {
    frame: Vec<u8>,
    body_at: usize,
    version: i16,
}

impl Answer {
    pub fn read<'a, R: Message<'a>>(&'a self) -> io::Result<R> {
        let body = self.frame.get(self.body_at..).unwrap_or_default();
        R::from_bytes(body, self.version).map_err(io::Error::other)
    }
}

impl Connection {
    /// Connects to `host:port`, and asks for the versions of the APIs there.
    pub fn open(address: &str, name: &str, security: &PeerSecurity) -> io::Result<Connection> {
        let mut connection = Connection {
            stream: open_stream(address, security)?,
            versions: BTreeMap::new(),
            name: name.to_owned(),
            last_id: 0,
            renewal: None,
        };
        // Version 0 names all APIs, and everyone supports it.
        let answer = connection.exchange(0, &ApiVersionsRequest::default(), &SOON)?;
        let response: ApiVersionsResponse<'_> = answer.read()?;
        let versions = response.api_keys.iter();
        connection.versions = versions
            .map(|it| (it.api_key, (it.min_version, it.max_version)))
            .collect();
        connection.log_in(security, host_of(address))?;
        Ok(connection)
    }

    /// Logs in with SASL, if the controller wants that.
    fn log_in(&mut self, security: &PeerSecurity, host: &str) -> io::Result<()> {
        let Some(account) = &provider::account(security)? else {
            return Ok(());
        };
        let mechanism = account.mechanism.name();
        let answer = self.exchange(1, &SaslHandshakeRequest { mechanism }, &SOON)?;
        let response: SaslHandshakeResponse<'_> = answer.read()?;
        if response.error_code != 0 {
            let offered = response.mechanisms.join(", ");
            let why = format!("it does not offer the SASL mechanism {mechanism}, but {offered}");
            return Err(io::Error::other(why));
        }
        let mut visit = begin_visit(account, host)?;
        let mut heard = Vec::new();
        while let Some(message) = visit.step(&heard).map_err(io::Error::other)? {
            let request = SaslAuthenticateRequest {
                auth_bytes: &message,
            };
            let answer = self.exchange(1, &request, &SOON)?;
            let response: SaslAuthenticateResponse<'_> = answer.read()?;
            if response.error_code != 0 {
                let why = response.error_message.unwrap_or("it refuses the login");
                return Err(io::Error::other(why.to_owned()));
            }
            heard = response.auth_bytes.to_vec();
            self.renewal = renewal_ms(response.session_lifetime_ms).map(|ms| {
                (
                    clock::now().mono.plus_ms(ms),
                    security.clone(),
                    host.to_owned(),
                )
            });
        }
        Ok(())
    }

    /// Sends a request in the newest version that both sides have, and waits for its response, which takes no work.
    pub fn call<'m, Q: Message<'m>>(&mut self, request: &Q) -> io::Result<Answer> {
        self.call_within(request, &SOON)
    }

    /// Does the same for a request that may take longer. Gives up after this time without a byte, or once `is_wanted` returns
    /// false.
    pub fn call_while<'m, Q: Message<'m>>(
        &mut self,
        request: &Q,
        silence_ms_max: u64,
        is_wanted: &dyn Fn() -> bool,
    ) -> io::Result<Answer> {
        let patience = Patience {
            silence_ms_max,
            is_wanted,
        };
        self.call_within(request, &patience)
    }

    fn call_within<'m, Q: Message<'m>>(
        &mut self,
        request: &Q,
        patience: &Patience<'_>,
    ) -> io::Result<Answer> {
        let known = Q::API_KEY.and_then(|key| self.versions.get(&key));
        let (lowest, highest) = *known.ok_or_else(|| unsupported::<Q>())?;
        let version = highest.min(Q::MAX_VERSION);
        if version < lowest.max(Q::MIN_VERSION) {
            return Err(unsupported::<Q>());
        }
        if let Some((_, security, host)) = self.renewal.take_if(|it| it.0 < clock::now().mono) {
            self.log_in(&security, &host)?;
        }
        self.exchange(version, request, patience)
    }

    fn exchange<'m, Q: Message<'m>>(
        &mut self,
        version: i16,
        request: &Q,
        patience: &Patience<'_>,
    ) -> io::Result<Answer> {
        self.last_id = self.last_id.wrapping_add(1);
        let encoded = encode_request(self.last_id, Some(&self.name), version, request);
        self.stream
            .write_all(&encoded.map_err(io::Error::other)?.buf)?;
        self.stream.flush()?;
        let length = self.read(LENGTH_BYTES, patience)?;
        let length = length.try_into().map(i32::from_be_bytes).unwrap_or(-1);
        let len = usize::try_from(length).ok();
        let len = len.filter(|len| *len <= PEER_RESPONSE_BYTES_MAX);
        let len = len.ok_or_else(|| io::Error::other("invalid response: is it a controller?"))?;
        let frame = self.read(len, patience)?;
        let mut reader = Reader::new(&frame);
        let id = decode_header_for::<Q>(&mut reader, version).map_err(io::Error::other)?;
        if id != self.last_id {
            return Err(io::Error::other("the response belongs to another request"));
        }
        let body_at = reader.position();
        Ok(Answer {
            frame,
            body_at,
            version,
        })
    }

    /// Reads so many bytes. The stream's own time limit is short, and only lets this function check its patience.
    fn read(&mut self, len: usize, patience: &Patience<'_>) -> io::Result<Vec<u8>> {
        let (mut bytes, mut heard) = (Vec::new(), Instant::now());
        while bytes.len() < len {
            let before = bytes.len();
            match (&mut self.stream)
                .take((len - before) as u64)
                .read_to_end(&mut bytes)
            {
                Ok(_) if bytes.len() < len => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(_) => {}
                Err(error)
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) =>
                {
                    if bytes.len() > before {
                        heard = Instant::now();
                    }
                    patience.check(heard)?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(bytes)
    }
}

fn open_stream(address: &str, security: &PeerSecurity) -> io::Result<Box<dyn Stream>> {
    let timeout = Duration::from_millis(CONTROLLER_SILENCE_MS_MAX);
    let mut socket = dial(address, timeout)?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(Duration::from_millis(CONTROLLER_CHECK_MS)))?;
    socket.set_write_timeout(Some(timeout))?;
    let Some(tls) = &security.tls else {
        return Ok(Box::new(socket));
    };
    let (mut session, begun) = (client_session(tls, host_of(address))?, Instant::now());
    while session.is_handshaking() {
        match session.complete_io(&mut socket) {
            Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
            _ => SOON.check(begun)?,
        }
    }
    Ok(Box::new(StreamOwned::new(session, socket)))
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// How long to wait for a response.
struct Patience<'a> {
    /// The longest time without a byte.
    silence_ms_max: u64,
    /// False if another controller has taken over.
    is_wanted: &'a dyn Fn() -> bool,
}

const SOON: Patience<'static> = Patience {
    silence_ms_max: CONTROLLER_SILENCE_MS_MAX,
    is_wanted: &|| true,
};

impl Patience<'_> {
    /// Fails if the last byte has arrived too long ago.
    fn check(&self, heard: Instant) -> io::Result<()> {
        if heard.elapsed() >= Duration::from_millis(self.silence_ms_max) {
            let why = format!("no answer for {} s", self.silence_ms_max / 1000);
            return Err(io::Error::new(ErrorKind::TimedOut, why));
        }
        match (self.is_wanted)() {
            true => Ok(()),
            false => Err(io::Error::other("another controller may have taken over")),
        }
    }
}

fn unsupported<'m, Q: Message<'m>>() -> io::Error {
    let text = format!("the controller does not support {}", Q::NAME);
    io::Error::new(io::ErrorKind::Unsupported, text)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::limits::PEER_RESPONSE_MS_MAX;

    /// A controller that is frozen accepts connections, and does not answer.
    #[test]
    fn a_silent_controller_is_left_soon() {
        let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = frozen.local_addr().unwrap().to_string();
        let begun = Instant::now();
        let opened = Connection::open(&address, "broker-1", &PeerSecurity::default());
        assert_eq!(opened.err().unwrap().kind(), ErrorKind::TimedOut);
        assert!(begun.elapsed() < Duration::from_millis(PEER_RESPONSE_MS_MAX / 2));
    }

    #[test]
    fn nobody_waits_for_a_controller_that_was_replaced() {
        let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = frozen.local_addr().unwrap().to_string();
        let mut connection = Connection {
            stream: open_stream(&address, &PeerSecurity::default()).unwrap(),
            versions: BTreeMap::from([(18, (0, 4))]),
            name: String::new(),
            last_id: 0,
            renewal: None,
        };
        let begun = Instant::now();
        let request = ApiVersionsRequest::default();
        let replaced = connection.call_while(&request, PEER_RESPONSE_MS_MAX, &|| false);
        assert!(replaced.is_err());
        let silent = connection.call_while(&request, CONTROLLER_CHECK_MS, &|| true);
        assert!(silent.is_err());
        assert!(begun.elapsed() < Duration::from_millis(PEER_RESPONSE_MS_MAX / 2));
    }
}
