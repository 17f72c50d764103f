//! TLS for a connection. It wraps a [`Socket`], so connections without TLS keep their zero-copy sends.
//!
//! The core itself decrypts. It also encrypts, unless [the kernel](super::kernel_tls) does. Records in files are read from the
//! page cache for that. The handshakes of clients run on another thread: a signature takes up to milliseconds, and every
//! stranger can ask for one.

use std::future::{Future, poll_fn};
use std::io::{self, BufRead, Write};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConnection, Connection, ServerConfig, ServerConnection};

use super::blocking;
use super::executor::give_way;
use super::kernel_tls::{Handover, KernelSender};
use super::listener::RawConnection;
use super::recv_buffer::RecvBuffer;
use super::send_queue::{Head, Piece, SendQueue};
use super::socket::{Socket, SocketCounters};
use crate::base::ReadAt;

/// The bytes that are encrypted together, and then sent: a few TLS records.
const CHUNK_BYTES: usize = 64 * 1024;
/// The bytes that one connection encrypts before others get their turn. That takes about half a millisecond.
const TURN_BYTES: usize = 512 * 1024;
/// Unused bytes at the start of a buffer. Large buffers begin at a page, and a record adds 5 to 29 bytes to its text. But on AMD's Zen, a
/// copy is many times slower if its target is less than 32 bytes further into its page than its source.
const SKEW_BYTES: usize = 128;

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
            unsent: SendQueue::new(),
        })))
    }

    /// Continues a session with a server, whose handshake is complete.
    pub fn of_client(socket: Socket, session: ClientConnection) -> Channel {
        Channel::Tls(Box::new(TlsSocket {
            socket,
            sender: Sender::Session,
            session: Session::Here(Box::new(session.into())),
            unsent: SendQueue::new(),
        }))
    }

    /// Completes the handshake with a server.
    pub async fn to_server(socket: Socket, session: ClientConnection) -> io::Result<Channel> {
        let mut tls = Box::new(TlsSocket {
            socket,
            sender: Sender::Session,
            session: Session::Here(Box::new(session.into())),
            unsent: SendQueue::new(),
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
            Channel::Tls(tls) => !tls.unsent.is_empty(),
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
                tls.unsent = SendQueue::new();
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
    /// Gives up a connection that has sent everything. This channel must only be dropped afterwards.
    pub fn detach(&mut self) -> io::Result<Detached> {
        let (connection, tls) = match self {
            Channel::Plain(socket) => (socket.detach()?, None),
            Channel::Tls(tls) => {
                let Session::Here(session) = std::mem::replace(&mut tls.session, Session::Lost)
                else {
                    return Err(io::ErrorKind::NotConnected.into());
                };
                let sender = std::mem::replace(&mut tls.sender, Sender::Session);
                (tls.socket.detach()?, Some((session, sender)))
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
            unsent: SendQueue::new(),
        }))
    }
}

pub struct TlsSocket {
    socket: Socket,
    session: Session,
    sender: Sender,
    /// Encrypted bytes that the socket has not taken yet.
    unsent: SendQueue,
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

/// Decrypts received bytes for `take`. Returns the number of decrypted bytes, and true if the peer has ended the
/// session.
fn decrypt(
    session: &mut Connection,
    mut bytes: &[u8],
    mut take: impl FnMut(&[u8]),
) -> io::Result<(usize, bool)> {
    let mut decrypted = 0;
    while !bytes.is_empty() {
        if session.read_tls(&mut bytes)? == 0 {
            return Ok((decrypted, true));
        }
        let state = session.process_new_packets();
        let state = state.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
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
            let is_idle = !session.wants_write() && self.unsent.is_empty();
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
            turn += self.encrypt(queue)?;
        }
    }

    /// Encrypts the next bytes of the queue, and returns their number.
    fn encrypt(&mut self, queue: &mut SendQueue) -> io::Result<usize> {
        let mut taken = 0;
        match queue.head() {
            None => return Ok(0),
            Some(Head::Memory) => {
                for bytes in queue.front_memory() {
                    let len = bytes.len().min(CHUNK_BYTES - taken);
                    let written = self.session.here()?.writer().write(&bytes[..len])?;
                    taken += written;
                    if written < bytes.len() {
                        break;
                    }
                }
            }
            Some(Head::File { file, offset, len }) => {
                let len = usize::try_from(len).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
                let bytes = &mut vec![0; SKEW_BYTES + len][SKEW_BYTES..];
                if file.read_at(bytes, offset)? < len {
                    // The file is shorter than the frame's length says, so the connection must end.
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                taken = self.session.here()?.writer().write(bytes)?;
            }
        }
        if taken == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        queue.advance(taken as u64);
        Ok(taken)
    }

    /// Sends what the session has encrypted.
    fn poll_unsent(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Session::Here(session) = &mut self.session
            && session.wants_write()
            && !matches!(self.sender, Sender::Kernel(_))
        {
            let mut encrypted = vec![0; SKEW_BYTES];
            while session.wants_write() {
                session.write_tls(&mut encrypted)?;
            }
            self.unsent
                .push(Piece::Bytes(Bytes::from(encrypted).slice(SKEW_BYTES..)));
        }
        self.socket.poll_send(cx, &mut self.unsent)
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
