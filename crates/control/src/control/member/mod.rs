//! The broker's part in a cluster. It calls the active controller, even if that is in its own process. It has a few threads of its own, so that heartbeats
//! go on while the broker recovers its partitions.
//!
//! | to see | look at |
//! | --- | --- |
//! | how the metadata log arrives | [`follow`] |
//! | registration, heartbeats, shutdown | [`presence`] |
//! | what the controller needs to elect the most complete replica | [`log_ends`] |
//! | requests that the controller decides | [`requests`], [`stand_in`] |
//! | connections to controllers | [`link`], [`connection`], [`causes`] |
//! | controllers that have lost metadata, or belong to another cluster | [`position`], [`split`], [`probe`] |

#[doc(hidden)]
pub mod causes;
pub(super) mod connection;
pub(super) mod follow;
pub mod link;
mod log_ends;
#[doc(hidden)]
pub mod position;
mod presence;
pub(super) mod probe;
mod requests;
#[doc(hidden)]
pub mod split;
mod stand_in;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thiserror::Error;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::base::{NodeId, Offset, ShardId, TopicId, TopicPartition};
use crate::io::worker::spawn;
use crate::kraft::{ObserveError, Record};
use crate::metadata::config::BrokerConfig;
use crate::metadata::controller::{internal_topic, missing_topics};
use crate::metadata::{ApiRanges, ApplyError, ClusterImage, is_ringlog};
use crate::node::calls::control::{
    ControlCall, ControlReply, ControlRequest, CoordinatorTopic, MissingTopics,
};
use link::Cluster;
pub use link::{ask_for_cluster, find_cluster};
use position::PositionFile;
pub use presence::Registration;
use presence::Wish;
use requests::{Job, Queued};

/// Threads for requests of clients. A slow one delays only some of the others.
const ADMIN_THREADS: usize = 2;

