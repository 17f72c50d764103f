//! A member of a modern group.

/// The epoch of a static member that left for a moment.
pub(crate) const EPOCH_LEFT_FOR_A_MOMENT: i32 = -2;
/// The epoch of a member that left, and of one whose record with its partitions is gone.
pub(crate) const EPOCH_LEFT: i32 = -1;

/// The progress of a member towards its target assignment (Kafka's `MemberState`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MemberState {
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

    pub fn from_code(code: i8) -> MemberState {
        match code {
            0 => MemberState::Stable,
            1 => MemberState::UnrevokedPartitions,
            2 => MemberState::UnreleasedPartitions,
            _ => MemberState::Unknown,
        }
    }
}
