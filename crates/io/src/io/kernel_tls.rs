//! Lets the kernel encrypt what a connection with TLS 1.3 sends. Then its records leave by sendfile, as without TLS.
//!
//! rustls does the handshake, and goes on decrypting. The kernel gets the server's key before its first use, and nothing that
//! rustls encrypts is sent from then on. A key must be replaced from time to time, which Linux allows since 6.14.

use std::fmt;
use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::{Arc, LazyLock, Mutex};
use std::task::{Context, Poll, ready};

use ring::hmac;
use rustls::{CipherSuite, Connection, KeyLog, ServerConfig};

use super::send_queue::SendQueue;
use super::socket::Socket;

/// The records that one key encrypts. AES-GCM is safe for four times as many (RFC 8446, 5.5).
const RECORDS_PER_KEY: u64 = 1 << 22;
/// The kernel does not tell how many records it has made. Apart from both ends of a send, each has at least a page.
const RECORD_BYTES_MIN: u64 = 4096;

/// Messages of TLS, each with the type of its record.
const KEY_UPDATE: (u8, &[u8]) = (22, &[24, 0, 0, 1, 0]);
const CLOSE_NOTIFY: (u8, &[u8]) = (21, &[1, 0]);

/// The suites that the kernel has. Asking it for another one would make it look for a module, on the core.
static SUITES: LazyLock<Vec<CipherSuite>> = LazyLock::new(|| {
    let mut suites = vec![
        CipherSuite::TLS13_AES_128_GCM_SHA256,
        CipherSuite::TLS13_AES_256_GCM_SHA384,
        CipherSuite::TLS13_CHACHA20_POLY1305_SHA256,
    ];
    suites.retain(|suite| probe(*suite).is_ok());
    suites
});

/// True if the kernel takes a key for a connection, and then another one. The first call tries that.
pub fn is_usable() -> bool {
    !SUITES.is_empty()
}

fn probe(suite: CipherSuite) -> io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let stream = TcpStream::connect(listener.local_addr()?)?;
    let secret = Secret::new(suite, vec![0; 32]).ok_or(io::ErrorKind::Unsupported)?;
    begin(stream.as_raw_fd(), &secret)?;
    set_key(stream.as_raw_fd(), &secret.next())
}

/// Receives the server's secret from one handshake.
#[derive(Default)]
pub(super) struct Handover(Mutex<Option<Vec<u8>>>);

impl Handover {
    /// Returns the settings for that handshake, too.
    pub(super) fn new(config: &ServerConfig) -> (Arc<Handover>, Arc<ServerConfig>) {
        let (handover, mut config) = (Arc::<Handover>::default(), config.clone());
        config.key_log = handover.clone();
        // A ticket would be the first record of the key, and the kernel would use its number again.
        config.send_tls13_tickets = 0;
        (handover, Arc::new(config))
    }

    /// The secret of a session that has just finished its handshake. `None` with TLS 1.2.
    fn take(&self, session: &Connection) -> Option<Secret> {
        let bytes = self.0.lock().ok()?.take()?;
        Secret::new(session.negotiated_cipher_suite()?.suite(), bytes)
    }
}

impl KeyLog for Handover {
    fn log(&self, label: &str, _: &[u8], secret: &[u8]) {
        if let ("SERVER_TRAFFIC_SECRET_0", Ok(mut kept)) = (label, self.0.lock()) {
            *kept = Some(secret.to_vec());
        }
    }
}

impl fmt::Debug for Handover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handover")
    }
}

/// The sending side of a connection that the kernel encrypts.
pub(super) struct KernelSender {
    secret: Secret,
    /// The records that the key may still encrypt. With 0, it is replaced before the next send.
    records_left: u64,
}

impl KernelSender {
    /// Passes the key to the kernel. The session must have sent its handshake, and nothing else. After `None`, the
    /// connection is as before.
    pub(super) fn begin(
        cx: &mut Context<'_>,
        socket: &mut Socket,
        session: &Connection,
        handover: &Handover,
    ) -> Option<KernelSender> {
        let suite = session.negotiated_cipher_suite()?.suite();
        let secret = handover.take(session).filter(|_| SUITES.contains(&suite))?;
        let begun = socket.poll_call(cx, |fd| begin(fd, &secret));
        matches!(begun, Poll::Ready(Ok(()))).then_some(KernelSender {
            secret,
            records_left: RECORDS_PER_KEY,
        })
    }

    /// Sends until the queue is empty; see [`Socket::poll_send`].
    pub(super) fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        socket: &mut Socket,
        session: &mut Connection,
        queue: &mut SendQueue,
    ) -> Poll<io::Result<()>> {
        if queue.is_empty() {
            return Poll::Ready(Ok(()));
        }
        if has_asked_for_new_key(session)? {
            self.records_left = 0;
        }
        if self.records_left == 0 {
            let next = self.secret.next();
            let replace = |fd| send_message(fd, KEY_UPDATE).and_then(|()| set_key(fd, &next));
            ready!(socket.poll_call(cx, replace))?;
            (self.secret, self.records_left) = (next, RECORDS_PER_KEY);
        }
        let (calls, bytes) = (socket.counters().send_calls, queue.len_bytes());
        let sent = socket.poll_send(cx, queue);
        let records = 2 * (socket.counters().send_calls - calls)
            + (bytes - queue.len_bytes()) / RECORD_BYTES_MIN;
        self.records_left = self.records_left.saturating_sub(records);
        sent
    }

    /// Ends the session, if the socket has room for that.
    pub(super) fn say_goodbye(&self, cx: &mut Context<'_>, socket: &mut Socket) {
        let _ = socket.poll_call(cx, |fd| send_message(fd, CLOSE_NOTIFY));
    }
}

