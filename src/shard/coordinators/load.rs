//! Loads a coordinator from its partition.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{Offset, ProducerId};
use crate::coordinator::latest::Latest;
use crate::coordinator::{Machine, TopicIds};
use crate::io::backoff::Backoff;
use crate::io::executor::yield_to_io;
use crate::limits::COORDINATOR_BATCH_BYTES_MAX;
use crate::log::BatchInfo;
use crate::log::transactions::{Fate, end_of_transaction};
use crate::protocol::records::{BatchHeader, BatchView, Batches};
use crate::shard::coordinators::host::{Host, Stage};
use crate::shard::hosted::aborts::LoadedAborts;
use crate::shard::hub::Hub;
use crate::shard::partitions::watch::Watch;

/// The bytes of the log that one step replays. The core does other work between two steps.
const STEP_BYTES: usize = 1024 * 1024;
/// A step ends early once its batches have this size decompressed. The records of large groups shrink a hundredfold.
const STEP_INFLATED_BYTES: usize = 8 * STEP_BYTES;
/// The keys of which one step replays the latest record. This takes about a millisecond.
const STEP_KEYS: usize = 1_000;
/// The pauses after a step that has failed.
const RETRIES: Backoff = Backoff::from_ms(500, PAUSE_MS_MAX.unsigned_abs());
const PAUSE_MS_MAX: i64 = 30_000;

/// The state of a load.
struct Progress {
    /// The first offset that is not read yet.
    next: Offset,
    /// Records that the machine does not have yet. `None` once a transaction is open: its records and the later ones go to the
    /// machine one by one.
    latest: Option<Latest>,
    /// The machine must get the latest records before the load continues.
    is_full: bool,
}

impl Progress {
    fn new(next: Offset) -> Progress {
        Progress {
            next,
            latest: Some(Latest::default()),
            is_full: false,
        }
    }

    fn has_records(&self) -> bool {
        self.latest.as_ref().is_some_and(|it| !it.is_empty())
    }
}

impl<M: Machine> Host<M> {
    /// Rebuilds the coordinator from its partition, then lets requests in. Ends early if the coordinator is unloaded.
    pub async fn load(self: Rc<Self>, hub: Rc<Hub>) {
        let start = self.partition.state.borrow().log().log_start_offset();
        let mut progress = Progress::new(start);
        progress.latest.take_if(|_| !M::IS_COMPACTED);
        let mut backoff = RETRIES;
        loop {
            let step = self.load_step(&hub, &mut progress).await;
            if self.stage.get() == Stage::Closed {
                return;
            }
            match step {
                Ok(true) => return self.open(&hub),
                Ok(false) => yield_to_io().await,
                Err(error) => {
                    self.note_unreadable(&hub, progress.next, &error, backoff.next_pause());
                    hub.partitions.storage.suspect(
                        &self.partition,
                        progress.next,
                        STEP_BYTES as u64,
                    );
                    backoff.pause().await;
                }
            }
        }
    }

    /// Reads or replays some records. Returns true once all records are replayed that were in the log at the election. Some of
    /// them may be acknowledged although they are above the high watermark.
    async fn load_step(&self, hub: &Rc<Hub>, progress: &mut Progress) -> io::Result<bool> {
        let (led_from, high_watermark) = {
            let state = self.partition.state.borrow();
            (state.led_from(), state.high_watermark())
        };
        let Some(end) = led_from else {
            // The replica becomes the leader only after its log is truncated.
            let is_over =
                || self.partition.state.borrow().leads() || self.stage.get() == Stage::Closed;
            self.partition.progress.until(is_over).await;
            return Ok(false);
        };
        if progress.is_full {
            self.replay_latest(hub, progress);
            return Ok(progress.next >= end && !progress.is_full);
        }
        let read = self
            .partition
            .read_bytes(&hub.partitions, progress.next, STEP_BYTES);
        let bytes = read.await?;
        let changes = self.partition.changes();
        let headers = Batches::new(&bytes).map_while(|batch| Some(*batch.ok()?.header()));
        let aborts = hub.partitions.load_aborts(&self.partition, headers).await?;
        // A compaction may have removed aborted transactions of these batches from the log's list.
        if self.partition.changes() != changes {
            return Ok(false);
        }
        if self.stage.get() == Stage::Closed {
            return Ok(false);
        }
        if !bytes.is_empty() {
            self.replay_bytes(hub, progress, &bytes, &aborts)?;
        } else if high_watermark < end {
            let seen = (self.partition.id, high_watermark);
            let watch = Watch::register(&hub.partitions, std::iter::once(seen));
            watch.fired(hub.now().mono.plus_ms(PAUSE_MS_MAX)).await;
            return Ok(false);
        } else {
            progress.next = progress.next.max(end);
        }
        progress.is_full |= progress.next >= end && progress.has_records();
        Ok(progress.next >= end && !progress.is_full)
    }

