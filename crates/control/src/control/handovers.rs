//! Lets partitions move between shards, one at a time.

use std::sync::Arc;

use super::controller::Controller;
use crate::base::ShardId;
use crate::mesh::{Address, Sender};
use crate::metadata::ImageUpdate;
use crate::node::calls::Message;
use crate::node::calls::handover::{Handover, Step};

pub struct Handovers {
    sender: Sender<Message>,
    shards: usize,
    under_way: Option<Handover>,
    is_stopping: bool,
}

impl Handovers {
    pub fn new(sender: Sender<Message>, shards: usize) -> Handovers {
        Handovers {
            sender,
            shards,
            under_way: None,
            is_stopping: false,
        }
    }

    /// Takes a shard's step. All images of the controller must have been sent.
    pub fn take(&mut self, step: Step, controller: &mut Controller) {
        match step {
            Step::Ask { handover, version } => self.begin(handover, version, controller),
            Step::End => {
                if let Some(ended) = self.under_way.take() {
                    self.answer(ended);
                }
                if self.is_stopping {
                    self.drain_shards();
                }
            }
            _ => debug_assert!(false, "a step of the shards came to the control thread"),
        }
    }

    /// Tells the shards to drain, after the handover that is under way. Neither of its shards would close the partition.
    pub fn drain_shards(&mut self) {
        self.is_stopping = true;
        if self.under_way.is_none() {
            self.tell_all(|| Message::Drain);
        }
    }

    fn begin(&mut self, handover: Handover, version: i64, controller: &mut Controller) {
        let image = controller.image();
        // A later image may have changed the partition since its owner has judged it.
        let may_begin = self.under_way.is_none() && !self.is_stopping && image.version() == version;
        let next = may_begin.then(|| image.with_owner(handover.partition, handover.to));
        let Some(next) = next.flatten() else {
            return self.answer(handover);
        };
        let update = ImageUpdate::between(image, Arc::new(next.clone()));
        controller.amend(|_| Some(next));
        self.under_way = Some(handover);
        self.tell_all(|| Step::Begin(handover, update.clone()).into());
    }

    fn answer(&self, handover: Handover) {
        (self.sender).reply(Address::Shard(handover.from), Step::Answer.into());
    }

    fn tell_all(&self, message: impl Fn() -> Message) {
        for shard in 0..self.shards {
            let shard = Address::Shard(ShardId(shard as u16));
            self.sender.reply(shard, message());
        }
    }
}
