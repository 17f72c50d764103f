//! Transactions: producers that fence each other, partitions, offsets, and every kind of end.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnClientTopic, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use ringlog::protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ringlog::protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ConsumerGroupHeartbeatRequest,
    DescribeTransactionsRequest, DescribeTransactionsResponse, EndTxnRequest,
    ListTransactionsRequest, ListTransactionsResponse, TxnOffsetCommitRequest,
};

use super::find_coordinator::{await_coordinator, settle_coordinators};
use super::idempotence::{await_producer_id, init, new_producer};
use super::settle::settle_metadata;
use crate::oracle::client::{Request, request};
use crate::oracle::pair::{Pair, Side};

const TRANSACTION: i8 = 1;
const COMMIT: bool = true;
const ABORT: bool = false;

pub fn run(pair: &mut Pair) {
    settle_coordinators(pair);
    pair.create_topic("tx", 2, &[]);
    for version in pair.versions(ApiKey::EndTxn) {
        let id = format!("tx-end-{version}");
        ends(pair, version, &id);
    }
    for version in pair.versions(ApiKey::AddPartitionsToTxn) {
        let id = format!("tx-add-{version}");
        additions(pair, version, &id);
    }
    for version in pair.versions(ApiKey::TxnOffsetCommit) {
        let id = format!("tx-offset-{version}");
        offsets(pair, version, &id);
    }
    fencing(pair);
    look_ups(pair);
}

/// The longest timeout of a transaction, so that none times out on a slow machine.
const TIMEOUT_MS: i32 = 900_000;

/// Waits for the coordinators, and remembers the producer id.
pub fn begin(pair: &mut Pair, id: &str) {
    await_coordinator(pair, id, TRANSACTION);
    // Kafka may still be loading the coordinators of other ids.
    settle_metadata(pair);
    pair.until(
        "all coordinators have loaded",
        |_| request(0, &ListTransactionsRequest::default()),
        |answer| answer.decode::<ListTransactionsResponse<'_>>().error_code == 0,
    );
    await_producer_id(pair, "have a coordinator", Some(id), TIMEOUT_MS);
    new_producer(pair, "the next producer", Some(id), TIMEOUT_MS);
}

fn add(side: &Side, version: i16, id: &str, epoch: i16, topic: &str, verify_only: bool) -> Request {
    let (producer_id, partitions) = (side.number("producer"), vec![0, 1]);
    let asked = match version {
        ..4 => AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id,
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnClientTopic {
                name: topic,
                partitions,
            }],
            ..Default::default()
        },
        _ => AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id: id,
                producer_id,
                producer_epoch: epoch,
                verify_only,
                topics: vec![AddPartitionsToTxnTopic {
                    name: topic,
                    partitions,
                }],
            }],
            ..Default::default()
        },
    };
    request(version, &asked)
}

fn end(side: &Side, version: i16, id: &str, epoch: i16, committed: bool) -> Request {
    let asked = EndTxnRequest {
        transactional_id: id,
        producer_id: side.number("producer"),
        producer_epoch: epoch,
        committed,
    };
    request(version, &asked)
}

/// Waits until no markers are left to write.
fn settle(pair: &mut Pair, id: &str) {
    let asked = DescribeTransactionsRequest {
        transactional_ids: vec![id],
    };
    pair.until(
        "write the markers",
        |_| request(0, &asked),
        |answer| {
            let answer: DescribeTransactionsResponse<'_> = answer.decode();
            let state = answer.transaction_states.first();
            state.is_some_and(|it| !it.transaction_state.starts_with("Prepare"))
        },
    );
}

fn ends(pair: &mut Pair, version: i16, id: &str) {
    begin(pair, id);
    // From version 5, each end gives the producer its next epoch.
    let step = i16::from(version >= 5);
    let mut epoch = 1;
    pair.ask("commit nothing", |side| {
        end(side, version, id, epoch, COMMIT)
    });
    pair.ask("an old epoch", |side| end(side, version, id, 0, COMMIT));
    pair.ask("an unknown id", |side| {
        end(side, version, "tx-x", epoch, COMMIT)
    });
    pair.ask("no id", |side| end(side, version, "", epoch, COMMIT));
    for (committed, otherwise) in [(COMMIT, ABORT), (ABORT, COMMIT)] {
        pair.ask("two partitions", |side| {
            add(side, 3, id, epoch, "tx", false)
        });
        pair.ask("the end", |side| end(side, version, id, epoch, committed));
        settle(pair, id);
        pair.ask("the same again", |side| {
            end(side, version, id, epoch, committed)
        });
        pair.ask("the opposite", |side| {
            end(side, version, id, epoch, otherwise)
        });
        epoch += step;
    }
}

