//! Changes the settings of many topics in few IncrementalAlterConfigs requests.

use ringlog_metadata::links::status::TopicStatus;

use super::settings::{NewValue, Refusals, Resource, submit_each};
use crate::limits::PARTITIONS_PER_REQUEST_MAX;
use crate::{Client, ClientError};

/// The metadata records that one request causes, unless a single topic needs more. It is far below the controller's limit, so
/// other changes wait only briefly.
const REQUEST_RECORDS_MAX: usize = 2_000;

const _: () = assert!(REQUEST_RECORDS_MAX < PARTITIONS_PER_REQUEST_MAX);

/// A change of one topic's settings.
#[derive(Clone, Debug)]
pub struct TopicChange {
    pub topic: String,
    pub values: Vec<NewValue>,
    /// The partitions that the change may add, or whose leader epoch it may raise. Each takes one metadata record.
    pub partition_count: usize,
}

impl TopicChange {
    /// A change of a linked topic that may affect all of its partitions.
    pub fn of(topic: &TopicStatus, values: &[NewValue<&str>]) -> TopicChange {
        let values = values.iter();
        let values = values.map(|&(name, value)| (name.to_owned(), value.map(str::to_owned)));
        TopicChange {
            topic: topic.name.clone(),
            values: values.collect(),
            partition_count: topic.partition_count,
        }
    }

    /// The highest number of metadata records that the change causes.
    pub fn record_count(&self) -> usize {
        self.values.len() + self.partition_count
    }
}

/// Divides items among requests, by the number of metadata records that each item causes. An item that exceeds the limit by
/// itself gets a request of its own.
pub fn batches<T>(items: &[T], record_count: impl Fn(&T) -> usize) -> Vec<&[T]> {
    let mut batches = Vec::new();
    let mut start = 0;
    let mut sum = 0;
    for (at, item) in items.iter().enumerate() {
        let needed = record_count(item);
        if at > start && sum + needed > REQUEST_RECORDS_MAX {
            batches.push(&items[start..at]);
            start = at;
            sum = 0;
        }
        sum += needed;
    }
    if start < items.len() {
        batches.push(&items[start..]);
    }
    batches
}

/// Sends one of the [`batches`]. `what` describes the change of a topic, for its error.
pub fn submit_batch(
    client: &mut Client,
    batch: &[TopicChange],
    what: impl Fn(&str) -> String,
) -> Result<Refusals, ClientError> {
    let changes = batch.iter();
    let changes = changes.map(|it| (Resource::Topic(&it.topic), it.values.as_slice()));
    submit_each(client, &Vec::from_iter(changes), false, what)
}

#[test]
fn a_request_changes_a_bounded_number_of_partitions() {
    let sizes = |counts: &[usize]| {
        let changes = Vec::from_iter(counts.iter().map(|count| TopicChange {
            topic: String::new(),
            values: vec![(String::new(), None)],
            partition_count: *count,
        }));
        let batches = batches(&changes, TopicChange::record_count);
        Vec::from_iter(batches.iter().map(|it| it.len()))
    };
    assert!(sizes(&[]).is_empty());
    assert_eq!(sizes(&[1; 2_500]), [1_000, 1_000, 500]);
    assert_eq!(sizes(&[9_000, 1, 1, 9_000]), [1, 2, 1]);
    assert_eq!(sizes(&[9_000, 999, 999, 0, 9_000, 0]), [1, 2, 1, 1, 1]);
}
