//! Registers the broker with its cluster, and keeps it there with heartbeats.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;

use super::link::{Cluster, Link};
use super::log_ends::LogEndReporter;
use super::{MemberError, News};
use crate::base::TopicId;
use crate::io::clock;
use crate::io::worker::within;
use crate::kraft::{LINKS_FEATURE, supported_features};
use crate::limits::{HEARTBEAT_MS_IN_CHANGE, LEAVE_WITHOUT_QUORUM_MS_MAX, PREVIOUS_SESSION_MS_MAX};
use crate::metadata::Broker;
use crate::node::log_dirs::LogDirs;
use crate::protocol::ErrorCode;
use crate::protocol::messages::broker_heartbeat::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse,
};
use crate::protocol::messages::broker_registration::{
    BrokerRegistrationRequest, BrokerRegistrationResponse, RegisteredListener, SupportedFeature,
};

/// The facts about this broker that the cluster needs.
pub struct Registration {
    pub broker: Broker,
    /// The id of this process. Each start has a new one.
    pub incarnation: TopicId,
    /// The data directories.
    pub log_dirs: Arc<LogDirs>,
    /// The broker epoch before a clean shutdown. `None` if records may be missing: the controller then does not trust this
    /// broker's replicas.
    pub previous_epoch: Option<i64>,
    /// The feature and its highest level that stand for the `min.insync.replicas` in this broker's settings.
    pub min_insync: Option<(&'static str, i16)>,
}

/// The state that the broker requests with its heartbeats.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Wish {
    /// To be fenced, while it starts.
    Fence,
    /// To lead partitions.
    Unfence,
    /// To shut down.
    Leave,
}

/// The reason why heartbeats have ended.
enum Ended {
    /// The controller no longer knows the registration, or not all of it.
    Forgotten,
    /// The broker may stop, or has stopped.
    Left,
}

pub(super) async fn run(
    cluster: &Cluster,
    registration: &Registration,
    wishes: &mut UnboundedReceiver<Wish>,
) {
    let mut link = Link::default();
    let mut wish = Wish::Fence;
    loop {
        match register(cluster, &mut link, registration).await {
            Ok(epoch) => {
                cluster.set_broker_epoch(epoch);
                cluster.tell(News::Registered);
            }
            Err(why) => {
                cluster.tell(News::Failed(why));
                return;
            }
        }
        if let Ended::Left = beat(
            cluster,
            &registration.log_dirs,
            &mut link,
            wishes,
            &mut wish,
        )
        .await
        {
            return;
        }
    }
}

/// Registers the broker, however long that takes. Returns its new epoch.
async fn register(
    cluster: &Cluster,
    link: &mut Link,
    registration: &Registration,
) -> Result<i64, MemberError> {
    let (mut last, mut doubt) = (None, None);
    loop {
        let code = match try_to_register(cluster, link, registration).await {
            Ok(response) => match ErrorCode::from_code(response.error_code) {
                Some(ErrorCode::None) => return Ok(response.broker_epoch),
                code => code.unwrap_or(ErrorCode::UnknownServerError),
            },
            Err(error) => {
                tracing::debug!(target: "ringlog::control::member::presence", %error, "cannot register the broker yet");
                link.pause(cluster).await;
                continue;
            }
        };
        let refused = |why: &str| Err(MemberError::Refused(format!("{why} ({})", code.name())));
        match code {
            ErrorCode::UnsupportedVersion => {
                return refused(
                    "the cluster uses features that this release does not support: kafka-features.sh describe lists them",
                );
            }
            ErrorCode::InvalidRegistration => {
                return refused("INVALID_REGISTRATION: see the controller's log for the reason");
            }
            ErrorCode::DuplicateBrokerRegistration if last != Some(code) => {
                doubt = Some(clock::now().mono.plus_ms(PREVIOUS_SESSION_MS_MAX));
                tracing::info!(
                    target: "ringlog::control::member::presence",
                    node = cluster.node.get(),
                    "this broker's previous process is still registered: waiting until its session expires"
                );
            }
            ErrorCode::DuplicateBrokerRegistration
                if doubt.take_if(|it| *it < clock::now().mono).is_some() =>
            {
                tracing::warn!(
                    target: "ringlog::control::member::presence",
                    node = cluster.node.get(),
                    "another running broker seems to have this node.id: give each broker a unique node.id"
                );
            }
            // Whether a controller of another cluster is a stray one shows to those who follow the log.
            _ => {}
        }
        last = Some(code);
        link.pause(cluster).await;
    }
}

