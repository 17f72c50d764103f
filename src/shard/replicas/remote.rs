//! Lets a follower begin after the records that its leader has only in remote storage.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{LeaderEpoch, NodeId, Offset};
use crate::io::clock;
use crate::io::timer::sleep;
use crate::limits::REMOTE_DENIED_MS;
use crate::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopic,
};
use crate::shard::calls::link::Link;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::remote::Remote;
use crate::shard::replicas::offsets::{EARLIEST, EARLIEST_LOCAL, leaders_offset};
use crate::tier::segment::RemoteSegment;

const EPOCH_END_VERSION: i16 = 4;

struct Joining {
    partitions: Rc<Partitions>,
    remote: Rc<Remote>,
    hosted: Rc<Hosted>,
    epoch: LeaderEpoch,
}

/// The leader has answered OFFSET_MOVED_TO_TIERED_STORAGE. The store is slow, so other partitions do not wait for this.
pub(super) fn join(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    leader: NodeId,
    epoch: LeaderEpoch,
) {
    let Some(remote) = partitions.remote.get() else {
        return;
    };
    if hosted.remote.is_joining.replace(true) {
        return;
    }
    let joining = Joining {
        partitions: partitions.clone(),
        remote: remote.clone(),
        hosted: hosted.clone(),
        epoch,
    };
    spawn(async move {
        let (remote, hosted) = (&joining.remote, &joining.hosted);
        let turn = remote.joins.acquire().await;
        let joined = joining.run(leader).await;
        drop(turn);
        if let Err(error) = &joined
            && remote
                .warnings
                .borrow_mut()
                .admit(clock::now().mono)
                .is_some()
        {
            tracing::warn!(
                target: "ringlog::remote", partition = %hosted.name(), %error,
                "cannot start replicating after the records in remote storage: trying again"
            );
        }
        if joined.is_err_and(|it| it.kind() == io::ErrorKind::PermissionDenied) {
            sleep(Duration::from_millis(REMOTE_DENIED_MS)).await;
        }
        hosted.remote.is_joining.set(false);
    });
}

impl Joining {
    async fn run(&self, leader: NodeId) -> io::Result<()> {
        let (image, id) = (self.partitions.image(), self.hosted.id);
        let mut link = Link::to_broker(&image, leader, "remote").await?;
        let asked = (id, self.epoch);
        let start = leaders_offset(&image, &mut link, asked, EARLIEST).await?;
        let local_start = leaders_offset(&image, &mut link, asked, EARLIEST_LOCAL).await?;
        let (Some(start), Some(local_start)) = (start, local_start) else {
            return Ok(());
        };
        if !self.is_before(local_start) || start >= local_start {
            return Ok(());
        }
        let Some(segment) = self.segment_before(&mut link, local_start).await? else {
            self.remote.ask_for_round(id);
            return Ok(());
        };
        let load = |reply| (self.remote.node.store).inheritance(segment.clone(), start, reply);
        let inheritance = self
            .remote
            .errands
            .run(load)
            .await
            .map_err(io::Error::other)?;
        if self.is_before(local_start) {
            tracing::info!(
                target: "ringlog::remote", partition = %self.hosted.name(), offset = %segment.end,
                "the records before this offset are in remote storage: copying from here"
            );
            self.partitions
                .storage
                .change(&self.hosted, |state, effects| {
                    state.begin_after_remote(segment.end, inheritance, effects);
                });
        }
        Ok(())
    }

    /// True if it still follows in this epoch, and its log ends before the offset.
    fn is_before(&self, offset: Offset) -> bool {
        let state = self.hosted.state.borrow();
        let log = state.log();
        state.may_copy()
            && state.leader_epoch() == self.epoch
            && log.tier().is_some()
            && log.log_end_offset() < offset
    }

    /// The remote segment with the record before an offset, if the catalog has one that the leader's log has, too.
    async fn segment_before(
        &self,
        link: &mut Link,
        offset: Offset,
    ) -> io::Result<Option<Arc<RemoteSegment>>> {
        let mut candidates = Vec::from_iter(
            (self.remote.catalog().of(self.hosted.id))
                .containing(offset.plus(-1))
                .cloned(),
        );
        candidates.sort_unstable_by_key(|it| std::cmp::Reverse(it.begun));
        for segment in candidates {
            if let Some(epoch) = segment.last_epoch()
                && self.end_of(link, epoch).await? >= Some(segment.end)
            {
                return Ok(Some(segment));
            }
        }
        Ok(None)
    }

    /// The end of an epoch in the leader's log, if it has that one.
    async fn end_of(&self, link: &mut Link, epoch: LeaderEpoch) -> io::Result<Option<Offset>> {
        let name = self.hosted.topic.borrow().name.clone();
        let request = OffsetForLeaderEpochRequest {
            replica_id: self.partitions.config().node_id.get(),
            topics: vec![OffsetForLeaderTopic {
                topic: &name,
                partitions: vec![OffsetForLeaderPartition {
                    partition: self.hosted.id.partition.get(),
                    current_leader_epoch: self.epoch.get(),
                    leader_epoch: epoch.get(),
                }],
            }],
        };
        let answer = link.call(EPOCH_END_VERSION, &request).await?;
        let response: OffsetForLeaderEpochResponse<'_> = answer.read()?;
        let mut ends = response.topics.iter().flat_map(|it| &it.partitions);
        let end = ends.find(|it| it.error_code == 0 && it.leader_epoch == epoch.get());
        Ok(end.map(|it| Offset(it.end_offset)))
    }
}
