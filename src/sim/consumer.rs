//! Consumers. Each one reads a topic from its start, repeatedly.

use std::rc::Rc;

use crate::base::TopicId;
use crate::io::random;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData,
};
use crate::protocol::records::Batches;
use crate::shard::replicas::session::Session;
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
    /// The fetch session of the connection, if the consumer uses one.
    session: Option<InSession>,
}

struct InSession {
    session: Session,
    /// The limit for each partition. It changes rarely, because the next request then names all partitions.
    partition_max_bytes: i32,
    /// The last high watermark of each partition, unless it had an error.
    ends: Vec<Option<i64>>,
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
            session: None,
        }
    }

    /// Consumes until the world ends, and then up to the end.
    pub async fn run(mut self) {
        while self.complete.contains(&false) {
            let leader = self.world.connect_since((self.topic, 0), self.leader_epoch);
            let (mut client, epoch) = leader.await;
            self.leader_epoch = epoch;
            let uses_session = self.readings.len() > 1 && !random::one_in(4);
            self.session = uses_session.then(|| InSession {
                session: Session::default(),
                partition_max_bytes: 1 << random::between(10, 20),
                ends: vec![None; self.readings.len()],
            });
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
            .map(|partition| self.world.safe_end((self.topic, partition)))
            .collect();
        let asked = self.world.healthy_process.get();
        let answer = client.call(FETCH, &self.request()).await?;
        let response: FetchResponse<'_> = answer.read();
        let mut is_at_end = vec![false; self.readings.len()];
        for data in response.responses.iter().flat_map(|it| &it.partitions) {
            self.world.check_not_redirected(asked, data.error_code);
            let index = data.partition_index as usize;
            is_at_end[index] = self.take(data, safe_ends[index]);
        }
        self.check_session(&response, &safe_ends, &mut is_at_end);
        for (complete, is_at_end) in self.complete.iter_mut().zip(is_at_end) {
            *complete |= is_at_end && are_producers_done;
        }
        let data = response.responses.iter().flat_map(|it| &it.partitions);
        match self.world.brokers > 0 && data.clone().any(|it| it.error_code != 0) {
            true => Err(Lost), // Another broker may lead the partition by now.
            false => Ok(()),
        }
    }

    fn request(&mut self) -> FetchRequest<'static> {
        if let Some(it) = self.session.as_mut().filter(|_| random::one_in(20)) {
            it.partition_max_bytes = 1 << random::between(10, 20);
        }
        let max_bytes = self.session.as_ref().map(|it| it.partition_max_bytes);
        let wanted = (0..)
            .zip(&self.readings)
            .map(|(partition, reading)| FetchPartition {
                partition,
                current_leader_epoch: self.leader_epoch,
                fetch_offset: reading.next,
                partition_max_bytes: max_bytes.unwrap_or_else(|| 1 << random::between(10, 20)),
                ..FetchPartition::default()
            });
        let named = match &mut self.session {
            Some(it) => it
                .session
                .request(wanted.map(|it| (self.topic, it)).collect()),
            None => FetchRequest {
                session_epoch: -1,
                topics: vec![FetchTopic {
                    topic_id: self.topic,
                    partitions: wanted.collect(),
                    ..FetchTopic::default()
                }],
                ..FetchRequest::default()
            },
        };
        FetchRequest {
            max_wait_ms: random::below(2000) as i32,
            min_bytes: random::below(2000) as i32,
            max_bytes: 1 << random::between(10, 20),
            ..named
        }
    }

    /// Checks what a session's response says by leaving partitions out: they have not changed, and have no records that would
    /// have fitted.
    fn check_session(
        &mut self,
        response: &FetchResponse<'_>,
        safe_ends: &[i64],
        is_at_end: &mut [bool],
    ) {
        let Some(InSession { session, ends, .. }) = &mut self.session else {
            return;
        };
        assert_eq!(response.error_code, 0, "the session goes on");
        session.answered(ErrorCode::None, response.session_id);
        let mut has_records = false;
        for data in response.responses.iter().flat_map(|it| &it.partitions) {
            ends[data.partition_index as usize] =
                (data.error_code == 0).then_some(data.high_watermark);
            has_records |= data.records.is_some_and(|it| !it.is_empty());
        }
        for (index, end) in ends.iter().enumerate() {
            let Some(end) = *end else { continue };
            let (place, next, safe_end) = (
                (self.topic, index),
                self.readings[index].next,
                safe_ends[index],
            );
            assert!(
                end >= safe_end,
                "the session has {place:?} end at offset {end}, but {safe_end} was safe"
            );
            assert!(
                has_records || next >= end,
                "the session withholds offset {next} of {place:?}"
            );
            is_at_end[index] = next == end;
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
