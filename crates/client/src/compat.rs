//! The released error types, and the released functions that return them. `ringlog-net` and `ringlog-tools` re-export them.
//!
//! A released [`ClientError`] has the error code only in its text. Ringlog's own code creates one only where a released type or
//! signature demands it, and never decides by it.

mod cluster;

use std::io;
use std::net::TcpStream;
use std::time::Duration;

use thiserror::Error;

pub use crate::error::released::ClientError;
use crate::metadata::config::PeerSecurity;
use crate::protocol::{ApiKey, ErrorCode, Message};
use crate::session::{Fault, Session};
use crate::values::{Position, PositionError};
use crate::{Client, ClientError as Typed, Entity};
pub use cluster::Cluster;

/// The reasons why a command fails.
#[derive(Debug, Error)]
pub enum CommandError {
    #[error(transparent)]
    Client(#[from] ClientError),
    /// No broker accepts a connection.
    #[error("{0}: start the broker, or name another one with --server HOST:PORT")]
    NoServer(ClientError),
    /// The broker closes a connection without TLS or a login.
    #[error(
        "{0}: if the listener needs TLS or authentication, give the settings with --command-config FILE"
    )]
    NotLetIn(ClientError),
    /// The arguments do not fit the cluster.
    #[error("{0}")]
    Usage(String),
    /// A file has wrong settings. The message has one line for each.
    #[error("{0}")]
    Settings(String),
    #[error("cannot read the input or print the result: {0}")]
    Io(#[from] io::Error),
}

/// Converts the variants that both error types have, and leaves the others to the given arms.
macro_rules! convert {
    ($error:expr, $from:ident => $to:ident, { $($arms:tt)* }) => {
        match $error {
            $from::Unresolved { address, why } => $to::Unresolved { address, why },
            $from::Connect { address, why } => $to::Connect { address, why },
            $from::Tls { address, why } => $to::Tls { address, why },
            $from::Slow { address, what, seconds } => $to::Slow { address, what, seconds },
            $from::Lost { address, what, why } => $to::Lost { address, what, why },
            $from::Protocol { address, what, why } => $to::Protocol { address, what, why },
            $from::Unsupported { address, api } => $to::Unsupported { address, api },
            $($arms)*
        }
    };
}

impl From<Typed> for ClientError {
    fn from(error: Typed) -> ClientError {
        convert!(error, Typed => ClientError, {
            Typed::NotYet { what, why, .. } => ClientError::NotYet { what, why },
            Typed::Unknown { kind, name, hint } => ClientError::Unknown { kind: kind.noun(), name, hint },
            Typed::Refused { what, why, .. } | Typed::Authentication { what, why, .. } => ClientError::Refused { what, why },
            Typed::Invalid(why) => ClientError::Refused { what: "the request".to_owned(), why },
        })
    }
}

impl From<Typed> for CommandError {
    fn from(error: Typed) -> CommandError {
        match error {
            Typed::Invalid(why) => CommandError::Usage(why),
            other => CommandError::Client(other.into()),
        }
    }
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
        Typed::of(fault, address, session, timeout).into()
    }

    /// For the error of a program's own closure, which the retry policy has to judge.
    fn into_typed(self) -> Typed {
        let mut codes = (-1..=i16::from(u8::MAX)).filter_map(ErrorCode::from_code);
        let code = codes.find(|code| self.is(*code));
        convert!(self, ClientError => Typed, {
            ClientError::NotYet { what, why } => Typed::NotYet { what, why, code },
            ClientError::Unknown { kind, name, hint } => Typed::Unknown { kind: Entity::Other(kind), name, hint },
            ClientError::Refused { what, why } => Typed::Refused { what, why, code },
        })
    }
}

