//! Incremental fetch sessions (KIP-227). The broker remembers the partitions that a consumer fetches. A request then
//! names only changed partitions, and a response only those with new data.
//!
//! Behaves as Kafka's `FetchManager`, `FetchContext` and `FetchSessionCacheShard`.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::Arc;

use twox_hash::XxHash3_64;

use crate::base::{MonoMs, TopicId};
use crate::limits::FETCH_SESSIONS_BYTES_MAX;
use crate::protocol::ErrorCode;
use crate::quota::budget::{Budget, Charge, Payer, allowance, with_reserve};

/// The memory of a session, and also of each of its partitions, without the names of topics.
const ENTRY_BYTES: usize = 256;

/// The key of a topic in a request: its name up to version 12, and its id from version 13.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum TopicKey {
    /// Versions 4 to 12.
    Name(Arc<str>),
    /// Versions 13 and later.
    Id(TopicId),
}

/// The key of a partition in a request.
pub type PartitionKey = (TopicKey, i32);

/// A partition that a request fetches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wanted {
    pub key: PartitionKey,
    pub params: FetchParams,
    /// The name that the topic had when the session first saw its id.
    pub name: Option<Arc<str>>,
}

/// The parameters of a fetch from one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchParams {
    /// The offset to read from.
    pub fetch_offset: i64,
    /// The maximum number of record bytes.
    pub max_bytes: i32,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: i32,
    /// The epoch of the last record that the client has, or -1.
    pub last_fetched_epoch: i32,
    /// The start of a follower's log, or -1.
    pub log_start_offset: i64,
}

/// The fields of a partition's response that a session compares.
#[derive(Clone, Copy, Debug)]
pub struct FetchOutcome {
    /// The number of record bytes in the response.
    pub record_bytes: usize,
    /// The partition's high watermark, or -1.
    pub high_watermark: i64,
    /// The partition's log start offset, or -1.
    pub log_start_offset: i64,
    /// True if the partition has an error.
    pub failed: bool,
    /// True if the client has to read somewhere else.
    pub redirects: bool,
}

/// The epoch of a full fetch, which creates a session.
const INITIAL_EPOCH: i32 = 0;
/// The epoch of a fetch outside any session.
const FINAL_EPOCH: i32 = -1;

const fn next_epoch(epoch: i32) -> i32 {
    match epoch {
        FINAL_EPOCH => FINAL_EPOCH,
        i32::MAX => 1,
        other => other + 1,
    }
}

/// The session of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Context {
    /// No session. The response has all requested partitions.
    Sessionless,
    /// A full fetch. The session is created with its response.
    Full,
    /// The next request of a session. The session must still have this epoch when the response is ready.
    Incremental {
        /// The session's id.
        id: i32,
        /// The new epoch of the session.
        epoch: i32,
    },
}

struct Cached {
    wanted: Wanted,
    high_watermark: i64,
    log_start_offset: i64,
}

impl Cached {
    /// Stores the response. Returns true if it must be sent.
    fn update(&mut self, outcome: &FetchOutcome) -> bool {
        let news = outcome.record_bytes > 0
            || outcome.failed
            || outcome.redirects
            || self.high_watermark != outcome.high_watermark
            || self.log_start_offset != outcome.log_start_offset;
        // After an error, send the partition again once it has none.
        self.high_watermark = if outcome.failed {
            -1
        } else {
            outcome.high_watermark
        };
        self.log_start_offset = outcome.log_start_offset;
        news
    }
}

struct Session {
    epoch: i32,
    uses_ids: bool,
    created: MonoMs,
    last_used: MonoMs,
    held_bytes: usize,
    /// The part of `held_bytes` that the budget has admitted.
    memory: Charge,
    _slot: Charge,
    next_place: u64,
    places: HashMap<PartitionKey, u64>,
    partitions: BTreeMap<u64, Cached>,
}

impl Session {
    fn upsert(&mut self, wanted: &Wanted) -> &mut Cached {
        let place = *self.places.entry(wanted.key.clone()).or_insert_with(|| {
            self.next_place += 1;
            self.next_place
        });
        let cached = self.partitions.entry(place).or_insert_with(|| {
            self.held_bytes += partition_bytes(&wanted.key);
            Cached {
                wanted: wanted.clone(),
                high_watermark: -1,
                log_start_offset: -1,
            }
        });
        cached.wanted.params = wanted.params;
        cached
    }

    fn forget(&mut self, key: &PartitionKey) {
        if let Some(place) = self.places.remove(key) {
            self.partitions.remove(&place);
            self.held_bytes -= partition_bytes(key);
        }
    }

    /// Moves a partition with records in the response to the end, so that others get their turn.
    fn move_to_end(&mut self, key: &PartitionKey) {
        if let Some(place) = self.places.get_mut(key)
            && let Some(cached) = self.partitions.remove(place)
        {
            self.next_place += 1;
            *place = self.next_place;
            self.partitions.insert(*place, cached);
        }
    }
}

