//! The controller listener of a single node.
//!
//! The same settings describe a single node and the only controller of several brokers. So the node runs alone until another
//! node calls this listener, and then restarts as the controller of a cluster.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{oneshot, watch};

use super::apis::Api;
use super::limits::{FOUNDING_PAUSE_MS, SINGLE_NODE_LISTEN_MS};
use super::shared::{Asked, Event, Shared, Status};
use super::state::State;
use super::{Voter, fetch};
use crate::access::Operation;
use crate::base::NodeId;
use crate::control::metadata_log::MetadataLog;
use crate::control::metadata_log::replicated::{Found, is_joining};
use crate::io::clock;
use crate::io::worker::{sleep, spawn};
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{FetchRequest, RinglogQuorumRequest};

/// What a request to the listener means for the node.
enum Verdict {
    Promote,
    Reject(Api, ErrorCode),
    Ignore,
}

impl Voter {
    /// Listens before an empty single node founds its cluster. Returns the caller if a node of an existing cluster calls.
    pub async fn await_living_caller(&self) -> Option<String> {
        let end = self.shared.opened.plus_ms(SINGLE_NODE_LISTEN_MS);
        loop {
            let caller = self.shared.living_caller.borrow().clone();
            if caller.is_some() || clock::now().mono >= end {
                return caller.map(|it| it.description);
            }
            sleep(Duration::from_millis(FOUNDING_PAUSE_MS)).await;
        }
    }

    /// The listener authenticates and authorizes its callers by the images in this channel.
    #[doc(hidden)]
    pub fn images(&self) -> watch::Sender<Arc<ClusterImage>> {
        self.shared.image.clone()
    }

    /// Answers for a single node. The result fires when another node wants to join its cluster.
    #[doc(hidden)]
    pub fn stand_by(&mut self, cluster_id: &str) -> io::Result<oneshot::Receiver<()>> {
        let mut events = self.events.take().expect("a controller begins once");
        let shared = self.shared.clone();
        let _ = shared.cluster_id.set(cluster_id.to_owned());
        shared.status.send_replace(Status::Led);
        let (promote, promotion) = oneshot::channel();
        spawn("controller", async move || {
            await_joining_node(&shared, &mut events).await;
            let _ = promote.send(());
        })?;
        Ok(promotion)
    }
}

/// A call that gets no answer loses its connection, and the caller tries again.
async fn await_joining_node(shared: &Shared, events: &mut UnboundedReceiver<Event>) {
    while let Some(event) = events.recv().await {
        let Event::Call(call) = event else {
            continue;
        };
        match judge(shared, &call.asked) {
            Verdict::Promote => {
                tracing::info!(
                    target: "ringlog::control::voter",
                    host = %call.asked.caller.host, client_id = call.asked.client_id,
                    "another node wants to join: restarting as the controller of a cluster"
                );
                return;
            }
            Verdict::Reject(api, error) => {
                let frame = api.bare(&call.asked, error);
                call.answer(frame);
            }
            Verdict::Ignore => {}
        }
    }
}

fn judge(shared: &Shared, asked: &Asked) -> Verdict {
    let Some(api) = Api::of(asked.key) else {
        return Verdict::Ignore;
    };
    let image = shared.image.borrow().clone();
    if !asked.caller.may(&image, Operation::ClusterAction) {
        asked.audit_denial(api);
        return Verdict::Reject(api, ErrorCode::ClusterAuthorizationFailed);
    }
    let (cluster_id, is_node) = match api {
        Api::Fetch => match asked.decode::<FetchRequest<'_>>() {
            Ok(request) => (request.cluster_id, fetch::sender(&request).get() >= 0),
            Err(_) => return Verdict::Ignore,
        },
        Api::Quorum => match asked.decode::<RinglogQuorumRequest<'_>>() {
            Ok(request) => (Some(request.cluster_id), true),
            Err(_) => return Verdict::Ignore,
        },
        // An empty broker asks for the id of the cluster first.
        Api::DescribeCluster => (None, fetch::is_ringlogs_broker(asked)),
        _ => return Verdict::Ignore,
    };
    if cluster_id.is_some_and(|it| it != image.cluster_id()) {
        Verdict::Reject(api, ErrorCode::InconsistentClusterId)
    } else if is_node {
        Verdict::Promote
    } else {
        Verdict::Ignore
    }
}

/// True if the metadata folder of a node that could run alone shows that other nodes depend on it, or that it is joining them.
/// `was_member` is true if the node has run in a cluster. A folder that cannot be read is reported by the start itself.
pub fn has_other_nodes(config: &BrokerConfig, folder: &Path, was_member: bool) -> bool {
    if is_joining(folder) {
        return true;
    }
    // An ordinary single node does not read its log twice.
    if !was_member && !MetadataLog::is_kafkas(folder).unwrap_or(false) {
        return false;
    }
    let Ok(Some(found)) = Found::read(folder) else {
        return false;
    };
    let log = &found.kept.log;
    let mut state = State::empty(&Arc::new(config.clone()), "");
    if state.advance(log, log.end(), folder).is_err() {
        return false;
    }
    let image = &state.image;
    let running = image.registrations().filter(|it| !it.fenced);
    let partitions = image.topics().flat_map(|it| &it.partitions);
    let voters = log.quorum().named(&found.settled).into_iter();
    voters
        .chain(running.map(|it| NodeId(it.broker_id)))
        .chain(partitions.flat_map(|it| it.replicas.iter().copied()))
        .any(|node| node != config.node_id)
}
