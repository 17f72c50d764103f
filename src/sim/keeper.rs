//! Writes new values for a few keys of a compacted topic, and reads it from its start. The last value of each key must
//! always be there, and compaction must go on.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::base::{ProducerEpoch, ProducerId, TopicId};
use crate::io::{clock, random};
use crate::protocol::messages::fetch::FetchResponse;
use crate::protocol::records::{BatchBuilder, BatchView, Batches, Codec, Header};
use crate::sim::client::{
    Client, FETCH, Lost, create_topic, fetch_request, has_succeeded, pause, produce, producer_id,
};
use crate::sim::history::{Fact, Record};
use crate::sim::world::{SECOND_US, World};

/// Small segments, which are compacted as soon as they are closed.
const SETTINGS: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("internal.segment.bytes", "5000"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "120000"),
];
/// The keys of the topic.
const KEYS: u64 = 5;
/// A reader that takes longer may miss tombstones whose old values it has seen. This is much less than
/// `delete.retention.ms`, which begins with a compaction, and a compaction on a slow disk takes its time.
const READING_US_MAX: u64 = 20 * SECOND_US;
/// A compacted log is smaller: one record of each key, and the newest segment.
const COMPACTED_BYTES_MAX: usize = 15_000;

/// The last record of a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Last {
    number: u64,
    is_tombstone: bool,
}

/// The last record of each key.
type State = BTreeMap<u8, Last>;

/// A batch without an acknowledgement.
struct Batch {
    bytes: Vec<u8>,
    records: Vec<(u8, Last)>,
}

/// The content of the log, as a reader has seen it.
#[derive(Default)]
struct Reading {
    next: i64,
    last_number: Option<u64>,
    state: State,
    bytes: usize,
}

/// An idempotent producer that owns one compacted topic.
pub struct Keeper {
    world: Rc<World>,
    number: u32,
    name: String,
    topic: Option<TopicId>,
    id: Option<(ProducerId, ProducerEpoch)>,
    next: u64,
    open: Option<Batch>,
    /// The expected content of the topic.
    state: State,
}

impl Keeper {
    /// Begins without a topic.
    pub fn new(world: Rc<World>, number: u32) -> Keeper {
        Keeper {
            world,
            number: 2000 + number,
            name: format!("kept-{number}"),
            topic: None,
            id: None,
            next: 0,
            open: None,
            state: State::new(),
        }
    }

    /// Works until the world ends, and until the topic is compacted.
    pub async fn run(mut self) {
        let mut is_done = false;
        while !is_done {
            let mut client = Client::connect().await;
            while !is_done {
                let is_ending = self.world.is_ending();
                let Ok(read_bytes) = self.step(&mut client, is_ending).await else {
                    break;
                };
                is_done = is_ending && read_bytes.is_some_and(|bytes| bytes <= COMPACTED_BYTES_MAX);
                pause(self.world.think_ms()).await;
            }
        }
        self.world.leave();
    }

    /// Takes one step. After a complete reading, this returns the size of the log.
    async fn step(&mut self, client: &mut Client, is_ending: bool) -> Result<Option<usize>, Lost> {
        let (Some(topic), Some(id)) = (self.topic, self.id) else {
            self.topic = create_topic(client, &self.name, &SETTINGS).await?;
            self.id = producer_id(client).await?;
            return Ok(None);
        };
        if self.open.is_none() && (is_ending || random::one_in(20)) {
            return self.read(client, topic).await;
        }
        self.write(client, topic, id).await?;
        Ok(None)
    }

    /// Sends a new batch, or the same one again until it is acknowledged.
    async fn write(
        &mut self,
        client: &mut Client,
        topic: TopicId,
        id: (ProducerId, ProducerEpoch),
    ) -> Result<(), Lost> {
        let batch = self.open.take().unwrap_or_else(|| self.batch(id));
        let produced = produce(client, (topic, 0), &batch.bytes).await;
        let Ok(Some(base_offset)) = produced else {
            self.open = Some(batch);
            return produced.map(|_| ());
        };
        for ((_, last), offset) in batch.records.iter().zip(base_offset..) {
            let fact = Fact::safe(self.record(last.number), None);
            self.world.learn((topic, 0), offset, fact);
        }
        self.state.extend(batch.records);
        Ok(())
    }

