//! The partitions of one session, and which of them a fetch has to read.
//!
//! A partition is **due** until a response has shown that the client has everything, and its owner watches it. It then
//! costs nothing until the owner has [news](News), or the client asks for something else.

use std::collections::HashMap;
use std::sync::Arc;

use super::news::{News, Slot};
use super::wanted::{FetchOutcome, FetchParams, PartitionKey, TopicKey, Wanted};
use crate::base::NodeId;
use crate::base::defects::{Defect, has};

/// The memory of a session, and also of each of its partitions, without the names of topics.
pub(super) const ENTRY_BYTES: usize = 256;

/// A session may forget this many partitions more than it has before it gives up their subscriptions.
const FORGOTTEN_SPARE: usize = 64;

/// What the answers depend on, besides each partition and its parameters. With another view, all partitions are due.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct View {
    /// Changes with the ACLs, the broker's settings and the other brokers.
    pub rules: u64,
    pub read_committed: bool,
    pub rack: Option<Arc<str>>,
    /// The broker that fetches, and the epoch of its registration.
    pub follower: Option<(NodeId, i64)>,
    /// Changes whenever all partitions must hear of that broker again.
    pub period: u64,
}

struct Cached {
    wanted: Wanted,
    high_watermark: i64,
    log_start_offset: i64,
    /// Its place in the order of the session.
    turn: u64,
    /// The end of what the client may read, as long as the owner has no news.
    watched_end: Option<i64>,
    /// The client has everything below that end.
    is_at_rest: bool,
}

impl Cached {
    /// True if a response must have this outcome.
    fn is_new(&self, outcome: &FetchOutcome) -> bool {
        outcome.record_bytes > 0
            || outcome.failed
            || outcome.redirects
            || self.high_watermark != outcome.high_watermark
            || self.log_start_offset != outcome.log_start_offset
    }
}

#[derive(Default)]
struct Entry {
    cached: Option<Cached>,
    /// True if the slot is in the list of those that may be due.
    is_listed: bool,
}

/// The partitions of a session.
#[derive(Default)]
pub struct SessionPartitions {
    entries: Vec<Entry>,
    free: Vec<Slot>,
    slots: HashMap<PartitionKey, Slot>,
    /// All that are due, and some that were.
    listed: Vec<Slot>,
    /// The news that was taken last.
    changed: Vec<Slot>,
    last_turn: u64,
    news: Arc<News>,
    /// The partitions that were forgotten, but may still be subscribed to `news`.
    forgotten: usize,
    view: View,
    held_bytes: usize,
}

impl SessionPartitions {
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    pub(super) fn held_bytes(&self) -> usize {
        ENTRY_BYTES + self.held_bytes
    }

    pub(super) fn slot_of(&self, key: &PartitionKey) -> Option<Slot> {
        self.slots.get(key).copied()
    }

    /// Adds a partition, or takes its new parameters.
    pub(super) fn upsert(&mut self, wanted: &Wanted) -> Slot {
        let Some(slot) = self.slot_of(&wanted.key) else {
            self.held_bytes += partition_bytes(&wanted.key);
            self.last_turn += 1;
            return self.insert(Cached {
                wanted: wanted.clone(),
                high_watermark: -1,
                log_start_offset: -1,
                turn: self.last_turn,
                watched_end: None,
                is_at_rest: false,
            });
        };
        // The fetch of a follower also tells the owner what it has.
        let is_consumer = self.view.follower.is_none();
        if let Some(cached) = self.cached(slot) {
            let before = std::mem::replace(&mut cached.wanted.params, wanted.params);
            let at_end = |fetch_offset| FetchParams {
                fetch_offset,
                ..before
            };
            cached.is_at_rest =
                is_consumer && cached.watched_end.map(at_end) == Some(wanted.params);
            if !cached.is_at_rest {
                self.make_due(slot);
            }
        }
        slot
    }

