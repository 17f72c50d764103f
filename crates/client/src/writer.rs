//! Writes batches with `acks=all`, each exactly once, whichever broker leads its partition.

#[doc(hidden)]
pub mod offer;
mod producer_id;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use crate::base::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicId};
use crate::leaders::{Place, Topic};
use crate::limits::STORED_INFLATED_BYTES_MAX;
use crate::protocol::messages::produce::{PartitionProduceData, TopicProduceData};
use crate::protocol::messages::{
    InitProducerIdRequest, InitProducerIdResponse, ProduceRequest, ProduceResponse,
};
use crate::protocol::records::{
    BatchBuilder, BatchHeader, BatchView, HEADER_BYTES, increment_sequence,
};
use crate::protocol::{ErrorCode, Records};
use crate::routes::{Reach, Refusals};
use crate::{Client, ClientError, Cluster, check, check_with};

/// The newest version that names topics, and does not need their ids.
const PRODUCE_BY_NAME: i16 = 12;
const PRODUCE_BY_ID: i16 = 13;

/// Later versions are for transactions with two phases.
const INIT_WITHOUT_TWO_PHASES: i16 = 5;

/// A request has about so many bytes at most, unless one batch is larger.
const REQUEST_BYTES: usize = 4 << 20;

/// The refusals of a batch for its size, and those of a broker that has forgotten an idle producer.
const TOO_LARGE: [ErrorCode; 2] = [ErrorCode::MessageTooLarge, ErrorCode::RecordListTooLarge];
const FORGOTTEN: [ErrorCode; 2] = [
    ErrorCode::OutOfOrderSequenceNumber,
    ErrorCode::UnknownProducerId,
];

/// A batch whose offsets have no gaps.
#[derive(Clone, Debug)]
pub struct Batch {
    header: BatchHeader,
    bytes: Vec<u8>,
}

impl Batch {
    #[doc(hidden)]
    pub fn from_builder(builder: &BatchBuilder) -> Result<Batch, ClientError> {
        Batch::of(builder.build().map_err(unfit)?)
    }

    /// Takes the bytes of one batch.
    #[doc(hidden)]
    pub fn of(bytes: Vec<u8>) -> Result<Batch, ClientError> {
        let header = BatchHeader::parse(&bytes).map_err(unfit)?;
        Ok(Batch { header, bytes })
    }

    fn len_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Makes it the batch of this producer, outside of any transaction.
    fn stamp(&mut self, (id, epoch): (ProducerId, ProducerEpoch), sequence: i32) {
        let header = &mut self.header;
        (header.base_offset, header.leader_epoch) = (Offset::ZERO, LeaderEpoch(-1));
        (header.producer_id, header.producer_epoch) = (id, epoch);
        header.base_sequence = if header.has_producer_id() {
            sequence
        } else {
            -1
        };
        header.attributes = header.attributes.with_transactional(false);
        header.crc = header.checksum(&self.bytes[HEADER_BYTES..]);
        self.bytes[..HEADER_BYTES].copy_from_slice(&header.encode());
    }

    fn halves(&self) -> Result<[Batch; 2], ClientError> {
        let view = BatchView::first(&self.bytes).map_err(unfit)?;
        let inflated = view.inflate(STORED_INFLATED_BYTES_MAX).map_err(unfit)?;
        let empty =
            BatchBuilder::new().codec(self.header.attributes.codec().unwrap_or_default(), None);
        let mut halves = [empty.clone(), empty];
        for (at, record) in (0..).zip(view.records(&inflated)) {
            let record = record.map_err(unfit)?;
            let headers = Vec::from_iter(record.headers.iter());
            let half = &mut halves[usize::from(at >= self.header.record_count / 2)];
            half.push(
                view.timestamp_of(&record),
                record.key,
                record.value,
                &headers,
            );
        }
        Ok([
            Batch::from_builder(&halves[0])?,
            Batch::from_builder(&halves[1])?,
        ])
    }
}

fn unfit(why: impl ToString) -> ClientError {
    ClientError::Invalid(why.to_string())
}

/// The batches to write, in their order, by partition.
pub type Queues = BTreeMap<i32, VecDeque<Batch>>;