    fn replay_bytes(
        &self,
        hub: &Hub,
        progress: &mut Progress,
        bytes: &[u8],
        aborts: &LoadedAborts,
    ) -> io::Result<()> {
        let image = hub.image();
        let topic_ids = |name: &str| image.topic(name).map(|topic| topic.id);
        let machine = &mut *self.machine();
        let fate = |batch: &BatchHeader| self.fate(batch, aborts);
        replay(
            machine,
            bytes,
            progress,
            &topic_ids,
            fate,
            |offset, error| {
                self.note_skipped(offset, &error);
            },
        )
    }

    /// Passes some of the latest records to the machine.
    fn replay_latest(&self, hub: &Hub, progress: &mut Progress) {
        let image = hub.image();
        let topic_ids = |name: &str| image.topic(name).map(|topic| topic.id);
        let machine = &mut *self.machine();
        progress.is_full = progress.latest.as_mut().is_some_and(|latest| {
            latest.take(STEP_KEYS, |offset, key, value| {
                if let Err(error) = machine.replay(key, value, &topic_ids) {
                    self.note_skipped(offset, &error);
                }
            })
        });
    }

    fn note_skipped(&self, offset: Offset, error: &M::ReplayError) {
        tracing::warn!(
            partition = %self.partition.name(), %offset, %error,
            "skipped a record that this coordinator does not understand"
        );
    }

    /// The outcome of a batch's transaction. If the transaction has ended since the load read its first records, the
    /// others stay with them until [`end_while_loading`](Self::end_while_loading), so that the last offsets win.
    fn fate(&self, batch: &BatchHeader, aborts: &LoadedAborts) -> Fate {
        let mut open = self.open_while_loading.borrow_mut();
        let fate = self.partition.fate(batch, aborts);
        if fate == Fate::Open {
            open.insert(batch.producer_id);
        }
        match batch.attributes.is_transactional() && open.contains(&batch.producer_id) {
            true => Fate::Open,
            false => fate,
        }
    }

    /// A transaction has ended during the load, which may not read the marker any more.
    pub(super) fn end_while_loading(&self, producer: ProducerId, committed: bool) {
        self.open_while_loading.borrow_mut().remove(&producer);
        self.machine().replay_end(producer, committed);
    }

    /// Logs that the partition cannot be read. The coordinator refuses requests until then, because it lacks
    /// acknowledged records.
    fn note_unreadable(&self, hub: &Hub, at: Offset, error: &io::Error, pause: Duration) {
        if self.stage.replace(Stage::Unreadable) == Stage::Loading {
            hub.metrics.unreadable_coordinators.increment();
        }
        tracing::error!(
            partition = %self.partition.name(), offset = %at, %error, next_attempt_in = ?pause,
            "cannot load a coordinator: {} of this partition are unavailable until a retry succeeds", M::SERVES
        );
    }

    fn open(self: &Rc<Self>, hub: &Rc<Hub>) {
        if self.stage.replace(Stage::Open) == Stage::Unreadable {
            hub.metrics.unreadable_coordinators.decrement();
            tracing::info!(
                partition = %self.partition.name(),
                "loaded a coordinator: {} of this partition are available again", M::SERVES
            );
        }
        self.open_while_loading.take();
        let now = hub.now();
        self.run(hub, |machine, out| machine.on_loaded(now, out));
    }
}

