//! Groups with the streams protocol (KIP-1071): the coordinator assigns the tasks of a Kafka Streams application, and names the
//! internal topics that are missing. [`group`] has the state of a group, which consists of the values of its records, as that
//! of a consumer group does.
//!
//! A task is a partition of a subtopology. It has one active member, and may have standby members with copies of its state.

mod assignor;
pub(super) mod describe;
mod description;
pub(super) mod group;
mod heartbeat;
mod leave;
mod member;
mod offsets;
mod reconcile;
pub(super) mod records;
pub(super) mod requests;
mod target;
pub(super) mod topology;
