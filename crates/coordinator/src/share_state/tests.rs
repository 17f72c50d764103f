//! A coordinator with a log that a test can delay, cut or let fail.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use proptest::prelude::*;

use super::*;
use crate::base::{
    LeaderEpoch, MonoMs, Now, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition,
};
use crate::coordinator::{AppendId, CoordinatorRecord, Effect, Effects, Machine, ReplyToken};
use crate::kraft::Record;
use crate::metadata::ClusterImage;
use crate::metadata::testing::{empty_image, partition, remove_topic, topic};
use crate::metadata::topic_name::SHARE_GROUP_STATE;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::ConfigRecord;
use crate::quota::budget::{Budget, Payer};

const JOBS: TopicId = TopicId([7; 16]);
const NOW: Now = Now {
    wall: TimestampMs(1_000),
    mono: MonoMs(0),
};

struct Desk {
    coordinator: Coordinator,
    image: Arc<ClusterImage>,
    log: Vec<CoordinatorRecord>,
    in_flight: BTreeMap<AppendId, Vec<CoordinatorRecord>>,
    replies: Vec<Option<Result<Response, ErrorCode>>>,
}

impl Desk {
    fn loaded(log: &[CoordinatorRecord]) -> Desk {
        let records = [topic(JOBS, "jobs"), partition(JOBS, 0, 0)];
        let image = Arc::new(empty_image(1).apply(&records).unwrap());
        let mut coordinator = Coordinator::new(image.clone());
        for it in log {
            let replayed = coordinator.replay(&it.key, it.value.as_deref(), &|_| None);
            assert_eq!(replayed, Ok(()));
        }
        Desk {
            coordinator,
            image,
            log: log.to_vec(),
            in_flight: BTreeMap::new(),
            replies: Vec::new(),
        }
    }

    fn run(&mut self, event: impl FnOnce(&mut Coordinator, &mut Effects<Response>)) {
        let mut out = Effects::new();
        self.coordinator.on_image(&self.image);
        event(&mut self.coordinator, &mut out);
        for effect in out {
            match effect {
                Effect::Reply { token, response } => {
                    assert_eq!(self.replies[token.0 as usize].replace(response), None);
                }
                Effect::Append { append_id, records } => {
                    self.in_flight.insert(append_id, records);
                }
                Effect::AppendInTransaction { .. } => panic!("no transactions here"),
            }
        }
    }

    fn begin(&mut self, request: Request) -> usize {
        let token = self.replies.len();
        self.replies.push(None);
        self.run(|c, out| c.on_request(NOW, request, ReplyToken(token as u64), out));
        token
    }

    /// Completes the oldest append in flight.
    fn end(&mut self, result: Result<(), ErrorCode>) {
        if let Some((append_id, records)) = self.in_flight.pop_first() {
            self.log
                .extend(records.into_iter().filter(|_| result.is_ok()));
            self.run(|c, out| c.on_appended(NOW, append_id, result, out));
        }
    }

    fn ask(&mut self, request: Request) -> Response {
        let token = self.begin(request);
        while !self.in_flight.is_empty() {
            self.end(Ok(()));
        }
        self.replies[token].clone().unwrap().unwrap()
    }

    fn operate(&mut self, group: &str, operation: Operation) -> Result<ShareState, ErrorCode> {
        match self.ask(Request::Operate(key(group), operation)) {
            Response::Operated(outcome) => outcome.map_err(|error| error.code),
            other => panic!("{other:?}"),
        }
    }
}

fn key(group: &str) -> ShareKey {
    ShareKey {
        group: group.into(),
        partition: TopicPartition {
            topic: JOBS,
            partition: PartitionIndex(0),
        },
    }
}

fn initialize(state_epoch: i32, start: i64) -> Operation {
    Operation::Initialize {
        state_epoch,
        start_offset: Offset(start),
    }
}

