//! The knowledge of all clients about a broker's records, and the rules that the broker must follow.
//!
//! - An offset always has the same record. Only a power cut may replace it, and only if nobody has read it and it was
//!   not acknowledged with `acks=all`.
//! - A consumer that reads from the start gets every offset. It gets every record of an idempotent producer once and in
//!   order.
//! - After a crash, partitions have new leader epochs.
//! - The high watermark never ends below a record that was read or safely acknowledged.

use std::collections::BTreeMap;
use std::fmt;

use crate::base::TopicId;

/// A partition.
pub type Place = (TopicId, i32);

/// A record: its producer, and its number there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Record {
    pub producer: u32,
    pub number: u64,
    /// True if its producer is idempotent.
    pub is_idempotent: bool,
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.is_idempotent { 'i' } else { 'p' };
        write!(f, "{kind}{}:{}", self.producer, self.number)
    }
}

impl Record {
    /// The record with this key.
    #[cfg(feature = "sim")]
    pub fn with_key(key: Option<&[u8]>) -> Option<Record> {
        Record::parse(std::str::from_utf8(key?).ok()?)
    }

    /// The record with this text; see [`Display`](fmt::Display).
    pub fn parse(text: &str) -> Option<Record> {
        let (kind, rest) = text.split_at_checked(1)?;
        let (producer, number) = rest.split_once(':')?;
        Some(Record {
            producer: producer.parse().ok()?,
            number: number.parse().ok()?,
            is_idempotent: kind == "i",
        })
    }
}

/// The safety of a record, as far as clients know.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Sureness {
    /// The record was written after at least this number of power cuts. The next one may remove it.
    Written(u32),
    /// The record was synced, or a consumer has read it.
    Safe,
}

/// The description of a broken rule.
pub type Fault = String;

/// A client's knowledge about the record at an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fact {
    pub record: Record,
    pub sureness: Sureness,
    /// The process that has appended it, if the client knows that.
    pub process: Option<u32>,
    /// The leader epoch of its batch.
    pub epoch: Option<i32>,
}

impl Fact {
    /// A record that may not be lost. Consumers also know its leader epoch.
    #[cfg(feature = "sim")]
    pub fn safe(record: Record, epoch: Option<i32>) -> Fact {
        Fact {
            record,
            sureness: Sureness::Safe,
            process: None,
            epoch,
        }
    }
}

/// The combined knowledge of all clients.
#[derive(Default, Debug)]
pub struct History {
    partitions: BTreeMap<Place, BTreeMap<i64, Fact>>,
    /// The process of each leader epoch.
    epochs: BTreeMap<(Place, i32), u32>,
    /// For each partition, the end of the records that may not be lost.
    safe_ends: BTreeMap<Place, i64>,
    power_cuts: u32,
}

impl History {
    /// The number of power cuts so far.
    #[cfg(feature = "sim")]
    pub fn power_cuts(&self) -> u32 {
        self.power_cuts
    }

    pub fn cut_power(&mut self) {
        self.power_cuts += 1;
    }

    /// A client has learned something about an offset.
    pub fn learn(&mut self, place: Place, offset: i64, fact: Fact) -> Result<(), Fault> {
        if fact.sureness == Sureness::Safe {
            let end = self.safe_ends.entry(place).or_default();
            *end = (*end).max(offset + 1);
        }
        let partition = self.partitions.entry(place).or_default();
        let known = partition.entry(offset).or_insert(fact);
        if known.record == fact.record {
            known.sureness = known.sureness.max(fact.sureness);
            known.process = known.process.or(fact.process);
            known.epoch = known.epoch.or(fact.epoch);
        } else if known.sureness < Sureness::Written(self.power_cuts) {
            *known = fact;
        } else {
            return Err(format!(
                "offset {offset} of {place:?} has {}, but had {} ({:?})",
                fact.record, known.record, known.sureness
            ));
        }
        let (Some(process), Some(epoch)) = (known.process, known.epoch) else {
            return Ok(());
        };
        match *self.epochs.entry((place, epoch)).or_insert(process) {
            owner if owner == process => Ok(()),
            owner => Err(format!(
                "leader epoch {epoch} of {place:?} is of process {process} and of process {owner}"
            )),
        }
    }

    /// The offset after the last record that may not be lost.
    pub fn safe_end(&self, place: Place) -> i64 {
        self.safe_ends.get(&place).copied().unwrap_or(0)
    }

    /// The last record that may not be lost, with its offset.
    #[cfg(feature = "sim")]
    pub fn last_safe(&self, place: Place) -> Option<(i64, Record)> {
        let offset = self.safe_end(place) - 1;
        Some((offset, self.partitions.get(&place)?.get(&offset)?.record))
    }

