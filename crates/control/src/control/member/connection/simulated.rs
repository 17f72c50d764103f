//! The connection on the simulated network, which has no TLS and no logins.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use ringlog_client::blocking::{Patience, host_of};
use ringlog_client::session::Session;

use super::{Answer, SOON};
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Piece, SendQueue};
use crate::io::socket::Socket;
use crate::io::worker::within;
use crate::io::{clock, connect};
use crate::limits::CONTROLLER_CHECK_MS;
use crate::metadata::config::PeerSecurity;
use crate::protocol::Message;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES, frame_len};

pub struct Connection {
    socket: Socket,
    received: RecvBuffer,
    session: Session,
}

impl Connection {
    pub async fn open(
        address: &str,
        name: &str,
        security: &PeerSecurity,
    ) -> io::Result<Connection> {
        let mut it = Connection {
            socket: Socket::adopt(connect::to(address, SOON.silence).await?),
            received: RecvBuffer::new(),
            session: Session::new(name, host_of(address), security).asking_versions(),
        };
        let mut answer = None;
        while let Some(frame) = it.session.prepare(answer.as_ref(), clock::now().mono)? {
            answer = Some(it.exchange(frame, SOON).await?);
        }
        Ok(it)
    }

    pub async fn open_in_both_readings(
        address: &str,
        name: &str,
        security: &PeerSecurity,
    ) -> io::Result<Connection> {
        Connection::open(address, name, security).await
    }

    pub fn versions(&self) -> &BTreeMap<i16, (i16, i16)> {
        self.session.versions()
    }

    pub async fn call_while<'m, Q: Message<'m>>(
        &mut self,
        request: &Q,
        patience: Patience<'_>,
    ) -> io::Result<Answer> {
        let version = self.session.version_of::<Q>()?;
        let frame = self.session.request(version, request)?;
        self.exchange(frame, patience).await
    }

    async fn exchange(&mut self, frame: Vec<u8>, patience: Patience<'_>) -> io::Result<Answer> {
        let mut queue = SendQueue::new();
        queue.push(Piece::Vec(frame));
        let sent = within(SOON.silence, self.socket.send(&mut queue)).await;
        sent.ok_or(io::ErrorKind::TimedOut)??;
        let (step, mut silence) = (Duration::from_millis(CONTROLLER_CHECK_MS), Duration::ZERO);
        loop {
            let splitter = FrameSplitter::new(usize::MAX);
            let frame = self.received.next_frame(|bytes| frame_len(splitter, bytes));
            if let Some(frame) = frame.expect("a controller sends frames") {
                return Ok(self.session.answer(frame.slice(LENGTH_BYTES..))?);
            }
            match within(step, self.socket.recv(&mut self.received))
                .await
                .transpose()?
            {
                Some(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Some(_) => silence = Duration::ZERO,
                None if silence + step >= patience.silence => {
                    return Err(io::ErrorKind::TimedOut.into());
                }
                None => {
                    silence += step;
                    (patience.is_wanted)()?;
                }
            }
        }
    }
}
