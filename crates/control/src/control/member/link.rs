//! Finds the active controller, and keeps a connection to it.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ringlog_client::blocking::Patience;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;

use super::causes::{LoggedCauses, is_rejection};
use super::connection::{Answer, Connection, is_ringlog};
use super::{MemberError, News, client_name};
use crate::admin::vitals::Vitals;
use crate::base::{NodeId, Offset, TopicId, lock};
use crate::io::worker::{sleep, within};
use crate::kraft::BatchPosition;
use crate::limits::{
    CONTROLLER_DECISION_MS_MAX, CONTROLLER_RETRY_MS, PEER_RESPONSE_MS_MAX, QUICK_HEARTBEAT_MS,
};
use crate::metadata::ApiRanges;
use crate::metadata::config::{BrokerConfig, PeerSecurity};
use crate::protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeClusterResponse, RinglogHelloRequest,
    RinglogHelloResponse,
};
use crate::protocol::{ApiKey, ErrorCode, Message};

/// The endpoint type of controllers in DescribeCluster.
pub(in crate::control) const CONTROLLERS: i8 = 2;

/// The facts that all threads share.
pub struct Cluster {
    pub node: NodeId,
    pub id: String,
    /// The addresses to ask first, as `host:port`.
    pub bootstrap: Vec<String>,
    heartbeat_interval: Duration,
    /// True if the broker has promised frequent heartbeats to Ringlog's controllers.
    is_quick: bool,
    /// True if this process is a controller, too.
    pub is_voter: bool,
    /// True if `controller.quorum.voters` names that controller.
    pub(super) is_static_voter: bool,
    security: PeerSecurity,
    active: watch::Sender<Option<String>>,
    cordoned: Mutex<Option<Vec<TopicId>>>,
    versions: Mutex<ApiRanges>,
    /// True if the registration must be sent again.
    pub is_outdated: AtomicBool,
    broker_epoch: AtomicI64,
    /// The offset after the last record that the broker has applied.
    applied: AtomicI64,
    /// The newest batch that has changed the cluster's state.
    pub(super) position: watch::Sender<Option<BatchPosition>>,
    news: UnboundedSender<News>,
    pub(crate) vitals: Arc<Vitals>,
}

impl Cluster {
    pub fn new(config: &BrokerConfig, id: &str, news: UnboundedSender<News>) -> Cluster {
        Cluster {
            node: config.node_id,
            id: id.to_owned(),
            bootstrap: config.bootstrap_controllers.clone(),
            heartbeat_interval: config.heartbeat_interval(),
            is_quick: config.beats_quickly(),
            is_voter: config.voter().is_some(),
            is_static_voter: config.voter().is_some() && !config.controllers.is_empty(),
            security: config.peers().controllers.clone(),
            active: watch::Sender::new(None),
            cordoned: Mutex::default(),
            versions: Mutex::default(),
            is_outdated: AtomicBool::new(false),
            broker_epoch: AtomicI64::new(-1),
            applied: AtomicI64::new(0),
            position: watch::Sender::new(None),
            news,
            vitals: Arc::default(),
        }
    }

    /// Connects to a controller.
    pub async fn connect(&self, address: &str) -> io::Result<Connection> {
        require_controller(
            Connection::open(address, &client_name(self.node), &self.security).await?,
        )
    }

    /// The address of the active controller, if it is known.
    pub fn active(&self) -> Option<String> {
        self.active.borrow().clone()
    }

    pub fn set_active(&self, address: Option<String>) {
        self.active
            .send_if_modified(|it| std::mem::replace(it, address) != *it);
    }

    /// Forgets a controller, unless its successor is known already.
    pub(super) fn lose(&self, address: &str) {
        self.active
            .send_if_modified(|it| it.take_if(|it| it == address).is_some());
    }

    /// Waits before another attempt, but not if another controller than the one that has failed is known.
    pub(super) async fn await_successor(&self, failed: Option<&str>) {
        let (mut active, pause) = (
            self.active.subscribe(),
            Duration::from_millis(CONTROLLER_RETRY_MS),
        );
        within(
            pause,
            active.wait_for(|it| it.is_some() && it.as_deref() != failed),
        )
        .await;
    }

    /// Fails once another controller is known to be active. Without a successor, this one may still answer.
    pub(super) fn check_active(&self, address: &str) -> io::Result<()> {
        match self.active() {
            Some(active) if active != address => {
                Err(io::Error::other("another controller may have taken over"))
            }
            _ => Ok(()),
        }
    }

