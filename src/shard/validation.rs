//! The shard's side of the registry's validation. Other threads check the batches, and the shard only waits for their verdicts.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::sync::atomic::Ordering;

use crate::access::Access;
use crate::node::services::{Delivery, RegistryLink, Submission, Validated, Verdicts};
use crate::shard::calls::oneshot::{Receiver, Sender, oneshot};

pub(crate) struct Validation {
    pub(super) link: RegistryLink,
    /// A copy, so that a produce takes no lock.
    topics: RefCell<Validated>,
    changes_seen: Cell<u64>,
    waiting: RefCell<HashMap<u64, Sender<Verdicts>>>,
}

impl Validation {
    pub(super) fn new(link: RegistryLink) -> Validation {
        Validation {
            topics: link.validator.topics().into(),
            link,
            changes_seen: Cell::new(0),
            waiting: RefCell::default(),
        }
    }

    pub(super) fn is_wanted_for(&self, topic: &str) -> bool {
        let changes = self.link.validator.changes().load(Ordering::Acquire);
        if self.changes_seen.replace(changes) != changes {
            self.topics.replace(self.link.validator.topics());
        }
        self.topics.borrow().has(topic)
    }

    /// `number` must be new. The check goes on if the receiver is dropped.
    pub(super) fn submit(
        &self,
        number: u64,
        producer: Access,
        submission: Submission,
    ) -> Receiver<Verdicts> {
        let ((sender, receiver), inbox) = (oneshot(), self.link.inbox.clone());
        self.waiting.borrow_mut().insert(number, sender);
        self.link.validator.clone().submit_as(
            producer,
            submission,
            Box::new(move |verdicts| inbox.put(Delivery::Verdicts(number, verdicts))),
        );
        receiver
    }

    pub(super) fn deliver(&self, number: u64, verdicts: Verdicts) {
        let waiting = self.waiting.borrow_mut().remove(&number);
        waiting
            .into_iter()
            .zip([verdicts])
            .for_each(|(sender, verdicts)| sender.send(verdicts));
    }
}
