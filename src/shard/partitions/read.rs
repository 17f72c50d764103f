//! Fetch on the shard that owns the partition. It checks and plans each read, and may wait for more data.

use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::recycle::{BoxedFuture, FutureSlot};
use crate::base::{LeaderEpoch, Offset, free_lists};
use crate::fetch_session::news::{News, Slot};
use crate::io::clock;
use crate::io::executor::yield_to_io;
use crate::io::send_queue::{PIECES, Piece};
use crate::node::calls::shard::envelopes::{ReadResult, Reads};
use crate::node::calls::shard::{FetchItem, FetchJob, FetchPart, Follower, Reply, WatchJob};
use crate::partition::{EpochCheck, Isolation};
use crate::protocol::ErrorCode;
use crate::quota::Copies;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::subscribers::Audience;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::aborts::aborts_of_read;
use crate::shard::partitions::closest::closest;
use crate::shard::partitions::pieces::{Bound, Rest, read_pieces};
use crate::shard::partitions::watch::{Watch, await_records, until_readable};

/// The number of partitions to read before other tasks of the core get their turn.
const READS_PER_TURN: usize = 256;

free_lists! {
    static RESULTS: Vec<ReadResult>;
    static READS: FutureSlot<Reply>;
    static WATCHES: FutureSlot<Reply>;
}

/// Reads the partitions of a client's fetch.
pub(crate) fn reads(partitions: &Rc<Partitions>, mut reads: Box<Reads>) -> BoxedFuture<Reply> {
    let partitions = partitions.clone();
    READS.boxed(async move {
        read_job(&partitions, &mut reads).await;
        Reply::Reads(reads)
    })
}

/// Reads partitions for the broker itself.
pub(crate) fn fetch(
    partitions: &Rc<Partitions>,
    job: FetchJob,
) -> Pin<Box<dyn Future<Output = Reply>>> {
    let (partitions, mut reads) = (partitions.clone(), Reads::from(job));
    Box::pin(async move {
        read_job(&partitions, &mut reads).await;
        Reply::Fetch(reads.into_result())
    })
}

/// Waits until one of the partitions has new records, or until the deadline.
pub(crate) fn watch(partitions: &Rc<Partitions>, job: &WatchJob) -> BoxedFuture<Reply> {
    let watch = Watch::of_fetch(partitions, job.seen.iter().copied(), job.follower);
    let (is_over, deadline) = (partitions.waits_are_over(), job.deadline);
    WATCHES.boxed(async move {
        if !is_over {
            watch.fired(deadline).await;
        }
        Reply::Watch(())
    })
}

/// The first poll reads the data in memory. The future continues if data must come from files or more data is needed. A session
/// waits for more itself.
async fn read_job(partitions: &Rc<Partitions>, reads: &mut Reads) {
    let is_session = reads.news.is_some();
    if reads.job.is_impatient && !is_session {
        await_acknowledged(partitions, &reads.job).await;
    }
    loop {
        read_all(partitions, reads).await;
        let (job, results) = (&reads.job, &reads.results);
        let satisfied = is_session
            || results.iter().any(|it| it.part.is_urgent())
            || reads.available_bytes >= job.min_bytes
            || partitions.waits_are_over();
        let deadline = match job.deadline {
            Some(deadline) if !satisfied && clock::mono() < deadline => deadline,
            _ => return,
        };
        let asked = job.items.iter().map(|item| item.partition);
        let seen = asked.zip(results.iter().map(|result| result.end));
        let watch = Watch::of_fetch(partitions, seen, job.follower);
        // A waiting fetch holds neither records nor the lists for them.
        let room = (reads.results.capacity(), reads.pieces.capacity());
        RESULTS.keep(std::mem::take(&mut reads.results));
        PIECES.keep(std::mem::take(&mut reads.pieces));
        watch.fired(deadline).await;
        (reads.results, reads.pieces) = (RESULTS.take(room.0), PIECES.take(room.1));
        reads.available_bytes = 0;
    }
}

