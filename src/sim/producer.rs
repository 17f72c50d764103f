//! Producers. Idempotent ones send every record until it is acknowledged. Others may give up.

use std::collections::VecDeque;
use std::rc::Rc;

use crate::base::{ProducerEpoch, ProducerId, TopicId};
use crate::io::{clock, random};
use crate::protocol::ErrorCode;
use crate::protocol::messages::produce::ProduceResponse;
use crate::protocol::records::BatchBuilder;
use crate::sim::client::{
    Client, Lost, PRODUCE, has_succeeded, pause, produce_request, producer_id,
};
use crate::sim::history::{Fact, Place, Record, Sureness};
use crate::sim::world::World;

/// The maximum number of requests in flight, as for idempotent producers.
const IN_FLIGHT_MAX: u64 = 5;

struct Batch {
    /// Its number among the producer's batches.
    index: u64,
    first: u64,
    count: u64,
    /// The broker's process when the batch was created.
    process: u32,
    bytes: Vec<u8>,
}

/// A producer of one partition.
pub struct Producer {
    world: Rc<World>,
    number: u32,
    place: Place,
    acks: i16,
    /// The id of an idempotent producer, once it has one.
    id: Option<(ProducerId, ProducerEpoch)>,
    is_idempotent: bool,
    /// No consumer waits for its records, so nothing has them synced.
    is_unread: bool,
    next: u64,
    /// The number of batches so far.
    batches: u64,
    open: VecDeque<Batch>,
}

impl Producer {
    /// Creates a producer. The seed determines its type.
    pub fn new(world: Rc<World>, number: u32, topic: TopicId, partition: i32) -> Producer {
        let is_idempotent = random::one_in(2);
        let acks = [-1, 1, 1, 0][random::below(4) as usize];
        Producer {
            world,
            number,
            place: (topic, partition),
            acks: if is_idempotent { -1 } else { acks },
            id: None,
            is_idempotent,
            is_unread: false,
            next: 0,
            batches: 0,
            open: VecDeque::new(),
        }
    }

    /// The same with `acks=1`, for a topic that is read only at the end.
    pub(super) fn unread(self) -> Producer {
        Producer {
            acks: 1,
            is_idempotent: false,
            is_unread: true,
            ..self
        }
    }

    /// Produces until the world ends.
    pub async fn run(mut self) {
        // Clients ignore older metadata (KIP-320). A former leader lacks batches, so the next one would be out of order.
        let mut leader_epoch = -1;
        while !self.is_done() {
            let (mut client, epoch) = self.world.connect_since(self.place, leader_epoch).await;
            leader_epoch = epoch;
            while !self.is_done() && self.step(&mut client).await.is_ok() {
                // Old metadata may have named the present leader, which has led the partition once before.
                if self.is_idempotent {
                    leader_epoch = leader_epoch.max(self.world.leader_epoch(self.place));
                }
                pause(self.world.think_ms()).await;
            }
            if !self.is_idempotent && random::one_in(2) {
                self.open.clear();
            }
        }
        self.world.leave_as_producer();
    }

    fn is_done(&self) -> bool {
        self.world.is_ending() && self.open.is_empty()
    }

