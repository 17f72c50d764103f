//! The keys of a modern group's records.

use std::sync::Arc;

/// The key of a group's record, without the group. Kafka replays tombstones only in the opposite of this order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Key {
    /// The group's epoch.
    Group,
    /// The topics of the group, with their partitions. Of consumer groups, only older releases write it.
    Topics,
    /// The topics that match a pattern.
    Pattern(Arc<str>),
    /// The metadata of a member.
    Details(Arc<str>),
    /// The epoch of the targets.
    Targets,
    /// The partitions that a member should have.
    Target(Arc<str>),
    /// The epoch and the partitions of a member.
    Current(Arc<str>),
    /// The classic group that had this id before.
    Classic,
}
