//! A coordinator with a log that a test can delay or let fail, and short functions for requests.

mod administration;
mod cleanup;
mod consumer;
mod consumer_random;
mod interrupted;
mod joining;
mod large;
mod memory;
mod migration;
mod offsets;
mod random;
mod rebalancing;
mod settling;
mod share;
mod static_members;
mod streams;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::classic::group::ClassicGroup;
use super::groups::Group;
use super::*;
use crate::base::{
    GenerationId, LeaderEpoch, MonoMs, Now, Offset, PartitionIndex, ProducerEpoch, ProducerId,
    TimestampMs, TopicId,
};
use crate::coordinator::{AppendId, CoordinatorRecord, Effect, Machine, ReplyToken};
use crate::metadata::ClusterImage;
use crate::metadata::testing::empty_image;
use crate::protocol::ErrorCode;

const SESSION_MS: i32 = 10_000;
const REBALANCE_MS: i32 = 30_000;
const DELAY_MS: u64 = 3_000;
/// The duration of a new group's join phase: the initial delay, and one extension for later members.
const JOINING_MS: u64 = 2 * DELAY_MS;

/// A coordinator with its clock, its log, and the replies.
struct Desk {
    coordinator: Coordinator,
    now: Now,
    /// The durable records.
    log: Vec<CoordinatorRecord>,
    /// True if appends are durable at once. Otherwise they wait for [`Desk::land`] or [`Desk::fail`].
    is_prompt: bool,
    in_flight: BTreeMap<AppendId, Vec<CoordinatorRecord>>,
    asked: BTreeSet<ReplyToken>,
    replies: BTreeMap<ReplyToken, Result<Response, ErrorCode>>,
    uuids: u128,
    topics: Topics,
    /// The topics that consumer groups see.
    image: Arc<ClusterImage>,
}

