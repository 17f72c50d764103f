//! Producers and their transactions.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::add_partitions_to_txn::AddPartitionsToTxnClientTopic;
use ringlog::protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use super::super::idempotence::init;
use super::super::transactions::begin;
use super::*;

pub fn run(pair: &mut Pair) {
    begin(pair, "writes");
    begin(pair, "free");
    for id in ["reads", "hidden"] {
        each(
            pair,
            ApiKey::InitProducerId,
            &format!("begin {id}"),
            |version, _| init(version, Some(id), 10_000, (-1, -1)),
        );
    }
    pair.ask("a producer without transactions", |_| {
        request(4, &InitProducerIdRequest::default())
    });
    for id in ["writes", "reads"] {
        for version in 0..=3 {
            pair.ask(&format!("add partitions to {id}"), |_| {
                let topic = |name: &&'static str| AddPartitionsToTxnClientTopic {
                    name,
                    partitions: vec![0],
                };
                let asked = AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: id,
                    v3_and_below_producer_id: 7,
                    v3_and_below_topics: NAMES.iter().map(topic).collect(),
                    ..Default::default()
                };
                request(version, &asked)
            });
        }
        for group_id in ["reads", "hidden"] {
            pair.ask(&format!("add {group_id} to {id}"), |_| {
                let asked = AddOffsetsToTxnRequest {
                    transactional_id: id,
                    producer_id: 7,
                    producer_epoch: 0,
                    group_id,
                };
                request(3, &asked)
            });
            pair.ask(&format!("commit {group_id} with {id}"), |_| {
                let topic = |name: &&'static str| TxnOffsetCommitRequestTopic {
                    name,
                    partitions: vec![TxnOffsetCommitRequestPartition {
                        partition_index: 0,
                        committed_offset: 1,
                        committed_leader_epoch: -1,
                        committed_metadata: None,
                    }],
                    ..Default::default()
                };
                let asked = TxnOffsetCommitRequest {
                    transactional_id: id,
                    group_id,
                    producer_id: 7,
                    topics: ["hidden", "hidden-missing", "denied"]
                        .iter()
                        .map(topic)
                        .collect(),
                    ..Default::default()
                };
                request(3, &asked)
            });
        }
        pair.ask(&format!("end {id}"), |_| {
            let asked = EndTxnRequest {
                transactional_id: id,
                producer_id: 7,
                producer_epoch: 0,
                committed: true,
            };
            request(3, &asked)
        });
    }
    pair.ask("describe", |_| {
        let transactional_ids = NAMES.into();
        request(0, &DescribeTransactionsRequest { transactional_ids })
    });
    pair.ask("list", |_| request(0, &ListTransactionsRequest::default()));
    two_phases(pair);
}

/// KIP-939. Only these brokers have the settings for it.
fn two_phases(pair: &mut Pair) {
    pair.ask("unstable versions", |_| {
        request(0, &ApiVersionsRequest::default())
    });
    for id in [Some("free"), Some("writes"), Some(""), None] {
        for (enable_2_pc, keep_prepared_txn) in
            [(false, false), (false, true), (true, true), (true, false)]
        {
            let asked = InitProducerIdRequest {
                transactional_id: id,
                transaction_timeout_ms: -1,
                enable_2_pc,
                keep_prepared_txn,
                ..Default::default()
            };
            pair.ask("two phases", |_| request(6, &asked));
        }
    }
    pair.ask("the timeout of two phases", |_| {
        let transactional_ids = vec!["free"];
        request(0, &DescribeTransactionsRequest { transactional_ids })
    });
}
