//! The commands on a broker with damaged files.

use std::fs;

use crate::command_line::run;
use crate::common::broker::Kind;
use crate::common::{Broker, Options};

#[test]
fn damage_is_reported_and_hides_nothing_else() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
    for topic in ["changed", "offline"] {
        assert!(run(&broker, &format!("topic create {topic}"), "").ends_with('0'));
        for line in ["sound\n", "amount=100\n"] {
            assert!(run(&broker, &format!("produce {topic}"), line).ends_with('0'));
        }
    }
    broker.terminate("TERM");
    let segment = |topic: &str| (broker.data_dir()).join(format!("{topic}-0/{:020}.log", 0));
    let mut bytes = fs::read(segment("changed")).expect("a segment");
    let at = bytes.windows(4).position(|it| it == b"=100");
    bytes[at.expect("the value") + 1] = b'9';
    fs::write(segment("changed"), bytes).expect("a segment");
    fs::write(segment("offline"), b"").expect("a segment");
    broker.restart();

    let status = run(&broker, "status", "");
    assert!(
        status.contains("1 partitions are offline") && status.ends_with('1'),
        "{status}"
    );
    let topics = run(&broker, "topic", "");
    assert!(
        topics.contains("changed") && topics.ends_with('0'),
        "{topics}"
    );
    let read = run(&broker, "consume changed --from earliest", "");
    assert!(read.starts_with("sound\n"), "{read}");
    assert!(!read.contains("amount") && read.ends_with('1'), "{read}");
}
