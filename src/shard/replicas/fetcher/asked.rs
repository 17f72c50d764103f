//! One partition of a follower's request, and what it does with the leader's answer.

use std::io;
use std::rc::Rc;

use crate::base::{LeaderEpoch, Offset, TopicPartition};
use crate::io::timer::in_time;
use crate::limits::FOLLOWER_RESTART_MS_MAX;
use crate::log::EpochEnd;
use crate::partition::Effects;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::PartitionData;
use crate::quota::Copies;
use crate::shard::calls::link::Link;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::replicas::copy::{FetchedRecords, Safe};
use crate::shard::replicas::offsets::{EARLIEST, LATEST, leaders_offset};

/// A partition in a request.
pub(super) struct Asked {
    pub id: TopicPartition,
    pub hosted: Rc<Hosted>,
    pub epoch: LeaderEpoch,
    pub offset: Offset,
}

impl Asked {
    /// False if the partition has another role or another end by now.
    pub(super) fn is_current(&self) -> bool {
        let end = self.hosted.state.borrow().log().log_end_offset();
        end == self.offset && self.is_followed()
    }

    fn is_followed(&self) -> bool {
        let state = self.hosted.state.borrow();
        state.may_fetch() && state.leader_epoch() == self.epoch
    }

    /// DeleteRecords may have moved the start of the leader's log into a batch. A new replica begins at that offset, but it
    /// stores only whole batches. So its empty log moves back to the start of the batch.
    async fn begin_with_batch(&self, partitions: &Rc<Partitions>, fetched: &FetchedRecords<'_>) {
        let Some(first) = fetched.first() else {
            return;
        };
        let (begin, end) = (first.header().base_offset, first.header().next_offset());
        let is_empty = self.hosted.log_start() == self.offset.get();
        if is_empty && (begin < self.offset && self.offset < end) {
            self.hosted.continue_at(partitions, begin);
            let has_moved = || !self.hosted.state.borrow().is_truncating();
            in_time(
                FOLLOWER_RESTART_MS_MAX,
                self.hosted.progress.until(has_moved),
            )
            .await;
        }
    }

    /// Takes the leader's answer. The receiver hears when new records are safe. Refused records come with the reason.
    pub(super) async fn take_in(
        &self,
        partitions: &Rc<Partitions>,
        data: &PartitionData<'_>,
    ) -> Result<Option<Safe>, (ErrorCode, Option<String>)> {
        match ErrorCode::from_code(data.error_code) {
            Some(ErrorCode::None) => {}
            error => return Err((error.unwrap_or(ErrorCode::UnknownServerError), None)),
        }
        if data.diverging_epoch.epoch >= 0 {
            let end = EpochEnd {
                epoch: LeaderEpoch(data.diverging_epoch.epoch),
                end_offset: Offset(data.diverging_epoch.end_offset),
            };
            self.hosted
                .cut_to_leader(partitions, end, Offset(data.log_start_offset));
            return Ok(None);
        }
        let records = data.records.map_or(&[][..], |records| records.inline());
        partitions.count_copied(&self.hosted, Copies::FromLeaders, records.len() as u64);
        let (committed, start) = (Offset(data.high_watermark), Offset(data.log_start_offset));
        let fetched = self.hosted.check_fetched(records, committed, start);
        let fetched = fetched.map_err(|why| (ErrorCode::CorruptMessage, Some(why.to_string())))?;
        self.begin_with_batch(partitions, &fetched).await;
        if !self.is_followed() {
            return Ok(None);
        }
        if self.hosted.cut_unconfirmed(partitions, &fetched) {
            return Ok(None);
        }
        let copied = self.hosted.copy_from_leader(partitions, &fetched);
        copied.map(Some).map_err(|error| (error.code(), None))
    }

    /// The leader does not have the offset after this log. Continues at the closest one that it has. False if there is
    /// no other one, for instance because the leader does not know the epoch of the last batch.
    pub(super) async fn find_place(
        &self,
        partitions: &Rc<Partitions>,
        link: &mut Link,
    ) -> io::Result<bool> {
        let (image, asked) = (partitions.image(), (self.id, self.epoch));
        let first = leaders_offset(&image, link, asked, EARLIEST).await?;
        let end = leaders_offset(&image, link, asked, LATEST).await?;
        if let (Some(first), Some(end)) = (first, end)
            && self.is_current()
        {
            let place = self.offset.clamp(first.min(end), end);
            if place == self.offset {
                return Ok(false);
            }
            self.hosted.continue_at(partitions, place);
        }
        Ok(true)
    }

    /// Takes over the start of the leader's log without a fetch. The next retention pass deletes the segments below it.
    pub(super) fn delete_below(
        &self,
        partitions: &Rc<Partitions>,
        start: Offset,
        committed: Option<Offset>,
    ) {
        let (mut state, mut effects) = (self.hosted.state.borrow_mut(), Effects::new());
        if state.leads() || state.leader_epoch() != self.epoch || state.is_truncating() {
            return;
        }
        state.take_over_start(start, &mut effects);
        let begins_anew = state.drop_deleted(start, committed, &mut effects);
        drop(state);
        partitions.storage.apply(&self.hosted, &mut effects);
        if begins_anew {
            tracing::info!(
                partition = %self.hosted.name(), offset = start.get(),
                "the leader has deleted all committed records of this replica: freeing their space"
            );
        }
    }
}
