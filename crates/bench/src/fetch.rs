//! The consumers of all modes.
//!
//! As Kafka's own consumers do, a consumer has a connection to each node that leads some of its partitions. Each
//! connection has one fetch in flight, in an incremental fetch session (KIP-227). The consumer reads every record, as
//! any consumer must.

use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use ringlog_client::error_name;
use ringlog_client::fetch::{Fetch, FetchPosition};
use ringlog_client::leaders::{EARLIEST, LATEST};
use ringlog_client::session::{Answer, Fault, Session};

use crate::cluster::{Place, Topic, offsets};
use crate::crew::{Hands, Open, Schedule, Start};
use crate::dialer::Dialer;
use crate::error::BenchError;
use crate::io::send_queue::Piece;
use crate::lane::{self, Bounds, Next, Work};
use crate::limits::INFLATED_BATCH_BYTES_MAX;
use crate::meter::Meter;
use crate::outcome::{Flow, Kind};
use crate::payload::Stamp;
use crate::protocol::messages::FetchResponse;
use crate::protocol::messages::fetch::PartitionData;
use crate::protocol::records::{BatchView, Batches};
use crate::protocol::{ApiKey, ErrorCode};

/// The maximum number of bytes that a fetch returns for one partition: the default of Kafka's consumers.
const PARTITION_BYTES: i32 = 1 << 20;

/// The settings that all consumers of a run share.
#[derive(Debug)]
pub struct Fetching {
    pub dialer: Dialer,
    pub topics: Vec<Topic>,
    /// The maximum number of bytes of a fetch.
    pub max_bytes: i32,
    /// The longest time that a fetch waits for records.
    pub max_wait_ms: i32,
    /// The minimum number of bytes that a fetch waits for.
    pub min_bytes: i32,
    /// True if checksums and offsets are checked.
    pub verify: bool,
    /// The run number in stamps.
    pub run: u32,
    /// The time limits for responses.
    pub bounds: Bounds,
}

/// The range that a consumer reads.
#[derive(Clone, Debug)]
pub enum Span {
    /// From the start of the log to its end at the start of the run. With `repeat`, again and again.
    Whole { repeat: bool },
    /// From the end of the log, until these producers have finished and all their records are read.
    Tail(Arc<AtomicUsize>),
}

/// The kind of work that a consumer's records count as.
#[derive(Clone, Debug)]
pub struct Counting {
    pub kind: Kind,
    /// Counts as another kind of work while the other consumers read.
    pub beside: Option<(Arc<Reading>, Kind)>,
    /// The delay after the start of the measurement; 0 starts with all other work.
    pub starts_after_us: u64,
}

impl Counting {
    /// Counts as the same kind of work for the whole run.
    pub const fn plain(kind: Kind) -> Counting {
        Counting {
            kind,
            beside: None,
            starts_after_us: 0,
        }
    }
}

/// The times of the consumers' first and last reads.
#[derive(Debug)]
pub struct Reading {
    first_us: AtomicU64,
    last_us: AtomicU64,
    /// The number of connections that have not finished.
    left: AtomicUsize,
}

impl Default for Reading {
    fn default() -> Reading {
        Reading {
            first_us: AtomicU64::new(u64::MAX),
            last_us: AtomicU64::new(0),
            left: AtomicUsize::new(0),
        }
    }
}

impl Reading {
    fn note(&self, sent_us: u64, now_us: u64) {
        self.first_us.fetch_min(sent_us, Ordering::Relaxed);
        self.last_us.fetch_max(now_us, Ordering::Relaxed);
    }

    /// True if some records were read, but not all.
    pub fn is_under_way(&self) -> bool {
        self.first_us.load(Ordering::Relaxed) != u64::MAX && !self.is_done()
    }

    /// True if all records were read.
    pub fn is_done(&self) -> bool {
        self.left.load(Ordering::Relaxed) == 0
    }

    /// The time from the first request to the last response.
    pub fn span_us(&self) -> u64 {
        let last = self.last_us.load(Ordering::Relaxed);
        last.saturating_sub(self.first_us.load(Ordering::Relaxed))
    }
}

/// A connection that reads these partitions of one node.
pub fn lane(
    fetching: Arc<Fetching>,
    address: String,
    places: Vec<Place>,
    span: Span,
    counting: Counting,
    reading: Arc<Reading>,
) -> Open {
    Box::new(move |hands: &Rc<Hands>| -> Result<Start, BenchError> {
        let mut client = fetching.dialer.connect(&address)?;
        let version = client.newest_version(ApiKey::Fetch)?;
        let latest = offsets(&mut client, &fetching.topics, &places, LATEST)?;
        let from = match span {
            Span::Tail(_) => latest.clone(),
            Span::Whole { .. } => offsets(&mut client, &fetching.topics, &places, EARLIEST)?,
        };
        let slots = places.iter().zip(from).zip(latest);
        let slots = slots.map(|((place, from), end)| Slot {
            place: *place,
            from,
            next: from,
            end,
        });
        let slots: Vec<Slot> = slots.collect();
        let hands = hands.clone();
        Ok(Box::new(move |schedule| {
            let (bounds, timers) = (fetching.bounds, hands.timers.clone());
            let how = (span, counting, reading);
            let fetcher = Fetcher::new(fetching, slots, version, how, schedule, &hands);
            Box::pin(lane::run(client, fetcher, bounds, timers))
        }))
    })
}

