//! A consumer as a member of its group: the classic protocol with the range assignor, which every client of Kafka has. It joins
//! again by itself, so that a client that is busy with its records holds up the other members only briefly.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ringlog_client::leaders::Place;
use ringlog_client::{Answer, ClientError, Cluster, check};

use super::brokers::Outcome;
use super::instance::{Instance, Interest};
use crate::limits::{HEARTBEAT_INTERVAL, SESSION_TIMEOUT};
use crate::protocol::messages::consumer_protocol_assignment::TopicPartition;
use crate::protocol::messages::join_group::JoinGroupRequestProtocol;
use crate::protocol::messages::leave_group::MemberIdentity;
use crate::protocol::messages::sync_group::SyncGroupRequestAssignment;
use crate::protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest, SyncGroupResponse,
};
use crate::protocol::{ApiKey, ErrorCode, Message, Reader};

const PROTOCOL_TYPE: &str = "consumer";
const ASSIGNOR: &str = "range";

/// The attempts of one join. Each can wait for the other members.
const JOINS_MAX: usize = 4;

/// The answers after which a member must join again, and whether it is then a new one.
const OUTDATED: [(ErrorCode, bool); 3] = [
    (ErrorCode::RebalanceInProgress, false),
    (ErrorCode::IllegalGeneration, false),
    (ErrorCode::UnknownMemberId, true),
];

/// The topics of each member, by its id.
type Subscriptions = BTreeMap<String, BTreeSet<String>>;