/// Waits until the records that were acknowledged before the request can be read.
async fn await_acknowledged(partitions: &Rc<Partitions>, job: &FetchJob) {
    until_readable(partitions, job.items.iter().map(|item| item.partition)).await;
    // Beside other partitions, it would hold those up.
    if let [item] = &job.items[..]
        && let Some(hosted) = partitions
            .remote
            .get()
            .and_then(|_| partitions.get(item.partition))
    {
        Box::pin(partitions.await_remote(&hosted, item.offset)).await;
    }
}

/// Reads every partition once, in order, within the job's limit.
async fn read_all(partitions: &Rc<Partitions>, reads: &mut Reads) {
    let job = &reads.job;
    reads.results.reserve_exact(job.items.len());
    let mut left = job.max_bytes;
    let (mut any, mut files, mut copied) = (false, 0, 0);
    for (index, item) in job.items.iter().enumerate() {
        if index % READS_PER_TURN == READS_PER_TURN - 1 {
            yield_to_io().await;
        }
        let bound = item.max_bytes.min(left);
        let subscriber = reads.news.as_ref().map(|news| (news, reads.slots[index]));
        let read = read_one(partitions, job, item, subscriber, bound, !any, copied).await;
        let mut read =
            read.unwrap_or_else(|error| Read::without_records(FetchPart::failed(error), item));
        any |= read.part.record_bytes > 0;
        left = left.saturating_sub(read.part.record_bytes);
        if matches!(read.part.pieces.first(), Some(Piece::Bytes(_))) {
            copied += read.part.record_bytes;
        }
        if matches!(read.part.pieces.first(), Some(Piece::File { .. })) {
            files += 1;
            // The response is full, as at its limit of bytes. Sessions and clients then put the other partitions first.
            if !partitions.storage.files.may_hold_more(files) {
                (left, reads.available_bytes) = (0, usize::MAX);
            }
        }
        let mut pieces = std::mem::take(&mut read.part.pieces);
        reads.results.push(ReadResult {
            part: read.part,
            piece_count: pieces.len(),
            end: read.end,
        });
        reads.pieces.append(&mut pieces);
        PIECES.keep(pieces);
        reads.available_bytes = reads.available_bytes.saturating_add(read.available_bytes);
    }
}

/// The share of one partition in [`Reads`].
struct Read {
    part: FetchPart,
    end: Offset,
    available_bytes: usize,
}

impl Read {
    fn without_records(part: FetchPart, item: &FetchItem) -> Read {
        Read {
            part,
            end: item.offset,
            available_bytes: 0,
        }
    }
}