fn additions(pair: &mut Pair, version: i16, id: &str) {
    begin(pair, id);
    if version >= 4 {
        pair.ask("is it there", |side| add(side, version, id, 1, "tx", true));
    }
    if version < 4 {
        pair.ask("an internal topic", |side| {
            add(side, version, id, 1, "__consumer_offsets", false)
        });
    }
    pair.ask("an unknown topic", |side| {
        add(side, version, id, 1, "tx-x", false)
    });
    pair.ask("an old epoch", |side| {
        add(side, version, id, 0, "tx", false)
    });
    pair.ask("an unknown id", |side| {
        add(side, version, "tx-x", 1, "tx", false)
    });
    pair.ask("no id", |side| add(side, version, "", 1, "tx", false));
    pair.ask("two partitions", |side| {
        add(side, version, id, 1, "tx", false)
    });
    pair.ask("the same again", |side| {
        add(side, version, id, 1, "tx", false)
    });
    if version >= 4 {
        pair.ask("is it there now", |side| {
            add(side, version, id, 1, "tx", true)
        });
    }
}

fn offsets(pair: &mut Pair, version: i16, id: &str) {
    begin(pair, id);
    let group = format!("{id}-group");
    let commit = |side: &Side, topic: &'static str, epoch, generation| {
        let partition = TxnOffsetCommitRequestPartition {
            committed_offset: 3,
            committed_metadata: Some("m"),
            ..Default::default()
        };
        let (name, topic_id) = side.name_or_id(topic, version >= 6);
        let asked = TxnOffsetCommitRequest {
            transactional_id: id,
            group_id: &group,
            producer_id: side.number("producer"),
            producer_epoch: epoch,
            generation_id: generation,
            member_id: if generation < 0 { "" } else { "m" },
            topics: vec![TxnOffsetCommitRequestTopic {
                name,
                topic_id,
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        request(version, &asked)
    };
    for version in pair.versions(ApiKey::AddOffsetsToTxn) {
        for (what, id, epoch) in [
            ("a group", id, 1),
            ("an old epoch", id, 0),
            ("no id", "", 1),
        ] {
            pair.ask(what, |side| {
                let asked = AddOffsetsToTxnRequest {
                    transactional_id: id,
                    producer_id: side.number("producer"),
                    producer_epoch: epoch,
                    group_id: &group,
                };
                request(version, &asked)
            });
        }
    }
    if version >= 3 {
        pair.ask("an unknown group", |side| commit(side, "tx", 1, 7));
    }
    pair.ask("an offset", |side| commit(side, "tx", 1, -1));
    pair.ask("an unknown topic", |side| commit(side, "tx-x", 1, -1));
    if version >= 3 {
        pair.ask("an unknown generation", |side| commit(side, "tx", 1, 7));
        let joining = ConsumerGroupHeartbeatRequest {
            group_id: &group,
            member_id: "m",
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(vec!["tx"]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        pair.ask("a member", |_| request(1, &joining));
        pair.ask("a stale member epoch", |side| commit(side, "tx", 1, 1));
    }
    pair.ask("the end", |side| end(side, 3, id, 1, COMMIT));
    settle(pair, id);
}

fn fencing(pair: &mut Pair) {
    let id = "tx-fence";
    begin(pair, id);
    pair.ask("two partitions", |side| add(side, 3, id, 1, "tx", false));
    pair.ask("another producer", |_| {
        init(4, Some(id), TIMEOUT_MS, (-1, -1))
    });
    settle(pair, id);
    pair.ask("after the abort", |_| {
        init(4, Some(id), TIMEOUT_MS, (-1, -1))
    });
    pair.ask("the old producer", |side| {
        init(4, Some(id), TIMEOUT_MS, (side.number("producer"), 1))
    });
    pair.ask("the old producer in version 3", |side| {
        init(3, Some(id), TIMEOUT_MS, (side.number("producer"), 1))
    });
}

fn look_ups(pair: &mut Pair) {
    let asked = DescribeTransactionsRequest {
        transactional_ids: vec!["tx-x", ""],
    };
    pair.ask("unknown ids", |_| request(0, &asked));
    for version in pair.versions(ApiKey::ListTransactions) {
        let asked = ListTransactionsRequest {
            state_filters: vec!["PrepareCommit", "nonsense"],
            ..Default::default()
        };
        pair.ask("transactions by state", |_| request(version, &asked));
    }
}
