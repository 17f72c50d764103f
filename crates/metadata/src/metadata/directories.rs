//! Distributes the partitions of this node over its data directories (KIP-858).

use std::collections::HashMap;

use super::image::ClusterImage;
use super::partition_record::moved;
use super::topic::PartitionInfo;
use crate::base::{NodeId, TopicId, TopicPartition};
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::BrokerRegistrationChangeRecord;

/// The first `metadata.version` whose records name directories.
const NAMED_SINCE: i16 = 17;

/// The first `metadata.version` in which brokers report cordoned directories.
const CORDONED_SINCE: i16 = 30;

/// The directory of a replica whose broker has not reported one (Kafka's `DirectoryId.UNASSIGNED`).
pub(super) const UNASSIGNED: TopicId = TopicId(1_u128.to_be_bytes());

/// The id of a data directory that is not online (Kafka's `DirectoryId.LOST`).
pub const LOST: TopicId = TopicId([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2]);

/// The directory that a replica reports while it lacks records that it once had. No broker has it, so the replica is not elected.
pub const INCOMPLETE: TopicId = TopicId(*b"ringlog:refills!");

/// The data directory of each partition with files.
pub type Places = HashMap<TopicPartition, TopicId>;

/// The number of partitions in each data directory.
pub(super) struct Directories(Vec<(TopicId, usize)>);

impl Directories {
    /// The directories that take new partitions.
    pub(super) fn of(image: &ClusterImage) -> Directories {
        let mut directories = Self::without_partitions(image);
        if directories.0.len() > 1 {
            let all = image.topics().flat_map(|topic| &topic.partitions);
            all.for_each(|info| directories.add(info.directory));
        }
        directories
    }

    fn without_partitions(image: &ClusterImage) -> Directories {
        Directories(image.open_log_dirs().map(|id| (id, 0)).collect())
    }

    fn add(&mut self, directory: TopicId) {
        if let Some((_, count)) = self.0.iter_mut().find(|(id, _)| *id == directory) {
            *count += 1;
        }
    }

    /// The directory for the next new partition: one with the fewest, as in Kafka's `LogManager.nextLogDirs`.
    pub(super) fn next(&mut self) -> TopicId {
        let fewest = self.0.iter_mut().min_by_key(|(_, count)| *count);
        let (id, count) = fewest.expect("a node has a data directory");
        *count += 1;
        *id
    }
}

impl ClusterImage {
    /// The same state, in which these data directories get no new partitions. `None` if that is no change.
    pub fn avoiding(&self, avoided_log_dirs: Vec<TopicId>) -> Option<ClusterImage> {
        (avoided_log_dirs != self.avoided_log_dirs).then(|| ClusterImage {
            avoided_log_dirs,
            ..self.clone()
        })
    }

    /// The data directories for new partitions.
    pub(super) fn open_log_dirs(&self) -> impl Iterator<Item = TopicId> {
        let all = self.log_dirs.iter().copied();
        all.filter(|id| !self.avoided_log_dirs.contains(id))
    }

    /// True if the controllers know cordoned directories (KIP-1066).
    pub fn has_cordons(&self) -> bool {
        self.metadata_version() >= CORDONED_SINCE
    }

    /// True if the metadata log does not know all data directories of this node: one is new, or has a new id. It replaces
    /// the missing ones.
    pub fn has_new_log_dir(&self) -> bool {
        let known = self.carried.registration(self.settings().node_id);
        let known = known.map_or(&[][..], |it| &it.log_dirs);
        self.log_dirs.iter().any(|id| !known.contains(id))
    }

    /// True if the records of the cluster's metadata name data directories.
    pub fn names_directories(&self) -> bool {
        self.metadata_version() >= NAMED_SINCE
    }

    /// True if the metadata has this node's replica in a directory that the node lacks, so that it is not elected.
    #[doc(hidden)]
    pub fn is_reported_offline(&self, id: TopicPartition) -> bool {
        let info = self.partition(id.topic, id.partition);
        let reported = info.and_then(|it| it.reported_directory(self.settings().node_id));
        reported.is_some_and(|it| it == LOST || is_named(it) && !self.log_dirs.contains(&it))
    }

