//! Searches the records of several partitions, forwards or backwards, within limits of bytes and time.
//!
//! Kafka's protocol only reads forwards. So a search backwards reads windows of growing size, each before the last one.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};

use ringlog_client::admin::letters::{HEADER_BYTES, Stored};
use ringlog_client::fetch::{each_batch, fetch_up_to};
use ringlog_client::leaders::Topic;
use ringlog_client::{ClientError, Cluster};

use super::matcher::Matcher;
use crate::base::CollectMap;
use crate::limits::{CONSOLE_HEADERS_MAX, CONSOLE_SCAN_BYTES_MAX, CONSOLE_SCAN_MS_MAX};
use crate::protocol::records::search::next_match;
use crate::protocol::records::{BatchView, Record};

/// The bytes that one fetch asks for, and the least of them for each partition.
const FETCH_BYTES: usize = 1 << 20;
const PARTITION_BYTES_MIN: usize = 16 << 10;

/// The offsets that remain to be searched, by partition.
pub(super) type Ranges = BTreeMap<i32, Range<i64>>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Forwards,
    Backwards,
}

pub(super) struct Scan<'a> {
    topic: &'a Topic,
    direction: Direction,
    limit: usize,
    pub matcher: RefCell<Matcher<'a>>,
    deadline: Instant,
    bytes: usize,
    /// The number of records that were looked at.
    pub scanned: u64,
    /// True if a limit of bytes or time was reached.
    pub is_stopped: bool,
}

/// Offsets that are being read, and the matches in them.
struct Window {
    /// The window may grow down to here, so that no batch is read twice.
    floor: i64,
    start: i64,
    next: i64,
    end: i64,
    is_new: bool,
    found: VecDeque<Stored>,
}

impl Window {
    fn new(floor: i64, offsets: Range<i64>) -> Window {
        Window {
            floor,
            start: offsets.start,
            next: offsets.start,
            end: offsets.end,
            is_new: true,
            found: VecDeque::new(),
        }
    }
}

