//! Groups with the streams protocol (KIP-1071): the coordinator assigns the tasks of a Kafka Streams application, and names the
//! internal topics that are missing. [`group`] has the state that they add to a [modern group](super::modern).
//!
//! A task is a partition of a subtopology. It has one active member, and may have standby members with copies of its state.

mod assignor;
pub(super) mod describe;
mod description;
pub(super) mod group;
mod heartbeat;
mod kind;
mod member;
mod reconcile;
pub(super) mod records;
pub(super) mod requests;
mod target;
pub(super) mod topology;
