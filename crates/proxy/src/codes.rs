//! The proxy's codes of errors, where they differ from the registry's.

use ringlog_client::ClientError;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::fault::{self, Fault, Result};
use crate::schemas::short;
use crate::tools::cluster::CommandError;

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
            kind: "topic",
            name,
            ..
        } => return no_topic(name),
        ClientError::Refused { why, .. } => match why.split(':').next().unwrap_or_default() {
            name if name.ends_with("_AUTHORIZATION_FAILED") => fault::FORBIDDEN,
            "SASL_AUTHENTICATION_FAILED" => fault::NO_LOGIN,
            // This refusal has no code. The text is from the login between brokers.
            "it refuses the broker's token" => {
                return Fault::new(
                    fault::NO_LOGIN,
                    "The broker refuses the token. It may have expired: send a new one",
                );
            }
            "INVALID_TOPIC_EXCEPTION"
            | "INVALID_GROUP_ID"
            | "INVALID_RECORD"
            | "INVALID_TIMESTAMP" => fault::MALFORMED,
            "MESSAGE_TOO_LARGE" | "RECORD_LIST_TOO_LARGE" | "OFFSET_METADATA_TOO_LARGE" => {
                fault::BODY_TOO_LARGE
            }
            "UNKNOWN_TOPIC_OR_PARTITION" => NO_PARTITION,
            "REQUEST_TIMED_OUT"
            | "KAFKA_STORAGE_ERROR"
            | "NOT_ENOUGH_REPLICAS"
            | "NOT_ENOUGH_REPLICAS_AFTER_APPEND"
            | "REBALANCE_IN_PROGRESS" => KAFKA_PASSING,
            _ => KAFKA,
        },
        ClientError::NotYet { .. } => KAFKA_PASSING,
        other if other.is_absence() => KAFKA_PASSING,
        _ => KAFKA,
    };
    Fault::new(code, error.to_string().trim_end_matches(" (--timeout)"))
}

pub(crate) fn of_command(error: CommandError) -> Fault {
    match error {
        CommandError::Client(error) => of_client(error),
        other => Fault::new(KAFKA, other),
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
fn refusals_tell_the_client_what_to_do() {
    for (why, code) in [
        ("KAFKA_STORAGE_ERROR", KAFKA_PASSING),
        (
            "it refuses the broker's token: its log has the reason",
            fault::NO_LOGIN,
        ),
    ] {
        let (what, why) = (String::new(), why.to_owned());
        assert_eq!(of_client(ClientError::Refused { what, why }).code, code);
    }
}
