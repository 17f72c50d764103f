//! A switch from Kafka on a disk that is mostly full.

use super::{DISK_MIB, large_batch};
use crate::common::broker::Kind;
use crate::common::files::copy_dir;
use crate::common::history::read_all;
use crate::common::mount::{self, Mount};
use crate::common::wire::batch;
use crate::common::{Broker, Options, deps, is_ringlog};

/// The segments are much larger than the free space, so reservations must not follow their size.
#[test]
fn ringlog_takes_over_from_kafka_on_a_disk_that_is_85_percent_full() {
    const PARTITIONS: i32 = 16;
    const BATCHES: i64 = 4;
    let test = "ringlog_takes_over_from_kafka_on_a_disk_that_is_85_percent_full";
    if !is_ringlog() {
        return;
    }
    if deps::kafka_class_path().is_none() {
        return deps::skip(test, "Kafka");
    }
    let mut broker = Broker::start_formatted(Options::default());
    broker.terminate("TERM");
    let (data, formatted) = (broker.data_dir(), tempfile::tempdir().expect("a directory"));
    copy_dir(&data, formatted.path());
    let Some(_mount) = Mount::new(test, mount::Kind::Ext4(DISK_MIB), &data) else {
        return;
    };
    std::fs::remove_dir(data.join("lost+found")).expect("an empty directory"); // Kafka rejects it.
    copy_dir(formatted.path(), &data);

    broker.restart_as(Kind::Kafka);
    let mut connection = broker.connect();
    connection.create_topic("t", PARTITIONS, &[]);
    for partition in 0..PARTITIONS {
        for offset in 0..BATCHES {
            assert_eq!(
                connection.produce("t", partition, large_batch()),
                (0, offset)
            );
        }
    }
    broker.terminate("TERM");
    let volume = ringlog::io::volume::volume_of(&data).expect("a file system");
    mount::leave_free(&data, volume.total_bytes * 15 / 100);

    broker.restart_as(Kind::Ringlog);
    let mut connection = broker.connect();
    // These records need 40% of the free space.
    let records = batch(&[&vec![7; 100_000]]);
    for offset in BATCHES..BATCHES + 2 {
        for partition in 0..PARTITIONS {
            assert_eq!(
                connection.produce("t", partition, records.clone()),
                (0, offset)
            );
        }
    }
    for partition in 0..PARTITIONS {
        assert_eq!(
            read_all(&mut connection, "t", partition).len() as i64,
            BATCHES + 2
        );
    }
    assert!(broker.terminate("TERM").success());
}
