//! Lets partitions move between shards, in one handover at a time.

use std::collections::VecDeque;
use std::sync::Arc;

use super::controller::Controller;
use crate::base::ShardId;
use crate::mesh::{Address, Sender};
use crate::metadata::ImageUpdate;
use crate::node::calls::Message;
use crate::node::calls::handover::{Handover, IfBusy, Offer, Step};

pub struct Handovers {
    sender: Sender<Message>,
    shards: usize,
    under_way: Option<Handover>,
    /// At most one of each shard.
    waiting: VecDeque<Offer>,
    is_stopping: bool,
}

impl Handovers {
    pub fn new(sender: Sender<Message>, shards: usize) -> Handovers {
        Handovers {
            sender,
            shards,
            under_way: None,
            waiting: VecDeque::new(),
            is_stopping: false,
        }
    }

    /// Takes a shard's step. All images of the controller must have been sent.
    pub fn take(&mut self, step: Step, controller: &mut Controller) {
        match step {
            Step::Ask(offer) if self.under_way.is_some() && offer.if_busy == IfBusy::Refuse => {
                self.answer(offer.handover);
            }
            Step::Ask(offer) => self.waiting.push_back(offer),
            Step::Withdraw(from) => {
                let place = self.waiting.iter().position(|it| it.handover.from == from);
                if let Some(offer) = place.and_then(|it| self.waiting.remove(it)) {
                    self.answer(offer.handover);
                }
            }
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
        while self.under_way.is_none()
            && let Some(offer) = self.waiting.pop_front()
        {
            self.begin(&offer, controller);
        }
    }

    /// Tells the shards to drain, after the handover that is under way. Neither of its shards would close the partition.
    pub fn drain_shards(&mut self) {
        self.is_stopping = true;
        if self.under_way.is_none() {
            self.tell_all(|| Message::Drain);
        }
    }

    fn begin(&mut self, offer: &Offer, controller: &mut Controller) {
        let (image, handover) = (controller.image(), offer.handover);
        // A later image may have changed a partition since its owner has judged it.
        let may_begin = !self.is_stopping && image.version() == offer.version;
        let next = may_begin.then(|| image.with_owner(&offer.partitions, handover.to));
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
