//! Lookups of offsets, epochs, sizes and producers on the shard that owns the partition.

use std::future::Future;
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::rc::Rc;

use futures_util::future::join_all;
use ringlog_client::leaders::{
    COPIES_FAIL, COPY_LAG_BYTES, HAS_DAMAGE, LOG_END, LOG_IS_COMPARED, LOG_IS_DAMAGED,
    LOG_IS_INCOMPLETE, REMOTE_BYTES, TROUBLES,
};

use crate::base::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use crate::io::executor::yield_to_io;
use crate::io::segment_file::SegmentFile;
use crate::io::{blocking, clock};
use crate::limits::SEARCH_BYTES_MAX;
use crate::log::TIME_ENTRY_BYTES;
use crate::log::files::FileKind;
use crate::log::index::{OffsetIndexFile, TimeIndexFile};
use crate::log::locate::{RecordAt, find_record_at};
use crate::log::{ScanFrom, TimeSearch};
use crate::metadata::compares_logs;
use crate::node::calls::shard::{
    EARLIEST_LOCAL_TIMESTAMP, EARLIEST_PENDING_UPLOAD_TIMESTAMP, EARLIEST_TIMESTAMP, EpochAnswer,
    EpochQuery, LATEST_TIERED_TIMESTAMP, LATEST_TIMESTAMP, MAX_TIMESTAMP, OffsetAnswer,
    OffsetQuery, ProducersQuery, Reply, SizeAnswer, SizeQuery,
};
use crate::partition::{Isolation, Partition};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_producers::ProducerState;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::watch::until_readable;
use crate::shard::partitions::{Partitions, lag};
use crate::shard::storage::journaled_tail::{JournaledTail, SegmentView};
use crate::shard::storage::open_files::segment_path;

/// The number of lookups before other tasks of the core get their turn.
const QUERIES_PER_TURN: usize = 256;

/// Looks up offsets, one after the other. Those that may wait for remote storage follow, side by side.
pub(crate) fn offsets(
    partitions: &Rc<Partitions>,
    queries: Vec<OffsetQuery>,
) -> Pin<Box<dyn Future<Output = Reply>>> {
    let partitions = partitions.clone();
    Box::pin(async move {
        let about_end = queries.iter().filter(|query| is_about_end(query));
        until_readable(&partitions, about_end.map(|query| query.partition)).await;
        let (mut answers, mut slow) = (Vec::with_capacity(queries.len()), Vec::new());
        for (index, query) in queries.iter().enumerate() {
            if index % QUERIES_PER_TURN == QUERIES_PER_TURN - 1 {
                yield_to_io().await;
            }
            let answer = if may_wait_for_store(&partitions, query) {
                slow.push(index);
                Err(ErrorCode::RequestTimedOut)
            } else {
                offset(&partitions, query).await
            };
            answers.push(answer.unwrap_or_else(OffsetAnswer::none));
        }
        for some in slow.chunks(QUERIES_PER_TURN) {
            let found = join_all(some.iter().map(|at| offset(&partitions, &queries[*at]))).await;
            for (at, answer) in some.iter().zip(found) {
                answers[*at] = answer.unwrap_or_else(OffsetAnswer::none);
            }
        }
        Reply::Offsets(answers)
    })
}

fn may_wait_for_store(partitions: &Partitions, query: &OffsetQuery) -> bool {
    let is_tiered = |hosted: Rc<Hosted>| hosted.state.borrow().log().tier().is_some();
    partitions.remote.get().is_some()
        && matches!(
            query.timestamp,
            0..|MAX_TIMESTAMP| LATEST_TIERED_TIMESTAMP | EARLIEST_PENDING_UPLOAD_TIMESTAMP
        )
        && partitions.get(query.partition).is_some_and(is_tiered)
}

/// True if the answer depends on the end of the readable records.
fn is_about_end(query: &OffsetQuery) -> bool {
    let is_follower = query.isolation == Isolation::Everything;
    !is_follower
        && !matches!(
            query.timestamp,
            EARLIEST_TIMESTAMP
                | EARLIEST_LOCAL_TIMESTAMP
                | EARLIEST_PENDING_UPLOAD_TIMESTAMP
                | LOG_END
        )
}