    /// Sends all open batches, and handles the answers.
    async fn step(&mut self, client: &mut Client) -> Result<(), Lost> {
        if self.is_idempotent && self.id.is_none() {
            self.id = producer_id(client).await?;
            return Ok(());
        }
        // An answer may arrive after the power cut that has removed the record.
        let (power_cuts, process) = (self.world.power_cuts(), self.world.process());
        let asked = self.world.healthy_process.get();
        let wanted = random::between(1, IN_FLIGHT_MAX) as usize;
        let is_new = self.is_idempotent && self.batches == 0;
        while self.open.len() < wanted && self.may_add() && !self.world.is_ending() {
            let batch = self.batch();
            self.open.push_back(batch);
        }
        // Refused batches are now at the end of the queue.
        let in_order = self.open.make_contiguous();
        in_order.sort_by_key(|batch| batch.first);
        // The first batch may have gone to a former leader, while the next ones reach a leader that does not know the producer.
        let is_astray = is_new && self.world.brokers > 0 && self.open.len() > 1;
        self.open.rotate_left(is_astray.into());
        let sent = self.open.len() - usize::from(is_astray);
        for batch in self.open.range(..sent) {
            let request = produce_request(self.place, self.acks, &batch.bytes);
            client.send(PRODUCE, &request, self.acks != 0).await?;
        }
        if random::one_in(20) {
            return Err(Lost); // The network fails, so everything is sent again.
        }
        if self.acks == 0 {
            self.open.clear();
            return Ok(());
        }
        let mut has_failed = is_astray;
        for _ in 0..sent {
            let answer = client.receive().await?;
            let response: ProduceResponse<'_> = answer.read();
            let result = &response.responses[0].partition_responses[0];
            let code = ErrorCode::from_code(result.error_code).expect("a known error");
            self.world.check_not_redirected(asked, result.error_code);
            let Some(batch) = self.open.pop_front() else {
                break;
            };
            match code {
                ErrorCode::None => {
                    let process = Some(process).filter(|process| *process == batch.process);
                    self.acknowledged(&batch, result.base_offset, power_cuts, process);
                }
                ErrorCode::DuplicateSequenceNumber if self.is_idempotent => {}
                // Then the following batches of the producer are out of order.
                _ => {
                    has_failed = has_failed || !has_succeeded(result.error_code);
                    self.open.push_back(batch);
                }
            }
        }
        // Few crashes would meet several unsynced blocks of the journal by chance.
        if self.is_unread && random::one_in(8) {
            self.world.crash_soon();
        }
        // Another broker may lead the partition by now.
        match has_failed && self.world.brokers > 0 {
            true => Err(Lost),
            false => Ok(()),
        }
    }

    /// A leader remembers the last batches of a producer only. So clients wait for an older one that has to be sent again,
    /// although later ones were acknowledged.
    fn may_add(&self) -> bool {
        let oldest = self.open.iter().map(|batch| batch.index).min();
        oldest.is_none_or(|oldest| self.batches < oldest + IN_FLIGHT_MAX)
    }

    fn batch(&mut self) -> Batch {
        let count = random::between(1, 4);
        let mut builder = BatchBuilder::new();
        if let Some((id, epoch)) = self.id {
            builder = builder.producer(id, epoch, self.next as i32);
        }
        // Without a sync, a partition stays outside of the journal for long after a large batch.
        let is_small = self.is_unread && !random::one_in(100);
        let power = random::between(1, if is_small { 6 } else { 13 });
        let padding = vec![b'.'; random::below(1 << power) as usize];
        for number in self.next..self.next + count {
            let key = self.record(number).to_string();
            builder.push(clock::now().wall, Some(key.as_bytes()), Some(&padding), &[]);
        }
        self.next += count;
        self.batches += 1;
        Batch {
            index: self.batches - 1,
            first: self.next - count,
            count,
            process: self.world.process(),
            bytes: builder.build().expect("the batch is small"),
        }
    }

    fn record(&self, number: u64) -> Record {
        Record {
            producer: self.number,
            number,
            is_idempotent: self.is_idempotent,
        }
    }

    fn acknowledged(&self, batch: &Batch, base_offset: i64, power_cuts: u32, process: Option<u32>) {
        if self.world.brokers > 0 && self.acks != -1 {
            return; // The next leader may not have the records.
        }
        let sureness = match self.acks {
            -1 => Sureness::Safe,
            _ => Sureness::Written(power_cuts),
        };
        for at in 0..batch.count {
            let fact = Fact {
                record: self.record(batch.first + at),
                sureness,
                process,
                epoch: None,
            };
            self.world.learn(self.place, base_offset + at as i64, fact);
        }
    }
}
