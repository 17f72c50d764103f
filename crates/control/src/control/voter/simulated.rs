//! What a simulation needs of a controller: a listener on its network, and a look at each turn.

use std::cell::RefCell;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::Voter;
use super::apis::{self, Api};
use super::callers;
use super::founding::answer_hello;
use super::shared::{Caller, Event, Shared, Status};
use crate::access::Principal;
use crate::base::{Offset, TopicId};
use crate::io::executor;
use crate::io::listener::{ListenOptions, bind_group};
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Piece, SendQueue};
use crate::io::socket::Socket;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::protocol::ApiKey;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES, frame_len};
use crate::quorum::replica::Replica;

/// A controller at the end of a turn.
pub struct Sight<'a> {
    pub replica: &'a Replica,
    pub directory: TopicId,
    /// The committed offset before the turn. After a start, it may be older than in the last process.
    pub before: Offset,
    /// The state after the batches that it knows to be committed.
    pub image: &'a Arc<ClusterImage>,
}

type Watcher = Box<dyn Fn(Sight<'_>)>;

thread_local! {
    static WATCHER: RefCell<Option<Watcher>> = const { RefCell::new(None) };
}

/// Has `watcher` see every turn of every controller, within its process.
pub fn watch(watcher: impl Fn(Sight<'_>) + 'static) {
    WATCHER.set(Some(Box::new(watcher)));
}

pub(super) fn show(sight: Sight<'_>) {
    WATCHER.with_borrow(|watcher| watcher.as_ref().map(|it| it(sight)));
}

impl Voter {
    /// [`Voter::listen`] without TLS and logins. `None` for a node that is only a broker.
    pub fn listen_simulated(config: &BrokerConfig) -> Option<Voter> {
        let endpoint = config.voter()?.advertised[0].clone();
        let address = SocketAddr::from(([0; 4], config.voter()?.listeners[0].port));
        let bound = bind_group(address, 1, ListenOptions::default()).ok()?;
        let listener = bound.into_iter().next()?.listen_here().ok()?;
        let voter = Voter::new(config, vec![endpoint], Vec::new());
        let shared = voter.shared.clone();
        let accept = async move {
            for number in 1.. {
                let (socket, shared) = (Socket::adopt(listener.accept().await), shared.clone());
                let connection = async move {
                    serve(&shared, socket, number).await;
                    shared.tell(Event::Closed(number));
                };
                executor::spawn(connection).detach();
            }
        };
        executor::spawn(accept).detach();
        Some(voter)
    }

    /// Waits until the controller cannot go on, and returns the reason.
    pub async fn failure(&self) -> String {
        Status::failure(self.shared.status.subscribe()).await
    }
}

async fn serve(shared: &Shared, mut socket: Socket, number: u64) -> Option<()> {
    let (mut received, splitter) = (RecvBuffer::new(), FrameSplitter::new(usize::MAX));
    let caller = Caller {
        listener: shared.endpoints[0].name.as_str().into(),
        principal: Arc::new(Principal::anonymous()),
        host: IpAddr::from([10, 0, 0, 1]),
        audited: None,
    };
    loop {
        let frame = received.next_frame(|bytes| frame_len(splitter, bytes));
        let Some(frame) = frame.expect("clients send frames") else {
            socket.recv(&mut received).await.ok().filter(|it| *it > 0)?;
            continue;
        };
        let asked = apis::read(&frame.slice(LENGTH_BYTES..), caller.clone());
        let asked = asked.expect("clients send valid requests");
        let answer = if asked.key == ApiKey::ApiVersions.code() {
            apis::api_versions(&asked, &shared.image.borrow())
        } else if Api::of(asked.key) == Some(Api::Hello) {
            answer_hello(shared, &asked)
        } else {
            callers::note(shared, &asked);
            shared.cluster_id.get()?;
            shared.call(asked, number).await?
        };
        let mut queue = SendQueue::new();
        queue.push(Piece::Vec(answer.expect("a valid request has an answer")));
        socket.send(&mut queue).await.ok()?;
    }
}
