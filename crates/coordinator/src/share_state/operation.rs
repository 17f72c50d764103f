//! The operations on one share-partition. The checks are in Kafka's order.

use super::batches::{merge, merge_changes};
use super::state::{NO_START_OFFSET, ShareKey, ShareState, StateError};
use crate::base::{LeaderEpoch, Offset};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::quota::budget::Charge;

/// One partition of a request to the share coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// The group coordinator creates the share-partition, or replaces its state.
    Initialize {
        state_epoch: i32,
        start_offset: Offset,
    },
    /// A leader reads the state. That fences earlier leaders.
    Read(LeaderEpoch),
    /// The leader adds a change.
    Write(ShareState),
    Delete,
    /// Reads the state without its batches, and fences nobody.
    Summary,
}

/// The result of an [`Operation`]. Those that read nothing have [`ShareState::NONE`].
pub type Outcome = Result<ShareState, StateError>;

/// A share-partition in memory.
#[derive(Debug)]
pub(super) struct Stored {
    pub(super) state: ShareState,
    /// The highest leader epoch so far. Unlike the one in the state, it outlasts an initialization.
    pub(super) fence: LeaderEpoch,
    pub(super) snapshot_epoch: i32,
    /// The number of updates since the last snapshot.
    pub(super) updates: i32,
    pub(super) _charge: Charge,
}

impl Operation {
    /// Checks the operation against the share-partition, if that exists, and against the cluster's topics.
    pub(super) fn check(
        &self,
        key: &ShareKey,
        stored: Option<&Stored>,
        image: &ClusterImage,
    ) -> Result<(), StateError> {
        let (leader_epoch, state_epoch) = match self {
            Operation::Initialize { state_epoch, .. } => (None, Some(*state_epoch)),
            Operation::Read(leader_epoch) => (Some(*leader_epoch), None),
            Operation::Write(change) => (Some(change.leader_epoch), Some(change.state_epoch)),
            Operation::Delete | Operation::Summary => (None, None),
        };
        if key.partition.partition.get() < 0 {
            return invalid("The partition id cannot be a negative number.");
        }
        if leader_epoch.is_some_and(|epoch| epoch.get() < 0) {
            return invalid("The leader epoch cannot be a negative number.");
        }
        if state_epoch.is_some_and(|epoch| epoch < 0) {
            return invalid("The state epoch cannot be a negative number.");
        }
        match (self, stored) {
            (Operation::Read(_), None) => {
                invalid("Read operation on uninitialized share partition not allowed.")
            }
            (Operation::Write(_), None) => {
                invalid("Write operation on uninitialized share partition not allowed.")
            }
            (_, Some(it)) if leader_epoch.is_some_and(|epoch| epoch < it.fence) => {
                Err(ErrorCode::FencedLeaderEpoch.into())
            }
            (_, Some(it)) if state_epoch.is_some_and(|epoch| epoch < it.state.state_epoch) => {
                Err(ErrorCode::FencedStateEpoch.into())
            }
            _ if !key.exists_in(image) => Err(ErrorCode::UnknownTopicOrPartition.into()),
            _ => Ok(()),
        }
    }
}

fn invalid<T>(message: &'static str) -> Result<T, StateError> {
    Err(StateError {
        code: ErrorCode::InvalidRequest,
        message: message.into(),
    })
}

impl ShareKey {
    /// True if the cluster has the partition.
    pub fn exists_in(&self, image: &ClusterImage) -> bool {
        let partition = image.partition(self.partition.topic, self.partition.partition);
        partition.is_some()
    }
}

impl ShareState {
    /// The state after an initialization. Without a start, the lag is unknown.
    pub(super) fn initial(state_epoch: i32, start_offset: Offset) -> ShareState {
        ShareState {
            state_epoch,
            start_offset,
            delivery_complete_count: -i32::from(start_offset == NO_START_OFFSET),
            ..ShareState::NONE
        }
    }

    /// The same state without its batches.
    pub(super) fn summary(&self) -> ShareState {
        ShareState {
            batches: Vec::new(),
            ..*self
        }
    }
}

impl Stored {
    /// Adds a leader's change, and returns the update that has the same effect at a replay. Writes may overtake each other,
    /// so nothing goes back.
    pub(super) fn write(
        &mut self,
        change: &ShareState,
        batches_max: usize,
    ) -> Result<ShareState, StateError> {
        let state = &mut self.state;
        let (start, complete) = Ord::max(
            (state.start_offset, state.delivery_complete_count),
            (change.start_offset, change.delivery_complete_count),
        );
        let is_small = change.batches.len() <= batches_max;
        let merged = is_small.then(|| merge_changes(&state.batches, &change.batches, start));
        let Some(merged) = merged.filter(|it| it.len() <= batches_max) else {
            return invalid("The share partition has too many state batches.");
        };
        state.start_offset = start;
        state.delivery_complete_count = complete;
        state.batches = merged;
        Ok(ShareState {
            batches: merge(&change.batches, start),
            ..*state
        })
    }

    /// Applies an update of the log. In records of Kafka, -1 stands for a value that has not changed.
    pub(super) fn replay(&mut self, update: &ShareState) {
        let state = &mut self.state;
        if update.start_offset != NO_START_OFFSET {
            state.start_offset = update.start_offset;
        }
        if update.leader_epoch.get() != -1 {
            state.leader_epoch = update.leader_epoch;
        }
        state.delivery_complete_count = update.delivery_complete_count;
        state.batches = merge_changes(&state.batches, &update.batches, state.start_offset);
        self.fence = self.fence.max(update.leader_epoch);
        self.updates = self.updates.saturating_add(1);
    }
}
