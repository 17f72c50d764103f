//! Keeps a producer's later batches from overtaking one that it must send again.
//!
//! A batch can be rejected, here or by another broker, for a reason that ends before the next batch arrives. The log would store that
//! next batch if it does not know the producer, and the first one would be lost (KAFKA-15591). Otherwise it would reject it as out of
//! order, and librdkafka would write its unacknowledged batches again in a new epoch.
//!
//! So a batch that leaves a gap first gets a retriable error. Clients retry their oldest batch first, so the gap is real only if that
//! same batch is the first to return. This holds on any connection, and needs no knowledge of the producers that have expired.

use std::collections::BTreeMap;

use super::{AppendError, Partition};
use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, Offset, ProducerEpoch, ProducerId};
use crate::limits::{
    POSTPONED_BATCH_WAIT_MS, POSTPONED_PRODUCERS_MAX, PRODUCER_IDLE_MS, RECONNECTED_RETRY_MS,
};
use crate::log::{BatchInfo, Producers, Writer, allowance, is_later_sequence};

/// The origin of a batch.
#[derive(Clone, Copy)]
pub struct Sender<'a> {
    pub writer: Writer,
    /// The port of the client's end, which tells its connections apart.
    pub port: u16,
    /// Decides whether the partition, which has these producers, may add another one.
    pub admit: &'a dyn Fn(&Producers) -> Result<(), AppendError>,
}

impl Sender<'_> {
    /// The broker itself, whose producers are always admitted.
    pub const BROKER: Sender<'static> = Sender {
        writer: Writer::UNKNOWN,
        port: 0,
        admit: &|_| Ok(()),
    };
}

/// The oldest rejected batch of a producer.
#[derive(Clone, Copy, Debug)]
struct Rejected {
    epoch: ProducerEpoch,
    sequence: i32,
    writer: Writer,
    port: u16,
    first_time: MonoMs,
    last_time: MonoMs,
}

impl Rejected {
    fn is(&self, batch: &BatchInfo) -> bool {
        (self.epoch, self.sequence) == (batch.producer_epoch, batch.base_sequence)
    }

    /// False if the client seems to have given the batch up.
    fn is_awaited(&self, now: MonoMs) -> bool {
        now < self.last_time.plus_ms(POSTPONED_BATCH_WAIT_MS)
    }
}

/// The rejections of this leader. A missing entry only costs its producer another retry.
#[derive(Clone, Default, Debug)]
pub(super) struct Postponed {
    batches: BTreeMap<ProducerId, Rejected>,
    /// The log's end at the latest rejection that may have hit any producer.
    log_end: Option<Offset>,
}

impl Postponed {
    #[cold]
    fn note(&mut self, now: MonoMs, batch: &BatchInfo, sender: &Sender<'_>) {
        let mut new = Rejected {
            epoch: batch.producer_epoch,
            sequence: batch.base_sequence,
            writer: sender.writer,
            port: sender.port,
            first_time: now,
            last_time: now,
        };
        let is_before = |old: &Rejected| {
            old.epoch == batch.producer_epoch
                && is_later_sequence(batch.base_sequence, old.sequence)
        };
        match self.batches.get(&batch.producer_id).copied() {
            Some(old) if old.is(batch) => new.first_time = old.first_time,
            Some(old) if is_before(&old) && old.is_awaited(now) => return,
            None if !self.make_room(now, sender.writer) => return,
            _ => {}
        }
        self.batches.insert(batch.producer_id, new);
    }

    fn make_room(&mut self, now: MonoMs, writer: Writer) -> bool {
        let has_room = |all: &BTreeMap<_, Rejected>| {
            let own = all.values().filter(|it| it.writer == writer).count();
            own < allowance(POSTPONED_PRODUCERS_MAX, all.len() - own)
        };
        has_room(&self.batches) || {
            self.batches.retain(|_, it| it.is_awaited(now));
            has_room(&self.batches)
        }
    }

    /// True if the client has seen the rejection of this batch, and has no older batch to send.
    fn is_retried(&self, now: MonoMs, batch: &BatchInfo, sender: &Sender<'_>) -> bool {
        self.batches.get(&batch.producer_id).is_some_and(|it| {
            let is_late = now >= it.first_time.plus_ms(RECONNECTED_RETRY_MS);
            it.is(batch) && (it.port == sender.port || is_late)
        })
    }

    /// The log has a batch of this producer.
    #[inline(always)]
    pub(super) fn resolve(&mut self, id: ProducerId) {
        if !self.batches.is_empty() {
            self.batches.remove(&id);
        }
    }

    pub(super) fn expire(&mut self, now: MonoMs) {
        (self.batches).retain(|_, it| now < it.last_time.plus_ms(PRODUCER_IDLE_MS));
    }
}

impl Partition {
    /// Notes that a batch gets a retriable error. [`append`](Self::append) does that itself for its own errors.
    #[cold]
    pub fn postpone(&mut self, now: MonoMs, batch: &BatchInfo, sender: &Sender<'_>) {
        if batch.has_producer() && self.refusal().is_none() {
            self.postponed.log_end = Some(self.log.log_end_offset());
            self.postponed.note(now, batch, sender);
        }
    }

    /// Checks the first batch of a producer that the log does not know.
    #[cold]
    pub(super) fn admit_producer(
        &mut self,
        now: MonoMs,
        batch: &BatchInfo,
        sender: &Sender<'_>,
    ) -> Result<(), AppendError> {
        self.check_overtaking(now, batch, sender)?;
        let producers = self.log.producers();
        let admitted = match producers.may_repeat_evicted(batch) {
            true => Err(AppendError::EvictedProducer),
            false => (sender.admit)(producers),
        };
        admitted.inspect_err(|_| self.postponed.note(now, batch, sender))
    }

    /// Rejects a batch after a gap if its producer may still fill that gap. If the producer has written since the election and since
    /// the latest rejection, nothing explains the gap.
    #[cold]
    pub(super) fn check_overtaking(
        &mut self,
        now: MonoMs,
        batch: &BatchInfo,
        sender: &Sender<'_>,
    ) -> Result<(), AppendError> {
        let since = self.postponed.log_end.unwrap_or(self.leader_epoch_start);
        if !self.log.producers().leaves_first_gap(batch, since)
            || self.postponed.is_retried(now, batch, sender)
            || has(Defect::BatchesOvertake)
        {
            return Ok(());
        }
        self.postponed.note(now, batch, sender);
        Err(AppendError::Overtaking)
    }
}