/// Replays batches from the beginning of `bytes`, and moves `next` to the end of them. Stops early if the latest records must
/// be replayed first, or if the step has done enough. A damaged batch is an error only if it is the first one.
fn replay<M: Machine>(
    machine: &mut M,
    bytes: &[u8],
    progress: &mut Progress,
    topic_ids: TopicIds<'_>,
    fate: impl Fn(&BatchHeader) -> Fate,
    mut skipped: impl FnMut(Offset, M::ReplayError),
) -> io::Result<()> {
    let (from, mut inflated_bytes) = (progress.next, 0);
    for batch in Batches::new(bytes) {
        let replayed = batch.map_err(io::Error::other).and_then(|batch| {
            let fate = fate(batch.header());
            // The marker of an aborted transaction is as aborted as its records.
            if fate != Fate::Aborted || batch.header().attributes.is_control() {
                inflated_bytes +=
                    replay_batch(machine, &batch, fate, progress, topic_ids, &mut skipped)?;
            }
            if !progress.is_full {
                progress.next = batch.header().next_offset();
            }
            Ok(())
        });
        match replayed {
            Ok(()) if progress.is_full || inflated_bytes >= STEP_INFLATED_BYTES => return Ok(()),
            Ok(()) => {}
            Err(_) if progress.next > from => return Ok(()),
            Err(damage) => return Err(damage),
        }
    }
    match progress.next > from {
        true => Ok(()),
        false => Err(io::Error::other("the read returned no complete batch")),
    }
}

