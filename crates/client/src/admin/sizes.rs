//! The sizes of partitions, and the space of data directories.

use std::collections::BTreeMap;

use crate::leaders::{Place, Topic};
use crate::offsets::places;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_log_dirs::DescribableLogDirTopic;
use crate::protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use crate::total::Total;
use crate::{ClientError, Cluster, check_with};

/// A data directory of a node.
#[derive(Clone, Debug)]
pub struct Disk {
    pub node: i32,
    pub directory: String,
    /// The size of the replicas that were asked for.
    pub replica_bytes: u64,
    pub total_bytes: Option<u64>,
    pub usable_bytes: Option<u64>,
    /// True if it takes no new replicas.
    pub is_cordoned: bool,
    pub has_failed: bool,
}

/// The topics whose sizes the brokers are asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SizeScope {
    All,
    Given,
}

/// A disk with less counts as full. Writes fail before the last block is taken, and no request tells when.
const FREE_BYTES_MIN: u64 = 4 << 20;

impl Disk {
    #[doc(hidden)]
    pub fn is_full(&self) -> bool {
        self.usable_bytes.is_some_and(|it| it < FREE_BYTES_MIN)
    }
}

/// The size of these topics, with one replica of each partition.
pub fn total_size<'t>(
    topics: impl IntoIterator<Item = &'t Topic>,
    sizes: &BTreeMap<Place, u64>,
) -> Total {
    let places = topics.into_iter().flat_map(places);
    Total::of(places.map(|it| sizes.get(&it).copied()))
}

impl Cluster {
    /// The sizes of the partitions, or none for a user who may not describe the cluster.
    pub fn visible_sizes(&mut self) -> Result<BTreeMap<Place, u64>, ClientError> {
        match self.sizes() {
            Err(error) if error.is(ErrorCode::ClusterAuthorizationFailed) => Ok(BTreeMap::new()),
            result => Ok(result?.0),
        }
    }

    /// The size of each partition's largest replica, and the data directories.
    pub fn sizes(&mut self) -> Result<(BTreeMap<Place, u64>, Vec<Disk>), ClientError> {
        self.sizes_of(None)
    }

    /// The same for some topics, or for all.
    pub fn sizes_of(
        &mut self,
        topics: Option<&[Topic]>,
    ) -> Result<(BTreeMap<Place, u64>, Vec<Disk>), ClientError> {
        self.largest_sizes(topics, |_, _| false)
    }

    /// Like [`sizes`](Self::sizes), but a partition of these topics has no size if only replicas that are out of sync report it. They may
    /// lack most of its records. The topics must be sorted by name.
    pub fn in_sync_sizes(
        &mut self,
        topics: &[Topic],
        scope: SizeScope,
    ) -> Result<(BTreeMap<Place, u64>, Vec<Disk>), ClientError> {
        let is_behind = |node: i32, (name, index): &Place| {
            let at = topics.binary_search_by(|it| it.name.cmp(name)).ok();
            let partition = at.and_then(|at| topics[at].partition(*index));
            partition.is_some_and(|it| it.replicas.contains(&node) && !it.isr.contains(&node))
        };
        self.largest_sizes((scope == SizeScope::Given).then_some(topics), is_behind)
    }

    /// The size of each partition's largest replica that is not ignored, and the data directories.
    fn largest_sizes(
        &mut self,
        topics: Option<&[Topic]>,
        is_ignored: impl Fn(i32, &Place) -> bool,
    ) -> Result<(BTreeMap<Place, u64>, Vec<Disk>), ClientError> {
        let mut sizes = BTreeMap::new();
        let disks = self.each_size(topics, &mut |node, place, bytes| {
            if !is_ignored(node, &place) {
                let largest: &mut u64 = sizes.entry(place).or_default();
                *largest = bytes.max(*largest);
            }
        })?;
        Ok((sizes, disks))
    }

    /// Like [`in_sync_sizes`](Self::in_sync_sizes), without the directories. A user who may not describe the cluster gets no sizes.
    pub fn visible_in_sync_sizes(
        &mut self,
        topics: &[Topic],
        scope: SizeScope,
    ) -> Result<BTreeMap<Place, u64>, ClientError> {
        match self.in_sync_sizes(topics, scope) {
            Err(error) if error.is(ErrorCode::ClusterAuthorizationFailed) => Ok(BTreeMap::new()),
            result => Ok(result?.0),
        }
    }

    /// Gives `note` each replica with its node and its size, and returns the data directories.
    pub fn each_size<'t>(
        &mut self,
        topics: Option<&'t [Topic]>,
        note: &mut dyn FnMut(i32, Place, u64),
    ) -> Result<Vec<Disk>, ClientError> {
        let named = |topic: &'t Topic| DescribableLogDirTopic {
            topic: &topic.name,
            partitions: topic.partitions.iter().map(|it| it.index).collect(),
        };
        let request = DescribeLogDirsRequest {
            topics: topics.map(|topics| topics.iter().map(named).collect()),
        };
        let mut disks = Vec::new();
        self.at_each_node(|node, client| {
            let answer = client.send(&request)?;
            let response: DescribeLogDirsResponse<'_> = answer.read()?;
            check_with(response.error_code, None, || {
                format!("reading the sizes on node {node}")
            })?;
            for directory in &response.results {
                let replicas = directory.topics.iter().flat_map(|it| &it.partitions);
                disks.push(Disk {
                    replica_bytes: replicas
                        .map(|it| u64::try_from(it.partition_size).unwrap_or(0))
                        .fold(0, u64::saturating_add),
                    is_cordoned: directory.is_cordoned,
                    has_failed: directory.error_code == ErrorCode::KafkaStorageError.code(),
                    node,
                    directory: directory.log_dir.to_owned(),
                    total_bytes: u64::try_from(directory.total_bytes).ok(),
                    usable_bytes: u64::try_from(directory.usable_bytes).ok(),
                });
                for topic in &directory.topics {
                    for partition in topic.partitions.iter().filter(|it| !it.is_future_key) {
                        let place = (topic.name.to_owned(), partition.partition_index);
                        let bytes = u64::try_from(partition.partition_size).unwrap_or(0);
                        note(node, place, bytes);
                    }
                }
            }
            Ok(())
        })?;
        Ok(disks)
    }
}
