//! TxnOffsetCommit (key 28): stores offsets that count once a transaction is committed (KIP-98, KIP-447).
//!
//! - The records are part of the transaction, so they have the id and the epoch of its producer.
//! - Old clients name no member. They may commit even if the group has members.
//! - Until the transaction ends, OffsetFetch with `require_stable` gets UNSTABLE_OFFSET_COMMIT.

use std::sync::Arc;

use super::appends::{InFlight, OffsetChange, Then};
use super::commit::OffsetCommit;
use super::coordinator::Coordinator;
use super::offset_commit::{accept, check_size};
use super::pending::Pending;
use super::records::offset_record;
use super::{Effects, Response};
use crate::base::{Now, ProducerEpoch, ProducerId};
use crate::coordinator::{Effect, ReplyToken};
use crate::protocol::ErrorCode;

/// The first version in which clients know STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND.
const VERSION_MEMBER_EPOCH: i16 = 6;

#[derive(Clone, Debug)]
pub struct TxnOffsetCommit {
    pub producer: (ProducerId, ProducerEpoch),
    pub commit: OffsetCommit,
}

/// The marker of a producer's transaction is in the log.
#[derive(Clone, Copy, Debug)]
pub struct EndOffsets {
    pub producer: ProducerId,
    pub committed: bool,
}

impl Coordinator {
    pub(super) fn commit_in_transaction(
        &mut self,
        now: Now,
        request: TxnOffsetCommit,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let TxnOffsetCommit { producer, commit } = request;
        let checked = self.check_commit_in_transaction(&commit);
        if let Err(error) = checked.and_then(|()| check_size(&commit, &self.image)) {
            let partitions = commit.topics.iter().map(|topic| topic.partitions.len());
            let response = Response::TxnOffsetCommit(vec![error; partitions.sum()]);
            out.push(Effect::reply(token, response));
            return;
        }
        let (offsets, results) = accept(commit, now, self.config(), &self.memory.client());
        let record = |change: &OffsetChange| {
            let value = change.value.as_ref()?;
            Some(offset_record(
                &change.group,
                &change.topic,
                change.partition,
                value,
            ))
        };
        let records: Vec<_> = offsets.iter().filter_map(record).collect();
        let response = Response::TxnOffsetCommit(results);
        if records.is_empty() {
            out.push(Effect::reply(token, response));
            return;
        }
        let mut in_flight = InFlight::then(Then::Reply(token, response));
        in_flight.producer = Some(producer.0);
        let append = self.appends.push_for(producer, records, in_flight, out);
        for offset in offsets {
            self.pending.insert(producer.0, append, offset);
        }
    }

    fn check_commit_in_transaction(&self, request: &OffsetCommit) -> Result<(), ErrorCode> {
        match self.groups.get(request.group_id.as_str()) {
            Some(group) => {
                let checked = group.check_commit_in_transaction(request);
                checked.map_err(|error| match error {
                    ErrorCode::StaleMemberEpoch if request.api_version < VERSION_MEMBER_EPOCH => {
                        ErrorCode::IllegalGeneration
                    }
                    error => error,
                })?;
            }
            None if request.generation_id.get() < 0 => {}
            // In Kafka, the first offsets create the group before the transaction ends.
            None if self.pending.has_group(&request.group_id) => {
                return Err(ErrorCode::UnknownMemberId);
            }
            None if request.api_version >= VERSION_MEMBER_EPOCH => {
                return Err(ErrorCode::GroupIdNotFound);
            }
            None => return Err(ErrorCode::IllegalGeneration),
        }
        // The offsets are pending first, and then take their place among the committed ones.
        let bytes = Pending::bytes_for(request).max(self.offsets.bytes_for(request));
        self.memory.check_offsets(bytes)
    }

    /// All offsets of the transaction are before its marker in the log, so they are durable, too.
    pub(super) fn end_offsets(
        &mut self,
        _now: Now,
        request: EndOffsets,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        self.on_marker(request.producer, request.committed);
        out.push(Effect::reply(token, Response::EndOffsets(())));
    }

    pub(super) fn on_marker(&mut self, producer: ProducerId, committed: bool) {
        let offsets = self.pending.take(producer);
        for (append, offset) in offsets.into_iter().filter(|_| committed) {
            // If transactions overlap, the offset that was written last counts, as after a restart.
            let partition = (Arc::clone(&offset.topic), offset.partition);
            self.pending.supersede(&offset.group, &partition, append);
            self.apply(offset);
        }
    }
}