/// Returns the bytes that it has decompressed.
fn replay_batch<M: Machine>(
    machine: &mut M,
    batch: &BatchView<'_>,
    fate: Fate,
    progress: &mut Progress,
    topic_ids: TopicIds<'_>,
    skipped: &mut impl FnMut(Offset, M::ReplayError),
) -> io::Result<usize> {
    batch.verify_checksum().map_err(io::Error::other)?;
    let producer = batch.header().producer_id;
    if batch.header().attributes.is_control() {
        if let Some(marker) = end_of_transaction(&BatchInfo::from(batch.header()), batch.bytes()) {
            machine.replay_end(producer, marker.committed);
        }
        return Ok(0);
    }
    if fate == Fate::Open {
        progress.is_full = progress.has_records();
        if progress.is_full {
            return Ok(0);
        }
        progress.latest = None;
    }
    let inflated = batch
        .inflate(COORDINATOR_BATCH_BYTES_MAX)
        .map_err(io::Error::other)?;
    let from = progress.next;
    for record in batch.records(&inflated) {
        let record = record.map_err(io::Error::other)?;
        let offset = batch.offset_of(&record);
        let Some(key) = record.key.filter(|_| offset >= from) else {
            continue;
        };
        let replayed = match (fate, &mut progress.latest) {
            (Fate::Open, _) => machine.replay_open(producer, key, record.value, topic_ids),
            (_, None) => machine.replay(key, record.value, topic_ids),
            (_, Some(latest)) => {
                if !latest.push(offset, key, record.value) {
                    (progress.next, progress.is_full) = (offset, true);
                    return Ok(inflated.len());
                }
                Ok(())
            }
        };
        if let Err(error) = replayed {
            skipped(offset, error);
        }
    }
    Ok(inflated.len())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::base::{LeaderEpoch, MonoMs, Now, PartitionIndex, TimestampMs, TopicId};
    use crate::coordinator::{Effect, Effects, ReplyToken};
    use crate::group::records::{CommittedOffset, offset_record};
    use crate::group::{Coordinator, GroupConfig, ListGroups, Memory, Request, Response};
    use crate::protocol::records::{BatchBuilder, Codec};

    /// A batch with the first commit of a group.
    fn batch(offset: i64, group: &str) -> Vec<u8> {
        let value = CommittedOffset {
            offset: Offset(5),
            leader_epoch: LeaderEpoch(0),
            metadata: Arc::from(""),
            commit_timestamp: TimestampMs(0),
            expire_timestamp: None,
            topic_id: TopicId::ZERO,
        };
        let record = offset_record(group, "t", PartitionIndex(0), &value);
        let mut batch = BatchBuilder::new();
        batch.push(
            TimestampMs(0),
            Some(&record.key),
            record.value.as_deref(),
            &[],
        );
        let mut bytes = batch.build().expect("a small batch").to_vec();
        bytes[..8].copy_from_slice(&offset.to_be_bytes());
        bytes
    }

    fn groups(coordinator: &mut Coordinator) -> Vec<String> {
        let now = Now {
            wall: TimestampMs(0),
            mono: MonoMs(0),
        };
        let mut out = Effects::new();
        let all = Request::ListGroups(ListGroups::new(&[], &[]));
        coordinator.on_request(now, all, ReplyToken(0), &mut out);
        let Some(Effect::Reply {
            response: Ok(Response::ListGroups(listed)),
            ..
        }) = out.pop()
        else {
            panic!("no list")
        };
        listed
            .iter()
            .map(|group| group.group_id.to_string())
            .collect()
    }

    #[test]
    fn a_replay_stops_before_a_damaged_batch_until_it_is_mended() {
        let mut coordinator = Coordinator::new(GroupConfig::default(), Memory::default());
        let mut log = [batch(0, "a"), batch(1, "b"), batch(2, "c")].concat();
        let second = batch(0, "a").len();
        let mut progress = Progress::new(Offset(0));
        progress.latest = None;
        let mut check = |log: &[u8], is_whole: bool, end: i64, expected: &[&str]| {
            let replayed = replay(
                &mut coordinator,
                log,
                &mut progress,
                &|_| None,
                |_| Fate::Committed,
                |_, error| panic!("{error}"),
            );
            assert_eq!((replayed.is_ok(), progress.next), (is_whole, Offset(end)));
            assert_eq!(groups(&mut coordinator), expected);
        };
        let last = second * 2 - 1;
        log[last] ^= 1;
        check(&log, true, 1, &["a"]);
        check(&log[second..], false, 1, &["a"]);
        log[last] ^= 1;
        // The last batch is incomplete, as at the end of a read.
        check(&log[second..log.len() - 1], true, 2, &["a", "b"]);
        check(&log[2 * second..], true, 3, &["a", "b", "c"]);
        check(&[], false, 3, &["a", "b", "c"]);
    }

    #[test]
    fn an_open_transaction_waits_until_all_records_before_it_are_replayed() {
        let mut coordinator = Coordinator::new(GroupConfig::default(), Memory::default());
        let log = [
            batch(0, "a"),
            batch(1, "b"),
            batch(2, "a"),
            batch(3, "open"),
        ]
        .concat();
        let mut progress = Progress::new(Offset(0));
        let fate = |batch: &BatchHeader| match batch.base_offset {
            Offset(3) => Fate::Open,
            _ => Fate::Committed,
        };
        for (taken, next, is_full) in [(vec![1, 2], 3, true), (vec![], 4, false)] {
            let from = progress.next.0 as usize * batch(0, "a").len();
            replay(
                &mut coordinator,
                &log[from..],
                &mut progress,
                &|_| None,
                fate,
                |_, error| panic!("{error}"),
            )
            .expect("a whole log");
            assert_eq!((progress.next, progress.is_full), (Offset(next), is_full));
            let mut offsets = Vec::new();
            if let Some(latest) = &mut progress.latest {
                latest.take(9, |offset, _, _| offsets.push(offset.0));
                progress.is_full = false;
            }
            assert_eq!(offsets, taken);
        }
        assert!(progress.latest.is_none());
    }

    #[test]
    fn a_step_is_as_long_as_its_batches_are_decompressed() {
        let value = vec![0u8; STEP_INFLATED_BYTES / 2];
        let batch = |offset| {
            let batch = BatchBuilder::new().codec(Codec::Zstd, None);
            let mut batch = batch.base_offset(Offset(offset));
            batch.push(TimestampMs(0), None, Some(value.as_slice()), &[]);
            batch.build().expect("a small batch")
        };
        let mut progress = Progress::new(Offset(0));
        replay(
            &mut Coordinator::new(GroupConfig::default(), Memory::default()),
            &[0, 1, 2].map(batch).concat(),
            &mut progress,
            &|_| None,
            |_| Fate::Committed,
            |_, error| panic!("{error}"),
        )
        .expect("a whole log");
        assert_eq!((progress.next, progress.is_full), (Offset(2), false));
    }
}
