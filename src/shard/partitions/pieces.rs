//! Finds the batches of a read, in the tail or in files. Blocking threads look up ranges that are not in memory.

use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Offset};
use crate::io::segment_file::SegmentFile;
use crate::io::send_queue::{PIECES, Piece};
use crate::io::{blocking, residency};
use crate::log::evicted_aborts::AbortLookup;
use crate::log::files::FileKind;
use crate::log::index::OffsetIndexFile;
use crate::log::locate::{ColdFound, Extent, ReadAt, end_offset, find_range, find_range_to_copy};
use crate::log::scrub::{Damaged, around, search_start};
use crate::log::{ColdRead, ReadPlan, ReadStep, ScanFrom};
use crate::metadata::config::FetchZeroCopy;
use crate::partition::{Isolation, Offsets, Partition};
use crate::protocol::ErrorCode;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::verify::{Stored, Unsent};
use crate::shard::remote::Miss;
use crate::shard::remote::read::{Found as RemoteFound, Read};
use crate::shard::storage::journaled_tail::{JournaledTail, SegmentView};
use crate::shard::storage::open_files::segment_path;

/// The byte limit of a read.
#[derive(Clone, Copy)]
pub(super) struct Bound {
    pub max_bytes: u32,
    pub min_one_batch: bool,
    pub isolation: Isolation,
    /// The records that were copied for earlier partitions of the same fetch.
    pub copied_bytes: usize,
}

/// The batches of a read.
pub(super) struct Found {
    pub pieces: Vec<Piece>,
    /// The end of the batches, or a later offset.
    pub end: Offset,
    /// The offsets that limited the read. They may be newer than those at its start.
    pub offsets: Offsets,
    pub rest: Rest,
    /// Set for records from remote storage, whose aborted transactions the log does not know.
    pub remote_aborts: Option<Box<AbortLookup>>,
}

/// The readable records after those of a read. A fetch does not wait for more if waiting cannot make its response larger, as
/// in Kafka's `DelayedFetch`.
#[derive(Clone, Copy)]
pub(super) enum Rest {
    None,
    /// The byte limit has kept them out. The partition counts with that limit.
    BeyondLimit,
    /// A read covers only one segment.
    InLaterSegments,
    /// They are on their way from remote storage.
    Loading,
}

impl Rest {
    /// The rest after a read from `from` that has ended at `end`.
    fn after(state: &Partition, from: Offset, end: Offset, isolation: Isolation) -> Rest {
        let readable_end = state.readable_end(isolation);
        if end >= readable_end {
            return Rest::None;
        }
        match state.log().next_segment(from) {
            Some(next) if next < readable_end => Rest::InLaterSegments,
            _ => Rest::BeyondLimit,
        }
    }

    /// The same for a cold read, whose range ends at a position instead of an offset.
    fn after_cold(cold: &ColdRead, found: ColdFound) -> Rest {
        match found {
            _ if cold.next_segment.is_some() => Rest::InLaterSegments,
            ColdFound::Range { position, .. }
                if u64::from(cold.end_position) <= position + u64::from(cold.max_bytes) =>
            {
                Rest::None
            }
            ColdFound::Range { .. } | ColdFound::Nothing => Rest::BeyondLimit,
            ColdFound::NextSegment => Rest::None,
        }
    }
}

