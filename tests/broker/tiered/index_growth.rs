//! The size of `__remote_log_metadata` follows the number of remote segments, not the age of the cluster.

use super::{INDEX, TROUBLE};
use crate::common::broker::Kind;
use crate::common::s3::{Fate, S3};
use crate::common::tiered::TOPIC;
use crate::common::wire::{EARLIEST, LATEST};
use crate::common::{Broker, Options, PATIENCE, topics, wait_until};

const INDEX_PARTITIONS: &str = "rlmm.config.remote.log.metadata.topic.num.partitions";

#[test]
fn the_records_of_deleted_segments_leave_the_index() {
    let options = Options::default().with_tier().set(INDEX_PARTITIONS, 1);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    // Each record gets its own segment.
    connection.create_tiered(&[("segment.ms", "1")]);
    connection.write_numbers(0..81);
    connection.await_remote(80);
    assert_eq!(connection.list_offset(INDEX, 0, EARLIEST), 0);
    assert_eq!(topics::delete_records(&mut connection, TOPIC, 75), (0, 75));
    wait_until("the index to be trimmed", PATIENCE, || {
        connection.list_offset(INDEX, 0, EARLIEST) > 0
    });
    let [start, end] = [EARLIEST, LATEST].map(|it| connection.list_offset(INDEX, 0, it));
    assert_eq!(end - start, 2 * 5);
    broker.kill_and_restart();
    let numbers = broker.connect().read_numbers(75, false);
    assert_eq!(numbers, Vec::from_iter(75..81));
}

#[test]
fn refused_uploads_add_no_records_to_the_index() {
    let Some(s3) = S3::start("refused_uploads_add_no_records_to_the_index") else {
        return;
    };
    s3.follow(|request| {
        if request.starts_with("PUT") {
            Fate::NotFound
        } else {
            Fate::Pass
        }
    });
    let broker = Broker::start_kind(Kind::Ringlog, s3.options().set(INDEX_PARTITIONS, 1));
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..15);
    wait_until("five failed rounds", PATIENCE, || {
        broker.log().matches(TROUBLE).count() >= 5
    });
    assert_eq!(connection.list_offset(INDEX, 0, LATEST), 1);
    s3.follow(|_| Fate::Pass);
    connection.await_remote(10);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..15));
    assert_eq!(s3.keys().len(), 3);
}
