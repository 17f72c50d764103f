//! The access of a group to its coordinator.

use super::Effects;
use super::appends::Appends;
use super::config::GroupConfig;
use super::story::{Cause, Story};
use super::timers::{Timer, Timers};
use crate::base::Now;
use crate::metadata::ClusterImage;

/// The coordinator's parts that a group needs to change its state.
pub(super) struct Context<'a> {
    pub(super) now: Now,
    pub(super) config: &'a GroupConfig,
    pub(super) image: &'a ClusterImage,
    pub(super) timers: &'a mut Timers,
    pub(super) appends: &'a mut Appends,
    pub(super) story: &'a mut Story,
    pub(super) out: &'a mut Effects,
}

impl Context<'_> {
    /// Logs why a group rebalances.
    pub(super) fn log_rebalance(&mut self, group: &str, members: usize, cause: Cause<'_>) {
        self.story.rebalance(self.now.mono, group, members, cause);
    }

    /// Sets a timer, at least a millisecond ahead. Otherwise a timeout of zero could cause an endless loop.
    pub(super) fn schedule(&mut self, timer: Timer, delay_ms: i32) {
        let delay_ms = i64::from(delay_ms.max(1));
        self.timers.schedule(timer, self.now.mono.plus_ms(delay_ms));
    }
}
