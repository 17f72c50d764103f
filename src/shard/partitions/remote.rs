//! The part of remote storage in requests to a partition.

use std::rc::Rc;

use crate::base::{Offset, TimestampMs};
use crate::limits::REMOTE_SEGMENT_BYTES;
use crate::log::locate::RecordAt;
use crate::protocol::ErrorCode;
use crate::quota::limit::Limit;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::remote::Remote;
use crate::shard::remote::read::Read;
use crate::tier::segment::Lineage;

impl Partitions {
    /// Remote storage, if only that has the offset.
    pub(super) fn remote_at(&self, hosted: &Hosted, offset: Offset) -> Option<&Rc<Remote>> {
        self.remote
            .get()
            .filter(|_| hosted.state.borrow().log().is_remote(offset))
    }

    pub(super) fn ask_for_round(&self, hosted: &Hosted) {
        self.remote
            .get()
            .into_iter()
            .for_each(|it| it.ask_for_round(hosted.id));
    }

    /// The number of remote segments in the cluster, and this broker's limit for it. `None` without tiered storage.
    pub(crate) fn remote_segment_budget(&self) -> Option<(usize, usize)> {
        let count = self.remote.get()?.catalog().segment_count();
        let default = self.memory.table_max(count * REMOTE_SEGMENT_BYTES) / REMOTE_SEGMENT_BYTES;
        Some((
            count,
            self.config().limit_or(Limit::RemoteSegments, default),
        ))
    }

    /// Takes the settings of a new image.
    pub(crate) fn tell_remote(&self) {
        if let Some(remote) = self.remote.get() {
            remote.set_limits(self.config().remote_limits());
        }
    }

    /// Waits until a read at this offset has a result, at most for `remote.fetch.max.wait.ms`.
    pub(crate) async fn await_remote(&self, hosted: &Rc<Hosted>, offset: Offset) {
        let Some(remote) = self.remote_at(hosted, offset) else {
            return;
        };
        let read = Read {
            offsets: offset..Offset(i64::MAX),
            max_bytes: 0,
            min_one_batch: false,
            needs_aborts: false,
            has_room: true,
        };
        let wait_ms = remote.limits.get().fetch_wait_ms;
        // The read that follows finds the same error.
        let _ = remote
            .patiently(hosted, wait_ms, || remote.read(hosted, &read))
            .await;
    }

    /// The first record with this time or a later one, if only remote storage has it.
    pub(super) async fn search_remote(
        &self,
        hosted: &Rc<Hosted>,
        time: TimestampMs,
    ) -> Result<Option<RecordAt>, ErrorCode> {
        match self.remote_at(hosted, Offset(hosted.log_start())) {
            Some(remote) => Box::pin(remote.search(hosted, time)).await,
            None => Ok(None),
        }
    }

    /// The largest timestamp of the log, if only remote storage has the first record with it.
    pub(super) async fn latest_time_if_remote(
        &self,
        hosted: &Rc<Hosted>,
    ) -> Result<Option<TimestampMs>, ErrorCode> {
        let Some(remote) = self.remote_at(hosted, Offset(hosted.log_start())) else {
            return Ok(None);
        };
        let wait_ms = remote.limits.get().search_wait_ms;
        let latest = || remote.latest_time_before(hosted, Offset(i64::MAX));
        let latest = remote.patiently(hosted, wait_ms, latest).await?;
        let local = hosted.state.borrow().lookup_max_timestamp();
        Ok(latest.filter(|it| *it >= local.map_or(TimestampMs(0), |it| it.timestamp)))
    }

    /// The end of the records in remote storage, if that has any.
    pub(super) async fn tiered_end(
        &self,
        hosted: &Rc<Hosted>,
    ) -> Result<Option<Offset>, ErrorCode> {
        let Some(remote) = self
            .remote
            .get()
            .filter(|_| hosted.state.borrow().log().tier().is_some())
        else {
            return Ok(None);
        };
        let wait_ms = remote.limits.get().search_wait_ms;
        remote
            .patiently(hosted, wait_ms, || remote.check_known(hosted))
            .await?;
        let (state, catalog) = (hosted.state.borrow(), remote.catalog());
        let (log, copies) = (Lineage::of(state.log()), catalog.of(hosted.id));
        let end = copies.covered_end(log, state.log().copied_end(), log.end);
        Ok((end > log.start).then_some(end))
    }
}
