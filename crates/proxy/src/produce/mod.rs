//! Writes the records of a request with `acks=all`, each at most once, and tells the offset or the error of each.

mod delivery;
mod lane;
mod v2;
mod v3;

use std::sync::atomic::Ordering;

use ringlog_client::leaders::Topic;

use crate::Proxy;
use crate::base::TimestampMs;
use crate::codes::no_partition;
use crate::fault::{self, Fault, Result};
use crate::protocol::partitioner::partition_of;
use crate::protocol::records::HEADER_BYTES;

/// The most bytes that the lengths and numbers of a record, or of a header, add to it.
const OVERHEAD_BYTES: usize = 32;

struct Outgoing {
    partition: Option<i32>,
    timestamp: TimestampMs,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(String, Option<Vec<u8>>)>,
}

impl Outgoing {
    fn len_bytes(&self) -> usize {
        let len = |it: &Option<Vec<u8>>| it.as_ref().map_or(0, Vec::len);
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| name.len() + len(value) + OVERHEAD_BYTES);
        OVERHEAD_BYTES + len(&self.key) + len(&self.value) + headers.sum::<usize>()
    }
}

/// The partition and the offset of a record.
type Written = Result<(i32, i64)>;

/// Makes the answer from the result of each record.
type Render = Box<dyn FnOnce(Vec<Written>) -> String + Send>;

struct Prepared {
    topic: Topic,
    /// A record that has failed already keeps its place among the results.
    records: Vec<Result<Outgoing>>,
    render: Render,
}

impl Proxy {
    /// The partition for the records of one request that have no key.
    fn next_partition(&self, topic: &Topic) -> i32 {
        let led = Vec::from_iter(topic.partitions.iter().filter(|it| it.leader >= 0));
        // A plain count would give a client that alternates between two topics every second partition.
        let turn = self
            .turn
            .fetch_add(1, Ordering::Relaxed)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15)
            >> 32;
        turn.checked_rem(led.len()).map_or(0, |at| led[at].index)
    }
}

fn place(record: &Outgoing, topic: &Topic, usual: i32, bytes_max: usize) -> Result<i32> {
    // This saves the search for the record. The broker alone judges those within a few bytes of the limit.
    let len = HEADER_BYTES + record.len_bytes() - OVERHEAD_BYTES * (1 + record.headers.len());
    if len > bytes_max {
        return Err(Fault::new(
            fault::BODY_TOO_LARGE,
            format_args!(
                "The record has {len} bytes, but max.message.bytes of the topic is {bytes_max}"
            ),
        ));
    }
    match (record.partition, &record.key) {
        (Some(index), _) => topic
            .partition(index)
            .map(|it| it.index)
            .ok_or_else(|| no_partition(&topic.name, index)),
        (None, Some(key)) => Ok(partition_of(key, topic.partitions.len().max(1) as u32)),
        (None, None) => Ok(usual),
    }
}