/// Looks up the ends of leader epochs.
pub(crate) fn epoch_ends(partitions: &Rc<Partitions>, queries: &[EpochQuery]) -> Reply {
    let failed = |error| EpochAnswer {
        error,
        leader_epoch: -1,
        end_offset: -1,
    };
    let answer = |query| epoch_end(partitions, query).unwrap_or_else(failed);
    Reply::EpochEnds(queries.iter().map(answer).collect())
}

fn epoch_end(partitions: &Partitions, query: &EpochQuery) -> Result<EpochAnswer, ErrorCode> {
    let hosted = open(partitions, query.partition, query.current_leader_epoch)?;
    let end = hosted
        .state
        .borrow()
        .end_offset_for_epoch(LeaderEpoch(query.leader_epoch));
    Ok(EpochAnswer {
        error: ErrorCode::None,
        leader_epoch: end.map_or(-1, |end| end.epoch.get()),
        end_offset: end.map_or(-1, |end| end.end_offset.get()),
    })
}

/// Counts the bytes of records.
pub(crate) fn sizes(partitions: &Partitions, queries: &[SizeQuery]) -> Reply {
    let size = |query: &SizeQuery| {
        let hosted = partitions.get(query.0)?;
        let bytes = hosted.state.borrow().log().size_bytes();
        let current = SizeAnswer {
            log_dir: hosted.log_dir().id,
            bytes,
            is_future: false,
            offset_lag: 0,
        };
        let copy = hosted.moving.borrow().as_ref().map(|it| it.size(&hosted));
        Some([current].into_iter().chain(copy).collect())
    };
    Reply::Sizes(queries.iter().map(size).collect())
}

/// Lists the idempotent producers.
pub(crate) fn producers(partitions: &Partitions, queries: &[ProducersQuery]) -> Reply {
    let answers = queries
        .iter()
        .map(|query| producers_of(partitions, query.0));
    Reply::Producers(answers.collect())
}

fn producers_of(
    partitions: &Partitions,
    id: TopicPartition,
) -> Result<Vec<ProducerState>, ErrorCode> {
    let hosted = open(partitions, id, -1)?;
    let state = hosted.state.borrow();
    let producers = state.log().producers().iter();
    let shown = producers.map(|(id, entry)| ProducerState {
        producer_id: id.get(),
        producer_epoch: entry.epoch.get().into(),
        last_sequence: entry.last_batch().map_or(-1, |batch| batch.last_sequence),
        last_timestamp: entry.last_timestamp.0,
        coordinator_epoch: entry.coordinator_epoch,
        current_txn_start_offset: entry.txn_first_offset.map_or(-1, Offset::get),
    });
    Ok(shown.collect())
}

fn open(
    partitions: &Partitions,
    partition: TopicPartition,
    current_leader_epoch: i32,
) -> Result<Rc<Hosted>, ErrorCode> {
    let hosted = partitions
        .get(partition)
        .ok_or_else(|| partitions.not_hosted(partition))?;
    let state = hosted.state.borrow();
    if let Some(error) = state.refusal() {
        return Err(error);
    }
    // Only -1 means "no epoch". Other negative epochs are older than every leader's epoch.
    let current = (current_leader_epoch != -1).then_some(LeaderEpoch(current_leader_epoch));
    state.check_leader_epoch(current)?;
    drop(state);
    Ok(hosted)
}

/// True for a leader that has failed to find the end of its log in remote storage.
fn is_stuck(hosted: &Hosted) -> bool {
    hosted.remote.is_troubled.get() && !hosted.is_closed() && hosted.state.borrow().doubts_end()
}

