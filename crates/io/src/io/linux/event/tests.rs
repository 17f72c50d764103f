use std::sync::Arc;
use std::sync::mpsc;

use super::*;
use crate::io::executor::testing::on_core;

/// A lost wake-up would hang this test.
#[test]
fn a_foreign_thread_wakes_a_sleeping_shard_every_time() {
    const ROUNDS: u32 = 2_000;
    let event = Arc::new(EventFd::new().unwrap());
    let (answer, answers) = mpsc::channel();
    let rung = event.clone();
    let shard = on_core(0, move || async move {
        let waiter = EventWaiter::new(&rung).unwrap();
        for round in 0..ROUNDS {
            waiter.rung().await;
            answer.send(round).unwrap();
        }
    });
    for round in 0..ROUNDS {
        event.ring();
        assert_eq!(answers.recv().unwrap(), round);
    }
    shard.join().unwrap();
}
