//! The parts that consumer, streams and share groups have in common. Kafka calls them modern groups.

mod key;
mod member;
mod refusal;

pub(super) use key::Key;
pub(super) use member::{EPOCH_LEFT, EPOCH_LEFT_FOR_A_MOMENT, MemberState};
pub use refusal::Refusal;
pub(super) use refusal::{check_instance, unknown_instance};
