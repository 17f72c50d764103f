//! A member of a modern group.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use crate::group::memory::{CountedBytes, Memory};
use crate::group::repeat::Repeat;

/// The epoch of a static member that left for a moment.
pub(crate) const EPOCH_LEFT_FOR_A_MOMENT: i32 = -2;
/// The epoch of a member that left, and of one whose record with its partitions is gone.
pub(crate) const EPOCH_LEFT: i32 = -1;

/// The metadata that a member has sent. This is the content of its first record.
pub(crate) trait MemberDetails: Clone + Default {
    /// The partitions or the tasks of such a member, each with the member's epoch when it got them.
    type Owned: Clone + Default + PartialEq + Debug;
    /// The offsets that it reports in heartbeats.
    type Offsets: Default + Debug;
    /// The previous epoch of a member that has just joined.
    const NO_EPOCH: i32;

    fn instance_id(&self) -> Option<&Arc<str>>;
    fn client_id(&self) -> &Arc<str>;
    fn rebalance_timeout_ms(&self) -> i32;
    /// Set if the member uses the classic protocol.
    fn classic_session_timeout_ms(&self) -> Option<i32> {
        None
    }

    /// The memory of the whole member.
    fn member_bytes(member: &Member<Self>) -> usize;
    /// Sets all epochs to 0.
    fn reset_epochs(owned: &mut Self::Owned);
}

#[derive(Debug)]
pub(crate) struct Member<D: MemberDetails> {
    pub(crate) id: Arc<str>,
    pub(crate) details: D,
    pub(crate) current: Current<D::Owned>,
    /// The offsets that it has reported last. No record has them.
    pub(crate) offsets: D::Offsets,
    pub(crate) repeat: Repeat,
    held: CountedBytes,
}

impl<D: MemberDetails> Member<D> {
    /// Finds a member, or adds it. The caller must count its memory.
    pub(super) fn entry<'a>(
        members: &'a mut BTreeMap<Arc<str>, Self>,
        id: &Arc<str>,
        memory: &Memory,
    ) -> &'a mut Self {
        members.entry(Arc::clone(id)).or_insert_with(|| Member {
            id: Arc::clone(id),
            details: D::default(),
            current: Current::stable(0, D::NO_EPOCH, D::Owned::default()),
            offsets: D::Offsets::default(),
            repeat: Repeat::default(),
            held: memory.hold(0),
        })
    }

    pub(crate) fn uses_classic_protocol(&self) -> bool {
        self.details.classic_session_timeout_ms().is_some()
    }

    /// Updates the counted memory. Call it when the member has changed.
    pub(crate) fn count_memory(&mut self) {
        self.held.set(D::member_bytes(self));
    }

    pub(crate) fn is_memory_counted(&self) -> bool {
        self.held.bytes() == D::member_bytes(self)
    }
}

/// A member's epoch, and its partitions or tasks. This is the content of its second record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Current<Owned> {
    pub epoch: i32,
    /// The epoch before. A member that missed a response still sends it.
    pub(crate) previous_epoch: i32,
    pub(crate) state: MemberState,
    pub assigned: Owned,
    /// The partitions or tasks that the member must revoke.
    pub(crate) revoking: Owned,
}

impl<Owned: Default> Current<Owned> {
    pub(crate) fn stable(epoch: i32, previous_epoch: i32, assigned: Owned) -> Self {
        Current {
            epoch,
            previous_epoch,
            state: MemberState::Stable,
            assigned,
            revoking: Owned::default(),
        }
    }

    /// True if the member has all that this target gives it.
    pub(super) fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}

/// The progress of a member towards its target assignment (Kafka's `MemberState`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MemberState {
    /// It has all partitions that it should have in its epoch.
    Stable,
    /// It must first let partitions go.
    UnrevokedPartitions,
    /// It waits for partitions that other members still have.
    UnreleasedPartitions,
    /// A newer release has written a state that this one does not know.
    Unknown,
}

impl MemberState {
    pub(crate) fn code(self) -> i8 {
        match self {
            MemberState::Stable => 0,
            MemberState::UnrevokedPartitions => 1,
            MemberState::UnreleasedPartitions => 2,
            MemberState::Unknown => 127,
        }
    }

    pub(crate) fn from_code(code: i8) -> MemberState {
        match code {
            0 => MemberState::Stable,
            1 => MemberState::UnrevokedPartitions,
            2 => MemberState::UnreleasedPartitions,
            _ => MemberState::Unknown,
        }
    }
}
