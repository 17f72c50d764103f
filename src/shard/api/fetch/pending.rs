//! A fetch on the shard of its connection: it asks the owners of its partitions, and waits until they have enough.

use std::collections::HashMap;
use std::future::{Future, poll_fn};
use std::ops::Range;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use crate::access::Access;
use crate::base::recycle::Lease;
use crate::base::{MonoMs, Offset, ShardId, free_lists};
use crate::fetch_session::news::{News, Slot};
use crate::fetch_session::partitions::View;
use crate::fetch_session::{Context, FetchOutcome, Wanted};
use crate::io::executor::yield_to_io;
use crate::io::send_queue::{PIECES, Piece};
use crate::limits::{CROWDED_WATCH_MS, FOLLOWER_REPORTS_PER_LAG};
use crate::mesh::Wake;
use crate::metadata::Route;
use crate::node::calls::shard::envelopes::{ReadResult, Reads, SharedWatch};
use crate::node::calls::shard::{FetchItem, FetchJob, FetchPart, Follower};
use crate::protocol::ErrorCode;
use crate::shard::Shard;
use crate::shard::api::readable::Readable;
use crate::shard::hub::pending::Pending;
use crate::shard::partitions::watch::Watch;
use crate::shard::peers::peer::Peer;
use crate::shard::peers::pressure::Held;

/// A fetch with at most this number of partitions needs about as much memory as its connection, and does not count.
const UNCOUNTED_PARTITIONS_MAX: usize = 8;
/// A fetch with more partitions than this also counts as a request in flight.
const ORDINARY_PARTITIONS_MAX: usize = 1000;
/// The memory of a fetch for one partition, here and at the partition's owner.
const PARTITION_BYTES: usize = 2 * size_of::<Part>();

free_lists! {
    pub(super) static PARTS: Vec<Part>;
    static READS: Box<Reads>;
    static READS_BY_OWNER: Vec<(ShardId, Box<Reads>)>;
    static READ_CALLS: Vec<Pending<Box<Reads>>>;
    static WATCHES: SharedWatch;
    static WATCH_CALLS: Vec<Pending<SharedWatch>>;
    static SEEN: Vec<(Route, Offset)>;
}

pub(super) struct PendingFetch {
    pub context: Context,
    pub uses_ids: bool,
    pub read_committed: bool,
    pub is_impatient: bool,
    pub follower: Option<Follower>,
    /// True for a consumer that can read from followers.
    pub may_follow: bool,
    /// The consumer's rack, if it should read from the closest replica.
    pub rack: Option<Arc<str>>,
    pub deadline: MonoMs,
    /// If the request could not wait for lack of memory, the time until the client may ask again.
    pub pause_ms: i64,
    pub min_bytes: usize,
    pub max_bytes: usize,
    /// The bytes of the last read that count towards `min_bytes`.
    pub available_bytes: usize,
    /// The session's list of changed partitions, if the fetch reads only those.
    pub news: Option<Arc<News>>,
    /// The partitions of the last read, in the order in which they are served.
    pub parts: Lease<Vec<Part>>,
    /// The records of the last read.
    pub pieces: Lease<Vec<Piece>>,
    /// The partitions that were refused when the request arrived. They end the response.
    pub refused: Vec<Part>,
}

pub(super) struct Part {
    /// Its number in the session, if the fetch is incremental.
    pub slot: Slot,
    pub wanted: Wanted,
    pub place: Result<Route, ErrorCode>,
    pub answer: Option<FetchPart>,
    /// Its records in [`PendingFetch::pieces`].
    pub pieces: Range<usize>,
    /// Records from here on are new to the answer.
    end: Offset,
}

impl PendingFetch {
    /// Finds the partitions to read first: those of the request, or those of its session that are due.
    pub(super) fn find_partitions(
        &mut self,
        shard: &Shard,
        access: &Access,
        named: &mut Vec<Wanted>,
        now: MonoMs,
    ) {
        match shard.clients.sessions.borrow_mut().partitions(self.context) {
            Some(session) => {
                self.news = session.look(self.view(shard, now));
                self.locate(shard, access, session.due());
            }
            None => self.locate(shard, access, (0..).zip(named.drain(..))),
        }
        let is_refused = |part: &Part| part.place.is_err();
        let refused = self.parts.iter().filter(|it| is_refused(it)).count();
        if refused > 0 {
            // Otherwise both lists would have room for these partitions while the fetch waits.
            self.refused.reserve_exact(refused);
            self.refused
                .extend(self.parts.extract_if(.., |it| is_refused(it)));
            self.parts.shrink_to_fit();
        }
        if self.refused.iter().any(Part::is_misdirected) {
            self.deadline = now;
        }
    }

