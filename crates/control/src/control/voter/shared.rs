//! What the threads of a controller share, and what they tell its machine.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use ringlog_security::audit::Audit;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{oneshot, watch};

use super::error::CloseReason;
use crate::access::{Access, Authorizer, CLUSTER, Client, Operation, Principal, ResourceType};
use crate::admin::vitals::Vitals;
use crate::base::{LeaderEpoch, MonoMs, NodeId, TopicId};
use crate::control::handlers::NodeLogin;
use crate::io::clock;
use crate::kraft::{Record, SnapshotName, supported_features};
use crate::limits::CONTROLLER_SILENCE_MS_MAX;
use crate::metadata::config::{BrokerConfig, Listener};
use crate::metadata::{ClusterImage, PLAINTEXT};
use crate::net::users::accepts;
use crate::node::ids::fresh_id;
use crate::protocol::messages::controller_registration::{
    ControllerLevels, ControllerListener, ControllerRegistrationRequest,
};
use crate::protocol::{ApiKey, Message, encode_response};
use crate::quorum::log::Snapshot;
use crate::quorum::replica::{ForeignAnswer, ForeignFetch};

/// A whole response, or the reason to close the connection.
pub(super) type Frame = Result<Vec<u8>, CloseReason>;

/// The latest call from a node of an existing cluster.
#[derive(Clone, Debug)]
pub(super) struct LivingCaller {
    /// The client id and the host.
    pub description: String,
    /// The address of a controller of that cluster, if one has called.
    pub controller: Option<String>,
}

pub(super) struct Shared {
    pub config: Arc<BrokerConfig>,
    /// The id of this process.
    pub incarnation: TopicId,
    /// The addresses at which others reach this controller. Controllers use the first one.
    pub endpoints: Vec<Listener>,
    /// The SCRAM credentials for a cluster that this node founds on an empty directory.
    pub first_users: Vec<Record>,
    /// The credential of this node's own SCRAM user among the first records. See [`Shared::login_image`].
    first_login: watch::Sender<Option<Record>>,
    /// The open connections of nodes, by their numbers.
    pub node_logins: Mutex<BTreeMap<u64, NodeLogin>>,
    /// It is set once the directory has it.
    pub cluster_id: OnceLock<String>,
    /// True while the node may found a cluster. False until it has looked at its directory.
    pub is_fresh: AtomicBool,
    pub has_first_voters: AtomicBool,
    /// The time at which the listeners were opened.
    pub opened: MonoMs,
    /// It is set once a node of any existing cluster has called.
    pub living_caller: watch::Sender<Option<LivingCaller>>,
    /// How long a sync takes on this node, and how long its calls to other controllers may take.
    pub sync_ms: AtomicU64,
    pub request_timeout_ms: AtomicU64,
    pub wants_to_vote: AtomicBool,
    /// True if the node was a voter at the end of its last turn.
    pub is_voting: AtomicBool,
    /// The newest state, for logins and ACLs.
    pub image: watch::Sender<Arc<ClusterImage>>,
    pub status: watch::Sender<Status>,
    /// Those of a node without a broker.
    pub vitals: Arc<Vitals>,
    events: UnboundedSender<Event>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Status {
    /// The controller has not heard of a leader yet.
    Seeking,
    Led,
    Stopped,
    Failed(String),
}

impl Status {
    /// Waits until the controller cannot go on, and returns the reason.
    pub(super) async fn failure(mut status: watch::Receiver<Status>) -> String {
        match status
            .wait_for(|it| matches!(it, Status::Failed(_)))
            .await
            .as_deref()
        {
            Ok(Status::Failed(why)) => why.clone(),
            _ => "the controller has ended".to_owned(),
        }
    }
}

pub(super) enum Event {
    Call(Call),
    /// The connection with this number has ended.
    Closed(u64),
    /// The end of a probe that began at this time.
    Probed(NodeId, MonoMs, Finding),
    /// A voter that runs Kafka has this epoch.
    Epoch(LeaderEpoch),
    /// A voter that runs Kafka leads this epoch.
    Leader(NodeId, LeaderEpoch),
    /// Another controller says that the leader has this address.
    Rumour(String),
    /// A leader has committed the batch that ends here.
    Committed(SnapshotName),
    /// A leader that runs Kafka has answered a fetch.
    Fetched(ForeignFetch, ForeignAnswer),
    /// All first voters are fresh.
    Found,
    /// A snapshot is on disk, or has failed.
    Snapshot(io::Result<Snapshot>),
    Stop(oneshot::Sender<()>),
}

/// What a probe has found at a node's port.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Finding {
    Open,
    Refused,
    Unclear,
}

/// A request, and the way to its client.
pub(super) struct Call {
    pub asked: Asked,
    pub connection: u64,
    pub reply: oneshot::Sender<Frame>,
}

impl Call {
    pub(super) fn answer(self, frame: Frame) {
        // The client may have left.
        let _ = self.reply.send(frame);
    }
}

/// A request in a version that is served.
#[derive(Clone)]
pub(super) struct Asked {
    pub key: i16,
    pub version: i16,
    pub correlation_id: i32,
    pub client_id: Option<String>,
    pub body: Bytes,
    pub caller: Caller,
}

#[derive(Clone)]
pub(super) struct Caller {
    pub listener: Arc<str>,
    pub principal: Arc<Principal>,
    pub host: IpAddr,
    pub audited: Option<Audited>,
}

