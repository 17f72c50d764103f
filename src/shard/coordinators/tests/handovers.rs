//! Coordinators that move between two shards while they have work in flight.

use super::*;
use crate::base::defects::{Defect, has, switch_on};
use crate::io::timer::in_time;
use crate::node::calls::handover::IfBusy;
use crate::node::calls::shard::{Term, TransactionJob};
use crate::shard::coordinators::route::{ask_at, ask_transaction, coordinator_of};
use crate::shard::handover::tests::{
    PARTITIONS, TRANSACTIONS, TwoShards, on_two_shards, on_two_shards_with,
};
use crate::transaction::{
    self, AddPartitions, DescribeTransaction, EndTransaction, InitProducerId, State,
};

const PRODUCER: (ProducerId, ProducerEpoch) = (ProducerId(7), ProducerEpoch(0));

/// The shard of the group coordinator, once that has written its first record.
async fn first_owner(node: &TwoShards) -> Rc<Shard> {
    let shard = node.owner(PARTITION);
    assert_eq!(committed(&shard).await, Ok(-1));
    assert!(ask(&shard, commit(1)).await.is_ok());
    shard
}

#[test]
fn commits_in_flight_are_answered_by_the_next_shard() {
    for is_broken in [false, true] {
        on_two_shards(async move |node| {
            if is_broken {
                switch_on(Defect::HandoverDropsCoordinatorWrites);
            }
            let shard = first_owner(node).await;
            let (offer, _task) = node.offer(PARTITION, IfBusy::Refuse).await;
            let answers = [2, 3].map(|offset| ask(&shard, commit(offset)));
            node.allow(offer).await;
            for answer in answers {
                if has(Defect::HandoverDropsCoordinatorWrites) {
                    return assert_eq!(in_time(100, answer).await, None);
                }
                assert!(answer.await.is_ok());
            }
            assert_eq!(committed(&node.owner(PARTITION)).await, Ok(3));
            assert_eq!(committed(&shard).await, Err(ErrorCode::NotCoordinator));
        });
    }
}

#[test]
fn a_member_waits_for_its_rebalance_through_several_moves() {
    on_two_shards(async |node| {
        let shard = first_owner(node).await;
        let (joined, route) = (
            ask(&shard, join()),
            coordinator_of(&shard, "waits").unwrap(),
        );
        for _ in 0..3 {
            node.hand_over(PARTITION).await;
        }
        let owner = node.owner(PARTITION);
        owner.spawn(crate::shard::upkeep::run_group_timers(owner.clone()));
        assert!(matches!(joined.await, Ok(Response::JoinGroup(it)) if it.error.is_none()));
        let all = crate::group::ListGroups::new(&[], &[]);
        assert!(
            ask_at(&shard, route, all).await.is_ok(),
            "an old route works"
        );
    });
}

#[test]
fn a_marker_in_flight_ends_its_offsets_before_it_is_answered() {
    on_two_shards(async |node| {
        let shard = first_owner(node).await;
        commit_in_transaction(&shard, PRODUCER.0, 9).await;
        let (offer, _task) = node.offer(PARTITION, IfBusy::Refuse).await;
        let written = shard.ask(shard.id, vec![commit_marker(PRODUCER.0)]);
        node.allow(offer).await;
        assert_eq!(written.await, Some(vec![ErrorCode::None]));
        assert_eq!(committed(&node.owner(PARTITION)).await, Ok(9));
    });
}

#[test]
fn the_state_counts_for_the_first_shard_even_after_another_load() {
    on_two_shards(async |node| {
        let home = first_owner(node).await;
        node.hand_over(PARTITION).await;
        let owner = node.owner(PARTITION);
        owner.coordinators.resign(&owner, PARTITION);
        owner.coordinators.lead(&owner, &node.hosted(PARTITION));
        committed(&owner).await.unwrap();
        assert!(ask(&owner, commit(2)).await.is_ok());
        let counts = |it: Rc<Shard>| it.coordinators.budgets.offsets.ledger().used > 0;
        assert_eq!([home, owner].map(counts), [true, false]);
    });
}

fn describe() -> DescribeTransaction {
    DescribeTransaction {
        transactional_id: "x".into(),
    }
}

async fn await_state(shard: &Rc<Shard>, state: Result<State, ErrorCode>) {
    while ask_transaction(shard, "x", describe())
        .await
        .map(|it| it.state)
        != state
    {
        sleep(Duration::from_millis(1)).await;
    }
}

async fn run_transaction(shard: &Rc<Shard>, committed: bool) {
    let add = AddPartitions {
        transactional_id: "x".into(),
        producer: PRODUCER,
        partitions: vec![("t".into(), PartitionIndex(0))],
        client_version: 0,
        may_wait: false,
    };
    ask_transaction(shard, "x", add).await.unwrap();
    let end = EndTransaction {
        transactional_id: "x".into(),
        producer: PRODUCER,
        committed,
        client_version: 0,
        fresh: None,
    };
    ask_transaction(shard, "x", end).await.unwrap();
}

#[test]
fn a_transaction_completes_with_one_marker_although_its_coordinator_moves() {
    on_two_shards(async |node| {
        let (shard, data) = (node.owner(PARTITIONS[0]), node.hosted(PARTITIONS[0]));
        await_state(&shard, Err(ErrorCode::TransactionalIdNotFound)).await;
        let init = InitProducerId {
            transactional_id: "x".into(),
            timeout_ms: 60_000,
            known: None,
            fresh: Some(PRODUCER.0),
        };
        ask_transaction(&shard, "x", init).await.unwrap();
        data.progress.until(|| data.begin_change_of_place()).await;
        run_transaction(&shard, true).await;
        node.hand_over(TRANSACTIONS).await;
        await_state(&shard, Ok(State::PrepareCommit)).await;
        shard.partitions.storage.release(&data);
        await_state(&shard, Ok(State::CompleteCommit)).await;
        assert_eq!(data.state.borrow().log().log_end_offset(), Offset(2));
        run_transaction(&shard, false).await;
        await_state(&shard, Ok(State::CompleteAbort)).await;

        let (earlier, request) = (
            Term::default(),
            transaction::Request::DescribeTransaction(describe()),
        );
        earlier.end();
        let job = TransactionJob {
            partition: TRANSACTIONS,
            request,
        };
        let answer = shard.ask(node.owner(TRANSACTIONS).id, (earlier, job)).await;
        assert_eq!(*answer.unwrap(), Err(ErrorCode::NotCoordinator));
    });
}

#[test]
fn timers_wait_while_a_handover_holds_requests() {
    // The balancer also hands partitions over if the placement is even.
    on_two_shards_with("even", async |node| {
        let shard = first_owner(node).await;
        shard.spawn(crate::shard::upkeep::run_group_timers(shard.clone()));
        let mut joined = std::pin::pin!(ask(&shard, join()));
        shard.transit.expect_parcel();
        // The first rebalance of a group waits for three seconds.
        assert_eq!(in_time(3_500, &mut joined).await, None);
        let released = shard.mono();
        shard.receive(crate::base::ShardId(1), Vec::new());
        assert!(joined.await.is_ok());
        // Requests that were queued behind the held ones get their turn first.
        assert!(shard.mono().0 - released.0 >= crate::limits::GROUP_CATCH_UP_MS - 1);
    });
}
