use super::*;
use crate::base::Offset;
use crate::io::executor::yield_to_io;
use crate::io::timer::sleep;
use crate::node::calls::shard::WatchJob;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::handover::tests::{PARTITIONS, on_two_shards};

#[test]
fn tasks_are_reused_after_replies_and_cancellations_and_a_burst_leaves_few() {
    const CALLS: usize = IDLE_SERVERS_MAX + 100;
    on_two_shards(async |node| {
        let (caller, owner) = (node.shards[0].clone(), node.shards[1].clone());
        let until_busy = async |count| {
            while owner.servers.busy.borrow().len() != count {
                sleep(std::time::Duration::from_millis(1)).await;
            }
        };
        for end in 1..3 {
            let watch = || WatchJob {
                seen: vec![(PARTITIONS[1], Offset(end))],
                follower: None,
                deadline: caller.mono().plus_ms(600_000),
            };
            let mut calls = Vec::from_iter((0..CALLS).map(|_| caller.ask(owner.id, watch())));
            until_busy(CALLS).await;
            assert!(owner.servers.idle.borrow().is_empty());
            let tasks = Vec::from_iter(owner.servers.busy.borrow().values().map(Rc::downgrade));

            calls.truncate(CALLS / 2);
            until_busy(CALLS / 2).await;
            node.produce(PARTITIONS[1]).await;
            for call in calls {
                assert_eq!(call.await, Some(()));
            }
            until_busy(0).await;
            yield_to_io().await;
            assert_eq!(owner.servers.idle.borrow().len(), IDLE_SERVERS_MAX);
            let alive = tasks.iter().filter(|it| it.strong_count() > 0);
            assert!(alive.count() <= IDLE_SERVERS_MAX);
        }
    });
}

/// A coordinator keeps the sender, and with it the waker, until it answers.
#[test]
fn cancelled_calls_may_leave_any_number_of_wakers_behind() {
    on_two_shards(async |node| {
        let (caller, owner) = (node.shards[0].id, &node.shards[1]);
        let senders = Vec::from_iter((0..40_000).map(|token| {
            let (sender, reply) = oneshot();
            let work = BoxedFuture::new(async move { reply.await.unwrap() });
            owner.serve_remote(caller, token, work, None);
            owner.servers.cancel(caller, token);
            sender
        }));
        assert_eq!(owner.servers.idle.borrow().len(), 1);
        drop(senders);
    });
}
