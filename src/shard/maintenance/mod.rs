//! Background work on the files of a shard's partitions.

pub mod compaction;
pub mod moves;
pub mod scrubs;
