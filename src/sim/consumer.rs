//! Consumers. Each one reads a topic from its start, repeatedly.

use std::rc::Rc;

use crate::base::TopicId;
use crate::io::random;
use crate::protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData,
};
use crate::protocol::records::Batches;
use crate::sim::client::{Client, FETCH, Lost, has_succeeded, pause};
use crate::sim::history::{Fact, Reading, Record};
use crate::sim::world::World;

/// A consumer of all partitions of one topic.
pub struct Consumer {
    world: Rc<World>,
    topic: TopicId,
    /// The log start offset of all partitions.
    log_start: i64,
    /// The newest leader epoch that the consumer knows (KIP-320). An older leader may lack records that it has read.
    leader_epoch: i32,
    readings: Vec<Reading>,
    /// The partitions that were read to their end after all producers had ended.
    complete: Vec<bool>,
}

impl Consumer {
    /// Begins at the start of each partition.
    pub fn new(world: Rc<World>, topic: TopicId, partitions: usize, log_start: i64) -> Consumer {
        Consumer {
            world,
            topic,
            log_start,
            leader_epoch: -1,
            readings: vec![Reading::from(log_start); partitions],
            complete: vec![false; partitions],
        }
    }

    /// Consumes until the world ends, and then up to the end.
    pub async fn run(mut self) {
        while self.complete.contains(&false) {
            let leader = self.world.connect_since((self.topic, 0), self.leader_epoch);
            let (mut client, epoch) = leader.await;
            self.leader_epoch = epoch;
            while self.complete.contains(&false) && self.step(&mut client).await.is_ok() {
                pause(self.world.think_ms()).await;
                if !self.world.is_ending() && random::one_in(200) {
                    let back = |reading: &mut Reading| {
                        *reading = Reading::from(random::below(reading.next as u64 + 1) as i64);
                    };
                    self.readings.iter_mut().for_each(back);
                }
            }
        }
        self.world.leave();
    }

    /// True if the first partition was read up to this offset.
    pub fn has_reached(&self, offset: i64) -> bool {
        self.readings[0].next >= offset
    }

    /// Fetches once.
    pub async fn step(&mut self, client: &mut Client) -> Result<(), Lost> {
        let are_producers_done = self.world.are_producers_done();
        let partitions = 0..self.readings.len() as i32;
        let safe_ends: Vec<i64> = partitions
            .clone()
            .map(|partition| self.world.safe_end((self.topic, partition)))
            .collect();
        let request = FetchRequest {
            max_wait_ms: random::below(2000) as i32,
            min_bytes: random::below(2000) as i32,
            max_bytes: 1 << random::between(10, 20),
            session_epoch: -1,
            topics: vec![FetchTopic {
                topic_id: self.topic,
                partitions: partitions
                    .map(|partition| FetchPartition {
                        partition,
                        current_leader_epoch: self.leader_epoch,
                        fetch_offset: self.readings[partition as usize].next,
                        partition_max_bytes: 1 << random::between(10, 20),
                        ..FetchPartition::default()
                    })
                    .collect(),
                ..FetchTopic::default()
            }],
            ..FetchRequest::default()
        };
        let answer = client.call(FETCH, &request).await?;
        let response: FetchResponse<'_> = answer.read();
        for data in response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions)
        {
            let index = data.partition_index as usize;
            if self.take(data, safe_ends[index]) {
                self.complete[index] |= are_producers_done;
            }
        }
        let data = response.responses.iter().flat_map(|it| &it.partitions);
        match self.world.brokers > 0 && data.clone().any(|it| it.error_code != 0) {
            true => Err(Lost), // Another broker may lead the partition by now.
            false => Ok(()),
        }
    }

    /// Checks the records of a partition. Returns true at its end.
    fn take(&mut self, data: &PartitionData<'_>, safe_end: i64) -> bool {
        let place = (self.topic, data.partition_index);
        let reading = &mut self.readings[data.partition_index as usize];
        if !has_succeeded(data.error_code) {
            return false;
        }
        let end = data.high_watermark;
        // A new leader needs a while until it knows how much is committed.
        let is_new_leader = self.world.brokers > 0 && end < safe_end;
        assert!(
            end >= safe_end || is_new_leader,
            "{place:?} ends at offset {end}, but {safe_end} was safe"
        );
        assert_eq!(data.log_start_offset, self.log_start, "start of {place:?}");
        let records = data.records.map(|records| records.inline());
        for batch in Batches::new(records.unwrap_or_default()) {
            let batch = batch.expect("batches are intact");
            batch.verify_checksum().expect("checksums are right");
            for record in batch.records(batch.payload()) {
                let record = record.expect("records are intact");
                let offset = batch.offset_of(&record).0;
                if offset < reading.next {
                    continue; // The batch begins before the requested offset.
                }
                assert!(offset < end, "offset {offset} is above the high watermark");
                let record = Record::with_key(record.key).expect("one of our records");
                let fact = Fact::safe(record, Some(batch.header().leader_epoch.get()));
                self.world.learn(place, offset, fact);
                if let Err(fault) = reading.take(offset, record) {
                    panic!("{place:?}: {fault}");
                }
            }
        }
        reading.next == end && !is_new_leader
    }
}
