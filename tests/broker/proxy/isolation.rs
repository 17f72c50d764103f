//! Consumers with `read_committed`.

use serde_json::json;

use super::{Consumer, NOTHING, options, partitions, start, write};
use crate::common::transactions::{begin_transaction, end_request};
use crate::common::{PATIENCE, wait_until};

#[test]
fn read_committed_skips_aborted_records_and_waits_for_open_transactions() {
    let options = options()
        .set("ringlog.proxy.consumer.isolation.level", "read_committed")
        .set("transaction.state.log.num.partitions", 1);
    let (broker, http) = start(options, 1);
    let consumer = |group: &str, settings| {
        let consumer = Consumer::new(&http, group, settings);
        consumer.ok("POST /assignments", partitions(&[0]));
        consumer
    };
    let end = |id: &str, producer: &_, commits| {
        let request = end_request(id, producer, commits);
        assert_eq!(broker.connect().call(3, &request).error_code, 0);
    };
    write(&http, 0, &[1]);
    // The value of a transaction's record is its ID.
    let [aborted, committed] = ["2", "3"].map(|id| begin_transaction(&broker, "t", id, true));
    write(&http, 0, &[4]);
    let eager = consumer("eager", json!({"isolation.level": "read_uncommitted"}));
    assert_eq!(eager.values(4), [1, 2, 3, 4]);
    let careful = consumer("careful", json!({}));
    assert_eq!(careful.values(1), [1]);
    assert!(careful.poll().is_empty());
    // The end is before the open transactions.
    let late = consumer("late", json!({"isolation.level": "READ_COMMITTED"}));
    late.ok("POST /positions/end", partitions(&[0]));

    end("2", &aborted, false);
    end("3", &committed, true);
    for consumer in [&careful, &late] {
        assert_eq!(consumer.values(2), [3, 4]);
    }
    wait_until("a position after the markers", PATIENCE, || {
        assert!(careful.poll().is_empty());
        careful.ok("POST /offsets", NOTHING);
        careful.committed(&[0]) == [6]
    });
    http.refused(
        "POST /consumers/g",
        json!({"isolation.level": "serializable"}),
        42204,
    );
}
