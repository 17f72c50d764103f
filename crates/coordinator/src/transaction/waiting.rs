//! Producers that begin a transaction while the markers of their last one are written.
//!
//! Nearly every busy producer does. Its request waits here for a moment, so that it need not ask again after a pause.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::AddPartitions;
use crate::base::MonoMs;
use crate::coordinator::ReplyToken;

#[derive(Debug)]
pub(super) struct Waiter {
    pub(super) request: AddPartitions,
    pub(super) token: ReplyToken,
    pub(super) until: MonoMs,
}

/// At most one request for each transactional id.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    by_id: BTreeMap<Arc<str>, Waiter>,
    by_time: BTreeSet<(MonoMs, Arc<str>)>,
}

impl Waiting {
    /// Returns the request that has waited for this id so far.
    pub(super) fn replace(&mut self, id: &Arc<str>, waiter: Waiter) -> Option<Waiter> {
        let before = self.take(id);
        self.by_time.insert((waiter.until, Arc::clone(id)));
        self.by_id.insert(Arc::clone(id), waiter);
        before
    }

    pub(super) fn take(&mut self, id: &str) -> Option<Waiter> {
        let (id, waiter) = self.by_id.remove_entry(id)?;
        self.by_time.remove(&(waiter.until, id));
        Some(waiter)
    }

    pub(super) fn next_deadline(&self) -> Option<MonoMs> {
        self.by_time.first().map(|(until, _)| *until)
    }

    /// Takes a request whose time is up.
    pub(super) fn take_due(&mut self, now: MonoMs) -> Option<Waiter> {
        let (_, id) = self.by_time.first().filter(|(until, _)| *until <= now)?;
        self.take(&Arc::clone(id))
    }

    pub(super) fn tokens(&self) -> impl Iterator<Item = ReplyToken> {
        self.by_id.values().map(|waiter| waiter.token)
    }
}
