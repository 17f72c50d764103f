//! Receives the messages of other threads. While the disk is saturated, appends would only queue behind the writes in flight. So the
//! shard then collects pipelined appends when a write ends, instead of being woken for each one.

use std::rc::Rc;
use std::time::Duration;

use futures_lite::future::or;

use crate::io::alarm::Alarm;
use crate::io::executor::yield_to_io;
use crate::limits::{MESH_POLL_US_MAX, MESH_POLL_US_MIN, MESH_TURNS};
use crate::mesh::{Receiver, Wake};
use crate::node::calls::Message;
use crate::shard::Shard;
use crate::shard::storage::Storage;

/// Handles messages until the control thread starts the shutdown.
pub(super) async fn serve(shard: &Rc<Shard>, receiver: &mut Receiver<Message>) {
    let (storage, mut batch, mut turns) = (&shard.partitions.storage, Vec::new(), 0);
    // Set from the first deferrable append until the shard has no reason to poll.
    let mut alarm: Option<Alarm> = None;
    while !shard.draining.get() {
        turns = (turns + 1) % MESH_TURNS;
        if turns == 0 {
            // While messages keep arriving, this task would never wait. Other tasks of the core need their turn,
            // too.
            yield_to_io().await;
        }
        match alarm
            .as_ref()
            .and_then(|it| Some((it, poll_interval(storage)?)))
        {
            Some((alarm, interval)) => {
                alarm.set(Some(interval));
                let is_idle = storage.queue.until(|| storage.acks.is_empty());
                receiver
                    .recv_batch_until(&mut batch, or(alarm.rung(), is_idle))
                    .await;
                alarm.set(None);
            }
            None => {
                alarm = None;
                receiver.recv_batch(&mut batch).await;
            }
        }
        alarm.take_if(|_| batch.is_empty());
        let has_deferrable = batch.iter().any(|it| {
            matches!(
                it,
                Message::Part {
                    wake: Wake::UnlessPolling,
                    ..
                }
            )
        });
        for message in batch.drain(..) {
            shard.take_message(message);
        }
        storage.pump();
        if has_deferrable && poll_interval(storage).is_some() {
            alarm.get_or_insert_default();
        }
    }
}

/// The longest delay of a pipelined append: half of the time of a disk operation. `None` if the disk is fast, or no append waits.
fn poll_interval(storage: &Storage) -> Option<Duration> {
    let us = (storage.queue.latency_us() / 2).min(MESH_POLL_US_MAX);
    (us >= MESH_POLL_US_MIN && !storage.acks.is_empty()).then(|| Duration::from_micros(us))
}
