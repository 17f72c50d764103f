//! Clean shutdown of a shard. It answers the requests in flight, flushes all partitions and closes their segment files.
//! The next start then needs no recovery.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, TopicPartition};
use crate::io::timer::in_time;
use crate::io::timer::sleep;
use crate::io::{blocking, clock, executor, files};
use crate::limits::{DRAIN_GRACE_MS, DRAIN_MS_MAX, RETIRE_WAIT_MS_MAX};
use crate::mesh::{Address, Receiver};
use crate::node::calls::Message;
use crate::node::checkpoints::PartitionCheckpoint;
use crate::partition::Effects;
use crate::partition::Partition;
use crate::protocol::ErrorCode;
use crate::shard::Shard;
use crate::shard::calls::oneshot::join_all;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::storage::files::leave_segment;

/// The number of partitions that are closed at the same time.
const CLOSED_AT_ONCE: usize = 64;
/// The interval at which the shutdown checks if all I/O has ended.
const ROUND: Duration = Duration::from_millis(2);

/// Drains the shard. It still answers the requests of other shards.
pub(super) async fn drain(shard: &Rc<Shard>, receiver: &mut Receiver<Message>) {
    // JoinGroup and SyncGroup may wait for minutes, so ask these members to find their coordinator again.
    for host in shard.coordinators.all() {
        host.clone().finish(shard);
        host.unload(shard);
    }
    shard.clients.connections.drain();
    shard.partitions.storage.watchers.end();
    let deadline = shard.now().mono.plus_ms(DRAIN_MS_MAX);
    let work = settle(shard.clone(), deadline);
    let mut work = std::pin::pin!(work);
    let mut batch = Vec::new();
    std::future::poll_fn(|cx| {
        while receiver.poll_recv_batch(cx, &mut batch).is_ready() {
            batch
                .drain(..)
                .for_each(|message| shard.take_message(message));
            shard.partitions.storage.pump();
        }
        work.as_mut().poll(cx)
    })
    .await;
    shard.mesh.send(Address::Control, Message::Drained).await;
    // Send the message before the executor ends. Other shards may have ended, and accept no more messages.
    while shard.mesh.parked() > 0 && shard.now().mono < deadline {
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        // Receiving also sends parked messages. Messages that arrive now are too late.
        let _ = receiver.poll_recv_batch(&mut cx, &mut batch);
        batch.clear();
        sleep(ROUND).await;
    }
    executor::yield_to_io().await;
}

