//! Counts the memory of members and offsets, to limit it. Members stay up to half an hour after their connections have
//! closed, and offsets stay for days.

use std::cell::Cell;
use std::rc::Rc;

use crate::base::limits;
use crate::protocol::ErrorCode;

type Count = Rc<Cell<usize>>;

/// The memory of a group's members, of all groups of the shard, and of the shard's offsets.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    group_bytes: Count,
    members_bytes: Count,
    offsets_bytes: Count,
}

impl Memory {
    /// The count for a new group on the same shard.
    pub(super) fn of_new_group(&self) -> Memory {
        Memory {
            group_bytes: Count::default(),
            ..self.clone()
        }
    }

    /// Checks whether a member may grow from `before` to `after` bytes. If the member or its group is too large, the
    /// error is permanent. If the shard is full, clients may retry. The last half of the shard's memory is reserved for
    /// members of ordinary size.
    pub(super) fn check(&self, before: usize, after: usize) -> Result<(), ErrorCode> {
        if after <= before {
            return Ok(());
        }
        let with = |held: &Count| held.get() - before + after;
        let shard_max = match after <= limits::GROUP_MEMBER_ORDINARY_BYTES {
            true => limits::SHARD_MEMBERS_BYTES_MAX,
            false => limits::SHARD_MEMBERS_BYTES_MAX / 2,
        };
        if after > limits::GROUP_MEMBER_BYTES_MAX
            || with(&self.group_bytes) > limits::GROUP_MEMBERS_BYTES_MAX
        {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        match with(&self.members_bytes) > shard_max {
            true => Err(ErrorCode::CoordinatorNotAvailable),
            false => Ok(()),
        }
    }

    /// The same for a member with a record of its own.
    pub(super) fn check_record(&self, before: usize, after: usize) -> Result<(), ErrorCode> {
        match after > limits::GROUP_MEMBER_RECORD_BYTES_MAX {
            true => Err(ErrorCode::GroupMaxSizeReached),
            false => self.check(before, after),
        }
    }

    /// True if the group may use these further bytes for something other than a member. The reserve for members stays free.
    pub(super) fn has_spare(&self, bytes: usize) -> bool {
        self.group_bytes.get() + bytes <= limits::GROUP_MEMBERS_BYTES_MAX
            && self.members_bytes.get() + bytes <= limits::SHARD_MEMBERS_BYTES_MAX / 2
    }

    /// True if the shard has no memory left for more offsets.
    pub(super) fn is_full_of_offsets(&self) -> bool {
        self.offsets_bytes.get() > limits::SHARD_OFFSETS_BYTES_MAX
    }

    /// Counts these bytes of a member until the returned value is dropped.
    pub(super) fn hold(&self, bytes: usize) -> CountedBytes {
        let mut held = CountedBytes {
            counts: [self.group_bytes.clone(), self.members_bytes.clone()],
            bytes: 0,
        };
        held.set(bytes);
        held
    }

    /// The count for a coordinator's offsets. It begins at zero.
    pub(super) fn hold_offsets(&self) -> CountedBytes {
        CountedBytes {
            counts: [Count::default(), self.offsets_bytes.clone()],
            bytes: 0,
        }
    }
}

/// Bytes that are counted until this is dropped.
#[derive(Debug)]
pub(super) struct CountedBytes {
    counts: [Count; 2],
    bytes: usize,
}

impl CountedBytes {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn set(&mut self, bytes: usize) {
        for count in &self.counts {
            count.set(count.get() - self.bytes + bytes);
        }
        self.bytes = bytes;
    }
}

impl Drop for CountedBytes {
    fn drop(&mut self) {
        self.set(0);
    }
}