/// The memory of a session for a partition. This counts the topic's name for each partition, although they may share
/// it.
fn partition_bytes((topic, _): &PartitionKey) -> usize {
    match topic {
        TopicKey::Name(name) => ENTRY_BYTES + name.len(),
        TopicKey::Id(_) => ENTRY_BYTES,
    }
}

/// The sessions of one shard. Their ids are random, from the shard's own range. So a client whose session was lost does
/// not get another client's session.
pub struct FetchSessions {
    sessions: HashMap<i32, Session>,
    #[doc(hidden)]
    pub memory: Budget,
    /// One principal may have all slots, as in Kafka. Others then get a reserve.
    slots: Budget,
    evict_after_ms: i64,
    ids: Range<u32>,
    /// The seed of the next id.
    seed: u64,
}

impl FetchSessions {
    /// Sessions for the shard `index` of `shards`, at most `slots_max` of them. `seed` is a random number.
    pub fn new(index: usize, shards: usize, slots_max: usize, seed: u64) -> FetchSessions {
        let range = i32::MAX as u32 / shards.max(1) as u32;
        let first = 1 + index as u32 * range;
        FetchSessions {
            sessions: HashMap::new(),
            memory: Budget::new(FETCH_SESSIONS_BYTES_MAX),
            slots: Budget::new(with_reserve(slots_max)),
            evict_after_ms: 120_000,
            ids: first..first + range,
            seed,
        }
    }