/// The topics with their own ids, or `None` for deleted topics. All other topics have the id [`TopicId::ZERO`].
#[derive(Clone, Default)]
struct Topics(BTreeMap<&'static str, Option<TopicId>>);

impl Topics {
    fn id_of(&self, name: &str) -> Option<TopicId> {
        self.0.get(name).copied().unwrap_or(Some(TopicId::ZERO))
    }
}

impl Desk {
    fn new() -> Desk {
        Desk::with(GroupConfig::default())
    }

    fn with(config: GroupConfig) -> Desk {
        let mut desk = Desk {
            coordinator: Coordinator::new(config, Memory::default()),
            now: Now {
                wall: TimestampMs(1_000_000),
                mono: MonoMs(0),
            },
            log: Vec::new(),
            is_prompt: true,
            in_flight: BTreeMap::new(),
            asked: BTreeSet::new(),
            replies: BTreeMap::new(),
            uuids: 0,
            topics: Topics::default(),
            image: Arc::new(empty_image(1)),
        };
        desk.run(|c, now, out| c.on_loaded(now, out));
        desk
    }

    /// A new coordinator that has loaded the durable records of this one.
    fn restarted(&self) -> Desk {
        self.restarted_with(GroupConfig::default())
    }

    fn restarted_with(&self, config: GroupConfig) -> Desk {
        let mut desk = Desk::with(config.clone());
        desk.now = self.now;
        desk.log = self.log.clone();
        desk.topics = self.topics.clone();
        desk.image = Arc::clone(&self.image);
        desk.coordinator = Coordinator::new(config, Memory::default());
        for record in &self.log {
            let topic_ids = |name: &str| self.topics.id_of(name);
            let replayed =
                desk.coordinator
                    .replay(&record.key, record.value.as_deref(), &topic_ids);
            assert_eq!(replayed, Ok(()));
        }
        desk.run(|c, now, out| c.on_loaded(now, out));
        desk
    }

    fn run(&mut self, event: impl FnOnce(&mut Coordinator, Now, &mut Effects)) {
        let mut out = Effects::new();
        self.coordinator.on_image(&self.image);
        event(&mut self.coordinator, self.now, &mut out);
        for effect in out {
            match effect {
                Effect::Reply { token, response } => {
                    assert!(self.asked.contains(&token), "a reply to nobody");
                    let before = self.replies.insert(token, response);
                    assert_eq!(before, None, "a second reply");
                }
                Effect::Append { append_id, records }
                | Effect::AppendInTransaction {
                    append_id, records, ..
                } => {
                    assert!(!records.is_empty());
                    self.in_flight.insert(append_id, records);
                }
            }
        }
        self.coordinator.invariants();
        self.coordinator.liveness_invariants();
        if self.is_prompt {
            self.land();
        }
    }

    /// Completes all appends in flight.
    fn land(&mut self) {
        while let Some((append_id, records)) = self.in_flight.pop_first() {
            self.log.extend(records);
            self.run(|c, now, out| c.on_appended(now, append_id, Ok(()), out));
        }
    }

    /// Lets all appends in flight fail.
    fn fail(&mut self, error: ErrorCode) {
        while let Some((append_id, _)) = self.in_flight.pop_first() {
            self.run(|c, now, out| c.on_appended(now, append_id, Err(error), out));
        }
    }

    fn wait(&mut self, ms: u64) {
        let end = self.now.mono.0 + ms;
        while let Some(due) = self.coordinator.next_deadline().filter(|due| due.0 <= end) {
            let step = due.0.saturating_sub(self.now.mono.0);
            self.now.mono.0 += step;
            self.now.wall.0 += step as i64;
            let topics = self.topics.clone();
            self.run(|c, now, out| c.on_timer(now, &|name| topics.id_of(name), out));
        }
        self.now.wall.0 += (end - self.now.mono.0) as i64;
        self.now.mono.0 = end;
    }

    fn ask(&mut self, request: impl GroupRequest) -> ReplyToken {
        let token = ReplyToken(self.asked.len() as u64);
        self.asked.insert(token);
        let request = request.into_request();
        self.run(|c, now, out| c.on_request(now, request, token, out));
        token
    }

    /// The response to a request that does not wait.
    fn answer<R: GroupRequest>(&mut self, request: R) -> R::Response {
        let token = self.ask(request);
        R::response(self.reply(token).clone().unwrap()).unwrap()
    }

    fn reply(&self, token: ReplyToken) -> &Result<Response, ErrorCode> {
        self.replies.get(&token).expect("no reply yet")
    }

    fn has_reply(&self, token: ReplyToken) -> bool {
        self.replies.contains_key(&token)
    }

    fn join(&mut self, mut request: JoinGroup) -> ReplyToken {
        self.uuids += 1;
        request.uuid = self.uuids.to_be_bytes();
        self.ask(request)
    }

    fn joined(&self, token: ReplyToken) -> &JoinGroupResponse {
        match self.reply(token) {
            Ok(Response::JoinGroup(response)) => response,
            other => panic!("not of JoinGroup: {other:?}"),
        }
    }

    fn sync(&mut self, request: SyncGroup) -> ReplyToken {
        self.ask(request)
    }

    fn synced(&self, token: ReplyToken) -> &SyncGroupResponse {
        match self.reply(token) {
            Ok(Response::SyncGroup(response)) => response,
            other => panic!("not of SyncGroup: {other:?}"),
        }
    }

    fn heartbeat(&mut self, member: &str, generation: i32) -> ErrorCode {
        let request = Heartbeat {
            group_id: "g".into(),
            generation_id: GenerationId(generation),
            member_id: member.into(),
            group_instance_id: None,
        };
        self.answer(request)
    }

    fn leave(&mut self, who: &[(&str, Option<&str>)]) -> ReplyToken {
        let members = who.iter().map(|(member, instance)| LeavingMember {
            member_id: (*member).into(),
            group_instance_id: instance.map(Into::into),
        });
        let request = LeaveGroup {
            group_id: "g".into(),
            members: members.collect(),
            reason: String::new(),
        };
        self.ask(request)
    }

    fn left(&self, token: ReplyToken) -> (ErrorCode, Vec<ErrorCode>) {
        match self.reply(token) {
            Err(error) => (*error, Vec::new()),
            Ok(Response::LeaveGroup(left)) => {
                (left.error, left.members.iter().map(|m| m.error).collect())
            }
            other => panic!("not of LeaveGroup: {other:?}"),
        }
    }

    fn commit(&mut self, request: OffsetCommit) -> ReplyToken {
        self.ask(request)
    }

    /// The error of the first partition.
    fn committed(&self, token: ReplyToken) -> ErrorCode {
        match self.reply(token) {
            Err(error) => *error,
            Ok(Response::OffsetCommit(results)) => results[0],
            other => panic!("not of OffsetCommit: {other:?}"),
        }
    }

    /// The committed offset of partition 0 of a topic.
    fn offset(&mut self, group: &str, topic: &str) -> i64 {
        let token = self.fetch(fetch(group, topic));
        self.fetched(token)
    }

    fn fetch(&mut self, request: OffsetFetch) -> ReplyToken {
        self.ask(request)
    }

    fn fetched(&self, token: ReplyToken) -> i64 {
        match self.reply(token) {
            Ok(Response::OffsetFetch(topics)) => topics[0].partitions[0].offset.get(),
            other => panic!("not of OffsetFetch: {other:?}"),
        }
    }

    /// The group "g".
    fn group(&self) -> Option<&ClassicGroup> {
        match self.coordinator.groups.get("g")? {
            Group::Classic(group) => Some(group),
            Group::Consumer(_) | Group::Streams(_) | Group::Share(_) => None,
        }
    }

    fn state(&self) -> &'static str {
        self.coordinator.describe_group("g", 5).state
    }

    /// A new dynamic member requests an id and joins with it.
    fn enter(&mut self, protocols: &[(&str, &[u8])]) -> (String, ReplyToken) {
        let token = self.join(join("", protocols));
        let promised = self.joined(token);
        assert_eq!(promised.error, ErrorCode::MemberIdRequired);
        let id = promised.member_id.to_string();
        let token = self.join(join(&id, protocols));
        (id, token)
    }

    /// Creates a stable group `g` of members with these protocols. Each member's assignment is its index. The first id
    /// is the leader's.
    fn stable(&mut self, members: usize, protocols: &[(&str, &[u8])]) -> Vec<String> {
        let entered: Vec<_> = (0..members).map(|_| self.enter(protocols)).collect();
        self.wait(JOINING_MS);
        let generation = self.joined(entered[0].1).generation_id;
        let leader = self.joined(entered[0].1).leader.to_string();
        let mut ids: Vec<_> = entered.into_iter().map(|(id, _)| id).collect();
        ids.sort_by_key(|id| *id != leader);
        let assignments = ids.iter().enumerate();
        let assignments = assignments.map(|(i, id)| (id.clone(), Bytes::from(vec![i as u8])));
        let mut request = sync(&leader, generation.get());
        request.assignments = assignments.collect();
        self.sync(request);
        for id in &ids[1..] {
            self.sync(sync(id, generation.get()));
        }
        assert_eq!(self.state(), "Stable");
        ids
    }
}

