//! The connection of a follower that has asked for a [stream](crate::shard::replicas::stream). After its login, it moves to the
//! core that the follower has named, and is no longer used for requests.
//!
//! It then no longer counts in the limits on connections. Many streams would otherwise keep out the fetches that they depend on.
//! Streams get only a part of the descriptors instead, because without ACLs any client may open one.

use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use crate::access::Operation;
use crate::base::ShardId;
use crate::io::tls::Channel;
use crate::metrics::Cause;
use crate::node::calls::{Message, Streaming};
use crate::protocol::ApiKey;
use crate::shard::Shard;
use crate::shard::peers::peer::{Peer, Port};
use crate::shard::peers::session::Session;
use crate::shard::replicas::stream::feed::Feed;
use crate::shard::replicas::stream::wire::Opening;

impl Shard {
    /// Passes a connection that is at rest to its core.
    pub(super) fn begin_stream(
        self: &Rc<Self>,
        opening: Opening,
        channel: &mut Channel,
        peer: &Peer,
    ) {
        if !self.may_stream(peer) {
            return;
        }
        // Without a descriptor to spare, the follower goes on with fetches.
        let Ok(channel) = channel.detach() else {
            return;
        };
        let streaming = Box::new(Streaming {
            channel,
            listener: peer.listener.clone(),
            follower: opening.follower,
            principal: peer.principal(),
            login_end: peer.session.end(),
        });
        let core = ShardId(opening.core.0 % self.image().shard_count());
        match core == self.id {
            true => self.adopt_stream(streaming),
            false => self.send(core, Message::Stream(streaming)),
        }
    }

    pub(in crate::shard) fn adopt_stream(self: &Rc<Self>, streaming: Box<Streaming>) {
        if !self.draining.get() {
            self.spawn(self.clone().serve_stream(streaming));
        }
    }

    async fn serve_stream(self: Rc<Self>, streaming: Box<Streaming>) {
        let Some(mut registered) = self.clients.connections.register(&self) else {
            return;
        };
        self.metrics.place_here();
        if !registered.count_as_stream(&streaming.principal.clone().into()) {
            return; // The follower goes on with fetches.
        }
        let Streaming {
            channel,
            listener,
            follower,
            principal,
            login_end,
        } = *streaming;
        let source = channel.peer();
        let (session, audit) = (Session::new(None), self.clients.audit.clone());
        let peer = Rc::new(Peer::new(source, listener, Port::Shared, session, audit));
        peer.principal.replace(principal);
        // A stream has no requests that could name the follower.
        peer.client_id(&format!("broker-{}-stream", follower.node));
        let entry = registered.entry();
        entry.belongs_to(&peer);
        let mut feed = Feed::new(&self, follower, channel.attach());
        let ended = poll_fn(|cx| {
            let now = self.now();
            entry.remember(cx.waker());
            entry.touch(now.mono);
            // The follower logs in again on a new connection.
            let is_expired = login_end.is_some_and(|end| end < now.mono);
            if is_expired || entry.is_draining() || entry.is_to_close() || !self.may_stream(&peer) {
                return Poll::Ready(Ok(()));
            }
            feed.poll(cx, now)
        });
        if let Err(error) = ended.await {
            tracing::debug!(follower = follower.node.get(), %error, "a stream of records has ended");
        }
    }

    /// A stream needs the same right as the fetches of a follower.
    fn may_stream(&self, peer: &Peer) -> bool {
        let access = peer.access(&self.image(), ApiKey::Fetch);
        let is_allowed = access.cluster(Operation::ClusterAction).is_ok();
        if !is_allowed {
            let why = "it copies partitions like a broker, but lacks ClusterAction on the cluster";
            self.note_fault(peer, Cause::Protocol, why);
        }
        is_allowed
    }
}