    /// The time between two heartbeats to the active controller.
    pub fn heartbeat_interval(&self) -> Duration {
        match self.is_quick && is_ringlog(&self.versions()) {
            true => Duration::from_millis(QUICK_HEARTBEAT_MS),
            false => self.heartbeat_interval,
        }
    }

    /// The versions of the active controller.
    pub fn versions(&self) -> MutexGuard<'_, ApiRanges> {
        lock(&self.versions)
    }

    /// The data directories that get no new partitions. `None` until that is known, and for controllers that are too old.
    pub fn cordoned(&self) -> MutexGuard<'_, Option<Vec<TopicId>>> {
        lock(&self.cordoned)
    }

    /// The epoch of this broker's registration, or -1.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch.load(Ordering::Acquire)
    }

    pub(super) fn set_broker_epoch(&self, epoch: i64) {
        self.broker_epoch.store(epoch, Ordering::Release);
    }

    pub fn applied(&self, end: Offset) {
        self.applied.store(end.get(), Ordering::Release);
    }

    /// The offset of the last record that the broker has applied.
    pub fn last_applied(&self) -> i64 {
        self.applied.load(Ordering::Acquire) - 1
    }

    /// Passes an event on. False once the broker has ended.
    pub fn tell(&self, news: News) -> bool {
        self.news.send(news).is_ok()
    }
}

/// A connection to the active controller, which moves with it.
#[derive(Default)]
pub(crate) struct Link {
    open: Option<(String, Connection)>,
    /// The controller of the last call.
    called: Option<String>,
    /// The number of requests that may have reached a controller.
    pub(super) sent: u64,
}

impl Link {
    /// Sends a request to the active controller, which may be repeated. After an error, the next call connects again.
    pub(crate) async fn call<'m, Q: Message<'m>>(
        &mut self,
        cluster: &Cluster,
        request: &Q,
    ) -> io::Result<Answer> {
        self.call_within(cluster, request, CONTROLLER_DECISION_MS_MAX)
            .await
    }

    /// Does the same for a client's request, which may take long.
    pub(crate) async fn call_for_client<'m, Q: Message<'m>>(
        &mut self,
        cluster: &Cluster,
        request: &Q,
    ) -> io::Result<Answer> {
        self.call_within(cluster, request, PEER_RESPONSE_MS_MAX)
            .await
    }

    async fn call_within<'m, Q: Message<'m>>(
        &mut self,
        cluster: &Cluster,
        request: &Q,
        silence_ms_max: u64,
    ) -> io::Result<Answer> {
        let none = || io::Error::other("the cluster has no active controller");
        self.called = cluster.active();
        let active = self.called.clone().ok_or_else(none)?;
        self.open.take_if(|(address, _)| *address != active);
        let (address, connection) = match &mut self.open {
            Some(open) => open,
            none => {
                let connection = cluster.connect(&active).await?;
                none.insert((active, connection))
            }
        };
        let is_wanted = || cluster.check_active(address);
        let patience = Patience {
            silence: Duration::from_millis(silence_ms_max),
            is_wanted: &is_wanted,
        };
        self.sent += 1;
        let answered = connection.call_while(request, patience).await;
        if answered.is_err() {
            self.open = None;
        }
        answered
    }

    /// Waits before another attempt, because the controller has failed or is about to change.
    pub(crate) async fn pause(&mut self, cluster: &Cluster) {
        self.open = None;
        cluster.await_successor(self.called.as_deref()).await;
    }
}

/// Asks the controllers for the id of their cluster, until one answers.
pub async fn find_cluster(config: &BrokerConfig) -> String {
    let mut causes = LoggedCauses::default();
    loop {
        match ask_for_cluster(config).await {
            Ok(id) => return id,
            Err(MemberError::Unreachable { why, .. }) if !causes.is_new(&why) => {}
            Err(why) => {
                tracing::warn!(target: "ringlog::control::member::link", "{why}: retrying until a controller answers");
            }
        }
        sleep(Duration::from_millis(CONTROLLER_RETRY_MS)).await;
    }
}

