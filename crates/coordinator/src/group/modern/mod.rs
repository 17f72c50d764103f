//! The common part of consumer, streams and share groups, which Kafka calls modern groups. Their coordinator computes a
//! target for each member, and heartbeats bring the members there.
//!
//! [`ModernGroup`] has the members, their epochs and their targets. A [`Kind`] adds what the members own, and how it is
//! assigned.

mod group;
mod heartbeat;
mod key;
mod leave;
mod member;
mod offsets;
mod records;
mod refusal;

pub(super) use group::{FIRST_EPOCH, Kind, ModernGroup, State};
pub(super) use heartbeat::{Claim, Sender};
pub(super) use key::Key;
pub(super) use member::{
    Current, EPOCH_LEFT, EPOCH_LEFT_FOR_A_MOMENT, Member, MemberDetails, MemberState,
};
pub(super) use records::{RecordTypes, Records, write};
pub use refusal::Refusal;
pub(super) use refusal::no_group;
