//! TLS for a connection. It wraps a [`Socket`], so connections without TLS keep their zero-copy sends.
//!
//! The core itself decrypts. It also encrypts, unless [the kernel](super::kernel_tls) does. Records in files are read from the
//! page cache for that. The handshakes of clients run on another thread: a signature takes up to milliseconds, and every
//! stranger can ask for one.

#[doc(hidden)]
pub mod faults;
#[doc(hidden)]
pub mod records;

use std::future::{Future, poll_fn};
use std::io::{self, IoSlice, Write};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};

use rustls::pki_types::CertificateDer;
use rustls::{ClientConnection, Connection, ServerConfig, ServerConnection};

use super::blocking;
use super::executor::give_way;
use super::kernel_tls::{Handover, KernelSender};
use super::listener::RawConnection;
use super::recv_buffer::RecvBuffer;
use super::send_queue::SendQueue;
use super::socket::{Socket, SocketCounters};
use records::{decrypt, encrypt};

/// The bytes that one connection encrypts before others get their turn. That takes about half a millisecond.
const TURN_BYTES: usize = 512 * 1024;

/// A connection, with or without TLS.
pub enum Channel {
    Plain(Socket),
    Tls(Box<TlsSocket>),
}

impl Channel {
    /// Begins a handshake if `tls` has settings. The kernel may encrypt if they allow that secrets leave the session.
    pub fn new(socket: Socket, tls: Option<Arc<ServerConfig>>) -> io::Result<Channel> {
        let Some(config) = tls else {
            return Ok(Channel::Plain(socket));
        };
        let (sender, config) = match config.enable_secret_extraction {
            true => {
                let (handover, config) = Handover::new(&config);
                (Sender::Undecided(handover), config)
            }
            false => (Sender::Session, config),
        };
        Ok(Channel::Tls(Box::new(TlsSocket {
            socket,
            sender,
            session: Session::Here(Box::new(
                ServerConnection::new(config)
                    .map_err(io::Error::other)?
                    .into(),
            )),
        })))
    }

    /// Continues a session with a server, whose handshake is complete.
    pub fn of_client(socket: Socket, session: ClientConnection) -> Channel {
        Channel::Tls(Box::new(TlsSocket {
            socket,
            sender: Sender::Session,
            session: Session::Here(Box::new(session.into())),
        }))
    }

    /// Completes the handshake with a server.
    pub async fn to_server(socket: Socket, session: ClientConnection) -> io::Result<Channel> {
        let mut tls = Box::new(TlsSocket {
            socket,
            sender: Sender::Session,
            session: Session::Here(Box::new(session.into())),
        });
        while tls.session.is_handshaking() {
            poll_fn(|cx| tls.poll_unsent(cx)).await?;
            let mut received = RecvBuffer::new();
            if tls.socket.recv(&mut received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            // A server sends no data before the first request.
            decrypt(tls.session.here()?, received.bytes(), |_| {})?;
        }
        Ok(Channel::Tls(tls))
    }

    /// True until both sides have agreed on keys.
    pub fn is_handshaking(&self) -> bool {
        match self {
            Channel::Plain(_) => false,
            Channel::Tls(tls) => tls.session.is_handshaking(),
        }
    }

    /// The certificate that the client has proven to own.
    pub fn certificate(&self) -> Option<&CertificateDer<'static>> {
        match self {
            Channel::Plain(_) => None,
            Channel::Tls(tls) => match &tls.session {
                Session::Here(session) => session.peer_certificates()?.first(),
                Session::Away(_) | Session::Lost => None,
            },
        }
    }

    /// The traffic since the last call.
    pub fn take_counters(&mut self) -> SocketCounters {
        match self {
            Channel::Plain(socket) => socket.take_counters(),
            Channel::Tls(tls) => tls.socket.take_counters(),
        }
    }

    /// Receives once; see [`Socket::poll_recv`].
    pub fn poll_recv(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut RecvBuffer,
    ) -> Poll<io::Result<usize>> {
        match self {
            Channel::Plain(socket) => socket.poll_recv(cx, buffer),
            Channel::Tls(tls) => tls.poll_recv(cx, buffer),
        }
    }

