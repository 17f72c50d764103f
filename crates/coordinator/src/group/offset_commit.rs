//! OffsetCommit (key 8): stores the offsets of a group durably.
//!
//! - A member commits with its generation. A simple consumer (generation -1) may commit only while the group has no
//!   members. If the group does not exist, the commit creates it.
//! - Versions 2 to 4 may have their own retention. From version 5, the broker's setting applies (KIP-211).
//! - The topic's id is stored with the offset, so a new topic with the same name does not inherit it.
//! - A cluster link gets POLICY_VIOLATION for a topic that is not its copy. A late commit would rewind a group after a promotion.

use std::sync::Arc;

use super::appends::{InFlight, OffsetChange, Then, client_error};
use super::commit::{CommitPartition, CommitTopic, IF_UNCHANGED, LinkCommit, OffsetCommit};
use super::config::GroupConfig;
use super::coordinator::Coordinator;
use super::groups::Group;
use super::records::{CommittedOffset, offset_record};
use super::sizes::exceeds_append;
use super::{Effects, Response};
use crate::base::{LeaderEpoch, Now, TimestampMs, TopicId};
use crate::coordinator::{Effect, ReplyToken};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::quota::budget::Payer;

/// The first version with an error of its own for an unknown group.
const VERSION_GROUP_ID_NOT_FOUND: i16 = 9;
/// The value in a request without its own retention.
const NO_RETENTION: i64 = -1;
/// The approximate size of an offset record, without names and metadata.
const RECORD_BYTES: usize = 60;

impl Coordinator {
    /// Handles OffsetCommit. The reply waits until the commit is durable. Like Kafka, this accepts an empty group id.
    pub(super) fn commit_offsets(
        &mut self,
        now: Now,
        request: OffsetCommit,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        if request.member_id.starts_with(IF_UNCHANGED) && request.generation_id.get() < 0 {
            return self.commit_if_unchanged(now, request, token, out);
        }
        self.commit_and_reply(now, request, token, out, Response::OffsetCommit);
    }

    /// Handles the commit that skips overdue records. It leaves out the offsets that others have changed since the sender read them.
    #[cold]
    fn commit_if_unchanged(
        &mut self,
        now: Now,
        mut request: OffsetCommit,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let count = request.topics.iter().map(|it| it.partitions.len()).sum();
        let seen = request.member_id.split(' ').skip(1);
        // The offsets cannot be matched if the broker has left out an unknown partition.
        let is_whole = seen.clone().count() == count;
        let (mut seen, group) = (seen.map(|it| it.parse::<i64>().ok()), &*request.group_id);
        for topic in &mut request.topics {
            topic.partitions.retain(|commit| {
                let named = (Arc::clone(&topic.name), commit.partition);
                let stored = self.offsets.get(group, &topic.name, commit.partition);
                let seen = seen.next().flatten().filter(|_| is_whole);
                stored.is_some_and(|it| Some(it.offset.get()) == seen)
                    && !self.appends.is_changing(group, &named)
                    && !self.pending.has(group, &named)
            });
        }
        self.commit_and_reply(now, request, token, out, |results| {
            let error = results.into_iter().find(|it| !it.is_none());
            Response::OffsetCommit(vec![error.unwrap_or(ErrorCode::None); count])
        });
    }

    /// Handles the OffsetCommit of a cluster link.
    pub(super) fn commit_for_link(
        &mut self,
        now: Now,
        LinkCommit { link, mut commit }: LinkCommit,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let mut results = Vec::new();
        commit.topics.retain(|topic| {
            let known = self.image.topic_by_id(topic.topic_id);
            let is_copy = known.is_some_and(|it| it.is_copied_by(&link));
            let result = match is_copy {
                true => ErrorCode::None,
                false => ErrorCode::PolicyViolation,
            };
            results.resize(results.len() + topic.partitions.len(), result);
            is_copy
        });
        self.commit_and_reply(now, *commit, token, out, move |of_copies| {
            let open = results.iter_mut().filter(|it| it.is_none());
            for (result, of_copy) in open.zip(of_copies) {
                *result = of_copy;
            }
            Response::LinkCommit(results)
        });
    }

