//! A connection to another broker. It has one request at a time.

use std::future::{Future, poll_fn};
use std::io;
use std::time::Duration;

use bytes::Bytes;

use crate::base::{MonoMs, NodeId};
use crate::io::blocking;
use crate::io::clock;
use crate::io::connect::connect;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Piece, SendQueue};
use crate::io::socket::Socket;
use crate::io::timer::in_time;
use crate::io::tls::Channel;
use crate::limits::{PEER_CONNECT_MS_MAX, PEER_RESPONSE_BYTES_MAX, PEER_RESPONSE_MS_MAX};
use crate::metadata::config::{PeerSecurity, PeerTls};
use crate::metadata::{ClusterImage, Endpoint};
use crate::net::kerberos::begin_visit;
use crate::net::provider;
use crate::net::tls::client_session;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES};
use crate::protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use crate::protocol::{Message, Reader, decode_header_for, encode_request};
use crate::sasl::client::renewal_ms;
use crate::shard::clients::connection::frame_len;

pub struct Link {
    channel: Channel,
    received: RecvBuffer,
    /// The client id for the other broker's logs.
    name: String,
    last_id: i32,
    /// The time of the next login, its settings, and the other host.
    renewal: Option<(MonoMs, PeerSecurity, String)>,
}

/// The body of a response.
pub struct Answer {
    body: Bytes,
    version: i16,
}

impl Answer {
    pub fn read<'a, R: Message<'a>>(&'a self) -> io::Result<R> {
        R::from_bytes(&self.body, self.version).map_err(io::Error::other)
    }
}

impl Link {
    /// Connects to another broker of the cluster. The role is part of the name in its logs.
    pub async fn to_broker(image: &ClusterImage, node: NodeId, role: &str) -> io::Result<Link> {
        let listener = &image.settings().inter_broker_listener;
        let broker = image.broker(node);
        let mut endpoints = broker.iter().flat_map(|broker| &broker.endpoints);
        let endpoint = endpoints.find(|endpoint| endpoint.listener == *listener);
        let endpoint = endpoint.ok_or_else(|| {
            io::Error::other(format!(
                "the broker has no listener with the name {listener}"
            ))
        })?;
        let name = format!("broker-{}-{role}", image.settings().node_id);
        let security = &image.settings().peers().brokers;
        let mut link = Link::open(endpoint, name, security.tls.clone()).await?;
        link.log_in(security, &endpoint.host).await?;
        Ok(link)
    }

    async fn open(endpoint: &Endpoint, name: String, tls: Option<PeerTls>) -> io::Result<Link> {
        let timeout = Duration::from_millis(PEER_CONNECT_MS_MAX);
        let connection = connect(&endpoint.host, endpoint.port, timeout).await?;
        let socket = Socket::adopt(connection);
        let channel = match tls {
            None => Channel::Plain(socket),
            Some(tls) => {
                let host = endpoint.host.clone();
                let session = blocking::visit(move || client_session(&tls, &host)).await?;
                within(PEER_CONNECT_MS_MAX, Channel::to_server(socket, session)).await?
            }
        };
        Ok(Link {
            channel,
            received: RecvBuffer::new(),
            name,
            last_id: 0,
            renewal: None,
        })
    }

    /// Logs in with SASL, if the other broker wants that.
    async fn log_in(&mut self, security: &PeerSecurity, host: &str) -> io::Result<()> {
        let Some(account) = &provider::account(security)? else {
            return Ok(());
        };
        let mechanism = account.mechanism.name();
        let answer = self
            .exchange(1, &SaslHandshakeRequest { mechanism })
            .await?;
        let response: SaslHandshakeResponse<'_> = answer.read()?;
        if response.error_code != 0 {
            let why = format!("the broker does not offer the SASL mechanism {mechanism}");
            return Err(io::Error::other(why));
        }
        let (account, visited) = (account.clone(), host.to_owned());
        let mut visit = blocking::visit(move || begin_visit(&account, &visited)).await?;
        let mut heard = Vec::new();
        loop {
            // To derive a key from the password, or to get a ticket, takes too long for the core.
            let step = blocking::visit(move || {
                let message = visit.step(&heard).map_err(io::Error::other)?;
                Ok((visit, message))
            });
            let message;
            (visit, message) = step.await?;
            let Some(message) = message else {
                return Ok(());
            };
            let request = SaslAuthenticateRequest {
                auth_bytes: &message,
            };
            let answer = self.exchange(1, &request).await?;
            let response: SaslAuthenticateResponse<'_> = answer.read()?;
            if response.error_code != 0 {
                let why = response
                    .error_message
                    .unwrap_or("the broker refuses the login");
                return Err(io::Error::other(why.to_owned()));
            }
            heard = response.auth_bytes.to_vec();
            self.renewal = renewal_ms(response.session_lifetime_ms).map(|ms| {
                (
                    clock::now().mono.plus_ms(ms),
                    security.clone(),
                    host.to_owned(),
                )
            });
        }
    }

    /// Sends a request and waits for its response. After an error, the connection must not be used again.
    pub async fn call<'m, Q: Message<'m>>(
        &mut self,
        version: i16,
        request: &Q,
    ) -> io::Result<Answer> {
        if let Some((_, security, host)) = self.renewal.take_if(|it| it.0 < clock::now().mono) {
            self.log_in(&security, &host).await?;
        }
        self.exchange(version, request).await
    }

    async fn exchange<'m, Q: Message<'m>>(
        &mut self,
        version: i16,
        request: &Q,
    ) -> io::Result<Answer> {
        self.last_id = self.last_id.wrapping_add(1);
        let encoded = encode_request(self.last_id, Some(&self.name), version, request);
        let mut queue = SendQueue::new();
        queue.push(Piece::Vec(encoded.map_err(io::Error::other)?.buf));
        let answered = async {
            poll_fn(|cx| self.channel.poll_send(cx, &mut queue)).await?;
            self.receive().await
        };
        let frame = within(PEER_RESPONSE_MS_MAX, answered).await?;
        let mut reader = Reader::new(&frame);
        let id = decode_header_for::<Q>(&mut reader, version).map_err(io::Error::other)?;
        if id != self.last_id {
            return Err(io::Error::other("the response belongs to another request"));
        }
        let body = frame.slice(reader.position()..);
        Ok(Answer { body, version })
    }

    /// True if the other broker has closed the connection.
    pub async fn has_ended(&mut self) -> bool {
        let ended = poll_fn(|cx| self.channel.poll_end(cx));
        futures_lite::future::poll_once(ended).await.is_some()
    }

    async fn receive(&mut self) -> io::Result<Bytes> {
        let splitter = FrameSplitter::new(PEER_RESPONSE_BYTES_MAX);
        loop {
            let frame = self.received.next_frame(|bytes| frame_len(splitter, bytes));
            if let Some(frame) = frame.map_err(io::Error::other)? {
                return Ok(frame.slice(LENGTH_BYTES..));
            }
            if poll_fn(|cx| self.channel.poll_recv(cx, &mut self.received)).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The result of a future, or an error if it takes longer than this.
pub async fn within<T>(ms: u64, future: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let result = in_time(ms, future).await;
    result.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
}
