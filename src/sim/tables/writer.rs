//! The producers of a table. Each has one batch in flight, and tells the model what it sends and hears.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use super::{SEGMENT_BYTES, Table};
use crate::base::{ProducerEpoch, ProducerId};
use crate::io::alarm::sleep;
use crate::io::{clock, random};
use crate::protocol::ErrorCode;
use crate::protocol::messages::produce::ProduceResponse;
use crate::protocol::records::{BatchBuilder, Header};
use crate::sim::client::{
    Client, Lost, PRODUCE, has_succeeded, pause, produce_request, producer_id, within,
};
use crate::sim::cluster::port_of;
use crate::sim::history::Fault;
use crate::sim::model::{Content, Id, Number};
use crate::sim::transactions::links::Links;
use crate::sim::transactions::requests::{Ended, Session};
use crate::sim::transactions::{Pipeline, Topics};

/// The time in which the controller replaces a leader that it does not hear of.
const ELECTED_WITHIN: Duration = Duration::from_secs(12);
/// The key of records that may be lost. The model cannot know its last value.
const CARELESS_KEY: u8 = 254;
/// The key of the record that closes a table's last full segment.
pub(super) const LAST_KEY: u8 = 255;

pub(super) struct Writer {
    table: Rc<Table>,
    number: u32,
    links: Links,
    /// The longest pause. The last batch of a slow writer is compacted away before its next one.
    pause_ms: u64,
    /// The largest number of records in a batch.
    records_max: u64,
    /// The last record that was acknowledged, and its offset.
    last: Cell<Option<(i64, Id)>>,
}

/// The records of a batch.
struct Batch {
    builder: BatchBuilder,
    ids: Vec<Id>,
}

impl Writer {
    /// The first writers of a table are fast, so that its segments fill up.
    pub(super) fn new(table: Rc<Table>, number: u32) -> Writer {
        let (pause_ms, records_max) = match number {
            0 => (1 << random::between(10, 11), 1 << random::between(2, 5)),
            _ => (1 << random::between(11, 16), 1 << random::between(0, 3)),
        };
        Writer {
            links: Links::new(table.world.clone()),
            table,
            number,
            pause_ms,
            records_max,
            last: Cell::new(None),
        }
    }

    /// Writes without transactions until the world ends. Every leader must know the sequence number.
    pub(super) async fn run_idempotent(mut self) {
        let (id, epoch) = self.producer_id().await;
        let mut sequence = 0;
        while !self.table.world.is_ending() {
            let batch = self.batch(self.contents(), None);
            let count = batch.ids.len() as i32;
            self.send(batch, (id, epoch), sequence).await;
            sequence += count;
            self.rest().await;
        }
    }

    /// Writes a record that is as large as a segment. Compaction and scrubs then reach all earlier ones.
    pub(super) async fn close_segment(mut self) {
        let producer = self.producer_id().await;
        let content = Content {
            key: LAST_KEY,
            value: Some(vec![b'.'; SEGMENT_BYTES - 100]),
        };
        self.send(self.batch(vec![content], None), producer, 0)
            .await;
    }

    /// Sends more records with `acks=1` than all writers produce during an election, and never sends one again. Each is a batch
    /// of its own, so that the log can be cut at any offset.
    async fn flood(&self, host: u32) -> Result<(), Lost> {
        let mut client = Client::connect_to(port_of(host)).await.ok_or(Lost)?;
        let content = Content {
            key: CARELESS_KEY,
            value: Some(Vec::new()),
        };
        for _ in 0..500 {
            if self.table.world.is_ending() {
                break;
            }
            let batch = self.batch(vec![content.clone()], None).builder.build();
            let batch = batch.expect("the batch is small");
            let request = produce_request(self.table.place, 1, &batch);
            client.call(PRODUCE, &request).await?;
        }
        Ok(())
    }

    /// Writes in transactions until the world ends, and leaves none open.
    pub(super) async fn run_transactional(self, topics: Topics) {
        let world = &self.table.world;
        loop {
            let pipeline = self.new_id(topics);
            let mut session = Session::open(pipeline.clone()).await;
            while !world.is_ending() {
                if self.transact(&mut session).await.is_err() {
                    session = Session::open(pipeline.clone()).await; // This ends the open transaction.
                    if random::one_in(2) {
                        break; // No later marker of this producer id mends what a replica believes about it.
                    }
                }
                self.rest().await;
            }
            if world.is_ending() {
                return;
            }
        }
    }

    /// Leaves transactions open at an isolated leader, which also takes many records that nobody copies. The next leader gets the
    /// marker, and deletes all records. So the logs diverge below its log start offset, where it cannot compare them any more.
    pub(super) async fn run_stranded(self, topics: Topics, isolate: impl Fn() -> Option<u32>) {
        let table = &self.table;
        while !table.world.is_ending() {
            pause(40_000).await;
            let stranded = self.new_id(topics);
            let mut session = Session::open(stranded.clone()).await;
            let number = table.model.borrow_mut().begin(self.number);
            let Batch { builder, ids } = self.batch(self.contents(), Some(number));
            session.begin();
            if let Ok(offset) = session.append(0, table.name, builder).await {
                self.acknowledged(&ids, offset);
            }
            let isolated = isolate();
            if let Some(host) = isolated {
                let _ = self.flood(host).await;
                sleep(ELECTED_WITHIN).await;
            }
            Session::open(stranded).await;
            // The records of another producer follow the marker.
            let next = self.new_id(topics);
            let mut session = Session::open(next.clone()).await;
            if self.transact(&mut session).await.is_err() {
                Session::open(next).await;
            }
            if isolated.is_some() {
                let end = table.model.borrow().end();
                table.delete_below(end).await;
            }
        }
    }

