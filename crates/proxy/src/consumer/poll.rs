//! `GET …/records`. The positions move only once the answer has arrived.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use ringlog_client::aborted::Aborted;
use ringlog_client::fetch::{Fetch, FetchPosition, intact_batches};
use ringlog_client::leaders::Place;
use ringlog_client::{Answer, ClientError, check};
use ringlog_http::rest::{Charge, Purpose};

use super::instance::{Instance, Interest};
use crate::Proxy;
use crate::codes::{ILLEGAL_STATE, KAFKA, KAFKA_PASSING, WRONG_FORMAT, of_client};
use crate::fault::{self, Fault, Result};
use crate::formats::{Converter, Format};
use crate::limits::{
    INFLATED_BYTES_MAX, ITEMS_MAX, POLL_BYTES_MAX, POLL_BYTES_MIN, POLL_JSON_WEIGHT,
    POLL_SHARE_DIVISOR, POLL_WAIT_MAX, POLL_WEIGHT,
};
use crate::protocol::ErrorCode;
use crate::protocol::messages::FetchResponse;
use crate::protocol::messages::fetch::PartitionData;
use crate::protocol::records::{BatchView, InflateError, Record};
use crate::routes::Request;
use crate::schemas::wire::{KEY_HEADER, VALUE_HEADER};

/// How long one round over the leaders waits. Between rounds, the consumer sends heartbeats.
const ROUND: Duration = Duration::from_millis(250);

/// The records of one answer.
pub(super) struct Polled<'a> {
    /// The JSON of the records, with a comma after each.
    pub records: String,
    /// The positions after them.
    pub positions: BTreeMap<Place, i64>,
    /// Covers the buffers of a round, and later the response.
    pub charge: Charge,
    proxy: &'a Proxy,
    /// The bytes of records that the client allows, and that the budget allows in this round.
    requested_bytes: usize,
    reserved_bytes: usize,
    count: usize,
    bytes: usize,
    bytes_max: usize,
    is_full: bool,
    format: Format,
    converter: Converter<'a>,
}

impl<'a> Instance<'a> {
    /// Returns as soon as it has any records. `is_wanted` tells whether the client still waits.
    pub(super) fn poll<'r>(
        &mut self,
        request: &'r Request,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Polled<'r>>
    where
        'a: 'r,
    {
        let format = self.settings.format;
        if request.accepted.is_some_and(|it| it != format) {
            return Err(Fault::new(
                WRONG_FORMAT,
                format_args!(
                    "The requested format does not match the consumer's format: send Accept: {}",
                    format.content_type()
                ),
            ));
        }
        if matches!(self.interest, Interest::Nothing) {
            return Err(Fault::new(
                ILLEGAL_STATE,
                "Illegal state: the consumer has neither a subscription nor partitions",
            ));
        }
        let number = |name: &str| {
            let given = request
                .query
                .iter()
                .find(|it| it.0 == name)
                .map(|it| it.1.parse::<i64>())
                .transpose();
            given
                .map(|it| u64::try_from(it?).ok())
                .map_err(|_| Fault::new(fault::MALFORMED, format_args!("{name} must be a number")))
        };
        let deadline = Instant::now()
            + number("timeout")?
                .map_or(self.settings.wait, Duration::from_millis)
                .min(POLL_WAIT_MAX);
        let bytes_max = number("max_bytes")?
            .filter(|it| *it > 0)
            .map_or(POLL_BYTES_MAX, |it| POLL_BYTES_MAX.min(it as usize));
        let converter = Converter::new(self.proxy, &request.caller);
        let mut polled = Polled {
            records: String::new(),
            positions: BTreeMap::new(),
            charge: self.proxy.budget.charge(Purpose::Response),
            proxy: self.proxy,
            requested_bytes: bytes_max,
            reserved_bytes: 0,
            count: 0,
            bytes: 0,
            bytes_max,
            is_full: false,
            format,
            converter,
        };
        // The client may have given up on an answer that is stuck.
        self.sending = None;
        let mut wait = Duration::ZERO;
        self.polls += 1;
        loop {
            let round = self.round(wait, &mut polled);
            if polled.count > 0 {
                return Ok(polled);
            }
            polled.charge.set(0);
            // Markers and aborted records move a position, too.
            std::mem::take(&mut polled.positions)
                .into_iter()
                .for_each(|(place, offset)| self.set_position(place, offset));
            wait = ROUND.min(deadline.saturating_duration_since(Instant::now()));
            match round {
                Err(fault) if fault.code != KAFKA_PASSING => return Err(fault),
                _ if wait.is_zero() || !is_wanted() => return Ok(polled),
                Ok(true) => {}
                _ => sleep(wait / 4),
            }
        }
    }

