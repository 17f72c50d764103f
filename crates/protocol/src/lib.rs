//! Decodes bytes into typed messages, and encodes them.
//!
//! [`FrameSplitter`] splits the bytes of a connection into frames. A frame begins with a [`RequestHeader`], whose key
//! selects a row of the API table ([`ApiKey`], [`ApiSpec`]). The body decodes into one of the generated [`messages`],
//! which borrows from the frame. [`encode_response`] encodes responses. It leaves gaps for record bytes, so that these
//! are never copied.
//!
//! A generator writes `messages/` from `schema/`; see `schema/README.md`.
#![forbid(unsafe_code)]

pub mod api;
pub mod catalog;
pub mod crc;
#[doc(hidden)]
pub mod dead_letter;
mod error;
mod error_code;
pub mod frame;
pub mod fuzz;
pub mod header;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod lists;
mod message;
pub mod messages;
#[doc(hidden)]
pub mod partitioner;
mod reader;
pub mod records;
mod writer;

use ringlog_base as base;

pub use api::{ApiKey, ApiSpec};
pub use error::{DecodeError, DecodeFault, EncodeError};
pub use error_code::ErrorCode;
pub use frame::{FrameError, FrameSplitter, Split};
#[doc(hidden)]
pub use header::encode_response_with;
pub use header::{
    RequestHeader, decode_header_for, decode_response_header, encode_header, encode_request,
    encode_response,
};
pub use message::{Message, Records};
pub use reader::{LossyStrings, Reader};
pub use writer::{Encoded, ErrorCodes, Gap, Writer};
