//! A closed connection leaves nothing in the kernel. Resident memory and descriptors do not show such a leak.

use std::time::Duration;

use crate::common::proc::watches;
use crate::common::wire::{Connection, introduction};
use crate::common::{Broker, Options, is_ringlog, wait_until};

const LIMIT: Duration = Duration::from_secs(30);
const CONNECTIONS: usize = 300;

/// Listeners, timers and the queues between threads have watches, too.
const OTHER_WATCHES_MAX: usize = 50;

#[test]
fn closed_connections_are_no_longer_watched() {
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let request = introduction("test", "1");
    let closes_cleanly = |_: &mut Connection| {};
    let resets = |it: &mut Connection| {
        it.send(3, &request);
        it.stream().peek(&mut [0]).expect("an unread answer");
    };
    let is_closed_by_broker = |it: &mut Connection| {
        it.send_raw(&[0xff; 64]);
        it.hear(LIMIT);
    };
    let endings: [&dyn Fn(&mut Connection); 3] = [&closes_cleanly, &resets, &is_closed_by_broker];
    for end in endings {
        let mut connections = Vec::from_iter((0..CONNECTIONS).map(|_| broker.connect()));
        for connection in &mut connections {
            connection.call(3, &request);
        }
        wait_until("a watch for each connection", LIMIT, || {
            watches(broker.pid()) >= CONNECTIONS
        });
        connections.iter_mut().for_each(end);
        drop(connections);
        // The kernel shows nothing of a ring that is busy, so one low count proves nothing.
        wait_until("the watches to end", LIMIT, || {
            (0..10).all(|_| watches(broker.pid()) <= OTHER_WATCHES_MAX)
        });
    }
}
