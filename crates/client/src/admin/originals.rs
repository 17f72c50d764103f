//! Finds the records that dead letters stand for.
//!
//! A letter lacks the headers of its record, and may lack the key and the value. So the record is read from its topic. If it
//! is no longer there, the letter's copy is used.

use std::collections::BTreeMap;

use crate::admin::letters::{Letter, READ_MEMORY_BYTES, Stored, read};
use crate::leaders::{EARLIEST, Place, Topic};
use crate::protocol::ErrorCode;
use crate::{ClientError, Cluster};

/// The most topics, and the most reads of partitions, that are remembered.
const REMEMBERED_MAX: usize = 32;

/// Remembers the last reads, because neighbouring letters mostly name neighbouring records.
#[derive(Default)]
pub(crate) struct Originals {
    /// `None` for a topic that does not exist.
    topics: BTreeMap<String, Option<Topic>>,
    records: BTreeMap<Place, Vec<Stored>>,
}

impl Originals {
    /// `None` if the topic does not exist.
    pub(crate) fn topic(
        &mut self,
        cluster: &mut Cluster,
        name: &str,
    ) -> Result<Option<&Topic>, ClientError> {
        if !self.topics.contains_key(name) {
            if self.topics.len() == REMEMBERED_MAX {
                self.topics.clear();
            }
            let topic = match cluster.topic(name) {
                Err(ClientError::Unknown { .. }) => None,
                found => Some(found?),
            };
            self.topics.insert(name.to_owned(), topic);
        }
        Ok(self.topics[name].as_ref())
    }

    /// `None` if the record is gone, and the letter has no copy.
    pub(crate) fn record_of(
        &mut self,
        cluster: &mut Cluster,
        letter: &Letter,
    ) -> Result<Option<Stored>, ClientError> {
        let found = self.at_place_of(cluster, letter)?;
        let Stored { key, value, .. } = &letter.record;
        // A letter names its topic without the id. The topic may have been deleted and created again.
        if key.is_some() || value.is_some() {
            let same = found.filter(|it| (&it.key, &it.value) == (key, value));
            return Ok(same.or_else(|| {
                Some(Stored {
                    key: key.clone(),
                    value: value.clone(),
                    ..Stored::default()
                })
            }));
        }
        // The clock of one producer may be ahead. In a new topic, the first record is younger than the letter, too.
        let is_younger = |time: i64| time > letter.record.time;
        let is_new = found.as_ref().is_some_and(|it| is_younger(it.time))
            && self.first_time(cluster, letter)?.is_none_or(is_younger);
        Ok(found.filter(|_| !is_new))
    }

    /// The record that is now at the place that a letter names.
    fn at_place_of(
        &mut self,
        cluster: &mut Cluster,
        letter: &Letter,
    ) -> Result<Option<Stored>, ClientError> {
        let find = |all: &Vec<Stored>| {
            let at = all.binary_search_by_key(&letter.offset, |it| it.offset);
            Some(all[at.ok()?].clone())
        };
        let place = (letter.topic.clone(), letter.partition);
        if let Some(record) = self.records.get(&place).and_then(find) {
            return Ok(Some(record));
        }
        let topic = self.topic(cluster, &letter.topic)?;
        let Some(topic) = topic.filter(|it| it.partition(letter.partition).is_some()) else {
            return Ok(None);
        };
        let records = match read(cluster, topic, letter.partition, letter.offset) {
            Err(error) if error.is(ErrorCode::OffsetOutOfRange) => return Ok(None),
            found => found?.unwrap_or_default().0,
        };
        let record = find(&records);
        if self.records.len() == REMEMBERED_MAX {
            self.records.clear();
        }
        // Only a read of one large record takes more.
        if records.iter().map(Stored::memory).sum::<usize>() <= READ_MEMORY_BYTES {
            self.records.insert(place, records);
        }
        Ok(record)
    }

    /// The timestamp of the first record in the partition that a letter names.
    fn first_time(
        &mut self,
        cluster: &mut Cluster,
        letter: &Letter,
    ) -> Result<Option<i64>, ClientError> {
        let Some(topic) = self.topic(cluster, &letter.topic)? else {
            return Ok(None);
        };
        let place = (letter.topic.clone(), letter.partition);
        let Some(start) = cluster.offsets([topic], EARLIEST)?.remove(&place) else {
            return Ok(None);
        };
        let (records, _) = read(cluster, topic, letter.partition, start)?.unwrap_or_default();
        Ok(records.first().map(|record| record.time))
    }
}