    /// Begins a request. Returns its session and all partitions to fetch, in order.
    pub fn begin(
        &mut self,
        now: MonoMs,
        id: i32,
        epoch: i32,
        uses_ids: bool,
        asked: Vec<Wanted>,
        forgotten: &[PartitionKey],
    ) -> Result<(Context, Vec<Wanted>), ErrorCode> {
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            self.close(id);
            let context = if epoch == FINAL_EPOCH {
                Context::Sessionless
            } else {
                Context::Full
            };
            return Ok((context, dedup(asked)));
        }
        let session = self
            .sessions
            .get_mut(&id)
            .ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_ids != uses_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        for wanted in &asked {
            session.upsert(wanted);
        }
        for key in forgotten {
            session.forget(key);
        }
        if session.partitions.is_empty() {
            self.close(id);
            return Ok((Context::Sessionless, dedup(asked)));
        }
        let all = session
            .partitions
            .values()
            .map(|cached| cached.wanted.clone())
            .collect();
        let more = session.held_bytes.saturating_sub(session.memory.bytes());
        if more > 0 && !self.memory.admits(session.memory.payer(), more) {
            // The session exceeds the memory limit. The response ends the client's session.
            self.close(id);
            return Ok((Context::Sessionless, all));
        }
        session.memory.set(session.held_bytes);
        session.last_used = now;
        session.epoch = next_epoch(session.epoch);
        let context = Context::Incremental {
            id,
            epoch: session.epoch,
        };
        Ok((context, all))
    }

    /// Ends a request. Returns the session id for the response, and for each partition if it must be sent.
    pub fn finish(
        &mut self,
        now: MonoMs,
        context: Context,
        uses_ids: bool,
        answers: &[(Wanted, FetchOutcome)],
    ) -> Result<(i32, Vec<bool>), ErrorCode> {
        self.finish_for(Payer::default, now, context, uses_ids, answers)
    }

    /// The same for a known principal, which pays for a new session.
    #[doc(hidden)]
    pub fn finish_for(
        &mut self,
        payer: impl FnOnce() -> Payer,
        now: MonoMs,
        context: Context,
        uses_ids: bool,
        answers: &[(Wanted, FetchOutcome)],
    ) -> Result<(i32, Vec<bool>), ErrorCode> {
        match context {
            Context::Sessionless => Ok((0, vec![true; answers.len()])),
            Context::Full => {
                let id = self.create(&payer(), now, uses_ids, answers).unwrap_or(0);
                Ok((id, vec![true; answers.len()]))
            }
            Context::Incremental { id, epoch } => self
                .sessions
                .get_mut(&id)
                .filter(|session| session.epoch == epoch)
                .map(|session| (id, update(session, answers)))
                .ok_or(ErrorCode::InvalidFetchSessionEpoch),
        }
    }

    /// The id of the session that an answer without partitions belongs to, or 0.
    pub fn current(&self, context: Context) -> Result<i32, ErrorCode> {
        match context {
            Context::Sessionless | Context::Full => Ok(0),
            Context::Incremental { id, epoch } => {
                let session = self.sessions.get(&id);
                let is_current = session.is_some_and(|session| session.epoch == epoch);
                is_current
                    .then_some(id)
                    .ok_or(ErrorCode::InvalidFetchSessionEpoch)
            }
        }
    }

    /// Forgets the session with this id, if it exists.
    pub fn close(&mut self, id: i32) {
        self.sessions.remove(&id);
    }

    /// The use of the slots, without their reserve in the limit.
    #[doc(hidden)]
    pub fn slot_usage(&self) -> crate::quota::limit::Usage {
        let mut usage = self.slots.usage();
        usage.max = allowance(usage.max, 0);
        usage
    }

    fn create(
        &mut self,
        payer: &Payer,
        now: MonoMs,
        uses_ids: bool,
        answers: &[(Wanted, FetchOutcome)],
    ) -> Option<i32> {
        let keys = answers.iter().map(|(wanted, _)| &wanted.key);
        let bytes = ENTRY_BYTES + keys.map(partition_bytes).sum::<usize>();
        if !self.make_room(payer, now, answers.len(), bytes) {
            return None;
        }
        let id = self.free_id();
        let mut session = Session {
            epoch: next_epoch(INITIAL_EPOCH),
            uses_ids,
            created: now,
            last_used: now,
            held_bytes: ENTRY_BYTES,
            memory: self.memory.charge(payer, bytes),
            _slot: self.slots.charge(payer, 1),
            next_place: 0,
            places: HashMap::with_capacity(answers.len()),
            partitions: BTreeMap::new(),
        };
        for (wanted, outcome) in answers {
            session.upsert(wanted).update(outcome);
        }
        self.sessions.insert(id, session);
        Some(id)
    }

    /// Makes room for a session with this number of partitions and bytes. If the payer gets no slot, this removes a stale
    /// session, or else an older and smaller one of its own, as in Kafka. If the memory is used up, it removes only stale
    /// sessions, so a large session cannot replace others.
    fn make_room(&mut self, payer: &Payer, now: MonoMs, size: usize, bytes: usize) -> bool {
        let could_fit = bytes <= allowance(self.memory.ledger().max, 0);
        while could_fit
            && !self.memory.has_room(payer, bytes)
            && let Some(id) = self.stale(now)
        {
            self.close(id);
        }
        if !self.memory.admits(payer, bytes) {
            return false;
        }
        if !self.slots.has_room(payer, 1)
            && let Some(id) = (self.stale(now)).or_else(|| self.older_and_smaller(payer, now, size))
        {
            self.close(id);
        }
        self.slots.admits(payer, 1)
    }

    /// The session that has not been used for the longest time, if that is long enough.
    fn stale(&self, now: MonoMs) -> Option<i32> {
        let by_use = |(id, session): &(&i32, &Session)| (session.last_used, **id);
        let (id, session) = self.sessions.iter().min_by_key(by_use)?;
        self.is_long_ago(session.last_used, now).then_some(*id)
    }

    fn older_and_smaller(&self, payer: &Payer, now: MonoMs, size: usize) -> Option<i32> {
        self.sessions
            .iter()
            .filter(|(_, session)| session.memory.payer() == payer)
            .filter(|(_, session)| self.is_long_ago(session.created, now))
            .map(|(id, session)| (session.partitions.len(), *id))
            .min()
            .filter(|(smallest, _)| size >= *smallest)
            .map(|(_, id)| id)
    }

    fn is_long_ago(&self, moment: MonoMs, now: MonoMs) -> bool {
        now.0.saturating_sub(moment.0) as i64 > self.evict_after_ms
    }

    /// A random id without a session. Ids far outnumber sessions, so the first one is nearly always free.
    fn free_id(&mut self) -> i32 {
        loop {
            self.seed = self.seed.wrapping_add(1);
            let drawn = XxHash3_64::oneshot(&self.seed.to_le_bytes()) as u32;
            let id = (self.ids.start + drawn % (self.ids.end - self.ids.start)) as i32;
            if !self.sessions.contains_key(&id) {
                return id;
            }
        }
    }
}

fn update(session: &mut Session, answers: &[(Wanted, FetchOutcome)]) -> Vec<bool> {
    let mut sent = Vec::with_capacity(answers.len());
    for (wanted, outcome) in answers {
        let place = session.places.get(&wanted.key).copied();
        let cached = place.and_then(|place| session.partitions.get_mut(&place));
        let news = cached.is_some_and(|cached| {
            cached.wanted.name.clone_from(&wanted.name);
            cached.update(outcome)
        });
        if news && outcome.record_bytes > 0 {
            session.move_to_end(&wanted.key);
        }
        sent.push(news);
    }
    sent
}

/// Removes duplicate partitions. The first one stays in its place, with the values of the last one.
fn dedup(asked: Vec<Wanted>) -> Vec<Wanted> {
    let mut places: HashMap<PartitionKey, usize> = HashMap::with_capacity(asked.len());
    let mut unique: Vec<Wanted> = Vec::with_capacity(asked.len());
    for wanted in asked {
        match places.get(&wanted.key) {
            Some(&place) => unique[place].params = wanted.params,
            None => {
                places.insert(wanted.key.clone(), unique.len());
                unique.push(wanted);
            }
        }
    }
    unique
}

#[cfg(test)]
mod tests;
