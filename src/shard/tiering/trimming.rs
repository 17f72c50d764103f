//! Removes the obsolete records of `__remote_log_metadata`.
//!
//! The records have no keys, so the topic cannot be compacted. Instead, the leader of each partition appends the records of all
//! existing segments again, and then moves the log start offset to the first of them. Readers ignore a record that comes twice.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::ledger::failed;
use super::state::{Step, Tiering};
use crate::base::{Offset, PartitionIndex, TopicPartition};
use crate::io::timer::in_time;
use crate::limits::{REMOTE_LEDGER_ATTEMPTS, REMOTE_OBSOLETE_RECORDS_MIN, REMOTE_WRITE_MS_MAX};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchBuilder;
use crate::shard::hosted::Hosted;
use crate::tier::catalog::Ledger;
use crate::tier::event::{State, encode};
use crate::tier::limits::DELETED_TOGETHER_MAX;
use crate::tier::segment::SegmentId;

/// The end offset at which each partition is examined again. That takes a look at all its segments.
pub(super) type NextChecks = BTreeMap<Ledger, Offset>;

impl Tiering {
    /// Trims the partitions that this shard leads.
    pub(super) async fn trim_index(&self, next_checks: &mut NextChecks) -> Step {
        let image = self.hub.image();
        // A running Kafka broker takes a repeated record for a new copy, which can hide a segment that overlaps it.
        let index = image.topic(REMOTE_LOG_METADATA);
        let Some(index) = index.filter(|_| !image.has_kafka_brokers()) else {
            return Ok(());
        };
        let mut outcome = Ok(());
        for partition in (0..).take(index.partitions.len()).map(PartitionIndex) {
            let topic = index.id;
            let ledger = Ledger { topic, partition };
            let hosted = self.hub.partitions.get(ledger);
            let Some(hosted) = hosted.filter(|it| self.leads(it).is_some()) else {
                continue;
            };
            let end = hosted.state.borrow().high_watermark();
            let is_long = end.get() - hosted.log_start() >= REMOTE_OBSOLETE_RECORDS_MIN;
            if is_long && next_checks.get(&ledger).is_none_or(|it| *it <= end) {
                let trimmed = self.trim(&hosted).await;
                if trimmed.is_ok() {
                    next_checks.insert(ledger, end.plus(REMOTE_OBSOLETE_RECORDS_MIN));
                }
                outcome = outcome.and(trimmed);
            }
        }
        outcome
    }

    /// Waits until half of the records are obsolete, so that each record is repeated at most once on average.
    async fn trim(&self, index: &Rc<Hosted>) -> Step {
        // If the topic has got more partitions, a segment's later records are in another one.
        self.catch_up_with_all().await?;
        let (start, segments) = {
            let catalog = self.remote.catalog();
            if catalog.has_unreadable() || catalog.is_reloading(index.id) {
                return Ok(());
            }
            (catalog.position(index.id), catalog.segments_in(index.id))
        };
        let needed = 2 * segments.len() as i64;
        let obsolete = start.get() - index.log_start() - needed;
        if obsolete < needed.max(REMOTE_OBSOLETE_RECORDS_MIN) {
            return Ok(());
        }
        for some in segments.chunks(DELETED_TOGETHER_MAX) {
            self.restate(index, some).await?;
        }
        let raised = self.hub.partitions.raise_start(index, start).await;
        raised.map_err(failed)
    }

    /// Appends the present states of these segments. No other record may come between reading and appending them, or a deleted
    /// segment would return.
    async fn restate(&self, index: &Rc<Hosted>, segments: &[(TopicPartition, SegmentId)]) -> Step {
        for _ in 0..REMOTE_LEDGER_ATTEMPTS {
            self.catch_up_with(index.id.partition).await?;
            let end = index.state.borrow().log().log_end_offset();
            if self.remote.catalog().position(index.id) != end {
                continue;
            }
            let Some(batch) = self.batch_of_states(segments)? else {
                return Ok(());
            };
            let ack = index.append_own(&self.hub.partitions, &batch);
            let ack = in_time(REMOTE_WRITE_MS_MAX, ack.map_err(failed)?).await;
            let ack = ack.flatten().unwrap_or(Err(ErrorCode::RequestTimedOut));
            return ack.map_err(failed);
        }
        Err(failed(
            "other records keep arriving, so it is trimmed later",
        ))
    }

    /// `None` if all these segments are deleted.
    fn batch_of_states(&self, segments: &[(TopicPartition, SegmentId)]) -> Step<Option<Vec<u8>>> {
        let (me, now) = (self.hub.config().node_id, self.hub.now().wall);
        let catalog = self.remote.catalog();
        let existing = segments.iter().filter_map(|it| catalog.of(it.0).get(it.1));
        let mut batch = None;
        for (segment, state) in existing {
            let later = Some(state).filter(|it| *it != State::Copying);
            for state in std::iter::once(State::Copying).chain(later) {
                let value = encode(segment, state, (me, now)).map_err(failed)?;
                let batch = batch.get_or_insert_with(BatchBuilder::new);
                batch.push(now, None, Some(&value), &[]);
            }
        }
        batch.map(|it| it.build().map_err(failed)).transpose()
    }
}
