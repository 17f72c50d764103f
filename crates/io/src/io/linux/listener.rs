//! Listening sockets and the connections that they accept. Each shard has one on the shared port.
//!
//! The kernel spreads connections over these sockets (SO_REUSEPORT). An accepted connection is only a descriptor at
//! first, so another shard can take it over.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use socket2::{Domain, Protocol, SockRef, Socket, Type};

use super::alarm::sleep;
use super::clock;
use super::readiness::Readiness;
use crate::base::MonoMs;
use crate::io::memory;

/// Options of listening sockets. The system's defaults apply to options that are not set.
#[derive(Clone, Copy, Debug)]
pub struct ListenOptions {
    /// The maximum number of connections that wait to be accepted. The kernel limits it to net.core.somaxconn.
    pub backlog: i32,
    /// SO_SNDBUF of accepted connections.
    pub send_buffer_bytes: Option<usize>,
    /// SO_RCVBUF of accepted connections.
    pub receive_buffer_bytes: Option<usize>,
}

impl Default for ListenOptions {
    fn default() -> ListenOptions {
        ListenOptions {
            backlog: 4096,
            send_buffer_bytes: None,
            receive_buffer_bytes: None,
        }
    }
}
/// The pause between attempts to accept a connection while descriptors or kernel memory are used up.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);
/// The interval between log lines about that.
const EXHAUSTED_LOG_MS: i64 = 10_000;

/// A bound and listening socket that no shard accepts from yet.
#[derive(Debug)]
pub struct BoundListener(Socket);

/// Binds `count` listening sockets to one address; port 0 picks a free port for all of them.
///
/// The first socket is bound without sharing. So an address that another process uses is always an error
/// ([`io::ErrorKind::AddrInUse`]), even if that process would share it.
pub fn bind_group(
    address: SocketAddr,
    count: usize,
    options: ListenOptions,
) -> io::Result<Vec<BoundListener>> {
    bind_all(address, count, options).map_err(|error| explain(error, address))
}

/// The same as Java binds: 0.0.0.0 also accepts IPv6, unless the host has none.
#[doc(hidden)]
pub fn bind_group_for_both_families(
    address: SocketAddr,
    count: usize,
    options: ListenOptions,
) -> io::Result<Vec<BoundListener>> {
    let any = SocketAddr::from((Ipv6Addr::UNSPECIFIED, address.port()));
    let has_ipv6 = || {
        let socket = new_socket(any, options);
        socket.is_ok_and(|it| it.bind(&SocketAddr::new(any.ip(), 0).into()).is_ok())
    };
    if address.ip() != Ipv4Addr::UNSPECIFIED || !has_ipv6() {
        return bind_group(address, count, options);
    }
    bind_all(any, count, options).map_err(|error| explain(error, address))
}

fn explain(error: io::Error, address: SocketAddr) -> io::Error {
    let what = match error.kind() {
        io::ErrorKind::AddrInUse => {
            format!("cannot listen on {address}: it is in use")
        }
        io::ErrorKind::PermissionDenied => {
            format!("cannot listen on {address}: ports below 1024 need privileges")
        }
        io::ErrorKind::AddrNotAvailable => {
            format!("cannot listen on {address}: this machine has no such address")
        }
        _ => format!("cannot listen on {address}: {error}"),
    };
    io::Error::new(error.kind(), what)
}

fn bind_all(
    address: SocketAddr,
    count: usize,
    options: ListenOptions,
) -> io::Result<Vec<BoundListener>> {
    let first = new_socket(address, options)?;
    first.bind(&address.into())?;
    first.set_reuse_port(true)?;
    first.listen(options.backlog)?;
    let mut group = vec![BoundListener(first)];
    let chosen = group[0].local_address()?;
    for _ in 1..count {
        let socket = new_socket(chosen, options)?;
        socket.set_reuse_port(true)?;
        socket.bind(&chosen.into())?;
        socket.listen(options.backlog)?;
        group.push(BoundListener(socket));
    }
    Ok(group)
}

fn new_socket(address: SocketAddr, options: ListenOptions) -> io::Result<Socket> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    if address.is_ipv6() {
        // As in Java, whatever net.ipv6.bindv6only says.
        socket.set_only_v6(false)?;
    }
    // Connections of an earlier process in TIME_WAIT must not block the port.
    socket.set_reuse_address(true)?;
    // Accepted connections inherit the buffer sizes. They must be set before the handshake, which fixes the window
    // scale.
    if let Some(bytes) = options.send_buffer_bytes {
        socket.set_send_buffer_size(bytes)?;
    }
    if let Some(bytes) = options.receive_buffer_bytes {
        socket.set_recv_buffer_size(bytes)?;
    }
    // Unlike a small send buffer, this does not limit the bytes in flight on a long link. Some sandboxes lack the option.
    if let Some(limit) = memory::allowed_bytes() {
        let _ = socket.set_tcp_notsent_lowat(memory::socket_unsent_bytes(limit));
    }
    Ok(socket)
}

