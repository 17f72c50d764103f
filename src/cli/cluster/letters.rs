//! Reads dead letters, and the records that they stand for.

use std::collections::BTreeMap;

use clap::Args;

use super::CommandError;
use super::consume::{each_batch, fetch};
use super::nodes::{Cluster, Topic};
use crate::base::limits::INFLATED_BATCH_BYTES_MAX;
use crate::share_partition::dead_letter::{
    DELIVERY_COUNT, GROUP, MESSAGE, OFFSET, PARTITION, TOPIC,
};

/// The dead letters that a command works on.
#[derive(Clone, Debug, Args)]
pub struct Selection {
    /// Only the letters of this share group.
    #[arg(long)]
    pub group: Option<String>,
    /// Only the letters for records of this topic.
    #[arg(long, value_name = "TOPIC")]
    pub origin: Option<String>,
}

impl Selection {
    pub fn has(&self, letter: &Letter<'_>) -> bool {
        self.group.as_ref().is_none_or(|it| it == letter.group)
            && self.origin.as_ref().is_none_or(|it| it == letter.topic)
    }
}

/// A record of any topic.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    pub offset: i64,
    pub time: i64,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Stored {
    /// The value of the last header with this name, if it is a text.
    pub fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self.headers.iter().rfind(|it| it.0 == name.as_bytes())?;
        str::from_utf8(value.as_deref()?).ok()
    }
}

/// A record of a dead-letter topic, and the origin that its headers name.
#[derive(Clone, Copy, Debug)]
pub struct Letter<'a> {
    pub record: &'a Stored,
    pub group: &'a str,
    pub topic: &'a str,
    pub partition: i32,
    pub offset: i64,
    pub deliveries: Option<i64>,
    pub cause: Option<&'a str>,
}

impl<'a> Letter<'a> {
    /// `None` if the record is no dead letter.
    pub fn of(record: &'a Stored) -> Option<Letter<'a>> {
        Some(Letter {
            record,
            group: record.header(GROUP)?,
            topic: record.header(TOPIC)?,
            partition: record.header(PARTITION)?.parse().ok()?,
            offset: record.header(OFFSET)?.parse().ok()?,
            deliveries: record.header(DELIVERY_COUNT).and_then(|it| it.parse().ok()),
            cause: record.header(MESSAGE),
        })
    }
}

/// Some records of a partition from an offset on, and the offset after them. `None` at the end of the partition.
pub fn read(
    cluster: &mut Cluster,
    topic: &Topic,
    partition: i32,
    from: i64,
) -> Result<Option<(Vec<Stored>, i64)>, CommandError> {
    let Some(leader) = topic.partition(partition).map(|it| it.leader) else {
        return Ok(None);
    };
    let progress = BTreeMap::from([(partition, (from, from))]);
    let answer = fetch(cluster, topic, leader, &progress, 0)?;
    let (mut records, mut end) = (Vec::new(), from);
    each_batch(&answer, |_, batch| {
        let header = batch.header();
        end = header.next_offset().get();
        if header.attributes.is_control() {
            return Ok(());
        }
        let unreadable = |why: &dyn ToString| {
            let (name, at, why) = (&topic.name, header.base_offset, why.to_string());
            CommandError::Usage(format!("cannot read {name}-{partition} at {at}: {why}"))
        };
        let inflated = batch.inflate(INFLATED_BATCH_BYTES_MAX);
        let inflated = inflated.map_err(|why| unreadable(&why))?;
        for record in batch.records(&inflated) {
            let record = record.map_err(|why| unreadable(&why))?;
            let headers = record.headers.iter();
            let headers = headers.map(|it| (it.key.to_vec(), it.value.map(<[u8]>::to_vec)));
            records.push(Stored {
                offset: batch.offset_of(&record).get(),
                time: batch.timestamp_of(&record).0,
                key: record.key.map(<[u8]>::to_vec),
                value: record.value.map(<[u8]>::to_vec),
                headers: headers.collect(),
            });
        }
        Ok(())
    })?;
    records.retain(|record| record.offset >= from);
    Ok((end > from).then_some((records, end)))
}
