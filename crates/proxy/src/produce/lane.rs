//! The records of a request for one partition. They are written in their order, one batch at a time, whatever other partitions do.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use ringlog_client::writer::Batch;
use ringlog_client::writer::offer::{Offer, Outcome};

use super::{Outgoing, Written};
use crate::codes::{KAFKA_PASSING, of_client};
use crate::fault::{Fault, Result};
use crate::limits::BROKER_ANSWER_MAX;
use crate::protocol::records::{BatchBuilder, Header};

/// An [`Outcome`] in the proxy's terms.
#[derive(Clone)]
pub(super) enum Verdict {
    Written(i64),
    Invalid(Fault, BTreeMap<usize, Fault>),
    TooLarge(Fault),
    Later(Fault),
    Failed(Fault),
}

impl From<Outcome> for Verdict {
    fn from(outcome: Outcome) -> Verdict {
        match outcome {
            Outcome::Written(offset) => Verdict::Written(offset),
            Outcome::Invalid(error, blamed) => {
                let blamed = blamed.into_iter().map(|(at, it)| (at, of_client(it)));
                Verdict::Invalid(of_client(error), blamed.collect())
            }
            Outcome::TooLarge(error) => Verdict::TooLarge(of_client(error)),
            Outcome::Later(error) => {
                Verdict::Later(Fault::new(KAFKA_PASSING, of_client(error).message))
            }
            Outcome::Failed(error) => Verdict::Failed(of_client(error)),
        }
    }
}

pub(super) struct Lane {
    pub partition: i32,
    /// The records without a result, each with its place in the request.
    pub open: VecDeque<(usize, Outgoing)>,
    pub results: Vec<(usize, Written)>,
    /// The batch of so many records from the front.
    offer: Option<(Offer, usize)>,
    /// The size of the next batch, which shrinks during the search for a bad record, and its usual size.
    room: usize,
    room_max: usize,
    failing_since: Option<Instant>,
    /// True if it sits out until the next pause has passed.
    pub is_paused: bool,
    /// True if it has given up a batch that may be written.
    pub has_doubt: bool,
}