/// A partition of this connection.
#[derive(Clone, Copy, Debug)]
struct Slot {
    place: Place,
    from: i64,
    next: i64,
    end: i64,
}

struct Fetcher {
    fetching: Arc<Fetching>,
    slots: Vec<Slot>,
    by_place: HashMap<Place, usize>,
    version: i16,
    span: Span,
    counting: Counting,
    reading: Arc<Reading>,
    start_us: u64,
    end_us: u64,
    meter: Rc<Meter>,
    session: FetchSession,
    /// True if all records were produced before the current fetch was sent.
    was_produced: bool,
    is_awaiting: bool,
    is_over: bool,
}

#[derive(Debug)]
struct FetchSession {
    id: i32,
    epoch: i32,
    /// Partitions whose offset the session does not have yet.
    changed: BTreeSet<usize>,
}

impl FetchSession {
    fn new(slots: usize) -> FetchSession {
        FetchSession {
            id: 0,
            epoch: 0,
            changed: (0..slots).collect(),
        }
    }

    /// Handles the answer to the last fetch. Without a session, the next fetch must name all partitions again.
    fn advance(&mut self, id: i32, slots: usize) {
        match id {
            0 => *self = FetchSession::new(slots),
            id => {
                self.id = id;
                self.epoch = self.epoch.checked_add(1).unwrap_or(1);
            }
        }
    }
}

impl Fetcher {
    fn new(
        fetching: Arc<Fetching>,
        slots: Vec<Slot>,
        version: i16,
        (span, counting, reading): (Span, Counting, Arc<Reading>),
        schedule: Schedule,
        hands: &Hands,
    ) -> Fetcher {
        let places = slots.iter().enumerate();
        if matches!(span, Span::Whole { .. }) && slots.iter().any(|slot| slot.from < slot.end) {
            reading.left.fetch_add(1, Ordering::Relaxed);
        }
        let after = |us: u64| schedule.measure_us.saturating_add(us);
        Fetcher {
            by_place: places.map(|(index, slot)| (slot.place, index)).collect(),
            session: FetchSession::new(slots.len()),
            start_us: match counting.starts_after_us {
                0 => schedule.start_us,
                later => after(later),
            },
            end_us: match span {
                // It ends once everything that was produced is read.
                Span::Tail(_) => u64::MAX,
                Span::Whole { .. } => schedule.end_us,
            },
            meter: hands.meter.clone(),
            was_produced: false,
            is_awaiting: false,
            is_over: false,
            fetching,
            slots,
            version,
            span,
            counting,
            reading,
        }
    }

    fn kind(&self) -> Kind {
        match &self.counting.beside {
            Some((others, kind)) if others.is_under_way() => *kind,
            _ => self.counting.kind,
        }
    }

    fn request(&mut self, session: &mut Session) -> Result<Vec<u8>, Fault> {
        // Versions below 7 have no sessions.
        if self.version < 7 {
            self.session = FetchSession::new(self.slots.len());
        }
        let positions = self.session.changed.iter().map(|index| {
            let slot = &self.slots[*index];
            let topic = &self.fetching.topics[slot.place.topic];
            FetchPosition::new(&topic.name, topic.id, slot.place.partition, slot.next)
        });
        let fetch = Fetch {
            wait_ms: self.fetching.max_wait_ms,
            bytes_max: self.fetching.max_bytes,
            partition_bytes_max: PARTITION_BYTES,
            ..Fetch::AT_ONCE
        };
        let mut request = fetch.request(positions);
        request.min_bytes = self.fetching.min_bytes;
        if self.version >= 7 {
            request.session_id = self.session.id;
            request.session_epoch = self.session.epoch;
        }
        session.request(self.version, &request)
    }

    /// Handles the records of one partition, and returns their number.
    fn take(&mut self, index: usize, data: &PartitionData<'_>, now_us: u64) -> u64 {
        let kind = self.kind();
        if data.error_code != ErrorCode::None.code() {
            self.meter
                .fail(kind, now_us, error_name(data.error_code), 1);
            // The session has the offset, but the broker may have dropped the partition from it.
            self.session.changed.insert(index);
            return 0;
        }
        let bytes = data
            .records
            .map(|records| records.inline())
            .unwrap_or_default();
        let mut count = 0;
        for batch in Batches::new(bytes) {
            match batch.ok().and_then(|view| self.read(index, &view, now_us)) {
                Some(records) => count += records,
                None => {
                    self.meter.fail(kind, now_us, "CORRUPT_BATCH".to_owned(), 1);
                    break;
                }
            }
        }
        if !bytes.is_empty() {
            self.session.changed.insert(index);
        }
        count
    }

