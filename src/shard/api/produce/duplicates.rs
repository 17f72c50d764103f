//! Removes duplicate and empty entries from a Produce request, as Kafka does.

use std::borrow::Cow;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use crate::base::are_distinct;
use crate::protocol::messages::produce::TopicProduceData;

/// True if every topic has partitions, and no topic or partition appears twice.
fn is_regular(asked: &[TopicProduceData<'_>]) -> bool {
    let has_partitions_once = |topic: &TopicProduceData<'_>| {
        let partitions = &topic.partition_data;
        !partitions.is_empty() && are_distinct(partitions, |it| it.index)
    };
    are_distinct(asked, |it| (it.name, it.topic_id)) && asked.iter().all(has_partitions_once)
}

/// The topics and partitions of a request, without duplicates.
pub(super) fn named_once<'r, 'a>(
    asked: &'r [TopicProduceData<'a>],
) -> Cow<'r, [TopicProduceData<'a>]> {
    if is_regular(asked) {
        return Cow::Borrowed(asked);
    }
    let mut once: Vec<TopicProduceData<'a>> = Vec::new();
    let mut topics = HashMap::new();
    let mut partitions = HashMap::new();
    for topic in asked {
        for partition in &topic.partition_data {
            let key = (topic.name, topic.topic_id);
            let at = *topics.entry(key).or_insert_with(|| {
                once.push(TopicProduceData {
                    name: topic.name,
                    topic_id: topic.topic_id,
                    ..Default::default()
                });
                once.len() - 1
            });
            let data = &mut once[at].partition_data;
            match partitions.entry((key, partition.index)) {
                Entry::Occupied(place) => data[*place.get()] = partition.clone(),
                Entry::Vacant(place) => {
                    place.insert(data.len());
                    data.push(partition.clone());
                }
            }
        }
    }
    Cow::Owned(once)
}