    fn insert(&mut self, cached: Cached) -> Slot {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.entries.push(Entry::default());
            self.entries.len() as Slot - 1
        });
        self.slots.insert(cached.wanted.key.clone(), slot);
        self.entries[slot as usize].cached = Some(cached);
        self.make_due(slot);
        slot
    }

    pub(super) fn forget(&mut self, key: &PartitionKey) {
        let Some(slot) = self.slots.remove(key) else {
            return;
        };
        self.entries[slot as usize].cached = None;
        self.free.push(slot);
        self.held_bytes -= partition_bytes(key);
        self.forgotten += 1;
        if self.forgotten > self.len() + FORGOTTEN_SPARE {
            self.renew();
        }
    }

    /// Begins again with a new list of news, which ends all subscriptions. Otherwise forgotten partitions would keep memory
    /// here and at their owners that the session does not pay for.
    fn renew(&mut self) {
        let renewed = SessionPartitions {
            last_turn: self.last_turn,
            view: self.view.clone(),
            held_bytes: self.held_bytes,
            ..SessionPartitions::default()
        };
        let entries = std::mem::replace(self, renewed).entries;
        for cached in entries.into_iter().filter_map(|entry| entry.cached) {
            self.insert(cached);
        }
    }

    /// Begins a fetch with this view. Returns the list to which it subscribes what it reads. Without a view, or for a single
    /// partition, it reads everything and does not subscribe: waiting at one owner then takes fewer hops.
    pub fn look(&mut self, view: Option<View>) -> Option<Arc<News>> {
        let view = view.filter(|_| self.len() > 1);
        if view.as_ref() != Some(&self.view) {
            (0..self.entries.len()).for_each(|slot| self.make_due(slot as Slot));
        }
        self.view = view?;
        Some(self.news.clone())
    }

    /// The partitions that are due, in the order of the session.
    pub fn due(&mut self) -> impl ExactSizeIterator<Item = (Slot, Wanted)> {
        self.take_news();
        let entries = &mut self.entries;
        self.listed.retain(|slot| {
            let entry = &mut entries[*slot as usize];
            entry.is_listed = entry.cached.as_ref().is_some_and(|it| !it.is_at_rest);
            entry.is_listed
        });
        in_turn(&self.entries, &mut self.listed)
    }

    /// Only those with news since the last call of this or of [`due`](Self::due).
    pub fn changed(&mut self) -> impl ExactSizeIterator<Item = (Slot, Wanted)> {
        self.take_news();
        self.changed.sort_unstable();
        self.changed.dedup();
        in_turn(&self.entries, &mut self.changed)
    }

    fn take_news(&mut self) {
        self.changed.clear();
        self.news.take(&mut self.changed);
        for at in 0..self.changed.len() {
            self.make_due(self.changed[at]);
        }
    }

    /// Takes a partition's part of a response. Returns true if it must be sent. `watched_end` is the end of what the client may
    /// read, if the owner will tell of any change.
    pub fn answer(
        &mut self,
        slot: Slot,
        wanted: &Wanted,
        outcome: &FetchOutcome,
        watched_end: Option<i64>,
    ) -> bool {
        self.last_turn += 1;
        let last_turn = self.last_turn;
        let Some(cached) = self.cached(slot) else {
            return false;
        };
        let is_new = cached.is_new(outcome);
        if cached.wanted.name.is_none() {
            cached.wanted.name.clone_from(&wanted.name);
        }
        // After an error, send the partition again once it has none.
        cached.high_watermark = if outcome.failed {
            -1
        } else {
            outcome.high_watermark
        };
        cached.log_start_offset = outcome.log_start_offset;
        cached.watched_end = watched_end.filter(|_| !outcome.failed && !outcome.redirects);
        let has_all = |end| end <= wanted.params.fetch_offset || has(Defect::UnsentRecordsRest);
        cached.is_at_rest = cached.watched_end.is_some_and(has_all);
        if outcome.record_bytes > 0 {
            cached.turn = last_turn; // Others get their turn first.
        }
        is_new
    }

    /// The same for a read after which the fetch waits. Its outcome counts only if the client need not hear of it.
    pub fn pass_over(
        &mut self,
        slot: Slot,
        wanted: &Wanted,
        outcome: &FetchOutcome,
        watched_end: Option<i64>,
    ) {
        if self.cached(slot).is_some_and(|it| !it.is_new(outcome)) {
            self.answer(slot, wanted, outcome, watched_end);
        }
    }

    /// Takes a partition of the full fetch that creates the session. They keep the order of that request.
    pub(super) fn add_answered(&mut self, wanted: &Wanted, outcome: &FetchOutcome) {
        let slot = self.upsert(wanted);
        let without_records = FetchOutcome {
            record_bytes: 0,
            ..*outcome
        };
        self.answer(slot, wanted, &without_records, None);
    }

    fn make_due(&mut self, slot: Slot) {
        let entry = &mut self.entries[slot as usize];
        let Some(cached) = &mut entry.cached else {
            return;
        };
        (cached.watched_end, cached.is_at_rest) = (None, false);
        if !std::mem::replace(&mut entry.is_listed, true) {
            self.listed.push(slot);
        }
    }

    fn cached(&mut self, slot: Slot) -> Option<&mut Cached> {
        self.entries[slot as usize].cached.as_mut()
    }
}

/// Sorts slots into the order of their session, and returns the partitions that it still has.
fn in_turn(entries: &[Entry], slots: &mut [Slot]) -> impl ExactSizeIterator<Item = (Slot, Wanted)> {
    let cached = |slot: &Slot| entries[*slot as usize].cached.as_ref();
    slots.sort_unstable_by_key(|slot| cached(slot).map(|it| it.turn));
    let forgotten = slots.partition_point(|slot| cached(slot).is_none());
    let wanted = move |slot: &Slot| {
        cached(slot)
            .expect("forgotten slots come first")
            .wanted
            .clone()
    };
    slots[forgotten..]
        .iter()
        .map(move |slot| (*slot, wanted(slot)))
}

/// The memory of a session for a partition. This counts the topic's name for each partition, although they may share
/// it.
pub(super) fn partition_bytes((topic, _): &PartitionKey) -> usize {
    match topic {
        TopicKey::Name(name) => ENTRY_BYTES + name.len(),
        TopicKey::Id(_) => ENTRY_BYTES,
    }
}
