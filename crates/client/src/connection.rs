//! A client for any Kafka-compatible node. [`session`] decides, and [`blocking`] drives it. [`Client`] is that for tools, with
//! errors for their users.

pub mod blocking;
mod readings;
pub mod session;

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use thiserror::Error;

use crate::io::dial::dial;
use crate::io::listener::RawConnection;
use crate::io::socket::Socket;
use crate::io::tls::Channel;
use crate::metadata::config::PeerSecurity;
use crate::protocol::{ApiKey, ErrorCode, Message};
use blocking::{Connection, Patience, Stream, host_of};
pub use readings::in_both_readings;
use session::{Fault, Session};

/// The largest accepted response. A fetch response may exceed its limit by one batch.
pub const ANSWER_BYTES_MAX: usize = 1 << 30;

/// The reasons why a request has no answer.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The name cannot be resolved, or the text is not an address.
    #[error("cannot resolve the address {address}: {why}")]
    Unresolved { address: String, why: io::Error },
    /// The connection failed.
    #[error("cannot connect to {address}: {why}")]
    Connect { address: String, why: io::Error },
    /// The handshake failed.
    #[error("cannot connect to {address} with TLS: {why}")]
    Tls { address: String, why: io::Error },
    /// The broker takes too long to answer.
    #[error("{address} has not answered {what} within {seconds} s (--timeout)")]
    Slow {
        address: String,
        what: &'static str,
        /// The time limit.
        seconds: u64,
    },
    /// The connection broke.
    #[error("lost the connection to {address} during {what}: {why}")]
    Lost {
        address: String,
        what: &'static str,
        why: io::Error,
    },
    /// The response does not match the request.
    #[error("invalid response from {address} to {what}: {why}")]
    Protocol {
        address: String,
        what: &'static str,
        why: String,
    },
    /// The broker does not support an API, or none of the versions that this client supports.
    #[error("{address} supports no version of {api} that this program supports")]
    Unsupported { address: String, api: &'static str },
    /// The cluster has not chosen a leader or coordinator yet, or it is loading.
    #[error("{what} is not possible yet: {why}")]
    NotYet {
        what: String,
        /// Kafka's name of the error.
        why: String,
    },
    /// The cluster does not have a topic, a group or a node.
    #[error("the {kind} {name} does not exist{hint}")]
    Unknown {
        kind: &'static str,
        name: String,
        hint: &'static str,
    },
    /// The broker refused the request.
    #[error("{what} was refused: {why}")]
    Refused {
        what: String,
        /// Kafka's name of the error, and the broker's message if it sent one.
        why: String,
    },
}

impl ClientError {
    /// True if the broker has answered with this error.
    pub fn is(&self, code: ErrorCode) -> bool {
        matches!(self, ClientError::Refused { why, .. } | ClientError::NotYet { why, .. }
            if why.split(':').next() == Some(code.name()))
    }

    /// True if the broker is not there, or has gone. A request that was under way may have taken effect.
    pub fn is_absence(&self) -> bool {
        match self {
            ClientError::Unresolved { .. }
            | ClientError::Connect { .. }
            | ClientError::Slow { .. }
            | ClientError::Lost { .. } => true,
            ClientError::Tls { why, .. } => matches!(
                why.kind(),
                io::ErrorKind::TimedOut
                    | io::ErrorKind::UnexpectedEof
                    | io::ErrorKind::ConnectionReset
            ),
            _ => false,
        }
    }

    /// Explains a fault of the session with this broker.
    pub fn of(fault: Fault, address: &str, session: &Session, timeout: Duration) -> ClientError {
        let (address, what) = (address.to_owned(), session.last_api());
        match fault {
            Fault::Io(why) => match why.kind() {
                io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => ClientError::Slow {
                    address,
                    what,
                    seconds: timeout.as_secs(),
                },
                io::ErrorKind::UnexpectedEof => ClientError::Lost {
                    address,
                    what,
                    why: io::Error::other("the broker closed it"),
                },
                _ => ClientError::Lost { address, what, why },
            },
            Fault::Protocol(why) => ClientError::Protocol { address, what, why },
            Fault::Unsupported(api) => ClientError::Unsupported { address, api },
            Fault::Refused { what, why } => ClientError::Refused { what, why },
        }
    }
}

/// Errors that end when the cluster has chosen a leader or coordinator, and that one has loaded its data.
const NOT_YET: [ErrorCode; 5] = [
    ErrorCode::LeaderNotAvailable,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::NotCoordinator,
];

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
    api: ApiKey,
    address: String,
}

