//! Finds the topics that match the members' patterns (`SubscribedTopicRegex`).
//!
//! A search compares a few topics at a time, and the core does other work in between. When it has ended, the group gets a
//! new epoch if other topics match than before. So a member that joins with a new pattern gets its partitions with a later
//! heartbeat, as in Kafka.
//!
//! A search finds only topics that the member which began it may describe, also as in Kafka.

use std::sync::Arc;

use super::group::{ConsumerGroup, Resolved};
use super::search::Search;
use crate::access::Access;
use crate::base::MonoMs;
use crate::group::context::Context;
use crate::group::story::Reason;
use crate::group::timers::Timer;

/// The shortest time between two searches for one group.
const SEARCH_INTERVAL_MS: i64 = 10_000;

impl ConsumerGroup {
    /// Begins a search if a pattern is new, topics were created since the last search, or that was long ago.
    pub(crate) fn refresh_patterns(&mut self, access: Option<&Access>, cx: &mut Context<'_>) {
        if self.own.patterns.is_empty() || self.own.search.is_some() {
            return;
        }
        let last = self.own.resolved.values().next();
        let is_due = last.is_none_or(|last| {
            // The age is negative if the clock was set back.
            let age_ms = cx.now.wall.0.saturating_sub(last.at.0);
            let is_stale = self.own.resolved.len() != self.own.patterns.len()
                || last.version < cx.image.newest_topic()
                || !(0..=i64::from(self.settings(cx.image).pattern_refresh_ms)).contains(&age_ms);
            is_stale && !(0..=SEARCH_INTERVAL_MS).contains(&age_ms)
        });
        if is_due {
            let patterns = self.own.patterns.keys().cloned().collect();
            let (version, access) = (cx.image.version(), access.cloned());
            let search = Search::new(patterns, version, cx.now.wall, access, &self.memory);
            self.own.search = Some(search);
            self.schedule_search(cx.now.mono, cx);
        }
    }

    fn schedule_search(&self, at: MonoMs, cx: &mut Context<'_>) {
        let timer = Timer::Patterns(Arc::clone(&self.id));
        cx.timers.schedule(timer, at);
    }

    /// Compares some topics.
    pub(crate) fn on_search_timer(&mut self, cx: &mut Context<'_>) {
        let Some(mut search) = self.own.search.take() else {
            return;
        };
        if search.step(cx.image, &self.memory) {
            self.take_found(search, cx);
        } else {
            self.own.search = Some(search);
            self.schedule_search(cx.now.mono, cx);
        }
    }

    fn take_found(&mut self, mut search: Search, cx: &mut Context<'_>) {
        if let Some(pattern) = search.too_wide.first() {
            tracing::warn!(
                target: "ringlog::group::consumer::patterns",
                "group {:?} is not subscribed to new topics that match its pattern {pattern:?}: the group or its core uses too much \
                 memory; use fewer or narrower patterns",
                self.id
            );
        }
        for pattern in search.too_wide {
            let before = self.own.resolved.get(&pattern).map(|it| it.topics.clone());
            search.done.push((pattern, before.unwrap_or_default()));
        }
        let mut has_changed = false;
        for (pattern, topics) in search.done {
            if !self.own.patterns.contains_key(&pattern) {
                continue;
            }
            let before = self.own.resolved.get(&pattern);
            let is_same = before.map_or(topics.is_empty(), |before| before.topics == topics);
            has_changed |= !is_same;
            let resolved = Resolved {
                topics,
                version: search.version,
                at: search.began,
            };
            self.set_resolved(&pattern, Some(resolved));
        }
        self.update_epoch(has_changed.then_some(Reason::Topics.into()), cx);
    }
}
