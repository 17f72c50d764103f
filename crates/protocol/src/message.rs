//! The trait of all generated messages.

use super::{DecodeError, DecodeFault, EncodeError, Reader, Writer};

/// A message of the schema, which can be decoded and encoded in all its versions.
pub trait Message<'a>: Sized {
    const NAME: &'static str;
    /// The key of its API, or the type of a metadata record.
    const API_KEY: Option<i16>;
    /// The oldest version that can be read and written.
    const MIN_VERSION: i16;
    /// The newest version that can be read and written.
    const MAX_VERSION: i16;
    /// The first version with compact lengths and tagged fields (KIP-482), if any.
    const FIRST_FLEXIBLE: Option<i16>;

    /// Decodes the message without checking the version. Call [`decode`](Self::decode) instead.
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError>;

    /// Encodes the message without checking the version. Call [`encode`](Self::encode) instead.
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// True if the message has this version.
    fn has_version(version: i16) -> bool {
        (Self::MIN_VERSION..=Self::MAX_VERSION).contains(&version)
    }

    /// Decodes the message. Strings and bytes borrow from the reader's bytes. Fields that do not exist in the version
    /// get their defaults. The reader is then at the bytes after the message.
    fn decode(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        if !Self::has_version(version) {
            return Err(r.error(DecodeFault::Version(version)));
        }
        Self::read(r, version)
    }

    /// Encodes the message. A field that does not exist in the version is dropped if Kafka's schema calls it ignorable.
    /// Otherwise it must have its default value.
    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        if !Self::has_version(version) {
            let message = Self::NAME;
            return Err(EncodeError::Version { message, version });
        }
        self.write(w, version)
    }

    /// Decodes a message from a separate byte string, with the ordinary memory budget.
    fn from_bytes(bytes: &'a [u8], version: i16) -> Result<Self, DecodeError> {
        Self::decode(&mut Reader::new(bytes), version)
    }

    /// Encodes the message as bytes. The message may not have [`Records::External`], because their gaps would be lost.
    fn to_bytes(&self, version: i16) -> Result<Vec<u8>, EncodeError> {
        let mut w = Writer::new();
        self.encode(&mut w, version)?;
        Ok(w.into_bytes())
    }
}

/// The record batches of one partition in a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Records<'a> {
    /// The bytes themselves. Decoded messages have these.
    Inline(&'a [u8]),
    /// Bytes that are not copied into the message. Encoding writes their length, and leaves a [`Gap`](super::Gap) that
    /// the sender fills.
    External { len: usize },
}

impl<'a> Records<'a> {
    /// The number of record bytes.
    pub fn len(self) -> usize {
        match self {
            Records::Inline(bytes) => bytes.len(),
            Records::External { len } => len,
        }
    }

    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// The bytes in the message. Empty for external records.
    pub fn inline(self) -> &'a [u8] {
        match self {
            Records::Inline(bytes) => bytes,
            Records::External { .. } => &[],
        }
    }
}