async fn try_to_register(
    cluster: &Cluster,
    link: &mut Link,
    registration: &Registration,
) -> io::Result<BrokerRegistrationResponse> {
    let broker = &registration.broker;
    let listeners = broker.endpoints.iter().map(|endpoint| RegisteredListener {
        name: &endpoint.listener,
        host: &endpoint.host,
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    });
    let features = supported_features().chain([(LINKS_FEATURE, 0..=1)]);
    let features = features.chain(
        registration
            .min_insync
            .map(|(name, level)| (name, 0..=level)),
    );
    let features = features.map(|(name, levels)| SupportedFeature {
        name,
        min_supported_version: *levels.start(),
        max_supported_version: *levels.end(),
    });
    let request = BrokerRegistrationRequest {
        broker_id: cluster.node.get(),
        cluster_id: &cluster.id,
        incarnation_id: registration.incarnation,
        listeners: listeners.collect(),
        features: features.collect(),
        rack: broker.rack.as_deref(),
        is_migrating_zk_broker: false,
        log_dirs: registration.log_dirs.iter().map(|it| it.id).collect(),
        previous_broker_epoch: registration.previous_epoch.unwrap_or(-1),
    };
    link.call(cluster, &request).await?.read()
}

/// Sends heartbeats until the controller forgets the broker, or lets it go.
async fn beat(
    cluster: &Cluster,
    log_dirs: &LogDirs,
    link: &mut Link,
    wishes: &mut UnboundedReceiver<Wish>,
    wish: &mut Wish,
) -> Ended {
    // After a failure, or while the broker is fenced, the next heartbeat comes soon: the session may be about to end.
    let (mut is_settled, mut is_broken) = (false, false);
    let mut answered = clock::now().mono;
    let mut reporter = LogEndReporter::default();
    loop {
        let pause = match is_settled && *wish != Wish::Leave {
            true => cluster.heartbeat_interval(),
            false => Duration::from_millis(HEARTBEAT_MS_IN_CHANGE),
        };
        match within(pause, wishes.recv()).await {
            Some(Some(new)) => *wish = new,
            None => {}
            Some(None) => return Ended::Left,
        }
        if cluster.is_outdated.swap(false, Ordering::Relaxed) {
            return Ended::Forgotten;
        }
        // The last nodes of a cluster that stops have no quorum any more.
        let is_deserted =
            clock::now().mono > answered.plus_ms(LEAVE_WITHOUT_QUORUM_MS_MAX.cast_signed());
        if *wish == Wish::Leave && cluster.is_voter && !is_settled && is_deserted {
            cluster.tell(News::MayStop);
            return Ended::Left;
        }
        let all_failed = log_dirs.iter().all(|log_dir| log_dir.has_failed());
        if all_failed && !std::mem::replace(&mut is_broken, true) {
            cluster.tell(News::Failed(MemberError::Disks));
        }
        let response = match heartbeat(cluster, log_dirs, link, &mut reporter, *wish).await {
            Ok(response) => response,
            Err(error) => {
                tracing::debug!(target: "ringlog::control::member::presence", %error, "a heartbeat has failed");
                is_settled = false;
                link.pause(cluster).await;
                continue;
            }
        };
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => answered = clock::now().mono,
            Some(ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered) => {
                return Ended::Forgotten;
            }
            _ => {
                is_settled = false;
                link.pause(cluster).await;
                continue;
            }
        }
        if response.should_shut_down {
            cluster.tell(News::MayStop);
            return Ended::Left;
        }
        let was_settled = std::mem::replace(&mut is_settled, !response.is_fenced);
        if is_settled && !was_settled {
            cluster.tell(News::Unfenced);
        }
    }
}

async fn heartbeat(
    cluster: &Cluster,
    log_dirs: &LogDirs,
    link: &mut Link,
    reporter: &mut LogEndReporter,
    wish: Wish,
) -> io::Result<BrokerHeartbeatResponse> {
    // The report comes first, so that the heartbeat that unfences the broker can elect it.
    let report = reporter.report_if_due(cluster, &log_dirs.leaderless, link);
    report.await?;
    let request = BrokerHeartbeatRequest {
        broker_id: cluster.node.get(),
        broker_epoch: cluster.broker_epoch(),
        current_metadata_offset: cluster.last_applied(),
        want_fence: wish == Wish::Fence,
        want_shut_down: wish == Wish::Leave,
        // Other brokers take over the partitions there.
        offline_log_dirs: log_dirs.failed(),
        cordoned_log_dirs: cluster.cordoned().clone(),
    };
    link.call(cluster, &request).await?.read()
}
