//! Zero-copy sends to a socket. No other module makes these system calls.
//!
//! Memory is sent by one sendmsg with several buffers. A file range is sent by sendfile from the page cache. Neither
//! call blocks: a full socket returns at once.

use std::io::{self, IoSlice};
use std::os::fd::RawFd;

use crate::io::segment_file::SegmentFile;
use crate::io::send_queue::{Head, SendQueue};
use crate::io::traffic::SocketCounters;

/// The maximum number of pieces in one sendmsg.
const GATHER_MAX: usize = 64;
/// The maximum number of bytes of one sendfile. Larger values were not faster in measurements.
const SENDFILE_BYTES: u64 = 512 * 1024;

/// The result of one attempt to send.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Attempt {
    /// The number of bytes that the socket accepted. If that is less than offered, the socket may still have room:
    /// sendfile also stops for other reasons. So try again, because no event will report the room.
    Sent(u64),
    /// The socket is full. An event reports when it has room.
    Full,
}

/// Sends as much of the front of the queue as one system call takes.
pub(super) fn send_front(
    fd: RawFd,
    queue: &mut SendQueue,
    counters: &mut SocketCounters,
) -> io::Result<Attempt> {
    counters.send_calls += 1;
    let (sent, from_file) = match queue.head() {
        None => return Ok(Attempt::Sent(0)),
        Some(Head::Memory) => (send_memory(fd, queue), false),
        Some(Head::File { file, offset, len }) => (send_file(fd, file, offset, len), true),
    };
    let sent = match sent {
        Ok(sent) => sent,
        Err(error) => {
            return match error.kind() {
                io::ErrorKind::WouldBlock => Ok(Attempt::Full),
                io::ErrorKind::Interrupted => Ok(Attempt::Sent(0)),
                _ => Err(error),
            };
        }
    };
    let of_chunks = queue.advance(sent);
    match from_file {
        true => counters.sent_from_files += sent,
        false => {
            counters.sent_from_chunks += of_chunks;
            counters.sent_from_memory += sent - of_chunks;
        }
    }
    Ok(Attempt::Sent(sent))
}

fn send_memory(fd: RawFd, queue: &SendQueue) -> io::Result<u64> {
    let (mut parts, mut count) = ([IoSlice::new(&[]); GATHER_MAX], 0);
    for (part, bytes) in parts.iter_mut().zip(queue.front_memory()) {
        *part = IoSlice::new(bytes);
        count += 1;
    }
    // Hold a header back until the file range that follows, so that they share packets.
    let more = if queue.is_file(count) {
        libc::MSG_MORE
    } else {
        0
    };
    send_parts(fd, &parts[..count], more)
}

pub(super) fn send_parts(fd: RawFd, parts: &[IoSlice<'_>], more: libc::c_int) -> io::Result<u64> {
    // SAFETY: all zeros are a valid msghdr: a message without name, parts and control data.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    // An `IoSlice` is an `iovec`.
    message.msg_iov = parts.as_ptr().cast_mut().cast();
    // The type differs between glibc and musl.
    message.msg_iovlen = parts.len() as _;
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL | more;
    // SAFETY: the message, its parts and the bytes they point to live across the call, which only
    // reads them.
    let sent = unsafe { libc::sendmsg(fd, &raw const message, flags) };
    u64::try_from(sent).map_err(|_| io::Error::last_os_error())
}

fn send_file(fd: RawFd, file: &SegmentFile, offset: u64, len: u64) -> io::Result<u64> {
    let offered = len.min(SENDFILE_BYTES);
    let mut from = i64::try_from(offset).map_err(|_| io::ErrorKind::InvalidInput)?;
    // SAFETY: both descriptors are open, and the offset is a live local.
    let sent = unsafe { libc::sendfile(fd, file.cached_fd(), &raw mut from, offered as usize) };
    if sent == 0 {
        // The file is shorter than the frame's length says, so the connection must end.
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    u64::try_from(sent).map_err(|_| io::Error::last_os_error())
}
