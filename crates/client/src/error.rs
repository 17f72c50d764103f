//! The client's errors. Code decides by their variants and error codes. The text fields are only for people.

pub(crate) mod released;

use std::io;
use std::time::Duration;

use thiserror::Error;

use crate::protocol::ErrorCode;
use crate::retry::NOT_YET;
use crate::session::{Fault, Session};

/// The reasons why a request fails.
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
    #[error("{} (--timeout)", unanswered(address, what, *seconds))]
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
    /// SASL authentication failed. The request itself was not sent.
    #[error("{what} failed: {why}")]
    Authentication {
        what: String,
        why: String,
        failure: LoginFailure,
    },
    /// The cluster has not chosen a leader or coordinator yet, or it is loading.
    #[error("{what} is not possible yet: {why}")]
    NotYet {
        what: String,
        why: String,
        /// `None` if the client itself has found the condition.
        code: Option<ErrorCode>,
    },
    /// The cluster does not have a topic, a group or a node.
    #[error("the {} {name} does not exist{hint}", kind.noun())]
    Unknown {
        kind: Entity,
        name: String,
        hint: &'static str,
    },
    /// The broker refused the request.
    #[error("{what} failed: {why}")]
    Refused {
        what: String,
        why: String,
        /// `None` if the client itself refuses, or does not know the broker's code.
        code: Option<ErrorCode>,
    },
    /// The caller's input, or a record that was read, is invalid.
    #[error("{0}")]
    Invalid(String),
}

fn unanswered(address: &str, what: &str, seconds: u64) -> String {
    format!("{address} has not answered {what} within {seconds} s")
}

/// The step at which SASL authentication failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoginFailure {
    /// The broker answered with `SASL_AUTHENTICATION_FAILED`.
    Credentials,
    /// The broker rejected an OAuth token. It does so with a challenge instead of an error code.
    Token,
    /// The two sides have no common mechanism, or the broker did not prove its own identity.
    Negotiation,
}

/// The kind of thing that does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Entity {
    Topic,
    Node,
    /// A kind that no caller treats specially, with its noun.
    Other(&'static str),
}

impl Entity {
    pub fn noun(self) -> &'static str {
        match self {
            Entity::Topic => "topic",
            Entity::Node => "node",
            Entity::Other(noun) => noun,
        }
    }
}

impl ClientError {
    /// A temporary condition that the client itself has found.
    pub fn not_yet(what: impl Into<String>, why: impl Into<String>) -> ClientError {
        ClientError::NotYet {
            what: what.into(),
            why: why.into(),
            code: None,
        }
    }

    /// A lasting condition that the client itself has found.
    pub fn refused(what: impl Into<String>, why: impl Into<String>) -> ClientError {
        ClientError::Refused {
            what: what.into(),
            why: why.into(),
            code: None,
        }
    }

    /// Describes the refused operation in the caller's words.
    pub fn during(mut self, operation: String) -> ClientError {
        if let ClientError::Refused { what, .. } | ClientError::NotYet { what, .. } = &mut self {
            *what = operation;
        }
        self
    }

    /// The message for somebody who does not use the command line.
    pub fn without_option_hint(&self) -> String {
        match self {
            ClientError::Slow {
                address,
                what,
                seconds,
            } => unanswered(address, what, *seconds),
            other => other.to_string(),
        }
    }

    /// The error code in the broker's response to the request. A failed authentication has a [`LoginFailure`] instead.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Refused { code, .. } | ClientError::NotYet { code, .. } => *code,
            _ => None,
        }
    }

    pub fn is(&self, code: ErrorCode) -> bool {
        self.code() == Some(code)
    }

    pub fn is_any(&self, codes: &[ErrorCode]) -> bool {
        self.code().is_some_and(|code| codes.contains(&code))
    }

    /// True if the ACLs deny the request.
    pub fn is_denied(&self) -> bool {
        self.is_any(&[
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::GroupAuthorizationFailed,
            ErrorCode::ClusterAuthorizationFailed,
            ErrorCode::TransactionalIdAuthorizationFailed,
            ErrorCode::DelegationTokenAuthorizationFailed,
        ])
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
            Fault::Refused { what, why } => match session.login_failure() {
                Some(failure) => ClientError::Authentication { what, why, failure },
                None => ClientError::refused(what, why),
            },
        }
    }
}

/// Returns an error if the code of a response is an error.
pub fn check(code: i16, what: impl FnOnce() -> String) -> Result<(), ClientError> {
    check_with(code, None, what)
}

/// Returns an error with the broker's message if the code of a response is an error.
pub fn check_with(
    number: i16,
    message: Option<&str>,
    what: impl FnOnce() -> String,
) -> Result<(), ClientError> {
    let code = ErrorCode::from_code(number);
    match code {
        Some(ErrorCode::None) => Ok(()),
        Some(known) if NOT_YET.contains(&known) => Err(ClientError::NotYet {
            what: what(),
            why: explained(number, message),
            code,
        }),
        _ => Err(ClientError::Refused {
            what: what(),
            why: explained(number, message),
            code,
        }),
    }
}

/// The name of an error code, with the broker's message if it has sent one.
pub(crate) fn explained(code: i16, said: Option<&str>) -> String {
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
