//! Reads the records for a repair from the leader, on a connection of its own.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{LeaderEpoch, Offset};
use crate::io::blocking;
use crate::io::clock;
use crate::io::executor::yield_to_io;
use crate::io::files::remove_file;
use crate::io::fs::WriteFile;
use crate::io::segment_file::SegmentFile;
use crate::io::timer::sleep;
use crate::kraft::follower_fetch_version;
use crate::limits::{FOLLOWER_RETRY_MS, REPAIR_STUCK_MS};
use crate::log::fetched::Wanted;
use crate::log::files::FileKind;
use crate::log::locate::ReadAt;
use crate::log::scrub::Damage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse, FetchTopic};
use crate::protocol::records::{BatchView, Batches, HEADER_BYTES};
use crate::quota::Copies;
use crate::shard::calls::link::{Answer, Link};
use crate::shard::hosted::Hosted;
use crate::shard::hosted::health::Redo;
use crate::shard::partitions::Partitions;
use crate::shard::replicas::fetcher::{follower_request, wanted_from};
use crate::shard::replicas::offsets::{EARLIEST_LOCAL, LATEST, leaders_offsets};
use crate::shard::storage::open_files::segment_path;

/// The leader's log, as a replica reads it for a repair.
pub(super) struct Source<'a> {
    pub partitions: &'a Rc<Partitions>,
    pub hosted: &'a Rc<Hosted>,
    pub link: Link,
    pub epoch: LeaderEpoch,
}

impl Source<'_> {
    /// Replaces the damaged parts where that is possible. If the log must still be copied again, this reads the leader's records
    /// for it, and returns that part.
    pub(super) async fn patch_or_prove(&mut self) -> io::Result<Option<Redo>> {
        let hosted = self.hosted;
        if !hosted.is_outdated() {
            let changes = hosted.changes();
            for damage in hosted.damages.get() {
                self.patch(damage, changes).await?;
            }
        }
        let Some(redo) = hosted.redo() else {
            return Ok(None);
        };
        let from = redo.start(hosted).max(Redo::Whole.start(hosted));
        self.read(from..hosted.end().1, |_| {}).await?;
        Ok(Some(redo))
    }

    /// Writes the leader's batches over a damaged part, if they are the ones that were there. The damage is from the time of
    /// these [changes](Hosted::changes).
    async fn patch(&mut self, damage: Damage, changes: u32) -> io::Result<()> {
        let (hosted, Damage { from, to, .. }) = (self.hosted, damage);
        if !hosted.can_patch(&damage) || from.offset.get() < hosted.log_start() {
            return Ok(());
        }
        let len = (to.position - from.position) as usize;
        let (mut bytes, mut end, mut fits) = (Vec::new(), from.offset, true);
        let take = |batch: &BatchView<'_>| {
            let (header, base) = (batch.header(), batch.header().base_offset);
            if base >= to.offset {
                return; // The part ends with a gap.
            }
            // Batches with the same offset and epoch are equal on all replicas, until they are compacted.
            let epoch = hosted.state.borrow().log().epochs().epoch_for(base);
            fits &= base >= end
                && Some(header.leader_epoch) == epoch
                && bytes.len() + batch.bytes().len() <= len;
            if fits {
                bytes.extend_from_slice(batch.bytes());
                end = header.next_offset();
            }
        };
        self.read(from.offset..to.offset, take).await?;
        let fits = bytes.len() == len && end <= to.offset && hosted.changes() == changes;
        // A move that begins later waits for the job, and a compaction for the end of the reading.
        let is_alone = !hosted.is_moving() && !hosted.is_compacting();
        let Some(job) = hosted.begin_job().filter(|_| fits && is_alone) else {
            return Ok(());
        };
        let path = segment_path(&hosted.directory(), damage.segment, FileKind::Log);
        let is_compacted = hosted.may_have_gaps();
        let write = move || {
            if is_compacted {
                check_remains(&path, &bytes, from.position)?;
            }
            overwrite(&path, &bytes, from.position)
        };
        let written = blocking::run(write).await;
        drop(job);
        if let Err(error) = written {
            // The disk may refuse these sectors. A copy gets others.
            tracing::debug!(%error, "cannot replace damaged records in their file");
            return Ok(());
        }
        tracing::warn!(
            partition = %hosted.name(), from_offset = %from.offset, to_offset = %to.offset,
            "replaced damaged records with the leader's records"
        );
        self.partitions
            .storage
            .check_records(hosted, from.offset, len as u64)
            .await;
        Ok(())
    }

    /// Passes the leader's batches with these offsets to `take`, as far as they are committed. Fails if one is damaged.
    async fn read(
        &mut self,
        offsets: Range<Offset>,
        mut take: impl FnMut(&BatchView<'_>),
    ) -> io::Result<()> {
        // After an unclean election, the leader's log may end earlier. It would answer like a leader with a quota, for ever.
        let (image, id) = (self.partitions.image(), self.hosted.id);
        let ends = leaders_offsets(&image, &mut self.link, &[(id, self.epoch)], LATEST).await?;
        let mut end = ends
            .get(&id)
            .map_or(offsets.end, |end| offsets.end.min(*end));
        let (mut at, mut stuck) = (offsets.start, None);
        while at < end {
            let answer = self.fetch(at).await?;
            let response: FetchResponse<'_> = answer.read()?;
            let mut all = response.responses.iter().flat_map(|it| &it.partitions);
            let data = all.next();
            // The leader vouches for the copies of these records. A replica that is copied again begins after them.
            if data.is_some_and(|it| it.error_code == ErrorCode::OffsetMovedToTieredStorage.code())
            {
                let starts =
                    leaders_offsets(&image, &mut self.link, &[(id, self.epoch)], EARLIEST_LOCAL)
                        .await?;
                if let Some(start) = starts.get(&id).filter(|it| **it > at) {
                    at = *start;
                    continue;
                }
            }
            let Some(data) = data.filter(|data| data.error_code == 0) else {
                let error = data.map_or(response.error_code, |data| data.error_code);
                let error = ErrorCode::from_code(error).unwrap_or(ErrorCode::UnknownServerError);
                return Err(io::Error::other(format!(
                    "it responded with {error} at offset {at}"
                )));
            };
            if data.diverging_epoch.epoch >= 0 {
                break; // The later records of this log are not committed.
            }
            // After its start, a leader may not know yet what is committed.
            let own = self.hosted.state.borrow().high_watermark();
            end = end.min(own.max(Offset(data.high_watermark)));
            let records = data.records.map_or(&[][..], |records| records.inline());
            let (partitions, asked) = (self.partitions, at);
            partitions.count_copied(self.hosted, Copies::FromLeaders, records.len() as u64);
            let wanted = Wanted {
                from: at,
                to: end,
                may_be_within: at.get() <= self.hosted.log_start(),
                leader_epoch: self.epoch,
            };
            let checked = wanted.check(records);
            for batch in Batches::new(checked.unwrap_or_default()).flatten() {
                if at >= end {
                    break;
                }
                take(&batch);
                at = batch.header().next_offset();
            }
            if at > asked {
                stuck = None;
                yield_to_io().await;
                continue;
            }
            // A response without records comes from a quota.
            let now = clock::now().mono;
            if let Err(why) = checked
                && now > stuck.get_or_insert(now).plus_ms(REPAIR_STUCK_MS)
            {
                return Err(io::Error::other(format!(
                    "its records from offset {at} on are damaged: {why}"
                )));
            }
            sleep(Duration::from_millis(FOLLOWER_RETRY_MS)).await;
        }
        Ok(())
    }

    /// Fetches as a follower, without a session.
    async fn fetch(&mut self, offset: Offset) -> io::Result<Answer> {
        let (partitions, hosted) = (self.partitions, self.hosted);
        let me = partitions.config().node_id;
        loop {
            if hosted.is_closed() || hosted.state.borrow().leader_epoch() != self.epoch {
                return Err(io::Error::other(
                    "the leader epoch has changed, or this replica was closed",
                ));
            }
            if !partitions.is_held_up(hosted, Copies::FromLeaders, me) {
                break;
            }
            sleep(Duration::from_millis(FOLLOWER_RETRY_MS)).await;
        }
        let image = partitions.image();
        let version = follower_fetch_version(image.metadata_version());
        let topic = FetchTopic {
            topic_id: hosted.id.topic,
            partitions: vec![wanted_from(&image, hosted, self.epoch, offset)],
            ..FetchTopic::default()
        };
        let request = FetchRequest {
            session_epoch: -1,
            topics: vec![topic],
            ..FetchRequest::default()
        };
        let request = follower_request(&image, version, request);
        self.link.call(version, &request).await
    }
}

