//! Calls share coordinators, wherever they are: on this shard, on another one, or on another broker.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{LeaderEpoch, MonoMs, NodeId, TopicPartition};
use crate::io::backoff::Backoff;
use crate::io::executor::yield_to_io;
use crate::io::timer::in_time;
use crate::limits::{SHARE_STATE_CALL_MS_MAX, SHARE_STATE_OPERATIONS_PER_STEP};
use crate::metadata::topic_name::SHARE_GROUP_STATE;
use crate::metadata::{Elsewhere, Route};
use crate::node::calls::shard::ShareStateJob;
use crate::protocol::ErrorCode;
use crate::quota::budget::Payer;
use crate::shard::calls::oneshot::join_all;
use crate::shard::coordinators::route::find_coordinator;
use crate::shard::coordinators::share_peers::ask_peer;
use crate::shard::hub::Hub;
use crate::shard::hub::creation::Creator;
use crate::share_state::{Operation, Outcome, Request, Response, ShareKey, ShareState, StateError};

/// The pause before the first retry. Each further one doubles it.
const RETRIES: Backoff = Backoff::from_ms(10, 500);

/// Reads the state of a share-partition for its leader. Earlier leaders can no longer write.
pub(crate) async fn read(hub: &Rc<Hub>, key: &ShareKey, leader_epoch: LeaderEpoch) -> Outcome {
    let state = operate_on(hub, key, Operation::Read(leader_epoch)).await?;
    // The response of another broker has neither of these.
    Ok(ShareState {
        leader_epoch,
        delivery_complete_count: -1,
        ..state
    })
}

/// Adds a change to the state of a share-partition, and waits until it is durable.
pub(crate) async fn write(
    hub: &Rc<Hub>,
    key: &ShareKey,
    state: ShareState,
) -> Result<(), StateError> {
    let outcome = operate_on(hub, key, Operation::Write(state)).await;
    outcome.map(drop)
}

async fn operate_on(hub: &Rc<Hub>, key: &ShareKey, operation: Operation) -> Outcome {
    let mut outcomes = operate(hub, None, &key.group, &[(key.partition, operation)]).await;
    outcomes.pop().expect("an outcome for each operation")
}

/// Carries out operations of one kind on share-partitions of a group. Retries passing errors for a bounded time, and returns
/// the outcomes in the order of the operations. New share-partitions on this broker count for the payer.
pub(crate) async fn operate(
    hub: &Rc<Hub>,
    payer: Option<&Payer>,
    group: &Arc<str>,
    operations: &[(TopicPartition, Operation)],
) -> Vec<Outcome> {
    let deadline = hub.now().mono.plus_ms(SHARE_STATE_CALL_MS_MAX);
    let mut outcomes = vec![Err(ErrorCode::CoordinatorNotAvailable.into()); operations.len()];
    let mut open: Vec<usize> = (0..operations.len()).collect();
    let mut backoff = RETRIES;
    while !open.is_empty() {
        if hub.image().topic(SHARE_GROUP_STATE).is_none() {
            let creator = Creator::broker(hub, "share-state");
            creator.ensure(hub, SHARE_GROUP_STATE).await;
        }
        for (step, places) in open.chunks(SHARE_STATE_OPERATIONS_PER_STEP).enumerate() {
            if step > 0 {
                yield_to_io().await;
            }
            attempt(
                hub,
                payer,
                group,
                operations,
                places,
                deadline,
                &mut outcomes,
            )
            .await;
        }
        open.retain(|at| is_passing(hub, operations[*at].0, &outcomes[*at]));
        if open.is_empty() || hub.now().mono >= deadline {
            break;
        }
        backoff.pause().await;
    }
    outcomes
}

