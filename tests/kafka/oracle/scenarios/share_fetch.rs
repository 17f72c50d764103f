//! ShareFetch and ShareAcknowledge: sessions, acquisitions, and all kinds of acknowledgements.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::write_share_group_state as state;
use ringlog::protocol::messages::{
    FetchResponse, ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatResponse,
    WriteShareGroupStateRequest, share_acknowledge, share_fetch,
};

use super::alter_configs::set_of_group;
use super::fetch::{Fetch as Read, fetch_request};
use super::find_coordinator::settle_coordinators;
use super::produce::append;
use super::settle::settle_metadata;
use super::share_group::joining;
use crate::oracle::batches::plain;
use crate::oracle::client::{Request, request};
use crate::oracle::pair::{Pair, Side};

/// The first and the last offset, and the types.
type Acks = &'static [(i64, i64, &'static [i8])];

#[derive(Clone, Copy)]
enum Asks {
    /// Up to so many records in whole batches, with acknowledgements.
    Fetch(i32, Acks),
    /// Exactly so many records. Only in version 2.
    Strictly(i32),
    /// Records in groups of this size.
    InGroups(i32),
    /// A fetch from a partition of this topic.
    From(&'static str, i32),
    Acknowledge(Acks),
    /// Only in version 2.
    Renew(Acks),
}
use Asks::{Acknowledge, Fetch, From, InGroups, Renew, Strictly};

/// A description, the member, the epoch of its session, and its request. The log has ten batches of ten records.
type Step = (&'static str, &'static str, i32, Asks);

#[rustfmt::skip]
const STEPS: &[Step] = &[
    ("no member id", "", 0, Fetch(1, &[])),
    ("no session", "a", 1, Fetch(1, &[])),
    ("no session to close", "a", -1, Fetch(1, &[])),
    ("no session to acknowledge in", "a", 1, Acknowledge(&[])),
    ("acknowledgements open no session", "a", 0, Acknowledge(&[])),
    ("nor are they part of the first fetch", "a", 0, Fetch(1, &[(0, 0, &[1])])),
    ("a whole batch", "a", 0, Fetch(1, &[])),
    ("a wrong epoch", "a", 2, Fetch(1, &[])),
    ("two batches for another member", "b", 0, Fetch(11, &[])),
    ("the records of another member", "b", 1, Acknowledge(&[(0, 9, &[1])])),
    ("beyond the acquired records", "b", 2, Acknowledge(&[(10, 30, &[1])])),
    ("backwards", "b", 3, Acknowledge(&[(11, 10, &[1])])),
    ("out of order", "b", 4, Acknowledge(&[(15, 16, &[1]), (10, 11, &[1])])),
    ("an offset twice", "b", 5, Acknowledge(&[(10, 11, &[1]), (11, 12, &[1])])),
    ("too few types", "b", 6, Acknowledge(&[(10, 12, &[1, 1])])),
    ("an unknown type", "b", 7, Acknowledge(&[(10, 10, &[5])])),
    ("a renewal that was not announced", "b", 8, Acknowledge(&[(10, 10, &[4])])),
    ("all types", "b", 9, Acknowledge(&[(10, 15, &[0, 1, 2, 2, 3, 2]), (16, 29, &[1])])),
    ("accepted twice", "b", 10, Acknowledge(&[(11, 11, &[1])])),
    ("released records, and new ones", "b", 11, Fetch(4, &[])),
    ("a fetch with acknowledgements", "a", 1, Fetch(1, &[(0, 9, &[1])])),
    ("before the start offset", "a", 2, Acknowledge(&[(0, 9, &[2])])),
    ("a fetch with a wrong acknowledgement", "a", 3, Fetch(0, &[(12, 12, &[1])])),
    ("an unknown topic", "c", 0, From("sf-unknown", 0)),
    ("an unknown partition", "d", 0, From("", 7)),
    ("in groups", "e", 0, InGroups(15)),
    ("a renewal", "e", 1, Renew(&[(50, 59, &[4])])),
    ("fewer than a batch", "e", 2, Strictly(3)),
    ("the rest of it, and more", "e", 3, Strictly(12)),
    ("the last acknowledgements", "a", -1, Acknowledge(&[(40, 49, &[1])])),
    ("the last fetch", "b", -1, Fetch(1, &[(12, 13, &[1])])),
    ("a closed session", "b", 12, Fetch(1, &[])),
];

pub fn run(pair: &mut Pair) {
    settle_coordinators(pair);
    for version in pair.versions(ApiKey::ShareFetch) {
        let name = format!("sf-{version}");
        prepare(pair, &name, &[]);
        for (what, member, epoch, asks) in STEPS {
            if version >= 2 || !matches!(asks, Strictly(_) | Renew(_)) {
                let build =
                    |side: &Side| step(side, version, [&name, member, &name], *epoch, *asks);
                pair.ask(what, build);
            }
        }
    }
    dead_letters(pair);
}

/// A leader finds a record that a crash has left on its way to the dead-letter topic. Then a member rejects another one.
fn dead_letters(pair: &mut Pair) {
    let (name, letters) = ("sf-dead", "dlq.sf-dead");
    pair.create_topic(
        letters,
        1,
        &[("errors.deadletterqueue.group.enable", "true")],
    );
    let settings = [
        ("errors.deadletterqueue.topic.name", letters),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    prepare(pair, name, &settings);
    pair.ask("the state after a crash", |side| {
        request(0, &archiving(side, name))
    });
    for (epoch, asks) in (0i32..).zip([Fetch(1, &[]), Acknowledge(&[(5, 5, &[3])])]) {
        pair.ask("dead letters", |side| {
            step(side, 2, [name, "a", name], epoch, asks)
        });
        let next = |side: &Side| fetch_request(side, 12, Read::from(letters, 0, epoch.into()));
        pair.until("the next letter", next, |answer| {
            let answer: FetchResponse<'_> = answer.decode();
            answer.responses[0].partitions[0].high_watermark > i64::from(epoch)
        });
        pair.ask("the next letter", next);
    }
}

/// Stores that the first record is being archived.
fn archiving<'a>(side: &Side, name: &'a str) -> WriteShareGroupStateRequest<'a> {
    let partition = state::PartitionData {
        state_epoch: 1000,
        state_batches: vec![state::StateBatch {
            first_offset: 0,
            last_offset: 0,
            delivery_state: 3,
            delivery_count: 1,
        }],
        ..Default::default()
    };
    WriteShareGroupStateRequest {
        group_id: name,
        topics: vec![state::WriteStateData {
            topic_id: side.topic_id(name),
            partitions: vec![partition],
        }],
    }
}

