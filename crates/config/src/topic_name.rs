//! The rules of topic names (Kafka's `Topic`).

use crate::limits::TOPIC_NAME_CHARS_MAX;

/// The log of consumer groups and their offsets.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// The log of transactions.
pub const TRANSACTION_STATE: &str = "__transaction_state";
/// The log of share groups.
pub const SHARE_GROUP_STATE: &str = "__share_group_state";
/// The list of the segments in remote storage. For Kafka, it is an ordinary topic.
#[doc(hidden)]
pub const REMOTE_LOG_METADATA: &str = "__remote_log_metadata";
/// The log of the cluster's metadata. Clients never see it.
pub const CLUSTER_METADATA: &str = "__cluster_metadata";

/// True if other topics depend on the records of this one: their offsets, their transactions or their remote segments.
pub fn is_vital(name: &str) -> bool {
    is_internal(name) || name == REMOTE_LOG_METADATA
}

/// Why a topic name is invalid, in Kafka's words.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TopicNameError {
    #[error("Topic name is invalid: the empty string is not allowed")]
    Empty,
    /// The name is `.` or `..`.
    #[error("Topic name is invalid: '{name}' is not allowed")]
    Reserved { name: String },
    #[error(
        "Topic name is invalid: the length of '{name}' is longer than the max allowed length {TOPIC_NAME_CHARS_MAX}"
    )]
    TooLong { name: String },
    #[error(
        "Topic name is invalid: '{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
    )]
    IllegalCharacter { name: String },
}

pub fn validate(name: &str) -> Result<(), TopicNameError> {
    let is_legal = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    Err(match name {
        "" => TopicNameError::Empty,
        "." | ".." => TopicNameError::Reserved { name: name.into() },
        _ if name.encode_utf16().count() > TOPIC_NAME_CHARS_MAX => {
            TopicNameError::TooLong { name: name.into() }
        }
        _ if !name.bytes().all(is_legal) => TopicNameError::IllegalCharacter { name: name.into() },
        _ => return Ok(()),
    })
}

/// True for an internal topic.
pub fn is_internal(name: &str) -> bool {
    matches!(
        name,
        CONSUMER_OFFSETS | TRANSACTION_STATE | SHARE_GROUP_STATE
    )
}