/// Tries the operations at these places once. An outcome stays as it is if no coordinator answers.
async fn attempt(
    hub: &Rc<Hub>,
    payer: Option<&Payer>,
    group: &Arc<str>,
    operations: &[(TopicPartition, Operation)],
    places: &[usize],
    deadline: MonoMs,
    outcomes: &mut [Outcome],
) {
    let mut of_peers: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    let mut here = Vec::new();
    for &at in places {
        let (partition, operation) = &operations[at];
        let key = key_of(group, *partition);
        match locate(hub, &key) {
            Ok(route) => {
                let request = match payer {
                    Some(payer) => Request::OperateFor(payer.clone(), key, operation.clone()),
                    None => Request::Operate(key, operation.clone()),
                };
                let outcome = ask_at(hub, route, request);
                here.push(async move { (at, outcome.await) });
            }
            Err(Elsewhere::LedBy(node)) => of_peers.entry(node).or_default().push(at),
            Err(Elsewhere::Unknown) => {}
        }
    }
    for (at, outcome) in join_all(here).await {
        outcomes[at] = outcome;
    }
    let calls = of_peers.into_iter().map(|(node, places)| async move {
        let asked: Vec<_> = places.iter().map(|at| &operations[*at]).collect();
        let left_ms = deadline.0.saturating_sub(hub.now().mono.0);
        let answered = in_time(left_ms, ask_peer(hub, node, group, &asked)).await;
        (places, answered.and_then(Result::ok).unwrap_or_default())
    });
    for (places, answered) in join_all(calls).await {
        for at in places {
            if let Some(outcome) = answered.get(&operations[at].0) {
                outcomes[at] = outcome.clone();
            }
        }
    }
}

fn is_passing(hub: &Hub, partition: TopicPartition, outcome: &Outcome) -> bool {
    use ErrorCode as E;
    match outcome.as_ref().map_err(|error| error.code) {
        Err(E::CoordinatorNotAvailable | E::CoordinatorLoadInProgress | E::NotCoordinator) => true,
        // The coordinator may not know a new partition yet.
        Err(E::UnknownTopicOrPartition) => {
            let image = hub.image();
            image
                .partition(partition.topic, partition.partition)
                .is_some()
        }
        Ok(_) | Err(_) => false,
    }
}

/// Carries out the operations of another broker's request. That broker retries, and finds coordinators that have moved.
/// Stops early once the outcomes have more than `bytes_max` of batches.
pub(crate) async fn operate_here(
    hub: &Rc<Hub>,
    group: &Arc<str>,
    operations: &[(TopicPartition, Operation)],
    bytes_max: usize,
) -> Vec<Outcome> {
    let mut outcomes = Vec::with_capacity(operations.len());
    let mut bytes = 0;
    for step in operations.chunks(SHARE_STATE_OPERATIONS_PER_STEP) {
        if !outcomes.is_empty() {
            yield_to_io().await;
        }
        let calls = step.iter().map(|(partition, operation)| async move {
            let key = key_of(group, *partition);
            let route = locate(hub, &key).map_err(|_| ErrorCode::NotCoordinator)?;
            ask_at(hub, route, Request::Operate(key, operation.clone())).await
        });
        let more = join_all(calls).await;
        let sizes = more.iter().flatten().map(|it| size_of_val(&*it.batches));
        bytes += sizes.sum::<usize>();
        if bytes > bytes_max {
            break;
        }
        outcomes.extend(more);
    }
    outcomes
}

fn key_of(group: &Arc<str>, partition: TopicPartition) -> ShareKey {
    let group = Arc::clone(group);
    ShareKey { group, partition }
}

fn locate(hub: &Hub, key: &ShareKey) -> Result<Route, Elsewhere> {
    find_coordinator(&hub.image(), SHARE_GROUP_STATE, &key.to_string())
}

async fn ask_at(hub: &Rc<Hub>, route: Route, request: Request) -> Outcome {
    let job = Box::new(ShareStateJob {
        partition: route.partition,
        request,
    });
    let reply = hub.ask(hub.present_owner(route), job).await;
    match reply.map_or(Err(ErrorCode::NotCoordinator), |reply| *reply)? {
        Response::Operated(outcome) => outcome,
        Response::Renewed(_) => Err(ErrorCode::UnknownServerError.into()),
    }
}
