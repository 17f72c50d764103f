//! A bulk load bypasses the journal if many shards share a slow disk.

use std::thread;
use std::time::Duration;

use super::values;
use crate::common::slow_disk::SlowDisk;
use crate::common::wire::{batch, produce_to_all};
use crate::common::{Broker, Options, is_ringlog};

#[test]
fn medium_batches_after_large_ones_go_to_their_segment() {
    if !is_ringlog() {
        return;
    }
    let options = Options {
        shards: 4,
        ..Options::default()
    };
    let mut broker = Broker::start(options.set("ringlog.placement", "even"));
    broker.terminate("TERM");
    let Some(mut disk) = SlowDisk::mount("journal::bulk", "ext4", &broker.data_dir()) else {
        return;
    };
    broker.restart();
    let (mut connection, mut sent) = (broker.connect(), Vec::new());
    connection.create_topic("t", 1, &[]);
    let mut produce_slowly = |bytes: usize| {
        let word = format!("record-{}-", sent.len());
        let value = word.repeat(bytes / word.len());
        let request = produce_to_all("t", 1, -1, batch(&[value.as_bytes()]));
        disk.hold(1, &word);
        thread::scope(|scope| {
            scope.spawn(|| connection.call(7, &request));
            disk.await_held();
            thread::sleep(Duration::from_millis(10));
            disk.release();
        });
        sent.push(value);
    };
    // The broker has no journal file yet, so each request for an entry is a miss.
    let requests = || broker.metric("ringlog_journal_misses_total");

    // The broker's average of the disk's latency needs about 50 slow writes to follow.
    (0..80).for_each(|_| produce_slowly(40_000));
    let before = requests();
    (0..10).for_each(|_| produce_slowly(10_000));
    assert_eq!(requests(), before);
    produce_slowly(500);
    assert!(requests() > before);

    broker.kill_and_restart();
    assert!(values(&mut broker.connect(), 0) == sent);
}
