//! Incremental fetch sessions (KIP-227). The broker remembers the partitions that a consumer fetches. A request then
//! names only changed partitions, and a response only those with new data.
//!
//! Behaves as Kafka's `FetchManager`, `FetchContext` and `FetchSessionCacheShard`.

#[doc(hidden)]
pub mod news;
#[doc(hidden)]
pub mod partitions;
mod wanted;

use std::collections::HashMap;
use std::ops::Range;

use twox_hash::XxHash3_64;

use crate::base::{MonoMs, are_distinct};
use crate::limits::FETCH_SESSIONS_BYTES_MAX;
use crate::protocol::ErrorCode;
use crate::quota::budget::{Budget, Charge, Payer, allowance, with_reserve};
use partitions::{ENTRY_BYTES, SessionPartitions, partition_bytes};
pub use wanted::{FetchOutcome, FetchParams, PartitionKey, TopicKey, Wanted};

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

struct Session {
    epoch: i32,
    uses_ids: bool,
    created: MonoMs,
    last_used: MonoMs,
    /// The memory of its partitions, as far as the budget has admitted it.
    memory: Charge,
    slot: Charge,
    partitions: SessionPartitions,
}

/// A session on its way to another shard.
#[doc(hidden)]
pub struct MovedSession(i32, Session);