async fn offset(
    partitions: &Rc<Partitions>,
    query: &OffsetQuery,
) -> Result<OffsetAnswer, ErrorCode> {
    if query.timestamp == LOG_END {
        return log_end(partitions, query.partition);
    }
    let hosted = match partitions.get(query.partition).filter(|it| is_stuck(it)) {
        // `ringlog cluster reindex` needs these answers, which do not depend on the end.
        Some(hosted) => match query.timestamp {
            EARLIEST_TIMESTAMP | EARLIEST_LOCAL_TIMESTAMP => hosted,
            _ => return Err(ErrorCode::KafkaStorageError),
        },
        None => open(partitions, query.partition, query.current_leader_epoch)?,
    };
    if let Some(committed) = lag::queried_offset(query.timestamp) {
        return Ok(lag::encode(lag::at(&hosted, clock::now().wall, committed)));
    }
    let (offsets, end) = {
        let state = hosted.state.borrow();
        let is_sure = match query.isolation {
            Isolation::Everything => Ok(()),
            _ => state.check_offsets_available(),
        };
        let offset = state.readable_end(query.isolation);
        (state.offsets(), End { offset, is_sure })
    };
    let at = |offset| place(offset, hosted.state.borrow().epoch_for(offset));
    match query.timestamp {
        LATEST_TIMESTAMP => {
            end.is_sure?;
            let epoch = hosted.state.borrow().leader_epoch();
            Ok(place(end.offset, Some(epoch)))
        }
        EARLIEST_TIMESTAMP => Ok(at(offsets.log_start)),
        EARLIEST_LOCAL_TIMESTAMP => {
            let start = hosted.state.borrow().log().local_start();
            Ok(at(start))
        }
        LATEST_TIERED_TIMESTAMP => {
            let end = partitions.tiered_end(&hosted).await?;
            Ok(end.map_or(OffsetAnswer::none(ErrorCode::None), |end| at(end.plus(-1))))
        }
        EARLIEST_PENDING_UPLOAD_TIMESTAMP => {
            let is_tiered = hosted.state.borrow().log().tier().is_some();
            let first = partitions
                .tiered_end(&hosted)
                .await?
                .or(is_tiered.then_some(offsets.log_start));
            Ok(first.map_or(OffsetAnswer::none(ErrorCode::None), at))
        }
        REMOTE_BYTES | COPY_LAG_BYTES => {
            let sizes = partitions.remote.get().and_then(|it| it.sizes(&hosted));
            let bytes = sizes.map(|it| {
                if query.timestamp == REMOTE_BYTES {
                    it.bytes
                } else {
                    it.lag_bytes
                }
            });
            Ok(place(
                Offset(bytes.map_or(-1, |it| -2 - it.cast_signed())),
                None,
            ))
        }
        TROUBLES => {
            let is_tiered = hosted.state.borrow().log().tier().is_some();
            let flags = [
                (is_tiered && hosted.remote.is_troubled.get(), COPIES_FAIL),
                (hosted.damages.first().is_some(), HAS_DAMAGE),
            ];
            let flags: u64 = flags.iter().filter(|it| it.0).map(|it| it.1).sum();
            Ok(place(Offset(-2 - flags.cast_signed()), None))
        }
        MAX_TIMESTAMP => by_time(partitions, &hosted, end, None).await,
        timestamp => by_time(partitions, &hosted, end, Some(TimestampMs(timestamp))).await,
    }
}

/// The answer to [`LOG_END`], which a replica gives whether or not it leads.
fn log_end(partitions: &Partitions, id: TopicPartition) -> Result<OffsetAnswer, ErrorCode> {
    let hosted = partitions
        .get(id)
        .ok_or_else(|| partitions.not_hosted(id))?;
    let end = hosted.log_end().ok_or(ErrorCode::KafkaStorageError)?;
    let is_incomplete = partitions.log_dirs.incomplete().contains(&id);
    let is_compared = compares_logs(partitions.image().controller_versions());
    let flags = [
        (is_incomplete, LOG_IS_INCOMPLETE),
        (hosted.redo().is_some(), LOG_IS_DAMAGED),
        (is_compared, LOG_IS_COMPARED),
    ];
    Ok(OffsetAnswer {
        timestamp: flags.iter().filter(|it| it.0).map(|it| it.1).sum(),
        ..place(Offset(-2 - end.offset), end.epoch.map(LeaderEpoch))
    })
}

fn place(offset: Offset, epoch: Option<LeaderEpoch>) -> OffsetAnswer {
    OffsetAnswer {
        error: ErrorCode::None,
        timestamp: -1,
        offset: offset.get(),
        leader_epoch: epoch.map_or(-1, LeaderEpoch::get),
    }
}

/// The end of the records that a client may read.
#[derive(Clone, Copy)]
struct End {
    offset: Offset,
    /// An error if an earlier leader may have committed more.
    is_sure: Result<(), ErrorCode>,
}

