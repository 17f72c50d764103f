//! The coordinator against tables of requests, as Kafka's `TransactionCoordinatorTest` has them.

use std::sync::Arc;

use super::*;
use crate::base::{MonoMs, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};
use crate::coordinator::tests::Checked;
use crate::coordinator::{Machine, Paid};
use crate::limits;
use crate::quota::budget::{Budget, Payer};

type Desk = crate::coordinator::tests::Desk<Coordinator>;

impl Checked for Coordinator {
    fn check(&self) {
        self.invariants();
    }
}

const P: (ProducerId, i16) = (ProducerId(7), 0);

fn coordinator() -> Coordinator {
    Coordinator::new(TransactionConfig::default(), EPOCH_PER_TRANSACTION)
}

impl Desk {
    fn new() -> Desk {
        Desk::of(coordinator()).load()
    }

    fn send(&mut self, request: impl TransactionRequest) -> ReplyToken {
        self.begin(request.into_request())
    }

    fn ask<R: TransactionRequest>(&mut self, request: R) -> Result<R::Response, ErrorCode> {
        let token = self.send(request);
        let reply = self.reply(token).clone();
        reply.map(|response| R::response(response).expect("the answer to this request"))
    }

    /// The id and epoch of the next producer. New ids are counted from 7.
    fn init(&mut self, known: Option<(ProducerId, i16)>) -> Result<(ProducerId, i16), ErrorCode> {
        let request = |fresh| InitProducerId {
            known: known.map(|(id, epoch)| (id, ProducerEpoch(epoch))),
            fresh,
            ..first_use("t".into())
        };
        let mut assigned = self.ask(request(None))?;
        if assigned == Assigned::NeedsProducerId {
            let used = self.coordinator.ids.get("t").map(|it| it.now.producer_id);
            let fresh = used.map_or(P.0, |id| ProducerId(id.0 + 1));
            assigned = self.ask(request(Some(fresh)))?;
        }
        Ok(producer(assigned))
    }

    fn add(&mut self, (id, epoch): (ProducerId, i16), partition: i32) -> Result<(), ErrorCode> {
        self.ask(AddPartitions {
            transactional_id: "t".into(),
            producer: (id, ProducerEpoch(epoch)),
            partitions: vec![named(partition)],
            client_version: EPOCH_PER_TRANSACTION,
            may_wait: false,
        })
    }

    fn end(
        &mut self,
        (id, epoch): (ProducerId, i16),
        committed: bool,
        client_version: i16,
    ) -> Result<(ProducerId, i16), ErrorCode> {
        let request = |fresh| EndTransaction {
            transactional_id: "t".into(),
            producer: (id, ProducerEpoch(epoch)),
            committed,
            client_version,
            fresh,
        };
        let mut assigned = self.ask(request(None))?;
        if assigned == Assigned::NeedsProducerId {
            assigned = self.ask(request(Some(ProducerId(id.0 + 1))))?;
        }
        Ok(producer(assigned))
    }

    /// Writes the markers of the next ended transaction.
    fn write_markers(&mut self) -> Ending {
        let ending = self.ask(TakeEnding).expect("an ended transaction");
        let transactional_id = ending.transactional_id.clone();
        assert_eq!(self.ask(Complete { transactional_id }), Ok(()));
        ending
    }

    fn state(&self) -> State {
        self.coordinator.ids["t"].now.state
    }

    /// Another coordinator that has read the log.
    fn restart(&mut self) {
        *self = self.followed_by(coordinator());
    }

    /// The transactional id is in use, and has reached this epoch.
    fn with_epoch(epoch: i16) -> Desk {
        let mut desk = Desk::new();
        desk.init(None).expect("a producer");
        let mut used = desk.coordinator.ids["t"].now.clone();
        used.epoch = ProducerEpoch(epoch);
        desk.coordinator.set(&Arc::from("t"), used);
        desk
    }

    fn pass(&mut self, ms: i64) {
        self.now.mono = self.now.mono.plus_ms(ms);
        self.now.wall.0 += ms;
        while self.coordinator.next_deadline() <= Some(self.now.mono)
            && self.coordinator.next_deadline().is_some()
        {
            self.run_timers();
        }
    }
}

fn producer(assigned: Assigned) -> (ProducerId, i16) {
    match assigned {
        Assigned::Producer(id, epoch) => (id, epoch.get()),
        Assigned::NeedsProducerId => panic!("it has a new id"),
    }
}

