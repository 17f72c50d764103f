//! Answers the console's questions about clients and partitions, in small steps like a survey.

use std::cmp::Reverse;

use crate::io::clock::mono_us;
use crate::io::cpu_clock;
use crate::io::executor::yield_to_io;
use crate::limits::{BIGGEST_PARTITIONS_MAX, SURVEY_STEP};
use crate::metrics::{ClientCensus, OpenConnection, PartitionCensus, PartitionSize};
use crate::shard::Shard;

pub(super) async fn clients(shard: &Shard, connections_max: usize) -> ClientCensus {
    let mut entries = shard.clients.connections.all();
    let mut census = ClientCensus {
        open: entries.len(),
        refusals: shard.clients.connections.refusals(),
        ..ClientCensus::default()
    };
    if entries.len() > connections_max {
        entries.select_nth_unstable_by_key(connections_max, |(number, _)| Reverse(*number));
        entries.truncate(connections_max);
    }
    for step in entries.chunks(SURVEY_STEP) {
        let open = step.iter().filter_map(|(number, entry)| {
            let peer = entry.peer()?;
            Some(OpenConnection {
                number: *number,
                client: peer.identity(),
                port: peer.source_port,
                opened: entry.opened,
                last_active: entry.last_active(),
            })
        });
        census.connections.extend(open);
        yield_to_io().await;
    }
    census
}

pub(super) async fn partitions(shard: &Shard) -> PartitionCensus {
    let mut census = PartitionCensus {
        cpu_us: cpu_clock::of_this_thread().map_or(0, |time| time.as_micros() as u64),
        at_us: mono_us(),
        ..PartitionCensus::default()
    };
    for step in shard.partitions.all().chunks(SURVEY_STEP) {
        for hosted in step.iter().filter(|it| !it.is_closed()) {
            let state = hosted.state.borrow();
            let (size_bytes, leads) = (state.log().size_bytes(), state.leads());
            census.size_bytes += size_bytes;
            census.leaders += u64::from(leads);
            census.followers += u64::from(!leads);
            let biggest = &mut census.biggest;
            let rank = biggest.partition_point(|it| it.size_bytes >= size_bytes);
            if rank < BIGGEST_PARTITIONS_MAX {
                let partition = PartitionSize {
                    topic: hosted.topic.borrow().name.clone(),
                    partition: hosted.id.partition,
                    size_bytes,
                    leads,
                };
                biggest.insert(rank, partition);
                biggest.truncate(BIGGEST_PARTITIONS_MAX);
            }
        }
        yield_to_io().await;
    }
    census
}
