//! Collects single records into batches for a [`Writer`].

use std::collections::BTreeMap;

use crate::base::TimestampMs;
use crate::protocol::partitioner::partition_of;
use crate::protocol::records::{BatchBuilder, Header};
use crate::values::now_ms;
use crate::writer::{Batch, Queues, Writer};
use crate::{ClientError, Cluster};

/// Records are sent in batches of about this size.
pub const BATCH_BYTES: usize = 256 << 10;

/// Each name with its value.
pub type Headers = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// A line as a record. With `--json`, lines look like those of `ringlog consume --json`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Line {
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Headers,
    pub partition: Option<i32>,
    /// By default, the record gets the time of its writing.
    pub time_ms: Option<i64>,
}

pub type Batches = BTreeMap<i32, BatchBuilder>;

pub fn add(batches: &mut Batches, partition: i32, line: &Line) {
    let headers: Vec<Header<'_>> = line
        .headers
        .iter()
        .map(|(key, value)| Header {
            key,
            value: value.as_deref(),
        })
        .collect();
    let (key, value) = (line.key.as_deref(), line.value.as_deref());
    let time = TimestampMs(line.time_ms.unwrap_or_else(now_ms));
    batches
        .entry(partition)
        .or_default()
        .push(time, key, value, &headers);
}

/// The finished batches, for a [`Writer`].
pub fn queues(batches: &Batches) -> Result<Queues, ClientError> {
    let queue = |(index, batch): (&i32, _)| Ok((*index, [Batch::from_builder(batch)?].into()));
    batches.iter().map(queue).collect()
}

/// Writes one record, by default to the partition of its key. Returns its partition and its offset.
pub fn write_one(
    cluster: &mut Cluster,
    name: &str,
    line: &Line,
) -> Result<(i32, i64), ClientError> {
    let topic = cluster.topic(name)?;
    let key = line
        .key
        .clone()
        .unwrap_or_else(|| now_ms().to_string().into());
    let partitions = topic.partitions.len().max(1) as u32;
    let index = line
        .partition
        .unwrap_or_else(|| partition_of(&key, partitions));
    if topic.partition(index).is_none_or(|it| it.leader < 0) {
        let why = format!("{name}-{index} does not exist, or is offline");
        return Err(ClientError::Invalid(why));
    }
    let mut batches = Batches::new();
    add(&mut batches, index, line);
    let mut writer = Writer::default();
    writer.write_all(cluster, &topic, queues(&batches)?)?;
    Ok((index, writer.last_offset))
}