    /// The leader epoch of the record at an offset, if a consumer has read it.
    #[cfg(feature = "sim")]
    pub fn epoch_at(&self, place: Place, offset: i64) -> Option<i32> {
        self.partitions.get(&place)?.get(&offset)?.epoch
    }

    pub fn record_count(&self) -> usize {
        self.partitions.values().map(BTreeMap::len).sum()
    }
}

/// Checks the records that one consumer reads from a partition.
#[derive(Clone, Default, Debug)]
pub struct Reading {
    from: i64,
    /// The next offset.
    pub next: i64,
    /// The last record of each idempotent producer.
    last: BTreeMap<u32, u64>,
}

impl Reading {
    /// Begins at an offset.
    pub fn from(offset: i64) -> Reading {
        Reading {
            from: offset,
            next: offset,
            last: BTreeMap::new(),
        }
    }

    /// Checks the record at an offset.
    pub fn take(&mut self, offset: i64, record: Record) -> Result<(), Fault> {
        if offset != self.next {
            return Err(format!("offset {offset} came where {} was due", self.next));
        }
        self.next += 1;
        if !record.is_idempotent {
            return Ok(());
        }
        let due = match self.last.insert(record.producer, record.number) {
            Some(last) => last + 1,
            None if self.from == 0 => 0,
            None => record.number,
        };
        match record.number == due {
            true => Ok(()),
            false => Err(format!(
                "{record} is at offset {offset}, where number {due} of its producer was due"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place = (TopicId([1; 16]), 0);

    fn record(number: u64) -> Record {
        Record {
            producer: 7,
            number,
            is_idempotent: true,
        }
    }

    #[test]
    fn records_are_found_in_their_texts() {
        for record in [
            record(12),
            Record {
                is_idempotent: false,
                ..record(0)
            },
        ] {
            assert_eq!(Record::parse(&record.to_string()), Some(record));
        }
        assert_eq!(Record::parse("x"), None);
    }

    fn fact(number: u64, sureness: Sureness) -> Fact {
        Fact {
            record: record(number),
            sureness,
            process: None,
            epoch: None,
        }
    }

    #[test]
    fn an_epoch_belongs_to_one_process() {
        let mut history = History::default();
        let mut learn = |offset, process, epoch| {
            let fact = Fact {
                process: Some(process),
                epoch: Some(epoch),
                ..fact(offset as u64, Sureness::Safe)
            };
            history.learn(PLACE, offset, fact)
        };
        learn(0, 1, 5).unwrap();
        learn(1, 1, 5).unwrap();
        learn(2, 2, 6).unwrap();
        assert!(learn(3, 2, 5).is_err());
    }

    #[test]
    fn only_a_power_cut_replaces_a_record_and_only_an_unread_one() {
        for (sureness, is_cut, may_change) in [
            (Sureness::Written(0), false, false),
            (Sureness::Written(0), true, true),
            (Sureness::Safe, true, false),
        ] {
            let mut history = History::default();
            history.learn(PLACE, 3, fact(0, sureness)).unwrap();
            if is_cut {
                history.cut_power();
            }
            history
                .learn(PLACE, 3, fact(0, Sureness::Written(0)))
                .unwrap();
            let changed = history.learn(PLACE, 3, fact(1, Sureness::Written(0)));
            assert_eq!(changed.is_ok(), may_change, "{sureness:?} {is_cut}");
        }
    }

    #[test]
    fn what_was_read_is_safe() {
        let mut history = History::default();
        history
            .learn(PLACE, 0, fact(0, Sureness::Written(0)))
            .unwrap();
        history
            .learn(PLACE, 1, fact(1, Sureness::Written(0)))
            .unwrap();
        assert_eq!(history.safe_end(PLACE), 0);
        history.learn(PLACE, 0, fact(0, Sureness::Safe)).unwrap();
        assert_eq!(history.safe_end(PLACE), 1);
    }

    #[test]
    fn a_reading_misses_nothing_and_repeats_nothing() {
        let mut reading = Reading::default();
        reading.take(0, record(0)).unwrap();
        assert!(reading.clone().take(1, record(0)).is_err(), "a duplicate");
        assert!(reading.clone().take(1, record(2)).is_err(), "one is lost");
        assert!(reading.clone().take(2, record(1)).is_err(), "a gap");
        reading.take(1, record(1)).unwrap();
        let mut later = Reading::from(5);
        later.take(5, record(9)).unwrap();
        assert!(later.take(6, record(11)).is_err());
    }
}
