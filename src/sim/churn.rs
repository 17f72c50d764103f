//! Repeatedly creates a topic, fills it, commits an offset, deletes some records and then the topic. The name is always
//! the same.

use std::rc::Rc;

use crate::base::{PartitionIndex, TopicId};
use crate::io::executor::{self, OUTSIDE};
use crate::io::{clock, files, random};
use crate::limits::RETIRE_WAIT_MS_MAX;
use crate::log::files::{
    PARTITION_METADATA, deleted_directory, format_partition_metadata, partition_directory,
};
use crate::protocol::ErrorCode;
use crate::protocol::messages::create_topics::{
    CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use crate::protocol::messages::delete_records::DeleteRecordsResponse;
use crate::protocol::messages::delete_topics::{
    DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};
use crate::protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchResponse,
};
use crate::protocol::records::BatchBuilder;
use crate::shard::storage::files::move_aside;
use crate::sim::client::{
    Client, Lost, delete_records_request, has_succeeded, pause, produce, topic_id,
};
use crate::sim::consumer::Consumer;
use crate::sim::history::{Fact, Record};
use crate::sim::world::World;

/// A client that creates and deletes one topic.
pub struct Churn {
    world: Rc<World>,
    number: u32,
    name: String,
    stage: Stage,
    /// The ids of deleted topics of this name.
    former: Vec<TopicId>,
    records: u64,
    committed: i64,
    /// The client does nothing until this process of the broker has crashed. The next one shows what is on the disk.
    waits_for: Option<u32>,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Create,
    /// Check that the new topic has no committed offset.
    CheckIsNew(TopicId),
    /// Append this number of further records.
    Fill(TopicId, u64),
    /// Append one record, and perhaps delete it or the topic at once. The partition may have no files yet.
    Rush(TopicId),
    Commit(TopicId),
    Check(TopicId),
    /// Delete the records below an offset.
    Trim(TopicId, i64),
    /// Read all records from this offset, which is the log start offset.
    Read(TopicId, i64),
    /// Check that the log still starts at this offset.
    Trimmed(TopicId, i64),
    Delete(TopicId),
    /// Delete the topic, and create the next one at the same time.
    Replace(TopicId),
}

impl Churn {
    /// Begins without a topic.
    pub fn new(world: Rc<World>, number: u32) -> Churn {
        Churn {
            world,
            number,
            name: format!("churn-{number}"),
            stage: Stage::Create,
            former: Vec::new(),
            records: 0,
            committed: -1,
            waits_for: None,
        }
    }

    /// Works until the world ends.
    pub async fn run(mut self) {
        while !self.world.is_ending() {
            let mut client = Client::connect().await;
            while !self.world.is_ending() && self.step(&mut client).await.is_ok() {
                pause(self.world.think_ms()).await;
            }
        }
        self.world.leave();
    }

    async fn step(&mut self, client: &mut Client) -> Result<(), Lost> {
        if self.waits_for == Some(self.world.process()) {
            return Ok(());
        }
        self.waits_for = random::one_in(20).then(|| self.world.process());
        self.stage = match self.stage {
            Stage::Create => self.create(client).await?,
            Stage::CheckIsNew(topic) => match self.committed(client).await? {
                Some(-1) => match random::below(6) {
                    0 => Stage::Delete(topic),
                    1 => Stage::Replace(topic),
                    2 | 3 => Stage::Rush(topic),
                    _ => Stage::Fill(topic, random::between(1, 5)),
                },
                Some(old) => panic!("the new topic {} has a committed offset {old}", self.name),
                None => self.stage,
            },
            Stage::Fill(topic, 0) => Stage::Commit(topic),
            Stage::Fill(topic, left) => match self.append(client, topic).await? {
                true => Stage::Fill(topic, left - 1),
                false => self.stage,
            },
            Stage::Rush(topic) => {
                // If the connection is lost, the client does not know what is left.
                self.stage = Stage::Delete(topic);
                self.rush(client, topic).await?
            }
            Stage::Trimmed(topic, start) => match self.start(client).await? {
                Some(found) => {
                    assert_eq!(found, start, "log start offset of {}", self.name);
                    Stage::Delete(topic)
                }
                None => self.stage,
            },
            Stage::Commit(topic) => match self.commit(client, topic).await? {
                true => Stage::Check(topic),
                false => self.stage,
            },
            Stage::Check(topic) => match self.committed(client).await? {
                Some(offset) => {
                    assert_eq!(offset, self.committed, "committed offset of {}", self.name);
                    let trimmed = random::below(self.committed as u64 + 1) as i64;
                    let next = [
                        Stage::Read(topic, 0),
                        Stage::Trim(topic, trimmed),
                        Stage::Check(topic),
                        Stage::Delete(topic),
                        Stage::Replace(topic),
                    ];
                    next[random::below(5) as usize]
                }
                None => self.stage,
            },
            Stage::Trim(topic, offset) => match self.trim(client, offset).await? {
                true => Stage::Read(topic, offset),
                false => self.stage,
            },
            Stage::Read(topic, start) => {
                let end = self.world.safe_end((topic, 0));
                let mut consumer = Consumer::new(self.world.clone(), topic, 1, start);
                while !consumer.has_reached(end) {
                    consumer.step(client).await?;
                    pause(self.world.think_ms()).await;
                }
                Stage::Delete(topic)
            }
            Stage::Delete(topic) => match self.delete(client).await? {
                true => {
                    self.former.push(topic);
                    Stage::Create
                }
                false => self.stage,
            },
            Stage::Replace(topic) => {
                // If a connection is lost, the client does not know which topic exists.
                self.stage = Stage::Delete(topic);
                self.replace(client, topic).await?
            }
        };
        Ok(())
    }

