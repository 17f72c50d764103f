//! The registry's connections. Leaders come from this node's cluster image, so a read needs no Metadata request.
//!
//! Its own broker lets it in through the [`Door`]. At the others, it logs in as that broker does.

use std::sync::Arc;
use std::time::Duration;

use ringlog_client::leaders::{self, Isolation, LATEST};
use ringlog_client::local::LocalCluster;
use ringlog_client::topics::new_topic;
use ringlog_client::{Client, ClientError};
use tokio::sync::watch;

use crate::base::{NodeId, PartitionIndex, TopicId};
use crate::limits::BROKER_ANSWER_MAX;
use crate::metadata::controller::cluster::steering::SCHEMAS_REPLICAS;
use crate::metadata::{ClusterImage, Topic};
use crate::node::services::Door;
use crate::protocol::ErrorCode;

const CLIENT_ID: &str = "ringlog-registry";

pub(super) struct Brokers {
    image: watch::Receiver<Arc<ClusterImage>>,
    connections: LocalCluster,
    /// True if the controller does not tell whether the topic exists. Each further question would be a denial in its log.
    is_denied: bool,
}

impl Brokers {
    pub(super) fn new(door: Door, image: watch::Receiver<Arc<ClusterImage>>) -> Brokers {
        Brokers {
            image,
            connections: LocalCluster::new(CLIENT_ID, BROKER_ANSWER_MAX, move || door.open()),
            is_denied: false,
        }
    }

    pub(super) fn answering_within(mut self, answer_max: Duration) -> Brokers {
        self.connections.timeout = answer_max;
        self
    }

    pub(super) fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    pub(super) fn own(&mut self) -> Result<&mut Client, ClientError> {
        self.node(self.image().settings().node_id)
    }

    pub(super) fn node(&mut self, id: NodeId) -> Result<&mut Client, ClientError> {
        let image = self.image();
        self.connections.node(&image, id)
    }

    /// That of the first partition, which has all of a registry's records.
    pub(super) fn leader(&mut self, topic: &Topic) -> Result<&mut Client, ClientError> {
        self.leader_of(topic, 0)
    }

    fn leader_of(&mut self, topic: &Topic, partition: i32) -> Result<&mut Client, ClientError> {
        let leader = topic
            .partition(PartitionIndex(partition))
            .map(|it| it.leader)
            .filter(|it| it.get() >= 0);
        self.node(leader.ok_or_else(|| not_yet("it has no leader".to_owned()))?)
    }

    /// `None` if the topic does not exist. A fetch would not do: the high watermark of a new leader can be behind.
    pub(super) fn end(&mut self, name: &str) -> Result<Option<(TopicId, i64)>, ClientError> {
        let image = self.image();
        match image.topic(name) {
            Some(topic) => Ok(Some((topic.id, self.offset(topic, 0, LATEST)?))),
            None if image.is_alone() || self.is_denied => Ok(None),
            // Another node may have made it a moment ago. Only the controller knows.
            None => match self.create(name, true) {
                Err(why) if why.is(ErrorCode::TopicAlreadyExists) => {
                    Err(not_yet("this node has not learned of it yet".to_owned()))
                }
                Err(why) if why.is_absence() || why.is(ErrorCode::RequestTimedOut) => Err(why),
                other => {
                    self.is_denied =
                        other.is_err_and(|it| it.is(ErrorCode::TopicAuthorizationFailed));
                    Ok(None)
                }
            },
        }
    }

    pub(super) fn offset(
        &mut self,
        topic: &Topic,
        partition: i32,
        time: i64,
    ) -> Result<i64, ClientError> {
        let leader = self.leader_of(topic, partition)?;
        let found = leaders::offsets(
            leader,
            &[(&topic.name, partition)],
            (time, Isolation::Uncommitted),
            &mut |_, _| false,
        )?;
        found
            .into_values()
            .next()
            .ok_or_else(|| not_yet("its leader returned no offset".to_owned()))
    }

    pub(super) fn create(&mut self, name: &str, validate_only: bool) -> Result<(), ClientError> {
        let replicas = replication_factor(&self.image());
        let topic = new_topic(name, 1, replicas as i16, &[("cleanup.policy", "compact")]);
        self.own()?
            .create_topic(topic, patience_ms(), validate_only)
    }
}

/// A broker that is away for the moment counts, too, and so does one that the settings expect.
fn replication_factor(image: &ClusterImage) -> usize {
    if image.is_alone() {
        return 1;
    }
    let expected = usize::try_from(image.settings().default_replication_factor).unwrap_or(1);
    let brokers = image.registrations().count().max(expected);
    brokers.clamp(1, SCHEMAS_REPLICAS)
}

/// True if cordons leave too few brokers for a new topic. Unlike a broker's restart, that lasts until an operator acts.
pub(super) fn is_blocked_by_cordons(image: &ClusterImage) -> bool {
    if image.is_alone() {
        return image.settings().cordons_all();
    }
    let cordoned = image.registrations().filter(|broker| {
        let cordoned = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
        !broker.log_dirs.is_empty() && broker.log_dirs.iter().all(|it| cordoned.contains(it))
    });
    let cordoned = cordoned.count();
    cordoned > 0 && image.registrations().count() - cordoned < replication_factor(image)
}

pub(super) fn not_yet(why: String) -> ClientError {
    ClientError::not_yet("using the topic", why)
}

/// The broker should give up before the connection does.
pub(super) fn patience_ms() -> i32 {
    (BROKER_ANSWER_MAX.as_millis() * 4 / 5) as i32
}
