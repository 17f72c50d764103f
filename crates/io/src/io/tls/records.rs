//! Turns plain bytes into the records of a TLS session, and back. It needs no socket.

use std::cell::RefCell;
use std::io::{self, BufRead, IoSlice, Write};

use rustls::Connection;

use super::faults::Fault;
use crate::base::ReadAt;
use crate::io::send_queue::{Head, SendQueue};

/// The bytes that are encrypted together, and then sent: a few records.
pub const CHUNK_BYTES: usize = 64 * 1024;
/// Unused bytes at the start of a buffer. Large buffers begin at a page, and a record adds 5 to 13 bytes before its text. But on AMD's
/// Zen 3 with an older glibc, a copy is twenty times slower if its target is 1 to 31 bytes further into its page than its source.
const SKEW_BYTES: usize = 128;

thread_local! {
    /// Bytes of a file on their way to the session.
    static READ: RefCell<Box<[u8]>> = RefCell::new(vec![0; SKEW_BYTES + CHUNK_BYTES].into());
}

/// Encrypts the next bytes of the queue, and returns their number. The session keeps the records until they are sent.
pub fn encrypt(session: &mut Connection, queue: &mut SendQueue) -> io::Result<usize> {
    let taken = match queue.head() {
        None => return Ok(0),
        Some(Head::Memory) => {
            // Small pieces share a record. Each record costs an allocation and a tag on both sides.
            let mut room = CHUNK_BYTES;
            let parts = queue.front_memory().map_while(|bytes| {
                let len = bytes.len().min(room);
                room -= len;
                (len > 0).then(|| IoSlice::new(&bytes[..len]))
            });
            session
                .writer()
                .write_vectored(&parts.collect::<Vec<_>>())?
        }
        Some(Head::File { file, offset, len }) => READ.with_borrow_mut(|buffer| {
            let bytes = &mut buffer[SKEW_BYTES..][..len.min(CHUNK_BYTES as u64) as usize];
            if file.read_at(bytes, offset)? < bytes.len() {
                // The file is shorter than the frame's length says, so the connection must end.
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            session.writer().write(bytes)
        })?,
    };
    if taken == 0 {
        return Err(io::ErrorKind::WriteZero.into());
    }
    queue.advance(taken as u64);
    Ok(taken)
}

/// Decrypts received bytes for `take`. Returns the number of decrypted bytes, and true if the peer has ended the
/// session.
pub(super) fn decrypt(
    session: &mut Connection,
    mut bytes: &[u8],
    mut take: impl FnMut(&[u8]),
) -> io::Result<(usize, bool)> {
    let mut decrypted = 0;
    while !bytes.is_empty() {
        if session.read_tls(&mut bytes)? == 0 {
            return Ok((decrypted, true));
        }
        let state = session.process_new_packets().map_err(Fault)?;
        let mut left = state.plaintext_bytes_to_read();
        while left > 0 {
            let mut reader = session.reader();
            let piece = reader.fill_buf()?;
            take(piece);
            let len = piece.len();
            reader.consume(len);
            decrypted += len;
            left = left.saturating_sub(len.max(1));
        }
        if state.peer_has_closed() {
            return Ok((decrypted, true));
        }
    }
    Ok((decrypted, false))
}