    /// Ready when the peer has closed the connection; see [`Socket::poll_end`].
    pub fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match self {
            Channel::Plain(socket) => socket.poll_end(cx),
            Channel::Tls(tls) => tls.socket.poll_end(cx),
        }
    }

    /// Sends until the queue is empty; see [`Socket::poll_send`].
    pub fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        queue: &mut SendQueue,
    ) -> Poll<io::Result<()>> {
        match self {
            Channel::Plain(socket) => socket.poll_send(cx, queue),
            Channel::Tls(tls) => tls.poll_send(cx, queue),
        }
    }

    /// True if encrypted bytes wait for room in the socket. Their plain text has already left the queue.
    pub fn has_unsent(&self) -> bool {
        match self {
            Channel::Plain(_) => false,
            Channel::Tls(tls) => tls.has_unsent(),
        }
    }

    /// Makes the close a reset, which frees the unsent bytes in the kernel.
    #[doc(hidden)]
    pub fn discard_on_close(&self) {
        match self {
            Channel::Plain(socket) => socket.discard_on_close(),
            Channel::Tls(tls) => tls.socket.discard_on_close(),
        }
    }

    /// Allows the shard to notice new data up to `delay_us` late, if that saves many wake-ups. Call it after each request.
    #[doc(hidden)]
    pub fn allow_delay(&mut self, delay_us: u64) {
        match self {
            Channel::Plain(socket) => socket.allow_delay(delay_us),
            Channel::Tls(tls) => tls.socket.allow_delay(delay_us),
        }
    }

    /// Signals to the peer that nothing more will be sent. Receiving goes on.
    pub fn end_sending(&mut self) {
        match self {
            Channel::Plain(socket) => socket.end_sending(),
            Channel::Tls(tls) => {
                tls.say_goodbye();
                // The kernel may still hold an encrypted record, which a shutdown would cut off.
                if !matches!(tls.sender, Sender::Kernel(_)) {
                    tls.socket.end_sending();
                }
                // The socket takes nothing more.
                if let Ok(session) = tls.session.here() {
                    while session.write_tls(&mut io::sink()).is_ok_and(|it| it > 0) {}
                }
            }
        }
    }
}

/// A connection on its way to another core.
#[doc(hidden)]
pub struct Detached {
    connection: RawConnection,
    tls: Option<(Box<Connection>, Sender)>,
}

#[doc(hidden)]
impl Channel {
    /// Gives up a connection that has sent everything. This channel must only be dropped afterwards, unless that fails.
    pub fn detach(&mut self) -> io::Result<Detached> {
        let (connection, tls) = match self {
            Channel::Plain(socket) => (socket.detach()?, None),
            Channel::Tls(tls) => {
                tls.session.here()?;
                let connection = tls.socket.detach()?;
                let Session::Here(session) = std::mem::replace(&mut tls.session, Session::Lost)
                else {
                    return Err(io::ErrorKind::NotConnected.into());
                };
                let sender = std::mem::replace(&mut tls.sender, Sender::Session);
                (connection, Some((session, sender)))
            }
        };
        Ok(Detached { connection, tls })
    }
}

impl Detached {
    /// The address of the other end.
    pub fn peer(&self) -> SocketAddr {
        self.connection.peer()
    }

    /// Continues the connection on this core.
    pub fn attach(self) -> Channel {
        let socket = Socket::adopt(self.connection);
        let Some((session, sender)) = self.tls else {
            return Channel::Plain(socket);
        };
        Channel::Tls(Box::new(TlsSocket {
            socket,
            session: Session::Here(session),
            sender,
        }))
    }
}

pub struct TlsSocket {
    socket: Socket,
    session: Session,
    sender: Sender,
}

/// Who encrypts what the connection sends.
enum Sender {
    Session,
    /// The session, until the handshake has ended.
    Undecided(Arc<Handover>),
    Kernel(KernelSender),
}

enum Session {
    Here(Box<Connection>),
    /// Another thread does a step of its handshake.
    Away(Pin<Box<dyn Future<Output = io::Result<Stepped>>>>),
    /// That has failed.
    Lost,
}

/// A session after a step of its handshake. The client may have sent a request right behind its last message.
struct Stepped {
    session: Box<Connection>,
    plain: Vec<u8>,
    outcome: io::Result<(usize, bool)>,
}

impl Session {
    fn is_handshaking(&self) -> bool {
        !matches!(self, Session::Here(session) if !session.is_handshaking())
    }

    fn here(&mut self) -> io::Result<&mut Connection> {
        match self {
            Session::Here(session) => Ok(session),
            Session::Away(_) | Session::Lost => Err(io::ErrorKind::NotConnected.into()),
        }
    }

    /// Passes received bytes of the handshake to another thread. It skips them if the connection is closed meanwhile.
    fn step(&mut self, received: &[u8]) {
        let Session::Here(session) = std::mem::replace(self, Session::Lost) else {
            return;
        };
        let input = Arc::new(Mutex::new(Some((session, received.to_vec()))));
        let wanted = Arc::downgrade(&input);
        let step = blocking::handshake(move || {
            let input = wanted.upgrade().and_then(|it| it.lock().ok()?.take());
            let (mut session, bytes) = input.ok_or(io::ErrorKind::NotConnected)?;
            let mut plain = Vec::new();
            let outcome = decrypt(&mut session, &bytes, |it| plain.extend_from_slice(it));
            Ok(Stepped {
                session,
                plain,
                outcome,
            })
        });
        *self = Session::Away(Box::pin(async move {
            let _input = input;
            step.await
        }));
    }
}

