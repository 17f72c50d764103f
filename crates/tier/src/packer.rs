//! Turns the file of a segment into its three objects. It verifies each batch, and builds the indexes from what it has read.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::base::{LeaderEpoch, Offset, ReadAt};
use crate::error::{Result, SegmentError};
use crate::indexes::Indexes;
use crate::limits::{CHUNK_BYTES_MAX, CHUNK_BYTES_MIN, INDEXES_BYTES_MAX, LOAD_BYTES_MAX};
use crate::log::files::format_leader_epochs;
use crate::log::index::index_files;
use crate::log::transactions::{AbortedTxn, encode_aborted};
use crate::log::{ActiveSegment, BatchInfo, LeaderEpochs, LogConfig};
use crate::manifest::Manifest;
use crate::markers::OpenTransactions;
use crate::protocol::crc::crc32c;
use crate::protocol::records::{BatchHeader, Codec, HEADER_BYTES};
use crate::segment::RemoteSegment;
use crate::settings::{Compression, RemoteSettings};
use crate::window::next_batch;

/// The bytes that are read and verified together, while they are in the processor's cache.
const STEP_BYTES: usize = 256 << 10;

/// What the objects need beyond the file.
pub struct Sources {
    pub segment: Arc<RemoteSegment>,
    /// The snapshot of the producers at its end.
    pub producers: Vec<u8>,
    /// The log's epochs up to its end.
    pub history: LeaderEpochs,
    pub aborted: Vec<AbortedTxn>,
}

impl Sources {
    /// Equal for two attempts in one leader epoch that would upload the same bytes if they had the same id and time.
    pub fn fingerprint(&self, epoch: LeaderEpoch) -> u64 {
        let segment = &self.segment;
        let mut hasher = DefaultHasher::new();
        let place = (segment.start.get(), segment.end.get(), segment.size_bytes);
        (epoch.get(), place, segment.max_timestamp.0).hash(&mut hasher);
        (&self.producers, encode_aborted(&self.aborted)).hash(&mut hasher);
        format_leader_epochs(self.history.entries()).hash(&mut hasher);
        hasher.finish()
    }
}

/// The two small objects.
pub struct Descriptions {
    pub indexes: Vec<u8>,
    pub manifest: Vec<u8>,
    pub log_bytes: u64,
}

pub struct Packer<R> {
    file: R,
    sources: Sources,
    compression: Compression,
    chunk_bytes: u32,
    /// Bytes of the file that are not passed on yet. The first ones are verified.
    pending: BytesMut,
    verified: usize,
    read_bytes: usize,
    next_offset: Offset,
    indexed: ActiveSegment,
    open: OpenTransactions,
    /// Compressed chunks that are not passed on yet, and the ends of all.
    frames: BytesMut,
    frame_ends: Vec<u64>,
}

impl<R: ReadAt> Packer<R> {
    pub fn new(file: R, sources: Sources, settings: &RemoteSettings) -> Packer<R> {
        let segment = &sources.segment;
        Packer {
            file,
            compression: settings.compression,
            chunk_bytes: settings.chunk_bytes.clamp(CHUNK_BYTES_MIN, CHUNK_BYTES_MAX),
            pending: BytesMut::new(),
            verified: 0,
            read_bytes: 0,
            next_offset: segment.start,
            indexed: ActiveSegment::empty(segment.start, segment.begun),
            open: OpenTransactions::default(),
            frames: BytesMut::new(),
            frame_ends: Vec::new(),
            sources,
        }
    }

    /// Offers the memory of an earlier part for the next one. New memory costs a quarter of a copy's CPU time, to clear its pages.
    pub fn reuse(&mut self, mut memory: BytesMut) {
        if self.compression == Compression::Never && memory.capacity() > self.pending.capacity() {
            memory.clear();
            memory.extend_from_slice(&self.pending);
            self.pending = memory;
        }
    }

    /// The next part of the object `.log`. Only the last one is shorter.
    #[doc(hidden)]
    pub fn pack_part(&mut self, part_bytes: usize) -> Result<Bytes> {
        if self.compression == Compression::OfPlainBatches {
            self.verify_at_least(1)?;
            let first = BatchHeader::parse(&self.pending).map_err(SegmentError::FirstBatch)?;
            self.compression = match first.attributes.codec() {
                Some(Codec::None) => Compression::Always,
                _ => Compression::Never,
            };
        }
        if self.compression == Compression::Never {
            return self.take(part_bytes);
        }
        while self.frames.len() < part_bytes && !self.is_read() {
            let chunk = self.take(self.chunk_bytes as usize)?;
            let frame = zstd::bulk::compress(&chunk, 0).map_err(SegmentError::Compress)?;
            let before = self.frame_ends.last().copied().unwrap_or(0);
            self.frame_ends.push(before + frame.len() as u64);
            self.frames.extend_from_slice(&frame);
        }
        let len = part_bytes.min(self.frames.len());
        Ok(self.frames.split_to(len).freeze())
    }