/// True if the client has asked the server to replace its key. rustls shows that only by its answer, which precedes its next write.
fn has_asked_for_new_key(session: &mut Connection) -> io::Result<bool> {
    let _ = session.writer().write(&[])?;
    let has_asked = session.wants_write();
    while session.wants_write() {
        session.write_tls(&mut io::sink())?;
    }
    Ok(has_asked)
}

/// A traffic secret, from which a key and the next secret are derived (RFC 8446, 7.1 to 7.3).
struct Secret {
    bytes: Vec<u8>,
    hash: hmac::Algorithm,
    /// The kernel's number of the cipher.
    cipher: u16,
    key_bytes: usize,
}

impl Secret {
    fn new(suite: CipherSuite, bytes: Vec<u8>) -> Option<Secret> {
        let (hash, cipher, key_bytes) = match suite {
            CipherSuite::TLS13_AES_128_GCM_SHA256 => {
                (hmac::HMAC_SHA256, libc::TLS_CIPHER_AES_GCM_128, 16)
            }
            CipherSuite::TLS13_AES_256_GCM_SHA384 => {
                (hmac::HMAC_SHA384, libc::TLS_CIPHER_AES_GCM_256, 32)
            }
            CipherSuite::TLS13_CHACHA20_POLY1305_SHA256 => {
                (hmac::HMAC_SHA256, libc::TLS_CIPHER_CHACHA20_POLY1305, 32)
            }
            _ => return None,
        };
        Some(Secret {
            bytes,
            hash,
            cipher,
            key_bytes,
        })
    }

    fn next(&self) -> Secret {
        let bytes = self.expand("traffic upd", self.bytes.len());
        Secret { bytes, ..*self }
    }

    fn key_and_nonce(&self) -> (Vec<u8>, Vec<u8>) {
        (self.expand("key", self.key_bytes), self.expand("iv", 12))
    }

    /// HKDF-Expand-Label. No result is longer than a hash, so one round is enough.
    fn expand(&self, label: &str, len: usize) -> Vec<u8> {
        let label = format!("tls13 {label}");
        let lengths = [0, len as u8, label.len() as u8];
        let input = [&lengths, label.as_bytes(), &[0, 1]].concat();
        let round = hmac::sign(&hmac::Key::new(self.hash, &self.bytes), &input);
        round.as_ref()[..len].to_vec()
    }
}

fn begin(fd: RawFd, secret: &Secret) -> io::Result<()> {
    set_option(fd, libc::SOL_TCP, libc::TCP_ULP, b"tls")?;
    set_key(fd, secret)
}

/// Sets the key of the following records, whose numbers begin at 0. The layout is that of `tls12_crypto_info_*`.
fn set_key(fd: RawFd, secret: &Secret) -> io::Result<()> {
    let (key, nonce) = secret.key_and_nonce();
    let (salt, rest) = match secret.cipher {
        libc::TLS_CIPHER_CHACHA20_POLY1305 => nonce.split_at(0),
        _ => nonce.split_at(4),
    };
    let (version, cipher) = (
        libc::TLS_1_3_VERSION.to_ne_bytes(),
        secret.cipher.to_ne_bytes(),
    );
    let info = [&version, &cipher, rest, &key, salt, &[0; 8]].concat();
    set_option(fd, libc::SOL_TLS, libc::TLS_TX, &info)
}

fn set_option(fd: RawFd, level: libc::c_int, name: libc::c_int, value: &[u8]) -> io::Result<()> {
    let len = value.len() as libc::socklen_t;
    // SAFETY: the kernel reads `len` bytes of the value, which lives across the call.
    match unsafe { libc::setsockopt(fd, level, name, value.as_ptr().cast(), len) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Sends a record that is no application data, without blocking.
fn send_message(fd: RawFd, (kind, bytes): (u8, &[u8])) -> io::Result<()> {
    #[repr(C)]
    struct RecordType {
        header: libc::cmsghdr,
        kind: u8,
    }
    let mut part = libc::iovec {
        iov_base: bytes.as_ptr().cast_mut().cast(),
        iov_len: bytes.len(),
    };
    // SAFETY: all zeros are valid values of both. The message, its part and its control data live across the call, which
    // only reads them.
    let sent = unsafe {
        let mut control: RecordType = std::mem::zeroed();
        control.header.cmsg_level = libc::SOL_TLS;
        control.header.cmsg_type = libc::TLS_SET_RECORD_TYPE;
        control.header.cmsg_len = libc::CMSG_LEN(1) as _;
        control.kind = kind;
        let mut message: libc::msghdr = std::mem::zeroed();
        (message.msg_iov, message.msg_iovlen) = (&raw mut part, 1);
        message.msg_control = (&raw mut control).cast();
        message.msg_controllen = size_of::<RecordType>() as _;
        let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
        libc::sendmsg(fd, &raw const message, flags)
    };
    match usize::try_from(sent) {
        Ok(sent) if sent == bytes.len() => Ok(()),
        Ok(_) => Err(io::ErrorKind::WriteZero.into()),
        Err(_) => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests;
