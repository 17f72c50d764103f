//! With `ringlog.durability=write`, a batch goes to the journal, through the page cache or directly to the disk, by its size.

use std::ops::Range;

use bytes::Bytes;

use super::{LIMIT, values};
use crate::common::journal::warm_up;
use crate::common::mount::{self, broker_on};
use crate::common::wire::{Connection, batch, produce_to_all};
use crate::common::{Options, deps, wait_until};

const TOPIC_RESOURCE: i8 = 2;
const DURABILITY: &str = "ringlog.durability";

#[test]
fn batches_of_a_few_pages_skip_the_journal_and_are_synced_in_the_background() {
    const PARTITIONS: i32 = 8;
    let options = Options::default().one_shard().set(DURABILITY, "write");
    let Some((mut broker, mut connection)) = super::start(options, PARTITIONS) else {
        return;
    };
    // First records may use the journal while the files are created. These are too large for that.
    connection.call(
        7,
        &produce_to_all("t", PARTITIONS, -1, batch(&[&[7; 40_000]])),
    );
    let journaled = broker.metric("ringlog_journal_written_bytes_total");
    let request = produce_to_all("t", PARTITIONS, -1, batch(&[&[7; 20_000]]));
    for _ in 1..250 {
        connection.call(7, &request);
    }
    assert_eq!(
        broker.metric("ringlog_journal_written_bytes_total"),
        journaled
    );
    for partition in 0..PARTITIONS {
        let directory = broker.data_dir().join(format!("t-{partition}"));
        let waypoints = directory.join(ringlog::log::files::WAYPOINTS);
        wait_until("a waypoint, which needs a sync", LIMIT, || {
            waypoints.exists()
        });
    }
    broker.kill_and_restart();
    for partition in 0..PARTITIONS {
        assert_eq!(values(&mut broker.connect(), partition).len(), 250);
    }
}

/// Every kind of write follows every other one. The long runs of small batches lead back to the journal.
fn value(number: usize) -> Bytes {
    let len = match number % 60 {
        25 | 26 | 54 | 57 => 5_000,
        27 | 53 | 56 => 60_000,
        _ => 300,
    };
    format!("{number:.<len$}").into()
}

fn produce(connection: &mut Connection, numbers: Range<usize>) {
    for number in numbers {
        let produced = connection.produce("t", 0, batch(&[&value(number)]));
        assert_eq!(produced, (0, number as i64));
    }
}

/// Returns the number of records, which must be complete and in order.
fn count(connection: &mut Connection) -> usize {
    let found = values(connection, 0);
    assert!((0..found.len()).map(value).eq(found.iter()));
    found.len()
}

#[test]
fn mixed_writes_survive_a_kill_and_a_later_sync_covers_them() {
    let test = "mixed_writes_survive_a_kill_and_a_later_sync_covers_them";
    if !deps::on_path("python3") {
        return deps::skip(test, "Python");
    }
    for disk in [mount::Kind::Ext4(512), mount::Kind::Xfs(512)] {
        let Some((mut broker, mount)) = broker_on(test, disk, Options::default()) else {
            return;
        };
        warm_up(&broker);
        broker
            .connect()
            .create_topic("t", 1, &[(DURABILITY, "write")]);
        produce(&mut broker.connect(), 0..178);
        broker.kill_and_restart();
        let mut end = count(&mut broker.connect());
        assert_eq!(end, 178);

        for durability in ["write", "fsync"] {
            warm_up(&broker);
            let (mut connection, last) = (broker.connect(), end.next_multiple_of(60) + 87);
            produce(&mut connection, end..last);
            connection.configure(TOPIC_RESOURCE, "t", DURABILITY, Some(durability));
            produce(&mut connection, last..last + 1);
            mount.cut_power();
            broker.kill();
            mount.remount();
            broker.restart();
            let promised = if durability == "fsync" { last + 1 } else { end };
            end = count(&mut broker.connect());
            assert!(end >= promised, "{end} of {promised} on {disk:?}");
        }
    }
}

#[test]
fn a_start_does_not_trust_cached_pages_that_the_disk_has_lost() {
    let test = "a_start_does_not_trust_cached_pages_that_the_disk_has_lost";
    let Some((mut broker, mount)) = broker_on(test, mount::Kind::Ext4(64), Options::default())
    else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[(DURABILITY, "write")]);
    for byte in *b"ab" {
        assert_eq!(connection.produce("t", 0, batch(&[&[byte; 20_000]])).0, 0);
    }
    broker.kill();
    mount.lose_sector(&[b'b'; 512]);
    broker.restart();
    assert_eq!(broker.connect().list_offset("t", 0, -1), 1);
}
