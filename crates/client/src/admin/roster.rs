//! The brokers and the controllers of a cluster, also those that are down.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::base::TopicId;
use crate::error::released;
use crate::leaders::Topic;
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::messages::describe_quorum::{AskedPartition, AskedTopic};
use crate::protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, DescribeQuorumRequest, DescribeQuorumResponse,
};
use crate::protocol::{ApiKey, ErrorCode};
use crate::{Client, ClientError, Cluster, check_with};

/// The active controller hears each voter at least twice a second.
const SILENCE_MS_MAX: i64 = 3_000;

/// The fewest voters that keep a majority without one of them.
pub const VOTERS_WITH_SPARE: usize = 3;

/// The first version of DescribeCluster that lists fenced brokers (KIP-1073).
const FENCED_SINCE: i16 = 2;

#[derive(Clone, Debug, Default)]
pub struct Broker {
    /// `None` for one that is known only from its replicas.
    pub address: Option<String>,
    pub rack: Option<String>,
    pub is_fenced: bool,
}

/// A node that copies the metadata log.
#[derive(Clone, Debug)]
pub struct Follower {
    pub id: i32,
    pub directory: TopicId,
    /// The committed records that it lacks, if the leader knows.
    pub lag: Option<i64>,
    /// When the leader has last heard it, and when it has last had all records. Both are by the leader's clock, or -1.
    pub heard_ms: i64,
    pub caught_up_ms: i64,
}

/// The controllers, as the active one sees them.
#[derive(Clone, Debug)]
pub struct Quorum {
    pub leader: i32,
    pub voters: Vec<Follower>,
    pub observers: Vec<Follower>,
    /// The name and the address of each voter's first listener.
    pub listeners: BTreeMap<i32, (String, String)>,
}

impl Quorum {
    pub fn voter(&self, id: i32) -> Option<&Follower> {
        self.voters.iter().find(|it| it.id == id)
    }

    /// The leader's time. Before Kafka 3.3, it is -1 like all others.
    pub fn now_ms(&self) -> i64 {
        self.voters.iter().map(|it| it.heard_ms).max().unwrap_or(-1)
    }

    pub fn is_silent(&self, node: &Follower) -> bool {
        self.now_ms().saturating_sub(node.heard_ms) > SILENCE_MS_MAX
    }

    pub fn silent_voters(&self) -> Vec<i32> {
        self.voters
            .iter()
            .filter(|it| self.is_silent(it))
            .map(|it| it.id)
            .collect()
    }
}

/// The errors have the released type, so they are only for display.
#[derive(Debug)]
pub enum Control {
    Led(Quorum),
    /// No active controller answers.
    Lost(released::ClientError),
    /// The user may not ask, or the cluster has ZooKeeper.
    Unknown(released::ClientError),
}

impl Control {
    pub fn quorum(&self) -> Option<&Quorum> {
        match self {
            Control::Led(quorum) => Some(quorum),
            _ => None,
        }
    }

    #[doc(hidden)]
    pub fn into_quorum(self) -> Result<Quorum, released::ClientError> {
        match self {
            Control::Led(quorum) => Ok(quorum),
            Control::Lost(why) | Control::Unknown(why) => Err(why),
        }
    }
}

impl Cluster {
    /// The registered brokers, and those on which these topics have replicas.
    pub fn brokers(&mut self, topics: &[Topic]) -> Result<BTreeMap<i32, Broker>, ClientError> {
        let answer = self.retry(|cluster| {
            let client = cluster.any()?;
            let request = DescribeClusterRequest {
                include_fenced_brokers: client.newest_version(ApiKey::DescribeCluster)?
                    >= FENCED_SINCE,
                ..DescribeClusterRequest::default()
            };
            client.send(&request)
        })?;
        let response: DescribeClusterResponse<'_> = answer.read()?;
        check_with(response.error_code, response.error_message, || {
            "listing the brokers".to_owned()
        })?;
        let replicas = topics
            .iter()
            .flat_map(|it| &it.partitions)
            .flat_map(|it| &it.replicas);
        let unknown = Broker {
            is_fenced: true,
            ..Broker::default()
        };
        let replicas = BTreeSet::from_iter(replicas).into_iter();
        let mut brokers = BTreeMap::from_iter(replicas.map(|id| (*id, unknown.clone())));
        brokers.extend(response.brokers.iter().map(|it| {
            let broker = Broker {
                address: Some(format!("{}:{}", it.host, it.port)),
                rack: it.rack.map(str::to_owned),
                is_fenced: it.is_fenced,
            };
            (it.broker_id, broker)
        }));
        Ok(brokers)
    }