impl BoundListener {
    /// The address, with the actual port.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        let address = self.0.local_addr()?;
        address
            .as_socket()
            .ok_or_else(|| io::Error::other("a TCP socket without an internet address"))
    }

    /// Starts accepting on the current shard.
    pub fn listen_here(self) -> io::Result<Listener> {
        self.0.set_nonblocking(true)?;
        Ok(Listener {
            readiness: Readiness::to_read(self.0.as_raw_fd()),
            socket: self.0,
            quiet_until: Cell::default(),
        })
    }
}

/// A shard's listening socket.
#[derive(Debug)]
pub struct Listener {
    // Dropped before the descriptor that it watches.
    readiness: Readiness,
    socket: Socket,
    /// Failures to accept are not logged until this time.
    quiet_until: Cell<MonoMs>,
}

impl Listener {
    /// Waits for the next connection.
    ///
    /// Skips connections that broke before they were accepted. If descriptors or memory are used up, this logs the
    /// problem (rarely), pauses and tries again. The connections wait in the backlog.
    pub async fn accept(&self) -> RawConnection {
        loop {
            match self.try_accept() {
                Ok(connection) => return connection,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    let watched = poll_fn(|cx| self.readiness.poll_readable(cx)).await;
                    if let Err(error) = watched {
                        tracing::error!(target: "ringlog::io::listener", %error, "cannot poll a listening socket: retrying");
                        sleep(EXHAUSTED_PAUSE).await;
                    }
                }
                Err(error) if is_of_one_connection(&error) => {
                    tracing::debug!(target: "ringlog::io::listener", %error, "a client disconnected before its connection was accepted");
                }
                Err(error) => {
                    self.say_exhausted(&error);
                    sleep(EXHAUSTED_PAUSE).await;
                }
            }
        }
    }

    fn say_exhausted(&self, error: &io::Error) {
        let now = clock::now().mono;
        if now >= self.quiet_until.get() {
            self.quiet_until.set(now.plus_ms(EXHAUSTED_LOG_MS));
            tracing::warn!(target: "ringlog::io::listener", %error, "cannot accept connections: new clients wait until a retry succeeds");
        }
    }

    fn try_accept(&self) -> io::Result<RawConnection> {
        let (accepted, _) = self.socket.accept()?;
        RawConnection::new(accepted.into())
    }
}

/// True for errors of accept(2) that concern one connection, and not the listener.
fn is_of_one_connection(error: &io::Error) -> bool {
    let code = error.raw_os_error().unwrap_or_default();
    [
        libc::ECONNABORTED,
        libc::EINTR,
        libc::EPERM,
        libc::EPROTO,
        libc::ENOTCONN,
        libc::EHOSTUNREACH,
        libc::ENETUNREACH,
        libc::ENETDOWN,
        libc::EHOSTDOWN,
        libc::ENONET,
    ]
    .contains(&code)
}

/// A connection that no executor owns yet. It may be sent to another shard, which
/// [adopts](super::socket::Socket::adopt) it. Dropping it closes the connection.
#[derive(Debug)]
pub struct RawConnection {
    fd: OwnedFd,
    peer: SocketAddr,
}

impl RawConnection {
    /// Prepares a connected socket: it sends without delay (TCP_NODELAY), notices a peer that has vanished (SO_KEEPALIVE), and
    /// no call on it blocks.
    pub fn new(stream: TcpStream) -> io::Result<RawConnection> {
        stream.set_nonblocking(true)?;
        stream.set_nodelay(true)?;
        SockRef::from(&stream).set_keepalive(true)?;
        let mut peer = stream.peer_addr()?;
        // A socket for both families shows IPv4 as ::ffff:a.b.c.d. ACLs, quotas and logs know such a client as a.b.c.d.
        peer.set_ip(peer.ip().to_canonical());
        Ok(RawConnection {
            fd: stream.into(),
            peer,
        })
    }

    /// The address of the other end.
    pub fn peer(&self) -> SocketAddr {
        self.peer
    }

    pub(super) fn of_parts(fd: OwnedFd, peer: SocketAddr) -> RawConnection {
        RawConnection { fd, peer }
    }

    pub(super) fn into_parts(self) -> (OwnedFd, SocketAddr) {
        (self.fd, self.peer)
    }
}

#[cfg(test)]
pub(crate) mod tests;