    /// Fetches once from each leader. Returns false if it had nothing to ask for, memory is short, or something has failed.
    fn round(&mut self, wait: Duration, polled: &mut Polled<'_>) -> Result<bool> {
        // This comes before a rebalance takes partitions away. A commit that is overtaken or late is repeated in the next round.
        self.briefly(Self::commit_if_automatic).or_else(|fault| {
            if fault.code == KAFKA_PASSING || self.member.must_join && self.is_subscribed() {
                Ok(())
            } else {
                Err(fault)
            }
        })?;
        self.keep_up()?;
        if self.member.must_join && self.is_subscribed() {
            return Ok(false);
        }
        self.find_positions()?;
        let (mut by_leader, mut is_sound) = (BTreeMap::<i32, Vec<(Place, i64)>>::new(), true);
        for (place, offset) in &self.positions {
            let Some(offset) = *offset else { continue };
            match self.topics.get(&place.0).and_then(|it| it.leader(place.1)) {
                Some(id) => by_leader
                    .entry(id)
                    .or_default()
                    .push((place.clone(), offset)),
                None => is_sound = false,
            }
        }
        if !by_leader.is_empty() && !polled.reserve(wait) {
            return Ok(false);
        }
        // Idle consumers must not fill the budget. Beyond half of it, they pause between fetches without a reservation.
        let may_wait = self.proxy.budget.is_half_free();
        let (mut leaders, mut out_of_range, mut failure) =
            (Vec::from_iter(by_leader), BTreeSet::new(), None);
        let (count, polls) = (leaders.len().max(1), self.polls);
        leaders.rotate_left(polls % count);
        for (leader, mut wanted) in leaders.iter().cloned() {
            if polled.is_full {
                break;
            }
            // A busy partition would otherwise fill every answer.
            let first = polls / count % wanted.len();
            wanted.rotate_left(first);
            let wait = if polled.count == 0 && may_wait {
                wait / count as u32
            } else {
                Duration::ZERO
            };
            let fetched = self
                .fetch(leader, &wanted, wait, polled.bytes_max - polled.bytes)
                .map_err(of_client);
            // One partition that cannot be read must not hide the records of the others.
            match fetched.and_then(|answer| self.take(&answer, polled, &mut out_of_range)) {
                Ok(()) => {}
                Err(fault) if fault.code == KAFKA_PASSING => is_sound = false,
                Err(fault) => failure = failure.or(Some(fault)),
            }
        }
        if !is_sound {
            self.doubt_topics();
        }
        self.reset(&out_of_range)?;
        failure.map_or(Ok(is_sound && may_wait && !leaders.is_empty()), Err)
    }

    fn fetch(
        &mut self,
        leader: i32,
        wanted: &[(Place, i64)],
        wait: Duration,
        bytes: usize,
    ) -> Result<Answer, ClientError> {
        self.ask(|it, cluster| {
            let positions = wanted.iter().filter_map(|((name, index), offset)| {
                let topic = it.topics.get(name)?;
                Some(FetchPosition::new(name, topic.id, *index, *offset))
            });
            let fetch = Fetch {
                wait_ms: wait.as_millis() as i32,
                bytes_max: bytes as i32,
                partition_bytes_max: bytes as i32,
                isolation: it.settings.isolation,
            };
            let request = fetch.request(positions);
            it.brokers
                .call(cluster, (leader, true), &|client| client.fetch(&request))
        })
    }

    fn take(
        &self,
        answer: &Answer,
        polled: &mut Polled<'_>,
        out_of_range: &mut BTreeSet<Place>,
    ) -> Result<()> {
        let response: FetchResponse<'_> = answer.read().map_err(of_client)?;
        let mut failure = check(response.error_code, || "reading records".to_owned())
            .map_err(of_client)
            .err();
        let names = BTreeMap::from_iter(self.topics.values().map(|it| (it.id, &it.name)));
        for (topic, part) in response
            .responses
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)))
        {
            let place = (
                names
                    .get(&topic.topic_id)
                    .map_or(topic.topic, |it| it)
                    .to_owned(),
                part.partition_index,
            );
            let taken = match (
                check(part.error_code, || {
                    format!("reading {}-{}", place.0, place.1)
                }),
                self.positions.get(&place),
            ) {
                (Ok(()), Some(Some(from))) => polled.add_all(&place, *from, part),
                (Ok(()), _) => Ok(()),
                (Err(error), _) if error.is(ErrorCode::OffsetOutOfRange) => {
                    out_of_range.insert(place);
                    Ok(())
                }
                (Err(error), _) if error.is(ErrorCode::TopicAuthorizationFailed) => {
                    Err(of_client(error))
                }
                (Err(error), _) => Err(Fault::new(KAFKA_PASSING, error)),
            };
            failure = failure
                .filter(|it| it.code != KAFKA_PASSING || taken.is_ok())
                .or(taken.err());
        }
        failure.map_or(Ok(()), Err)
    }
}