    /// The partitions without files whose data directory does not belong to this node.
    pub fn lost(&self, places: &Places) -> Vec<String> {
        let me = self.settings().node_id;
        let mut lost = Vec::new();
        for topic in self.topics() {
            for (id, info) in topic.partitions_with_ids() {
                let is_elsewhere =
                    is_named(info.directory) && !self.log_dirs.contains(&info.directory);
                if is_elsewhere && info.replicas.contains(&me) && !places.contains_key(&id) {
                    lost.push(format!("{}-{}", topic.name, id.partition));
                }
            }
        }
        lost
    }
}

impl PartitionInfo {
    /// True if a replica has reported that it must not be elected.
    #[doc(hidden)]
    pub fn is_aside(&self, node: NodeId) -> bool {
        matches!(self.reported_directory(node), Some(LOST | INCOMPLETE))
    }

    /// True if a replica on another node has all committed records, and has not stepped aside. That node may be down.
    #[doc(hidden)]
    pub fn may_another_lead(&self, me: NodeId) -> bool {
        let eligible = self.standing.iter().flat_map(|it| &it.eligible);
        let mut all = eligible.map(|node| NodeId(*node)).chain(self.isr.clone());
        all.any(|node| node != me && !self.is_aside(node))
    }

    /// True if the partition has no leader, and the controller remembers this node as the last one.
    #[doc(hidden)]
    pub fn has_led_last(&self, me: NodeId) -> bool {
        let standing = self.standing.as_ref().filter(|_| self.leader.get() < 0);
        standing.is_some_and(|it| it.last_known_eligible.first() == Some(&me.get()))
    }
}

/// The record for a replica that has moved to another data directory. `None` if the cluster's controller writes it.
pub fn relocated(image: &ClusterImage, id: TopicPartition, directory: TopicId) -> Option<Record> {
    let info = image.partition(id.topic, id.partition)?;
    moved(id, info, directory, image.settings().node_id)
}

/// False for the first 100 ids, which stand for states without a directory (Kafka's `DirectoryId`).
pub fn is_named(directory: TopicId) -> bool {
    u128::from_be_bytes(directory.0) >= 100
}

/// The records that correct the directories of this node and of its partitions. The files of a partition determine its
/// directory, and not the metadata log.
///
/// A missing directory may return with its partitions. So they get another one only if the administrator has replaced the
/// missing one.
pub fn relocate(image: &ClusterImage, places: &Places) -> Vec<Record> {
    let are_named = image.names_directories();
    if !are_named && image.log_dirs.len() == 1 {
        return Vec::new();
    }
    let mut records = Vec::new();
    let me = image.settings().node_id;
    if let Some(known) = image.carried.registration(me)
        && are_named
        && !is_same_set(&known.log_dirs, &image.log_dirs)
    {
        records.push(Record::BrokerRegistrationChange(
            BrokerRegistrationChangeRecord {
                broker_id: me.get(),
                broker_epoch: known.broker_epoch,
                log_dirs: image.log_dirs.clone(),
                ..BrokerRegistrationChangeRecord::default()
            },
        ));
    }
    let is_replaced = image.has_new_log_dir();
    let mut directories = Directories::without_partitions(image);
    let mut homeless = Vec::new();
    for topic in image.topics() {
        for (id, info) in topic.partitions_with_ids() {
            let is_there = image.log_dirs.contains(&info.directory);
            match places.get(&id) {
                Some(place) => {
                    directories.add(*place);
                    records.extend(moved(id, info, *place, me));
                }
                None if is_there => directories.add(info.directory),
                None if is_named(info.directory) && !is_replaced => {}
                None => homeless.push((id, info)),
            }
        }
    }
    records.extend(
        homeless
            .into_iter()
            .filter_map(|(id, info)| moved(id, info, directories.next(), me)),
    );
    records
}

