//! The nodes of a cluster, its topics, and the offsets and sizes of their partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::metadata::config::PeerSecurity;
use crate::net::client::{Client, ClientError, check_with};
use crate::net::leaders::{self, unknown_topic};
pub use crate::net::leaders::{EARLIEST, LATEST, Partition, Place, Topic};
use crate::protocol::messages::describe_log_dirs::DescribableLogDirTopic;
use crate::protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use crate::protocol::{ApiKey, ErrorCode};

const CLIENT_ID: &str = "ringlog-cli";

/// The space of a node's data directories.
#[derive(Clone, Debug)]
pub struct Disk {
    pub node: i32,
    pub directory: String,
    pub total_bytes: Option<u64>,
    pub usable_bytes: Option<u64>,
}

/// A cluster, with a connection to each node that was asked something.
#[derive(Debug)]
pub struct Cluster {
    timeout: Duration,
    security: PeerSecurity,
    client_id: &'static str,
    /// No request begins after this time.
    deadline: Option<Instant>,
    first: Client,
    /// The nodes that `first` stands for, if they are known: a broker and its cores.
    first_nodes: Vec<i32>,
    id: String,
    nodes: BTreeMap<i32, String>,
    connections: BTreeMap<i32, Client>,
}

impl Cluster {
    /// Connects to the first server that answers.
    pub fn connect(
        servers: &str,
        timeout_s: u64,
        security: PeerSecurity,
    ) -> Result<Cluster, ClientError> {
        let timeout = Duration::from_secs(timeout_s);
        let connect =
            |server: &str| Client::connect_with(server.trim(), CLIENT_ID, timeout, &security);
        let mut servers = servers.split(',');
        let mut first = connect(servers.next().unwrap_or_default());
        while let (Err(_), Some(next)) = (&first, servers.next()) {
            first = connect(next);
        }
        Cluster::around(first?, Vec::new(), CLIENT_ID, timeout, security)
    }

    /// The cluster of a broker that is connected already. The other arguments are for further connections.
    pub fn around(
        first: Client,
        first_nodes: Vec<i32>,
        client_id: &'static str,
        timeout: Duration,
        security: PeerSecurity,
    ) -> Result<Cluster, ClientError> {
        let mut cluster = Cluster {
            timeout,
            security,
            client_id,
            deadline: None,
            first,
            first_nodes,
            id: String::new(),
            nodes: BTreeMap::new(),
            connections: BTreeMap::new(),
        };
        cluster.ask_metadata(Some(&[]))?;
        Ok(cluster)
    }

    /// Ends long work: after this time, [`Cluster::node`] fails.
    pub fn end_at(&mut self, deadline: Instant) {
        self.deadline = Some(deadline);
    }

    /// Repeats a request while the cluster chooses leaders and coordinators, as it does for new topics.
    pub fn patiently<T>(
        &mut self,
        mut request: impl FnMut(&mut Cluster) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let deadline = Instant::now() + self.timeout;
        let deadline = self.deadline.map_or(deadline, |end| end.min(deadline));
        leaders::patiently(deadline, || request(self))
    }

    pub fn timeout_ms(&self) -> i32 {
        self.timeout.as_millis() as i32
    }

    pub fn id(&self) -> &str {
        &self.id
    }

    /// The node ids. Of those that share the first connection, only one counts.
    pub fn nodes(&self) -> Vec<i32> {
        let same = self.first_nodes.get(1..).unwrap_or_default();
        let ids = self.nodes.keys().copied();
        ids.filter(|id| !same.contains(id)).collect()
    }

    /// The connection for requests that every node answers.
    pub fn any(&mut self) -> &mut Client {
        &mut self.first
    }

    pub fn node(&mut self, id: i32) -> Result<&mut Client, ClientError> {
        if self.deadline.is_some_and(|end| Instant::now() > end) {
            return Err(ClientError::Slow {
                address: format!("node {id}"),
                what: "all requests",
                seconds: self.timeout.as_secs(),
            });
        }
        if self.first_nodes.contains(&id) {
            return Ok(&mut self.first);
        }
        if !self.connections.contains_key(&id) {
            let address = self.nodes.get(&id).ok_or_else(|| ClientError::Unknown {
                kind: "node",
                name: id.to_string(),
                hint: ", or it is offline",
            })?;
            let client =
                Client::connect_with(address, self.client_id, self.timeout, &self.security)?;
            self.connections.insert(id, client);
        }
        Ok(self.connections.get_mut(&id).expect("just connected"))
    }

    /// All topics, by name.
    pub fn topics(&mut self) -> Result<Vec<Topic>, ClientError> {
        self.ask_metadata(None)
    }

    pub fn topic(&mut self, name: &str) -> Result<Topic, ClientError> {
        let mut found = self.ask_metadata(Some(&[name]))?;
        found.pop().ok_or_else(|| unknown_topic(name))
    }

    /// Waits until a new or grown topic has this number of partitions. Kafka answers a change before its brokers know of it.
    pub(super) fn await_partitions(&mut self, name: &str, count: i32) -> Result<(), ClientError> {
        // Less than one is the broker's default.
        let count = usize::try_from(count).unwrap_or(1);
        self.patiently(|cluster| match cluster.topic(name) {
            Ok(topic) if topic.partitions.len() >= count => Ok(()),
            Ok(_) | Err(ClientError::Unknown { .. }) => Err(ClientError::NotYet {
                what: format!("showing the topic {name}"),
                why: "the change is made, but this broker does not know of it".to_owned(),
            }),
            Err(error) => Err(error),
        })
    }

