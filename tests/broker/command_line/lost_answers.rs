//! Changes whose answer is lost between the controller and the broker, which then repeats them.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::topics;
use crate::common::wire::read_frame;

const ENVELOPE: i16 = 58;
const CREATE_TOPICS: i16 = 19;
const TOPIC_ALREADY_EXISTS: i16 = 36;

/// True for an Envelope, unless it has a CreateTopics request with `validate_only`.
fn is_change(frame: &[u8]) -> bool {
    let number = |at: usize| i16::from_be_bytes([frame[at], frame[at + 1]]);
    if number(4) != ENVELOPE {
        return false;
    }
    // The client id and empty tagged fields precede the request, whose length plus one is a varint of one or two bytes.
    let at = 15 + usize::from(number(12).unsigned_abs());
    let (start, len) = match usize::from(frame[at]) {
        short @ ..0x80 => (at + 1, short - 1),
        low => (at + 2, (low & 0x7f) + (usize::from(frame[at + 1]) << 7) - 1),
    };
    number(start) != CREATE_TOPICS || frame[start + len - 2] == 0
}

/// Passes requests on. If `loses_next` is set, the controller makes the next change, but its answer is lost.
fn relay(mut node: TcpStream, to: SocketAddr, loses_next: &AtomicBool) -> io::Result<()> {
    let mut controller = TcpStream::connect(to)?;
    loop {
        let request = read_frame(&mut node)?;
        let is_lost = is_change(&request) && loses_next.swap(false, Ordering::SeqCst);
        controller.write_all(&request)?;
        let answer = read_frame(&mut controller)?;
        if is_lost {
            return Ok(());
        }
        node.write_all(&answer)?;
    }
}

/// A controller, and broker 1, which reaches it through a relay.
fn start(loses_next: Arc<AtomicBool>) -> Cluster {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let relayed = listener.local_addr().expect("bound");
    let (controller, broker) = (free_address(), free_address());
    thread::spawn(move || {
        for node in listener.incoming().flatten() {
            let loses_next = loses_next.clone();
            thread::spawn(move || relay(node, controller, &loses_next));
        }
    });
    let both = format!("controller.quorum.bootstrap.servers={relayed}\nlog.dirs=data\n");
    let mut cluster = Cluster::empty();
    let own = format!(
        "{both}process.roles=controller\nlisteners=CONTROLLER://{controller}\nadvertised.listeners=CONTROLLER://{relayed}\n"
    );
    cluster.add(CONTROLLER, controller, &own);
    let own = format!("{both}process.roles=broker\nlisteners=PLAINTEXT://{broker}\n");
    cluster.add(1, broker, &own);
    cluster.start(&[CONTROLLER, 1]);
    cluster
}

#[test]
fn a_repeated_change_succeeds_only_if_it_was_needed() {
    let loses_next = Arc::new(AtomicBool::new(false));
    let cluster = start(loses_next.clone());
    let check = |line: &str, expected: i32, part: &str| {
        loses_next.store(true, Ordering::SeqCst);
        let (code, said) = cluster.run(1, &format!("{line} --timeout 60"));
        assert!(code == expected && said.contains(part), "{line}: {said}");
        assert!(!loses_next.load(Ordering::SeqCst), "{line}: no loss");
    };
    check("topic create t -p 1", 0, "");
    check("topic create t", 1, "TOPIC_ALREADY_EXISTS");
    check("topic grow t 2", 0, "");
    check("topic grow t 2", 1, "INVALID_PARTITIONS");

    let (code, said) = cluster.run(1, "backup saved t --timeout 60");
    assert_eq!(code, 0, "{said}");
    check("restore saved --as again --yes", 0, "");
    check("topic delete t --yes", 0, "");

    // Other clients get the result of the repetition, as from Kafka.
    loses_next.store(true, Ordering::SeqCst);
    let code = topics::create(&mut cluster.connect(1), "other", 1);
    assert_eq!(code, TOPIC_ALREADY_EXISTS);
}