fn is_same_set(left: &[TopicId], right: &[TopicId]) -> bool {
    left.len() == right.len() && left.iter().all(|id| right.contains(id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::PartitionIndex;
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::RegisterBrokerRecord;

    const TOPIC: TopicId = TopicId([1; 16]);
    const DIRECTORIES: [TopicId; 3] = [TopicId([7; 16]), TopicId([8; 16]), TopicId([9; 16])];

    fn partition(index: i32) -> TopicPartition {
        TopicPartition {
            topic: TOPIC,
            partition: PartitionIndex(index),
        }
    }

    /// An image with four partitions, in a directory that this node no longer has.
    fn image() -> ClusterImage {
        let mut records = vec![testing::topic(TOPIC, "t")];
        records.extend((0..4).map(|index| testing::partition(TOPIC, index, 0)));
        let image = testing::empty_image(1).apply(&records).unwrap();
        image.with_log_dirs(DIRECTORIES.to_vec())
    }

    fn directories(image: &ClusterImage) -> Vec<TopicId> {
        let topic = image.topic("t").unwrap();
        topic.partitions.iter().map(|info| info.directory).collect()
    }

    #[test]
    fn partitions_are_where_their_files_are() {
        let [a, b, c] = DIRECTORIES;
        let image = image();
        let places = Places::from([(partition(1), a), (partition(3), a)]);
        let records = relocate(&image, &places);
        let image = image.apply(&records).unwrap();
        assert_eq!(directories(&image), [b, a, c, a]);
        assert_eq!(relocate(&image, &places), []);
        let epochs = |info: &crate::metadata::PartitionInfo| info.leader_epoch.get();
        let topic = image.topic("t").unwrap();
        assert!(topic.partitions.iter().all(|info| epochs(info) == 0));

        let places = Places::from([(partition(0), c), (partition(3), a)]);
        let image = image.apply(&relocate(&image, &places)).unwrap();
        assert_eq!(directories(&image), [c, a, c, a]);
    }

    #[test]
    fn partitions_of_a_directory_that_is_gone_are_lost() {
        let [a, b, c] = DIRECTORIES;
        let image = image();
        assert_eq!(image.lost(&Places::new()), Vec::<String>::new());
        let places = Places::from([(partition(1), a), (partition(2), b), (partition(3), b)]);
        let image = image.apply(&relocate(&image, &places)).unwrap();
        let image = image.with_log_dirs(vec![a, c]);
        let places = Places::from([(partition(1), a), (partition(2), c)]);
        assert_eq!(image.lost(&places), ["t-3"]);
    }

    #[test]
    fn partitions_wait_for_their_directory_unless_it_was_replaced() {
        let [a, b, c] = DIRECTORIES;
        let registration = Record::RegisterBroker(RegisterBrokerRecord {
            broker_id: 1,
            log_dirs: vec![a, b],
            ..RegisterBrokerRecord::default()
        });
        let image = image().apply(&[registration]).unwrap();
        let places = [a, a, b, b];
        let places: Places = (0..).map(partition).zip(places).collect();
        let image = image.with_log_dirs(vec![a, b]);
        let image = image.apply(&relocate(&image, &places)).unwrap();
        let left = Places::from([(partition(0), a), (partition(1), a)]);
        for (log_dirs, expected) in [(vec![a], [a, a, b, b]), (vec![a, c], [a, a, c, c])] {
            let image = image.clone().with_log_dirs(log_dirs);
            assert_eq!(image.lost(&left), ["t-2", "t-3"]);
            let image = image.apply(&relocate(&image, &left)).unwrap();
            assert_eq!(directories(&image), expected);
        }
    }

    #[test]
    fn new_partitions_go_where_the_fewest_are() {
        let [a, b, c] = DIRECTORIES;
        let places = Places::from([
            (partition(0), a),
            (partition(1), a),
            (partition(2), b),
            (partition(3), a),
        ]);
        let image = image();
        let image = image.apply(&relocate(&image, &places)).unwrap();
        let mut directories = Directories::of(&image);
        let next: Vec<_> = (0..5).map(|_| directories.next()).collect();
        assert_eq!(next, [c, b, c, b, c]);
        let mut directories = Directories::of(&image.avoiding(vec![c]).unwrap());
        let next: Vec<_> = (0..3).map(|_| directories.next()).collect();
        assert_eq!(next, [b, b, a]);
    }
}
