//! Consumers with `read_committed`. They skip aborted records as Kafka's clients do.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::links::Links;
use crate::io::{clock, random};
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse, PartitionData};
use crate::protocol::records::{self, Batches, EndTxnMarker};
use crate::sim::client::{FETCH, fetch_request, has_succeeded, pause};
use crate::sim::history::{Place, Record};
use crate::sim::world::{SECOND_US, World};

/// The time within which all transactions end once producers and faults have ended.
pub const STABLE_WITHIN_US: u64 = 400 * SECOND_US;

/// A consumer of one partition.
pub struct Reader {
    world: Rc<World>,
    links: Links,
    place: Place,
    next: i64,
}

/// The answer to a fetch.
pub struct Fetched {
    /// Each record with its offset, and false if it is aborted.
    pub records: Vec<(i64, Record, bool)>,
    next: i64,
    high_watermark: i64,
}

impl Reader {
    pub fn new(world: Rc<World>, place: Place) -> Reader {
        Reader {
            links: Links::new(world.clone()),
            world,
            place,
            next: 0,
        }
    }

    /// Reads until the world ends. Sometimes it goes back, also into the middle of a transaction.
    pub async fn follow(mut self) {
        while !self.world.is_ending() {
            self.step().await;
            pause(self.world.think_ms()).await;
            if random::one_in(50) {
                self.next = random::below(self.next as u64 + 1) as i64;
            }
        }
    }

    /// Reads up to the high watermark, so all transactions must end.
    pub async fn read_all(mut self) {
        let latest_us = clock::mono_us() + STABLE_WITHIN_US;
        while self.step().await.max(self.world.safe_end(self.place)) > self.next {
            let (place, next) = (self.place, self.next);
            assert!(
                clock::mono_us() < latest_us,
                "the last stable offset of {place:?} is stuck at {next}"
            );
            pause(100).await;
        }
    }

    /// Fetches once, and returns the high watermark.
    async fn step(&mut self) -> i64 {
        let wait_ms = random::below(2000) as i32;
        let fetched = fetch(&mut self.links, self.place, self.next, wait_ms).await;
        for (offset, record, is_committed) in fetched.records {
            self.world.learn_transactional(self.place, offset, record);
            let evidence = match is_committed {
                true => "a record that was read",
                false => "the list of aborted transactions",
            };
            let mut ledger = self.world.ledger.borrow_mut();
            ledger.miss(self.place, self.next..offset);
            ledger.settle(record.producer, is_committed, evidence);
            self.next = offset + 1;
        }
        let mut ledger = self.world.ledger.borrow_mut();
        ledger.miss(self.place, self.next..fetched.next);
        self.next = fetched.next;
        fetched.high_watermark
    }
}

/// Repeats a fetch until it succeeds.
pub async fn fetch(links: &mut Links, place: Place, from: i64, max_wait_ms: i32) -> Fetched {
    loop {
        let epoch = links.get(place).await.1;
        let mut request = FetchRequest {
            max_wait_ms,
            min_bytes: 1,
            isolation_level: 1,
            ..fetch_request(place, from, 1 << random::between(8, 17))
        };
        request.topics[0].partitions[0].current_leader_epoch = epoch;
        if let Some(answer) = links.call(place, FETCH, &request).await {
            let response: FetchResponse<'_> = answer.read();
            let data = &response.responses[0].partitions[0];
            if has_succeeded(data.error_code) {
                let identify = |it: &records::Record<'_>| {
                    Record::with_key(it.key).expect("one of our records")
                };
                let (records, next) = unpack(data, from, identify);
                return Fetched {
                    records,
                    next,
                    high_watermark: data.high_watermark,
                };
            }
        }
        links.back_off(place).await;
    }
}

/// Decides which records are aborted (Kafka's `CompletedFetch`). Returns each record with its offset, and false if it is
/// aborted, and then the offset of the next fetch.
pub(crate) fn unpack<T>(
    data: &PartitionData<'_>,
    from: i64,
    identify: impl Fn(&records::Record<'_>) -> T,
) -> (Vec<(i64, T, bool)>, i64) {
    let listed = data.aborted_transactions.iter().flatten();
    let mut listed: BTreeSet<_> = listed.map(|it| (it.first_offset, it.producer_id)).collect();
    let (mut aborting, mut records, mut next) = (BTreeSet::new(), Vec::new(), from);
    for batch in Batches::new(data.records.map_or(&[], |it| it.inline())) {
        let batch = batch.expect("batches are intact");
        batch.verify_checksum().expect("checksums are right");
        let (header, stable) = (batch.header(), data.last_stable_offset);
        let producer = header.producer_id.get();
        next = header.next_offset().get();
        assert!(
            next <= stable,
            "a batch ends at {next}, after the last stable offset {stable}"
        );
        while listed.first().is_some_and(|it| it.0 < next) {
            aborting.extend(listed.pop_first().map(|it| it.1));
        }
        for record in batch.records(batch.payload()) {
            let record = record.expect("records are intact");
            let offset = batch.offset_of(&record).get();
            if header.attributes.is_control() {
                if !EndTxnMarker::parse(&record).expect("a marker").committed {
                    aborting.remove(&producer);
                }
            } else if offset >= from {
                records.push((offset, identify(&record), !aborting.contains(&producer)));
            }
        }
    }
    (records, next)
}
