//! One wrong file neither deletes records nor brings deleted ones back.

use std::fs;

use crate::common::broker::Kind;
use crate::common::wire::{EARLIEST, batch};
use crate::common::{Broker, Options, topics};

const CHECKPOINT: &str = "log-start-offset-checkpoint";
const EPOCHS: &str = "t-0/leader-epoch-checkpoint";
const OWN: &str = "t-0/log-start";

/// A stopped broker with the offsets 1 to 9 in `t`.
fn trimmed() -> Broker {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    for _ in 0..10 {
        assert_eq!(connection.produce("t", 0, batch(&[b"record"])).0, 0);
    }
    assert_eq!(topics::delete_records(&mut connection, "t", 1), (0, 1));
    broker.terminate("TERM");
    broker
}

fn edit(broker: &Broker, name: &str, from: &str, to: &str) {
    let path = broker.data_dir().join(name);
    let text = fs::read_to_string(&path).expect("a file");
    assert!(text.contains(from), "{text}");
    fs::write(path, text.replacen(from, to, 1)).expect("writable");
}

/// The start after a restart. A crash follows, so that only this start can have repaired the files.
fn start(broker: &mut Broker) -> i64 {
    broker.restart();
    let start = broker.connect().list_offset("t", 0, EARLIEST);
    broker.kill();
    start
}

#[test]
fn a_wrong_digit_deletes_no_records() {
    let mut broker = trimmed();
    for (name, from, to) in [
        (CHECKPOINT, "t 0 1\n", "t 0 9\n"),
        (OWN, "1 ", "9 "),
        (EPOCHS, "0 1\n", "0 9\n"),
    ] {
        edit(&broker, name, from, to);
        assert_eq!(start(&mut broker), 1, "{name}");
    }
}

#[test]
fn a_lost_file_brings_no_records_back() {
    let mut broker = trimmed();
    for name in [CHECKPOINT, OWN, CHECKPOINT, EPOCHS] {
        fs::remove_file(broker.data_dir().join(name)).expect("a file");
        assert_eq!(start(&mut broker), 1, "{name}");
    }
}

/// Kafka and earlier releases change only these two files.
#[test]
fn a_start_that_another_broker_has_moved_counts() {
    let mut broker = trimmed();
    for (from, to) in [(1, 5), (5, 0)] {
        let [old, new] = [from, to].map(|it| format!(" {it}\n"));
        edit(&broker, CHECKPOINT, &old, &new);
        edit(&broker, EPOCHS, &old, &new);
        assert_eq!(start(&mut broker), to);
    }
}