/// Reads the batches from an offset on. No truncation or compaction has changed them since, but retention may have deleted
/// them.
///
/// A read that has waited for the disk may have to plan again. By then the log may be that of another leader epoch.
pub(super) async fn read_pieces(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    offset: Offset,
    epoch: Option<LeaderEpoch>,
    mut bound: Bound,
) -> Result<Found, ErrorCode> {
    hosted.note_read();
    let mut at = offset;
    loop {
        let changes = hosted.changes();
        let (step, offsets) = {
            let state = hosted.state.borrow();
            state.check_leader_epoch(epoch)?;
            let step = state.read(at, bound.max_bytes, bound.isolation, bound.min_one_batch);
            (step, state.offsets())
        };
        let step = match step {
            Ok(_) | Err(ErrorCode::OffsetMovedToTieredStorage)
                if bound.isolation == Isolation::ReadCommitted
                    && hosted.damages.is_undecided(at) =>
            {
                return Err(ErrorCode::CorruptMessage);
            }
            Err(ErrorCode::OffsetMovedToTieredStorage)
                if bound.isolation != Isolation::Everything =>
            {
                match from_remote(partitions, hosted, at, bound)? {
                    ControlFlow::Break(found) => return Ok(found),
                    ControlFlow::Continue(next) => at = next,
                }
                continue;
            }
            step => step?,
        };
        let read = |pieces, end, rest| Found {
            pieces,
            end,
            offsets,
            rest,
            remote_aborts: None,
        };
        let rest_after = |end| Rest::after(&hosted.state.borrow(), at, end, bound.isolation);
        let damages = hosted.damages.get();
        let step = around(&damages, at, step).map_err(|Damaged| {
            // The disk may have failed only for a while.
            let starts = damages.iter().map(|damage| damage.from.offset);
            let start = starts.filter(|start| *start <= at).max();
            partitions.storage.suspect(hosted, start.unwrap_or(at), 0);
            ErrorCode::CorruptMessage
        })?;
        let unsent = match step {
            ReadStep::Empty => return Ok(read(Vec::new(), at, rest_after(at))),
            ReadStep::Plan(plan) => {
                let rest = rest_after(plan.next_offset);
                // Slow consumers must not pin even more chunks, so they get their records from the file. If the write fails, they
                // still get them from memory.
                if partitions.storage.pool.is_pinned() && bound.isolation != Isolation::Everything {
                    let _ = Box::pin(partitions.storage.write_journaled(hosted)).await;
                    if hosted.changes() != changes {
                        continue;
                    }
                }
                match planned(partitions, hosted, plan, bound.isolation).await {
                    _ if hosted.changes() != changes => continue,
                    Ok(pieces) => return Ok(read(pieces, plan.next_offset, rest)),
                    Err(unsent) => unsent,
                }
            }
            ReadStep::Cold(mut cold) => {
                if has(Defect::ReadPastWatermark) {
                    cold.end_position = hosted.written_end(cold.segment, u32::MAX);
                }
                let looked_up = looked_up(partitions, hosted, cold, bound.isolation).await;
                if hosted.changes() != changes {
                    continue;
                }
                let (file, found, end_position, tail) =
                    looked_up.map_err(|error| failed(partitions, hosted, at, bound, &error))?;
                let rest = Rest::after_cold(&cold, found);
                match (found, cold.next_segment) {
                    (ColdFound::Range { position, len }, _) => {
                        let range = Extent {
                            from: position,
                            end: position + len,
                        };
                        let end = match tail {
                            None => end_of(hosted, &file, at, range, bound).await,
                            Some(_) => Offset(i64::MAX),
                        };
                        let stored = Stored {
                            file,
                            segment: cold.segment,
                            range,
                            end_position,
                            tail,
                        };
                        let pieces =
                            from_file(partitions, hosted, stored, bound.isolation, changes);
                        match pieces.await {
                            _ if hosted.changes() != changes => continue,
                            Ok(pieces) => return Ok(read(pieces, end, rest)),
                            Err(unsent) => unsent,
                        }
                    }
                    // Compacted logs have gaps between offsets.
                    (ColdFound::NextSegment, Some(next)) => {
                        at = next;
                        continue;
                    }
                    (ColdFound::NextSegment, None) | (ColdFound::Nothing, _) => {
                        return Ok(read(Vec::new(), at, rest));
                    }
                }
            }
        };
        match unsent {
            Unsent::Io(error) => return Err(failed(partitions, hosted, at, bound, &error)),
            Unsent::Damaged {
                intact_bytes,
                offset,
            } => {
                partitions.storage.suspect(hosted, at.max(offset), 0);
                if intact_bytes == 0 {
                    return Err(ErrorCode::CorruptMessage);
                }
                bound.max_bytes = intact_bytes;
            }
        }
    }
}

