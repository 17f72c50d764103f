//! Small batches for many partitions, which share the blocks of a journal, and a consumer that keeps up with them.

use std::hint::black_box;

use gungraun::{library_benchmark, library_benchmark_group};

use ringlog::base::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use ringlog::log::journal::{self, Block, Entry, Lap, NameHash, Target};
use ringlog::log::write_plan::Journaled;
use ringlog::log::{BatchInfo, LogConfig, ReadStep};
use ringlog::partition::{Acks, Effect, Effects, Isolation, Partition};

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
            let appended = partition.append(NOW, &batch, Acks::All, number as u64, &mut asked);
            black_box(appended).expect("room for a batch");
            partition.pump(&mut asked);
            complete(partition, &mut asked, &mut more);
            let op = partition.begin_entry(&mut asked).expect("an entry");
            block.push(
                &target(number % count, op.from, op.up_to),
                vec![&RECORDS[..]],
            );
        }
        black_box(block.finish(Lap(1), 0).count());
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
    benchmarks = [journal_and_read, journal_replay]
);