/// The reasons why a broker cannot belong to its cluster.
#[derive(Debug, Error)]
pub enum MemberError {
    #[error("cannot follow the cluster's metadata: {0}")]
    Observe(#[from] ObserveError),
    #[error("no controller of the cluster answers, the last attempt was at {address}: {why}")]
    Unreachable { address: String, why: io::Error },
    #[error("the cluster rejects this broker: {0}")]
    Refused(String),
    #[error(
        "another process has registered as broker {0}: give each broker its own node.id, and start this one again"
    )]
    Replaced(NodeId),
    #[error("all data directories have failed: other brokers take over the partitions")]
    Disks,
    #[doc(hidden)]
    #[error(
        "the metadata has diverged: the controller at {address} lacks changes that this broker has applied, up to offset {offset} \
         according to {}. The controllers seem to run on empty or old volumes, so this broker stops and keeps its partitions as they \
         are. Start the controllers on their own volumes. If those are lost, see \"The metadata has diverged\" in docs/reference/incidents.md",
        file.display()
    )]
    Diverged {
        address: String,
        offset: Offset,
        file: PathBuf,
    },
    /// The controller in this process cannot go on.
    #[doc(hidden)]
    #[error("{0}")]
    Voter(String),
    #[error("cannot start the threads for the cluster's controllers: {0}")]
    Threads(#[from] io::Error),
    #[error(transparent)]
    Apply(#[from] ApplyError),
}

/// An event of the cluster.
#[derive(Debug)]
pub enum News {
    /// Committed records.
    Records {
        records: Vec<Record>,
        /// The offset after them.
        end: Offset,
        /// True if these are all committed records.
        is_current: bool,
    },
    /// These records replace the whole state.
    Snapshot { records: Vec<Record>, end: Offset },
    /// The log has recorded the deletion of these topics before the first snapshot.
    #[doc(hidden)]
    EarlierDeletions(Vec<TopicId>),
    /// The broker has a new epoch.
    Registered,
    /// The broker may lead partitions now.
    Unfenced,
    /// Other brokers lead all partitions, so the shutdown can go on.
    MayStop,
    /// The answer to a shard's request.
    Reply {
        to: ShardId,
        token: u64,
        reply: ControlReply,
    },
    /// The broker has to stop.
    Failed(MemberError),
}

/// The connection of the control thread to the threads that belong to the cluster.
pub struct Member {
    cluster: Arc<Cluster>,
    news: UnboundedReceiver<News>,
    wishes: Option<UnboundedSender<Wish>>,
    /// The id of this process at the controllers.
    incarnation: Option<TopicId>,
    /// The queues of requests about partitions, and of those of clients.
    partitions: UnboundedSender<Queued>,
    admin: UnboundedSender<Queued>,
}

impl Member {
    /// Begins to follow the metadata of a cluster.
    pub fn start(config: &BrokerConfig, cluster_id: &str) -> Result<Member, MemberError> {
        let nothing_known = PositionFile {
            path: PathBuf::new(),
            position: None,
        };
        Member::resume(config, cluster_id, nothing_known)
    }

    /// The same for a broker that may have run before. It follows only a log that has the position in its file.
    #[doc(hidden)]
    pub fn resume(
        config: &BrokerConfig,
        cluster_id: &str,
        file: PositionFile,
    ) -> Result<Member, MemberError> {
        let (sender, news) = unbounded_channel();
        let cluster = Arc::new(Cluster::new(config, cluster_id, sender));
        let following = cluster.clone();
        spawn("cluster-log", async move || {
            follow::run(&following, file).await
        })?;
        Ok(Member {
            news,
            wishes: None,
            incarnation: None,
            partitions: requests::serve(&cluster, 1)?,
            admin: requests::serve(&cluster, ADMIN_THREADS)?,
            cluster,
        })
    }

    /// The way for a controller in this process to say who leads.
    pub fn cluster(&self) -> Arc<Cluster> {
        self.cluster.clone()
    }

    /// Waits for the cluster's state. `empty` is the image of this node without topics.
    pub async fn catch_up(&mut self, empty: &ClusterImage) -> Result<ClusterImage, MemberError> {
        let (mut image, mut is_current) = (empty.clone(), false);
        while !is_current {
            (image, is_current) = next_image(&mut self.news, empty, image).await?;
        }
        Ok(image)
    }

    /// Waits until the state has the registration of this broker, which no old leader of the quorum can confirm. Before that, a
    /// new partition may look as if it had been deleted.
    pub async fn settle(
        &mut self,
        empty: &ClusterImage,
        mut image: ClusterImage,
    ) -> Result<ClusterImage, MemberError> {
        let epoch = || self.cluster.broker_epoch();
        while epoch() < 0 || image.version() <= epoch() {
            (image, _) = next_image(&mut self.news, empty, image).await?;
        }
        Ok(image)
    }

    /// Registers the broker and begins its heartbeats. It stays fenced until [`Member::ready`].
    pub fn register(&mut self, registration: Registration) -> Result<(), MemberError> {
        let ((wishes, mut heard), cluster) = (unbounded_channel(), self.cluster.clone());
        (self.incarnation, self.wishes) = (Some(registration.incarnation), Some(wishes));
        let beat = async move || presence::run(&cluster, &registration, &mut heard).await;
        Ok(spawn("cluster-beat", beat)?)
    }

    /// Begins to store the broker's metadata position in this file, and to watch for a second cluster.
    #[doc(hidden)]
    pub fn guard_cluster(&self, config: &BrokerConfig, file: PathBuf) -> Result<(), MemberError> {
        let positions = self.cluster.position.subscribe();
        spawn("cluster-position", async move || {
            position::keep(file, positions).await
        })?;
        let cluster = self.cluster.clone();
        Ok(split::watch(config, &self.cluster.id, move || {
            cluster.active()
        })?)
    }

    /// Fails if another process has registered with the same node id. It leads the partitions now.
    pub fn check_place(&self, image: &ClusterImage) -> Result<(), MemberError> {
        match image.incarnation() {
            Some(registered) if Some(registered) != self.incarnation => {
                Err(MemberError::Replaced(image.settings().node_id))
            }
            _ => Ok(()),
        }
    }

    /// The next event.
    pub async fn news(&mut self) -> Option<News> {
        self.news.recv().await
    }

    /// The broker has the metadata up to this offset.
    pub fn applied(&self, end: Offset) {
        self.cluster.applied(end);
    }

    /// The broker can lead partitions. [`News::Unfenced`] follows.
    pub fn ready(&self) {
        self.wish(Wish::Unfence);
    }

    pub fn controller_versions(&self) -> ApiRanges {
        self.cluster.versions().clone()
    }

    /// The same state with the versions of the active controller. `None` if it has them.
    pub(super) fn note_controller(&self, image: &ClusterImage) -> Option<ClusterImage> {
        let (before, now) = (image.controller_versions(), self.controller_versions());
        let is_kafka = |versions: &ApiRanges| !versions.is_empty() && !is_ringlog(versions);
        if is_kafka(&now) && !is_kafka(before) {
            let all = image.with_own_settings();
            if let Some(such_as) = all.first() {
                tracing::warn!(
                    target: "ringlog::control::member",
                    count = all.len(), such_as,
                    "the active controller runs Kafka, which will drop the topic and group settings whose names begin with \
                     \"ringlog.\": set them on the brokers instead, and put group settings in ringlog.group.overrides"
                );
            }
        }
        image.with_controller_versions(now)
    }

    /// Sends the registration again, because the cluster now keeps more of it. The broker's epoch stays.
    pub fn register_again(&self) {
        self.cluster.is_outdated.store(true, Ordering::Relaxed);
    }

    /// Reports these directories as cordoned with the next heartbeats.
    pub fn cordon(&self, log_dirs: Vec<TopicId>) {
        *self.cluster.cordoned() = Some(log_dirs);
    }

    /// Has the controller move all leaders to other brokers. [`News::MayStop`] follows.
    pub fn leave(&self) {
        self.wish(Wish::Leave);
    }

    fn wish(&self, wish: Wish) {
        if let Some(wishes) = &self.wishes {
            let _ = wishes.send(wish);
        }
    }

    /// Sends a shard's request to the controller. [`News::Reply`] follows.
    pub fn request(&self, mut request: ControlRequest, image: &ClusterImage) {
        if let ControlCall::Forward(forwarded) = &mut request.call
            && let Err(error) = stand_in::name_principal(forwarded, image)
                .and_then(|()| requests::fill_replication_factors(forwarded, image))
        {
            let (to, token) = (request.from, request.token);
            let reply = ControlReply::Forward(Err(error));
            self.cluster.tell(News::Reply { to, token, reply });
            return;
        }
        let (jobs, job) = match request.call {
            // Changes of the ISR must not wait for requests of clients.
            ControlCall::AlterIsr(_) | ControlCall::Moved(_) => {
                (&self.partitions, Job::Request(request))
            }
            ControlCall::EnsureTopic(CoordinatorTopic(name)) => {
                let topic = internal_topic(name, image);
                (&self.admin, Job::Create(request, vec![topic]))
            }
            ControlCall::AutoCreate(MissingTopics(ref names)) => {
                let topics = missing_topics(image, names.iter().map(String::as_str));
                (&self.admin, Job::Create(request, topics))
            }
            _ => (&self.admin, Job::Request(request)),
        };
        job.send_to(jobs);
    }

    /// Reports to the controller which data directory has these replicas.
    pub fn assign(&self, directory: TopicId, replicas: Vec<TopicPartition>) {
        Job::Assign(directory, replicas).send_to(&self.partitions);
    }
}

/// The state after the next event, and whether the leader has committed no more.
async fn next_image(
    news: &mut UnboundedReceiver<News>,
    empty: &ClusterImage,
    image: ClusterImage,
) -> Result<(ClusterImage, bool), MemberError> {
    Ok(match news.recv().await {
        Some(News::Records {
            records,
            end,
            is_current,
        }) => (image.apply_until(&records, end)?, is_current),
        Some(News::Snapshot { records, end }) => {
            let next = empty.apply_until(&records, end)?;
            (next.with_deletions(image.deleted_topics()), false)
        }
        Some(News::EarlierDeletions(ids)) => (image.with_deletions(ids), false),
        Some(News::Failed(why)) => return Err(why),
        Some(_) => (image, false),
        None => {
            return Err(io::Error::other("the thread that follows the metadata has ended").into());
        }
    })
}

/// The client id of this broker at the controllers.
fn client_name(node: NodeId) -> String {
    format!("broker-{node}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::RegisterBrokerRecord;

    #[test]
    fn a_broker_ends_when_another_process_has_its_id() {
        let mut member = Member::start(&BrokerConfig::default(), "cluster").unwrap();
        let [mine, other] = [TopicId([1; 16]), TopicId([2; 16])];
        member.incarnation = Some(mine);
        let registered = |incarnation_id| {
            let registration = RegisterBrokerRecord {
                broker_id: 1,
                incarnation_id,
                ..RegisterBrokerRecord::default()
            };
            let records = [Record::RegisterBroker(registration)];
            testing::empty_image(1).apply(&records).unwrap()
        };
        assert!(member.check_place(&testing::empty_image(1)).is_ok());
        assert!(member.check_place(&registered(mine)).is_ok());
        let error = member.check_place(&registered(other)).unwrap_err();
        assert!(error.to_string().contains("broker 1"), "{error}");
    }
}
