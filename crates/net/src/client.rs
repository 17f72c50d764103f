//! A blocking connection to any Kafka-compatible broker, for tools. Every call has a time limit.

mod security;

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::time::Duration;

use thiserror::Error;

use crate::io::listener::RawConnection;
use crate::io::socket::Socket;
use crate::io::tls::Channel;
use crate::metadata::config::PeerSecurity;
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use crate::protocol::{
    ApiKey, EncodeError, ErrorCode, Message, Reader, decode_response_header, encode_request,
};
pub use security::Stream;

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

/// Errors that end when the cluster has chosen a leader or coordinator, and that one has loaded its data.
const NOT_YET: [ErrorCode; 5] = [
    ErrorCode::LeaderNotAvailable,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::NotCoordinator,
];

/// The newest version of each API that both the broker and this client support.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Versions(BTreeMap<ApiKey, i16>);

impl Versions {
    /// The versions that both sides support, from the broker's response.
    fn common(told: &ApiVersionsResponse<'_>) -> Versions {
        let common = told.api_keys.iter().filter_map(|theirs| {
            let api = ApiKey::from_code(theirs.api_key)?;
            let ours = api.spec();
            let newest = theirs.max_version.min(ours.max_version);
            (newest >= theirs.min_version.max(ours.min_version)).then_some((api, newest))
        });
        Versions(common.collect())
    }

    /// The version to use, if any.
    pub fn of(&self, api: ApiKey) -> Option<i16> {
        self.0.get(&api).copied()
    }
}

/// An open connection. Its requests are answered one at a time.
#[derive(Debug)]
pub struct Client {
    stream: Stream,
    address: String,
    id: &'static str,
    versions: Versions,
    correlation_id: i32,
    timeout: Duration,
}

/// A response, as bytes.
#[derive(Debug)]
pub struct Answer {
    frame: Vec<u8>,
    body: usize,
    version: i16,
    api: ApiKey,
    address: String,
}

impl Answer {
    pub fn read<'a, R: Message<'a>>(&'a self) -> Result<R, ClientError> {
        let body = self.frame.get(self.body..).unwrap_or_default();
        R::from_bytes(body, self.version).map_err(|why| ClientError::Protocol {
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
        let stream = Stream::new(open(address, timeout)?, address, security.tls.as_ref());
        let stream = stream.map_err(|why| ClientError::Tls {
            address: address.to_owned(),
            why,
        })?;
        let mut client = Client {
            stream,
            address: address.to_owned(),
            id,
            versions: Versions::default(),
            correlation_id: 0,
            timeout,
        };
        // Every broker supports version 0.
        let answer = client.exchange(ApiKey::ApiVersions, 0, &ApiVersionsRequest::default())?;
        let told: ApiVersionsResponse<'_> = answer.read()?;
        check(told.error_code, || "ApiVersions".to_owned())?;
        client.versions = Versions::common(&told);
        if let Some(account) = &security.account {
            client.log_in(account)?;
        }
        Ok(client)
    }

    /// The address of the broker.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The version to use of an API.
    pub fn version_of(&self, api: ApiKey) -> Result<i16, ClientError> {
        let unsupported = || ClientError::Unsupported {
            address: self.address.clone(),
            api: api.spec().name,
        };
        self.versions.of(api).ok_or_else(unsupported)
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
        let what = api.spec().name;
        self.correlation_id += 1;
        let wrong = |why: String| ClientError::Protocol {
            address: self.address.clone(),
            what,
            why,
        };
        let encoded = encode_request(self.correlation_id, Some(self.id), version, request)
            .map_err(|why: EncodeError| wrong(why.to_string()))?;
        let broken = |why: io::Error| match why.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => ClientError::Slow {
                address: self.address.clone(),
                what,
                seconds: self.timeout.as_secs(),
            },
            io::ErrorKind::UnexpectedEof => ClientError::Lost {
                address: self.address.clone(),
                what,
                why: io::Error::other("the broker closed it"),
            },
            _ => ClientError::Lost {
                address: self.address.clone(),
                what,
                why,
            },
        };
        self.stream.send(&encoded.buf).map_err(broken)?;
        let mut length = [0; LENGTH_BYTES];
        self.stream.read_exact(&mut length).map_err(broken)?;
        let claimed = i32::from_be_bytes(length);
        let len = usize::try_from(claimed)
            .ok()
            .filter(|len| *len <= ANSWER_BYTES_MAX);
        let len =
            len.ok_or_else(|| wrong(format!("a frame of {claimed} bytes: is it a Kafka broker?")))?;
        let mut frame = vec![0; len];
        self.stream.read_exact(&mut frame).map_err(broken)?;
        let mut reader = Reader::new(&frame);
        let id = decode_response_header(&mut reader, api, version);
        match id.map_err(|why| wrong(why.to_string()))? {
            id if id == self.correlation_id => {}
            id => {
                return Err(wrong(format!(
                    "correlation id {id}, not {}",
                    self.correlation_id
                )));
            }
        }
        Ok(Answer {
            body: reader.position(),
            frame,
            version,
            api,
            address: self.address.clone(),
        })
    }

    /// Returns the connection, for use on the current executor.
    pub fn into_channel(self) -> io::Result<Channel> {
        let (socket, session) = match self.stream {
            Stream::Plain(socket) => (socket, None),
            Stream::Tls(tls) => (tls.sock, Some(tls.conn)),
        };
        socket.set_read_timeout(None)?;
        socket.set_write_timeout(None)?;
        let socket = Socket::adopt(RawConnection::new(socket)?);
        Ok(match session {
            Some(session) => Channel::of_client(socket, session),
            None => Channel::Plain(socket),
        })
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
    let mut last = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    for found in address.to_socket_addrs().map_err(unresolved)? {
        match connect(&found, timeout) {
            Ok(stream) => return Ok(stream),
            Err(why) => last = why,
        }
    }
    Err(ClientError::Connect {
        address: address.to_owned(),
        why: last,
    })
}

fn connect(address: &SocketAddr, timeout: Duration) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(address, timeout)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    Ok(stream)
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
    let name = error_name(code);
    if NOT_YET.iter().any(|not_yet| not_yet.code() == code) {
        let what = what();
        return Err(ClientError::NotYet { what, why: name });
    }
    let said = said.filter(|said| !said.is_empty());
    Err(ClientError::Refused {
        what: what(),
        why: said.map_or(name.clone(), |said| format!("{name}: {said}")),
    })
}

/// The name of an error code.
pub fn error_name(code: i16) -> String {
    match ErrorCode::from_code(code) {
        Some(code) => code.name().to_owned(),
        None => format!("ERROR_{code}"),
    }
}