/// An idempotent producer.
#[derive(Debug, Default)]
pub struct Writer {
    /// `None` before the first batch.
    producer: Option<(ProducerId, ProducerEpoch)>,
    /// The time of the first attempt to get an id, until one succeeds or the writer goes on without an id.
    awaits_id_since: Option<Instant>,
    /// When to ask again, if the cluster had no id for a transient reason.
    next_id_request: Option<Instant>,
    /// The next sequence number of each partition.
    sequences: BTreeMap<Place, i32>,
    /// By topic, the size from which batches are halved, because it has refused a slightly larger one.
    large_bytes: BTreeMap<String, usize>,
    /// True if the caller wants to know of each refusal, also of a batch that could be halved.
    keeps_batches: bool,
    /// The number of records that are acknowledged.
    pub written: u64,
    /// The offset of the first record of the last acknowledged batch.
    pub last_offset: i64,
}

impl Writer {
    /// A writer that writes each batch whole or not at all.
    pub fn of_whole_batches() -> Writer {
        Writer {
            keeps_batches: true,
            ..Writer::default()
        }
    }

    /// Returns once all replicas in sync have the batches.
    #[doc(hidden)]
    pub fn write_all(
        &mut self,
        cluster: &mut Cluster,
        topic: &Topic,
        mut queues: Queues,
    ) -> Result<(), ClientError> {
        let mut has_renewed = false;
        while queues.values().any(|it| !it.is_empty()) {
            let next = self.take_next(cluster, topic, &mut queues)?;
            // After a failure, a sequence number may be used up, and the next batch would pass for a repetition.
            let refused = self
                .send(cluster, topic, next)
                .inspect_err(|_| self.producer = None)?;
            let had_renewed = std::mem::take(&mut has_renewed);
            for (index, batch, error) in refused {
                if error.is_any(&FORGOTTEN) && !had_renewed {
                    (self.producer, has_renewed) = (None, true);
                } else if error.is_any(&TOO_LARGE)
                    && batch.header.record_count > 1
                    && !self.keeps_batches
                {
                    let large = self
                        .large_bytes
                        .entry(topic.name.clone())
                        .or_insert(usize::MAX);
                    *large = (*large).min(batch.len_bytes() * 3 / 4);
                } else {
                    return Err(error);
                }
                queues.entry(index).or_default().push_front(batch);
            }
        }
        Ok(())
    }

    /// The next batch of each partition, as far as they fit into a request.
    fn take_next(
        &mut self,
        cluster: &mut Cluster,
        topic: &Topic,
        queues: &mut Queues,
    ) -> Result<BTreeMap<i32, Batch>, ClientError> {
        let producer = self.producer(cluster)?;
        let large = self
            .large_bytes
            .get(&topic.name)
            .copied()
            .unwrap_or(usize::MAX);
        let (mut next, mut bytes) = (BTreeMap::new(), 0);
        queues.retain(|_, queue| !queue.is_empty());
        for (&index, queue) in queues {
            let mut batch = queue.pop_front().expect("no queue is empty");
            while batch.len_bytes() >= large && batch.header.record_count > 1 {
                let [first, second] = batch.halves()?;
                queue.push_front(second);
                batch = first;
            }
            let sequence = self.sequences.get(&(topic.name.clone(), index));
            batch.stamp(producer, sequence.copied().unwrap_or(0));
            bytes += batch.len_bytes();
            next.insert(index, batch);
            if bytes >= REQUEST_BYTES {
                break;
            }
        }
        Ok(next)
    }

