//! The idempotent producer that writes the dead letters of one group for one partition.
//!
//! Every leader of the partition uses the same producer id. The dead-letter partition takes only the next sequence number, so
//! of two writers that continue from the same batch, only one succeeds. It also remembers the last batch, so the next writer
//! can read which records have their letters.

use twox_hash::XxHash3_64;

use super::dead_letter::OFFSET;
use crate::base::{Offset, ProducerEpoch, ProducerId};
use crate::limits::INFLATED_BATCH_BYTES_MAX;
use crate::protocol::records::{BatchView, Batches, NO_SEQUENCE, Record, increment_sequence};
use crate::share_state::ShareKey;

/// Controllers count producer ids from 0, and never get this far.
const FIRST_PRODUCER_ID: u64 = 1 << 62;

/// A producer, as the dead-letter partition knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sender {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    pub last_sequence: i32,
}

/// The result of a search in some batches of the dead-letter partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Search {
    /// The offsets that the letters name.
    Found(Vec<Offset>),
    /// The search goes on at this offset.
    Later(Offset),
}

/// The producer id for a partition and a group. A new state epoch gives a new id, because records may then get new letters.
///
/// The formula must not change: brokers of different releases have to agree on it.
pub fn producer_id(key: &ShareKey, state_epoch: i32) -> ProducerId {
    let hash = XxHash3_64::oneshot(format!("{key}:{state_epoch}").as_bytes());
    ProducerId((FIRST_PRODUCER_ID | (hash >> 2)) as i64)
}

impl Sender {
    /// A producer that the partition does not know.
    pub fn new(id: ProducerId) -> Sender {
        Sender {
            id,
            epoch: ProducerEpoch(0),
            last_sequence: NO_SEQUENCE,
        }
    }

    /// The sequence number after so many further records.
    pub fn sequence_after(self, records: usize) -> i32 {
        increment_sequence(self.last_sequence, records as i32)
    }

    /// Looks for the producer's last batch. `None` if `log` has no whole batch.
    pub fn search(self, log: &[u8]) -> Option<Search> {
        let mut next = None;
        for batch in Batches::new(log).flatten() {
            let it = batch.header();
            let writer = (it.producer_id, it.producer_epoch, it.last_sequence());
            if writer == (self.id, self.epoch, self.last_sequence) {
                return Some(Search::Found(named_offsets(&batch)));
            }
            next = Some(it.next_offset());
        }
        next.map(Search::Later)
    }
}

fn named_offsets(batch: &BatchView<'_>) -> Vec<Offset> {
    let named = |letter: Record<'_>| {
        let mut headers = letter.headers.iter();
        let value = headers.find(|it| it.key == OFFSET.as_bytes())?.value?;
        let offset: i64 = str::from_utf8(value).ok()?.parse().ok()?;
        (0..i64::MAX).contains(&offset).then_some(Offset(offset))
    };
    let inflated = batch.inflate(INFLATED_BATCH_BYTES_MAX).unwrap_or_default();
    let letters = batch.records(&inflated).flatten();
    letters.filter_map(named).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{PartitionIndex, TimestampMs, TopicId, TopicPartition};
    use crate::protocol::records::{BatchBuilder, Codec, Header};

    fn batch(base_offset: i64, id: i64, base_sequence: i32, named: &[&str]) -> Vec<u8> {
        let mut batch = BatchBuilder::new()
            .base_offset(Offset(base_offset))
            .codec(Codec::Lz4, None)
            .producer(ProducerId(id), ProducerEpoch(0), base_sequence);
        for offset in named {
            let (key, value) = (OFFSET.as_bytes(), Some(offset.as_bytes()));
            batch.push(TimestampMs(1), None, None, &[Header { key, value }]);
        }
        batch.build().unwrap()
    }

    #[test]
    fn only_the_last_batch_of_the_sender_is_found() {
        let log = [
            batch(0, 7, 0, &["1", "2"]),
            batch(2, 8, 2, &["3", "4", "5"]),
            batch(5, 7, 2, &["9", "-1", "6"]),
        ];
        let mut sender = Sender::new(ProducerId(7));
        assert_eq!(sender.sequence_after(1), 0);
        sender.last_sequence = sender.sequence_after(5);
        let found = Search::Found(vec![Offset(9), Offset(6)]);
        assert_eq!(sender.search(&log.concat()), Some(found));
        let later = Search::Later(Offset(5));
        assert_eq!(sender.search(&log[..2].concat()), Some(later));
        assert_eq!(sender.search(&log[2][..70]), None);
    }

    #[test]
    fn producer_ids_stay_the_same() {
        let key = ShareKey {
            group: "g".into(),
            partition: TopicPartition {
                topic: TopicId([1; 16]),
                partition: PartitionIndex(3),
            },
        };
        assert_eq!(producer_id(&key, 2), ProducerId(5_829_093_725_981_673_757));
        assert_ne!(producer_id(&key, 2), producer_id(&key, 3));
    }
}