    async fn rush(&mut self, client: &mut Client, topic: TopicId) -> Result<Stage, Lost> {
        if self.world.may_crash.get() && !random::one_in(4) {
            self.take_name();
        }
        if !self.append(client, topic).await? {
            return Ok(Stage::Delete(topic));
        }
        if random::one_in(3) {
            self.crash_soon();
            return Ok(Stage::Read(topic, 0));
        }
        if random::one_in(2) {
            if random::one_in(2) {
                pause(200).await;
            }
            self.delete(client).await?;
            self.crash_soon();
            return Ok(Stage::Delete(topic));
        }
        let end = self.world.safe_end((topic, 0));
        if !self.trim(client, end).await? {
            return Ok(Stage::Delete(topic));
        }
        self.crash_soon();
        Ok(Stage::Trimmed(topic, end))
    }

    /// Lets a deleted topic have the name of the partition's directory for a while, as on a slow disk. The files have to wait for it.
    fn take_name(&self) {
        let (world, first) = (self.world.clone(), PartitionIndex(0));
        let data_dir = world.data_dirs[0].clone();
        let directory = data_dir.join(partition_directory(&self.name, first));
        if directory.exists() || files::create_directory(&directory).is_err() {
            return;
        }
        let (old, process) = (TopicId(random::bytes()), world.process());
        let text = format_partition_metadata(old);
        // If the disk has troubles, the name stays free.
        let _ = files::replace(&directory.join(PARTITION_METADATA), text.as_bytes());
        let aside = data_dir.join(deleted_directory(
            &self.name,
            first,
            u128::from_be_bytes(old.0),
        ));
        executor::start(OUTSIDE, async move {
            pause(1000).await;
            while world.process() == process && move_aside(&directory, old, &aside).is_err() {
                pause(1000).await;
            }
        });
    }

    /// Few crashes would meet a partition without files by chance.
    fn crash_soon(&mut self) {
        if random::one_in(2) && self.world.crash_soon() {
            self.waits_for = Some(self.world.process());
        }
    }

    /// The log start offset. A deletion of no records answers with it.
    async fn start(&mut self, client: &mut Client) -> Result<Option<i64>, Lost> {
        let answer = client
            .call(2, &delete_records_request(&self.name, 0))
            .await?;
        let response: DeleteRecordsResponse<'_> = answer.read();
        let result = &response.topics[0].partitions[0];
        Ok(has_succeeded(result.error_code).then_some(result.low_watermark))
    }

    /// Acts like several clients that do not wait for each other: the new topic gets a record while the files of the
    /// old one may still exist.
    async fn replace(&mut self, client: &mut Client, old: TopicId) -> Result<Stage, Lost> {
        let (mut maker, mut writer) = (Client::connect().await, Client::connect().await);
        client.send(6, &deletion(&self.name), true).await?;
        let next = self.succeed(&mut maker, &mut writer, old).await;
        // Later, the deletion would hit the new topic.
        client.receive().await?;
        next
    }

    async fn succeed(
        &mut self,
        maker: &mut Client,
        writer: &mut Client,
        old: TopicId,
    ) -> Result<Stage, Lost> {
        let mut is_asked_for = false;
        for _ in 0..3000 {
            match topic_id(writer, &self.name, false).await? {
                Some(new) if new != old => {
                    self.former.push(old);
                    self.append(writer, new).await?;
                    return Ok(Stage::CheckIsNew(new));
                }
                None if !is_asked_for => {
                    maker.send(7, &creation(&self.name), true).await?;
                    is_asked_for = true;
                }
                _ => pause(1).await,
            }
        }
        Ok(Stage::Delete(old))
    }

