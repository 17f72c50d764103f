//! Counts the traffic of a connection.

/// The traffic of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct SocketCounters {
    /// Bytes received.
    pub received: u64,
    /// Bytes sent from ordinary memory, such as headers.
    pub sent_from_memory: u64,
    /// Bytes sent from the tails of partitions.
    pub sent_from_chunks: u64,
    /// Bytes sent from the page cache by sendfile.
    pub sent_from_files: u64,
    /// Send system calls.
    pub send_calls: u64,
}
