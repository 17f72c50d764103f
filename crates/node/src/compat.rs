//! Released paths of items that have moved. Only other programs use them.

pub use ringlog_security::audit;