/// A response, as bytes.
#[derive(Debug)]
pub struct Answer(#[doc(hidden)] pub crate::Answer);

impl Answer {
    pub fn read<'a, R: Message<'a>>(&'a self) -> Result<R, ClientError> {
        Ok(self.0.read()?)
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
        Ok(Client::connect(address, id, timeout, security)?)
    }

    /// The same on a socket that is connected already.
    pub fn over(
        socket: TcpStream,
        address: &str,
        id: &'static str,
        timeout: Duration,
        security: &PeerSecurity,
    ) -> Result<Client, ClientError> {
        Ok(Client::on_socket(socket, address, id, timeout, security)?)
    }

    /// The version to use of an API.
    pub fn version_of(&self, api: ApiKey) -> Result<i16, ClientError> {
        Ok(self.newest_version(api)?)
    }

    /// Sends a request in the newest version that both have, and waits for its answer.
    pub fn call<'m, Q: Message<'m>>(
        &mut self,
        _: ApiKey,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        Ok(Answer(self.send(request)?))
    }

    /// Sends a request in the newest version up to `newest`, and waits for its answer.
    pub fn call_up_to<'m, Q: Message<'m>>(
        &mut self,
        _: ApiKey,
        newest: i16,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        Ok(Answer(self.send_up_to(newest, request)?))
    }
}

/// Tries the addresses of a name one after the other.
pub fn open(address: &str, timeout: Duration) -> Result<TcpStream, ClientError> {
    Ok(crate::open(address, timeout)?)
}

/// Returns an error if the code of a response is an error.
pub fn check(code: i16, what: impl FnOnce() -> String) -> Result<(), ClientError> {
    Ok(crate::check(code, what)?)
}

/// Returns an error with the broker's message if the code of a response is an error.
pub fn check_with(
    code: i16,
    said: Option<&str>,
    what: impl FnOnce() -> String,
) -> Result<(), ClientError> {
    Ok(crate::check_with(code, said, what)?)
}

impl Position {
    /// Reads `earliest`, `latest`, an offset, or a time such as `2h-ago` or `2026-12-24T18:00`.
    pub fn parse(text: &str) -> Result<Position, String> {
        text.parse().map_err(|why: PositionError| why.to_string())
    }
}

/// Finds the leaders of partitions, and asks them for offsets.
pub mod leaders {
    use std::collections::BTreeMap;
    use std::time::Instant;

    use super::{Answer, Client, ClientError, ErrorCode};
    pub use crate::leaders::{EARLIEST, Isolation, LATEST, Metadata, Partition, Place, Topic};
    use crate::{leaders, retry};

    pub fn patiently<T>(
        deadline: Instant,
        mut request: impl FnMut() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let typed = || request().map_err(ClientError::into_typed);
        Ok(retry::retry_until(deadline, typed)?)
    }

    pub fn ask(client: &mut Client, names: Option<&[&str]>) -> Result<Answer, ClientError> {
        Ok(Answer(leaders::ask(client, names)?))
    }

    pub fn describe(client: &mut Client, names: Option<&[&str]>) -> Result<Metadata, ClientError> {
        Ok(leaders::describe(client, names)?)
    }

    pub fn unknown_topic(name: &str) -> ClientError {
        leaders::unknown_topic(name).into()
    }

    pub fn offsets(
        leader: &mut Client,
        partitions: &[(&str, i32)],
        wanted: (i64, Isolation),
        is_left_out: &mut dyn FnMut(&Place, ErrorCode) -> bool,
    ) -> Result<BTreeMap<Place, i64>, ClientError> {
        Ok(leaders::offsets(leader, partitions, wanted, is_left_out)?)
    }
}

#[test]
fn released_errors_keep_their_variants_texts_and_codes() {
    for code in [ErrorCode::NotCoordinator, ErrorCode::RequestTimedOut] {
        let typed = crate::check_with(code.code(), Some("why"), || "it".to_owned()).unwrap_err();
        let text = typed.to_string();
        let released = ClientError::from(typed);
        let is_not_yet = matches!(released, ClientError::NotYet { .. });
        assert_eq!(is_not_yet, code == ErrorCode::NotCoordinator);
        assert_eq!(released.to_string(), text);
        assert!(released.is(code) && released.into_typed().is(code));
    }
}

#[test]
fn a_failed_authentication_keeps_its_text_and_code() {
    let code = ErrorCode::SaslAuthenticationFailed;
    let typed = Typed::Authentication {
        what: "authentication with PLAIN".to_owned(),
        why: crate::error::explained(code.code(), Some("no")),
        failure: crate::LoginFailure::Credentials,
    };
    let text = "authentication with PLAIN failed: SASL_AUTHENTICATION_FAILED: no";
    assert_eq!(typed.to_string(), text);
    let released = ClientError::from(typed);
    assert_eq!(released.to_string(), text);
    assert!(released.is(code) && released.into_typed().is(code));
}
