//! Small batches for many partitions, which share the blocks of a journal, and a consumer or two followers that keep up with them.

use std::hint::black_box;

use gungraun::{library_benchmark, library_benchmark_group};

use ringlog::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicPartition};
use ringlog::log::journal::{self, Block, Entry, NameHash, Target};
use ringlog::log::write_plan::Journaled;
use ringlog::log::{BatchInfo, LogConfig, ReadStep};
use ringlog::partition::{Acks, Effect, Effects, Isolation, Partition, Sender};
use ringlog::protocol::crc::crc32c_append;
use ringlog::protocol::records::{BatchBuilder, BatchView};
use ringlog::replication::{FollowerFetch, Replica, Replicas};

use crate::inputs::NOW;
use crate::partition::batch_info;

/// The appends of a scenario, whatever the number of partitions is. So the counts show if the cost follows the records.
const APPENDS: usize = 10_000;
const APPENDS_PER_BLOCK: usize = 50;
const RECORDS: [u8; 600] = [7; 600];

fn target(index: usize, position: u32, up_to: Offset) -> Target {
    Target {
        partition: TopicPartition {
            topic: TopicId([1; 16]),
            partition: PartitionIndex(index as i32),
        },
        name: NameHash::of("t"),
        segment: Offset::ZERO,
        position,
        up_to,
    }
}

fn partitions(count: usize) -> Vec<Partition> {
    let new = || {
        let mut partition = Partition::new(NOW, LogConfig::default(), LeaderEpoch(0));
        partition.use_journal(32 << 10);
        partition
    };
    std::iter::repeat_with(new).take(count).collect()
}

/// Carries out all effects but those of the journal. The disk completes everything at once.
fn complete(partition: &mut Partition, asked: &mut Effects, more: &mut Effects) {
    while !asked.is_empty() {
        for effect in asked.drain() {
            match effect {
                Effect::Reserve(_) => partition.on_reserved(Ok(()), more),
                Effect::Write(_) | Effect::Sync(_) => unreachable!("the journal takes everything"),
                other => drop(black_box(other)),
            }
        }
        std::mem::swap(asked, more);
    }
}

#[library_benchmark]
#[bench::a_hundred_partitions(args = (100), setup = partitions)]
#[bench::a_thousand_partitions(args = (1000), setup = partitions)]
fn journal_and_read(mut partitions: Vec<Partition>) -> Vec<Partition> {
    let (mut asked, mut more, mut block) = (Effects::new(), Effects::new(), Block::default());
    let count = partitions.len();
    for first in (0..APPENDS).step_by(APPENDS_PER_BLOCK) {
        let numbers = first..first + APPENDS_PER_BLOCK;
        for number in numbers.clone() {
            let partition = &mut partitions[number % count];
            let batch = BatchInfo {
                size_bytes: RECORDS.len() as u32,
                ..batch_info((number / count) as i32, 1)
            };
            let appended = partition.append(
                NOW,
                &batch,
                &Sender::BROKER,
                Acks::All,
                number as u64,
                &mut asked,
            );
            black_box(appended).expect("room for a batch");
            partition.pump(&mut asked);
            complete(partition, &mut asked, &mut more);
            let op = partition.begin_entry(&mut asked).expect("an entry");
            block.push(
                &target(number % count, op.from, op.up_to),
                vec![&RECORDS[..]],
            );
        }
        black_box(block.unsealed(0).fold(0, crc32c_append));
        block.clear();
        for number in numbers {
            let partition = &mut partitions[number % count];
            let offset = partition.high_watermark();
            partition.on_journaled(Journaled::Durable, &mut asked);
            complete(partition, &mut asked, &mut more);
            let read = partition.read(offset, 1 << 20, Isolation::ReadUncommitted, true);
            assert!(matches!(read, Ok(ReadStep::Plan(_))));
        }
    }
    partitions
}

/// The leader and the two followers of a hundred partitions, and the batches that each of them gets.
fn replicas() -> (Vec<[Partition; 3]>, Vec<Vec<u8>>) {
    let replica = |node: i32| {
        let (mut it, out) = (partitions(1).remove(0), &mut Effects::new());
        let others = (0..3).filter(|other| *other != node).map(|other| Replica {
            node: NodeId(other),
            broker_epoch: Some(1),
            in_sync: true,
        });
        let replicas = Replicas {
            partition_epoch: 1,
            is_in_sync: true,
            others: others.collect(),
        };
        it.set_replicas(NOW, replicas, out);
        match node {
            0 => it.lead(NOW, LeaderEpoch(1), out),
            _ => it.follow(LeaderEpoch(1), out),
        }
        it
    };
    let batch = |offset| {
        let builder = BatchBuilder::new().base_offset(Offset(offset));
        let mut builder = builder.leader_epoch(LeaderEpoch(1));
        builder.push(NOW.wall, None, Some(&RECORDS), &[]);
        builder.build().expect("a batch of one record")
    };
    let all = (0..100).map(|_| [0, 1, 2].map(replica));
    (
        all.collect(),
        (0..APPENDS as i64 / 100).map(batch).collect(),
    )
}

/// Takes the new records of a replica through the journal.
fn make_durable(replica: &mut Partition, asked: &mut Effects, more: &mut Effects) {
    replica.pump(asked);
    complete(replica, asked, more);
    replica.begin_entry(asked).expect("an entry");
    replica.on_journaled(Journaled::Durable, asked);
    complete(replica, asked, more);
}

#[library_benchmark]
#[bench::a_hundred_partitions(setup = replicas)]
fn three_replicas(input: (Vec<[Partition; 3]>, Vec<Vec<u8>>)) -> Vec<[Partition; 3]> {
    let (mut all, batches) = input;
    let (asked, more) = (&mut Effects::new(), &mut Effects::new());
    for bytes in &batches {
        let batch = BatchView::first(bytes).expect("a batch");
        for [leader, followers @ ..] in &mut all {
            let appended = leader.append(
                NOW,
                &BatchInfo::from(&batch),
                &Sender::BROKER,
                Acks::All,
                0,
                asked,
            );
            black_box(appended).expect("room for a batch");
            make_durable(leader, asked, more);
            for (node, follower) in (1..).zip(followers) {
                let copied = follower.replicate(NOW, &batch, asked);
                black_box(copied).expect("the next batch");
                follower.when_safe(0, asked);
                make_durable(follower, asked, more);
                let report = FollowerFetch {
                    node: NodeId(node),
                    broker_epoch: 1,
                    log_end: follower.log().log_end_offset(),
                    synced_end: Some(follower.reported_end()),
                    log_start: Offset::ZERO,
                };
                leader.fetched(NOW, &report, None, asked).expect("a leader");
                complete(leader, asked, more);
            }
            assert_eq!(leader.high_watermark(), batch.header().next_offset());
        }
    }
    all
}

fn file() -> Vec<u8> {
    let entry = |number| Entry {
        target: target(number, 0, Offset(1)),
        bytes: &RECORDS,
    };
    journal::file_of(&(0..APPENDS).map(entry).collect::<Vec<_>>())
}

#[library_benchmark]
#[bench::small_entries(setup = file)]
fn journal_replay(file: Vec<u8>) -> Vec<u8> {
    assert_eq!(journal::read(&file).map(|it| it.entries.len()), Ok(APPENDS));
    file
}

library_benchmark_group!(
    name = spread_scenarios,
    benchmarks = [journal_and_read, three_replicas, journal_replay]
);