impl Instance<'_> {
    /// Sends a request to the group's coordinator. `code` finds the error in the answer.
    pub(super) fn at_group<'m, Q: Message<'m>>(
        &mut self,
        (api, newest): (ApiKey, i16),
        request: &Q,
        code: fn(&Answer) -> Outcome<i16>,
    ) -> Outcome<Answer> {
        let is_prompt = !matches!(api, ApiKey::JoinGroup | ApiKey::SyncGroup);
        let answer = self.ask(|it, cluster| {
            let mut known = it.member.coordinator;
            cluster.retry(|cluster| {
                let node = known.take().map_or_else(|| it.coordinator(cluster), Ok)?;
                let answer = it.brokers.call(cluster, (node, is_prompt), &|client| {
                    client.send_up_to(newest, request)
                })?;
                match check(code(&answer)?, || {
                    format!("{} for the group {}", api.spec().name, it.group)
                }) {
                    Err(error) if !error.is(ErrorCode::MemberIdRequired) => Err(error),
                    _ => Ok((node, answer)),
                }
            })
        });
        self.member.coordinator = answer.as_ref().ok().map(|it| it.0);
        if let Some((_, is_new)) = OUTDATED
            .iter()
            .find(|it| answer.as_ref().is_err_and(|error| error.is(it.0)))
        {
            self.member.must_join = true;
            if *is_new {
                self.member.id.clear();
            }
        }
        answer.map(|it| it.1)
    }

    /// The caller repeats this, so it does not wait by itself.
    fn coordinator(&self, cluster: &mut Cluster) -> Outcome<i32> {
        cluster.set_patience(Duration::ZERO);
        // This asks for the nodes: the coordinator may have returned at another address.
        let nodes = cluster.existing(&BTreeSet::new());
        let found = nodes.and_then(|_| cluster.coordinator(&self.group));
        cluster.set_patience(self.brokers.patience());
        found
    }

    pub(super) fn stay_in_group(&mut self) -> Outcome {
        self.watch_group()?;
        for _ in 0..JOINS_MAX {
            match self.member.must_join.then(|| self.join()) {
                Some(Err(error)) if !is_outdated(&error) => return Err(error),
                Some(_) => {}
                None => break,
            }
        }
        Ok(())
    }

    /// Sends a heartbeat if one is due, and finds out whether it must join again.
    pub(super) fn watch_group(&mut self) -> Outcome {
        if self.member.may_be_outdated && !self.member.assigned.is_empty() {
            let names = self.member.assigned.keys().cloned().collect();
            self.member.must_join |= self.partition_counts(&names)? != self.member.assigned;
        }
        self.member.may_be_outdated = false;
        if !self.member.must_join
            && self
                .member
                .last_heartbeat
                .is_none_or(|it| it.elapsed() >= HEARTBEAT_INTERVAL / 2)
        {
            self.briefly(Self::heartbeat).or_else(|error| {
                // Its partitions stay its own for a session, also while the coordinator is away.
                let is_away = error.is_absence() || matches!(error, ClientError::NotYet { .. });
                let last = self.member.last_heartbeat;
                let is_member = last.is_some_and(|it| it.elapsed() < SESSION_TIMEOUT);
                if is_outdated(&error) || is_away && is_member {
                    Ok(())
                } else {
                    Err(error)
                }
            })?;
        }
        Ok(())
    }

    fn heartbeat(&mut self) -> Outcome {
        let (group, id) = (self.group.clone(), self.member.id.clone());
        let request = HeartbeatRequest {
            group_id: &group,
            generation_id: self.member.generation.unwrap_or(-1),
            member_id: &id,
            group_instance_id: None,
        };
        self.at_group((ApiKey::Heartbeat, i16::MAX), &request, |it| {
            Ok(it.read::<HeartbeatResponse>()?.error_code)
        })?;
        self.member.last_heartbeat = Some(Instant::now());
        Ok(())
    }

    fn join(&mut self) -> Outcome {
        let (group, id, timeout_ms) = (
            self.group.clone(),
            self.member.id.clone(),
            SESSION_TIMEOUT.as_millis() as i32,
        );
        let topics = match &self.interest {
            Interest::Topics(names) => names.iter().map(String::as_str).collect(),
            _ => self.topics.keys().map(String::as_str).collect(),
        };
        let metadata = framed(&ConsumerProtocolSubscription {
            topics,
            ..Default::default()
        });
        let request = JoinGroupRequest {
            group_id: &group,
            session_timeout_ms: timeout_ms,
            rebalance_timeout_ms: timeout_ms,
            member_id: &id,
            protocol_type: PROTOCOL_TYPE,
            protocols: vec![JoinGroupRequestProtocol {
                name: ASSIGNOR,
                metadata: &metadata,
            }],
            ..Default::default()
        };
        let answer = self.at_group((ApiKey::JoinGroup, i16::MAX), &request, |it| {
            Ok(it.read::<JoinGroupResponse<'_>>()?.error_code)
        })?;
        let joined: JoinGroupResponse<'_> = answer.read()?;
        self.member.id = joined.member_id.to_owned();
        if joined.error_code != 0 {
            return Ok(());
        }
        // Only the leader gets the members.
        let topics_of = |metadata| {
            unframed::<ConsumerProtocolSubscription<'_>>(metadata)
                .map(|it| it.topics.into_iter().map(str::to_owned).collect())
        };
        let members = Subscriptions::from_iter(joined.members.iter().map(|it| {
            (
                it.member_id.to_owned(),
                topics_of(it.metadata).unwrap_or_default(),
            )
        }));
        self.member.assigned =
            self.partition_counts(&members.values().flatten().cloned().collect())?;
        let shares = in_ranges(&members, &self.member.assigned);
        let shares = Vec::from_iter(shares.into_iter().map(|(id, assigned_partitions)| {
            (
                id,
                framed(&ConsumerProtocolAssignment {
                    assigned_partitions,
                    user_data: None,
                }),
            )
        }));
        let request = SyncGroupRequest {
            group_id: &group,
            generation_id: joined.generation_id,
            member_id: joined.member_id,
            protocol_type: Some(PROTOCOL_TYPE),
            protocol_name: Some(ASSIGNOR),
            assignments: shares
                .iter()
                .map(|(member_id, assignment)| SyncGroupRequestAssignment {
                    member_id,
                    assignment,
                })
                .collect(),
            ..Default::default()
        };
        let answer = self.at_group((ApiKey::SyncGroup, i16::MAX), &request, |it| {
            Ok(it.read::<SyncGroupResponse<'_>>()?.error_code)
        });
        // After a missed generation, another member may have read further.
        let last = self.member.generation;
        let follows = last.is_some_and(|it| (0..=1).contains(&(joined.generation_id - it)));
        // If the leader's shares come too late, nobody has had partitions in this generation.
        let is_late = |error: &ClientError| error.is(ErrorCode::RebalanceInProgress);
        if follows && joined.leader == joined.member_id && answer.as_ref().is_err_and(is_late) {
            self.member.generation = Some(joined.generation_id);
        }
        let answer = answer?;
        let own = unframed::<ConsumerProtocolAssignment<'_>>(
            answer.read::<SyncGroupResponse<'_>>()?.assignment,
        )
        .unwrap_or_default()
        .assigned_partitions;
        let own: BTreeSet<Place> = own
            .iter()
            .flat_map(|it| {
                it.partitions
                    .iter()
                    .map(|index| (it.topic.to_owned(), *index))
            })
            .collect();
        self.member.generation = Some(joined.generation_id);
        self.take_share(own, follows);
        (self.member.must_join, self.member.last_heartbeat) = (false, Some(Instant::now()));
        Ok(())
    }

    /// 0 for a topic that does not exist, or that this user may not see.
    fn partition_counts(&mut self, names: &BTreeSet<String>) -> Outcome<BTreeMap<String, usize>> {
        let mut counts = BTreeMap::from_iter(names.iter().map(|it| (it.clone(), 0)));
        let found = self.ask(|_, cluster| {
            match cluster.existing(&names.iter().map(String::as_str).collect()) {
                Err(ClientError::Refused { .. }) => cluster.topics(),
                found => found,
            }
        });
        counts.extend(
            found?
                .into_iter()
                .filter(|it| names.contains(&it.name))
                .map(|it| (it.name, it.partitions.len())),
        );
        Ok(counts)
    }

    /// If this fails, the group waits for the session's timeout.
    pub(super) fn leave(&mut self) {
        let (group, id) = (self.group.clone(), std::mem::take(&mut self.member).id);
        if !id.is_empty() {
            let members = vec![MemberIdentity {
                member_id: &id,
                ..Default::default()
            }];
            let _ = self.at_group(
                (ApiKey::LeaveGroup, i16::MAX),
                &LeaveGroupRequest {
                    group_id: &group,
                    members,
                    ..Default::default()
                },
                |_| Ok(0),
            );
        }
    }
}