/// A write that marks one record as acknowledged.
fn write(state_epoch: i32, leader_epoch: i32, start: i64, offset: i64) -> Operation {
    Operation::Write(ShareState {
        state_epoch,
        leader_epoch: LeaderEpoch(leader_epoch),
        start_offset: Offset(start),
        delivery_complete_count: 1,
        batches: vec![StateBatch {
            first_offset: Offset(offset),
            last_offset: Offset(offset),
            delivery_state: 2,
            delivery_count: 1,
        }],
    })
}

#[test]
fn old_leaders_and_old_states_are_fenced_also_after_a_restart() {
    let mut desk = Desk::loaded(&[]);
    let read = |epoch| Operation::Read(LeaderEpoch(epoch));
    for (operation, expected) in [
        (read(0), Err(ErrorCode::InvalidRequest)),
        (initialize(2, -1), Ok(-1)),
        (read(3), Ok(-1)),
        (write(2, 2, 5, 7), Err(ErrorCode::FencedLeaderEpoch)),
        (write(2, 3, 5, 7), Ok(-1)),
        (write(2, 3, 4, 8), Ok(-1)),
        (read(3), Ok(5)),
        (initialize(1, 0), Err(ErrorCode::FencedStateEpoch)),
        (initialize(4, 1), Ok(-1)),
        (write(2, 3, 9, 9), Err(ErrorCode::FencedStateEpoch)),
        (read(2), Err(ErrorCode::FencedLeaderEpoch)),
        (Operation::Summary, Ok(1)),
        (Operation::Delete, Ok(-1)),
        (write(4, 3, 9, 9), Err(ErrorCode::InvalidRequest)),
    ] {
        let outcome = desk.operate("g", operation.clone());
        assert_eq!(
            outcome.map(|it| it.start_offset.0),
            expected,
            "{operation:?}"
        );
        desk = Desk::loaded(&desk.log);
    }
}

#[test]
fn a_state_may_be_as_large_as_the_batches_of_its_topic() {
    let finished = |index: i64| StateBatch {
        first_offset: Offset(2 * index + 1),
        last_offset: Offset(2 * index + 1),
        delivery_state: 2,
        delivery_count: 1,
    };
    for (bytes, most) in [(1_048_588, 40_000), (2 << 20, 60_000), (64 << 20, 220_000)] {
        let (mut desk, id) = (Desk::loaded(&[]), TopicId([8; 16]));
        let config = Record::Config(ConfigRecord {
            resource_type: 2,
            resource_name: SHARE_GROUP_STATE.into(),
            name: "max.message.bytes".into(),
            value: Some(bytes.to_string()),
        });
        let records = [topic(id, SHARE_GROUP_STATE), partition(id, 0, 0), config];
        desk.image = Arc::new(desk.image.apply(&records).unwrap());
        desk.operate("g", initialize(1, 0)).unwrap();
        let largest = ShareState {
            leader_epoch: LeaderEpoch(0),
            batches: (0..most).map(finished).collect(),
            ..ShareState::initial(1, Offset::ZERO)
        };
        assert!(desk.operate("g", Operation::Write(largest)).is_ok());
        let refused = desk.operate("g", write(1, 0, 0, 2 * most + 1));
        assert_eq!(refused, Err(ErrorCode::InvalidRequest));
        desk.ask(Request::Renew(Unbounded));
        let snapshot = desk.log.last().unwrap().value.as_ref().unwrap();
        assert!((20 * most as usize..bytes - (64 << 10)).contains(&snapshot.len()));
    }
}

#[test]
fn a_reply_behind_a_failed_append_fails_too() {
    let mut desk = Desk::loaded(&[]);
    let requests = [initialize(1, 3), Operation::Summary, write(1, 0, 4, 6)];
    for operation in requests {
        desk.begin(Request::Operate(key("g"), operation));
    }
    assert_eq!(desk.replies, [None, None, None]);
    desk.end(Err(ErrorCode::NotEnoughReplicas));
    desk.end(Ok(()));
    assert_eq!(
        desk.replies,
        vec![Some(Err(ErrorCode::CoordinatorNotAvailable)); 3]
    );
}

