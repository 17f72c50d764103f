//! One connection to a Kafka-compatible node. [`session`] decides, and [`blocking`] drives it. [`Client`] combines both, and
//! adds the address and the API to errors.

pub mod blocking;
mod readings;
pub mod session;

use std::io;
use std::net::TcpStream;
use std::time::Duration;

use crate::ClientError;
use crate::io::dial::dial;
use crate::io::listener::RawConnection;
use crate::io::resolver::resolve_address;
use crate::io::socket::Socket;
use crate::io::tls::Channel;
use crate::metadata::config::PeerSecurity;
use crate::protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use crate::protocol::{ApiKey, ErrorCode, Message};
use crate::sasl::impersonation;
use blocking::{Connection, Patience, Stream, host_of};
pub use readings::in_both_readings;
use session::{Fault, Session};

/// The requests that [`Client::send_all`] has in flight. A Ringlog broker handles up to 64 requests of a connection at a time.
const PIPELINED_MAX: usize = 64;

/// The largest accepted response. A fetch response may exceed its limit by one batch.
pub const ANSWER_BYTES_MAX: usize = 1 << 30;

/// The same for an untrusted cluster, from which no records are fetched. The metadata of 200,000 partitions needs a third of it.
const UNTRUSTED_ANSWER_BYTES_MAX: usize = 32 << 20;

/// A whole response of an untrusted cluster must arrive within this multiple of the timeout. The timeout limits only silence.
const UNTRUSTED_ANSWER_TIMEOUTS: u32 = 3;

/// An open connection. Its requests are answered one at a time.
#[derive(Debug)]
pub struct Client {
    connection: Connection,
    address: String,
    timeout: Duration,
    is_broken: bool,
}

/// A response, as bytes.
#[derive(Debug)]
pub struct Answer {
    answer: session::Answer,
    api: &'static str,
    address: String,
}

impl Answer {
    pub fn read<'a, R: Message<'a>>(&'a self) -> Result<R, ClientError> {
        self.answer.decode().map_err(|why| ClientError::Protocol {
            address: self.address.clone(),
            what: self.api,
            why: why.to_string(),
        })
    }
}

impl Client {
    /// Connects with this client id, requests the broker's API versions, and logs in if `security` has an account.
    #[doc(hidden)]
    pub fn connect(
        address: &str,
        id: &str,
        timeout: Duration,
        security: &PeerSecurity,
    ) -> Result<Client, ClientError> {
        Client::dial(address, id, timeout, security, false)
    }

    pub(crate) fn dial(
        address: &str,
        id: &str,
        timeout: Duration,
        security: &PeerSecurity,
        is_untrusted: bool,
    ) -> Result<Client, ClientError> {
        let is_refused = |error: &ClientError| matches!(error, ClientError::Authentication { .. });
        in_both_readings(security, is_refused, || {
            let socket = open(address, timeout)?;
            Client::begin(socket, address, id, timeout, security, is_untrusted)
        })
    }

    /// The same on a socket that is connected already.
    #[doc(hidden)]
    pub fn on_socket(
        socket: TcpStream,
        address: &str,
        id: &str,
        timeout: Duration,
        security: &PeerSecurity,
    ) -> Result<Client, ClientError> {
        Client::begin(socket, address, id, timeout, security, false)
    }

    fn begin(
        socket: TcpStream,
        address: &str,
        id: &str,
        timeout: Duration,
        security: &PeerSecurity,
        is_untrusted: bool,
    ) -> Result<Client, ClientError> {
        let patience = Patience::of(timeout);
        let stream = Stream::new(socket, address, security.tls.as_ref(), patience);
        let stream = stream.map_err(|why| ClientError::Tls {
            address: address.to_owned(),
            why,
        })?;
        let mut session = Session::new(id, host_of(address), security).asking_versions();
        session.is_untrusted = is_untrusted;
        let mut client = Client {
            connection: Connection { stream, session },
            address: address.to_owned(),
            timeout,
            is_broken: false,
        };
        let prepared = client.connection.prepare(patience);
        prepared.map_err(|fault| client.failed(fault))?;
        Ok(client)
    }