    #[inline]
    fn commit_and_reply(
        &mut self,
        now: Now,
        request: OffsetCommit,
        token: ReplyToken,
        out: &mut Effects,
        respond: impl FnOnce(Vec<ErrorCode>) -> Response,
    ) {
        let checked = self.check_commit(&request);
        if let Err(error) = checked.and_then(|()| check_size(&request, &self.image)) {
            let partitions = request.topics.iter().map(|topic| topic.partitions.len());
            let response = respond(vec![error; partitions.sum()]);
            out.push(Effect::reply(token, response));
            return;
        }
        let payer = self.memory.client();
        let (groups, mut cx) = self.split(now, out);
        match groups.get(request.group_id.as_str()) {
            Some(Group::Classic(group)) => group.on_commit(&request.member_id, &mut cx),
            Some(Group::Consumer(_) | Group::Streams(_) | Group::Share(_)) | None => {}
        }
        let (offsets, results) = accept(request, now, cx.config, &payer);
        let response = respond(results);
        let records = offsets.iter().filter_map(|change| {
            let value = change.value.as_ref()?;
            let record = offset_record(&change.group, &change.topic, change.partition, value);
            Some(record)
        });
        let records: Vec<_> = records.collect();
        if records.is_empty() {
            out.push(Effect::reply(token, response));
            return;
        }
        let mut in_flight = InFlight::then(Then::Reply(token, response));
        in_flight.offsets = offsets;
        cx.appends.push(records, in_flight, cx.out);
    }

    fn check_commit(&self, request: &OffsetCommit) -> Result<(), ErrorCode> {
        match self.groups.get(request.group_id.as_str()) {
            Some(group) => group.check_commit(request)?,
            None if request.generation_id.get() < 0 => {}
            None if request.api_version >= VERSION_GROUP_ID_NOT_FOUND => {
                return Err(ErrorCode::GroupIdNotFound);
            }
            None => return Err(ErrorCode::IllegalGeneration),
        }
        self.memory.check_offsets(self.offsets.bytes_for(request))
    }
}

/// Checks the size of the records. Each of them repeats the group id, so a small request could need very large records.
pub(super) fn check_size(request: &OffsetCommit, image: &ClusterImage) -> Result<(), ErrorCode> {
    let record_bytes = |topic: &CommitTopic| {
        let metadata = topic
            .partitions
            .iter()
            .map(|commit| commit.metadata.as_ref());
        let metadata: usize = metadata.flatten().map(String::len).sum();
        topic.partitions.len() * (RECORD_BYTES + request.group_id.len() + topic.name.len())
            + metadata
    };
    match exceeds_append(request.topics.iter().map(record_bytes).sum(), image) {
        true => Err(client_error(ErrorCode::MessageTooLarge)),
        false => Ok(()),
    }
}

/// Returns the changes to write, and the response for the time when they are durable.
pub(super) fn accept(
    request: OffsetCommit,
    now: Now,
    config: &GroupConfig,
    payer: &Payer,
) -> (Vec<OffsetChange>, Vec<ErrorCode>) {
    let group: Arc<str> = Arc::from(request.group_id);
    let retention_ms = request.retention_time_ms;
    let expire_timestamp = (retention_ms != NO_RETENTION)
        .then(|| TimestampMs(now.wall.0.saturating_add(retention_ms)));
    let (mut changes, mut results) = (Vec::new(), Vec::new());
    for topic in request.topics {
        for commit in topic.partitions {
            if is_metadata_too_large(&commit, config) {
                results.push(ErrorCode::OffsetMetadataTooLarge);
                continue;
            }
            results.push(ErrorCode::None);
            changes.push(OffsetChange {
                group: Arc::clone(&group),
                topic: Arc::clone(&topic.name),
                partition: commit.partition,
                value: Some(committed(commit, topic.topic_id, now, expire_timestamp)),
                payer: payer.clone(),
            });
        }
    }
    (changes, results)
}

fn is_metadata_too_large(commit: &CommitPartition, config: &GroupConfig) -> bool {
    commit.metadata.as_ref().is_some_and(|metadata| {
        // The record has a 16-bit length for this string, so a larger setting has no effect.
        metadata.len() > i16::MAX as usize
            || metadata.encode_utf16().count() > config.offset_metadata_units_max
    })
}

/// The committed offset for a request. An offset with its own expiry has no leader epoch, because no record version has
/// both fields.
fn committed(
    commit: CommitPartition,
    topic_id: TopicId,
    now: Now,
    expire_timestamp: Option<TimestampMs>,
) -> CommittedOffset {
    CommittedOffset {
        offset: commit.offset,
        leader_epoch: match expire_timestamp {
            Some(_) => LeaderEpoch(-1),
            None => commit.leader_epoch,
        },
        metadata: Arc::from(commit.metadata.unwrap_or_default()),
        commit_timestamp: now.wall,
        expire_timestamp,
        topic_id,
    }
}