    fn batch(&mut self, (id, epoch): (ProducerId, ProducerEpoch)) -> Batch {
        let codec = [Codec::None, Codec::None, Codec::Lz4][random::below(3) as usize];
        let builder = BatchBuilder::new().codec(codec, None);
        let mut builder = builder.producer(id, epoch, self.next as i32);
        let mut records = Vec::new();
        for _ in 0..random::between(1, 4) {
            let key = random::below(KEYS) as u8;
            let last = Last {
                number: self.next,
                is_tombstone: random::one_in(5),
            };
            let value = vec![b'.'; random::below(500) as usize];
            let value = (!last.is_tombstone).then_some(&*value);
            let number = self.next.to_be_bytes();
            let header = Header {
                key: b"number",
                value: Some(&number),
            };
            builder.push(clock::now().wall, Some(&[key]), value, &[header]);
            records.push((key, last));
            self.next += 1;
        }
        let bytes = builder.build().expect("the batch is small");
        Batch { bytes, records }
    }

    fn record(&self, number: u64) -> Record {
        Record {
            producer: self.number,
            number,
            is_idempotent: true,
        }
    }

    /// Reads the topic from its start to its end, and returns its size. `None` if that took too long.
    async fn read(&self, client: &mut Client, topic: TopicId) -> Result<Option<usize>, Lost> {
        let begun_us = clock::mono_us();
        let mut reading = Reading::default();
        while !self.fetch(client, topic, &mut reading).await? {
            pause(100).await;
        }
        if clock::mono_us() - begun_us > READING_US_MAX {
            return Ok(None);
        }
        for (key, last) in &self.state {
            let found = reading.state.get(key);
            let is_right = found.map_or(last.is_tombstone, |found| found == last);
            assert!(
                is_right,
                "key {key} of {} has {found:?}, not {last:?}",
                self.name
            );
        }
        Ok(Some(reading.bytes))
    }

    /// Fetches once. True at the end of the log.
    async fn fetch(
        &self,
        client: &mut Client,
        topic: TopicId,
        reading: &mut Reading,
    ) -> Result<bool, Lost> {
        let safe_end = self.world.safe_end((topic, 0));
        let request = fetch_request((topic, 0), reading.next, 1 << random::between(8, 16));
        let answer = client.call(FETCH, &request).await?;
        let response: FetchResponse<'_> = answer.read();
        let partition = &response.responses[0].partitions[0];
        if !has_succeeded(partition.error_code) {
            return Ok(false);
        }
        let end = partition.high_watermark;
        assert!(
            end >= safe_end,
            "{} ends at {end}, but {safe_end} was safe",
            self.name
        );
        let records = partition.records.map(|records| records.inline());
        let records = records.unwrap_or_default();
        reading.bytes += records.len();
        for batch in Batches::new(records) {
            let batch = batch.expect("batches are intact");
            batch.verify_checksum().expect("checksums are right");
            self.take(topic, &batch, reading);
        }
        Ok(reading.next >= end)
    }

    fn take(&self, topic: TopicId, batch: &BatchView<'_>, reading: &mut Reading) {
        let payload = batch.inflate(1 << 20).expect("batches are intact");
        for record in batch.records(&payload) {
            let record = record.expect("records are intact");
            let offset = batch.offset_of(&record).0;
            if offset < reading.next {
                continue; // The batch begins before the requested offset.
            }
            let header = record.headers.iter().next().and_then(|header| header.value);
            let number = header.and_then(|value| value.try_into().ok());
            let last = Last {
                number: u64::from_be_bytes(number.expect("one of our headers")),
                is_tombstone: record.value.is_none(),
            };
            let epoch = Some(batch.header().leader_epoch.get());
            let fact = Fact::safe(self.record(last.number), epoch);
            self.world.learn((topic, 0), offset, fact);
            let before = reading.last_number.replace(last.number);
            assert!(
                before < Some(last.number),
                "{}: {last:?} after {before:?}",
                self.name
            );
            reading
                .state
                .insert(record.key.expect("one of our keys")[0], last);
        }
        reading.next = batch.header().next_offset().0.max(reading.next);
    }
}