    /// Makes this connection act as a user. It loses the permissions of its certificate.
    pub(crate) fn impersonating(mut self, user: &str) -> Result<Client, ClientError> {
        let message = impersonation::message(user);
        let answer = self.send(&SaslAuthenticateRequest {
            auth_bytes: &message,
        })?;
        let response: SaslAuthenticateResponse<'_> = answer.read()?;
        let why = match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => return Ok(self),
            Some(ErrorCode::IllegalSaslState) => "it is a Kafka broker, or an older Ringlog broker",
            _ => response.error_message.unwrap_or("it gives no reason"),
        };
        let what = format!("acting as User:{user} at {}", self.address);
        Err(ClientError::refused(what, why))
    }

    /// The address of the broker.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// True once a request has failed. The connection may still have its answer, so it is of no use.
    pub fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// True if the broker has sent the last answered request to a controller more than once.
    pub(crate) fn was_repeated(&self) -> bool {
        self.connection.session.was_repeated
    }

    /// Changes the time limit for answers.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.is_broken |= self.socket().set_write_timeout(Some(timeout)).is_err();
        self.timeout = timeout;
    }

    /// False if the broker has closed the connection. Between requests, a broker sends only EOF or a TLS close_notify.
    pub(crate) fn is_open(&self) -> bool {
        let socket = self.socket();
        let peeked = socket
            .set_nonblocking(true)
            .and_then(|()| socket.peek(&mut [0]));
        let is_silent = peeked.is_err_and(|it| it.kind() == io::ErrorKind::WouldBlock);
        is_silent && socket.set_nonblocking(false).is_ok()
    }

    fn socket(&self) -> &TcpStream {
        match &self.connection.stream {
            Stream::Plain(socket) => socket,
            Stream::Tls(tls) => &tls.sock,
        }
    }

    /// The version to use of an API.
    #[doc(hidden)]
    pub fn newest_version(&self, api: ApiKey) -> Result<i16, ClientError> {
        let (ours, session) = (api.spec(), &self.connection.session);
        let newest = session.newest(api.code(), ours.min_version, ours.max_version);
        newest.ok_or_else(|| self.failed(Fault::Unsupported(ours.name)))
    }

    /// Sends a request in the newest version that both have, and waits for its answer.
    #[doc(hidden)]
    pub fn send<'m, Q: Message<'m>>(&mut self, request: &Q) -> Result<Answer, ClientError> {
        self.send_up_to(i16::MAX, request)
    }

    /// Sends a request in the newest version up to `newest`, and waits for its answer.
    #[doc(hidden)]
    pub fn send_up_to<'m, Q: Message<'m>>(
        &mut self,
        newest: i16,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        let api = Q::API_KEY.and_then(ApiKey::from_code);
        let api = api.ok_or_else(|| self.failed(Fault::Unsupported(Q::NAME)))?;
        let version = self.newest_version(api)?.min(newest);
        self.send_in(version, request)
    }

    /// The same for a request of Ringlog's own, which is not in the API table.
    pub(crate) fn send_own<'m, Q: Message<'m>>(
        &mut self,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        let version = self.connection.session.version_of::<Q>();
        let version = version.map_err(|fault| self.failed(fault))?;
        self.send_in(version, request)
    }

    fn send_in<'m, Q: Message<'m>>(
        &mut self,
        version: i16,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        let answer = (self.connection).call(version, request, Patience::of(self.timeout));
        self.is_broken |= answer.is_err();
        Ok(Answer {
            answer: answer.map_err(|fault| self.failed(fault))?,
            api: self.connection.session.last_api(),
            address: self.address.clone(),
        })
    }

    /// Sends many requests in few round trips, and passes their answers to `on_answer` in order. Either the requests or the answers
    /// must be small, because no answer is read while requests are written.
    #[doc(hidden)]
    pub fn send_all<'m, Q: Message<'m>>(
        &mut self,
        newest: i16,
        requests: &[Q],
        mut on_answer: impl FnMut(Answer) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        let api = Q::API_KEY.and_then(ApiKey::from_code);
        let api = api.ok_or_else(|| self.failed(Fault::Unsupported(Q::NAME)))?;
        let version = self.newest_version(api)?.min(newest);
        let patience = Patience::of(self.timeout);
        // Any early return leaves answers on the connection.
        let was_broken = std::mem::replace(&mut self.is_broken, true);
        for window in requests.chunks(PIPELINED_MAX) {
            let sent = self.connection.send_all(version, window, patience);
            sent.map_err(|fault| self.failed(fault))?;
            for _ in window {
                let answer = self.connection.receive(patience);
                on_answer(Answer {
                    answer: answer.map_err(|fault| self.failed(fault))?,
                    api: api.spec().name,
                    address: self.address.clone(),
                })?;
            }
        }
        self.is_broken = was_broken;
        Ok(())
    }

    fn failed(&self, fault: Fault) -> ClientError {
        ClientError::of(fault, &self.address, &self.connection.session, self.timeout)
    }

    /// Returns the connection, for a driver on the current executor.
    pub fn into_channel(self) -> io::Result<(Channel, Session)> {
        let (socket, tls) = match self.connection.stream {
            Stream::Plain(socket) => (socket, None),
            Stream::Tls(tls) => (tls.sock, Some(tls.conn)),
        };
        socket.set_read_timeout(None)?;
        socket.set_write_timeout(None)?;
        let socket = Socket::adopt(RawConnection::new(socket)?);
        let channel = match tls {
            Some(tls) => Channel::of_client(socket, tls),
            None => Channel::Plain(socket),
        };
        Ok((channel, self.connection.session))
    }
}

/// Tries the addresses of a name one after the other.
pub fn open(address: &str, timeout: Duration) -> Result<TcpStream, ClientError> {
    let unresolved = |why: io::Error| ClientError::Unresolved {
        address: address.to_owned(),
        why: match why.kind() {
            io::ErrorKind::InvalidInput => {
                io::Error::other("write HOST:PORT, as in 127.0.0.1:9092")
            }
            _ => why,
        },
    };
    let found = resolve_address(address).map_err(unresolved)?;
    dial(&found[..], timeout).map_err(|why| ClientError::Connect {
        address: address.to_owned(),
        why,
    })
}