impl Polled<'_> {
    /// Reserves the memory for a round whose fetches may wait this long. Returns false if there is none.
    fn reserve(&mut self, wait: Duration) -> bool {
        let share = match wait.is_zero() {
            true => self.proxy.budget.free_bytes() / POLL_SHARE_DIVISOR / POLL_WEIGHT,
            false => POLL_BYTES_MIN,
        };
        self.reserved_bytes = share.clamp(POLL_BYTES_MIN, POLL_BYTES_MAX);
        self.bytes_max = self.requested_bytes.min(self.reserved_bytes);
        self.is_full = false;
        self.grow(self.reserved_bytes)
    }

    /// Grows the charge for this many bytes of records. Only a poll that has nothing to return waits for memory.
    fn grow(&mut self, record_bytes: usize) -> bool {
        let bytes = record_bytes * POLL_WEIGHT;
        self.charge.try_grow(bytes)
            || self.count == 0 && self.proxy.server.wait_for(self.charge.grow(bytes, ROUND))
    }

    /// Returns `None` if the budget has no room for the decompressed batch. A later round fetches it again.
    fn inflate<'b>(
        &mut self,
        batch: &BatchView<'b>,
    ) -> Result<Option<Cow<'b, [u8]>>, InflateError> {
        let mut limit = self.reserved_bytes;
        while self.grow(limit) {
            match batch.inflate(limit) {
                Err(InflateError::TooLarge { .. }) if limit < INFLATED_BYTES_MAX => {
                    limit = INFLATED_BYTES_MAX.min(4 * limit);
                }
                inflated => return inflated.map(Some),
            }
        }
        Ok(None)
    }

    fn add_all(&mut self, place: &Place, mut next: i64, part: &PartitionData<'_>) -> Result<()> {
        let subjects = ["key", "value"].map(|it| format!("{}-{it}", place.0));
        let mut aborted = Aborted::new(part.aborted_transactions.as_deref().unwrap_or_default());
        for batch in intact_batches(place.1, part.records.as_ref()).map_err(of_client)? {
            let unreadable = |why: &dyn std::fmt::Display| {
                Fault::new(
                    KAFKA,
                    format_args!(
                        "Cannot read the batch at offset {} of {}-{}: {why}",
                        batch.header().base_offset,
                        place.0,
                        place.1
                    ),
                )
            };
            if self.is_full {
                break;
            }
            if aborted.spares(batch.header()) {
                let Some(inflated) = self.inflate(&batch).map_err(|why| unreadable(&why))? else {
                    self.is_full = true;
                    break;
                };
                for record in batch.records(&inflated) {
                    let record = record.map_err(|why| unreadable(&why))?;
                    let offset = batch.offset_of(&record).get();
                    if offset >= next && !self.add(place, &subjects, offset, &record)? {
                        return Ok(());
                    }
                }
            }
            next = next.max(batch.header().next_offset().get());
            self.positions.insert(place.clone(), next);
        }
        Ok(())
    }

    /// Returns false if the answer has no room for it.
    fn add(
        &mut self,
        place: &Place,
        subjects: &[String; 2],
        offset: i64,
        record: &Record<'_>,
    ) -> Result<bool> {
        let len = record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
        self.is_full = self.count > 0
            && (self.bytes + len > self.bytes_max
                || self.count == ITEMS_MAX
                || self.records.len() > self.reserved_bytes * POLL_JSON_WEIGHT);
        if self.is_full {
            return Ok(false);
        }
        let (begin, (topic, index)) = (self.records.len(), place);
        // The name of a topic has nothing that JSON would escape.
        _ = write!(self.records, "{{\"topic\":\"{topic}\"");
        for (part, data, header, subject) in [
            ("key", record.key, KEY_HEADER, &subjects[0]),
            ("value", record.value, VALUE_HEADER, &subjects[1]),
        ] {
            _ = write!(self.records, ",\"{part}\":");
            let header = record
                .headers
                .iter()
                .filter(|it| it.key == header)
                .last()
                .and_then(|it| it.value);
            if let Err(fault) =
                self.converter
                    .decode(self.format, subject, (data, header), &mut self.records)
            {
                self.records.truncate(begin);
                let (code, advice) = match fault.status() {
                    403 | 503 => (fault.code, ""),
                    _ if fault.code == fault::STORE => (fault.code, ""),
                    _ => (KAFKA, ". To skip it, set the position"),
                };
                let why = format_args!(
                    "The {part} at offset {offset} of {topic}-{index} cannot be read as {}: {}{advice}",
                    self.format.name(),
                    fault.message
                );
                return Err(Fault::new(code, why));
            }
        }
        _ = write!(
            self.records,
            ",\"partition\":{index},\"offset\":{offset}}},"
        );
        (self.count, self.bytes) = (self.count + 1, (self.bytes + len).min(self.bytes_max));
        self.is_full = self.bytes == self.bytes_max;
        self.positions.insert(place.clone(), offset + 1);
        Ok(true)
    }
}