    /// Asks the active controller through a broker. That one holds the request during an election.
    pub fn control(&mut self) -> Result<Control, ClientError> {
        self.control_within(match self.is_one_host() {
            true => self.timeout(),
            false => self.timeout() / 2,
        })
    }

    /// The same with a time limit for each answer.
    pub fn control_within(&mut self, limit: Duration) -> Result<Control, ClientError> {
        let (timeout, mut lost) = (self.timeout(), None);
        let asked = self.retry(|cluster| {
            let client = cluster.any()?;
            client.set_timeout(limit);
            let described = describe_quorum(client);
            client.set_timeout(timeout);
            match described {
                Err(error @ ClientError::Slow { .. }) => {
                    // Perhaps only this broker is cut off from the controllers.
                    let quorum = cluster.replace_first(|other| describe_quorum(other).ok());
                    Ok(quorum.map_or(Control::Lost(error.into()), Control::Led))
                }
                Err(error @ ClientError::Unsupported { .. }) => Ok(Control::Unknown(error.into())),
                Err(error) if error.is(ErrorCode::ClusterAuthorizationFailed) => {
                    Ok(Control::Unknown(error.into()))
                }
                Err(error) => {
                    lost = Some(!error.is_absence());
                    Err(error)
                }
                Ok(quorum) => Ok(Control::Led(quorum)),
            }
        });
        match asked {
            Err(error) if lost == Some(true) && self.is_retriable(&error) => {
                Ok(Control::Lost(error.into()))
            }
            asked => asked,
        }
    }
}

fn describe_quorum(client: &mut Client) -> Result<Quorum, ClientError> {
    let request = DescribeQuorumRequest {
        topics: vec![AskedTopic {
            topic_name: CLUSTER_METADATA,
            partitions: vec![AskedPartition { partition_index: 0 }],
        }],
    };
    let answer = client.send(&request)?;
    let response: DescribeQuorumResponse<'_> = answer.read()?;
    let what = || "asking the active controller".to_owned();
    check_with(response.error_code, response.error_message, what)?;
    let Some(log) = response.topics.iter().flat_map(|it| &it.partitions).next() else {
        return Err(ClientError::not_yet(what(), "its answer is empty"));
    };
    check_with(log.error_code, log.error_message, what)?;
    let follower = |id, directory, end: i64, heard_ms, caught_up_ms| Follower {
        id,
        directory,
        lag: (end >= 0).then(|| log.high_watermark.saturating_sub(end).max(0)),
        heard_ms,
        caught_up_ms,
    };
    let voters = log.current_voters.iter().map(|it| {
        follower(
            it.replica_id,
            it.replica_directory_id,
            it.log_end_offset,
            it.last_fetch_timestamp,
            it.last_caught_up_timestamp,
        )
    });
    let observers = log.observers.iter().map(|it| {
        follower(
            it.replica_id,
            it.replica_directory_id,
            it.log_end_offset,
            it.last_fetch_timestamp,
            it.last_caught_up_timestamp,
        )
    });
    let listeners = response.nodes.iter().filter_map(|node| {
        let first = node.listeners.first()?;
        Some((
            node.node_id,
            (
                first.name.to_owned(),
                format!("{}:{}", first.host, first.port),
            ),
        ))
    });
    let mut voters = Vec::from_iter(voters);
    voters.sort_by_key(|it| it.id);
    Ok(Quorum {
        leader: log.leader_id,
        voters,
        observers: observers.collect(),
        listeners: listeners.collect(),
    })
}
