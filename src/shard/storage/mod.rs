//! The files of a shard's partitions.

pub mod acks;
pub mod apply;
pub mod checks;
pub mod epochs;
pub mod files;
pub mod founding;
pub mod open_files;
pub mod recovery_points;
pub mod removal;
pub mod syncs;
pub mod truncation;
pub mod unwritten;
