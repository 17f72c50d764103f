//! Single attempts to write, for a caller that treats each partition on its own, and must not sleep on its thread.

use std::time::Duration;

use crate::leaders::Topic;
use crate::protocol::ErrorCode;
use crate::protocol::records::increment_sequence;
use crate::writer::{Batch, FORGOTTEN, TOO_LARGE, Writer, produce};
use crate::{ClientError, Cluster};

const INVALID: [ErrorCode; 2] = [ErrorCode::InvalidRecord, ErrorCode::InvalidTimestamp];

/// Other refusals that come before the append.
const EARLY: [ErrorCode; 5] = [
    ErrorCode::PolicyViolation,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::TopicAuthorizationFailed,
    ErrorCode::InvalidTopicException,
    ErrorCode::UnknownTopicId,
];

/// The next batch of a partition. It keeps its sequence number, so that the broker recognizes a repetition.
pub struct Offer {
    partition: i32,
    batch: Batch,
    is_doubtful: bool,
}

impl Offer {
    pub fn new(partition: i32, batch: Batch) -> Offer {
        Offer {
            partition,
            batch,
            is_doubtful: false,
        }
    }

    /// True if an attempt may have written it. Its records must not go into another batch then.
    pub fn is_doubtful(&self) -> bool {
        self.is_doubtful
    }

    /// Without a producer id, the broker would write a repetition again.
    pub fn is_repeatable(&self) -> bool {
        !self.is_doubtful || self.batch.header.has_producer_id()
    }

    pub fn len_bytes(&self) -> usize {
        self.batch.len_bytes()
    }
}

pub enum Outcome {
    /// The offset of the first record.
    Written(i64),
    /// The broker may name some of the bad records, by their places in the batch.
    Invalid(ClientError, Vec<(usize, ClientError)>),
    TooLarge(ClientError),
    /// The same offer may succeed later.
    Later(ClientError),
    Failed(ClientError),
}

impl Outcome {
    fn of(cluster: &Cluster, error: ClientError) -> Outcome {
        match error.is_absence() || cluster.is_retriable_at_leader(&error) {
            true => Outcome::Later(error),
            false => Outcome::Failed(error),
        }
    }
}

impl Writer {
    /// Sends the offers to their leader once. Returns the outcome of each, and the time for which a quota mutes the connection.
    /// An error is the outcome of all. If the offers can be repeated, it waits only so long for a silent leader. For the same
    /// time, the outcome is `Later` while the cluster has no producer id.
    #[doc(hidden)]
    pub fn write_once(
        &mut self,
        cluster: &mut Cluster,
        (topic, leader): (&Topic, i32),
        offers: &mut [&mut Offer],
        silence: Duration,
    ) -> Result<(Vec<Outcome>, Duration), Outcome> {
        let producer = self
            .producer_without_sleep(cluster, silence)
            .map_err(|it| Outcome::of(cluster, it))?;
        for offer in offers.iter_mut().filter(|it| !it.is_doubtful) {
            let sequence = self.sequences.get(&(topic.name.clone(), offer.partition));
            offer.batch.stamp(producer, sequence.copied().unwrap_or(0));
        }
        let usual = cluster.timeout();
        let limit = match offers.iter().all(|it| it.batch.header.has_producer_id()) {
            true => silence,
            false => usual,
        };
        let answered = cluster.owner(leader, true).and_then(|client| {
            let sent = Vec::from_iter(offers.iter().map(|it| (it.partition, &it.batch.bytes[..])));
            client.set_timeout(limit);
            // A leader that only waits for its followers says so in time, and the connection stays.
            let answered = produce(
                client,
                (&topic.name, topic.id),
                &sent,
                (limit * 2 / 3).as_millis() as i32,
            );
            client.set_timeout(usual);
            // A refused login comes before the request.
            if answered
                .as_ref()
                .is_err_and(|it| !matches!(it, ClientError::Authentication { .. }))
            {
                offers.iter_mut().for_each(|it| it.is_doubtful = true);
            }
            answered
        });
        let (answers, throttle) = answered.map_err(|it| Outcome::of(cluster, it))?;
        let mut outcomes = Vec::new();
        for (offer, (index, written, blamed)) in offers.iter_mut().zip(answers) {
            let header = offer.batch.header;
            let is_current = self.producer == Some((header.producer_id, header.producer_epoch));
            outcomes.push(match written {
                Ok(offset) => {
                    if is_current {
                        let next =
                            increment_sequence(header.base_sequence.max(0), header.record_count);
                        self.sequences.insert((topic.name.clone(), index), next);
                    }
                    Outcome::Written(offset)
                }
                Err(error) if error.is_any(&INVALID) => Outcome::Invalid(error, blamed),
                Err(error) if error.is_any(&TOO_LARGE) => Outcome::TooLarge(error),
                Err(error) if error.is_any(&FORGOTTEN) && !offer.is_doubtful => {
                    self.forget_producer();
                    Outcome::Later(error)
                }
                Err(error) => {
                    offer.is_doubtful |= !error.is_any(&EARLY);
                    Outcome::of(cluster, error)
                }
            });
        }
        Ok((outcomes, throttle))
    }

    /// Call it after giving up a doubtful offer: its sequence number may be used up, and the next batch would pass for a repetition.
    pub fn forget_producer(&mut self) {
        self.producer = None;
    }
}
