use std::time::Duration;

use super::*;
use crate::io::executor::testing::{on_core, run_on_shard};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Message {
    Request { from: Address, number: u32 },
    Reply { from: Address, number: u32 },
}

const TIGHT: MeshBounds = MeshBounds {
    ring_messages: 4,
    parked_messages: 3,
};

fn shard(index: u16) -> Address {
    Address::Shard(ShardId(index))
}

/// Sends `count` requests to every other end and answers theirs, until every request has been answered. Checks that
/// each sender's messages arrive in order.
async fn talk(
    me: Address,
    others: Vec<Address>,
    count: u32,
    ends: (Sender<Message>, Receiver<Message>),
) {
    let (sender, mut receiver) = ends;
    let asking = ask_all(me, others.clone(), count, sender.clone());
    let answering = async {
        let mut requests = std::collections::HashMap::new();
        let mut replies = std::collections::HashMap::new();
        let mut batch = Vec::new();
        let all = count * others.len() as u32;
        let mut seen = 0;
        while seen < 2 * all {
            receiver.recv_batch(&mut batch).await;
            for message in batch.drain(..) {
                seen += 1;
                let (expected, number) = match message {
                    Message::Request { from, number } => {
                        sender.reply(from, Message::Reply { from: me, number });
                        (requests.entry(from).or_insert(0), number)
                    }
                    Message::Reply { from, number } => (replies.entry(from).or_insert(0), number),
                };
                assert_eq!(*expected, number, "{message:?}");
                *expected += 1;
            }
        }
        // The last replies may still be parked: wait until they are sent.
        while sender.parked() > 0 {
            let more = receiver.recv_batch(&mut batch);
            let look = async { futures_lite::future::yield_now().await };
            futures_lite::future::or(more, look).await;
        }
    };
    futures_lite::future::zip(asking, answering).await;
}

async fn ask_all(me: Address, others: Vec<Address>, count: u32, sender: Sender<Message>) {
    for number in 0..count {
        for other in &others {
            sender
                .send(*other, Message::Request { from: me, number })
                .await;
        }
    }
}

fn soak(shards: usize, count: u32, bounds: MeshBounds) {
    let ends = connect::<Message>(shards, bounds).unwrap();
    let mut addresses: Vec<_> = ends.shards.iter().map(Endpoint::address).collect();
    addresses.push(ends.control.address());
    let others = |me: Address| -> Vec<_> {
        addresses
            .iter()
            .copied()
            .filter(|other| *other != me)
            .collect()
    };
    let threads: Vec<_> = ends
        .shards
        .into_iter()
        .enumerate()
        .map(|(index, end)| {
            let (me, others) = (end.address(), others(end.address()));
            on_core(index, move || async move {
                talk(me, others, count, end.open_on_shard().unwrap()).await;
            })
        })
        .collect();
    let others = others(Address::Control);
    on_tokio(async move {
        let ends = ends.control.open_on_tokio().unwrap();
        talk(Address::Control, others, count, ends).await;
    });
    for thread in threads {
        thread.join().unwrap();
    }
}

fn on_tokio<F: Future<Output = T>, T>(future: F) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(future)
}

/// All rings are nearly always full. A lost wake-up or a deadlock would hang this test.
#[test]
fn everybody_talks_to_everybody_through_full_rings() {
    soak(3, 5_000, TIGHT);
}

#[test]
fn everybody_talks_to_everybody_through_roomy_rings() {
    soak(2, 20_000, MeshBounds::for_shards(2));
}

/// One message at a time, so that both ends fall asleep between any two.
#[test]
fn hop_soak() {
    const ROUNDS: u32 = 3_000;
    let mut ends = connect::<u32>(2, TIGHT).unwrap();
    let second = ends.shards.pop().unwrap();
    let first = ends.shards.pop().unwrap();
    let echo = on_core(1, move || async move {
        let (sender, mut receiver) = second.open_on_shard().unwrap();
        let mut batch = Vec::new();
        for _ in 0..ROUNDS {
            receiver.recv_batch(&mut batch).await;
            batch
                .drain(..)
                .for_each(|number| sender.reply(shard(0), number));
        }
    });
    run_on_shard(move || async move {
        let (sender, mut receiver) = first.open_on_shard().unwrap();
        let mut batch = Vec::new();
        for number in 0..ROUNDS {
            sender.try_send(shard(1), number).unwrap();
            receiver.recv_batch(&mut batch).await;
            assert_eq!(std::mem::take(&mut batch), [number]);
        }
    });
    echo.join().unwrap();
}

#[test]
fn requests_are_held_back_and_replies_are_not() {
    let mut ends = connect::<u32>(2, TIGHT).unwrap();
    let receiver_end = ends.shards.pop().unwrap();
    let end = ends.shards.pop().unwrap();
    run_on_shard(move || async move {
        let (sender, _receiver) = end.open_on_shard().unwrap();
        let (to, room) = (shard(1), TIGHT.ring_messages + TIGHT.parked_messages);
        for number in 0..room as u32 {
            sender.try_send(to, number).unwrap();
        }
        assert_eq!(sender.try_send(to, 99), Err(Full(99)));
        assert!(
            futures_lite::future::poll_once(sender.send(to, 99))
                .await
                .is_none()
        );
        sender.reply(to, 7);
        assert_eq!(sender.parked(), TIGHT.parked_messages + 1);
        // Rings to other ends have room.
        sender.try_send(Address::Control, 1).unwrap();
    });
    drop(receiver_end);
}