    /// `None` if the owners do not tell of all that matters to this client. An impatient one also gets records that are not synced
    /// yet, and an old one must hear that this broker no longer leads.
    fn view(&self, shard: &Shard, now: MonoMs) -> Option<View> {
        let period_ms = || shard.config().replica_lag_time_max_ms as u64 / FOLLOWER_REPORTS_PER_LAG;
        let is_told = self.follower.is_some() || (self.may_follow && !self.is_impatient);
        is_told.then(|| View {
            rules: shard.clients.fetch_rules.get(),
            read_committed: self.read_committed,
            rack: self.rack.clone(),
            follower: self.follower.map(|it| (it.node, it.broker_epoch)),
            period: self.follower.map_or(0, |_| now.0 / period_ms().max(1)),
        })
    }

    fn locate(
        &mut self,
        shard: &Shard,
        access: &Access,
        wanted: impl Iterator<Item = (Slot, Wanted)>,
    ) {
        let image = shard.partitions.borrow_image();
        self.parts = PARTS.lease(wanted.size_hint().1.unwrap_or(0));
        let mut readable = Readable::new(access, self.follower.is_some());
        let parts = wanted.map(|(slot, mut wanted)| {
            let place = readable.locate(&image, &mut wanted, self.may_follow);
            Part {
                slot,
                wanted,
                place,
                answer: place.err().map(FetchPart::failed),
                pieces: 0..0,
                end: ReadResult::UNWATCHED,
            }
        });
        self.parts.extend(parts);
    }

    /// Reads the partitions. Other tasks of the core get their turn before and after many of them.
    pub(super) async fn serve(
        &mut self,
        shard: &Rc<Shard>,
        peer: &Peer,
        access: &Access,
        held: Held,
    ) {
        let partitions = self.parts.len() + self.refused.len();
        let _charge =
            (partitions > UNCOUNTED_PARTITIONS_MAX && self.follower.is_none()).then(|| {
                shard
                    .clients
                    .responses
                    .charge_fetch(partitions * PARTITION_BYTES)
            });
        let held = self.hold(shard, held, partitions);
        if held.is_some() {
            yield_to_io().await;
        }
        match self.news.clone() {
            Some(news) => self.read_changes(shard, access, &news).await,
            None => self.read_everything(shard).await,
        }
        self.trim();
        if self.pause_ms > 0 && !self.is_satisfied() {
            shard.mute(peer, self.pause_ms);
        }
        if held.is_some() {
            yield_to_io().await;
        }
    }

    /// Counts a fetch as a request in flight if it is large, or if the budget for waiting fetches is full. Such a fetch may wait only
    /// while enough memory is free. Otherwise the connection waits before its next request, which needs no memory.
    fn hold(&mut self, shard: &Shard, mut held: Held, partitions: usize) -> Option<Held> {
        if partitions <= UNCOUNTED_PARTITIONS_MAX
            || partitions <= ORDINARY_PARTITIONS_MAX
                && (self.follower.is_some() || shard.clients.responses.may_fetches_wait())
        {
            return None;
        }
        held.change(partitions * PARTITION_BYTES);
        if !shard.clients.pressure.is_low() {
            let now = shard.mono();
            let wait_ms = self.deadline.0.saturating_sub(now.0).min(CROWDED_WATCH_MS);
            self.pause_ms = wait_ms as i64;
            self.deadline = now;
        }
        Some(held)
    }

    /// Reads all partitions until the response has enough data or must be sent. A single owner waits for that itself.
    async fn read_everything(&mut self, shard: &Rc<Shard>) {
        loop {
            let reads = self.reads_by_owner();
            let deadline = (reads.len() <= 1).then_some(self.deadline);
            let since = shard.partitions.handover_count();
            self.read(shard, reads, deadline).await;
            if self.follow_handovers(shard, since) {
                continue;
            }
            if deadline.is_some() || self.must_answer(shard) {
                return;
            }
            self.watch_all(shard).await;
        }
    }

    /// The same for a session that subscribes to its partitions. Only those are read that are due.
    async fn read_changes(&mut self, shard: &Rc<Shard>, access: &Access, news: &News) {
        let sessions = &shard.clients.sessions;
        let mut refused = Vec::from_iter(self.refused.iter().map(|part| part.slot));
        refused.sort_unstable();
        let mut gathered = Gathered::default();
        loop {
            let is_whole = gathered.is_empty();
            let since = shard.partitions.handover_count();
            let reads = self.reads_by_owner();
            self.read(shard, reads, None).await;
            if self.follow_handovers(shard, since) {
                continue;
            }
            // As in Kafka, a fetch does not wait if all its partitions are refused.
            let is_hopeless = !refused.is_empty()
                && (sessions.borrow_mut().partitions(self.context))
                    .is_none_or(|session| session.len() == refused.len());
            let must_answer = self.must_answer(shard) || is_hopeless;
            if is_whole && must_answer {
                return;
            }
            self.set_aside(shard, &mut gathered);
            let is_enough = !is_whole && (must_answer || gathered.bytes >= self.min_bytes);
            if is_enough || gathered.is_empty() {
                gathered = Gathered::default();
            }
            if !is_enough {
                let watch = Watch::of_session(&shard.partitions, shard.id, news);
                watch.fired(self.deadline).await;
            }
            let is_open = |(slot, _): &(Slot, Wanted)| refused.binary_search(slot).is_err();
            match sessions.borrow_mut().partitions(self.context) {
                Some(it) if gathered.is_empty() => {
                    self.locate(shard, access, it.due().filter(is_open))
                }
                Some(it) => self.locate(shard, access, it.changed().filter(is_open)),
                None => return,
            }
        }
    }

