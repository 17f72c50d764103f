//! Ends changes of share-partitions that nobody has finished.

use super::group::ShareGroup;
use crate::base::MonoMs;
use crate::group::context::Context;
use crate::group::maps::map_of;

impl ShareGroup {
    /// Forgets deleted topics and abandoned changes.
    pub(crate) fn forget_past(&mut self, cx: &Context<'_>) {
        self.own
            .partitions
            .busy
            .retain(|_, until| *until > cx.now.mono);
        if self.own.partitions.forget_deleted(cx.image) {
            self.partitions_changed();
        }
    }

    /// The time when a change of share-partitions that begins now counts as abandoned.
    pub(super) fn busy_until(&mut self, cx: &Context<'_>) -> MonoMs {
        let retry_ms = self.follow(cx.image).initialize_retry_ms;
        cx.now.mono.plus_ms(retry_ms.into())
    }

    /// The sessions of all members begin, because the coordinator has loaded. The last coordinator may still be changing
    /// share-partitions.
    pub(crate) fn on_loaded(&mut self, cx: &mut Context<'_>) {
        self.own.reset_epoch = Some(self.epoch);
        self.resume(cx);
        let (until, it) = (self.busy_until(cx), &mut self.own.partitions);
        let unfinished = it.initializing.keys().chain(&it.deleting);
        it.busy = map_of(unfinished.map(|topic| (*topic, until)));
    }
}