#[test]
fn after_a_renewal_the_log_needs_no_older_records() {
    let mut desk = Desk::loaded(&[]);
    let groups: Vec<String> = (0..40).map(|n| format!("{n:10000}")).collect();
    for group in &groups {
        desk.operate(group, initialize(1, 0)).unwrap();
        desk.operate(group, write(1, 0, 2, 5)).unwrap();
    }
    let (mark, mut from, mut steps) = (desk.log.len(), Unbounded, 0);
    desk.operate(&groups[39], write(1, 0, 2, 6)).unwrap();
    while let Response::Renewed(Some(last)) = desk.ask(Request::Renew(from)) {
        (from, steps) = (Excluded(last), steps + 1);
    }
    assert!(steps > 1);
    let mut pruned = Desk::loaded(&desk.log[mark..]);
    for group in &groups {
        let read = Operation::Read(LeaderEpoch(0));
        assert_eq!(
            pruned.operate(group, read.clone()),
            desk.operate(group, read)
        );
    }
}

#[test]
fn the_state_of_a_deleted_topic_is_removed() {
    let mut desk = Desk::loaded(&[]);
    desk.operate("g", initialize(1, 3)).unwrap();
    desk.image = Arc::new(desk.image.apply(&[remove_topic(JOBS)]).unwrap());
    desk.run(|c, _| c.on_topics_deleted(NOW));
    while desk.coordinator.next_deadline().is_some() {
        desk.run(|c, out| c.on_timer(NOW, &|_| None, out));
    }
    desk.end(Ok(()));
    let summary = Desk::loaded(&desk.log).operate("g", Operation::Summary);
    assert_eq!(summary, Ok(ShareState::NONE));
}

proptest! {
    #[test]
    fn a_state_that_was_read_is_durable(steps in prop::collection::vec((0..9u8, 0..12i64), 0..60)) {
        let mut desk = Desk::loaded(&[]);
        for (kind, number) in steps {
            let operation = match kind {
                0 => initialize(1, number),
                1 => Operation::Delete,
                2..5 => write(1, 0, number / 2, number),
                _ => {
                    desk.end(if kind == 5 { Err(ErrorCode::NotEnoughReplicas) } else { Ok(()) });
                    continue;
                }
            };
            desk.begin(Request::Operate(key("g"), operation));
        }
        while !desk.in_flight.is_empty() {
            desk.end(Ok(()));
        }
        prop_assert!(desk.replies.iter().all(Option::is_some));
        let read = desk.operate("g", Operation::Read(LeaderEpoch(0)));
        let again = Desk::loaded(&desk.log).operate("g", Operation::Read(LeaderEpoch(0)));
        prop_assert_eq!(again, read);
    }
}

#[test]
fn a_principal_with_many_groups_leaves_room_for_others() {
    let (mut desk, budget) = (Desk::loaded(&[]), Budget::new(100_000));
    desk.coordinator = desk.coordinator.within(budget.clone());
    let mut create = |user, number: usize| {
        let operation = Operation::Initialize {
            state_epoch: 1,
            start_offset: Offset(0),
        };
        let key = key(&format!("{number:x>5000}"));
        let response = desk.ask(Request::OperateFor(Payer::user(user), key, operation));
        response != Response::Operated(Err(ErrorCode::PolicyViolation.into()))
    };
    assert!((0..17).all(|number| create("a", number)));
    assert!(!create("a", 17));
    assert!(create("a", 0) && create("b", 17));

    let used = budget.usage().used;
    let deleted = desk.operate(&format!("{:x>5000}", 0), Operation::Delete);
    assert!(deleted.is_ok());
    assert_eq!(budget.usage().used, used / 18 * 17);
    desk.run(|c, out| c.on_unloaded(out));
    assert_eq!(budget.usage().used, 0);
}