fn is_outdated(error: &ClientError) -> bool {
    OUTDATED.iter().any(|it| error.is(it.0))
}

/// Each topic's partitions in equal ranges, for its members in the order of their ids.
fn in_ranges<'a>(
    members: &'a Subscriptions,
    counts: &BTreeMap<String, usize>,
) -> BTreeMap<&'a str, Vec<TopicPartition<'a>>> {
    let mut readers = BTreeMap::<&str, Vec<&str>>::new();
    for (id, topics) in members {
        topics
            .iter()
            .for_each(|topic| readers.entry(topic).or_default().push(id));
    }
    let mut shares = BTreeMap::from_iter(members.keys().map(|it| (it.as_str(), Vec::new())));
    for (topic, ids) in readers {
        let count = counts.get(topic).copied().unwrap_or(0);
        let begin = |at: usize| (at * (count / ids.len()) + at.min(count % ids.len())) as i32;
        for (at, id) in ids.iter().enumerate().take(count) {
            shares.entry(id).or_default().push(TopicPartition {
                topic,
                partitions: (begin(at)..begin(at + 1)).collect(),
            });
        }
    }
    shares
}

/// A message of the consumers' protocol in version 0, after that version.
fn framed<'m>(message: &impl Message<'m>) -> Vec<u8> {
    [vec![0, 0], message.to_bytes(0).unwrap_or_default()].concat()
}

/// Later versions only add fields.
fn unframed<'m, M: Message<'m>>(bytes: &'m [u8]) -> Option<M> {
    M::decode(&mut Reader::new(bytes.get(2..)?), 0).ok()
}

#[test]
fn each_partition_gets_one_of_its_readers() {
    let topics = |names: &[&str]| names.iter().map(|it| it.to_string()).collect();
    let members = Subscriptions::from([
        ("a".into(), topics(&["t", "gone"])),
        ("b".into(), topics(&["t", "u"])),
        ("c".into(), topics(&["u"])),
    ]);
    let shares = in_ranges(&members, &[("t".into(), 3), ("u".into(), 1)].into());
    let shares = Vec::from_iter(
        shares
            .values()
            .map(|all| Vec::from_iter(all.iter().map(|it| (it.topic, it.partitions.clone())))),
    );
    assert_eq!(
        shares,
        [
            vec![("t", vec![0, 1])],
            vec![("t", vec![2]), ("u", vec![0])],
            vec![]
        ]
    );
}
