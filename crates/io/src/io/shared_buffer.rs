//! Recycled memory for bytes that are passed on as [`Bytes`], such as frames.

use std::ops::{Deref, DerefMut};

use bytes::{Bytes, BytesMut};

use crate::base::free_lists;
use crate::base::recycle::{self, Recyclable};

free_lists! {
    static BUFFERS: Memory;
}

/// A buffer that is recycled when it and all bytes that were split off are dropped, on whichever thread that happens.
#[derive(Debug, Default)]
pub struct SharedBuffer(Memory);

#[derive(Debug, Default)]
struct Memory {
    bytes: BytesMut,
    /// The size of the whole allocation, or 0 if it is not to be recycled.
    capacity: usize,
    /// The part of that size that was not asked for.
    rounding: usize,
}

impl SharedBuffer {
    pub fn copy_of(bytes: &[u8]) -> Bytes {
        let mut buffer = SharedBuffer::default();
        buffer.reserve(bytes.len());
        buffer.extend_from_slice(bytes);
        buffer.split().freeze()
    }

    /// Makes room for `additional` bytes. The capacity may be rounded up to a size class.
    pub(super) fn reserve(&mut self, additional: usize) {
        let needed = self.len() + additional;
        if needed <= self.0.bytes.capacity() {
            return;
        }
        if !recycle::covers(needed) {
            return self.reserve_unrecycled(additional);
        }
        let mut larger = SharedBuffer(BUFFERS.take(needed));
        larger.0.rounding = larger.0.capacity - needed;
        larger.extend_from_slice(self);
        *self = larger;
    }

    /// Makes room for `additional` bytes without that rounding.
    pub(super) fn reserve_unrecycled(&mut self, additional: usize) {
        if self.len() + additional > self.0.bytes.capacity() {
            (self.0.capacity, self.0.rounding) = (0, 0);
            self.0.bytes.reserve(additional);
        }
    }

    /// The capacity without that rounding. Limits do not count the allocator's rounding either.
    pub(super) fn reserved_bytes(&self) -> usize {
        let Memory {
            bytes, rounding, ..
        } = &self.0;
        bytes.capacity().saturating_sub(*rounding).max(bytes.len())
    }
}

impl Deref for SharedBuffer {
    type Target = BytesMut;

    #[inline]
    fn deref(&self) -> &BytesMut {
        &self.0.bytes
    }
}

impl DerefMut for SharedBuffer {
    #[inline]
    fn deref_mut(&mut self) -> &mut BytesMut {
        &mut self.0.bytes
    }
}

impl Drop for SharedBuffer {
    #[inline]
    fn drop(&mut self) {
        if self.0.capacity > 0 {
            BUFFERS.keep(std::mem::take(&mut self.0));
        }
    }
}

impl Recyclable for Memory {
    fn with_capacity(capacity: usize) -> Memory {
        let bytes = BytesMut::with_capacity(capacity);
        Memory {
            bytes,
            capacity,
            rounding: 0,
        }
    }

    fn capacity(&self) -> usize {
        self.capacity
    }

    fn clear(&mut self) -> usize {
        self.bytes.clear();
        self.capacity
    }

    fn reclaim(&mut self) -> bool {
        self.bytes.try_reclaim(self.capacity)
    }
}

#[test]
fn memory_is_reused_only_after_its_bytes_are_dropped() {
    let run = || {
        recycle::enable();
        let first = SharedBuffer::copy_of(b"first");
        let second = SharedBuffer::copy_of(b"other");
        assert_eq!((&first[..], &second[..]), (&b"first"[..], &b"other"[..]));
        let address = second.as_ptr();
        std::thread::spawn(|| drop(second)).join().unwrap();
        let third = SharedBuffer::copy_of(b"third");
        assert_eq!((third.as_ptr(), &third[..]), (address, &b"third"[..]));
        assert_eq!(first, b"first"[..]);
    };
    std::thread::spawn(run).join().unwrap();
}
