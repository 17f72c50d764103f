//! The producers of all partitions share a budget during recovery.

use super::*;

#[test]
fn a_replay_keeps_the_newest_producers_that_fit() {
    let batch = |id: i64| {
        let mut batch = BatchBuilder::new().producer(ProducerId(id), ProducerEpoch(0), 0);
        batch.push(NOW.wall, None, None, &[]);
        let mut bytes = batch.build().unwrap();
        bytes[..8].copy_from_slice(&id.to_be_bytes());
        bytes[12..16].fill(0); // The leader epoch.
        bytes
    };
    let room = ProducerRoom::new(800, 4);
    for expected in [400..=400, 300..=320, 60..=80, 38..=40] {
        let bench = Bench::new();
        bench.write(0, FileKind::Log, &Vec::from_iter((0..400).flat_map(batch)));
        let job = Job {
            producer_room: room.clone(),
            ..bench.job(None)
        };
        let Ok(Found::Partition(log, _)) = partition::recover(&job, NOW) else {
            panic!("the log is intact");
        };
        assert!(expected.contains(&log.producers().len()));
        assert!(log.producers().get(ProducerId(399)).is_some());
        // A snapshot that fits the budget loses nothing.
        let count = log.producers().len();
        bench.write(400, FileKind::Snapshot, &log.producers().encode_snapshot());
        let job = Job {
            producer_room: ProducerRoom::new(count, 4),
            ..job
        };
        let found = partition::recover(&job, NOW);
        assert!(matches!(found, Ok(Found::Partition(log, _)) if log.producers().len() == count));
    }
}
