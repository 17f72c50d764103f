//! The send queue of a connection: pieces of memory, tail chunks and files, in order.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::chunk::ChunkSlice;
use super::segment_file::SegmentFile;
use crate::base::free_lists;

free_lists! {
    /// [`SendQueue::push_all`] returns its list here.
    #[doc(hidden)]
    pub static PIECES: Vec<Piece>;
    /// A [`Piece::Vec`] returns here when it is sent.
    #[doc(hidden)]
    pub static SENT_BYTES: Vec<u8>;
}

/// An empty queue keeps room for at most this many pieces. One response can have tens of thousands.
const IDLE_PIECES_MAX: usize = 128;

/// Bytes to send, from memory or from a file.
#[derive(Clone, Debug)]
pub enum Piece {
    /// Shared bytes.
    Bytes(Bytes),
    /// Bytes that only this connection uses.
    Vec(Vec<u8>),
    /// Bytes of a partition's tail.
    Chunk(ChunkSlice),
    /// A range of a segment, sent from the page cache. It should be resident: see
    /// [`residency`](super::residency).
    File {
        /// The file stays open until the range is sent.
        file: Arc<SegmentFile>,
        offset: u64,
        len: u64,
    },
}

impl Piece {
    /// The bytes of the piece on the wire.
    pub fn len_bytes(&self) -> u64 {
        match self {
            Piece::File { len, .. } => *len,
            memory => memory.memory().map_or(0, |bytes| bytes.len() as u64),
        }
    }

    /// The bytes, unless they are in a file.
    pub fn memory(&self) -> Option<&[u8]> {
        match self {
            Piece::Bytes(bytes) => Some(bytes),
            Piece::Vec(bytes) => Some(bytes),
            Piece::Chunk(bytes) => Some(bytes),
            Piece::File { .. } => None,
        }
    }
}

/// The pieces of a connection's responses that the socket has not taken yet.
#[derive(Debug, Default)]
pub struct SendQueue {
    pieces: VecDeque<Piece>,
    /// Bytes of the first piece that are sent.
    sent: u64,
    left: u64,
}

/// The next piece to send.
pub(super) enum Head<'a> {
    Memory,
    File {
        file: &'a SegmentFile,
        offset: u64,
        len: u64,
    },
}

impl SendQueue {
    pub fn new() -> SendQueue {
        SendQueue::default()
    }

    /// Adds a piece at the end. An empty piece is ignored.
    pub fn push(&mut self, piece: Piece) {
        let len = piece.len_bytes();
        if len > 0 {
            self.left += len;
            self.pieces.push_back(piece);
        }
    }

    /// Adds several pieces. Returns the number of their bytes.
    pub fn push_all(&mut self, mut pieces: Vec<Piece>) -> u64 {
        let before = self.len_bytes();
        if self.pieces.is_empty() {
            // The list itself becomes the queue, which then need not grow.
            pieces.retain(|piece| piece.len_bytes() > 0);
            self.left = pieces.iter().map(Piece::len_bytes).sum();
            PIECES.keep(std::mem::replace(&mut self.pieces, pieces.into()).into());
            return self.left;
        }
        self.pieces.reserve(pieces.len());
        pieces.drain(..).for_each(|piece| self.push(piece));
        PIECES.keep(pieces);
        self.len_bytes() - before
    }

    /// Bytes not yet sent.
    pub fn len_bytes(&self) -> u64 {
        self.left
    }

    /// True if everything is sent.
    pub fn is_empty(&self) -> bool {
        self.left == 0
    }

    /// The memory that only this queue keeps in use. Chunks and files are shared with other readers.
    #[doc(hidden)]
    pub fn owned_bytes(&self) -> usize {
        let owned = self.pieces.iter().map(|piece| match piece {
            Piece::Bytes(bytes) => bytes.len(),
            Piece::Vec(bytes) => bytes.capacity(),
            Piece::Chunk(_) | Piece::File { .. } => 0,
        });
        owned.sum::<usize>() + self.pieces.len() * size_of::<Piece>()
    }

    #[doc(hidden)]
    pub fn has_chunks(&self) -> bool {
        self.pieces.iter().any(|it| matches!(it, Piece::Chunk(_)))
    }

    pub(super) fn head(&self) -> Option<Head<'_>> {
        let piece = self.pieces.front()?;
        Some(match piece {
            Piece::File { file, offset, len } => Head::File {
                file,
                offset: offset + self.sent,
                len: len - self.sent,
            },
            _ => Head::Memory,
        })
    }

    /// The pieces of memory before the first file, without the bytes that were already sent.
    pub(super) fn front_memory(&self) -> impl Iterator<Item = &[u8]> {
        let pieces = self.pieces.iter().map_while(Piece::memory).enumerate();
        pieces.map(|(index, bytes)| match index {
            0 => &bytes[self.sent as usize..],
            _ => bytes,
        })
    }

    /// True if the piece at `index` is a file.
    #[cfg(not(feature = "sim"))]
    pub(super) fn is_file(&self, index: usize) -> bool {
        matches!(self.pieces.get(index), Some(Piece::File { .. }))
    }

    /// Removes `bytes` from the front, and frees the pieces that are sent. Returns how many of the bytes came from
    /// chunks.
    pub(super) fn advance(&mut self, mut bytes: u64) -> u64 {
        self.left -= bytes;
        let mut of_chunks = 0;
        while bytes > 0 {
            let Some(piece) = self.pieces.front() else {
                break;
            };
            let taken = bytes.min(piece.len_bytes() - self.sent);
            if matches!(piece, Piece::Chunk(_)) {
                of_chunks += taken;
            }
            bytes -= taken;
            self.sent += taken;
            if self.sent == piece.len_bytes() {
                if let Some(Piece::Vec(bytes)) = self.pieces.pop_front() {
                    SENT_BYTES.keep(bytes);
                }
                self.sent = 0;
            }
        }
        if self.left == 0 && self.pieces.capacity() > IDLE_PIECES_MAX {
            PIECES.keep(std::mem::take(&mut self.pieces).into());
        }
        of_chunks
    }
}
