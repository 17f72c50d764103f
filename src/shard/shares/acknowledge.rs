//! Acknowledgements, and the end of sessions, on the shard that owns the partition. The changes are made at once. The
//! reply comes when they are durable.

use std::future::Future;
use std::pin::Pin;

use crate::node::calls::shard::Reply;
use crate::node::calls::share::{Acknowledge, Leave};
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::Receiver;
use crate::shard::shares::Shares;
use crate::share_state::StateError;

/// The write that a change waits for, if it needs one.
type Begun = Result<Option<Receiver<Result<(), StateError>>>, StateError>;

pub(crate) fn acknowledge(
    shares: &Shares,
    jobs: &[Acknowledge],
) -> Pin<Box<dyn Future<Output = Reply>>> {
    let begin = |job: &Acknowledge| -> Begun {
        let member = &job.member;
        // Kafka has the same answer if another broker leads the partition.
        let served = shares.get(&member.group, job.partition);
        let served = served.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let (rules, now) = (shares.settings(&member.group).rules, shares.hub.now().mono);
        let has_changes = served
            .with(|state| state.acknowledge(&member.id, &job.acknowledgements, &rules, now))
            .ok_or(ErrorCode::InvalidRecordState)??;
        // A renewed lock ends earlier than before if the group's setting has fallen.
        served.keeper.ring();
        Ok(has_changes.then(|| served.next_write()))
    };
    let begun = jobs.iter().map(begin).collect();
    Box::pin(async move { Reply::ShareAcknowledge(results(begun).await) })
}

/// Releases the records of members, unless they have fetched in a newer session.
pub(crate) fn leave(shares: &Shares, jobs: &[Leave]) -> Pin<Box<dyn Future<Output = Reply>>> {
    let begin = |Leave { member, partition }: &Leave| {
        let served = shares.get(&member.group, *partition);
        let served = served.filter(|served| served.has(member))?;
        served.forget(member);
        let rules = shares.settings(&member.group).rules;
        let has_changes = served.with(|state| state.leave(&member.id, &rules))?;
        has_changes.then(|| served.next_write())
    };
    let begun = jobs.iter().map(|job| Ok(begin(job))).collect();
    Box::pin(async move { Reply::ShareLeave(results(begun).await) })
}

async fn results(begun: Vec<Begun>) -> Vec<Result<(), StateError>> {
    let mut results = Vec::with_capacity(begun.len());
    for begun in begun {
        results.push(match begun {
            Ok(Some(write)) => {
                let closed = || Err(ErrorCode::NotLeaderOrFollower.into());
                write.await.unwrap_or_else(closed)
            }
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        });
    }
    results
}