impl<'a> Scan<'a> {
    pub(super) fn new(
        topic: &'a Topic,
        direction: Direction,
        limit: usize,
        matcher: Matcher<'a>,
    ) -> Scan<'a> {
        Scan {
            topic,
            direction,
            limit,
            matcher: RefCell::new(matcher),
            deadline: Instant::now() + Duration::from_millis(CONSOLE_SCAN_MS_MAX),
            bytes: 0,
            scanned: 0,
            is_stopped: false,
        }
    }

    /// The first or the last matches, oldest first. Afterwards, `ranges` has the offsets for the next search: it repeats
    /// no record and misses none.
    pub(super) fn run(
        &mut self,
        cluster: &mut Cluster,
        ranges: &mut Ranges,
    ) -> Result<Vec<Stored>, ClientError> {
        let found = match self.direction {
            Direction::Forwards => self.forwards(cluster, ranges)?,
            Direction::Backwards => self.backwards(cluster, ranges)?,
        };
        Ok(merge(found, ranges, self.direction, self.limit))
    }

    fn forwards(
        &mut self,
        cluster: &mut Cluster,
        ranges: &mut Ranges,
    ) -> Result<Found, ClientError> {
        let window = |(index, it): (&i32, &Range<i64>)| (*index, Window::new(it.start, it.clone()));
        let mut windows = ranges.iter().map(window).collect_map();
        self.fill(cluster, &mut windows)?;
        let mut found = Found::new();
        for (index, window) in windows {
            ranges.insert(index, window.next..window.end);
            found.insert(index, window.found);
        }
        Ok(found)
    }

    fn backwards(
        &mut self,
        cluster: &mut Cluster,
        ranges: &mut Ranges,
    ) -> Result<Found, ClientError> {
        let (mut found, mut size) = (Found::new(), 1_i64);
        while !self.is_stopped {
            let mut windows = BTreeMap::new();
            for (index, range) in ranges.iter().filter(|(_, range)| !range.is_empty()) {
                if found.get(index).is_none_or(|it| it.len() < self.limit) {
                    let start = range.end.saturating_sub(size).max(range.start);
                    windows.insert(*index, Window::new(range.start, start..range.end));
                }
            }
            if windows.is_empty() {
                break;
            }
            self.fill(cluster, &mut windows)?;
            // An incomplete window lacks its newest records, so it does not count.
            for (index, mut window) in windows.into_iter().filter(|it| it.1.next >= it.1.end) {
                ranges.insert(index, window.floor..window.start);
                window
                    .found
                    .extend(found.remove(&index).unwrap_or_default());
                found.insert(index, window.found);
            }
            size = size.saturating_mul(4);
        }
        Ok(found)
    }

    /// Fetches until all windows are complete, or the scan is stopped.
    fn fill(
        &mut self,
        cluster: &mut Cluster,
        windows: &mut BTreeMap<i32, Window>,
    ) -> Result<(), ClientError> {
        while !self.is_stopped {
            let open = windows.iter().filter(|(_, window)| self.is_open(window));
            let open = open
                .map(|(index, it)| (*index, (it.next, it.end)))
                .collect_map();
            if open.is_empty() {
                break;
            }
            let leaders = open.keys().filter_map(|it| self.topic.partition(*it));
            let leaders: BTreeSet<i32> = leaders.map(|it| it.leader).collect();
            let share = (FETCH_BYTES / open.len()).max(PARTITION_BYTES_MIN) as i32;
            let mut has_moved = false;
            for leader in leaders {
                let answer = fetch_up_to(cluster, self.topic, leader, &open, share)?;
                each_batch::<ClientError>(&answer, |index, batch| match windows.get_mut(&index) {
                    // Decoding one response can take long. The first batch is always read, so that each search makes progress.
                    Some(window)
                        if self.is_open(window) && (self.bytes == 0 || !self.is_at_limit()) =>
                    {
                        has_moved = true;
                        self.take(cluster, index, batch, window)
                    }
                    _ => Ok(()),
                })?;
            }
            // A broker answers without records if the visitor has exceeded a quota.
            self.is_stopped = !has_moved || self.is_at_limit();
        }
        Ok(())
    }

    fn is_at_limit(&self) -> bool {
        self.bytes >= CONSOLE_SCAN_BYTES_MAX || Instant::now() >= self.deadline
    }

    fn is_open(&self, window: &Window) -> bool {
        let is_full = self.direction == Direction::Forwards && window.found.len() == self.limit;
        window.next < window.end && !is_full
    }

    fn take(
        &mut self,
        cluster: &mut Cluster,
        partition: i32,
        batch: &BatchView<'_>,
        window: &mut Window,
    ) -> Result<(), ClientError> {
        let (header, topic) = (batch.header(), self.topic);
        if window.is_new {
            window.is_new = false;
            window.start = header.base_offset.get().clamp(window.floor, window.start);
            window.next = window.start;
        }
        let unreadable = |why: &dyn ToString| {
            let (name, at, why) = (&topic.name, header.base_offset, why.to_string());
            ClientError::Invalid(format!(
                "Cannot read {name}-{partition} at offset {at}: {why}."
            ))
        };
        let wanted = window.next..window.end;
        window.next = header.next_offset().get().clamp(wanted.start, wanted.end);
        if header.attributes.is_control() {
            return Ok(());
        }
        let inflated = batch.inflate(CONSOLE_SCAN_BYTES_MAX);
        let inflated = inflated.map_err(|why| unreadable(&why))?;
        self.bytes += inflated.len();
        let mut records = batch.records(&inflated);
        let (cluster, matcher) = (RefCell::new(cluster), &self.matcher);
        let matches = |record: &Record<'_>| {
            matcher
                .borrow_mut()
                .matches(&mut cluster.borrow_mut(), record)
        };
        loop {
            if window.found.len() == self.limit && self.direction == Direction::Forwards {
                let next = next_match(batch, &mut records, &wanted, &|_| true, &mut 0);
                if let Some(record) = next.map_err(|why| unreadable(&why))? {
                    window.next = batch.offset_of(&record).get();
                }
                return Ok(());
            }
            let next = next_match(batch, &mut records, &wanted, &matches, &mut self.scanned);
            let Some(record) = next.map_err(|why| unreadable(&why))? else {
                return Ok(());
            };
            // Backwards, the oldest match makes room, and belongs to the next search.
            if window.found.len() == self.limit
                && let Some(oldest) = window.found.pop_front()
            {
                window.start = oldest.offset + 1;
            } else {
                // Empty headers take far more memory than bytes in a batch.
                self.bytes += record.headers.len().min(CONSOLE_HEADERS_MAX) * HEADER_BYTES;
            }
            let stored = Stored::of(partition, batch, &record, CONSOLE_HEADERS_MAX);
            window.found.push_back(stored);
        }
    }
}

/// The matches of each partition, in the order of their offsets.
type Found = BTreeMap<i32, VecDeque<Stored>>;

/// Takes records by their time, but in the order of each partition. Returns the others to `ranges`.
fn merge(mut found: Found, ranges: &mut Ranges, direction: Direction, limit: usize) -> Vec<Stored> {
    let mut merged = Vec::new();
    while merged.len() < limit {
        let lists = found.values_mut().filter(|list| !list.is_empty());
        let next = match direction {
            Direction::Forwards => lists
                .min_by_key(|list| list.front().map(|it| it.time))
                .and_then(VecDeque::pop_front),
            Direction::Backwards => lists
                .max_by_key(|list| list.back().map(|it| it.time))
                .and_then(VecDeque::pop_back),
        };
        let Some(record) = next else { break };
        merged.push(record);
    }
    for (index, range) in ranges {
        let rest = found.get(index).and_then(|it| it.front().zip(it.back()));
        match (rest, direction) {
            (Some((first, _)), Direction::Forwards) => range.start = first.offset,
            (Some((_, last)), Direction::Backwards) => range.end = last.offset + 1,
            (None, _) => {}
        }
    }
    if direction == Direction::Backwards {
        merged.reverse();
    }
    merged
}