    /// Repeats the batches until each is acknowledged, or refused for good. Returns those that are certainly not written.
    fn send(
        &mut self,
        cluster: &mut Cluster,
        topic: &Topic,
        mut batches: BTreeMap<i32, Batch>,
    ) -> Result<Vec<(i32, Batch, ClientError)>, ClientError> {
        let open = Vec::from_iter(batches.keys().map(|it| (topic.name.as_str(), *it)));
        let (timeout_ms, is_known) = (
            cluster.timeout_ms(),
            self.producer.is_some_and(|it| it.0 != ProducerId::NONE),
        );
        let timeout = cluster.timeout();
        let (mut unwritten, mut doubtful) = (Vec::new(), BTreeSet::new());
        cluster.at_leaders(&[topic], open, Reach::All, &mut |leader, led| {
            let sent = Vec::from_iter(led.iter().map(|it| (it.1, &batches[&it.1].bytes[..])));
            if !is_known && let Some((index, _)) = sent.iter().find(|it| doubtful.contains(&it.0)) {
                return Err(unrepeatable(&topic.name, *index));
            }
            let answers = produce(leader, (&topic.name, topic.id), &sent, timeout_ms);
            let (answers, throttle) =
                answers.inspect_err(|_| doubtful.extend(led.iter().map(|it| it.1)))?;
            // The broker would hold the next request for this time, and write it even if the command were interrupted meanwhile.
            std::thread::sleep(throttle.min(timeout));
            let mut refused = Refusals::new();
            for (index, written, _) in answers {
                let place = (topic.name.clone(), index);
                match written {
                    Ok(offset) => {
                        let header = batches[&index].header;
                        self.sequences.insert(
                            place,
                            increment_sequence(header.base_sequence.max(0), header.record_count),
                        );
                        self.written += u64::from(header.record_count.unsigned_abs());
                        self.last_offset = offset;
                    }
                    // A topic that refuses the size has refused it before, too.
                    Err(error)
                        if error.is_any(&TOO_LARGE)
                            || error.is_any(&FORGOTTEN) && !doubtful.contains(&index) =>
                    {
                        unwritten.extend(batches.remove(&index).map(|batch| (index, batch, error)));
                    }
                    Err(error) => {
                        doubtful.extend((!error.is(ErrorCode::NotEnoughReplicas)).then_some(index));
                        refused.insert(place, error);
                    }
                }
            }
            Ok(refused)
        })?;
        Ok(unwritten)
    }
}

#[doc(hidden)]
impl Client {
    /// Asks for the id of a new idempotent producer.
    pub fn init_producer(&mut self) -> Result<(ProducerId, ProducerEpoch), ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: None,
            ..InitProducerIdRequest::default()
        };
        let answer = self.send_up_to(INIT_WITHOUT_TWO_PHASES, &request)?;
        let response: InitProducerIdResponse = answer.read()?;
        check(response.error_code, || "getting a producer id".to_owned())?;
        Ok((
            ProducerId(response.producer_id),
            ProducerEpoch(response.producer_epoch),
        ))
    }
}

fn unrepeatable(topic: &str, index: i32) -> ClientError {
    ClientError::refused(
        format!("repeating a write to {topic}-{index}"),
        "the first attempt may have succeeded, and without a producer id the broker cannot detect a duplicate",
    )
}

/// A partition, the offset of its batch, and the places of the records that the broker blames for a refusal.
pub type Written = (i32, Result<i64, ClientError>, Vec<(usize, ClientError)>);

/// Sends one batch for each of these partitions. Returns one result for each, and the time for which a quota mutes the connection.
pub fn produce(
    leader: &mut Client,
    (name, topic_id): (&str, TopicId),
    batches: &[(i32, &[u8])],
    timeout_ms: i32,
) -> Result<(Vec<Written>, Duration), ClientError> {
    let data = batches.iter().map(|&(index, bytes)| PartitionProduceData {
        index,
        records: Some(Records::Inline(bytes)),
    });
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms,
        topic_data: vec![TopicProduceData {
            name,
            partition_data: data.collect(),
            topic_id,
        }],
    };
    let newest = if topic_id.is_zero() {
        PRODUCE_BY_NAME
    } else {
        PRODUCE_BY_ID
    };
    let answer = leader.send_up_to(newest, &request)?;
    let response: ProduceResponse<'_> = answer.read()?;
    let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
    let parts = response
        .responses
        .iter()
        .flat_map(|it| &it.partition_responses);
    let parts = BTreeMap::from_iter(parts.map(|it| (it.index, it)));
    let result = |&(index, _): &(i32, &[u8])| {
        let part = parts.get(&index).ok_or_else(|| ClientError::Protocol {
            address: leader.address().to_owned(),
            what: "Produce",
            why: format!("it lacks partition {index}"),
        })?;
        let is_repeated = part.error_code == ErrorCode::DuplicateSequenceNumber.code();
        let code = if is_repeated { 0 } else { part.error_code };
        let checked = |said| check_with(code, said, || format!("writing to {name}-{index}"));
        let blamed = part.record_errors.iter().filter_map(|it| {
            let error = checked(it.batch_index_error_message.or(part.error_message)).err()?;
            Some((usize::try_from(it.batch_index).ok()?, error))
        });
        Ok((
            index,
            checked(part.error_message).map(|()| part.base_offset),
            blamed.collect(),
        ))
    };
    Ok((
        batches.iter().map(result).collect::<Result<_, _>>()?,
        throttle,
    ))
}
