//! What has become of the bytes that were written to a TCP socket.

use std::os::fd::RawFd;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Delivery {
    /// The peer has not acknowledged all of them.
    InTransit,
    Acknowledged,
    /// Acknowledged, and both sides have ended the connection in order.
    Closed,
    /// The connection is broken. A peer resets it if it closes its socket before it has read everything.
    Reset,
}

/// The socket must be open. After its shutdown, nobody may read from it, because that would take its error. In a sandbox that does not
/// tell, bytes count as acknowledged.
pub fn delivery_on(socket: RawFd, is_shut_down: bool) -> Delivery {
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
    let has_ended = state.revents & libc::POLLHUP != 0;
    if state.revents & libc::POLLERR != 0 || has_ended && !is_shut_down {
        Delivery::Reset
    } else if unacknowledged > 0 {
        Delivery::InTransit
    } else if has_ended {
        Delivery::Closed
    } else {
        Delivery::Acknowledged
    }
}

/// Ends the socket's sending side, whatever protocol runs on it.
pub fn shut_down(socket: RawFd) {
    // SAFETY: the call takes no pointer. It fails only if the connection is already broken, which `delivery_on` shows.
    unsafe { libc::shutdown(socket, libc::SHUT_WR) };
}