#[cold]
fn failed(
    partitions: &Partitions,
    hosted: &Rc<Hosted>,
    from: Offset,
    bound: Bound,
    error: &io::Error,
) -> ErrorCode {
    (partitions.storage).suspect(hosted, from, bound.max_bytes.into());
    hosted.read_failed(error)
}

/// Reads what the cache has, or returns the offset after a gap.
#[cold]
fn from_remote(
    partitions: &Partitions,
    hosted: &Rc<Hosted>,
    from: Offset,
    bound: Bound,
) -> Result<ControlFlow<Found, Offset>, ErrorCode> {
    let remote = partitions
        .remote
        .get()
        .ok_or(ErrorCode::KafkaStorageError)?;
    let room = partitions
        .memory
        .copy_room()
        .saturating_sub(bound.copied_bytes);
    let max_bytes = room.min(bound.max_bytes as usize);
    let read = Read {
        offsets: from..hosted.state.borrow().readable_end(bound.isolation),
        max_bytes,
        min_one_batch: bound.min_one_batch,
        has_room: max_bytes > 0 || bound.min_one_batch,
        needs_aborts: bound.isolation == Isolation::ReadCommitted,
    };
    let (pieces, end, aborted, rest) = match remote.read(hosted, &read) {
        Ok(RemoteFound::Records { bytes, end, .. }) if bytes.is_empty() => {
            (Vec::new(), end, AbortLookup::EMPTY, Rest::BeyondLimit)
        }
        Ok(RemoteFound::Records {
            bytes,
            end,
            aborted,
        }) => (
            vec![Piece::Bytes(bytes)],
            end,
            aborted,
            Rest::InLaterSegments,
        ),
        Ok(RemoteFound::Gap(next)) => return Ok(ControlFlow::Continue(next)),
        Err(Miss::Pending) => (Vec::new(), from, AbortLookup::EMPTY, Rest::Loading),
        Err(Miss::Failed(error)) => return Err(error),
    };
    Ok(ControlFlow::Break(Found {
        pieces,
        end,
        offsets: hosted.state.borrow().offsets(),
        rest,
        remote_aborts: Some(Box::new(aborted)),
    }))
}

/// The end of the batches in a range of a file, if a consumer needs it to learn of aborted transactions. Otherwise a later
/// offset.
async fn end_of(
    hosted: &Hosted,
    file: &Arc<SegmentFile>,
    from: Offset,
    range: Extent,
    bound: Bound,
) -> Offset {
    let end_max = Offset(i64::MAX);
    let is_needed =
        bound.isolation == Isolation::ReadCommitted && hosted.state.borrow().has_aborts_from(from);
    if !is_needed {
        return end_max;
    }
    let next_segment = hosted.state.borrow().log().next_segment(from);
    let file = file.clone();
    let end = blocking::read(move || end_offset(&*file, range).map_err(io::Error::other)).await;
    end.ok().or(next_segment).unwrap_or(end_max)
}

/// Returns a range whose place is known, from the tail in memory or from the file.
async fn planned(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    plan: ReadPlan,
    isolation: Isolation,
) -> Result<Vec<Piece>, Unsent> {
    let (from, to) = (
        u64::from(plan.position),
        u64::from(plan.position) + u64::from(plan.len),
    );
    // Followers also read records that are not in the file yet.
    let is_written = u64::from(hosted.written_end(plan.segment, u32::MAX)) >= to;
    let prefers_file = partitions.config().fetch_zero_copy == FetchZeroCopy::Always
        || partitions.storage.pool.is_over();
    let from_tail = || {
        let tail = hosted.tail_of(plan.segment)?;
        let slices = tail.iter_slices(from, to)?;
        let mut pieces = PIECES.take(slices.len());
        pieces.extend(slices.map(Piece::Chunk));
        Some(pieces)
    };
    if !(is_written && prefers_file)
        && let Some(pieces) = from_tail()
    {
        return Ok(pieces);
    }
    let changes = hosted.changes();
    let stored = Stored {
        file: partitions.storage.file(hosted, plan.segment).await?,
        segment: plan.segment,
        range: Extent { from, end: to },
        end_position: plan.position + plan.len,
        tail: None,
    };
    from_file(partitions, hosted, stored, isolation, changes).await
}