    /// Gives up the last read, so that a waiting fetch holds no records and no files.
    fn set_aside(&mut self, shard: &Shard, gathered: &mut Gathered) {
        let mut sessions = shard.clients.sessions.borrow_mut();
        let Some(session) = sessions.partitions(self.context) else {
            return;
        };
        let mut counted_limits = self.available_bytes;
        self.pieces = PIECES.lease(0);
        for part in std::mem::replace(&mut self.parts, PARTS.lease(0)).iter() {
            let outcome = part.outcome();
            counted_limits = counted_limits.saturating_sub(outcome.record_bytes);
            session.pass_over(part.slot, &part.wanted, &outcome, part.watched_end());
            // A replication quota counts each read, so a follower gets the first one that is enough.
            if self.follower.is_none() {
                gathered.note(part.slot, outcome.record_bytes);
            }
        }
        // Partitions count with their limit if it keeps records out. Counting one twice only causes a whole read too early.
        gathered.bytes = gathered.bytes.saturating_add(counted_limits);
    }

    /// Reads from all owners at the same time.
    async fn read(
        &mut self,
        shard: &Rc<Shard>,
        mut by_owner: Lease<Vec<(ShardId, Box<Reads>)>>,
        deadline: Option<MonoMs>,
    ) {
        let fan_out = shard.fan_out(by_owner.len(), Wake::Now);
        let mut calls = READ_CALLS.lease(by_owner.len());
        for (owner, mut reads) in by_owner.drain(..) {
            reads.job.deadline = deadline;
            calls.push(shard.ask_in(fan_out.as_ref(), owner, reads));
        }
        if let Some(fan_out) = fan_out {
            fan_out.close(&mut calls);
        }
        self.available_bytes = 0;
        self.pieces.clear();
        for call in calls.iter_mut() {
            if let Some(reads) = call.await {
                self.take_in(reads);
            }
        }
    }

    /// Finds the new owners of partitions that have moved during the read. True if there are any.
    fn follow_handovers(&mut self, shard: &Shard, since: u64) -> bool {
        let mut has_moved = false;
        for Part { place, answer, .. } in self.parts.iter_mut() {
            if let (Ok(place), Some(answer)) = (place, answer)
                && answer.error == ErrorCode::NotLeaderOrFollower
                && let Some(owner) =
                    (shard.image()).owner_after_handover(place.partition, place.owner, since)
            {
                (place.owner, has_moved) = (owner, true);
            }
        }
        has_moved
    }

    fn must_answer(&self, shard: &Shard) -> bool {
        self.is_satisfied() || shard.partitions.waits_are_over() || shard.mono() >= self.deadline
    }

    fn reads_by_owner(&mut self) -> Lease<Vec<(ShardId, Box<Reads>)>> {
        let mut by_owner = READS_BY_OWNER.lease(0);
        for index in 0..self.parts.len() {
            let Ok(place) = self.parts[index].place else {
                continue;
            };
            let known = by_owner.iter().position(|(it, _)| *it == place.owner);
            let at = known.unwrap_or_else(|| {
                by_owner.push((place.owner, self.empty_reads()));
                by_owner.len() - 1
            });
            let (reads, part) = (&mut by_owner[at].1, &mut self.parts[index]);
            let params = &part.wanted.params;
            reads.job.items.push(FetchItem {
                partition: place.partition,
                offset: Offset(params.fetch_offset),
                max_bytes: params.max_bytes.max(0) as usize,
                current_leader_epoch: params.current_leader_epoch,
                last_fetched_epoch: params.last_fetched_epoch,
                log_start: Offset(params.log_start_offset),
            });
            reads.slots.push(part.slot);
            reads.places.push(index);
            // This remains if the owner is shutting down.
            part.answer = Some(FetchPart::failed(ErrorCode::NotLeaderOrFollower));
            part.pieces = 0..0;
        }
        by_owner
    }

