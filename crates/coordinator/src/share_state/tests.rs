//! The share coordinator, with a log that a test can delay, cut or let fail.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use proptest::prelude::*;

use super::*;
use crate::base::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use crate::coordinator::tests::Checked;
use crate::coordinator::{CoordinatorRecord, Machine};
use crate::metadata::testing::{empty_image, remove_topic};
use crate::metadata::topic_name::SHARE_GROUP_STATE;
use crate::protocol::ErrorCode;
use crate::quota::budget::{Budget, Payer};

const JOBS: TopicId = TopicId([7; 16]);

type Desk = crate::coordinator::tests::Desk<Coordinator>;

impl Checked for Coordinator {}

impl Desk {
    fn loaded(log: &[CoordinatorRecord]) -> Desk {
        let mut desk = Desk::of(Coordinator::new(Arc::new(empty_image(1))));
        desk.create("jobs", JOBS, 1);
        (desk.log, desk.is_prompt) = (log.to_vec(), false);
        desk.replay();
        desk
    }

    fn ask(&mut self, request: Request) -> Response {
        let token = self.begin(request);
        self.land();
        self.reply(token).clone().unwrap()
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

/// The batch of one acknowledged record.
pub(crate) fn acknowledged(offset: i64) -> StateBatch {
    StateBatch {
        first_offset: Offset(offset),
        last_offset: Offset(offset),
        delivery_state: 2,
        delivery_count: 1,
    }
}

/// A write that marks one record as acknowledged.
fn write(state_epoch: i32, leader_epoch: i32, start: i64, offset: i64) -> Operation {
    Operation::Write(ShareState {
        state_epoch,
        leader_epoch: LeaderEpoch(leader_epoch),
        start_offset: Offset(start),
        delivery_complete_count: 1,
        batches: vec![acknowledged(offset)],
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
    for (bytes, most) in [(1_048_588, 40_000), (2 << 20, 60_000), (64 << 20, 220_000)] {
        let mut desk = Desk::loaded(&[]);
        desk.limit_batches(SHARE_GROUP_STATE, bytes);
        desk.operate("g", initialize(1, 0)).unwrap();
        let largest = ShareState {
            leader_epoch: LeaderEpoch(0),
            batches: (0..most).map(|it| acknowledged(2 * it + 1)).collect(),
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
    let tokens = requests.map(|it| desk.begin(Request::Operate(key("g"), it)));
    assert_eq!(tokens.map(|it| desk.has_reply(it)), [false; 3]);
    desk.end_oldest(Err(ErrorCode::NotEnoughReplicas));
    desk.end_oldest(Ok(()));
    for token in tokens {
        assert_eq!(*desk.reply(token), Err(ErrorCode::CoordinatorNotAvailable));
    }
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
    desk.apply(&[remove_topic(JOBS)]);
    desk.run(|c, now, _| c.on_topics_deleted(now));
    while desk.coordinator.next_deadline().is_some() {
        desk.run_timers();
    }
    desk.end_oldest(Ok(()));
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
                    desk.end_oldest(if kind == 5 { Err(ErrorCode::NotEnoughReplicas) } else { Ok(()) });
                    continue;
                }
            };
            desk.begin(Request::Operate(key("g"), operation));
        }
        desk.land();
        prop_assert!(desk.has_all_replies());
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
        let operation = initialize(1, 0);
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
    desk.run(|c, _, out| c.on_unloaded(out));
    assert_eq!(budget.usage().used, 0);
}