/// The sessions of one shard. Their ids are random, from the shard's own range. So a client whose session was lost does
/// not get another client's session.
pub struct FetchSessions {
    sessions: HashMap<i32, Session>,
    #[doc(hidden)]
    pub memory: Budget,
    /// One principal may have all slots, as in Kafka. Others then get a reserve.
    slots: Budget,
    slots_per_shard: usize,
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
            slots_per_shard: slots_max,
            evict_after_ms: 120_000,
            ids: first..first + range,
            seed,
        }
    }

    /// Begins a request. Returns its session and all partitions to fetch, in order. This and [`finish`](Self::finish) are the
    /// released interface; the broker itself reads only the partitions that have changed.
    pub fn begin(
        &mut self,
        now: MonoMs,
        id: i32,
        epoch: i32,
        uses_ids: bool,
        mut asked: Vec<Wanted>,
        forgotten: &[PartitionKey],
    ) -> Result<(Context, Vec<Wanted>), ErrorCode> {
        let context = self.open(now, id, epoch, uses_ids, &mut asked, forgotten)?;
        Ok((context, self.partitions(context).map_or(asked, all_of)))
    }

    /// The same, but the partitions of an incremental fetch stay with their [session](Self::partitions). For other fetches, `asked`
    /// becomes the list to read.
    #[doc(hidden)]
    pub fn open(
        &mut self,
        now: MonoMs,
        id: i32,
        epoch: i32,
        uses_ids: bool,
        asked: &mut Vec<Wanted>,
        forgotten: &[PartitionKey],
    ) -> Result<Context, ErrorCode> {
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            self.close(id);
            let context = if epoch == FINAL_EPOCH {
                Context::Sessionless
            } else {
                Context::Full
            };
            dedup(asked);
            return Ok(context);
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
        for wanted in asked.iter() {
            session.partitions.upsert(wanted);
        }
        for key in forgotten {
            session.partitions.forget(key);
        }
        if session.partitions.is_empty() {
            self.close(id);
            dedup(asked);
            return Ok(Context::Sessionless);
        }
        let held_bytes = session.partitions.held_bytes();
        let more = held_bytes.saturating_sub(session.memory.bytes());
        if more > 0 && !session.memory.budget().admits(session.memory.payer(), more) {
            // The session exceeds the memory limit. The response ends the client's session.
            *asked = all_of(&mut session.partitions);
            self.close(id);
            return Ok(Context::Sessionless);
        }
        session.memory.set(held_bytes);
        session.last_used = now;
        session.epoch = next_epoch(session.epoch);
        Ok(Context::Incremental {
            id,
            epoch: session.epoch,
        })
    }

    /// The partitions of an incremental fetch, unless its session has ended or has begun another request.
    #[doc(hidden)]
    pub fn partitions(&mut self, context: Context) -> Option<&mut SessionPartitions> {
        let Context::Incremental { id, epoch } = context else {
            return None;
        };
        let session = self.sessions.get_mut(&id)?;
        (session.epoch == epoch).then_some(&mut session.partitions)
    }

    /// Ends a request. Returns the session id for the response, and for each partition if it must be sent.
    pub fn finish(
        &mut self,
        now: MonoMs,
        context: Context,
        uses_ids: bool,
        answers: &[(Wanted, FetchOutcome)],
    ) -> Result<(i32, Vec<bool>), ErrorCode> {
        match context {
            Context::Sessionless => Ok((0, vec![true; answers.len()])),
            Context::Full => {
                let id = self.create(&Payer::default(), now, uses_ids, answers);
                Ok((id, vec![true; answers.len()]))
            }
            Context::Incremental { id, .. } => {
                let partitions = self.partitions(context);
                let partitions = partitions.ok_or(ErrorCode::InvalidFetchSessionEpoch)?;
                let is_new = |(wanted, outcome): &(Wanted, FetchOutcome)| {
                    let slot = partitions.slot_of(&wanted.key);
                    slot.is_some_and(|slot| partitions.answer(slot, wanted, outcome, None))
                };
                Ok((id, answers.iter().map(is_new).collect()))
            }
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

    /// Takes out a session whose connection moves to another shard.
    #[doc(hidden)]
    pub fn detach(&mut self, id: i32) -> Option<MovedSession> {
        Some(MovedSession(id, self.sessions.remove(&id)?))
    }

    /// Continues such a session. If this shard has no room, its slot or memory keeps counting for the previous shard. Returns the
    /// session's id, or 0 in the unlikely case that another session has this id.
    #[doc(hidden)]
    pub fn attach(&mut self, MovedSession(id, mut session): MovedSession) -> i32 {
        if self.sessions.contains_key(&id) {
            return 0;
        }
        session.memory.try_move_to(&self.memory);
        session.slot.try_move_to(&self.slots);
        self.sessions.insert(id, session);
        id
    }

    /// Gives this shard the slots of so many shards, because their connections gather on it.
    #[doc(hidden)]
    pub fn scale_slots(&self, shards: usize) {
        let slots_max = self.slots_per_shard.saturating_mul(shards);
        self.slots.set_max(with_reserve(slots_max));
    }

    /// The use of the slots, without their reserve in the limit.
    #[doc(hidden)]
    pub fn slot_usage(&self) -> crate::quota::limit::Usage {
        let mut usage = self.slots.usage();
        usage.max = allowance(usage.max, 0);
        usage
    }

    /// Creates the session of a full fetch, for which a principal pays. Returns its id, or 0 if there is no room.
    #[doc(hidden)]
    pub fn create(
        &mut self,
        payer: &Payer,
        now: MonoMs,
        uses_ids: bool,
        answers: &[(Wanted, FetchOutcome)],
    ) -> i32 {
        let keys = answers.iter().map(|(wanted, _)| &wanted.key);
        let bytes = ENTRY_BYTES + keys.map(partition_bytes).sum::<usize>();
        if !self.make_room(payer, now, answers.len(), bytes) {
            return 0;
        }
        let id = self.free_id();
        let mut session = Session {
            epoch: next_epoch(INITIAL_EPOCH),
            uses_ids,
            created: now,
            last_used: now,
            memory: self.memory.charge(payer, bytes),
            slot: self.slots.charge(payer, 1),
            partitions: SessionPartitions::default(),
        };
        for (wanted, outcome) in answers {
            session.partitions.add_answered(wanted, outcome);
        }
        self.sessions.insert(id, session);
        id
    }

    /// Makes room for a session with this number of partitions and bytes. If the payer gets no slot, this removes a stale
    /// session, or else an older and smaller one of its own, as in Kafka. If the memory is used up, it removes only stale
    /// sessions, so a large session cannot replace others.
    fn make_room(&mut self, payer: &Payer, now: MonoMs, size: usize, bytes: usize) -> bool {
        let could_fit = bytes <= allowance(self.memory.ledger().max, 0);
        while could_fit
            && !self.memory.has_room(payer, bytes)
            && let Some(id) = self.stale(now, |it| it.memory.counts_for(&self.memory))
        {
            self.close(id);
        }
        if !self.memory.admits(payer, bytes) {
            return false;
        }
        if !self.slots.has_room(payer, 1)
            && let Some(id) = (self.stale(now, |it| it.slot.counts_for(&self.slots)))
                .or_else(|| self.older_and_smaller(payer, now, size))
        {
            self.close(id);
        }
        self.slots.admits(payer, 1)
    }

    /// The session that has not been used for the longest time, if that is long enough. It must free something on this shard.
    fn stale(&self, now: MonoMs, frees_room: impl Fn(&Session) -> bool) -> Option<i32> {
        let by_use = |(id, session): &(&i32, &Session)| (session.last_used, **id);
        let candidates = self
            .sessions
            .iter()
            .filter(|(_, session)| frees_room(session));
        let (id, session) = candidates.min_by_key(by_use)?;
        self.is_long_ago(session.last_used, now).then_some(*id)
    }

    fn older_and_smaller(&self, payer: &Payer, now: MonoMs, size: usize) -> Option<i32> {
        self.sessions
            .iter()
            // Evicting any other session would free a slot of another shard.
            .filter(|(_, session)| session.slot.counts_for(&self.slots))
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

fn all_of(partitions: &mut SessionPartitions) -> Vec<Wanted> {
    partitions.look(None);
    partitions.due().map(|(_, wanted)| wanted).collect()
}

/// Removes duplicate partitions. The first one stays in its place, with the values of the last one.
fn dedup(asked: &mut Vec<Wanted>) {
    let is_regular = are_distinct(asked, |it| match &it.key {
        (TopicKey::Id(id), partition) => (Some(id), None, partition),
        (TopicKey::Name(name), partition) => (None, Some(name), partition),
    });
    if is_regular {
        return;
    }
    let mut places: HashMap<PartitionKey, usize> = HashMap::with_capacity(asked.len());
    let mut unique: Vec<Wanted> = Vec::with_capacity(asked.len());
    for wanted in asked.drain(..) {
        match places.get(&wanted.key) {
            Some(&place) => unique[place].params = wanted.params,
            None => {
                places.insert(wanted.key.clone(), unique.len());
                unique.push(wanted);
            }
        }
    }
    *asked = unique;
}

#[cfg(test)]
mod tests;
