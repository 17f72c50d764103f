//! The names and results of disk operations.

use std::io;

/// Identifies an operation. A shard never uses an id twice.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct OpId(pub u64);

/// The result of an operation: the number of written bytes (0 for a sync), or the disk's error.
#[derive(Debug)]
pub struct Completion {
    pub op: OpId,
    /// After an error, the contents of the written range are unknown.
    pub result: io::Result<usize>,
}
