//! No consumer gets a batch with a wrong checksum, whether a producer or a disk has changed it.

use bytes::Bytes;

use crate::common::broker::Kind;
use crate::common::codes::CORRUPT_MESSAGE;
use crate::common::files::{overwrite, segments};
use crate::common::wire::{Connection, batch, fetch_request};
use crate::common::{Broker, Options, PATIENCE, is_ringlog, wait_until};

/// The position of the record count in a batch.
const COUNT_AT: usize = 60;

fn flipped(batch: &Bytes, at: usize) -> Bytes {
    let mut bytes = batch.to_vec();
    bytes[at] ^= 2;
    bytes.into()
}

fn values(connection: &mut Connection, count: usize) -> Vec<Bytes> {
    let mut values = Vec::new();
    while values.len() < count {
        let (error, records) = connection.fetch("t", 0, values.len() as i64);
        assert_eq!(error, 0);
        values.extend(records.into_iter().map(|it| it.value.unwrap()));
    }
    values
}

/// A batch is copied to the tail before its checksum is known.
#[test]
fn corrupt_batches_between_valid_ones_leave_no_trace() {
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("segment.bytes", "1048576")]);
    let sizes = [10, 4000, 300, 17_000, 140_000, 1, 500_000].repeat(4);
    let mut expected = Vec::new();
    for (offset, size) in (0..).zip(sizes) {
        let value = vec![offset as u8; size];
        let valid = batch(&[&value]);
        // As in Kafka, the checksum takes precedence over the wrong record count.
        for at in [valid.len() - 2, COUNT_AT] {
            assert_eq!(
                connection.produce("t", 0, flipped(&valid, at)).0,
                CORRUPT_MESSAGE
            );
        }
        assert_eq!(connection.produce("t", 0, valid), (0, offset));
        expected.push(value);
    }
    assert!(values(&mut connection, expected.len()) == expected);
    broker.kill_and_restart();
    assert!(values(&mut broker.connect(), expected.len()) == expected);
    assert!(segments(&broker.data_dir().join("t-0")).len() > 2);
}

#[test]
fn the_first_reader_gets_no_batch_that_the_disk_has_changed() {
    if !is_ringlog() {
        return;
    }
    // The size of the values, the number of batches, the changed byte of the fourth one, and how the broker sends them. Byte 6 is in
    // the base offset, which has no checksum.
    let cases = [
        (200_000, 8, 150_000, "auto"),
        (200_000, 8, 6, "auto"),
        (100, 5, 100, "auto"),
        (5_000, 8, 100, "never"),
    ];
    for (size, count, at, zero_copy) in cases {
        let options = Options::default().set("ringlog.scrub.interval.ms", 0);
        let mut broker = Broker::start(options.set("fetch.zero.copy", zero_copy));
        let mut connection = broker.connect();
        connection.create_topic("t", 1, &[("segment.bytes", "1048576")]);
        let valid = batch(&[&vec![7; size]]);
        for offset in 0..count {
            assert_eq!(connection.produce("t", 0, valid.clone()), (0, offset));
        }
        // The start reads the last batches of the log.
        assert_eq!(connection.produce("t", 0, batch(&[&vec![7; 900_000]])).0, 0);
        assert_eq!(connection.produce("t", 0, batch(&[&vec![7; 900_000]])).0, 0);
        broker.terminate("TERM");
        let file = &segments(&broker.data_dir().join("t-0"))[0];
        overwrite(file, (3 * valid.len() + at) as u64, &[1]);
        broker.restart();
        let mut connection = broker.connect();
        let mut offsets = |from| {
            let (error, records) = connection.fetch("t", 0, from);
            (error, Vec::from_iter(records.iter().map(|it| it.offset)))
        };
        assert_eq!(offsets(0), (0, vec![0, 1, 2]), "{size} {at}");
        wait_until("the check", PATIENCE, || {
            let (error, found) = offsets(3);
            assert_eq!(found, [0; 0], "{size} {at}");
            error == CORRUPT_MESSAGE && broker.metric("ringlog_damaged_partitions") == 1
        });
        assert_eq!(offsets(4).1.first(), Some(&4), "{size} {at}");
    }
}

#[test]
fn a_batch_that_was_served_is_verified_again() {
    let options = Options::default()
        .set("ringlog.scrub.interval.ms", 0)
        .set("log.initial.task.delay.ms", 0)
        .set("log.retention.check.interval.ms", 200);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("segment.bytes", "1048576")]);
    for offset in 0..3 {
        let large = batch(&[&vec![7; 600_000]]);
        assert_eq!(connection.produce("t", 0, large), (0, offset));
    }
    broker.stop_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.fetch("t", 0, 0).1[0].offset, 0);
    overwrite(&segments(&broker.data_dir().join("t-0"))[0], 1000, &[1]);
    wait_until("the next verification", PATIENCE, || {
        let response = connection.call(11, &fetch_request("t", 0, 0, 1 << 20));
        response.responses[0].partitions[0].error_code == CORRUPT_MESSAGE
    });
}