/// The client may not read the group `describes`, nor the topic with that name.
pub fn denied(pair: &mut Pair) {
    const ACCEPT: Acks = &[(0, 0, &[1])];
    for group in ["describes", "reads"] {
        for (epoch, asks) in (0..).zip([Fetch(1, &[]), Fetch(1, ACCEPT), Acknowledge(ACCEPT)]) {
            pair.ask("a share consumer", |side| {
                step(side, 2, [group, "a", "describes"], epoch, asks)
            });
        }
    }
}

/// Creates a topic with records, and a group with the same name that reads it from the start.
fn prepare(pair: &mut Pair, name: &str, settings: &[(&str, &str)]) {
    pair.create_topic(name, 1, &[]);
    for _ in 0..10 {
        pair.ask("records", |side| {
            append(side, 9, name, &plain(&["job"; 10]))
        });
    }
    let settings = [settings, &[("share.auto.offset.reset", "earliest")]].concat();
    pair.ask("from the start", |_| set_of_group(name, &settings));
    settle_metadata(pair);
    let join = joining(name, "a", &[name]);
    pair.until(
        "the partition is assigned",
        |_| request(1, &join),
        |answer| {
            let assignment = answer
                .decode::<ShareGroupHeartbeatResponse<'_>>()
                .assignment;
            assignment.is_some_and(|it| !it.topic_partitions.is_empty())
        },
    );
}

fn step(
    side: &Side,
    version: i16,
    [group, member, name]: [&str; 3],
    epoch: i32,
    asks: Asks,
) -> Request {
    let mut fetch = ShareFetchRequest {
        group_id: Some(group),
        member_id: Some(member),
        share_session_epoch: epoch,
        max_wait_ms: 14_000,
        min_bytes: 1,
        max_records: 30,
        batch_size: 500,
        ..Default::default()
    };
    let (mut topic, mut partition_index, mut acks): (_, _, Acks) = (name, 0, &[]);
    match asks {
        Fetch(records, with) => (fetch.max_records, acks) = (records, with),
        Strictly(records) => (fetch.max_records, fetch.share_acquire_mode) = (records, 1),
        InGroups(size) => fetch.batch_size = size,
        From("", index) => partition_index = index,
        From(other, index) => (topic, partition_index) = (other, index),
        Acknowledge(acks) | Renew(acks) => {
            let acknowledge = ShareAcknowledgeRequest {
                group_id: Some(group),
                member_id: Some(member),
                share_session_epoch: epoch,
                is_renew_ack: matches!(asks, Renew(_)),
                topics: vec![acknowledged(side, name, acks)],
            };
            return request(version, &acknowledge);
        }
    }
    let batches = acks.iter().map(|it| share_fetch::AcknowledgementBatch {
        first_offset: it.0,
        last_offset: it.1,
        acknowledge_types: it.2.to_vec(),
    });
    fetch.topics = vec![share_fetch::FetchTopic {
        topic_id: side.topic_id(topic),
        partitions: vec![share_fetch::FetchPartition {
            partition_index,
            acknowledgement_batches: batches.collect(),
        }],
    }];
    request(version, &fetch)
}

fn acknowledged(side: &Side, topic: &str, acks: Acks) -> share_acknowledge::AcknowledgeTopic {
    let batches = acks
        .iter()
        .map(|it| share_acknowledge::AcknowledgementBatch {
            first_offset: it.0,
            last_offset: it.1,
            acknowledge_types: it.2.to_vec(),
        });
    share_acknowledge::AcknowledgeTopic {
        topic_id: side.topic_id(topic),
        partitions: vec![share_acknowledge::AcknowledgePartition {
            partition_index: 0,
            acknowledgement_batches: batches.collect(),
        }],
    }
}