    /// Reads the new records of a batch, and returns their number. Returns `None` if the batch is corrupt.
    fn read(&mut self, index: usize, view: &BatchView<'_>, now_us: u64) -> Option<u64> {
        let (header, kind) = (view.header(), self.kind());
        let slot = &mut self.slots[index];
        let after = header.last_offset().0.saturating_add(1);
        if after <= slot.next {
            return Some(0);
        }
        let (base, known) = (header.base_offset.0, slot.next);
        slot.next = after;
        if header.attributes.is_control() {
            return Some(0);
        }
        if self.fetching.verify {
            view.verify_checksum().ok()?;
            if base > known {
                let lost = (base - known).unsigned_abs();
                self.meter
                    .fail(kind, now_us, "OFFSETS_MISSING".to_owned(), lost);
            }
        }
        let inflated = view.inflate(INFLATED_BATCH_BYTES_MAX).ok()?;
        let (mut count, mut bytes, mut stamp) = (0u64, 0u64, None);
        for (n, record) in view.records(&inflated).enumerate() {
            let record = record.ok()?;
            let value = record.value.unwrap_or_default();
            if n == 0 {
                stamp = Stamp::read(value, self.fetching.run);
            }
            if base + i64::from(record.offset_delta) >= known {
                count += 1;
                bytes += (record.key.unwrap_or_default().len() + value.len()) as u64;
            }
        }
        let is_tail = matches!(self.span, Span::Tail(_));
        self.meter.count(kind, now_us, |flow| {
            flow.records += count;
            flow.bytes += bytes;
            if let (true, Some(stamp)) = (is_tail, stamp) {
                note_latencies(flow, &stamp, count, now_us);
            }
        });
        Some(count)
    }

    fn is_at_end(&self) -> bool {
        self.slots.iter().all(|slot| slot.next >= slot.end)
    }

    /// Decides whether more fetches follow after one with this many records.
    fn go_on(&mut self, records: u64) {
        match &self.span {
            Span::Tail(_) => self.is_over = self.was_produced && records == 0,
            Span::Whole { repeat: false } => self.is_over = self.is_at_end(),
            Span::Whole { repeat: true } if self.is_at_end() => {
                for (index, slot) in self.slots.iter_mut().enumerate() {
                    slot.next = slot.from;
                    self.session.changed.insert(index);
                }
            }
            Span::Whole { repeat: true } => {}
        }
        if self.is_over && matches!(self.span, Span::Whole { .. }) {
            self.reading.left.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

fn note_latencies(flow: &mut Flow, stamp: &Stamp, count: u64, now_us: u64) {
    if stamp.step_ns == 0 {
        flow.took_each(now_us.saturating_sub(stamp.first_us), count);
        return;
    }
    for n in 0..count {
        flow.took(now_us.saturating_sub(stamp.due_us(n)));
    }
}

impl Work for Fetcher {
    fn next(&mut self, now_us: u64, session: &mut Session) -> Result<Next, Fault> {
        if self.is_awaiting {
            return Ok(Next::Await);
        }
        let is_empty = matches!(self.span, Span::Whole { .. })
            && self.slots.iter().all(|slot| slot.from >= slot.end);
        if self.is_over || is_empty || now_us >= self.end_us {
            return Ok(Next::Done);
        }
        if now_us < self.start_us {
            return Ok(Next::Wait(self.start_us));
        }
        if let Span::Tail(left) = &self.span {
            self.was_produced = left.load(Ordering::SeqCst) == 0;
        }
        self.is_awaiting = true;
        Ok(Next::Send {
            pieces: vec![Piece::Vec(self.request(session)?)],
            is_answered: true,
        })
    }

    fn answered(&mut self, answer: &Answer, sent_us: u64, now_us: u64) -> Result<(), Fault> {
        self.is_awaiting = false;
        let response: FetchResponse<'_> = answer.decode()?;
        let kind = self.kind();
        if response.error_code != ErrorCode::None.code() {
            // The broker has dropped the session, or the whole request has failed.
            self.meter
                .fail(kind, now_us, error_name(response.error_code), 1);
            self.session = FetchSession::new(self.slots.len());
            return Ok(());
        }
        self.session.changed.clear();
        let mut records = 0;
        for topic in &response.responses {
            let is_it = |ours: &Topic| match self.version >= 13 {
                true => topic.topic_id == ours.id,
                false => topic.topic == ours.name,
            };
            let index = self.fetching.topics.iter().position(is_it);
            for data in &topic.partitions {
                let place = index.map(|topic| Place {
                    topic,
                    partition: data.partition_index,
                });
                let index = place.and_then(|place| self.by_place.get(&place).copied());
                records += self.take(index.ok_or_else(lane::unasked_partition)?, data, now_us);
            }
        }
        self.session.advance(response.session_id, self.slots.len());
        if records > 0 {
            let is_tail = matches!(self.span, Span::Tail(_));
            self.reading.note(sent_us, now_us);
            self.meter.count(kind, now_us, |flow| {
                flow.requests += 1;
                if !is_tail {
                    flow.took(now_us - sent_us);
                }
            });
        }
        self.go_on(records);
        Ok(())
    }
}
