//! The broker as a guest: on hosts that refuse things, beside other processes, and in the network as Java would be.

mod backends;
mod listeners;
mod manners;

use crate::common::history::read_all;
use crate::common::wire::batch;
use crate::common::{Broker, deps, is_ringlog};

/// True if the test is not for this broker, or lacks the Python that installs seccomp filters.
fn skips(test: &str) -> bool {
    if !deps::on_path("python3") {
        deps::skip(test, "Python");
    }
    !is_ringlog() || !deps::on_path("python3")
}

/// Small batches go to the journal and large ones to their segment. After the kill, reads come from the files.
fn keeps_records(broker: &mut Broker) {
    let mut connection = broker.connect();
    connection.create_topic("kept", 2, &[]);
    for offset in 0..100 {
        let value = vec![7; if offset % 25 == 24 { 200_000 } else { 10 }];
        for partition in 0..2 {
            assert_eq!(
                connection.produce("kept", partition, batch(&[&value])),
                (0, offset)
            );
        }
    }
    broker.kill_and_restart();
    for partition in 0..2 {
        assert_eq!(
            read_all(&mut broker.connect(), "kept", partition).len(),
            100
        );
    }
    assert!(broker.terminate("TERM").success());
    assert!(!broker.log().contains("ERROR"), "{}", broker.log());
}
