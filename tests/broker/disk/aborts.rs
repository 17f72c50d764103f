//! Aborted transactions on a full disk.

use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use super::*;
use crate::common::codes::BROKER_RESOURCE;
use crate::common::history::now_ms;
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::{fetch_request, text};

/// Only a roll or a shutdown writes the aborts of the newest segment, so a start after a crash needs space for them.
#[test]
fn a_start_on_a_full_disk_knows_the_aborts() {
    let Some((mut broker, _mount)) = small_disk("a_start_on_a_full_disk_knows_the_aborts") else {
        return;
    };
    let mut connection = broker.connect();
    let verification = "transaction.partition.verification.enable";
    connection.configure(BROKER_RESOURCE, "", verification, Some("false"));
    connection.create_topic("t", 1, &[]);
    let open = BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(0), 0);
    let mut open = open.transactional();
    open.push(TimestampMs(now_ms()), None, None, &[]);
    let request = produce_request("t", 0, -1, open.build().expect("a batch").into());
    let response = connection.call(7, &request.with_transactional_id(Some(text("id").into())));
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    // The shutdown leaves index files, which the newest segment depends on.
    broker.stop_and_restart();
    let mut connection = broker.connect();
    assert_eq!(write_marker(&mut connection, marker("t", 7)), 0);
    broker.kill();
    let ballast = mount::fill_without_spare(&broker.data_dir());
    for has_space in [false, true] {
        if has_space {
            std::fs::remove_file(&ballast).expect("a file of ours");
        }
        broker.restart();
        let request = fetch_request("t", 0, 0, 1 << 20).with_isolation_level(1);
        let response = broker.connect().call(11, &request);
        let part = &response.responses[0].partitions[0];
        let aborted = part.aborted_transactions.iter().flatten();
        let aborted: Vec<_> = aborted
            .map(|it| (it.producer_id.0, it.first_offset))
            .collect();
        assert_eq!((part.error_code, aborted), (0, vec![(7, 0)]));
        assert!(
            broker
                .data_dir()
                .join(format!("t-0/{:020}.index", 0))
                .exists()
        );
        broker.kill();
    }
}
