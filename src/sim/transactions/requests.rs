//! The requests of a transactional producer, with `transaction.version` 2 or 1, and the answers that it may get.

use std::rc::Rc;

use super::ledger::Number;
use super::links::Links;
use super::reader::STABLE_WITHIN_US;
use super::{OUTPUTS, Pipeline};
use crate::base::{ProducerEpoch, ProducerId};
use crate::io::{clock, random};
use crate::protocol::messages::add_offsets_to_txn::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse,
};
use crate::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnClientTopic, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
};
use crate::protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use crate::protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use crate::protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchResponse,
};
use crate::protocol::messages::produce::ProduceResponse;
use crate::protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
};
use crate::protocol::records::BatchBuilder;
use crate::protocol::{ApiKey, ErrorCode, Message};
use crate::sim::client::{Answer, PRODUCE, has_succeeded, pause, produce_request};
use crate::sim::history::{Place, Record};

/// The producer is fenced, or has crashed.
#[derive(Debug)]
pub struct Ended;

/// A producer, from InitProducerId on.
pub struct Session {
    pub links: Links,
    pipeline: Rc<Pipeline>,
    /// The number of its copier.
    number: u32,
    id: i64,
    epoch: i16,
    timeout_ms: u64,
    /// The current transaction cannot time out before this time.
    deadline_ms: u64,
    sequences: [i32; 2],
    /// The outputs in the current transaction.
    added: [bool; 2],
    /// True once a leader has refused a sequence number. The producer has ended then.
    pub(crate) is_out_of_order: bool,
}

impl Session {
    /// Takes over the transactional id.
    pub async fn open(pipeline: Rc<Pipeline>) -> Session {
        pipeline.claimant.update(|it| it + 1);
        let mut session = Session {
            links: Links::new(pipeline.world.clone()),
            pipeline: pipeline.clone(),
            number: pipeline.claimant.get(),
            id: -1,
            epoch: -1,
            timeout_ms: 1 << random::between(11, 16),
            deadline_ms: u64::MAX,
            sequences: [0; 2],
            added: [false; 2],
            is_out_of_order: false,
        };
        let request = InitProducerIdRequest {
            transactional_id: Some(&pipeline.name),
            transaction_timeout_ms: session.timeout_ms as i32,
            ..Default::default()
        };
        let code = |it: &Answer| it.read::<InitProducerIdResponse>().error_code;
        let answer = session.ask(session.coordinator(), 4, &request, code).await;
        let response: InitProducerIdResponse = answer.expect("it is the newest").read();
        (session.id, session.epoch) = (response.producer_id, response.producer_epoch);
        pipeline.owner.set(session.number);
        session
    }

    pub fn begin(&mut self) {
        self.deadline_ms = clock::now().mono.0 + self.timeout_ms;
        self.added = [false; 2];
    }

    pub async fn produce(
        &mut self,
        output: usize,
        record: Record,
        value: &str,
    ) -> Result<(), Ended> {
        let (mut batch, key) = (BatchBuilder::new(), record.to_string());
        let (key, value) = (Some(key.as_bytes()), Some(value.as_bytes()));
        batch.push(clock::now().wall, key, value, &[]);
        let appended = self.append(output, OUTPUTS[output].0, batch).await;
        assert!(!self.is_out_of_order, "a leader has lost a sequence number");
        let offset = appended?;
        let (world, place) = (&self.pipeline.world, self.pipeline.topics.output(output));
        world.learn_transactional(place, offset, record);
        Ok(())
    }

