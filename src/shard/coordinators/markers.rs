//! Begins and ends transactions in partitions of this shard.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use crate::base::ProducerId;
use crate::group::{self, EndOffsets, GroupRequest};
use crate::io::clock;
use crate::io::executor;
use crate::log::BatchInfo;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::node::calls::shard::{JoinTransaction, Reply, TxnMarker};
use crate::partition::Effects;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchView, HEADER_BYTES};
use crate::shard::calls::oneshot::{Receiver, join_all, oneshot};
use crate::shard::coordinators::Coordinators;
use crate::shard::coordinators::host::{Event, Host};
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::append::put;
use crate::shard::storage::acks::AckSink;

/// A marker in the log, which may not be committed yet.
struct Written {
    hosted: Rc<Hosted>,
    /// The producer, and true if its transaction was committed. `None` if the transaction had no records here.
    ended: Option<(ProducerId, bool)>,
    committed: Receiver<Result<(), ErrorCode>>,
    /// The group coordinator whose offsets it ends, and its key there.
    awaited_by: Option<(Rc<Host<group::Coordinator>>, u64)>,
}

/// Prepares the first batches of transactions. Returns a ticket where the coordinator must be asked.
pub(crate) fn join(partitions: &Partitions, asked: &[JoinTransaction]) -> Reply {
    let joined = asked.iter().map(|asked| {
        let hosted = partitions.get(asked.partition);
        let hosted = hosted.ok_or_else(|| partitions.not_hosted(asked.partition))?;
        let mut state = hosted.state.borrow_mut();
        let Some(ticket) = asked.confirmed else {
            return Ok(state.join_transaction(asked.producer));
        };
        state.confirm_transaction(asked.producer, ticket);
        Ok(None)
    });
    Reply::Joins(joined.collect())
}

/// Appends the markers, and waits until they are committed. The offsets of a transaction end even if the client leaves
/// meanwhile, because a repeated marker does not end them.
pub(crate) fn write(
    hub: &Rc<Hub>,
    coordinators: &Rc<Coordinators>,
    markers: &[TxnMarker],
) -> Pin<Box<dyn Future<Output = Reply>>> {
    let written = markers
        .iter()
        .map(|it| append(&hub.partitions, coordinators, it));
    let written: Vec<_> = written.collect();
    let (sender, receiver) = oneshot();
    let (hub_then, coordinators) = (hub.clone(), coordinators.clone());
    hub.spawn(async move {
        // None waits for another partition. Its producer could be in the next transaction by then.
        let ended = written.into_iter().map(|written| {
            let (hub, coordinators) = (hub_then.clone(), coordinators.clone());
            executor::spawn(async move {
                match written {
                    Ok(written) => written.ended(&hub, &coordinators).await,
                    Err(error) => error,
                }
            })
        });
        sender.send(join_all(ended).await);
    });
    Box::pin(async move { Reply::Markers(receiver.await.unwrap_or_default()) })
}

impl Written {
    async fn ended(self, hub: &Rc<Hub>, coordinators: &Coordinators) -> ErrorCode {
        let result = self.committed.await;
        // A full disk or a small ISR can delay the marker, but it stays in the log. A retry would not end the offsets, because
        // the transaction has no more records here.
        let is_of_groups = &*self.hosted.topic.borrow().name == CONSUMER_OFFSETS;
        // A coordinator that has moved has taken the marker along, and ends the offsets on its new shard.
        let is_here = (self.awaited_by)
            .is_none_or(|(host, key)| host.awaited.borrow_mut().remove(&key).is_some());
        if let Some((producer, committed)) = self.ended.filter(|_| is_of_groups && is_here) {
            coordinators.end_offsets(hub, &self.hosted, producer, committed);
        }
        match result {
            Some(Ok(())) => ErrorCode::None,
            Some(Err(error)) => error,
            None => ErrorCode::NotLeaderOrFollower,
        }
    }
}

fn append(
    partitions: &Rc<Partitions>,
    coordinators: &Coordinators,
    asked: &TxnMarker,
) -> Result<Written, ErrorCode> {
    let hosted = partitions.get(asked.partition);
    let hosted = hosted.ok_or_else(|| partitions.not_hosted(asked.partition))?;
    let now = clock::now();
    let batch = asked.marker.batch(now.wall, asked.producer, asked.epoch);
    let bytes = batch.map_err(|_| ErrorCode::UnknownServerError)?;
    let view = BatchView::first(&bytes).map_err(|_| ErrorCode::UnknownServerError)?;
    let mut header = *view.header();
    let admitted = hosted.state.borrow().admit_own();
    admitted.map_err(|error| error.code())?;
    let (sender, committed) = oneshot();
    let token = partitions.storage.acks.open(AckSink::Own(sender));
    let mut effects = Effects::new();
    let ended = hosted.state.borrow_mut().end_transaction(
        now,
        &BatchInfo::from(&header),
        asked.marker,
        asked.needs_new_epoch,
        token,
        &mut effects,
    );
    let appended = ended.map_err(|error| {
        partitions.storage.acks.forget(token);
        error.code()
    })?;
    let ends_records = appended
        .as_ref()
        .is_some_and(|(_, had_records)| *had_records);
    if let Some((plan, _)) = appended {
        header.base_offset = plan.base_offset;
        header.leader_epoch = plan.leader_epoch;
        put(
            partitions,
            &hosted,
            &plan,
            &header,
            &bytes[HEADER_BYTES..],
            None,
            now,
        );
    }
    partitions.storage.apply(&hosted, &mut effects);
    let ended = ends_records.then_some((asked.producer, asked.marker.committed));
    let host = coordinators.groups.borrow().get(&hosted.id).cloned();
    let awaited_by = host.filter(|_| ends_records).map(|host| {
        let end = EndOffsets {
            producer: asked.producer,
            committed: asked.marker.committed,
        };
        let key = host.expect(token, &committed, Event::Request(end.into_request().into()));
        (host, key)
    });
    Ok(Written {
        hosted,
        ended,
        committed,
        awaited_by,
    })
}
