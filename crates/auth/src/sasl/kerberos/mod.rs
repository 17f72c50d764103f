//! The mechanism GSSAPI (RFC 4752): the client shows a ticket of Kerberos.
//!
//! A library verifies and signs the tokens, behind the traits of this module. This is the order of the messages:
//!
//! 1. The client sends its ticket.
//! 2. If the client has asked for it, the server proves its own identity. The client answers with an empty message.
//! 3. The server offers its security layers, and the client chooses one. Both sign that. As in Kafka, the only layer is
//!    "none": TLS protects what follows.

mod rules;

pub use rules::Rules;
#[doc(hidden)]
pub use rules::{PrincipalError, RuleError};

use std::fmt;

use thiserror::Error;

use super::{Refusal, Step, Users};
#[doc(inline)]
pub use crate::base::gss::{Context, Initiator};

/// The offer and the choice of no security layer: its bit, and 0 as the size of its messages.
const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

/// A principal of this broker, and the file with its keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    pub principal: String,
    pub keytab: String,
}

/// How a listener accepts tickets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Service {
    pub identity: Identity,
    pub rules: Rules,
}

/// How this broker logs in at other nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Caller {
    pub identity: Identity,
    /// The first part of the principals of those nodes, usually `kafka`.
    pub service_name: String,
}

/// A ticket that is valid.
pub struct Accepted {
    pub context: Box<dyn Context>,
    /// The user that the client's principal stands for.
    pub user: String,
    /// The proof of the server's identity. Empty if the client has not asked for it.
    pub reply: Vec<u8>,
}

/// The reasons why a login with GSSAPI fails, on either side.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum NegotiationError {
    /// The ticket is not accepted. [`Users::accept_ticket`] gives only a text.
    #[error("{0}")]
    Ticket(String),
    /// The library has failed. [`Context`] and [`Initiator`] give only a text.
    #[error("{0}")]
    Library(String),
    #[error("the client's second message is not empty")]
    UnexpectedMessage,
    #[error(
        "the client requests a Kerberos security layer, which is not supported: use SASL_SSL instead"
    )]
    ClientWantsLayer,
    #[error("the server requires a Kerberos security layer, which is not supported")]
    ServerWantsLayer,
}

/// The server's side of one login.
#[derive(Default)]
pub enum Exchange {
    #[default]
    New,
    /// The server has sent the proof of its identity.
    Proven(Accepted),
    /// The server has offered its security layers.
    Offered(Accepted),
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a login with Kerberos")
    }
}

impl Exchange {
    pub(super) fn step(&mut self, message: &[u8], users: &impl Users) -> Result<Step, Refusal> {
        let step = match std::mem::take(self) {
            Exchange::New => users
                .accept_ticket(message)
                .map_err(NegotiationError::Ticket)
                .and_then(|it| self.prove(it)),
            Exchange::Proven(accepted) if message.is_empty() => self.offer(accepted),
            Exchange::Proven(_) => Err(NegotiationError::UnexpectedMessage),
            Exchange::Offered(accepted) => finish(accepted, message),
        };
        step.map_err(|why| Refusal::untold(format!("Kerberos: {why}")))
    }

    fn prove(&mut self, mut accepted: Accepted) -> Result<Step, NegotiationError> {
        if accepted.reply.is_empty() {
            return self.offer(accepted);
        }
        let reply = std::mem::take(&mut accepted.reply);
        *self = Exchange::Proven(accepted);
        Ok(Step::Challenge(reply))
    }

    fn offer(&mut self, mut accepted: Accepted) -> Result<Step, NegotiationError> {
        let offer = accepted.context.wrap(&NO_LAYER);
        let offer = offer.map_err(NegotiationError::Library)?;
        *self = Exchange::Offered(accepted);
        Ok(Step::Challenge(offer))
    }
}

/// Handles the client's choice. Its signature proves that the client has the ticket's key. The choice may end with the name
/// of a user to act as, which Kafka ignores, too.
fn finish(mut accepted: Accepted, message: &[u8]) -> Result<Step, NegotiationError> {
    let choice = accepted.context.unwrap(message);
    match choice.map_err(NegotiationError::Library)?[..] {
        [layer, _, _, _, ..] if layer == NO_LAYER[0] => Ok(Step::Done {
            user: accepted.user,
            last: Vec::new(),
        }),
        _ => Err(NegotiationError::ClientWantsLayer),
    }
}

/// The client's side of one login.
pub struct Visit {
    context: Box<dyn Initiator>,
    stage: Stage,
}

enum Stage {
    Tokens,
    Layers,
    Done,
}

impl Visit {
    pub fn new(context: Box<dyn Initiator>) -> Visit {
        let stage = Stage::Tokens;
        Visit { context, stage }
    }

    /// Returns the next message after the server's answer, which is empty at first. `None` when the login is complete.
    pub(super) fn step(&mut self, heard: &[u8]) -> Result<Option<Vec<u8>>, NegotiationError> {
        match self.stage {
            Stage::Tokens => {
                let advanced = self.context.advance(heard);
                let (token, is_complete) = advanced.map_err(NegotiationError::Library)?;
                if is_complete {
                    self.stage = Stage::Layers;
                }
                Ok(Some(token))
            }
            Stage::Layers => {
                let offer = self.context.unwrap(heard);
                match offer.map_err(NegotiationError::Library)?[..] {
                    [layers, _, _, _] if layers & NO_LAYER[0] != 0 => {
                        self.stage = Stage::Done;
                        let choice = self.context.wrap(&NO_LAYER);
                        choice.map(Some).map_err(NegotiationError::Library)
                    }
                    _ => Err(NegotiationError::ServerWantsLayer),
                }
            }
            Stage::Done => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests;
