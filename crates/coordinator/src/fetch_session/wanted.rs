//! What a request wants from a partition, and what it gets.

use std::sync::Arc;

use crate::base::TopicId;

/// The key of a topic in a request: its name up to version 12, and its id from version 13.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum TopicKey {
    /// Versions 4 to 12.
    Name(Arc<str>),
    /// Versions 13 and later.
    Id(TopicId),
}

/// The key of a partition in a request.
pub type PartitionKey = (TopicKey, i32);

/// A partition that a request fetches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wanted {
    pub key: PartitionKey,
    pub params: FetchParams,
    /// The name that the topic had when the session first saw its id.
    pub name: Option<Arc<str>>,
}

/// The parameters of a fetch from one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchParams {
    /// The offset to read from.
    pub fetch_offset: i64,
    /// The maximum number of record bytes.
    pub max_bytes: i32,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: i32,
    /// The epoch of the last record that the client has, or -1.
    pub last_fetched_epoch: i32,
    /// The start of a follower's log, or -1.
    pub log_start_offset: i64,
}

/// The fields of a partition's response that a session compares.
#[derive(Clone, Copy, Debug)]
pub struct FetchOutcome {
    /// The number of record bytes in the response.
    pub record_bytes: usize,
    /// The partition's high watermark, or -1.
    pub high_watermark: i64,
    /// The partition's log start offset, or -1.
    pub log_start_offset: i64,
    /// True if the partition has an error.
    pub failed: bool,
    /// True if the client has to read somewhere else.
    pub redirects: bool,
}
