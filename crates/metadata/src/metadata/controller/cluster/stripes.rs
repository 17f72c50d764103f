//! Chooses the replicas of new partitions in a cluster.
//!
//! The brokers take turns as leaders. The followers of a partition are in as many racks as possible, and change from round to
//! round, so that the partitions of a failed broker go to all others. Fenced brokers come last, and never lead.

use std::collections::BTreeMap;
use std::ops::Range;

use super::change::first_directory;
use crate::base::{NodeId, TopicId};
use crate::kraft::Record;
use crate::metadata::image::ClusterImage;
use crate::metadata::partition_record::ids;
use crate::protocol::messages::metadata_records::{PartitionRecord, RegisterBrokerRecord};

/// The brokers that take new replicas.
pub(in crate::metadata::controller) struct Stripes<'a> {
    /// First those that are not fenced. Neighbours are in different racks where possible.
    brokers: Vec<&'a RegisterBrokerRecord>,
    pub running: usize,
}

/// True if no data directory of a broker takes new replicas.
pub(in crate::metadata::controller) fn is_cordoned(broker: &RegisterBrokerRecord) -> bool {
    let cordoned = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
    !broker.log_dirs.is_empty() && broker.log_dirs.iter().all(|it| cordoned.contains(it))
}

impl<'a> Stripes<'a> {
    pub(in crate::metadata::controller) fn of(image: &'a ClusterImage) -> Stripes<'a> {
        let is_open = |broker: &&RegisterBrokerRecord| {
            !is_cordoned(broker) && (broker.fenced || !broker.in_controlled_shutdown)
        };
        let mut of_racks: BTreeMap<(bool, &Option<String>), usize> = BTreeMap::new();
        let ranked = image.registrations().filter(is_open).map(|broker| {
            let rank = of_racks.entry((broker.fenced, &broker.rack)).or_default();
            *rank += 1;
            ((broker.fenced, *rank, &broker.rack), broker)
        });
        let ranked = BTreeMap::from_iter(ranked);
        Stripes {
            running: ranked.values().filter(|it| !it.fenced).count(),
            brokers: ranked.into_values().collect(),
        }
    }

    pub(in crate::metadata::controller) fn len(&self) -> usize {
        self.brokers.len()
    }

    /// The replicas of these partitions. A topic's id decides where it begins. At least one broker must run.
    pub(in crate::metadata::controller) fn place(
        &self,
        topic: TopicId,
        partitions: Range<usize>,
        factor: usize,
    ) -> impl Iterator<Item = Vec<NodeId>> {
        let start = usize::from(u16::from_be_bytes([topic.0[14], topic.0[15]]));
        partitions.map(move |index| self.replicas(start + index, factor))
    }

    fn replicas(&self, turn: usize, factor: usize) -> Vec<NodeId> {
        let (running, fenced) = self.brokers.split_at(self.running);
        let (leader, round) = (turn % running.len(), turn / running.len());
        let mut others = [&running[leader + 1..], &running[..leader]].concat();
        let shift = round % others.len().max(1);
        others.rotate_left(shift);
        others.extend(
            fenced
                .iter()
                .cycle()
                .skip(turn % fenced.len().max(1))
                .take(fenced.len()),
        );
        let mut chosen = vec![running[leader]];
        while chosen.len() < factor {
            let neighbours = |it: &RegisterBrokerRecord| {
                chosen.iter().filter(|known| known.rack == it.rack).count()
            };
            // As in Kafka, another rack counts more than a broker that runs: a fence ends, but a placement stays.
            let best = (0..others.len()).min_by_key(|at| neighbours(others[*at]));
            chosen.push(others.remove(best.expect("the caller has counted the brokers")));
        }
        chosen.iter().map(|it| NodeId(it.broker_id)).collect()
    }
}

/// The record of a new partition. Its ISR has the replicas that are active.
pub(in crate::metadata::controller) fn new_partition(
    image: &ClusterImage,
    topic_id: TopicId,
    partition_id: i32,
    replicas: &[NodeId],
) -> Record {
    let mut isr = ids(replicas);
    isr.retain(|it| image.active_epoch(NodeId(*it)).is_some());
    let directories = replicas.iter().map(|it| first_directory(image, *it));
    Record::Partition(PartitionRecord {
        partition_id,
        topic_id,
        replicas: ids(replicas),
        leader: isr.first().copied().unwrap_or(-1),
        isr,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: match image.names_directories() {
            true => directories.collect(),
            false => Vec::new(),
        },
        ..PartitionRecord::default()
    })
}
