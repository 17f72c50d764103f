//! What the parts of a shard share.

pub mod creation;
pub mod pending;
pub mod produce;
pub mod scatter;
