//! The proxy's codes of errors, where they differ from the registry's.

use ringlog_client::{ClientError, Entity, LoginFailure};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::fault::{self, Fault, Result};
use crate::protocol::ErrorCode;
use crate::schemas::short;

pub(crate) const NO_TOPIC: u32 = 40401;
pub(crate) const NO_PARTITION: u32 = 40402;
pub(crate) const NO_CONSUMER: u32 = 40403;
pub(crate) const NOT_ACCEPTABLE: u32 = 406;
pub(crate) const WRONG_FORMAT: u32 = 40601;
pub(crate) const NOT_REGISTERED: u32 = 40801;
pub(crate) const NAME_TAKEN: u32 = 40902;
pub(crate) const ILLEGAL_STATE: u32 = 40903;
pub(crate) const UNPROCESSABLE: u32 = 422;
pub(crate) const NO_KEY_SCHEMA: u32 = 42201;
pub(crate) const NO_VALUE_SCHEMA: u32 = 42202;
pub(crate) const MISFIT: u32 = 42203;
pub(crate) const INVALID_CONSUMER_CONFIG: u32 = 42204;
pub(crate) const INVALID_SCHEMA: u32 = 42205;
pub(crate) const TOO_MANY: u32 = 429;
pub(crate) const KAFKA: u32 = 50002;
pub(crate) const KAFKA_PASSING: u32 = 50003;

pub(crate) fn of_client(error: ClientError) -> Fault {
    let code = match &error {
        ClientError::Unknown {
            kind: Entity::Topic,
            name,
            ..
        } => return no_topic(name),
        ClientError::Authentication { failure, .. } => match failure {
            LoginFailure::Credentials => fault::NO_LOGIN,
            LoginFailure::Token => {
                let why = "The broker rejected the token. It may have expired: send a new one";
                return Fault::new(fault::NO_LOGIN, why);
            }
            LoginFailure::Negotiation => KAFKA,
        },
        _ if error.is_denied() => fault::FORBIDDEN,
        _ if error.is_transient() => KAFKA_PASSING,
        _ => error.code().map_or(KAFKA, of_kafka),
    };
    Fault::new(code, error.without_option_hint())
}

fn of_kafka(code: ErrorCode) -> u32 {
    use ErrorCode as E;
    match code {
        E::InvalidTopicException | E::InvalidGroupId | E::InvalidRecord | E::InvalidTimestamp => {
            fault::MALFORMED
        }
        E::MessageTooLarge | E::RecordListTooLarge | E::OffsetMetadataTooLarge => {
            fault::BODY_TOO_LARGE
        }
        // A write to the read-only copy of a cluster link. Clients would retry a server error.
        E::PolicyViolation => fault::FORBIDDEN,
        E::UnknownTopicOrPartition => NO_PARTITION,
        // The client does not retry these, but the caller can.
        E::KafkaStorageError | E::RebalanceInProgress => KAFKA_PASSING,
        _ => KAFKA,
    }
}

pub(crate) fn no_topic(name: &str) -> Fault {
    Fault::new(NO_TOPIC, format_args!("Topic {} not found.", short(name)))
}

pub(crate) fn no_partition(topic: &str, index: impl std::fmt::Display) -> Fault {
    Fault::new(
        NO_PARTITION,
        format_args!("Partition {index} of the topic {} not found.", short(topic)),
    )
}

/// A number in a body. Some clients put it in quotes.
#[derive(Clone, Copy)]
pub(crate) struct Number(pub i32);

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Number, D::Error> {
        let text = <&RawValue>::deserialize(from)?.get();
        let unfit =
            |_| D::Error::custom(format_args!("expected a whole number, not {}", short(text)));
        text.trim_matches('"').parse().map(Number).map_err(unfit)
    }
}

/// Reads a body. An empty one is an empty object.
pub(crate) fn parsed<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T> {
    let body = body
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(body)
        .trim_ascii();
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body }).map_err(|why| {
        let code = if why.is_data() {
            UNPROCESSABLE
        } else {
            fault::MALFORMED
        };
        Fault::new(
            code,
            format_args!("The body cannot be read: {}", short(&why.to_string())),
        )
    })
}

#[test]
fn refusals_tell_the_client_what_to_do_whatever_their_wording() {
    for text in [
        "reworded",
        "TOPIC_AUTHORIZATION_FAILED: it refuses the broker's token",
    ] {
        let refused = |code| ClientError::Refused {
            what: text.to_owned(),
            why: text.to_owned(),
            code,
        };
        let login = |failure| ClientError::Authentication {
            what: text.to_owned(),
            why: text.to_owned(),
            failure,
        };
        for (error, code) in [
            (refused(Some(ErrorCode::KafkaStorageError)), KAFKA_PASSING),
            (refused(Some(ErrorCode::RequestTimedOut)), KAFKA_PASSING),
            (
                refused(Some(ErrorCode::GroupAuthorizationFailed)),
                fault::FORBIDDEN,
            ),
            (refused(Some(ErrorCode::InvalidRecord)), fault::MALFORMED),
            (refused(Some(ErrorCode::PolicyViolation)), fault::FORBIDDEN),
            (refused(None), KAFKA),
            (login(LoginFailure::Token), fault::NO_LOGIN),
            (login(LoginFailure::Credentials), fault::NO_LOGIN),
        ] {
            assert_eq!(of_client(error).code, code);
        }
    }
}
