//! One wrong file neither deletes records nor brings deleted ones back.

use std::fs;

use crate::common::broker::Kind;
use crate::common::wire::{EARLIEST, batch, produce_to_all};
use crate::common::{Broker, Options, deps, topics};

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

/// Two slow syncs for each partition would outlast the patience of the connection.
#[test]
fn many_partitions_share_the_syncs_of_their_starts() {
    const PARTITIONS: i32 = 200;
    let home = tempfile::tempdir().expect("a temporary directory");
    let mut options = Options::default().one_shard();
    let library = deps::preload_library("tests/broker/quorum/slow_syncs.c", home.path());
    options.starter = vec!["env".to_owned(), format!("LD_PRELOAD={library}")];
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("t", PARTITIONS, &[]);
    connection.call(
        7,
        &produce_to_all("t", PARTITIONS, -1, batch(&[b"a", b"b", b"c"])),
    );
    let mut trim_to = |offset| {
        let mut request = topics::delete_records_request("t", offset);
        let first = request.topics[0].partitions[0].clone();
        let all = (0..PARTITIONS).map(|it| first.clone().with_partition_index(it));
        request.topics[0].partitions = all.collect();
        let answers = connection.call(2, &request).topics.remove(0).partitions;
        assert!(answers.iter().all(|it| it.low_watermark == offset));
    };
    // This gives each partition its files.
    trim_to(1);
    fs::write(format!("/proc/{}/cwd/slow", broker.pid()), "").expect("writable");
    trim_to(2);
    let stored = fs::read_to_string(broker.data_dir().join(OWN)).expect("a file");
    assert!(stored.starts_with("2 "), "{stored}");
}