fn named(partition: i32) -> Named {
    (Arc::from("orders"), PartitionIndex(partition))
}

#[test]
fn each_producer_fences_the_one_before() {
    let mut desk = Desk::new();
    assert_eq!(desk.init(None), Ok(P));
    assert_eq!(desk.init(None), Ok((P.0, 1)));
    assert_eq!(desk.add(P, 0), Err(ErrorCode::ProducerFenced));
    let other = (ProducerId(99), 1);
    assert_eq!(desk.add(other, 0), Err(ErrorCode::InvalidProducerIdMapping));
    // A producer that goes on keeps its id. It may repeat its request.
    assert_eq!(desk.init(Some((P.0, 1))), Ok((P.0, 2)));
    assert_eq!(desk.init(Some((P.0, 1))), Ok((P.0, 2)));
    assert_eq!(desk.init(Some((P.0, 0))), Err(ErrorCode::ProducerFenced));
    assert_eq!(desk.init(Some(other)), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_transaction_ends_once_its_markers_are_written() {
    for (committed, version, next_epoch) in
        [(true, 0, 0), (false, 0, 0), (true, 2, 1), (false, 2, 1)]
    {
        let mut desk = Desk::new();
        let first = desk.init(None).expect("a producer");
        assert_eq!((desk.add(first, 0), desk.add(first, 1)), (Ok(()), Ok(())));
        let next = (P.0, next_epoch);
        assert_eq!(desk.end(first, committed, version), Ok(next));
        let busy = Err(ErrorCode::ConcurrentTransactions);
        assert_eq!(desk.end(first, committed, version), busy);
        assert_eq!(desk.end(next, false, version), busy);
        assert_eq!(desk.add(next, 0).err(), busy.err());
        assert_eq!(desk.init(None), busy);
        // The next coordinator writes the markers, too.
        desk.restart();
        let ending = desk.write_markers();
        assert_eq!(ending.partitions, [named(0), named(1)]);
        assert_eq!(
            (ending.committed, ending.epoch.get()),
            (committed, next_epoch)
        );
        let state = if committed {
            State::CompleteCommit
        } else {
            State::CompleteAbort
        };
        assert_eq!(desk.state(), state);
        // A retry of the request gets the same answer, and the opposite is refused.
        assert_eq!(desk.end(first, committed, version), Ok(next));
        assert_eq!(
            desk.end(first, !committed, version),
            Err(ErrorCode::InvalidTxnState)
        );
        assert_eq!(desk.add(next, 0), Ok(()));
    }
}

#[test]
fn the_next_transaction_waits_a_moment_for_the_markers() {
    let mut desk = Desk::new();
    assert_eq!((desk.init(None), desk.add(P, 0)), (Ok(P), Ok(())));
    assert_eq!(desk.end(P, true, 2), Ok((P.0, 1)));
    let next = |epoch| AddPartitions {
        transactional_id: "t".into(),
        producer: (P.0, ProducerEpoch(epoch)),
        partitions: vec![named(1)],
        client_version: EPOCH_PER_TRANSACTION,
        may_wait: true,
    };
    let busy = Err(ErrorCode::ConcurrentTransactions);
    let (replaced, late) = (desk.send(next(1)), desk.send(next(1)));
    assert_eq!(*desk.reply(replaced), busy);
    desk.pass(limits::TRANSACTION_WAIT_MS_MAX - 1);
    assert!(!desk.has_reply(late));
    desk.pass(1);
    assert_eq!(*desk.reply(late), busy);
    let served = desk.send(next(1));
    assert_eq!(desk.write_markers().partitions, [named(0)]);
    assert_eq!(*desk.reply(served), Ok(Response::AddPartitions(())));
    assert_eq!(desk.end((P.0, 1), true, 2), Ok((P.0, 2)));
    let zombie = desk.send(next(1));
    assert_eq!(desk.write_markers().partitions, [named(1)]);
    assert_eq!(*desk.reply(zombie), Err(ErrorCode::ProducerFenced));
    assert_eq!(desk.end((P.0, 2), false, 2), Ok((P.0, 3)));
    let moved = desk.send(next(3));
    desk.run(|c, _, out| c.on_unloaded(out));
    assert_eq!(*desk.reply(moved), Err(ErrorCode::NotCoordinator));
}

/// The table in Kafka's `TransactionCoordinator.endTransaction`.
#[test]
fn transactions_without_records_can_only_be_aborted() {
    let mut desk = Desk::new();
    let first = desk.init(None).expect("a producer");
    assert_eq!(desk.end(first, true, 2), Err(ErrorCode::InvalidTxnState));
    assert_eq!(desk.end(first, false, 2), Ok((P.0, 1)));
    assert_eq!(desk.write_markers().partitions, []);
    assert_eq!(desk.end((P.0, 1), true, 2), Err(ErrorCode::InvalidTxnState));
    assert_eq!(desk.end((P.0, 1), false, 2), Ok((P.0, 2)));
    desk.write_markers();
    assert_eq!(desk.end((P.0, 5), false, 2), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_new_producer_aborts_the_transaction_of_the_old_one() {
    let mut desk = Desk::new();
    let old = desk.init(None).expect("a producer");
    assert_eq!(desk.add(old, 3), Ok(()));
    assert_eq!(desk.init(None), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(desk.state(), State::PrepareAbort);
    let busy = Err(ErrorCode::ConcurrentTransactions);
    assert_eq!(desk.end(old, true, 2), busy);
    let ending = desk.write_markers();
    assert!(!ending.committed && ending.epoch.get() > old.1);
    assert_eq!(desk.init(None), Ok((old.0, old.1 + 2)));
    assert_eq!(desk.init(Some(old)), Err(ErrorCode::ProducerFenced));
    assert_eq!(desk.end(old, true, 2), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_transaction_that_lasts_too_long_is_aborted() {
    let mut desk = Desk::new();
    let late = desk.init(None).expect("a producer");
    assert_eq!(desk.add(late, 0), Ok(()));
    desk.pass(59_000);
    assert_eq!(desk.state(), State::Ongoing);
    desk.pass(12_000);
    assert_eq!(desk.state(), State::PrepareAbort);
    assert!(!desk.write_markers().committed);
    assert_eq!(desk.add(late, 0), Err(ErrorCode::ProducerFenced));
}

#[test]
fn after_the_last_epoch_comes_another_producer_id() {
    for version in [0, 2] {
        let last = i16::MAX - 1;
        let mut desk = Desk::with_epoch(last);
        assert_eq!(desk.add((P.0, last), 0), Ok(()));
        let next = match version {
            0 => (P.0, last),
            _ => (ProducerId(P.0.0 + 1), 0),
        };
        assert_eq!(desk.end((P.0, last), true, version), Ok(next));
        // The producer may go on with its new id before the markers are written.
        let busy = Err(ErrorCode::ConcurrentTransactions);
        assert_eq!(desk.add(next, 0), busy);
        assert_eq!(desk.end(next, false, version).err(), busy.err());
        desk.write_markers();
        assert_eq!(desk.end((P.0, last), true, version), Ok(next));
        let epoch = if version == 0 { 0 } else { 1 };
        assert_eq!(desk.init(None), Ok((ProducerId(P.0.0 + 1), epoch)));
    }
}

#[test]
fn a_producer_goes_on_after_a_timeout() {
    let other = (ProducerId(P.0.0 + 1), 0);
    for (epoch, next) in [(3, (P.0, 4)), (i16::MAX - 1, other)] {
        for aborts in [false, true] {
            let mut desk = Desk::with_epoch(epoch);
            assert_eq!(desk.add((P.0, epoch), 0), Ok(()));
            desk.pass(71_000);
            desk.write_markers();
            for _attempt in 0..2 {
                let answer = match aborts {
                    true => desk.end((P.0, epoch), false, 2),
                    false => desk.init(Some((P.0, epoch))),
                };
                assert_eq!(answer, Ok(next), "{epoch} {aborts}");
            }
        }
    }
}

#[test]
fn unused_ids_are_removed() {
    let mut desk = Desk::new();
    desk.init(None).expect("a producer");
    const DAY_MS: i64 = 24 * 60 * 60 * 1_000;
    desk.pass(6 * DAY_MS);
    assert_eq!(desk.coordinator.ids.len(), 1);
    desk.pass(DAY_MS + 3_600_000);
    assert_eq!(desk.coordinator.ids.len(), 0);
    assert_eq!(desk.log.last().map(|it| it.value.is_none()), Some(true));
    desk.restart();
    assert_eq!(desk.coordinator.ids.len(), 0);
}

#[test]
fn a_state_that_cannot_be_written_does_not_count() {
    let mut desk = Desk::new();
    desk.refusal = Some(ErrorCode::NotEnoughReplicas);
    assert_eq!(desk.init(None), Err(ErrorCode::CoordinatorNotAvailable));
    assert!(desk.coordinator.ids.is_empty());
    desk.refusal = None;
    let first = desk.init(None).expect("a producer");
    assert_eq!(desk.add(first, 0), Ok(()));
    desk.refusal = Some(ErrorCode::KafkaStorageError);
    assert_eq!(desk.end(first, true, 2), Err(ErrorCode::NotCoordinator));
    desk.refusal = None;
    assert_eq!(desk.end(first, true, 2), Ok((P.0, 1)));
}

#[test]
fn markers_are_repeated_only_until_the_next_transaction_begins() {
    let mut desk = Desk::new();
    assert_eq!((desk.init(None), desk.add(P, 0)), (Ok(P), Ok(())));
    let next = desk.end(P, true, 0).expect("a commit");
    // The log never learns that the markers are written.
    let lose_the_end = |desk: &mut Desk| {
        desk.refusal = Some(ErrorCode::NotEnoughReplicas);
        assert_eq!(desk.write_markers().partitions, [named(0)]);
        assert_eq!(desk.state(), State::CompleteCommit);
        assert_eq!(desk.add(next, 1), Err(ErrorCode::CoordinatorNotAvailable));
        desk.refusal = None;
    };
    lose_the_end(&mut desk);
    desk.restart();
    lose_the_end(&mut desk);
    assert_eq!(desk.add(next, 1), Ok(()));
    desk.restart();
    assert_eq!(desk.state(), State::Ongoing);
    assert!(desk.coordinator.to_end.is_empty());
}

#[test]
fn brokers_learn_which_partitions_a_transaction_has() {
    let mut desk = Desk::new();
    let (id, epoch) = desk.init(None).expect("a producer");
    assert_eq!(desk.add((id, epoch), 1), Ok(()));
    let mut verify = |epoch: i16| {
        desk.ask(VerifyPartitions {
            transactional_id: "t".into(),
            producer: (id, ProducerEpoch(epoch)),
            partitions: vec![named(1), named(2)],
        })
    };
    let known = vec![ErrorCode::None, ErrorCode::TransactionAbortable];
    assert_eq!(verify(epoch), Ok(known));
    assert_eq!(verify(epoch + 1), Err(ErrorCode::ProducerFenced));
}

#[test]
fn transactions_are_listed_by_state_and_age() {
    let mut desk = Desk::new();
    let first = desk.init(None).expect("a producer");
    assert_eq!(desk.add(first, 1), Ok(()));
    desk.now.wall.0 += 500;
    let of = |states: Option<Vec<State>>, ids: &[i64], duration_ms| ListTransactions {
        states,
        producer_ids: Arc::new(ids.iter().copied().map(ProducerId).collect()),
        duration_ms,
    };
    for (filter, count) in [
        (of(None, &[], -1), 1),
        (of(Some(vec![State::Ongoing]), &[7], 499), 1),
        (of(Some(vec![State::Empty]), &[], -1), 0),
        (of(Some(Vec::new()), &[], -1), 0),
        (of(None, &[8], -1), 0),
        (of(None, &[], 500), 0),
    ] {
        let listed = desk.ask(filter.clone()).expect("a list");
        assert_eq!(listed.len(), count, "{filter:?}");
    }
    let described = desk.ask(DescribeTransaction {
        transactional_id: "t".into(),
    });
    assert_eq!(described.map(|it| it.partitions.len()), Ok(1));
}

/// The core would do nothing else until the disk has space again.
#[test]
fn late_transactions_wait_while_the_log_refuses_records() {
    let mut desk = Desk::new();
    let mut begun = Transaction::new(P.0, 1, desk.now.wall);
    begun.epoch = ProducerEpoch(0);
    let ongoing = begun.with(vec![named(0)], EPOCH_PER_TRANSACTION, desk.now.wall);
    for id in 0..=2 * limits::TRANSACTION_TIMERS_PER_STEP {
        let id = Arc::from(id.to_string());
        desk.coordinator.set(&id, ongoing.clone());
    }
    desk.refusal = Some(ErrorCode::KafkaStorageError);
    desk.now.wall = TimestampMs(desk.now.wall.0 + 10_000);
    desk.now.mono = MonoMs(10_000);
    desk.run_timers();
    assert_eq!(desk.coordinator.next_deadline(), Some(MonoMs(20_000)));
}

#[test]
fn a_transaction_in_two_phases_never_times_out() {
    let mut desk = Desk::new();
    let init = InitProducerId {
        timeout_ms: NO_TIMEOUT,
        ..first_use("t".into())
    };
    assert_eq!(desk.ask(init).map(producer), Ok(P));
    assert_eq!(desk.add(P, 0), Ok(()));
    desk.restart();
    desk.pass(2 * i64::from(NO_TIMEOUT));
    assert_eq!(desk.state(), State::Ongoing);
    assert!(desk.end(P, true, EPOCH_PER_TRANSACTION).is_ok());
}

fn first_use(transactional_id: String) -> InitProducerId {
    InitProducerId {
        transactional_id,
        timeout_ms: 60_000,
        known: None,
        fresh: Some(P.0),
    }
}

#[test]
fn a_principal_with_long_ids_leaves_room_for_others() {
    let (mut desk, budget) = (Desk::new(), Budget::new(1 << 20));
    desk.coordinator = desk.coordinator.within(budget.clone());
    let mut init = |user, number: usize| {
        let request = first_use(format!("{number:x>16384}"));
        desk.ask(Paid(Payer::user(user), request)).err()
    };
    assert_eq!((0..56).find_map(|number| init("a", number)), None);
    assert_eq!(init("a", 56), Some(ErrorCode::PolicyViolation));
    assert_eq!(init("a", 0), None);
    assert_eq!(init("b", 56), None);

    desk.pass(2 * TransactionConfig::default().id_expiration_ms);
    desk.pass(TransactionConfig::default().expiry_check_interval_ms);
    assert_eq!(budget.usage().used, 0);
}

#[test]
fn a_partition_takes_more_ids_than_a_week_of_flink_needs() {
    let mut desk = Desk::new();
    for number in 0..120_000 {
        let id = Arc::from(format!("{number:x>200}"));
        let transaction = Transaction::new(P.0, 60_000, desk.now.wall);
        desk.coordinator.set(&id, transaction);
    }
    assert_eq!(desk.ask(first_use("new".into())).map(producer), Ok(P));
}

#[test]
fn many_ids_are_listed_in_steps() {
    let mut desk = Desk::new();
    for number in 0..=limits::TRANSACTIONAL_IDS_PER_STEP {
        let transaction = Transaction::new(P.0, 60_000, desk.now.wall);
        desk.coordinator
            .set(&number.to_string().into(), transaction);
    }
    let filter = ListTransactions {
        duration_ms: -1,
        ..Default::default()
    };
    let all = desk.ask(filter.clone()).unwrap();
    let mut step = |after| {
        let filter = filter.clone();
        desk.ask(ListSome { filter, after }).unwrap()
    };
    let (first, after) = step(None);
    let (second, after) = step(after);
    assert_eq!((second.len(), after), (1, None));
    assert_eq!([first, second].concat(), all);
}

#[test]
fn a_clock_jump_does_not_move_the_timeout() {
    const DAY_MS: i64 = 86_400_000;
    // The timeout is 60 s. After a restart, only the wall clock tells how much of it has passed.
    for (jump_ms, restarts, left_ms) in [
        (DAY_MS, false, 30_000),
        (-DAY_MS, false, 30_000),
        (0, true, 30_000),
        (-DAY_MS, true, 60_000),
    ] {
        let mut desk = Desk::with_epoch(0);
        desk.pass(100_000);
        assert_eq!(desk.add(P, 0), Ok(()));
        desk.pass(30_000);
        desk.now.wall.0 += jump_ms;
        if restarts {
            desk.restart();
        }
        assert_eq!(desk.add(P, 1), Ok(()));
        desk.pass(left_ms);
        assert_eq!(desk.state(), State::Ongoing);
        desk.pass(TransactionConfig::default().abort_check_interval_ms);
        assert_eq!(desk.state(), State::PrepareAbort);
    }
}
