//! Errors of decoding bytes from a peer, and of encoding a message.

use thiserror::Error;

/// The bytes of a peer are not a valid message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("{fault} at byte {at}")]
pub struct DecodeError {
    /// The position in the bytes given to the [`Reader`](super::Reader).
    pub at: usize,
    pub fault: DecodeFault,
}

/// The errors in a peer's bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum DecodeFault {
    /// The bytes end inside a field.
    #[error("{needed} bytes claimed, {left} left")]
    Truncated {
        /// The bytes that the field needs.
        needed: usize,
        /// The available bytes.
        left: usize,
    },
    /// An array has a larger length than the remaining bytes allow.
    #[error("array of {claimed} elements claimed, {left} bytes left")]
    ArrayLength {
        /// The length of the array, according to the bytes.
        claimed: usize,
        /// The available bytes.
        left: usize,
    },
    /// A length below -1, or one that the format does not allow.
    #[error("invalid length {0}")]
    Length(i64),
    /// A field is null that may not be null in this version.
    #[error("null in a field that cannot be null")]
    Null,
    /// A string that is not UTF-8.
    #[error("string is not UTF-8")]
    Utf8,
    /// A variable-length integer of more than 32 bits.
    #[error("variable-length integer too long")]
    Varint,
    /// A known tagged field has a wrong size.
    #[error("tagged field {tag} leaves {left} bytes unread")]
    TaggedField {
        /// The field's tag.
        tag: u32,
        /// The bytes that the field did not use.
        left: usize,
    },
    /// The decoded message would need more memory than allowed.
    #[error("decoded message exceeds its memory budget")]
    Budget,
    /// A version that the message does not have.
    #[error("no version {0}")]
    Version(i16),
}

/// A message that cannot be encoded in the requested version. This is a bug of the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum EncodeError {
    /// A field is set that does not exist in this version, and may not be dropped.
    #[error("version {version} has no field {field}")]
    FieldNotInVersion { field: &'static str, version: i16 },
    /// A field is null that cannot be null in the version.
    #[error("field {field} cannot be null in version {version}")]
    Null { field: &'static str, version: i16 },
    /// A string, array or message is too long for its length field.
    #[error("length {0} does not fit its field")]
    TooLong(usize),
    /// A version that the message does not have.
    #[error("{message} has no version {version}")]
    Version { message: &'static str, version: i16 },
}

impl EncodeError {
    /// The error for a field that is set, but does not exist in this version.
    #[cold]
    pub fn absent(field: &'static str, version: i16) -> EncodeError {
        EncodeError::FieldNotInVersion { field, version }
    }

    /// The error for a field that is null, but may not be.
    #[cold]
    pub fn null(field: &'static str, version: i16) -> EncodeError {
        EncodeError::Null { field, version }
    }
}
