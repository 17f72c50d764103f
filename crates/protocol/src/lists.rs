//! The [free lists](crate::base::recycle) for the arrays of Produce and Fetch, which are the most frequent messages.
//!
//! The generated code declares the lists for requests, and decodes into them. Handlers take the arrays of responses from the lists
//! here. [`Recycle`] returns both.

use crate::base::free_lists;
use crate::base::recycle::FreeList;
use crate::messages::fetch::{
    FETCH_PARTITION, FETCH_TOPIC, FORGOTTEN_TOPIC, FetchRequest, FetchResponse,
    FetchableTopicResponse, I32, PartitionData,
};
use crate::messages::produce::{
    PARTITION_PRODUCE_DATA, PartitionProduceResponse, ProduceRequest, ProduceResponse,
    TOPIC_PRODUCE_DATA, TopicProduceResponse,
};
use crate::writer::Gap;

free_lists! {
    pub static TOPIC_PRODUCE_RESPONSE: Vec<TopicProduceResponse<'static>>;
    pub static PARTITION_PRODUCE_RESPONSE: Vec<PartitionProduceResponse<'static>>;
    pub static FETCHABLE_TOPIC_RESPONSE: Vec<FetchableTopicResponse<'static>>;
    pub static PARTITION_DATA: Vec<PartitionData<'static>>;
    pub static GAP: Vec<Gap>;
}

/// A message whose arrays come from free lists.
pub trait Recycle {
    /// Returns the arrays to their free lists.
    fn recycle(self);
}

impl Recycle for ProduceRequest<'_> {
    fn recycle(mut self) {
        for topic in self.topic_data.drain(..) {
            keep(&PARTITION_PRODUCE_DATA, topic.partition_data);
        }
        keep(&TOPIC_PRODUCE_DATA, self.topic_data);
    }
}

impl Recycle for ProduceResponse<'_> {
    fn recycle(mut self) {
        for topic in self.responses.drain(..) {
            keep(&PARTITION_PRODUCE_RESPONSE, topic.partition_responses);
        }
        keep(&TOPIC_PRODUCE_RESPONSE, self.responses);
    }
}

impl Recycle for FetchRequest<'_> {
    fn recycle(mut self) {
        for topic in self.topics.drain(..) {
            FETCH_PARTITION.keep(topic.partitions);
        }
        keep(&FETCH_TOPIC, self.topics);
        for topic in self.forgotten_topics_data.drain(..) {
            I32.keep(topic.partitions);
        }
        keep(&FORGOTTEN_TOPIC, self.forgotten_topics_data);
    }
}

impl Recycle for FetchResponse<'_> {
    fn recycle(mut self) {
        for topic in self.responses.drain(..) {
            keep(&PARTITION_DATA, topic.partitions);
        }
        keep(&FETCHABLE_TOPIC_RESPONSE, self.responses);
    }
}

/// Keeps an array whose elements borrow from a frame. `Kept` is their type with a static lifetime.
fn keep<Borrowed, Kept>(list: &'static FreeList<Vec<Kept>>, mut array: Vec<Borrowed>) {
    array.clear();
    // `collect` reuses the allocation if both types have the same layout.
    list.keep(array.into_iter().map(|_| unreachable!()).collect());
}
