//! Brokers that may just have died.
//!
//! Their clients notice that as early as their followers, and ask for metadata at once. An answer that still names the dead leader
//! makes librdkafka wait for a second or two. Ringlog's controllers elect much sooner, so the answer waits for them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use super::Hub;
use crate::base::{MonoMs, NodeId, ShardId};
use crate::io::{clock, timer::sleep};
use crate::limits::{ELECTION_LOOK_MS, ELECTION_PATIENCE_MS, NOTICE_MS};
use crate::metadata::is_ringlog;
use crate::node::calls::Message;

/// Each broker with the end of the wait for it.
#[derive(Default)]
pub(crate) struct Suspects(RefCell<BTreeMap<NodeId, MonoMs>>);

impl Suspects {
    pub(crate) fn add(&self, broker: NodeId) {
        let end = clock::now().mono.plus_ms(ELECTION_PATIENCE_MS);
        self.0.borrow_mut().insert(broker, end);
    }
}

impl Hub {
    /// Tells all shards that a connection to a leader has broken. Kafka's controllers would take too long to wait for.
    pub(crate) fn suspect(self: &Rc<Self>, broker: NodeId) {
        let image = self.image();
        if is_ringlog(image.controller_versions()) {
            self.suspects.add(broker);
            let all = (0..image.shard_count()).map(ShardId);
            all.filter(|it| *it != self.id)
                .for_each(|it| self.send(it, Message::Suspect(broker)));
        }
    }

    /// Gives this broker the time to notice a death that a client has seen first. The sockets of a dying process close one by one.
    pub(crate) async fn await_suspicions(&self) {
        let may_elect = {
            let image = self.image();
            image.brokers().len() > 1 && is_ringlog(image.controller_versions())
        };
        if may_elect {
            sleep(Duration::from_millis(NOTICE_MS)).await;
        }
    }

    /// Waits until the suspects have left the cluster, or their time is up.
    pub(crate) async fn await_elections(&self) {
        let last = self.suspects.0.borrow().values().max().copied();
        while let Some(last) = last {
            let (image, now) = (self.image(), clock::now().mono);
            let is_open =
                |broker: &NodeId, end: &mut MonoMs| now < *end && image.broker(*broker).is_some();
            self.suspects.0.borrow_mut().retain(is_open);
            if now >= last || self.suspects.0.borrow().is_empty() {
                return;
            }
            sleep(Duration::from_millis(ELECTION_LOOK_MS)).await;
        }
    }
}
