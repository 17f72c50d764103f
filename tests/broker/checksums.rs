//! A batch is copied to the tail before its checksum is known. If it is then refused, it must leave no trace.

use bytes::Bytes;

use crate::common::codes::CORRUPT_MESSAGE;
use crate::common::files::segments;
use crate::common::wire::{Connection, batch};
use crate::common::{Broker, Options};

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