    /// True after the last part.
    pub fn is_done(&self) -> bool {
        self.is_read() && self.frames.is_empty()
    }

    fn is_read(&self) -> bool {
        self.unread_bytes() == 0 && self.pending.is_empty()
    }

    fn unread_bytes(&self) -> usize {
        self.sources.segment.size_bytes as usize - self.read_bytes
    }

    fn take(&mut self, bytes: usize) -> Result<Bytes> {
        self.verify_at_least(bytes)?;
        let len = bytes.min(self.verified);
        self.verified -= len;
        Ok(self.pending.split_to(len).freeze())
    }

    fn verify_at_least(&mut self, bytes: usize) -> Result<()> {
        let wanted = (bytes + 2 * STEP_BYTES).saturating_sub(self.pending.len());
        self.pending.reserve(wanted.min(self.unread_bytes()));
        let config = LogConfig::default();
        while self.verified < bytes && self.unread_bytes() > 0 {
            self.read_step()?;
            while self.has_batch() {
                let start = self.sources.segment.start;
                let end = (self.sources.segment.end).min(start.plus(1 << 31));
                let batch = next_batch(&self.pending[self.verified..], self.next_offset..end)?;
                if let Some(abort) = self.open.note(&batch)
                    && !abort.is_in(&self.sources.aborted)
                {
                    return Err(SegmentError::MissingAbort {
                        marker: abort.marker,
                    });
                }
                let (info, header) = (BatchInfo::from(&batch), batch.header());
                let now = self.sources.segment.begun;
                self.indexed.push(&config, now, &info, header.last_offset());
                self.next_offset = header.next_offset();
                self.verified += header.size_bytes();
            }
        }
        Ok(())
    }

    /// True if the unverified bytes begin with a whole batch, or with damage.
    fn has_batch(&self) -> bool {
        let rest = &self.pending[self.verified..];
        let size = BatchHeader::parse(rest).map_or(HEADER_BYTES, |it| it.size_bytes());
        let is_hopeless = self.unread_bytes() == 0 || size as u64 > LOAD_BYTES_MAX;
        !rest.is_empty() && (size <= rest.len() || is_hopeless)
    }

    fn read_step(&mut self) -> Result<()> {
        let mut filled = self.pending.len();
        let end = filled + STEP_BYTES.min(self.unread_bytes());
        self.pending.resize(end, 0);
        while filled < end {
            let read = (self.file).read_at(&mut self.pending[filled..], self.read_bytes as u64);
            match read.map_err(SegmentError::Read)? {
                0 => return Err(SegmentError::ShortFile),
                read => (filled, self.read_bytes) = (filled + read, self.read_bytes + read),
            }
        }
        Ok(())
    }

    /// Call it after the last part.
    #[doc(hidden)]
    pub fn finish(mut self) -> Result<Descriptions> {
        let largest = self.indexed.segment.max_time_entry();
        self.indexed.index.finish(largest);
        let files = index_files(&self.indexed.index, &[]);
        let epochs = format_leader_epochs(self.sources.history.entries());
        let (indexes, places) = Indexes {
            offsets: &files[0].1,
            times: &files[1].1,
            producers: &self.sources.producers,
            epochs: epochs.as_bytes(),
            aborted: &encode_aborted(&self.sources.aborted),
        }
        .join();
        if indexes.len() as u64 > INDEXES_BYTES_MAX {
            return Err(SegmentError::IndexesTooLarge);
        }
        let manifest = Manifest {
            size_bytes: self.sources.segment.size_bytes,
            chunk_bytes: self.chunk_bytes,
            frame_ends: Some(self.frame_ends).filter(|it| !it.is_empty()),
            indexes: places,
            indexes_checksum: Some(crc32c(&indexes)),
        };
        Ok(Descriptions {
            indexes,
            log_bytes: manifest.log_bytes(),
            manifest: manifest.encode(&self.sources.segment)?,
        })
    }
}

#[cfg(test)]
mod tests;