/// Fails unless a damaged part of a segment shows that it had these batches. Replicas compact at different times, so the
/// leader's may have the same size and other records.
fn check_remains(path: &Path, batches: &[u8], position: u32) -> io::Result<()> {
    let mut remains = vec![0; batches.len()];
    let read = SegmentFile::open(path)?.read_at(&mut remains, position.into())?;
    remains.truncate(read);
    match are_remains_of(batches, &remains) {
        true => Ok(()),
        false => Err(io::Error::other("the leader may have other records there")),
    }
}

/// True if each batch has its header, and so its checksum, or its records at its place in these bytes.
fn are_remains_of(batches: &[u8], mut remains: &[u8]) -> bool {
    Batches::new(batches).flatten().all(|batch| {
        let own = remains.split_off(..batch.bytes().len());
        let (header, records) = batch.bytes().split_at(HEADER_BYTES);
        own.is_some_and(|own| own.starts_with(header) || own.ends_with(records))
    })
}

/// Replaces bytes of a segment, durably.
fn overwrite(path: &Path, bytes: &[u8], position: u32) -> io::Result<()> {
    let file = WriteFile::open(path)?;
    if file.len_bytes()? == 0 {
        // The segment was lost or deleted, and this is a new file.
        remove_file(path)?;
        return Err(io::ErrorKind::NotFound.into());
    }
    file.write_all_at(bytes, position.into())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;
    use crate::protocol::records::BatchBuilder;

    #[test]
    fn a_batch_is_known_by_its_header_or_by_its_records() {
        let batch = |key: &[u8]| {
            let mut batch = BatchBuilder::new();
            batch.push(TimestampMs(0), Some(key), Some(b"value"), &[]);
            batch.build().unwrap()
        };
        let leaders = [batch(b"a"), batch(b"b")].concat();
        let (second, last) = (leaders.len() / 2, leaders.len() - 1);
        for (damaged, expected) in [
            (&[16][..], true),
            (&[16, last], true),
            (&[second, last], false),
        ] {
            let mut remains = leaders.clone();
            damaged.iter().for_each(|at| remains[*at] ^= 1);
            assert_eq!(are_remains_of(&leaders, &remains), expected, "{damaged:?}");
        }
        let others = [batch(b"a"), batch(b"c")].concat();
        assert!(!are_remains_of(&leaders, &others));
    }
}
