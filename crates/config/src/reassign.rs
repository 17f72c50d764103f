//! The settings of the reassignments that a cluster's controller makes by itself.

use super::broker::BrokerConfig;

/// The goals and bounds of automatic reassignments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Wishes {
    /// True if replicas leave cordoned brokers.
    pub drains: bool,
    /// True if racks, disks, replica counts and leaders are balanced.
    pub balances: bool,
    pub replicas_min: usize,
    /// The partitions that are copied at a time.
    pub moves_max: usize,
    /// The most bytes that a round copies if its moves pause writes. Such a round has no other moves.
    pub pausing_bytes_max: u64,
}

impl BrokerConfig {
    /// The goals of automatic reassignments. `None` if they are off.
    #[doc(hidden)]
    pub fn reassign_wishes(&self) -> Option<Wishes> {
        Some(self.reassign_goals()).filter(|it| it.drains || it.replicas_min > 1)
    }

    /// The same, also if they ask for no move.
    #[doc(hidden)]
    pub fn reassign_goals(&self) -> Wishes {
        let mode = self.values.text("ringlog.reassign.mode");
        Wishes {
            drains: matches!(mode.as_deref(), Some("drain" | "balance")),
            balances: mode.as_deref() == Some("balance"),
            replicas_min: self.values.read("ringlog.reassign.min.replicas"),
            moves_max: self.values.read("ringlog.reassign.max.partitions"),
            // Such a round takes a second, and producers retry for much longer.
            pausing_bytes_max: self.reassign_bytes_per_second(),
        }
    }

    #[doc(hidden)]
    pub fn reassign_bytes_per_second(&self) -> u64 {
        self.values.read("ringlog.reassign.bytes.per.second")
    }
}