    /// Appends records to the output with this index and name. Returns their first offset.
    pub(crate) async fn append(
        &mut self,
        output: usize,
        name: &str,
        records: BatchBuilder,
    ) -> Result<i64, Ended> {
        let pipeline = self.pipeline.clone();
        if !pipeline.is_version_2 && !std::mem::replace(&mut self.added[output], true) {
            self.add_partition(name).await?;
        }
        let (id, epoch) = (ProducerId(self.id), ProducerEpoch(self.epoch));
        let batch = records.producer(id, epoch, self.sequences[output]);
        self.sequences[output] += batch.record_count() as i32;
        let batch = batch.transactional().build().expect("the batch is small");
        let place = pipeline.topics.output(output);
        let mut request = produce_request(place, -1, &batch);
        request.transactional_id = Some(&pipeline.name);
        request.topic_data[0].name = name;
        let result = |answer: &Answer| {
            let response: ProduceResponse<'_> = answer.read();
            let result = &response.responses[0].partition_responses[0];
            (result.error_code, result.base_offset)
        };
        let version = if pipeline.is_version_2 { PRODUCE } else { 9 };
        let answer = self.ask(place, version, &request, |it| result(it).0);
        Ok(result(&answer.await?).1)
    }

    async fn add_partition(&mut self, name: &str) -> Result<(), Ended> {
        let pipeline = self.pipeline.clone();
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: &pipeline.name,
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnClientTopic {
                name,
                partitions: vec![0],
            }],
            ..Default::default()
        };
        let code = |answer: &Answer| {
            let response: AddPartitionsToTxnResponse<'_> = answer.read();
            response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        };
        self.ask(self.coordinator(), 3, &request, code).await?;
        Ok(())
    }

    pub async fn commit_offset(&mut self, number: Number, offset: i64) -> Result<(), Ended> {
        let (pipeline, metadata) = (self.pipeline.clone(), number.to_string());
        if !pipeline.is_version_2 {
            let request = AddOffsetsToTxnRequest {
                transactional_id: &pipeline.name,
                producer_id: self.id,
                producer_epoch: self.epoch,
                group_id: &pipeline.name,
            };
            let code = |it: &Answer| it.read::<AddOffsetsToTxnResponse>().error_code;
            self.ask(self.coordinator(), 3, &request, code).await?;
        }
        let request = TxnOffsetCommitRequest {
            transactional_id: &pipeline.name,
            group_id: &pipeline.name,
            producer_id: self.id,
            producer_epoch: self.epoch,
            generation_id: -1,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: pipeline.topics.input_name,
                partitions: vec![TxnOffsetCommitRequestPartition {
                    committed_offset: offset,
                    committed_metadata: Some(&metadata),
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let code = |answer: &Answer| {
            let response: TxnOffsetCommitResponse<'_> = answer.read();
            response.topics[0].partitions[0].error_code
        };
        let version = if pipeline.is_version_2 { 5 } else { 3 };
        let place = (pipeline.topics.offsets, 0);
        self.ask(place, version, &request, code).await.map(drop)
    }

    pub async fn end(&mut self, committed: bool) -> Result<(), Ended> {
        let pipeline = self.pipeline.clone();
        let request = EndTxnRequest {
            transactional_id: &pipeline.name,
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        };
        let code = |it: &Answer| it.read::<EndTxnResponse>().error_code;
        let version = if pipeline.is_version_2 { 5 } else { 3 };
        let answer = self.ask(self.coordinator(), version, &request, code);
        let response: EndTxnResponse = answer.await?.read();
        if pipeline.is_version_2 {
            (self.id, self.epoch) = (response.producer_id, response.producer_epoch);
            self.sequences = [0; 2];
        }
        Ok(())
    }

    fn coordinator(&self) -> Place {
        (self.pipeline.topics.states, 0)
    }

    /// Repeats a request until it succeeds, or until the producer is fenced.
    async fn ask<'m, Q: Message<'m>>(
        &mut self,
        place: Place,
        version: i16,
        request: &Q,
        code_of: impl Fn(&Answer) -> i16,
    ) -> Result<Answer, Ended> {
        use ErrorCode as E;
        let (pipeline, api) = (
            self.pipeline.clone(),
            Q::API_KEY.and_then(ApiKey::from_code),
        );
        let (name, id, epoch) = (&pipeline.name, self.id, self.epoch);
        let is_zombie = pipeline.owner.get() > self.number;
        // Only an epoch for each transaction keeps a late request out of the next one (KIP-890).
        if pipeline.is_version_2 && id >= 0 && random::one_in(20) {
            self.links.lose(place, version, request).await;
        }
        let mut wait_ms = 5;
        let result = loop {
            let Some(answer) = self.links.call(place, version, request).await else {
                self.links.back_off(place).await;
                continue;
            };
            let code = E::from_code(code_of(&answer)).expect("a known error");
            tracing::debug!(name, id, epoch, ?api, ?place, ?code, "answered");
            match code {
                // Produce has the second error for all problems of the coordinator.
                E::ConcurrentTransactions | E::NotEnoughReplicas => pause(wait_ms).await,
                E::ProducerFenced
                | E::InvalidProducerEpoch
                | E::InvalidTxnState
                | E::InvalidProducerIdMapping => {
                    assert!(
                        self.may_be_fenced(place),
                        "{name} gets {code:?} for {api:?} in epoch {epoch} without a reason"
                    );
                    break Err(Ended);
                }
                E::OutOfOrderSequenceNumber if api == Some(ApiKey::Produce) => {
                    self.is_out_of_order = true;
                    break Err(Ended);
                }
                _ if has_succeeded(code.code()) => break Ok(answer),
                _ => self.links.back_off(place).await,
            }
            wait_ms = (wait_ms * 2).min(2000);
        };
        assert!(
            !is_zombie || result.is_err(),
            "a zombie of {name} succeeds with {api:?} in epoch {epoch}"
        );
        let counts = &mut pipeline.world.ledger.borrow_mut().counts;
        counts.operations += 1;
        counts.fenced += u64::from(is_zombie);
        result
    }

    /// True if another producer wants the id, or the transaction is late. In a cluster, the producer or a leader may also
    /// have asked a former coordinator. As in Kafka, that one answers from its old state until it hears of the election.
    fn may_be_fenced(&self, asked: Place) -> bool {
        self.pipeline.claimant.get() > self.number
            || clock::now().mono.0 >= self.deadline_ms
            || self.links.is_outdated(asked)
            || asked != self.coordinator()
                && self.pipeline.world.leader_epoch(self.coordinator()) > 0
    }
}

impl Pipeline {
    /// Waits until the group's offset is stable, and checks it. Returns the last committed transaction and its offset.
    pub(super) async fn resume(&self, links: &mut Links) -> (Option<Number>, i64) {
        let (place, ledger, name) = ((self.topics.offsets, 0), &self.world.ledger, &self.name);
        let known = ledger.borrow().last_commit(self.number);
        let request = OffsetFetchRequest {
            group_id: name,
            topics: Some(vec![OffsetFetchRequestTopic {
                name: self.topics.input_name,
                partition_indexes: vec![0],
            }]),
            require_stable: true,
            ..Default::default()
        };
        let mut unstable_since_us = None;
        loop {
            let answer = links.call(place, 7, &request).await;
            let response = answer.as_ref().map(Answer::read::<OffsetFetchResponse<'_>>);
            if let Some(response) = response.filter(|it| has_succeeded(it.error_code)) {
                let it = &response.topics[0].partitions[0];
                if it.error_code == ErrorCode::UnstableOffsetCommit.code() {
                    let since_us = *unstable_since_us.get_or_insert(clock::mono_us());
                    assert!(
                        clock::mono_us() < since_us + STABLE_WITHIN_US,
                        "the offset of {name} stays unstable"
                    );
                } else if has_succeeded(it.error_code) {
                    let found = it.metadata.and_then(|it| it.parse().ok());
                    let offset = it.committed_offset.max(0);
                    ledger.borrow_mut().resume(known, found, offset);
                    return (found, offset);
                }
            }
            links.back_off(place).await;
        }
    }
}