/// Finds the range of a cold read in its file, on a blocking thread. Also returns the end of the part that it could search.
async fn looked_up(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    cold: ColdRead,
    isolation: Isolation,
) -> io::Result<(Arc<SegmentFile>, ColdFound, u32, Option<JournaledTail>)> {
    partitions.metrics.cold_reads.increment();
    let (cold, tail) = within_file(partitions, hosted, cold).await?;
    let file = partitions.storage.file(hosted, cold.segment).await?;
    let index_path = segment_path(&hosted.directory(), cold.segment, FileKind::Index);
    let searched = file.clone();
    let is_follower = isolation == Isolation::Everything;
    let epochs = is_follower.then(|| hosted.state.borrow().epochs_to_check());
    let from_min = search_start(&hosted.damages.get(), cold.segment, cold.target);
    let (found, tail) = blocking::read(move || {
        let view = SegmentView(&searched, tail.as_ref());
        let from = match cold.scan_from {
            ScanFrom::Position(position) => position,
            ScanFrom::IndexFile => position_before(&index_path, &cold),
        };
        let found = match &epochs {
            Some(epochs) => find_range_to_copy(&view, from.max(from_min), &cold, epochs),
            None => find_range(&view, from.max(from_min), &cold),
        };
        Ok((found.map_err(io::Error::other)?, tail))
    })
    .await?;
    hosted.check_directory()?;
    Ok((file, found, cold.end_position, tail))
}

/// Keeps a search from the records that only the journal has. They are written first if the read may need them, or returned if
/// the disk is full.
async fn within_file(
    partitions: &Partitions,
    hosted: &Rc<Hosted>,
    mut cold: ColdRead,
) -> io::Result<(ColdRead, Option<JournaledTail>)> {
    let (written, (segment, end)) = {
        let state = hosted.state.borrow();
        (
            state.writes().written_offset(),
            state.writes().written_place(),
        )
    };
    if cold.segment != segment || cold.end_position <= end {
        return Ok((cold, None));
    }
    if cold.scan_from == ScanFrom::IndexFile {
        let path = segment_path(&hosted.directory(), cold.segment, FileKind::Index);
        let position = blocking::read(move || Ok(position_before(&path, &cold))).await?;
        cold.scan_from = ScanFrom::Position(position);
    }
    match cold.scan_from {
        ScanFrom::Position(from)
            if cold.target < written && from.saturating_add(cold.max_bytes) < end =>
        {
            cold.end_position = end;
        }
        _ => {
            let tail = partitions.storage.write_journaled(hosted).await?;
            if let Some(tail) = tail.filter(|it| it.segment == cold.segment) {
                cold.end_position = cold.end_position.min(tail.range.end);
                return Ok((cold, Some(tail)));
            }
        }
    }
    Ok((cold, None))
}

/// Returns a range of a file, whose end may be only in memory. A follower verifies the batches itself.
async fn from_file(
    partitions: &Rc<Partitions>,
    hosted: &Hosted,
    stored: Stored,
    isolation: Isolation,
    changes: u32,
) -> Result<Vec<Piece>, Unsent> {
    let (Extent { from, end }, tail) = (stored.range, stored.tail.as_ref());
    let mut pieces = match tail.map_or(end - from, |it| it.bytes_before(from, end - from)) {
        0 => Vec::new(),
        len => from_disk(partitions, stored.file.clone(), from, len).await?,
    };
    if let Some(tail) = tail {
        pieces.extend(tail.cut(from..end).map(Piece::Chunk));
    }
    if isolation != Isolation::Everything {
        stored.verify(hosted, changes).await?;
    }
    Ok(pieces)
}

