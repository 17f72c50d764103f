//! The messages that a shard receives from other threads, and the connections that it passes on or takes.

use std::rc::Rc;

use crate::fetch_session::news::Waiter;
use crate::io::listener::RawConnection;
use crate::mesh::Address;
use crate::node::calls::Message;
use crate::quota::Counted;
use crate::shard::Shard;
use crate::shard::clients::connection;
use crate::shard::hub::Owner;
use crate::shard::peers::peer::Port;

impl Shard {
    /// Handles one message of the mesh.
    pub fn take_message(self: &Rc<Self>, message: Message) {
        match message {
            Message::Adopt {
                connection,
                counted,
            } => self.adopt(connection, counted, Port::Shared),
            Message::Stream(streaming) => self.adopt_stream(streaming),
            Message::Connection(state) => connection::migration::arrive(self, state),
            Message::Call { from, token, call } => {
                self.serve_remote(from, token, self.serve(call), None)
            }
            Message::Part {
                from,
                token,
                call,
                caller,
                ..
            } => self.serve_remote(from, token, self.serve(call), Some(caller)),
            Message::Reply { token, reply } => self.calls.answer(token, reply),
            Message::Cancel { from, token } => self.servers.cancel(from, token),
            Message::Wake { token } => self.partitions.storage.watchers.wake(token),
            Message::FromControl { token, reply } => self.calls.answer_control(token, reply),
            Message::Image(update) => {
                if let Some(update) = self.transit.let_pass(update) {
                    self.apply_image(&update);
                }
            }
            Message::Handover(step) => self.take_step(*step),
            Message::Suspect(broker) => self.suspects.add(broker),
            Message::Drain => self.draining.set(true),
            Message::ToControl(_) | Message::ImageApplied { .. } | Message::Drained => {
                debug_assert!(false, "a message of the control thread's came to a shard");
            }
        }
    }

    /// Wakes the fetches whose sessions have news of this shard's partitions. As a task of its own, it runs after all
    /// partitions of a round of I/O have told theirs.
    pub(super) async fn run_wakes(self: Rc<Self>) {
        let watchers = &self.partitions.storage.watchers;
        let mut waiters = Vec::new();
        loop {
            watchers.with_news(&mut waiters).await;
            for Waiter { shard, token } in waiters.drain(..) {
                if shard == self.id {
                    watchers.wake(token);
                } else {
                    self.metrics.mesh_messages.increment();
                    // It answers a waiting fetch, so their number is bounded like that of replies.
                    self.mesh
                        .reply(Address::Shard(shard), Message::Wake { token });
                }
            }
        }
    }

    /// Gives a new connection to the shard that has the fewest.
    pub(super) fn place(self: &Rc<Self>, connection: RawConnection, counted: Box<Counted>) {
        let to = self.metrics.place();
        if to == self.id {
            self.adopt(connection, counted, Port::Shared);
        } else {
            let adopt = Message::Adopt {
                connection,
                counted,
            };
            self.send(to, adopt);
        }
    }

    pub(super) fn adopt(
        self: &Rc<Self>,
        connection: RawConnection,
        counted: Box<Counted>,
        port: Port,
    ) {
        if self.draining.get() {
            // Another shard has sent the connection before it knew of the shutdown. Close it.
            return self.metrics.displace();
        }
        self.metrics.connections_total.increment();
        self.spawn(connection::serve(self.clone(), connection, counted, port));
    }

    /// Serves a connection of this process.
    #[cfg_attr(feature = "sim", expect(unused_variables))]
    pub(super) fn adopt_own(
        self: &Rc<Self>,
        stream: std::net::TcpStream,
        listener: std::sync::Arc<str>,
    ) {
        #[cfg(not(feature = "sim"))]
        if let Ok(raw) = RawConnection::new(stream) {
            self.metrics.place_here();
            self.spawn(connection::serve_as(
                self.clone(),
                raw,
                listener,
                Port::Shared,
                None,
            ));
        }
    }
}
