//! The hash of a group's topics (KIP-1101). The group must be assigned anew when it changes. It equals Kafka's, so that a
//! group does not rebalance when its coordinator moves from Kafka to Ringlog or back.

use std::sync::Arc;

use twox_hash::XxHash3_64;

use super::group::ConsumerGroup;
use crate::metadata::{ClusterImage, Topic};

/// The version of the hash.
const MAGIC: u8 = 0;

impl ConsumerGroup {
    /// The hash of the subscribed topics that exist.
    pub(crate) fn hash_topics(&self, image: &ClusterImage) -> i64 {
        hash_topics(image, self.own.subscriptions.names())
    }
}

/// The hash of those of these topics that exist, in the order of their names.
pub(crate) fn hash_topics<'a>(
    image: &ClusterImage,
    names: impl Iterator<Item = &'a Arc<str>>,
) -> i64 {
    hash_all(image, names.filter_map(|name| image.topic(name)).collect())
}

fn hash_all(image: &ClusterImage, mut topics: Vec<&Arc<Topic>>) -> i64 {
    if topics.is_empty() {
        return 0;
    }
    topics.sort_by(|a, b| a.name.encode_utf16().cmp(b.name.encode_utf16()));
    let hashes = topics.iter().flat_map(|it| hash(image, it).to_le_bytes());
    let hashes: Vec<u8> = hashes.collect();
    XxHash3_64::oneshot(&hashes) as i64
}

fn hash(image: &ClusterImage, topic: &Topic) -> u64 {
    let mut bytes = vec![MAGIC];
    let (high, low) = topic.id.0.split_at(8);
    bytes.extend(high.iter().rev().chain(low.iter().rev()));
    put_text(&mut bytes, &topic.name);
    put(&mut bytes, topic.partitions.len());
    for (index, partition) in topic.partitions.iter().enumerate() {
        put(&mut bytes, index);
        let brokers = partition.replicas.iter();
        let racks = brokers.filter_map(|id| image.broker(*id)?.rack.as_deref());
        let mut racks: Vec<&str> = racks.collect();
        racks.sort_unstable();
        for rack in racks {
            put(&mut bytes, rack.encode_utf16().count());
            put_text(&mut bytes, rack);
        }
    }
    XxHash3_64::oneshot(&bytes)
}

fn put(bytes: &mut Vec<u8>, number: usize) {
    bytes.extend((number as u32).to_le_bytes());
}

/// Adds a text as Java's characters, and then their number.
fn put_text(bytes: &mut Vec<u8>, text: &str) {
    bytes.extend(text.encode_utf16().flat_map(u16::to_le_bytes));
    put(bytes, text.encode_utf16().count());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::group::Memory;
    use crate::group::consumer::member::Details;
    use crate::metadata::testing::{empty_image, partition, topic};

    /// The numbers are from Kafka 4.4.
    #[test]
    fn hashes_are_kafkas() {
        let id = TopicId(std::array::from_fn(|place| place as u8 + 1));
        let records = [topic(id, "foo"), partition(id, 0, 0), partition(id, 1, 0)];
        let image = empty_image(1).apply(&records).unwrap();
        let mut group = ConsumerGroup::new(Arc::from("g"), &Memory::default());
        assert_eq!(group.hash_topics(&image), 0);
        let details = Details {
            topics: ["foo", "unknown"].into_iter().collect(),
            ..Details::default()
        };
        group.set_details(&Arc::from("m"), details);
        assert_eq!(group.hash_topics(&image), -8_456_651_657_694_990_948);
    }
}