async fn read_one(
    partitions: &Rc<Partitions>,
    job: &FetchJob,
    item: &FetchItem,
    subscriber: Option<(&Arc<News>, Slot)>,
    max_bytes: usize,
    min_one_batch: bool,
    copied_bytes: usize,
) -> Result<Read, ErrorCode> {
    let hosted = partitions.get(item.partition);
    let hosted = hosted.ok_or_else(|| partitions.not_hosted(item.partition))?;
    let isolation = match job.follower {
        Some(_) => Isolation::Everything,
        None if job.read_committed => Isolation::ReadCommitted,
        None => Isolation::ReadUncommitted,
    };
    let mut part = begin(partitions, &hosted, item, job.follower)?;
    let rack = job.rack.as_ref().filter(|_| part.diverging.is_none());
    part.closest = rack.and_then(|rack| closest(partitions, &hosted, rack, item.offset));
    let is_held_up =
        |follower: Follower| partitions.is_held_up(&hosted, Copies::ToFollowers, follower.node);
    if part.redirects() || job.follower.is_some_and(is_held_up) {
        let end = subscriber.map_or(item.offset, |_| ReadResult::UNWATCHED);
        let read = Read::without_records(part, item);
        return Ok(Read { end, ..read });
    }
    if let Some((news, slot)) = subscriber {
        let audience = job
            .follower
            .map_or(Audience::Consumers, |_| Audience::Followers);
        hosted.subscribe(audience, news, slot);
    }
    let bound = Bound {
        max_bytes: max_bytes.min(u32::MAX as usize) as u32,
        min_one_batch,
        isolation,
        copied_bytes,
    };
    let epoch = known(item.current_leader_epoch);
    let found = loop {
        let mut found = match read_pieces(partitions, &hosted, item.offset, epoch, bound).await {
            // Kafka's followers take the log start offset from this answer.
            Err(error @ ErrorCode::OffsetMovedToTieredStorage) => {
                return Ok(Read::without_records(FetchPart { error, ..part }, item));
            }
            found => found?,
        };
        if isolation != Isolation::ReadCommitted {
            break found;
        }
        if let Some(aborted) = aborts_of_read(&hosted, item.offset, &mut found).await? {
            part.aborted = aborted;
            break found;
        }
    };
    part.high_watermark = found.offsets.high_watermark.get();
    part.last_stable_offset = found.offsets.last_stable.get();
    part.record_bytes = (found.pieces.iter().map(|piece| piece.len_bytes() as usize)).sum();
    part.pieces = found.pieces;
    let mut available_bytes = match found.rest {
        // An empty response that does not wait would only be asked for again.
        _ if part.record_bytes == 0 && min_one_batch => 0,
        Rest::None | Rest::Loading => part.record_bytes,
        Rest::BeyondLimit => part.record_bytes.max(max_bytes),
        Rest::InLaterSegments => usize::MAX,
    };
    if let Some(follower) = job.follower {
        partitions
            .storage
            .note_sent(&hosted, follower.node, item.offset, part.record_bytes);
    }
    let is_copied = job.follower.is_some() && part.record_bytes > 0;
    if is_copied && partitions.is_limited(&hosted, Copies::ToFollowers) {
        partitions.count_copied(&hosted, Copies::ToFollowers, part.record_bytes as u64);
        available_bytes = usize::MAX; // The read after a wait would count them again.
    }
    let is_loading = matches!(found.rest, Rest::Loading);
    let is_behind = part.record_bytes > 0 && !matches!(found.rest, Rest::None) || is_loading;
    let end = match (job.follower, subscriber) {
        (Some(_), _) => found.offsets.log_end,
        (None, None) if is_loading => found.end,
        (None, None) => found.offsets.high_watermark,
        // New records need no sync for a consumer that is behind, so they may bring no news.
        (None, Some(_)) if is_behind => ReadResult::UNWATCHED,
        (None, Some(_)) => {
            await_records(partitions, &hosted);
            if job.read_committed {
                found.offsets.last_stable
            } else {
                found.offsets.high_watermark
            }
        }
    };
    Ok(Read {
        part,
        end,
        available_bytes,
    })
}

/// Checks the client's epochs, and returns the partition's offsets. The fetch of a follower says what it has.
fn begin(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    item: &FetchItem,
    follower: Option<Follower>,
) -> Result<FetchPart, ErrorCode> {
    let state = hosted.state.borrow();
    if let Some(error) = state.unavailable() {
        return Err(error);
    }
    state.check_leader_epoch(known(item.current_leader_epoch))?;
    let last_epoch = known(item.last_fetched_epoch);
    let check = match (follower, last_epoch) {
        (Some(follower), _) => {
            drop(state);
            partitions.fetched_by(hosted, follower, item, last_epoch)?
        }
        (None, Some(epoch)) => state.check_last_fetched_epoch(epoch, item.offset)?,
        (None, None) => EpochCheck::Agrees,
    };
    let diverging = match check {
        EpochCheck::Diverges(end) => Some((end.epoch, end.end_offset)),
        EpochCheck::Agrees => None,
    };
    let offsets = hosted.state.borrow().offsets();
    Ok(FetchPart {
        error: ErrorCode::None,
        high_watermark: offsets.high_watermark.get(),
        last_stable_offset: offsets.last_stable.get(),
        log_start_offset: offsets.log_start.get(),
        diverging,
        pieces: Vec::new(),
        record_bytes: 0,
        aborted: Vec::new(),
        unread: false,
        leader: None,
        closest: None,
    })
}

/// An epoch of a fetch request. A negative one means "no epoch".
fn known(epoch: i32) -> Option<LeaderEpoch> {
    (epoch >= 0).then_some(LeaderEpoch(epoch))
}
