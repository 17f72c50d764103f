//! Simulated listening sockets. All open sockets of a port share its connections.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io;
use std::mem::ManuallyDrop;
use std::net::{SocketAddr, TcpStream};
use std::task::{Poll, Waker};

use super::wire::{self, End};
use super::{executor, random};

/// Options of listening sockets. The simulation ignores them.
#[derive(Clone, Copy, Default, Debug)]
pub struct ListenOptions {
    /// The maximum number of connections that wait to be accepted.
    pub backlog: i32,
    /// SO_SNDBUF of accepted connections.
    pub send_buffer_bytes: Option<usize>,
    /// SO_RCVBUF of accepted connections.
    pub receive_buffer_bytes: Option<usize>,
}

#[derive(Default)]
struct Backlog {
    waiting: VecDeque<RawConnection>,
    acceptor: Option<Waker>,
}

thread_local! {
    /// The listening sockets by number, each with its port. At the thread's end, a connection could not close any more.
    static BACKLOGS: RefCell<ManuallyDrop<BTreeMap<u64, (u16, Backlog)>>> = RefCell::default();
    /// The host that has listened on a port.
    static HOSTS: RefCell<BTreeMap<u16, u32>> = RefCell::default();
    /// The port of the latest client. Brokers tell connections apart by it.
    static CLIENT_PORT: Cell<u16> = const { Cell::new(0) };
}

/// A bound socket that no shard accepts from yet.
#[derive(Debug)]
pub struct BoundListener(SocketAddr);

/// Binds `count` listening sockets to one address.
pub fn bind_group(
    address: SocketAddr,
    count: usize,
    _options: ListenOptions,
) -> io::Result<Vec<BoundListener>> {
    Ok((0..count).map(|_| BoundListener(address)).collect())
}

/// The simulated network has one family.
#[doc(hidden)]
pub use bind_group as bind_group_for_both_families;

impl BoundListener {
    /// The address of the socket.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        Ok(self.0)
    }

    /// Starts accepting.
    pub fn listen_here(self) -> io::Result<Listener> {
        HOSTS.with_borrow_mut(|hosts| hosts.insert(self.0.port(), executor::host()));
        BACKLOGS.with_borrow_mut(|backlogs| {
            let number = backlogs.keys().next_back().map_or(0, |last| last + 1);
            backlogs.insert(number, (self.0.port(), Backlog::default()));
            Ok(Listener { number })
        })
    }
}

/// A shard's listening socket.
#[derive(Debug)]
pub struct Listener {
    number: u64,
}

impl Listener {
    /// Waits for the next connection.
    pub async fn accept(&self) -> RawConnection {
        poll_fn(|cx| {
            BACKLOGS.with_borrow_mut(|backlogs| {
                let Some((_, backlog)) = backlogs.get_mut(&self.number) else {
                    return Poll::Pending;
                };
                match backlog.waiting.pop_front() {
                    Some(connection) => Poll::Ready(connection),
                    None => {
                        backlog.acceptor = Some(cx.waker().clone());
                        Poll::Pending
                    }
                }
            })
        })
        .await
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let gone = BACKLOGS.with_borrow_mut(|backlogs| backlogs.remove(&self.number));
        drop(gone);
    }
}

/// The host that listens on a port, or has done so.
pub fn host_of(port: u16) -> u32 {
    HOSTS.with_borrow(|hosts| hosts.get(&port).copied().unwrap_or_default())
}

/// Connects a client to one of the sockets that listen on a port.
pub fn connect(port: u16) -> io::Result<RawConnection> {
    BACKLOGS.with_borrow_mut(|backlogs| {
        let mut open: Vec<&mut Backlog> = backlogs
            .values_mut()
            .filter(|(known, _)| *known == port)
            .map(|(_, backlog)| backlog)
            .collect();
        if open.is_empty() {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let chosen = random::below(open.len() as u64) as usize;
        let (client, server) = wire::connect(executor::host(), host_of(port));
        CLIENT_PORT.set(CLIENT_PORT.get().wrapping_add(1));
        let [source, peer] = [CLIENT_PORT.get(), port].map(|it| ([10, 0, 0, 1], it).into());
        let backlog = &mut open[chosen];
        (backlog.waiting).push_back(RawConnection::of_parts(server, source));
        backlog.acceptor.take().into_iter().for_each(Waker::wake);
        Ok(RawConnection { end: client, peer })
    })
}

/// A connection that no task owns.
#[derive(Debug)]
pub struct RawConnection {
    end: End,
    peer: SocketAddr,
}

impl RawConnection {
    /// Fails: the simulation has no real sockets.
    pub fn new(_stream: TcpStream) -> io::Result<RawConnection> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The address of the other end.
    pub fn peer(&self) -> SocketAddr {
        self.peer
    }

    pub(super) fn of_parts(end: End, peer: SocketAddr) -> RawConnection {
        RawConnection { end, peer }
    }

    pub(super) fn into_parts(self) -> (End, SocketAddr) {
        (self.end, self.peer)
    }
}