#[test]
fn senders_that_share_a_bit_are_all_heard() {
    let ends = connect::<u32>(70, TIGHT).unwrap();
    on_tokio(async move {
        let (_sender, mut receiver) = ends.control.open_on_tokio().unwrap();
        let senders = [1, 63, 65, 69];
        for (number, end) in (0..).zip(ends.shards) {
            if senders.contains(&number) {
                let (sender, _receiver) = end.open_on_tokio().unwrap();
                sender.try_send(Address::Control, number).unwrap();
            }
        }
        let mut batch = Vec::new();
        receiver.recv_batch(&mut batch).await;
        batch.sort_unstable();
        assert_eq!(batch, senders);
    });
}

#[test]
fn a_dropped_wait_loses_no_message() {
    let mut ends = connect::<u32>(1, TIGHT).unwrap();
    let end = ends.shards.pop().unwrap();
    let control = ends.control;
    let shard_thread = on_core(0, move || async move {
        let (_sender, mut receiver) = end.open_on_shard().unwrap();
        let mut batch = Vec::new();
        while batch.len() < 500 {
            let nap = crate::io::alarm::sleep(Duration::from_micros(50));
            futures_lite::future::or(receiver.recv_batch(&mut batch), nap).await;
        }
        batch
    });
    on_tokio(async move {
        let (sender, mut receiver) = control.open_on_tokio().unwrap();
        let sending = async {
            for number in 0..500 {
                sender.send(shard(0), number).await;
                tokio::time::sleep(Duration::from_micros(20)).await;
            }
            while sender.parked() > 0 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        let mut none = Vec::new();
        futures_lite::future::or(sending, receiver.recv_batch(&mut none)).await;
    });
    assert_eq!(shard_thread.join().unwrap(), (0..500).collect::<Vec<_>>());
}

/// Runs a test with the sender of one end, and both sides of another end.
fn between_two(test: impl AsyncFnOnce(Sender<u32>, Sender<u32>, Receiver<u32>) + Send + 'static) {
    run_on_shard(move || async move {
        let ends = connect(2, TIGHT).unwrap().shards.into_iter();
        let mut ends = ends.map(|it| it.open_on_shard().unwrap());
        let ((sender, _), (own, receiver)) = ends.next().zip(ends.next()).unwrap();
        test(sender, own, receiver).await;
    });
}

/// Receives one batch in a task of its own, which is asleep when this returns. With `polls`, deferred messages may wait for ever.
async fn asleep(mut receiver: Receiver<u32>, polls: bool) -> crate::io::executor::Task<Vec<u32>> {
    let mut task = crate::io::executor::spawn(async move {
        let mut batch = Vec::new();
        match polls {
            true => {
                receiver
                    .recv_batch_until(&mut batch, std::future::pending())
                    .await
            }
            false => receiver.recv_batch(&mut batch).await,
        }
        batch
    });
    assert_sleeps(&mut task).await;
    task
}

async fn assert_sleeps(task: &mut crate::io::executor::Task<Vec<u32>>) {
    crate::io::alarm::sleep(Duration::from_millis(10)).await;
    assert_eq!(futures_lite::future::poll_once(task).await, None);
}

#[test]
fn only_the_last_holder_of_a_shared_wake_up_wakes_the_receiver() {
    between_two(async |sender, own, receiver| {
        // Counters are reused, but never while another request holds them.
        let _earlier = Vec::from_iter((0..600).map(|_| own.shared_wake()).step_by(2));
        let mut task = asleep(receiver, false).await;
        for (number, wake) in (0..).zip(vec![own.shared_wake(); 3]) {
            assert_sleeps(&mut task).await;
            sender.reply_with(shard(1), number, Wake::Never);
            drop(wake);
        }
        assert_eq!(task.await, [0, 1, 2]);
    });
}

#[test]
fn a_full_ring_wakes_the_receiver_in_any_case() {
    between_two(async |sender, _, receiver| {
        let task = asleep(receiver, false).await;
        (0..5).for_each(|it| sender.reply_with(shard(1), it, Wake::Never));
        assert_eq!(task.await, [0, 1, 2, 3]);
    });
}

#[test]
fn a_deferred_message_waits_only_while_the_receiver_polls() {
    between_two(async |sender, _, receiver| {
        let mut task = asleep(receiver, true).await;
        sender.reply_with(shard(1), 0, Wake::UnlessPolling);
        assert_sleeps(&mut task).await;
        sender.reply(shard(1), 1);
        assert_eq!(task.await, [0, 1]);
    });
    between_two(async |sender, _, mut receiver| {
        receiver.recv_batch_until(&mut Vec::new(), async {}).await;
        let task = asleep(receiver, false).await;
        sender.reply_with(shard(1), 0, Wake::UnlessPolling);
        assert_eq!(task.await, [0]);
    });
}