    fn empty_reads(&self) -> Box<Reads> {
        let mut reads = READS.take(self.parts.len());
        reads.news.clone_from(&self.news);
        reads.job = FetchJob {
            items: std::mem::take(&mut reads.job.items),
            max_bytes: self.max_bytes,
            min_bytes: self.min_bytes,
            deadline: None,
            read_committed: self.read_committed,
            is_impatient: self.is_impatient,
            follower: self.follower,
            rack: self.rack.clone(),
        };
        reads
    }

    fn take_in(&mut self, mut reads: Box<Reads>) {
        self.available_bytes = self.available_bytes.saturating_add(reads.available_bytes);
        let mut first = self.pieces.len();
        self.pieces.append(&mut reads.pieces);
        for (index, result) in reads.places.iter().zip(reads.results.drain(..)) {
            let part = &mut self.parts[*index];
            (part.answer, part.end) = (Some(result.part), result.end);
            part.pieces = first..first + result.piece_count;
            first = part.pieces.end;
        }
        READS.keep(reads);
    }

    /// Waits until one owner has new records, and cancels the watches of the others.
    async fn watch_all(&self, shard: &Rc<Shard>) {
        let (mut seen, mut calls) = (SEEN.lease(self.parts.len()), WATCH_CALLS.lease(0));
        seen.extend(
            self.parts
                .iter()
                .filter_map(|it| Some((it.place.ok()?, it.end))),
        );
        seen.sort_unstable_by_key(|(route, _)| route.owner);
        for owned in seen.chunk_by(|(a, _), (b, _)| a.owner == b.owner) {
            let mut watch = WATCHES.lease(owned.len());
            let job = Arc::get_mut(&mut watch.0).expect("a recycled watch is not shared");
            job.seen
                .extend(owned.iter().map(|(route, end)| (route.partition, *end)));
            (job.follower, job.deadline) = (self.follower, self.deadline);
            calls.push(shard.ask(owned[0].0.owner, watch.clone()));
        }
        drop(seen);
        first_of(&mut calls).await;
    }

    fn is_satisfied(&self) -> bool {
        let mut answers = self.parts.iter().filter_map(|part| part.answer.as_ref());
        self.available_bytes >= self.min_bytes || answers.any(|part| part.is_urgent())
    }

    /// Removes records above the request's limit. This is necessary because owners read independently.
    fn trim(&mut self) {
        let mut sent = 0;
        for part in self.parts.iter_mut() {
            let partition_max_bytes = part.wanted.params.max_bytes.max(0) as usize;
            let Some(answer) = part.answer.as_mut() else {
                continue;
            };
            // Each owner sends its first batch completely, but only the first batch of the response may exceed the
            // limit.
            let bound = partition_max_bytes.min(self.max_bytes.saturating_sub(sent));
            if sent > 0 && answer.record_bytes > bound {
                (part.pieces, answer.record_bytes) = (0..0, 0);
            }
            sent += answer.record_bytes;
        }
    }
}

impl Part {
    /// True for a wrong leader or topic id. Such a fetch is answered at once instead of long-polling.
    pub(super) fn is_misdirected(&self) -> bool {
        matches!(
            self.place,
            Err(ErrorCode::NotLeaderOrFollower | ErrorCode::InconsistentTopicId)
        )
    }

    /// The end of what the client may read, if the partition was subscribed to.
    pub(super) fn watched_end(&self) -> Option<i64> {
        (self.end != ReadResult::UNWATCHED).then_some(self.end.get())
    }

    pub(super) fn outcome(&self) -> FetchOutcome {
        self.answer.as_ref().map_or(
            FetchOutcome {
                record_bytes: 0,
                high_watermark: -1,
                log_start_offset: -1,
                failed: true,
                redirects: false,
            },
            |part| FetchOutcome {
                record_bytes: part.record_bytes,
                high_watermark: part.high_watermark,
                log_start_offset: part.log_start_offset,
                failed: !part.error.is_none(),
                redirects: part.redirects(),
            },
        )
    }
}

/// The records that were too few for `min_bytes`. While there are some, a fetch reads only the partitions with news, to count
/// theirs. Otherwise each new record would have all the others read again.
#[derive(Default)]
struct Gathered {
    by_slot: HashMap<Slot, usize>,
    bytes: usize,
}

impl Gathered {
    fn is_empty(&self) -> bool {
        self.by_slot.is_empty()
    }

    fn note(&mut self, slot: Slot, bytes: usize) {
        if bytes > 0 {
            let before = self.by_slot.insert(slot, bytes);
            self.bytes = self.bytes + bytes - before.unwrap_or(0);
        }
    }
}

async fn first_of(calls: &mut [Pending<SharedWatch>]) {
    poll_fn(|cx| {
        match calls
            .iter_mut()
            .any(|call| Pin::new(call).poll(cx).is_ready())
        {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    })
    .await
}
