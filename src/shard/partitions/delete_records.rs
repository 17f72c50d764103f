//! DeleteRecords on the shard that owns the partition: moves the log start offset forward.

use std::collections::HashMap;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, Offset, TopicId};
use crate::io::blocking;
use crate::io::clock;
use crate::io::timer::in_time;
use crate::log::files::OffsetCheckpoint;
use crate::node::calls::shard::{DeleteRecords, Reply};
use crate::node::log_dirs::LogDir;
use crate::partition::Partition;
use crate::protocol::ErrorCode;
use crate::shard::hosted::{FileJob, Hosted, retention_time};
use crate::shard::partitions::Partitions;
use crate::shard::partitions::watch::until_readable;

/// A partition whose start has moved, but not durably yet.
struct Moved {
    hosted: Rc<Hosted>,
    start: Offset,
    /// Prevents another topic from taking the partition's name before the start is written.
    _job: FileJob,
}

/// Deletes records, and replies once a power cut cannot restore them.
pub(crate) fn delete_records(
    partitions: &Rc<Partitions>,
    asked: Vec<DeleteRecords>,
) -> Pin<Box<dyn Future<Output = Reply>>> {
    let partitions = partitions.clone();
    Box::pin(async move {
        until_readable(&partitions, asked.iter().map(|it| it.partition)).await;
        let mut moved = Vec::with_capacity(asked.len());
        for it in &asked {
            moved.push(partitions.advance_start(it).await);
        }
        for result in &mut moved {
            if let Ok(it) = result
                && let Err(error) = partitions.sync_below_start(it).await
            {
                *result = Err(error);
            }
        }
        let written = partitions.write_starts(moved.iter().flatten()).await;
        if let Err(error) = &written {
            tracing::error!(
                %error,
                "cannot write log start offsets: DeleteRecords was answered with KAFKA_STORAGE_ERROR"
            );
        }
        for (result, asked) in moved.iter_mut().zip(&asked) {
            if let Ok(it) = result
                && let Err(error) = partitions.start_on_all(it, asked.deadline).await
            {
                *result = Err(error);
            }
        }
        let answer = |moved: Result<Moved, ErrorCode>| match written {
            Ok(()) => moved.map(|it| it.start),
            Err(_) => moved.and(Err(ErrorCode::KafkaStorageError)),
        };
        Reply::DeleteRecords(moved.into_iter().map(answer).collect())
    })
}

impl Partitions {
    async fn advance_start(self: &Rc<Self>, asked: &DeleteRecords) -> Result<Moved, ErrorCode> {
        let id = asked.partition;
        let hosted = self.get(id).ok_or_else(|| self.not_hosted(id))?;
        let topic = hosted.topic.borrow().clone();
        let is_only_compacted = topic.config.cleanup_compact && !topic.config.cleanup_delete;
        if is_only_compacted || topic.is_read_only_copy() {
            return Err(ErrorCode::PolicyViolation);
        }
        // The files may be on their way to another data directory.
        let job = hosted.job().await.ok_or_else(|| self.not_hosted(id))?;
        let start = self.storage.change(&hosted, |state, effects| {
            let target = asked.before.unwrap_or_else(|| state.high_watermark());
            state.advance_start(target, effects)
        })?;
        Ok(Moved {
            hosted,
            start,
            _job: job,
        })
    }

    /// Moves the start of a leader's log over records in remote storage, durably. It stays below the high watermark.
    pub(crate) async fn raise_start(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        start: Offset,
    ) -> io::Result<()> {
        let job = hosted.job().await.ok_or(io::ErrorKind::NotFound)?;
        let start = self.storage.change(hosted, |state, effects| {
            let start = state.advance_start(start.min(state.high_watermark()), effects);
            state.retention(retention_time(state), effects);
            start
        });
        let moved = Moved {
            hosted: hosted.clone(),
            start: start.map_err(|error| io::Error::other(error.name()))?,
            _job: job,
        };
        self.write_starts([&moved].into_iter()).await
    }

    /// Syncs the records below the start. After a power cut, the log would otherwise end before its start, and the next
    /// records would count as deleted. Only `ringlog.durability=write` lets consumers read records that are not synced.
    ///
    /// It also waits for the files of a new partition. Their creation removes the log start offset that is stored for its name.
    async fn sync_below_start(self: &Rc<Self>, moved: &Moved) -> Result<(), ErrorCode> {
        let hosted = &moved.hosted;
        let lacks_files = || {
            moved.start > Offset::ZERO
                && !hosted.has_directory.get()
                && !has(Defect::TrimBeforeFiles)
        };
        let is_synced =
            || hosted.state.borrow().writes().durable_offset() >= moved.start && !lacks_files();
        let refusal = || {
            let state = hosted.state.borrow();
            let needs_space = lacks_files() || state.writes().is_write_stalled();
            let is_stuck = needs_space && state.writes().waits_for_space();
            let full = is_stuck.then_some(ErrorCode::KafkaStorageError);
            state.refusal().or(full).filter(|_| !is_synced())
        };
        if !is_synced() {
            self.storage.change(hosted, Partition::flush);
            hosted
                .progress
                .until(|| is_synced() || refusal().is_some())
                .await;
        }
        refusal().map_or(Ok(()), Err)
    }

    /// Waits until all replicas in sync begin there. Otherwise the next leader could have the deleted records.
    async fn start_on_all(&self, moved: &Moved, deadline: MonoMs) -> Result<(), ErrorCode> {
        let low_watermark = || moved.hosted.state.borrow().low_watermark();
        let is_over = || !low_watermark().is_ok_and(|low| low < moved.start);
        let left_ms = deadline.0.saturating_sub(clock::now().mono.0);
        let ended = in_time(left_ms, moved.hosted.progress.until(is_over)).await;
        ended.ok_or(ErrorCode::RequestTimedOut)?;
        low_watermark().map(drop)
    }

    /// Writes the log start offsets that followers have taken over. As in Kafka, a crash before that brings deleted records back.
    pub async fn write_followed_starts(&self) -> io::Result<()> {
        let moved = self.all().into_iter().filter_map(|hosted| {
            let state = hosted.state.borrow();
            let start = state.log().log_start_offset();
            let is_inside = (state.log().first_base() < start || state.log().tier().is_some())
                && start <= state.writes().durable_offset();
            let is_due = is_inside && !state.is_truncating() && !hosted.is_closed();
            drop(state);
            let job = is_due.then(|| hosted.begin_job())??;
            Some(Moved {
                hosted,
                start,
                _job: job,
            })
        });
        let moved: Vec<Moved> = moved.collect();
        self.write_starts(moved.iter()).await
    }

    /// Writes the log start offsets, once for each data directory.
    async fn write_starts(&self, moved: impl Iterator<Item = &Moved>) -> io::Result<()> {
        let mut by_directory: HashMap<TopicId, (Arc<LogDir>, Vec<OffsetCheckpoint>)> =
            HashMap::new();
        for it in moved {
            let log_dir = &it.hosted.log_dir();
            let entry = by_directory.entry(log_dir.id);
            let (_, starts) = entry.or_insert_with(|| (log_dir.clone(), Vec::new()));
            starts.push(OffsetCheckpoint {
                topic: it.hosted.topic.borrow().name.to_string(),
                partition: it.hosted.id.partition,
                offset: it.start,
            });
        }
        let write =
            |(log_dir, starts): (Arc<LogDir>, _)| log_dir.checkpoints.advance_log_starts(starts);
        blocking::trim(move || by_directory.into_values().try_for_each(write)).await
    }
}
