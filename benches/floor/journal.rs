//! Makes appends durable: one direct, synchronous write for each round, into a file that was written before.
//!
//! The file has two halves, and each has its copy in memory. When one is full, other threads write its small appends to the
//! segments, in one piece for each partition, and sync them. Large appends are written only once, so they stay in the journal.

use std::fs::{File, OpenOptions};
use std::io;
use std::mem;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};

use crate::{Pages, open_direct, page_up};

const HALF_BYTES: usize = 128 << 20;

/// From this size on, a second write of an append costs more than a sync of its own segment.
const LARGE_BYTES: usize = 32 << 10;

/// The number of segments that are written at the same time.
const WRITERS: usize = 4;

/// The place of an append. `at` counts through all laps of the journal.
#[derive(Clone, Copy)]
pub(super) struct Span {
    at: usize,
    pub(super) len: usize,
}

impl Span {
    fn within(self, half: &Pages) -> &[u8] {
        &half.filled()[self.at % HALF_BYTES..][..self.len]
    }
}

struct Segment {
    file: File,
    end: AtomicU64,
}

pub(super) struct Journal {
    file: File,
    open: Pages,
    before: Arc<Pages>,
    /// The position of `open`, and the bytes in it that are used and that are durable.
    start: usize,
    used: usize,
    durable: usize,
    segments: Arc<[Segment]>,
    /// By partition, the appends that its segment lacks.
    owed: Vec<Vec<Span>>,
    checkpoint: Option<JoinHandle<io::Result<()>>>,
}

impl Journal {
    pub(super) fn create(directory: &Path, partitions: usize) -> io::Result<Journal> {
        let path = directory.join("journal");
        let filling = open_direct(&path)?;
        let (mut open, mut before) = (Pages::new(HALF_BYTES), Pages::new(HALF_BYTES));
        for (half, at) in [(&mut open, 0), (&mut before, HALF_BYTES)] {
            half.bytes().fill(1);
            filling.write_all_at(half.bytes(), at as u64)?;
        }
        filling.sync_all()?;
        let segment = |partition| {
            let file = open_direct(&directory.join(format!("{partition}.log")))?;
            let end = AtomicU64::new(0);
            Ok(Segment { file, end })
        };
        Ok(Journal {
            // O_DSYNC is RWF_DSYNC for each write.
            file: OpenOptions::new()
                .write(true)
                .custom_flags(libc::O_DIRECT | libc::O_DSYNC)
                .open(path)?,
            open,
            before: Arc::new(before),
            start: 0,
            used: 0,
            durable: 0,
            segments: (0..partitions).map(segment).collect::<io::Result<_>>()?,
            owed: vec![Vec::new(); partitions],
            checkpoint: None,
        })
    }

    /// Adds the bytes to the round, and returns their copy.
    pub(super) fn append(
        &mut self,
        partition: usize,
        bytes: &[u8],
    ) -> io::Result<(Span, &mut [u8])> {
        let len = bytes.len();
        if self.used + len > HALF_BYTES {
            self.turn_over()?;
        }
        let at = self.start + self.used;
        if len < LARGE_BYTES {
            self.owed[partition].push(Span { at, len });
        }
        let copy = &mut self.open.bytes()[self.used..][..len];
        copy.copy_from_slice(bytes);
        self.used += len;
        Ok((Span { at, len }, copy))
    }

    /// Ends the round.
    pub(super) fn commit(&mut self) -> io::Result<()> {
        self.used = page_up(self.used);
        let at = (self.start + self.durable) % (2 * HALF_BYTES);
        let round = &self.open.bytes()[self.durable..self.used];
        self.durable = self.used;
        self.file.write_all_at(round, at as u64)
    }

    /// True if the append is still in memory.
    pub(super) fn has(&self, span: Span) -> bool {
        span.at + HALF_BYTES >= self.start
    }

    pub(super) fn read(&self, span: Span) -> &[u8] {
        match span.at >= self.start {
            true => span.within(&self.open),
            false => span.within(&self.before),
        }
    }

    /// Writes all that the segments lack, so that a short measurement pays for it, too.
    pub(super) fn settle(&mut self) -> io::Result<()> {
        self.await_checkpoint()?;
        write_segments(&self.segments, &self.owed, &self.open)?;
        self.owed.iter_mut().for_each(Vec::clear);
        Ok(())
    }

    fn turn_over(&mut self) -> io::Result<()> {
        self.commit()?;
        self.await_checkpoint()?;
        let free = Arc::get_mut(&mut self.before).expect("the checkpoint has ended");
        mem::swap(free, &mut self.open);
        (self.start, self.used, self.durable) = (self.start + HALF_BYTES, 0, 0);
        let owed = mem::replace(&mut self.owed, vec![Vec::new(); self.segments.len()]);
        let (segments, full) = (self.segments.clone(), self.before.clone());
        let write = move || write_segments(&segments, &owed, &full);
        self.checkpoint = Some(thread::spawn(write));
        Ok(())
    }

    fn await_checkpoint(&mut self) -> io::Result<()> {
        let running = self.checkpoint.take();
        running.map_or(Ok(()), |it| it.join().expect("no thread panics"))
    }
}

fn write_segments(segments: &[Segment], owed: &[Vec<Span>], half: &Pages) -> io::Result<()> {
    let all = segments.iter().zip(owed);
    let due: Vec<_> = all.filter(|(_, spans)| !spans.is_empty()).collect();
    thread::scope(|scope| {
        let shares = due.chunks(due.len().div_ceil(WRITERS).max(1));
        let start = |share| scope.spawn(move || write_share(share, half));
        let threads: Vec<_> = shares.map(start).collect();
        let mut ends = threads.into_iter().map(|thread| thread.join());
        ends.try_for_each(|end| end.expect("no thread panics"))
    })
}

/// All writes come before the first sync, so that the file system commits its own journal only once.
fn write_share(share: &[(&Segment, &Vec<Span>)], half: &Pages) -> io::Result<()> {
    let size = |spans: &[Span]| spans.iter().map(|span| span.len).sum::<usize>();
    let largest = share.iter().map(|(_, spans)| size(spans)).max();
    let mut pages = Pages::new(largest.unwrap_or(0));
    for (segment, spans) in share {
        let mut len = 0;
        for span in *spans {
            pages.bytes()[len..][..span.len].copy_from_slice(span.within(half));
            len += span.len;
        }
        let piece = &pages.bytes()[..page_up(len)];
        let at = segment.end.fetch_add(piece.len() as u64, Ordering::Relaxed);
        segment.file.write_all_at(piece, at)?;
    }
    share.iter().try_for_each(|(it, _)| it.file.sync_data())
}