impl TlsSocket {
    fn poll_recv(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut RecvBuffer,
    ) -> Poll<io::Result<usize>> {
        loop {
            let decrypted = if let Session::Away(step) = &mut self.session {
                let stepped = ready!(step.as_mut().poll(cx));
                self.session = Session::Lost;
                let stepped = stepped?;
                self.session = Session::Here(stepped.session);
                buffer.extend(&stepped.plain);
                self.choose_sender(cx);
                stepped.outcome
            } else {
                // The socket's buffer is new each time, because the session keeps incomplete records.
                let mut received = RecvBuffer::new();
                received.step_bytes = buffer.step_bytes;
                if ready!(self.socket.poll_recv(cx, &mut received))? == 0 {
                    return Poll::Ready(Ok(0));
                }
                if self.session.here()?.is_handshaking() {
                    self.session.step(received.bytes());
                    continue;
                }
                decrypt(self.session.here()?, received.bytes(), |it| {
                    buffer.extend(it)
                })
            };
            // Answers of the handshake, or the reason why it fails.
            let sent = self.poll_unsent(cx);
            let (decrypted, has_ended) = decrypted?;
            // The last records of a peer that has left still count. The next send reports its end.
            if let Poll::Ready(Err(error)) = sent
                && !matches!(
                    error.kind(),
                    io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset
                )
            {
                return Poll::Ready(Err(error));
            }
            if decrypted > 0 || has_ended {
                return Poll::Ready(Ok(decrypted));
            }
            // A peer could keep the core busy with records that have no data.
            give_way(cx);
            return Poll::Pending;
        }
    }

    /// Lets the kernel encrypt if the handshake has just ended, and nothing is left to send.
    fn choose_sender(&mut self, cx: &mut Context<'_>) {
        if let (Sender::Undecided(handover), Session::Here(session)) = (&self.sender, &self.session)
            && !session.is_handshaking()
        {
            let is_idle = !session.wants_write();
            let kernel =
                is_idle.then(|| KernelSender::begin(cx, &mut self.socket, session, handover));
            self.sender = kernel.flatten().map_or(Sender::Session, Sender::Kernel);
        }
    }

    fn poll_send(&mut self, cx: &mut Context<'_>, queue: &mut SendQueue) -> Poll<io::Result<()>> {
        if let Sender::Kernel(kernel) = &mut self.sender {
            return kernel.poll_send(cx, &mut self.socket, self.session.here()?, queue);
        }
        let mut turn = 0;
        loop {
            ready!(self.poll_unsent(cx))?;
            if queue.is_empty() {
                return Poll::Ready(Ok(()));
            }
            if turn >= TURN_BYTES {
                give_way(cx);
                return Poll::Pending;
            }
            turn += encrypt(self.session.here()?, queue)?;
        }
    }

    /// True if the session has records for the socket.
    fn has_unsent(&self) -> bool {
        matches!(&self.session, Session::Here(session) if session.wants_write())
            && !matches!(self.sender, Sender::Kernel(_))
    }

    /// Sends what the session has encrypted, from its own buffers.
    fn poll_unsent(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.has_unsent() {
            let socket = &mut self.socket;
            match self.session.here()?.write_tls(&mut Outlet { socket, cx }) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Poll::Pending,
                sent => sent?,
            };
        }
        Poll::Ready(Ok(()))
    }

    /// Ends the session as far as the socket has room. Some clients report an error otherwise.
    fn say_goodbye(&mut self) {
        let cx = &mut Context::from_waker(Waker::noop());
        if let Sender::Kernel(kernel) = &self.sender {
            return kernel.say_goodbye(cx, &mut self.socket);
        }
        if let Session::Here(session) = &mut self.session {
            session.send_close_notify();
        }
        let _ = self.poll_unsent(cx);
    }
}

impl Drop for TlsSocket {
    fn drop(&mut self) {
        self.say_goodbye();
    }
}

/// A socket as rustls wants it. If it is full, the task is woken when there is room.
struct Outlet<'a, 'cx> {
    socket: &'a mut Socket,
    cx: &'a mut Context<'cx>,
}

impl Write for Outlet<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        match self.socket.poll_send_parts(self.cx, parts) {
            Poll::Ready(sent) => sent,
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