    async fn create(&mut self, client: &mut Client) -> Result<Stage, Lost> {
        let answer = client.call(7, &creation(&self.name)).await?;
        let response: CreateTopicsResponse<'_> = answer.read();
        let created = &response.topics[0];
        let id = match ErrorCode::from_code(created.error_code) {
            Some(ErrorCode::None) => Some(created.topic_id),
            // The answer to an earlier request was lost.
            Some(ErrorCode::TopicAlreadyExists) => topic_id(client, &self.name, true).await?,
            Some(ErrorCode::KafkaStorageError) => None,
            other => panic!("creating {}: {other:?}", self.name),
        };
        let Some(id) = id else {
            return Ok(Stage::Create);
        };
        assert!(!self.former.contains(&id), "{} is not deleted", self.name);
        Ok(Stage::CheckIsNew(id))
    }

    async fn delete(&mut self, client: &mut Client) -> Result<bool, Lost> {
        let patient_until = clock::now().mono.plus_ms(RETIRE_WAIT_MS_MAX / 2);
        let answer = client.call(6, &deletion(&self.name)).await?;
        let response: DeleteTopicsResponse<'_> = answer.read();
        let result = &response.responses[0];
        // A late answer may not have waited for the disk.
        if result.error_code == 0 && clock::now().mono < patient_until {
            self.world.deleted.borrow_mut().insert(result.topic_id);
        }
        match ErrorCode::from_code(result.error_code) {
            Some(ErrorCode::None | ErrorCode::UnknownTopicOrPartition) => Ok(true),
            Some(ErrorCode::KafkaStorageError) => Ok(false),
            other => panic!("deleting {}: {other:?}", self.name),
        }
    }

    async fn append(&mut self, client: &mut Client, topic: TopicId) -> Result<bool, Lost> {
        let record = Record {
            producer: 1000 + self.number,
            number: self.records,
            is_idempotent: false,
        };
        self.records += 1;
        let mut batch = BatchBuilder::new();
        batch.push(
            clock::now().wall,
            Some(record.to_string().as_bytes()),
            None,
            &[],
        );
        let batch = batch.build().expect("the batch is small");
        let offset = produce(client, (topic, 0), &batch).await?;
        if let Some(offset) = offset {
            let fact = Fact::safe(record, None);
            self.world.learn((topic, 0), offset, fact);
        }
        Ok(offset.is_some())
    }

    async fn trim(&mut self, client: &mut Client, offset: i64) -> Result<bool, Lost> {
        let request = delete_records_request(&self.name, offset);
        let answer = client.call(2, &request).await?;
        let response: DeleteRecordsResponse<'_> = answer.read();
        let result = &response.topics[0].partitions[0];
        let is_done = has_succeeded(result.error_code);
        assert!(!is_done || result.low_watermark == offset, "{result:?}");
        Ok(is_done)
    }

    async fn commit(&mut self, client: &mut Client, topic: TopicId) -> Result<bool, Lost> {
        let end = self.world.safe_end((topic, 0));
        let request = OffsetCommitRequest {
            group_id: &self.name,
            generation_id_or_member_epoch: -1,
            topics: vec![OffsetCommitRequestTopic {
                name: &self.name,
                partitions: vec![OffsetCommitRequestPartition {
                    committed_offset: end,
                    committed_leader_epoch: -1,
                    ..OffsetCommitRequestPartition::default()
                }],
                ..OffsetCommitRequestTopic::default()
            }],
            ..OffsetCommitRequest::default()
        };
        let answer = client.call(8, &request).await?;
        let response: OffsetCommitResponse<'_> = answer.read();
        let is_done = has_succeeded(response.topics[0].partitions[0].error_code);
        if is_done {
            self.committed = end;
        }
        Ok(is_done)
    }

    /// The committed offset, if the coordinator answers.
    async fn committed(&mut self, client: &mut Client) -> Result<Option<i64>, Lost> {
        // The first group creates the topic of the coordinators.
        let request = FindCoordinatorRequest {
            key: &self.name,
            ..FindCoordinatorRequest::default()
        };
        client.call(2, &request).await?;
        let request = OffsetFetchRequest {
            group_id: &self.name,
            topics: Some(vec![OffsetFetchRequestTopic {
                name: &self.name,
                partition_indexes: vec![0],
            }]),
            ..OffsetFetchRequest::default()
        };
        let answer = client.call(7, &request).await?;
        let response: OffsetFetchResponse<'_> = answer.read();
        if !has_succeeded(response.error_code) {
            return Ok(None);
        }
        let partition = &response.topics[0].partitions[0];
        Ok(has_succeeded(partition.error_code).then_some(partition.committed_offset))
    }
}

fn creation(name: &str) -> CreateTopicsRequest<'_> {
    CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name,
            num_partitions: 1,
            replication_factor: 1,
            ..CreatableTopic::default()
        }],
        timeout_ms: 30_000,
        ..CreateTopicsRequest::default()
    }
}

fn deletion(name: &str) -> DeleteTopicsRequest<'_> {
    DeleteTopicsRequest {
        topics: vec![DeleteTopicState {
            name: Some(name),
            ..DeleteTopicState::default()
        }],
        timeout_ms: 30_000,
        ..DeleteTopicsRequest::default()
    }
}
