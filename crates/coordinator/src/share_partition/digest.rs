//! Tells whether the share coordinator still has the state that this leader has left there.
//!
//! An administrator resets or deletes the state without telling the leader. The state epoch alone does not show that: it is
//! the group's epoch, which begins anew in a group that was deleted.

use crate::base::Offset;
use crate::share_state::ShareState;

/// The outline of a stored state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Digest {
    state_epoch: i32,
    /// The start offset, and the end of the batches. `None` after a write that may or may not have arrived.
    extent: Option<(Offset, Offset)>,
}

impl Digest {
    /// The digest of a state, or of a write.
    pub fn of(state: &ShareState) -> Digest {
        let ends = state.batches.iter();
        let ends = ends.map(|batch| Offset(batch.last_offset.get().saturating_add(1)));
        let start = state.start_offset;
        Digest {
            state_epoch: state.state_epoch,
            extent: Some((start, ends.fold(start, Offset::max))),
        }
    }

    /// A write has ended.
    pub fn add(&mut self, write: Digest, is_durable: bool) {
        let both = self.extent.zip(write.extent).filter(|_| is_durable);
        self.extent = both.map(|(old, new)| (old.0.max(new.0), old.1.max(new.1)));
    }

    /// False if somebody else has changed the state. No write may be in flight.
    pub fn agrees_with(&mut self, stored: &ShareState) -> bool {
        let stored = Digest::of(stored);
        self.extent = self.extent.or(stored.extent);
        *self == stored
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::share_state::tests::acknowledged;

    fn state(state_epoch: i32, start: i64, finished: &[i64]) -> ShareState {
        ShareState {
            state_epoch,
            start_offset: Offset(start),
            batches: finished.iter().copied().map(acknowledged).collect(),
            ..ShareState::NONE
        }
    }

    #[test]
    fn a_reset_is_noticed_in_the_same_epoch_too() {
        let mut digest = Digest::of(&state(1, -1, &[]));
        digest.add(Digest::of(&state(1, 2, &[7])), true);
        digest.add(Digest::of(&state(1, 3, &[])), true);
        assert!(digest.agrees_with(&state(1, 3, &[7])));
        for reset in [state(2, 3, &[7]), state(1, 0, &[]), state(1, 3, &[])] {
            assert!(!digest.agrees_with(&reset), "{reset:?}");
        }
        digest.add(Digest::of(&state(1, 9, &[])), false);
        assert!(digest.agrees_with(&state(1, 9, &[])));
        assert!(!digest.agrees_with(&state(1, 0, &[])));
    }
}
