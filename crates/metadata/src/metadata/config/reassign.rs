//! The settings of the reassignments that a cluster's controller makes by itself.

use super::broker::BrokerConfig;
use crate::metadata::balance::Wishes;

impl BrokerConfig {
    /// The goals of automatic reassignments. `None` if they are off.
    #[doc(hidden)]
    pub fn reassign_wishes(&self) -> Option<Wishes> {
        Some(self.reassign_goals()).filter(|it| it.drains || it.replicas_min > 1)
    }

    /// The same, also if they ask for no move.
    pub(crate) fn reassign_goals(&self) -> Wishes {
        let mode = self.values.text("ringlog.reassign.mode");
        let count = |name| self.values.number(name).unsigned_abs() as usize;
        Wishes {
            drains: matches!(mode.as_deref(), Some("drain" | "balance")),
            balances: mode.as_deref() == Some("balance"),
            replicas_min: count("ringlog.reassign.min.replicas"),
            moves_max: count("ringlog.reassign.max.partitions"),
            // Such a round takes a second, and producers retry for much longer.
            pausing_bytes_max: self.reassign_bytes_per_second(),
        }
    }

    #[doc(hidden)]
    pub fn reassign_bytes_per_second(&self) -> u64 {
        let rate = self.values.number("ringlog.reassign.bytes.per.second");
        rate.unsigned_abs()
    }
}