/// Finds the first record from a time on, or else the one with the largest time. Records that are not readable yet are not found.
async fn by_time(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    end: End,
    time: Option<TimestampMs>,
) -> Result<OffsetAnswer, ErrorCode> {
    // An application that hears of no record continues at the end of the log.
    let unreadable = || end.is_sure.map(|()| OffsetAnswer::none(ErrorCode::None));
    let found = loop {
        let changes = hosted.changes();
        let remote_time = match time {
            None => partitions.latest_time_if_remote(hosted).await?,
            time => time,
        };
        if let Some(time) = remote_time
            && let Some(found) = partitions.search_remote(hosted, time).await?
        {
            break Some(found);
        }
        let search = |state: &Partition| {
            time.map_or_else(
                || state.lookup_max_timestamp(),
                |it| state.lookup_timestamp(it),
            )
        };
        let Some(search) = search(&hosted.state.borrow()) else {
            return Ok(OffsetAnswer::none(ErrorCode::None));
        };
        if hosted.state.borrow().high_watermark() < end.offset || end.offset == Offset::ZERO {
            return unreadable();
        }
        let found = searched(partitions, hosted, search).await;
        if hosted.changes() == changes {
            break found.map_err(|error| {
                partitions
                    .storage
                    .suspect(hosted, search.segment, search.end_position.into());
                hosted.read_failed(&error)
            })?;
        }
    };
    let answer = |found: RecordAt| OffsetAnswer {
        error: ErrorCode::None,
        timestamp: found.timestamp.0,
        offset: found.offset.get(),
        leader_epoch: found.leader_epoch.map_or(-1, LeaderEpoch::get),
    };
    let readable = found.filter(|found| found.offset < end.offset);
    readable.map(answer).map_or_else(unreadable, Ok)
}

async fn searched(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    search: TimeSearch,
) -> io::Result<Option<RecordAt>> {
    if !hosted.has_directory.get() {
        partitions.storage.write_journaled(hosted).await?;
    }
    let is_partial = hosted.written_end(search.segment, search.end_position) < search.end_position;
    let found = searched_in_file(partitions, hosted, search, None).await?;
    if found.is_some() || !is_partial {
        return Ok(found);
    }
    let tail = partitions.storage.write_journaled(hosted).await?;
    let tail = tail.filter(|it| it.segment == search.segment);
    searched_in_file(partitions, hosted, search, tail).await
}

async fn searched_in_file(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    search: TimeSearch,
    tail: Option<JournaledTail>,
) -> io::Result<Option<RecordAt>> {
    let file = partitions.storage.file(hosted, search.segment).await?;
    let directory = hosted.directory().to_owned();
    let written = match &tail {
        Some(tail) => tail.range.end.min(search.end_position),
        None => hosted.written_end(search.segment, search.end_position),
    };
    let found = blocking::search(move || {
        let from = match search.scan_from {
            ScanFrom::Position(position) => position,
            ScanFrom::IndexFile => position_by_time(&directory, &search),
        };
        let search = TimeSearch {
            end_position: written,
            ..search
        };
        let view = SegmentView(&file, tail.as_ref());
        find_record_at(&view, from, &search, SEARCH_BYTES_MAX).map_err(io::Error::other)
    })
    .await?;
    hosted.check_directory()?;
    Ok(found)
}

/// The position from which to search, according to the index files of a segment. If an index is missing or damaged,
/// the search begins at the front.
fn position_by_time(directory: &Path, search: &TimeSearch) -> u32 {
    let open = |kind| -> io::Result<(SegmentFile, u64)> {
        let file = SegmentFile::open(&segment_path(directory, search.segment, kind))?;
        let len = file.len_bytes()?;
        Ok((file, len))
    };
    let found = || -> io::Result<u32> {
        let (times, times_len) = open(FileKind::TimeIndex)?;
        // An entry of the active segment may be half appended.
        let times_len = times_len - times_len % u64::from(TIME_ENTRY_BYTES);
        let (offsets, offsets_len) = open(FileKind::Index)?;
        let times =
            TimeIndexFile::new(&times, times_len, search.segment).map_err(io::Error::other)?;
        let offsets = OffsetIndexFile::new(&offsets, offsets_len, search.segment)
            .map_err(io::Error::other)?;
        let before = times
            .offset_before(search.timestamp)
            .map_err(io::Error::other)?;
        offsets.position_before(before).map_err(io::Error::other)
    };
    found().unwrap_or(0)
}
