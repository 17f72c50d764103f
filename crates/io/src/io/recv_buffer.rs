//! The receive buffer of a connection. It splits received bytes into frames without copying them.
//!
//! Memory grows with the bytes that have arrived, never with the length that a frame claims. After a complete large
//! frame, the connection gets room for another of that size at once.

use bytes::Bytes;

use super::shared_buffer::SharedBuffer;

/// The received bytes of one connection. Holds no memory while it is empty.
#[derive(Debug, Default)]
pub struct RecvBuffer {
    bytes: SharedBuffer,
    /// The length of the current frame, once its first bytes have arrived.
    expected: Option<usize>,
    last_frame: usize,
    /// If memory is short, the most bytes of one receive, up to 64 KiB. The buffer then gets no room in advance.
    #[doc(hidden)]
    pub step_bytes: Option<usize>,
}

/// Frames smaller than this always arrive through the shared landing buffer.
const LARGE_FRAME: usize = 64 * 1024;

impl RecvBuffer {
    pub fn new() -> RecvBuffer {
        RecvBuffer::default()
    }

    /// Returns the next complete frame, or `None` if it has not fully arrived.
    ///
    /// `frame_len` receives the buffered bytes and returns the length of the first frame, including its length prefix.
    /// It returns `None` if the prefix is incomplete, or an error.
    pub fn next_frame<E>(
        &mut self,
        frame_len: impl FnOnce(&[u8]) -> Result<Option<usize>, E>,
    ) -> Result<Option<Bytes>, E> {
        let known = match self.expected {
            Some(len) => Some(len),
            None => frame_len(&self.bytes)?,
        };
        let Some(len) = known else {
            return Ok(None);
        };
        if len > self.bytes.len() {
            self.expect(len);
            return Ok(None);
        }
        let frame = self.bytes.split_to(len).freeze();
        self.expected = None;
        self.last_frame = len;
        // Otherwise the rest would keep the memory of the whole frame in use.
        if self.bytes.is_empty() || len >= LARGE_FRAME {
            let rest = std::mem::take(&mut self.bytes);
            self.extend(&rest);
        }
        Ok(Some(frame))
    }

    /// Makes room for more of a frame of `len` bytes. The buffer doubles, or grows to the size of the connection's last
    /// frame.
    fn expect(&mut self, len: usize) {
        self.expected = Some(len);
        let missing = len - self.bytes.len();
        let deserved = self.bytes.len().max(self.last_frame);
        let room = self.bytes.capacity() - self.bytes.len();
        if room < missing.min(LARGE_FRAME) && self.step_bytes.is_none() {
            self.bytes.reserve(missing.min(deserved));
        }
    }

    /// The length of the current frame, if its first bytes have arrived.
    pub fn expected_bytes(&self) -> Option<usize> {
        self.expected
    }

    /// The received bytes that are not split off yet.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub fn len_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// True if the buffer is empty.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The memory that the buffer uses, including room for further bytes.
    pub fn held_bytes(&self) -> usize {
        self.bytes.reserved_bytes()
    }

    /// Adds received bytes.
    pub fn extend(&mut self, bytes: &[u8]) {
        match self.step_bytes {
            None => self.bytes.reserve(bytes.len()),
            Some(_) => self.bytes.reserve_unrecycled(bytes.len()),
        }
        self.bytes.extend_from_slice(bytes);
    }

    /// True if a large frame probably begins with the next byte. If its length is received first, the rest goes
    /// directly to its final place.
    #[cfg(not(feature = "sim"))]
    pub(super) fn wants_length_first(&self) -> bool {
        self.bytes.is_empty() && self.last_frame >= LARGE_FRAME
    }

    /// Room to receive the rest of a large frame in place, if such a frame is arriving.
    #[cfg(not(feature = "sim"))]
    pub(super) fn room_for_large(&mut self) -> Option<&mut [std::mem::MaybeUninit<u8>]> {
        let missing = self.expected?.checked_sub(self.bytes.len())?;
        if missing < LARGE_FRAME / 2 {
            return None;
        }
        let spare = self.bytes.spare_capacity_mut();
        let len = spare.len().min(missing);
        (len > 0).then(|| &mut spare[..len])
    }

    /// Takes over `len` bytes that were received into [`Self::room_for_large`].
    ///
    /// # Safety
    /// The first `len` bytes of that room have been written since.
    #[cfg(not(feature = "sim"))]
    pub(super) unsafe fn received(&mut self, len: usize) {
        let filled = self.bytes.len() + len;
        assert!(filled <= self.bytes.capacity());
        // SAFETY: within the capacity, and the caller has initialised the new part.
        unsafe { self.bytes.set_len(filled) };
    }
}

#[cfg(all(test, not(feature = "sim")))]
mod tests;
