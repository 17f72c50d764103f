//! A consumer that reads from the follower in its rack (KIP-392), and its producer with `acks=1`.
//!
//! They have their topic to themselves. So no other client makes the leader sync, and the records must become readable
//! nevertheless.

use std::rc::Rc;

use super::{port_of, rack_of};
use crate::io::{clock, random};
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse};
use crate::protocol::messages::produce::ProduceResponse;
use crate::protocol::records::BatchBuilder;
use crate::sim::client::{
    Client, FETCH, PRODUCE, fetch_request, has_succeeded, pause, produce_request,
};
use crate::sim::history::{Fact, Place, Record};
use crate::sim::transactions::links::Links;
use crate::sim::transactions::reader::{STABLE_WITHIN_US, unpack};
use crate::sim::world::World;

/// The number of fetches after which the consumer asks the leader again.
const FETCHES_MAX: u32 = 10;

/// Writes and reads until the world ends, and until one more record has arrived after that.
pub(super) async fn read_nearby(world: Rc<World>, place: Place) {
    let mut links = Links::new(world.clone());
    let mut ending_since_us = None;
    for number in 0.. {
        if world.is_ending() {
            let since_us = *ending_since_us.get_or_insert(clock::mono_us());
            assert!(
                clock::mono_us() < since_us + STABLE_WITHIN_US,
                "records with acks=1 do not reach a consumer that reads from a follower"
            );
        }
        match pass_record(&world, &mut links, place, number).await {
            Some(()) if ending_since_us.is_some() => break,
            Some(()) => pause(5000).await,
            None => links.back_off(place).await,
        }
    }
    world.leave();
}

/// Lets the leader name a follower, writes a record, and waits for it there.
async fn pass_record(world: &World, links: &mut Links, place: Place, number: u64) -> Option<()> {
    let rack = rack_of(random::between(1, world.brokers.into()) as u32);
    let request = |from| FetchRequest {
        max_wait_ms: 1000,
        min_bytes: 1,
        rack_id: &rack,
        ..fetch_request(place, from, 1 << 16)
    };
    let answer = links.call(place, FETCH, &request(0)).await?;
    let response: FetchResponse<'_> = answer.read();
    let follower =
        u32::try_from(response.responses[0].partitions[0].preferred_read_replica).ok()?;
    assert_eq!(rack_of(follower), rack, "the rack of the closest replica");
    let offset = produce(links, place, number).await?;
    let mut client = Client::connect_to(port_of(follower)).await?;
    for _ in 0..FETCHES_MAX {
        let answer = client.call(FETCH, &request(offset)).await.ok()?;
        let response: FetchResponse<'_> = answer.read();
        let data = &response.responses[0].partitions[0];
        // The follower may not have the earlier records yet.
        if data.error_code == ErrorCode::OffsetOutOfRange.code() || !has_succeeded(data.error_code)
        {
            pause(1000).await;
            continue;
        }
        let (records, _) = unpack(data, offset, |it| Record::with_key(it.key));
        for (offset, record, _) in &records {
            let record = record.expect("one of our records");
            world.learn(place, *offset, Fact::safe(record, None));
        }
        if !records.is_empty() {
            return Some(());
        }
    }
    None
}

async fn produce(links: &mut Links, place: Place, number: u64) -> Option<i64> {
    let record = Record {
        producer: 0,
        number,
        is_idempotent: false,
    };
    let (mut batch, key) = (BatchBuilder::new(), record.to_string());
    batch.push(clock::now().wall, Some(key.as_bytes()), None, &[]);
    let batch = batch.build().expect("the batch is small");
    let request = produce_request(place, 1, &batch);
    let answer = links.call(place, PRODUCE, &request).await?;
    let response: ProduceResponse<'_> = answer.read();
    let result = &response.responses[0].partition_responses[0];
    has_succeeded(result.error_code).then_some(result.base_offset)
}