impl Lane {
    pub(super) fn new(partition: i32, room: usize) -> Lane {
        Lane {
            partition,
            open: VecDeque::new(),
            results: Vec::new(),
            offer: None,
            room,
            room_max: room,
            failing_since: None,
            is_paused: false,
            has_doubt: false,
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        !self.is_paused && !self.open.is_empty()
    }

    /// The batch to send next.
    pub(super) fn offer(&mut self) -> Result<&mut Offer> {
        let next = match self.offer.take() {
            Some(same) => same,
            None => self.build()?,
        };
        Ok(&mut self.offer.insert(next).0)
    }

    fn build(&self) -> Result<(Offer, usize)> {
        let (mut batch, mut count) = (BatchBuilder::new(), 0);
        for (_, record) in &self.open {
            if count > 0 && batch.len_bytes() + record.len_bytes() > self.room {
                break;
            }
            let headers = Vec::from_iter(record.headers.iter().map(|(name, value)| Header {
                key: name.as_bytes(),
                value: value.as_deref(),
            }));
            batch.push(
                record.timestamp,
                record.key.as_deref(),
                record.value.as_deref(),
                &headers,
            );
            count += 1;
        }
        let batch = Batch::from_builder(&batch).map_err(of_client)?;
        Ok((Offer::new(self.partition, batch), count))
    }

    /// Takes in the end of an attempt. The broker refuses a whole batch for one record, so the others go on if `may_search`.
    pub(super) fn settle(&mut self, verdict: Verdict, may_search: bool, now: Instant) {
        let (count, len, is_doubtful, is_repeatable) = match &self.offer {
            Some((it, count)) => (*count, it.len_bytes(), it.is_doubtful(), it.is_repeatable()),
            None => (0, 0, false, true),
        };
        match verdict {
            Verdict::Written(first) => {
                let offsets = self.open.drain(..count).zip(first..);
                self.results
                    .extend(offsets.map(|((at, _), offset)| (at, Ok((self.partition, offset)))));
                self.room = self.room_max.min(2 * self.room);
            }
            Verdict::Later(fault) => {
                let since = *self.failing_since.get_or_insert(now);
                self.is_paused = true;
                if !is_repeatable || now - since > BROKER_ANSWER_MAX {
                    self.give_up(&fault);
                }
                return;
            }
            Verdict::Failed(fault) => return self.give_up(&fault),
            // The rules may have changed since an attempt that has written the batch.
            Verdict::Invalid(fault, _) | Verdict::TooLarge(fault) if is_doubtful => {
                return self.give_up(&Fault::new(KAFKA_PASSING, fault.message));
            }
            Verdict::Invalid(_, blamed) if blamed.range(..count).next().is_some() => {
                self.refuse(count, blamed);
                self.room = self.room_max;
            }
            Verdict::Invalid(fault, _) | Verdict::TooLarge(fault) if count == 1 => {
                self.refuse(count, BTreeMap::from([(0, fault)]));
                self.room = self.room_max;
            }
            Verdict::Invalid(..) => self.room = len / 2,
            Verdict::TooLarge(_) => (self.room, self.room_max) = (len / 2, len / 2),
        }
        (self.offer, self.failing_since) = (None, None);
        if !may_search {
            let why = "The record was not written, because the broker rejected too many of the records that were sent with it. Send it again";
            self.give_up(&Fault::new(KAFKA_PASSING, why));
        }
    }

    /// Fails some of the first `count` records.
    fn refuse(&mut self, count: usize, mut blamed: BTreeMap<usize, Fault>) {
        let batch = Vec::from_iter(self.open.drain(..count));
        for (place, (at, record)) in batch.into_iter().enumerate().rev() {
            match blamed.remove(&place) {
                Some(fault) => self.results.push((at, Err(fault))),
                None => self.open.push_front((at, record)),
            }
        }
    }

    /// Fails all records that have no result yet.
    pub(super) fn give_up(&mut self, fault: &Fault) {
        let doubtful = self
            .offer
            .take()
            .filter(|it| it.0.is_doubtful())
            .map_or(0, |it| it.1);
        self.has_doubt |= doubtful > 0;
        let unsure = Fault::new(
            fault.code,
            format_args!("The record may have been written: {}", fault.message),
        );
        for (place, (at, _)) in self.open.drain(..).enumerate() {
            let fault = if place < doubtful { &unsure } else { fault };
            self.results.push((at, Err(fault.clone())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;

    fn lane(count: usize) -> Lane {
        let record = || Outgoing {
            partition: None,
            timestamp: TimestampMs(0),
            key: None,
            value: Some(vec![0; 100]),
            headers: Vec::new(),
        };
        let mut lane = Lane::new(0, 10_000);
        lane.open.extend((0..count).map(|at| (at, record())));
        lane
    }

    fn ends(mut lane: Lane) -> Vec<Result<i64, u32>> {
        lane.results.sort_by_key(|it| it.0);
        let end = |(_, it): (usize, Written)| it.map(|it| it.1).map_err(|it| it.code);
        lane.results.into_iter().map(end).collect()
    }

    #[test]
    fn bad_records_are_found_if_the_broker_names_none() {
        let (mut lane, mut end) = (lane(200), 0);
        while lane.is_ready() {
            lane.offer().unwrap();
            let count = lane.offer.as_ref().unwrap().1;
            let verdict = if lane.open.range(..count).any(|it| it.0 % 50 == 49) {
                Verdict::Invalid(Fault::new(400, ""), BTreeMap::new())
            } else {
                end += count as i64;
                Verdict::Written(end - count as i64)
            };
            lane.settle(verdict, true, Instant::now());
        }
        let expected = (0..200).map(|at| {
            if at % 50 == 49 {
                Err(400)
            } else {
                Ok(at - at / 50)
            }
        });
        assert_eq!(ends(lane), Vec::from_iter(expected));
    }

    #[test]
    fn records_that_are_not_to_blame_may_be_sent_again() {
        let (mut searching, now) = (lane(2), Instant::now());
        searching.offer().unwrap();
        let fault = Fault::new(400, "");
        searching.settle(
            Verdict::Invalid(fault.clone(), BTreeMap::from([(1, fault)])),
            false,
            now,
        );
        assert_eq!(ends(searching), [Err(KAFKA_PASSING), Err(400)]);

        let (mut waiting, later) = (lane(1), Verdict::Later(Fault::new(KAFKA_PASSING, "")));
        waiting.settle(later.clone(), true, now);
        assert!(waiting.is_paused && waiting.results.is_empty());
        waiting.settle(later, true, now + 2 * BROKER_ANSWER_MAX);
        assert_eq!(ends(waiting), [Err(KAFKA_PASSING)]);
    }
}