impl Answer {
    pub fn read<'a, R: Message<'a>>(&'a self) -> Result<R, ClientError> {
        self.answer.decode().map_err(|why| ClientError::Protocol {
            address: self.address.clone(),
            what: self.api.spec().name,
            why: why.to_string(),
        })
    }
}

impl Client {
    /// Connects with this client id, requests the broker's API versions, and logs in if `security` has an account.
    pub fn connect_with(
        address: &str,
        id: &'static str,
        timeout: Duration,
        security: &PeerSecurity,
    ) -> Result<Client, ClientError> {
        let is_refused = |error: &ClientError| matches!(error, ClientError::Refused { .. });
        in_both_readings(security, is_refused, || {
            Client::over(open(address, timeout)?, address, id, timeout, security)
        })
    }

    /// The same on a socket that is connected already.
    pub fn over(
        socket: TcpStream,
        address: &str,
        id: &'static str,
        timeout: Duration,
        security: &PeerSecurity,
    ) -> Result<Client, ClientError> {
        let patience = Patience::of(timeout);
        let stream = Stream::new(socket, address, security.tls.as_ref(), patience);
        let stream = stream.map_err(|why| ClientError::Tls {
            address: address.to_owned(),
            why,
        })?;
        let session = Session::new(id, host_of(address), security).asking_versions();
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

    /// The address of the broker.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// True once a request has failed. The connection may still have its answer, so it is of no use.
    pub fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Changes the time limit for answers.
    pub fn set_timeout(&mut self, timeout: Duration) {
        let socket = match &self.connection.stream {
            Stream::Plain(socket) => socket,
            Stream::Tls(tls) => &tls.sock,
        };
        self.is_broken |= socket.set_write_timeout(Some(timeout)).is_err();
        self.timeout = timeout;
    }

    /// The version to use of an API.
    pub fn version_of(&self, api: ApiKey) -> Result<i16, ClientError> {
        let (ours, session) = (api.spec(), &self.connection.session);
        let newest = session.newest(api.code(), ours.min_version, ours.max_version);
        newest.ok_or_else(|| self.failed(Fault::Unsupported(ours.name)))
    }

    /// Sends a request in the newest version that both have, and waits for its answer.
    pub fn call<'m, Q: Message<'m>>(
        &mut self,
        api: ApiKey,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        self.exchange(api, self.version_of(api)?, request)
    }

    /// Sends a request in the newest version up to `newest`, and waits for its answer.
    pub fn call_up_to<'m, Q: Message<'m>>(
        &mut self,
        api: ApiKey,
        newest: i16,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        self.exchange(api, self.version_of(api)?.min(newest), request)
    }

    fn exchange<'m, Q: Message<'m>>(
        &mut self,
        api: ApiKey,
        version: i16,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        debug_assert_eq!(Q::API_KEY, Some(api.code()));
        let answer = (self.connection).call(version, request, Patience::of(self.timeout));
        self.is_broken |= answer.is_err();
        Ok(Answer {
            answer: answer.map_err(|fault| self.failed(fault))?,
            api,
            address: self.address.clone(),
        })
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
    let found = Vec::from_iter(address.to_socket_addrs().map_err(unresolved)?);
    dial(&found[..], timeout).map_err(|why| ClientError::Connect {
        address: address.to_owned(),
        why,
    })
}

/// Returns an error if the code of a response is an error.
pub fn check(code: i16, what: impl FnOnce() -> String) -> Result<(), ClientError> {
    check_with(code, None, what)
}

/// Returns an error with the broker's message if the code of a response is an error.
pub fn check_with(
    code: i16,
    said: Option<&str>,
    what: impl FnOnce() -> String,
) -> Result<(), ClientError> {
    if code == ErrorCode::None.code() {
        return Ok(());
    }
    let what = what();
    if NOT_YET.iter().any(|not_yet| not_yet.code() == code) {
        let why = error_name(code);
        return Err(ClientError::NotYet { what, why });
    }
    let why = explained(code, said);
    Err(ClientError::Refused { what, why })
}

/// The name of an error code, with the broker's message if it has sent one.
fn explained(code: i16, said: Option<&str>) -> String {
    match said.filter(|said| !said.is_empty()) {
        Some(said) => format!("{}: {said}", error_name(code)),
        None => error_name(code),
    }
}

/// The name of an error code.
pub fn error_name(code: i16) -> String {
    match ErrorCode::from_code(code) {
        Some(code) => code.name().to_owned(),
        None => format!("ERROR_{code}"),
    }
}
