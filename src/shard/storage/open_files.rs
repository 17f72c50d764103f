//! The open segment files of a shard. Their number is bounded: the least recently used file is closed first.

use std::cell::RefCell;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;

use crate::base::{Offset, TopicPartition};
use crate::io::segment_file::SegmentFile;
use crate::io::timer::sleep;
use crate::io::{blocking, clock};
use crate::limits::OPEN_FILES_WAIT_MS_MAX;
use crate::log::files::{FileKind, FileName};

/// The interval between checks for a free descriptor.
const ROOM_RETRY: Duration = Duration::from_millis(5);

/// The key of an open segment.
pub(crate) type SegmentKey = (TopicPartition, Offset);

/// The open files of a shard.
pub struct OpenFiles {
    open: RefCell<Open>,
    files_max: usize,
}

#[derive(Default)]
struct Open {
    files: FxHashMap<SegmentKey, (Arc<SegmentFile>, u64)>,
    uses: u64,
    /// Files that are being opened.
    opening: usize,
}

/// The place of a file that is being opened.
pub struct Opening<'a>(&'a OpenFiles);

impl Drop for Opening<'_> {
    fn drop(&mut self) {
        self.0.open.borrow_mut().opening -= 1;
    }
}

impl OpenFiles {
    /// Keeps at most about `files_max` files open. Files in use may exceed the limit.
    pub fn new(files_max: usize) -> OpenFiles {
        OpenFiles {
            open: RefCell::default(),
            files_max,
        }
    }

    pub(crate) fn max(&self) -> usize {
        self.files_max
    }

    /// The segment's file, if it is open.
    pub fn get(&self, key: SegmentKey) -> Option<Arc<SegmentFile>> {
        let mut open = self.open.borrow_mut();
        open.uses += 1;
        let uses = open.uses;
        open.files.get_mut(&key).map(|(file, last_used)| {
            *last_used = uses;
            file.clone()
        })
    }

    /// Returns the segment's file. If it is not open, a blocking thread opens it.
    pub async fn open(&self, key: SegmentKey, directory: &Path) -> io::Result<Arc<SegmentFile>> {
        if let Some(file) = self.get(key) {
            return Ok(file);
        }
        let _opening = self.room().await;
        let path = segment_path(directory, key.1, FileKind::Log);
        let file = blocking::run(move || SegmentFile::open_for_append(&path)).await?;
        Ok(self.insert(key, Arc::new(file)))
    }

    /// Waits until another file may be opened, at most [`OPEN_FILES_WAIT_MS_MAX`].
    pub async fn room(&self) -> Opening<'_> {
        let until = clock::now().mono.plus_ms(OPEN_FILES_WAIT_MS_MAX);
        while !self.open.borrow_mut().has_room(self.files_max) && clock::now().mono < until {
            sleep(ROOM_RETRY).await;
        }
        self.open.borrow_mut().opening += 1;
        Opening(self)
    }

    /// True if a response that holds so many files may take another one. It gives none back before it is complete, so it must
    /// never wait for room, and must leave some for the writers.
    pub fn may_hold_more(&self, held: usize) -> bool {
        held < self.files_max / 2 && self.open.borrow_mut().has_room(self.files_max)
    }

    /// Adds a file and returns it. If the key already has a file, this returns that one instead.
    pub fn insert(&self, key: SegmentKey, file: Arc<SegmentFile>) -> Arc<SegmentFile> {
        let mut open = self.open.borrow_mut();
        open.uses += 1;
        let uses = open.uses;
        let kept = open.files.entry(key).or_insert((file, uses)).0.clone();
        if open.files.len() > self.files_max {
            open.close_unused(self.files_max);
        }
        kept
    }

    /// Closes a segment's file once its last reader has finished.
    pub fn forget(&self, key: SegmentKey) {
        self.open.borrow_mut().files.remove(&key);
    }

    /// Closes all files of a partition in the same way.
    pub fn forget_partition(&self, partition: TopicPartition) {
        self.open
            .borrow_mut()
            .files
            .retain(|(owner, _), _| *owner != partition);
    }
}

impl Open {
    /// True if another file may be opened. If needed, this closes an unused one.
    fn has_room(&mut self, files_max: usize) -> bool {
        if self.files.len() + self.opening < files_max {
            return true;
        }
        self.close_unused(files_max);
        self.files.len() + self.opening < files_max
    }

    /// Closes the least recently used eighth of the unused files. Closing many at once keeps this search rare.
    fn close_unused(&mut self, files_max: usize) {
        let mut idle: Vec<(u64, SegmentKey)> = self
            .files
            .iter()
            .filter(|(_, (file, _))| Arc::strong_count(file) == 1)
            .map(|(key, (_, last_used))| (*last_used, *key))
            .collect();
        idle.sort_unstable_by_key(|(last_used, _)| *last_used);
        for (_, key) in idle.into_iter().take(files_max / 8 + 1) {
            self.files.remove(&key);
        }
    }
}

/// The path of a segment's file of this kind.
pub(crate) fn segment_path(directory: &Path, base: Offset, kind: FileKind) -> PathBuf {
    directory.join(FileName::new(base, kind).to_string())
}
