//! The five APIs of share coordinators, which brokers call.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::{
    FindCoordinatorRequest, delete_share_group_state as delete,
    initialize_share_group_state as initialize, read_share_group_state as read,
    read_share_group_state_summary as summary, write_share_group_state as write,
};

use crate::oracle::client::{Request, request};
use crate::oracle::pair::{Pair, Side};

/// A share-partition: the group, the topic and the partition.
#[derive(Clone, Copy)]
pub struct Place<'a>(pub &'a str, pub &'a str, pub i32);

/// The first and the last offset, the state, and the number of deliveries.
type Batch = (i64, i64, i8, i16);

/// The description of a request, and the request for each broker.
type Step<'a> = (&'a str, &'a dyn Fn(&Side) -> Request);

impl Place<'_> {
    pub fn initialize(self, side: &Side, state_epoch: i32, start_offset: i64) -> Request {
        let Place(group_id, topic, partition) = self;
        let topics = vec![initialize::InitializeStateData {
            topic_id: side.topic_id(topic),
            partitions: vec![initialize::PartitionData {
                partition,
                state_epoch,
                start_offset,
            }],
        }];
        request(
            0,
            &initialize::InitializeShareGroupStateRequest { group_id, topics },
        )
    }

    pub fn read(self, side: &Side, leader_epoch: i32) -> Request {
        let Place(group_id, topic, partition) = self;
        let topics = vec![read::ReadStateData {
            topic_id: side.topic_id(topic),
            partitions: vec![read::PartitionData {
                partition,
                leader_epoch,
            }],
        }];
        request(0, &read::ReadShareGroupStateRequest { group_id, topics })
    }

    /// `epochs` are those of the state and the leader, and `start` the start offset with the completed records.
    pub fn write(
        self,
        side: &Side,
        epochs: (i32, i32),
        start: (i64, i32),
        batches: &[Batch],
    ) -> Request {
        let Place(group_id, topic, partition) = self;
        let batches = batches.iter().map(|it| write::StateBatch {
            first_offset: it.0,
            last_offset: it.1,
            delivery_state: it.2,
            delivery_count: it.3,
        });
        let topics = vec![write::WriteStateData {
            topic_id: side.topic_id(topic),
            partitions: vec![write::PartitionData {
                partition,
                state_epoch: epochs.0,
                leader_epoch: epochs.1,
                start_offset: start.0,
                delivery_complete_count: start.1,
                state_batches: batches.collect(),
            }],
        }];
        request(1, &write::WriteShareGroupStateRequest { group_id, topics })
    }

    pub fn delete(self, side: &Side) -> Request {
        let Place(group_id, topic, partition) = self;
        let topics = vec![delete::DeleteStateData {
            topic_id: side.topic_id(topic),
            partitions: vec![delete::PartitionData { partition }],
        }];
        request(
            0,
            &delete::DeleteShareGroupStateRequest { group_id, topics },
        )
    }

    pub fn summary(self, side: &Side, version: i16) -> Request {
        let Place(group_id, topic, partition) = self;
        let topics = vec![summary::ReadStateSummaryData {
            topic_id: side.topic_id(topic),
            partitions: vec![summary::PartitionData {
                partition,
                leader_epoch: 0,
            }],
        }];
        request(
            version,
            &summary::ReadShareGroupStateSummaryRequest { group_id, topics },
        )
    }

    /// Compares the answers of all five APIs.
    pub fn ask_all(self, pair: &mut Pair, what: &str, epoch: i32) {
        pair.ask(what, |side| self.read(side, epoch));
        pair.ask(what, |side| self.write(side, (epoch, 0), (0, 0), &[]));
        pair.ask(what, |side| self.summary(side, 1));
        pair.ask(what, |side| self.initialize(side, epoch, 0));
        pair.ask(what, |side| self.delete(side));
    }
}

/// Waits until the share coordinators work. Their topic is created by the first request for one.
pub fn settle_share_coordinators(pair: &mut Pair, topic: &str) {
    let find = FindCoordinatorRequest {
        key_type: 2,
        coordinator_keys: vec!["settle:AAAAAAAAAAAAAAAAAAAAAQ:0"],
        ..Default::default()
    };
    pair.until(
        "ask for a share coordinator",
        |_| request(6, &find),
        |_| true,
    );
    // The hashes of these keys follow each other.
    for group in ["settle-a", "settle-b", "settle-c", "settle-d"] {
        pair.until(
            "reach the share coordinator",
            |side| Place(group, topic, 0).summary(side, 0),
            |answer| {
                let answer: summary::ReadShareGroupStateSummaryResponse<'_> = answer.decode();
                answer.results[0].partitions[0].error_code == 0
            },
        );
    }
}

pub fn run(pair: &mut Pair) {
    pair.create_topic("ss", 1, &[]);
    settle_share_coordinators(pair, "ss");
    let keys = [
        "a:b:AAAAAAAAAAAAAAAAAAAAAQ:0",
        ":AAAAAAAAAAAAAAAAAAAAAQ:0",
        "g:?:0",
        "g",
    ];
    let find = FindCoordinatorRequest {
        key_type: 2,
        coordinator_keys: keys.to_vec(),
        ..Default::default()
    };
    pair.ask("keys", |_| request(6, &find));
    for (what, place, epoch) in [
        ("not initialized", Place("ss", "ss", 0), 0),
        ("a negative epoch", Place("ss", "ss", 0), -1),
        ("no group", Place("", "ss", 0), 0),
        ("an unknown topic", Place("ss", "ss-none", 0), 0),
        ("an unknown partition", Place("ss", "ss", 1), 0),
        ("a negative partition", Place("ss", "ss", -1), 0),
    ] {
        place.ask_all(pair, what, epoch);
    }
    let it = Place("ss", "ss", 0);
    let overlapping = [
        (8, 20, 0, 1),
        (12, 14, 2, 1),
        (14, 30, 0, 2),
        (40, 41, 4, 1),
    ];
    let steps: [Step<'_>; 11] = [
        ("without a start", &|side| it.initialize(side, 3, -1)),
        ("a new leader", &|side| it.read(side, 5)),
        ("overlapping", &|side| {
            it.write(side, (3, 5), (10, 4), &overlapping)
        }),
        ("an older start", &|side| {
            it.write(side, (3, 5), (9, 9), &[(9, 11, 2, 1)])
        }),
        ("fewer done", &|side| {
            it.write(side, (3, 5), (10, 1), &[(12, 31, 0, 1)])
        }),
        ("later epochs", &|side| it.write(side, (4, 6), (13, 2), &[])),
        ("an old leader", &|side| {
            it.write(side, (3, 4), (50, 0), &[])
        }),
        ("an old leader reads", &|side| it.read(side, 4)),
        ("an old state", &|side| it.write(side, (2, 5), (50, 0), &[])),
        ("an old initialization", &|side| it.initialize(side, 2, 0)),
        ("with a start", &|side| it.initialize(side, 4, 2)),
    ];
    for (what, step) in steps {
        pair.ask(what, step);
        for version in pair.versions(ApiKey::ReadShareGroupStateSummary) {
            pair.ask(what, |side| it.summary(side, version));
        }
        pair.ask(what, |side| it.read(side, 5));
    }
}