fn join(member: &str, protocols: &[(&str, &[u8])]) -> JoinGroup {
    let protocols = protocols.iter().map(|(name, metadata)| Protocol {
        name: (*name).into(),
        metadata: Bytes::copy_from_slice(metadata),
    });
    JoinGroup {
        group_id: "g".into(),
        api_version: 9,
        session_timeout_ms: SESSION_MS,
        rebalance_timeout_ms: REBALANCE_MS,
        member_id: member.into(),
        group_instance_id: None,
        protocol_type: "consumer".into(),
        protocols: protocols.collect(),
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        uuid: [0; 16],
        reason: String::new(),
    }
}

fn sync(member: &str, generation: i32) -> SyncGroup {
    SyncGroup {
        group_id: "g".into(),
        api_version: 4,
        generation_id: GenerationId(generation),
        member_id: member.into(),
        group_instance_id: None,
        protocol_type: None,
        protocol_name: None,
        assignments: Vec::new(),
    }
}

fn commit(group: &str, member: &str, generation: i32, topic: &str, offset: i64) -> OffsetCommit {
    OffsetCommit {
        group_id: group.into(),
        api_version: 9,
        generation_id: GenerationId(generation),
        member_id: member.into(),
        group_instance_id: None,
        retention_time_ms: -1,
        topics: vec![CommitTopic {
            name: topic.into(),
            topic_id: TopicId::ZERO,
            partitions: vec![CommitPartition {
                partition: PartitionIndex(0),
                offset: Offset(offset),
                leader_epoch: LeaderEpoch(-1),
                metadata: None,
            }],
        }],
    }
}

fn fetch(group: &str, topic: &str) -> OffsetFetch {
    OffsetFetch {
        group_id: group.into(),
        require_stable: false,
        member_id: None,
        member_epoch: -1,
        topics: Some(vec![FetchTopic {
            name: topic.into(),
            topic_id: TopicId::ZERO,
            partitions: vec![PartitionIndex(0)],
        }]),
    }
}

/// The metadata of a consumer with one topic.
fn consumes(topic: &str) -> Vec<u8> {
    let mut metadata = vec![0, 0, 0, 0, 0, 1, 0, topic.len() as u8];
    metadata.extend_from_slice(topic.as_bytes());
    metadata.extend_from_slice(&[0xff; 4]);
    metadata
}

#[test]
fn groups_are_spread_by_the_hash_of_java() {
    let expected = [
        ("", 0),
        ("g", 3),
        ("my-group", 12),
        ("polygenelubricants", 0),
        ("grüße", 23),
        ("группа", 8),
        ("😀", 49),
        ("connect-cluster", 13),
    ];
    for (group, partition) in expected {
        assert_eq!(
            partition_for(group, 50),
            PartitionIndex(partition),
            "{group}"
        );
    }
}
