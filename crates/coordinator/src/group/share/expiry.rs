//! Ends the sessions of members, and changes of share-partitions that nobody has finished.

use std::sync::Arc;

use super::group::ShareGroup;
use crate::base::{MonoMs, TimestampMs};
use crate::group::consumer::hash::hash_topics;
use crate::group::context::Context;
use crate::group::modern::Key;

impl ShareGroup {
    /// Removes a member. The others get its partitions in the next epoch.
    pub(crate) fn expel(&mut self, id: &Arc<str>, cx: &mut Context<'_>) {
        if !self.remove(id) {
            return;
        }
        self.targets.remove(id);
        cx.timers.cancel(&self.session_timer(id));
        let keys = [Key::Details, Key::Target, Key::Current];
        self.unwritten.extend(keys.map(|key| key(Arc::clone(id))));
        self.begin_epoch(hash_topics(cx.image, self.subscriptions.names()));
        if self.members.is_empty() {
            self.set_assigned(TimestampMs(0));
        }
    }

    /// Forgets deleted topics and abandoned changes.
    pub(crate) fn forget_past(&mut self, cx: &Context<'_>) {
        self.partitions.busy.retain(|_, until| *until > cx.now.mono);
        if self.partitions.forget_deleted(cx.image) {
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
        self.unwritten.clear();
        let session_timeout_ms = self.follow(cx.image).session_timeout_ms;
        for id in self.members.keys() {
            cx.schedule(self.session_timer(id), session_timeout_ms);
        }
        let (until, it) = (self.busy_until(cx), &mut self.partitions);
        let unfinished = it.initializing.keys().chain(&it.deleting);
        it.busy = unfinished.map(|topic| (*topic, until)).collect();
    }
}