    /// A transactional id that nobody has used.
    fn new_id(&self, topics: Topics) -> Rc<Pipeline> {
        let (table, number) = (&self.table, self.number);
        let outputs = [table.place.0; 2];
        let name = format!("{}-{number}-{}", table.name, clock::mono_us());
        Pipeline::new(
            table.world.clone(),
            Topics { outputs, ..topics },
            number,
            name,
        )
    }

    /// Runs one transaction. The writer gives up if a batch takes long, or crashes before the end.
    async fn transact(&self, session: &mut Session) -> Result<(), Ended> {
        let (table, model) = (&self.table, &self.table.model);
        let number = model.borrow_mut().begin(self.number);
        session.begin();
        for _ in 0..random::between(1, 3) {
            let Batch { builder, ids } = self.batch(self.contents(), Some(number));
            let patience = Duration::from_millis(1 << random::between(11, 15));
            let appended = within(patience, session.append(0, table.name, builder)).await;
            assert!(
                !session.is_out_of_order || self.may_be_forgotten(),
                "the leader of {} has lost the sequence number of a transactional producer",
                table.name
            );
            self.acknowledged(&ids, appended.ok_or(Ended)??);
            pause(self.pause_ms.min(2000) / 2).await;
        }
        if random::one_in(50) {
            return Err(Ended);
        }
        let commits = !random::one_in(4);
        if commits {
            model.borrow_mut().allow_commit(number);
        }
        session.end(commits).await?;
        tracing::debug!(table.name, number, commits, "ended a transaction");
        let settled = model.borrow_mut().settle(number, commits);
        self.expect(settled);
        Ok(())
    }

    /// True if the last batch may be deleted. A replica that has copied only the marker after it expects sequence number 0, as
    /// in Kafka. The producer then has to abort, and gets a new epoch (KIP-360).
    fn may_be_forgotten(&self) -> bool {
        let (model, now_ms) = (self.table.model.borrow(), clock::now().mono.0);
        let last = self.last.get();
        last.is_some_and(|(offset, id)| model.may_be_deleted(offset, id, now_ms))
    }

    async fn rest(&self) {
        pause(self.pause_ms).await;
    }

    async fn producer_id(&mut self) -> (ProducerId, ProducerEpoch) {
        loop {
            let (client, _) = self.links.get(self.table.place).await;
            if let Ok(Some(producer)) = producer_id(client).await {
                return producer;
            }
            self.links.back_off(self.table.place).await;
        }
    }

    /// Sends a batch until it is acknowledged.
    async fn send(&mut self, batch: Batch, (id, epoch): (ProducerId, ProducerEpoch), first: i32) {
        let (place, name) = (self.table.place, self.table.name);
        let bytes = batch.builder.producer(id, epoch, first).build();
        let bytes = bytes.expect("the batch is small");
        let request = produce_request(place, -1, &bytes);
        loop {
            if let Some(answer) = self.links.call(place, PRODUCE, &request).await {
                let response: ProduceResponse<'_> = answer.read();
                let result = &response.responses[0].partition_responses[0];
                assert!(
                    result.error_code != ErrorCode::OutOfOrderSequenceNumber.code(),
                    "the leader of {name} has lost a sequence number: {:?}",
                    result.error_message
                );
                if has_succeeded(result.error_code) {
                    return self.acknowledged(&batch.ids, result.base_offset);
                }
            }
            self.links.back_off(place).await;
        }
    }

    /// Some keys change all the time, and others stay as they are for minutes.
    fn contents(&self) -> Vec<Content> {
        let content = |_| {
            let key = random::below((1 << random::between(2, 8)) - 2) as u8;
            let value = vec![random::next() as u8; random::below(40) as usize];
            let value = (!random::one_in(4)).then_some(value);
            Content { key, value }
        };
        let count = random::between(1, self.records_max);
        (0..count).map(content).collect()
    }

    fn batch(&self, contents: Vec<Content>, transaction: Option<Number>) -> Batch {
        let (mut builder, mut ids, now) = (BatchBuilder::new(), Vec::new(), clock::now());
        let mut model = self.table.model.borrow_mut();
        for content in contents {
            let id = model.write(content.clone(), transaction, now.mono.0);
            let id_bytes = id.to_be_bytes();
            let header = Header {
                key: b"id",
                value: Some(&id_bytes),
            };
            let value = content.value.as_deref();
            builder.push(now.wall, Some(&[content.key]), value, &[header]);
            ids.push(id);
        }
        Batch { builder, ids }
    }

    fn acknowledged(&self, ids: &[Id], base_offset: i64) {
        let (mut model, now_ms) = (self.table.model.borrow_mut(), clock::now().mono.0);
        for (id, offset) in ids.iter().zip(base_offset..) {
            self.expect(model.place(*id, offset, now_ms));
            self.last.set(Some((offset, *id)));
        }
    }

    fn expect(&self, checked: Result<(), Fault>) {
        if let Err(fault) = checked {
            panic!("an answer to a writer of {}: {fault}", self.table.name);
        }
    }
}