/// The audit log, and what only it knows of a caller.
#[derive(Clone)]
pub(super) struct Audited {
    pub audit: Arc<Audit>,
    /// The port of the caller's end. It is 0 for the client of a broker.
    pub port: u16,
}

impl Asked {
    pub(super) fn decode<'a, M: Message<'a>>(&'a self) -> Result<M, CloseReason> {
        M::from_bytes(&self.body, self.version).map_err(|why| CloseReason::MalformedMessage {
            message: M::NAME,
            why,
        })
    }

    pub(super) fn frame<'a>(&self, response: &impl Message<'a>) -> Frame {
        let encoded = encode_response(self.correlation_id, self.version, response);
        encoded.map(|it| it.buf).map_err(CloseReason::Response)
    }
}

impl Caller {
    /// `None` without an authorizer.
    pub(super) fn rights(&self, image: &ClusterImage) -> Option<Client> {
        let client = |authorizer: &Arc<Authorizer>| {
            // Without a log, the node cannot know that a resource has no ACLs.
            let closed = image.features().is_empty().then(|| Authorizer {
                opens_unprotected: false,
                ..Authorizer::clone(authorizer)
            });
            Client::new(
                closed.as_ref().unwrap_or(authorizer),
                image.acls(),
                self.principal.clone(),
                self.host,
            )
        };
        image.settings().authorizer.as_ref().map(client)
    }

    /// True if the caller may do this with the cluster.
    pub(super) fn may(&self, image: &ClusterImage, operation: Operation) -> bool {
        Access::new(self.rights(image).map(Arc::new), ApiKey::DescribeCluster).shows(
            operation,
            ResourceType::Cluster,
            CLUSTER,
        )
    }
}

impl Shared {
    pub(super) fn new(
        config: &BrokerConfig,
        endpoints: Vec<Listener>,
        first_users: Vec<Record>,
        events: UnboundedSender<Event>,
    ) -> Shared {
        let config = Arc::new(config.clone());
        Shared {
            image: watch::Sender::new(Arc::new(ClusterImage::empty(config.clone()))),
            first_login: watch::Sender::new(own_credential(&config, &first_users)),
            config,
            incarnation: fresh_id(),
            endpoints,
            first_users,
            node_logins: Mutex::default(),
            cluster_id: OnceLock::new(),
            is_fresh: AtomicBool::new(false),
            has_first_voters: AtomicBool::new(false),
            opened: clock::now().mono,
            living_caller: watch::Sender::new(None),
            sync_ms: AtomicU64::new(0),
            request_timeout_ms: AtomicU64::new(CONTROLLER_SILENCE_MS_MAX),
            wants_to_vote: AtomicBool::new(false),
            is_voting: AtomicBool::new(false),
            status: watch::Sender::new(Status::Seeking),
            vitals: Arc::default(),
            events,
        }
    }

    pub(super) fn node(&self) -> NodeId {
        self.config.node_id
    }

    /// The state for authentication. The controllers of a new cluster must authenticate to each other before a log has any SCRAM
    /// user. So a node without metadata accepts the user that it authenticates as itself, if the cluster begins with that user.
    pub(super) fn login_image(&self) -> Arc<ClusterImage> {
        let image = self.image.borrow().clone();
        match &*self.first_login.borrow() {
            Some(login) if image.features().is_empty() => {
                image.apply([login]).map_or(image, Arc::new)
            }
            _ => image,
        }
    }

    /// The records of `kafka-storage.sh format` replace the first users of the settings.
    pub(super) fn note_formatted(&self, records: &[Record]) {
        if !records.is_empty() {
            self.first_login
                .send_replace(own_credential(&self.config, records));
        }
    }

    /// Passes an event on. False once the machine has ended.
    pub(super) fn tell(&self, event: Event) -> bool {
        self.events.send(event).is_ok()
    }

    /// Has the machine answer a request. `None` if it has ended.
    pub(super) async fn call(&self, asked: Asked, connection: u64) -> Option<Frame> {
        let (reply, answer) = oneshot::channel();
        self.tell(Event::Call(Call {
            asked,
            connection,
            reply,
        }));
        answer.await.ok()
    }

    pub(super) fn registration(&self) -> ControllerRegistrationRequest<'_> {
        let listeners = self.endpoints.iter().map(|it| ControllerListener {
            name: &it.name,
            host: &it.host,
            port: it.port,
            security_protocol: self
                .config
                .security(&it.name)
                .map_or(PLAINTEXT, |it| it.protocol.code()),
        });
        let features = supported_features().map(|(name, levels)| ControllerLevels {
            name,
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
        });
        ControllerRegistrationRequest {
            controller_id: self.node().get(),
            incarnation_id: self.incarnation,
            zk_migration_ready: false,
            listeners: listeners.collect(),
            features: features.collect(),
        }
    }
}

/// The password must be the node's current one, because the cluster may have changed it since its first records.
fn own_credential(config: &BrokerConfig, records: &[Record]) -> Option<Record> {
    let account = config.peers().controllers.account.as_ref()?;
    let is_own = |record: &&Record| matches!(record, Record::UserScramCredential(it) if accepts(it, account));
    records.iter().find(is_own).cloned()
}

pub(super) fn endpoint(name: &str, host: &str, port: u16) -> Listener {
    Listener {
        name: name.to_owned(),
        host: host.to_owned(),
        port,
    }
}