/// Asks each controller once, until a second one confirms the answer. One address may have a node of another cluster.
pub async fn ask_for_cluster(config: &BrokerConfig) -> Result<String, MemberError> {
    let (mut first, mut last) = (None, None::<(_, io::Error)>);
    for address in &config.bootstrap_controllers {
        match cluster_id(address, config).await {
            Ok(id) => match &first {
                None => first = Some((address, id)),
                Some((_, known)) if *known == id => return Ok(id),
                Some((other, known)) => {
                    let why = format!(
                        "it belongs to cluster {id}, but {other} belongs to cluster {known}"
                    );
                    let (address, why) = (address.clone(), io::Error::other(why));
                    return Err(MemberError::Unreachable { address, why });
                }
            },
            // A controller that is too old to say has still answered.
            Err(_)
                if last
                    .as_ref()
                    .is_some_and(|it| it.1.kind() == io::ErrorKind::Unsupported) => {}
            // A controller that is down must not hide the reason why another one rejects this node.
            Err(why)
                if why.kind() != io::ErrorKind::Unsupported
                    && !is_rejection(&why)
                    && last.as_ref().is_some_and(|it| is_rejection(&it.1)) => {}
            Err(why) => last = Some((address, why)),
        }
    }
    if let Some((_, id)) = first {
        return Ok(id);
    }
    let (address, why) = last.expect("the settings name a controller");
    let address = address.clone();
    Err(MemberError::Unreachable { address, why })
}

/// Asks one controller.
async fn cluster_id(address: &str, config: &BrokerConfig) -> io::Result<String> {
    described_cluster(&mut log_in(address, &client_name(config.node_id), config).await?).await
}

/// Asks a controller whether it votes. One that runs Kafka does if it answers.
pub async fn votes(address: &str, config: &BrokerConfig) -> io::Result<bool> {
    let mut connection = log_in(address, &client_name(config.node_id), config).await?;
    if !is_ringlog(connection.versions()) {
        return described_cluster(&mut connection).await.map(|_| true);
    }
    let node_id = config.node_id.get();
    let answer = connection.call(&RinglogHelloRequest { node_id }).await?;
    let hello: RinglogHelloResponse<'_> = answer.read()?;
    match ErrorCode::from_code(hello.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(!hello.lacks_vote),
        refusal => Err(io::Error::other(refusal.name())),
    }
}

/// Any node answers this, even before authentication. The response has its metadata offset.
#[doc(hidden)]
pub fn versions_request() -> ApiVersionsRequest<'static> {
    ApiVersionsRequest {
        client_software_name: "ringlog",
        client_software_version: env!("CARGO_PKG_VERSION"),
        ..Default::default()
    }
}

/// Connects to a controller before it is known which reading of the password it takes.
pub(in crate::control) async fn log_in(
    address: &str,
    name: &str,
    config: &BrokerConfig,
) -> io::Result<Connection> {
    let security = &config.peers().controllers;
    require_controller(Connection::open_in_both_readings(address, name, security).await?)
}

/// A broker would answer the requests for controllers with errors that do not show the mistake.
fn require_controller(connection: Connection) -> io::Result<Connection> {
    match connection.versions().contains_key(&ApiKey::Produce.code()) {
        false => Ok(connection),
        true => Err(io::Error::other(
            "this is a broker's listener for clients: use the port of the controller listener in controller.quorum.voters or \
             controller.quorum.bootstrap.servers",
        )),
    }
}

/// Turns the error code of a controller into an error that names the next step.
pub(in crate::control) fn check_code(code: i16) -> io::Result<()> {
    Err(io::Error::other(match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => return Ok(()),
        Some(ErrorCode::InconsistentClusterId) => {
            "it belongs to another cluster: check the addresses and the data directories"
        }
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            "it denies ClusterAction to this node: require SASL or mTLS on the controller listener of all nodes, and give that \
             permission only to the user that they authenticate as, by making it a super user. See docs/security/cluster.md"
        }
        other => other.unwrap_or(ErrorCode::UnknownServerError).name(),
    }))
}

pub(in crate::control) async fn described_cluster(
    connection: &mut Connection,
) -> io::Result<String> {
    let answer = connection
        .call(&DescribeClusterRequest {
            endpoint_type: CONTROLLERS,
            ..DescribeClusterRequest::default()
        })
        .await?;
    let response: DescribeClusterResponse<'_> = answer.read()?;
    match response.cluster_id {
        "" if response.error_code == ErrorCode::UnsupportedVersion.code() => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "Kafka's controllers report their cluster id only with metadata.version 3.7 or later, so an empty directory must be \
             formatted with kafka-storage.sh format",
        )),
        "" if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() => {
            Err(io::Error::other(
                "the controller reports its cluster id only to a user with the Alter permission on the cluster: let this node \
                 authenticate, with SASL or mTLS, as a user with that permission, or format this empty directory with the cluster's \
                 id",
            ))
        }
        "" => Err(io::Error::other(
            "the controller does not know its cluster id",
        )),
        id => Ok(id.to_owned()),
    }
}