/// The position from which to search, according to the index. If it is missing or damaged, the search begins at the
/// front.
fn position_before(index_path: &Path, cold: &ColdRead) -> u32 {
    SegmentFile::open(index_path)
        .and_then(|index| {
            let len = index.len_bytes()?;
            OffsetIndexFile::new(&index, len, cold.segment)
                .and_then(|index| index.position_before(cold.target.plus(-1)))
                .map_err(io::Error::other)
        })
        .unwrap_or(0)
}

/// Returns a range of a file. A blocking thread loads it into the page cache. Then sendfile sends it, or send if that
/// is configured and there is memory for the copy.
async fn from_disk(
    partitions: &Rc<Partitions>,
    file: Arc<SegmentFile>,
    position: u64,
    len: u64,
) -> io::Result<Vec<Piece>> {
    if partitions.config().fetch_zero_copy == FetchZeroCopy::Never
        && partitions.memory.copy_room() > 0
    {
        let charge = partitions.memory.charge_copy(len as usize);
        let bytes = read_range(file, position, len).await?;
        if (bytes.len() as u64) < len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        partitions
            .metrics
            .fetch_copied_bytes
            .add(bytes.len() as u64);
        return Ok(vec![Piece::Bytes(charge.attach(bytes))]);
    }
    if !residency::is_resident(&file, position, len) {
        let warmed = file.clone();
        blocking::read(move || residency::warm(&warmed, position, len)).await?;
        partitions.metrics.disk_read_bytes.add(len);
    }
    let mut pieces = PIECES.take(1);
    pieces.push(Piece::File {
        file,
        offset: position,
        len,
    });
    Ok(pieces)
}

async fn read_range(file: Arc<SegmentFile>, position: u64, len: u64) -> io::Result<Vec<u8>> {
    blocking::read(move || {
        let mut bytes = vec![0; usize::try_from(len).map_err(io::Error::other)?];
        let read = file.read_at(&mut bytes, position)?;
        bytes.truncate(read);
        Ok(bytes)
    })
    .await
}

impl Hosted {
    /// Copies batches into memory, beginning with the batch with `offset`. For loading coordinators. Returns at least
    /// one complete batch, or nothing at the end of the log.
    pub async fn read_bytes(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        offset: Offset,
        max_bytes: usize,
    ) -> io::Result<Vec<u8>> {
        let bound = Bound {
            max_bytes: max_bytes.min(u32::MAX as usize) as u32,
            min_one_batch: true,
            isolation: Isolation::ReadUncommitted,
            copied_bytes: 0,
        };
        partitions.await_remote(self, offset).await;
        let loading = || {
            io::Error::new(
                io::ErrorKind::WouldBlock,
                "the records are still being loaded from remote storage",
            )
        };
        let found = read_pieces(partitions, self, offset, None, bound).await;
        let is_remote = || self.state.borrow().log().is_remote(offset);
        let found = found.map_err(|error| match error {
            ErrorCode::KafkaStorageError if is_remote() => loading(),
            _ => io::Error::other(error.name()),
        })?;
        if let Rest::Loading = found.rest {
            return Err(loading());
        }
        in_memory(found.pieces).await
    }
}

/// The bytes of these pieces.
pub(crate) async fn in_memory(pieces: Vec<Piece>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for piece in pieces {
        match piece {
            Piece::File { file, offset, len } if bytes.is_empty() => {
                bytes = read_range(file, offset, len).await?;
            }
            Piece::Chunk(slice) => bytes.extend_from_slice(&slice),
            Piece::Bytes(part) => bytes.extend_from_slice(&part),
            Piece::Vec(part) => bytes.extend_from_slice(&part),
            Piece::File { file, offset, len } => {
                bytes.extend_from_slice(&read_range(file, offset, len).await?);
            }
        }
    }
    Ok(bytes)
}