    fn ask_metadata(&mut self, names: Option<&[&str]>) -> Result<Vec<Topic>, ClientError> {
        let metadata = leaders::describe(&mut self.first, names)?;
        (self.id, self.nodes) = (metadata.cluster_id, metadata.nodes);
        Ok(metadata.topics)
    }

    /// The first offsets with this timestamp or a later one. Partitions without a leader are missing, and the offset is
    /// -1 if all records are older.
    pub fn offsets<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
        timestamp: i64,
    ) -> Result<BTreeMap<Place, i64>, ClientError> {
        self.offsets_except(topics, timestamp, None)
    }

    /// The ends of the partitions, for an overview. Those that are offline lose their leader: a single node names itself even then.
    pub fn ends(&mut self, topics: &mut [Topic]) -> Result<BTreeMap<Place, i64>, ClientError> {
        let mut offline = BTreeSet::new();
        let ends = self.offsets_except(&*topics, LATEST, Some(&mut offline))?;
        for topic in topics.iter_mut().filter(|_| !offline.is_empty()) {
            for partition in &mut topic.partitions {
                if offline.contains(&(topic.name.clone(), partition.index)) {
                    partition.leader = -1;
                }
            }
        }
        Ok(ends)
    }

    /// The same with their starts. Those are read first, so that none is after its end.
    pub fn extents(
        &mut self,
        topics: &mut [Topic],
    ) -> Result<[BTreeMap<Place, i64>; 2], ClientError> {
        let starts = self.offsets_except(&*topics, EARLIEST, Some(&mut BTreeSet::new()))?;
        Ok([starts, self.ends(topics)?])
    }

    /// With `offline`, partitions that are offline go there, and deleted ones are left out. Otherwise both are an error.
    fn offsets_except<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
        timestamp: i64,
        mut offline: Option<&mut BTreeSet<Place>>,
    ) -> Result<BTreeMap<Place, i64>, ClientError> {
        let mut by_leader: BTreeMap<i32, Vec<(&str, i32)>> = BTreeMap::new();
        for topic in topics {
            for partition in topic.partitions.iter().filter(|it| it.leader >= 0) {
                let led = by_leader.entry(partition.leader).or_default();
                led.push((&topic.name, partition.index));
            }
        }
        let mut is_left_out = |place: &Place, error| match (&mut offline, error) {
            (Some(offline), ErrorCode::KafkaStorageError) => {
                offline.insert(place.clone());
                true
            }
            (Some(_), ErrorCode::UnknownTopicOrPartition) => true,
            _ => false,
        };
        let mut found = BTreeMap::new();
        for (leader, led) in by_leader {
            found.extend(self.patiently(|cluster| {
                leaders::offsets(cluster.node(leader)?, &led, timestamp, &mut is_left_out)
            })?);
        }
        Ok(found)
    }

    /// The sizes of the partitions, or none for a user who may not describe the cluster.
    pub fn visible_sizes(&mut self) -> Result<BTreeMap<Place, u64>, ClientError> {
        let denial = ErrorCode::ClusterAuthorizationFailed.name();
        match self.sizes() {
            Err(ClientError::Refused { why, .. }) if why == denial => Ok(BTreeMap::new()),
            result => Ok(result?.0),
        }
    }

    /// The size of each partition's largest replica, and the data directories.
    pub fn sizes(&mut self) -> Result<(BTreeMap<Place, u64>, Vec<Disk>), ClientError> {
        self.sizes_of(None)
    }

    /// The same for some topics, or for all.
    pub fn sizes_of<'t>(
        &mut self,
        topics: Option<&'t [Topic]>,
    ) -> Result<(BTreeMap<Place, u64>, Vec<Disk>), ClientError> {
        let named = |topic: &'t Topic| DescribableLogDirTopic {
            topic: &topic.name,
            partitions: topic.partitions.iter().map(|it| it.index).collect(),
        };
        let request = DescribeLogDirsRequest {
            topics: topics.map(|topics| topics.iter().map(named).collect()),
        };
        let (mut sizes, mut disks) = (BTreeMap::new(), Vec::new());
        for node in self.nodes() {
            let answer = self.node(node)?.call(ApiKey::DescribeLogDirs, &request)?;
            let response: DescribeLogDirsResponse<'_> = answer.read()?;
            check_with(response.error_code, None, || {
                format!("reading the sizes on node {node}")
            })?;
            for directory in &response.results {
                disks.push(Disk {
                    node,
                    directory: directory.log_dir.to_owned(),
                    total_bytes: u64::try_from(directory.total_bytes).ok(),
                    usable_bytes: u64::try_from(directory.usable_bytes).ok(),
                });
                for topic in &directory.topics {
                    for partition in topic.partitions.iter().filter(|it| !it.is_future_key) {
                        let place = (topic.name.to_owned(), partition.partition_index);
                        let bytes = u64::try_from(partition.partition_size).unwrap_or(0);
                        let largest: &mut u64 = sizes.entry(place).or_default();
                        *largest = bytes.max(*largest);
                    }
                }
            }
        }
        Ok((sizes, disks))
    }
}
