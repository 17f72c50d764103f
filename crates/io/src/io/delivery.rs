//! What has become of the bytes that were written to a TCP socket.

use std::os::fd::RawFd;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Delivery {
    /// The peer has not acknowledged all of them.
    InTransit,
    Acknowledged,
    /// The connection is broken. A peer resets it if it closes its socket before it has read everything.
    Reset,
}

/// The socket must be open, and not shut down. In a sandbox that does not tell, bytes count as acknowledged.
pub fn delivery_on(socket: RawFd) -> Delivery {
    let mut state = libc::pollfd {
        fd: socket,
        events: 0,
        revents: 0,
    };
    let mut unacknowledged: libc::c_int = 0;
    // SAFETY: `state` is one entry that may be written, and this request writes one `int`.
    unsafe {
        libc::ioctl(socket, libc::TIOCOUTQ, &raw mut unacknowledged);
        libc::poll(&raw mut state, 1, 0);
    }
    if state.revents & (libc::POLLHUP | libc::POLLERR) != 0 {
        Delivery::Reset
    } else if unacknowledged > 0 {
        Delivery::InTransit
    } else {
        Delivery::Acknowledged
    }
}
