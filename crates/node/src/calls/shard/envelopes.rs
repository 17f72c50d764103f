//! The calls for the produce and fetch requests of clients, whose memory is [recycled](crate::base::recycle).
//!
//! Recycled memory must return to its thread. So the caller provides the lists for the results as well, and the owner sends the
//! whole envelope back as its reply. The lists of an envelope grow on demand and keep their capacity.

use std::sync::Arc;

use crate::base::recycle::Recyclable;
use crate::base::{MonoMs, Offset, TopicPartition};
use crate::calls::shard::{FetchJob, FetchPart, FetchResult, ProduceJob, ProduceResult, WatchJob};
use crate::fetch_session::news::{News, Slot};
use crate::io::send_queue::Piece;
use crate::log::Writer;

/// The pieces for which a recycled envelope keeps room, for each partition: a megabyte, in chunks of growing size.
const PIECES_PER_PARTITION_MAX: usize = 16;

/// The batches of a request for one owner, and their results.
pub struct Appends {
    /// The owner takes the items out.
    pub job: ProduceJob,
    /// The principal for which the producers count.
    pub writer: Writer,
    /// The port of the client's end of its connection.
    pub port: u16,
    /// The index of each item in the request.
    pub places: Vec<usize>,
    pub results: Vec<ProduceResult>,
    /// The size class: the request has at most this many partitions.
    capacity: usize,
}

impl From<ProduceJob> for Appends {
    fn from(job: ProduceJob) -> Appends {
        Appends {
            job,
            ..Appends::with_capacity(0)
        }
    }
}

impl Recyclable for Appends {
    fn with_capacity(capacity: usize) -> Appends {
        Appends {
            job: ProduceJob {
                version: 0,
                acks: 0,
                timeout_ms: 0,
                internal_allowed: false,
                items: Vec::new(),
            },
            writer: Writer::UNKNOWN,
            port: 0,
            places: Vec::new(),
            results: Vec::new(),
            capacity,
        }
    }

    #[inline]
    fn capacity(&self) -> usize {
        self.capacity
    }

    #[inline]
    fn clear(&mut self) -> usize {
        empty(&mut self.job.items) + empty(&mut self.places) + empty(&mut self.results)
    }
}

/// The partitions of a fetch that one shard owns, and their records.
pub struct Reads {
    pub job: FetchJob,
    /// The session that is to hear of the next change of each partition.
    pub news: Option<Arc<News>>,
    /// With `news`, the session's number for each item.
    pub slots: Vec<Slot>,
    /// The index of each item in the request.
    pub places: Vec<usize>,
    pub results: Vec<ReadResult>,
    /// The records of all results, in their order.
    pub pieces: Vec<Piece>,
    /// The bytes that count towards `min_bytes`. They include those that a limit has kept out of the results.
    pub available_bytes: usize,
    /// The size class: the fetch has at most this many partitions.
    capacity: usize,
}

pub struct ReadResult {
    /// Its own list of pieces is empty.
    pub part: FetchPart,
    /// The number of [`Reads::pieces`] that belong to it.
    pub piece_count: usize,
    /// The offset from which on records are new to the read: the high watermark, or for a follower the log's end. With
    /// [`Reads::news`], it is the end of what the client may read.
    pub end: Offset,
}

impl ReadResult {
    /// The end of a partition that the session must read again without news.
    pub const UNWATCHED: Offset = Offset(i64::MAX);
}

impl Reads {
    pub fn into_result(self) -> FetchResult {
        let mut pieces = self.pieces.into_iter();
        let parts = self.results.into_iter().map(|result| FetchPart {
            pieces: pieces.by_ref().take(result.piece_count).collect(),
            ..result.part
        });
        FetchResult {
            parts: parts.collect(),
        }
    }
}

impl From<FetchJob> for Reads {
    fn from(job: FetchJob) -> Reads {
        Reads {
            job,
            ..Reads::with_capacity(0)
        }
    }
}

impl Recyclable for Reads {
    fn with_capacity(capacity: usize) -> Reads {
        Reads {
            job: FetchJob {
                items: Vec::new(),
                max_bytes: 0,
                min_bytes: 0,
                deadline: None,
                read_committed: false,
                is_impatient: false,
                follower: None,
                rack: None,
            },
            news: None,
            slots: Vec::new(),
            places: Vec::new(),
            results: Vec::new(),
            pieces: Vec::new(),
            available_bytes: 0,
            capacity,
        }
    }

    #[inline]
    fn capacity(&self) -> usize {
        self.capacity
    }

    #[inline]
    fn clear(&mut self) -> usize {
        (self.news, self.job.rack) = (None, None);
        self.available_bytes = 0;
        self.pieces.clear();
        self.pieces
            .shrink_to(PIECES_PER_PARTITION_MAX * self.capacity);
        let asked = empty(&mut self.job.items) + empty(&mut self.slots) + empty(&mut self.places);
        asked + empty(&mut self.results) + empty(&mut self.pieces)
    }
}

/// A watch is usually cancelled, and then has no reply that could return its list. So the caller shares the list with the owner, which
/// drops it as soon as it has registered the watch.
#[derive(Clone)]
pub struct SharedWatch(pub Arc<WatchJob>);

impl Recyclable for SharedWatch {
    fn with_capacity(capacity: usize) -> SharedWatch {
        SharedWatch(Arc::new(WatchJob {
            seen: Vec::with_capacity(capacity),
            follower: None,
            deadline: MonoMs(0),
        }))
    }

    fn capacity(&self) -> usize {
        self.0.seen.capacity()
    }

    fn clear(&mut self) -> usize {
        self.capacity() * size_of::<(TopicPartition, Offset)>() + size_of::<WatchJob>()
    }

    fn reclaim(&mut self) -> bool {
        Arc::get_mut(&mut self.0)
            .map(|it| it.seen.clear())
            .is_some()
    }
}

/// Clears a list, and returns the size of its memory.
#[inline]
fn empty<T: 'static>(list: &mut Vec<T>) -> usize {
    Recyclable::clear(list)
}
