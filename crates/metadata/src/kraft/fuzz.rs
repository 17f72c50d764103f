//! Fuzz entries of the files of the metadata log.

use super::{
    Ballot, Batch, BatchPosition, Observer, Quorum, QuorumState, SnapshotName, Stamp,
    encode_snapshot, fuzz_metadata_batch, leader_change, new_cluster,
};
use crate::base::fuzz::{Parser, texts};
use crate::base::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicId};
use crate::protocol::records::{Batches, with_checksums};

const NODE: NodeId = NodeId(1);
const STAMP: Stamp = Stamp {
    base: Offset::ZERO,
    epoch: LeaderEpoch(3),
    time: TimestampMs(1),
};

pub const SNAPSHOTS: &[Parser] = &[Parser {
    entry: fuzz_snapshot,
    seeds: snapshots,
}];

pub const FILES: &[Parser] = &[Parser {
    entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_text),
    seeds: || {
        texts(&[
            &Quorum::default().state_of_leader(NODE, STAMP.epoch),
            &quorum().state_of_leader(NODE, STAMP.epoch),
            &Ballot {
                voted: Some(NODE),
                ..Ballot::EMPTY
            }
            .format(&quorum(), &[]),
            "00000000000000000042-0000000007.checkpoint",
            r#"{"baseOffset":40,"endOffset":42,"epoch":7,"previousEpoch":6,"checksum":123456}"#,
        ])
    },
}];

/// A broker takes a snapshot only if it can read each batch. The records of those can be written and read again.
fn fuzz_snapshot(bytes: &[u8]) -> bool {
    let bytes = with_checksums(bytes);
    fuzz_metadata_batch(&bytes);
    let taken = Observer::new(NODE, "cluster").take_snapshot(SnapshotName::BOOTSTRAP, &bytes);
    if taken.is_err() {
        return false;
    }
    for view in Batches::new(&bytes) {
        let batch = Batch::decode(&view.expect("it was taken")).expect("it was taken");
        if matches!(batch, Batch::Records(_)) && !batch.is_empty() {
            let written = batch.encode(STAMP, i16::MAX).expect("it was read");
            let view = Batches::new(&written).flatten().next();
            assert_eq!(view.map(|it| Batch::decode(&it)), Some(Ok(batch)));
        }
    }
    true
}

fn snapshots() -> Vec<Vec<u8>> {
    let snapshot = encode_snapshot(&quorum(), new_cluster(), i16::MAX, STAMP.epoch, STAMP.time);
    let snapshot = snapshot.expect("it is small");
    let election = Batch::Control(vec![leader_change(NODE)]).encode(STAMP, i16::MAX);
    let elected = [election.expect("it is small"), snapshot.clone()].concat();
    vec![snapshot, elected]
}

fn quorum() -> Quorum {
    Quorum::of_one(NODE, TopicId([1; 16]), "CONTROLLER", "localhost", 9093)
}

/// A snapshot has only one name, and `quorum-state` and a position can be written and read again. A leader stands for a vote.
fn fuzz_text(text: &str) -> bool {
    let name = SnapshotName::parse(text).inspect(|name| assert_eq!(name.to_string(), text));
    let state = QuorumState::parse(text).inspect(|state| {
        let again = QuorumState::parse(&quorum().state_of_leader(NODE, state.epoch));
        assert_eq!(again.map(|it| it.epoch), Some(state.epoch));
    });
    let ballot = Ballot::parse(text).inspect(|ballot| {
        let voted = ballot.voted.filter(|_| ballot.leader.is_none());
        for quorum in [quorum(), Quorum::default()] {
            let again = Ballot::parse(&ballot.format(&quorum, &[NODE]));
            assert_eq!(again, Some(Ballot { voted, ..*ballot }));
        }
    });
    let position = BatchPosition::parse(text)
        .inspect(|it| assert_eq!(BatchPosition::parse(&it.format()), Some(*it)));
    name.is_some() || state.is_some() || ballot.is_some() || position.is_some()
}

#[test]
fn changed_files_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(&[SNAPSHOTS, FILES].concat(), 2000);
}