/// Closes all partitions. If a partition cannot be closed, the next start recovers all partitions of its data
/// directory.
async fn settle(shard: Rc<Shard>, deadline: MonoMs) {
    // Produce requests take milliseconds. Requests that still wait after this time are long polls, and ending them
    // loses nothing.
    let grace = shard.now().mono.plus_ms(DRAIN_GRACE_MS);
    while !shard.clients.connections.is_empty() && shard.now().mono < grace {
        sleep(ROUND).await;
    }
    shard.clients.connections.close_all();
    let partitions = &shard.partitions;
    let left_ms = deadline.0.saturating_sub(shard.now().mono.0);
    in_time(left_ms, shard.maintenance.end()).await;
    let all = partitions.all();
    all.iter()
        .for_each(|hosted| partitions.storage.change(hosted, Partition::flush));
    let mut checkpoints = Vec::with_capacity(all.len());
    let mut unfounded = Vec::new();
    // Thousands of files may be open, so close several at the same time, with one sync for all.
    for step in all.chunks(CLOSED_AT_ONCE) {
        let closed = join_all(
            step.iter()
                .map(|hosted| settle_one(partitions, hosted, deadline)),
        )
        .await;
        for (hosted, closed) in step.iter().zip(closed) {
            match closed {
                Some(checkpoint) => checkpoints.push(checkpoint),
                // It was removed meanwhile. The mark of a clean shutdown requires that its directory and its journal entries are gone.
                None if partitions.get(hosted.id).is_none() => {}
                // Only the journal has its records, and keeps them for the next start.
                None if hosted.state.borrow().writes().is_ahead_of_files() => {
                    hosted.log_dir().leave_open();
                    unfounded.push(hosted);
                }
                // Nothing of it is on the disk.
                None if !hosted.has_directory.get() => {}
                None => hosted.log_dir().leave_open(),
            }
        }
    }
    for hosted in unfounded {
        partitions.storage.change(hosted, Partition::poison);
    }
    let renamed = deadline.min(shard.now().mono.plus_ms(RETIRE_WAIT_MS_MAX));
    while !partitions.storage.leaving.is_empty() && shard.now().mono < renamed {
        sleep(ROUND).await;
    }
    let left_ms = deadline.0.saturating_sub(shard.now().mono.0);
    in_time(left_ms, partitions.storage.close_journals()).await;
    for log_dir in partitions.log_dirs.iter() {
        let path = log_dir.path.clone();
        if let Err(error) = blocking::run(move || files::sync_file_system(&path)).await {
            // The files may not be on disk yet, so the next start must recover all of them.
            tracing::error!(
                directory = %log_dir.path.display(), %error,
                "cannot sync the data directory: the next start recovers all partitions in it"
            );
            log_dir.leave_open();
            checkpoints.retain(|it| it.log_dir != log_dir.id);
        }
    }
    // A partition may be deleted after it was closed. The next start would apply its offsets to a new topic with the same name.
    checkpoints.retain(|it| {
        let (topic, partition) = (it.topic_id, it.partition);
        partitions
            .get(TopicPartition { topic, partition })
            .is_some()
    });
    partitions.log_dirs.report(shard.id, &checkpoints);
}

async fn settle_one(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    deadline: MonoMs,
) -> Option<PartitionCheckpoint> {
    let can_settle = || {
        let state = hosted.state.borrow();
        !state.is_settled() && !state.writes().waits_for_space()
    };
    while can_settle() && clock::now().mono < deadline {
        // Other shards may have appended since.
        partitions.storage.change(hosted, Partition::flush);
        sleep(ROUND).await;
    }
    // After the deadline, leave the rest to recovery.
    match clock::now().mono < deadline {
        true => close(partitions, hosted).await,
        false => None,
    }
}

/// Closes a partition and its files. If its I/O has not ended, it is left to recovery.
async fn close(partitions: &Rc<Partitions>, hosted: &Rc<Hosted>) -> Option<PartitionCheckpoint> {
    let mut effects = Effects::new();
    let is_complete = hosted.is_as_closed();
    let (sealed, checkpoint) = {
        let mut state = hosted.state.borrow_mut();
        let is_unreplayed = partitions.storage.is_unreplayed(hosted.id);
        if !state.is_settled() || state.unavailable().is_some() || is_unreplayed {
            return None;
        }
        // Another shard may still send a produce request. Its batch would be acknowledged, and then cut off with the
        // file.
        state.close(ErrorCode::NotLeaderOrFollower, &mut effects);
        let sealed = (!is_complete).then(|| state.sealed_view());
        (sealed, hosted.checkpoint(&state))
    };
    partitions.storage.apply(hosted, &mut effects);
    let _job = hosted.begin_job();
    let finished: io::Result<()> = async {
        let Some(sealed) = sealed.filter(|_| hosted.has_directory.get()) else {
            return Ok(());
        };
        hosted.await_index_append().await;
        // An empty segment may have reserved space. Kafka does not start with such a file.
        let file = partitions
            .storage
            .file(hosted, sealed.segment.base_offset)
            .await?;
        let directory = hosted.directory().to_owned();
        let epochs = hosted.unwritten_epochs();
        blocking::run(move || leave_segment(&file, &directory, &sealed, epochs)).await
    }
    .await;
    if let Err(error) = finished {
        tracing::error!(
            partition = %hosted.name(), %error,
            "cannot close the partition's files: the next start recovers the partition"
        );
        return None;
    }
    Some(checkpoint)
}
