//! The errors of the REST interfaces, in Confluent's format. The first three digits of a code are the HTTP status.

use std::fmt::Display;

use ringlog_schemas as schemas;
use serde_json::json;

use crate::access::Operation;

pub const MALFORMED: u32 = 400;
pub const NO_LOGIN: u32 = 40101;
pub const FORBIDDEN: u32 = 40301;
pub const NO_ROUTE: u32 = 404;
pub const WRONG_METHOD: u32 = 405;
pub const BODY_TOO_LARGE: u32 = 413;
pub const WRONG_CONTENT_TYPE: u32 = 415;
pub const INVALID_SCHEMA: u32 = 42201;
pub const TOO_LARGE: u32 = 42209;
pub const STORE: u32 = 50001;
pub const TIMEOUT: u32 = 50002;
pub const BUSY: u32 = 503;

#[derive(Clone, PartialEq, Debug)]
pub struct Fault {
    pub code: u32,
    pub message: String,
    /// The permission that the caller lacks, and its subject, for the audit log.
    pub denied: Option<(Operation, String)>,
}

pub type Result<T, E = Fault> = std::result::Result<T, E>;

impl Fault {
    pub fn new(code: u32, message: impl Display) -> Fault {
        Fault {
            code,
            message: message.to_string(),
            denied: None,
        }
    }

    pub fn status(&self) -> u16 {
        (if self.code > 999 {
            self.code / 100
        } else {
            self.code
        }) as u16
    }

    pub fn body(&self) -> String {
        json!({"error_code": self.code, "message": self.message}).to_string()
    }
}

impl From<schemas::Error> for Fault {
    fn from(error: schemas::Error) -> Fault {
        match error {
            schemas::Error::Invalid(why) => {
                Fault::new(INVALID_SCHEMA, format_args!("Invalid schema: {why}"))
            }
            schemas::Error::TooLarge(why) => {
                Fault::new(TOO_LARGE, format_args!("Schema too large: {why}"))
            }
        }
    }
}
