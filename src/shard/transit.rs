//! A shard's part in the [handover](super::handover) that is under way. The control thread allows only one at a time.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use crate::base::MonoMs;
use crate::base::recycle::BoxedFuture;
use crate::io::clock;
use crate::io::condition::Condition;
use crate::metadata::ImageUpdate;
use crate::node::calls::shard::{Call, Reply};
use crate::shard::calls::oneshot::{Sender, oneshot};
use crate::shard::hosted::Hosted;

type Work = BoxedFuture<Reply>;

#[derive(Default)]
pub(super) struct Transit {
    /// Hears of the control thread's answer.
    pub asking: Cell<Option<Sender<()>>>,
    /// The partitions that this shard has offered.
    pub offered: RefCell<Vec<Rc<Hosted>>>,
    /// The fences that this shard has got as one of the two owners, its own included.
    pub fences: Cell<u16>,
    role: Cell<Role>,
    /// The time at which this shard began to hold calls.
    pub holding_since: Cell<Option<MonoMs>>,
    /// Moves are retried until the broker restarts, but their obstacle is not logged again before this time.
    pub next_kept_entries_warning: Cell<Option<MonoMs>>,
    calls: RefCell<Vec<(Call, Sender<Work>)>>,
    /// The images after the one with the new owner. `None` unless they have to wait.
    images: RefCell<Option<Vec<ImageUpdate>>>,
    arrival: Condition,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Role {
    #[default]
    None,
    Expecting,
    /// The parcel is here, but not all fences.
    Received,
}

impl Transit {
    /// True while any call may be meant for a partition that has not arrived.
    #[inline]
    pub(super) fn expects_parcel(&self) -> bool {
        self.role.get() == Role::Expecting
    }

    pub(super) fn has_received(&self) -> bool {
        self.role.get() == Role::Received
    }

    pub(super) fn expect_parcel(&self) {
        if !self.has_received() {
            self.role.set(Role::Expecting);
            self.holding_since.update(|it| it.or(Some(clock::mono())));
        }
    }

    pub(super) async fn until_arrived(&self) {
        self.arrival.until(|| !self.expects_parcel()).await;
    }

    #[cold]
    pub(super) fn hold_call(&self, call: Call) -> Work {
        let (sender, work) = oneshot();
        self.calls.borrow_mut().push((call, sender));
        BoxedFuture::new(async move {
            match work.await {
                Some(work) => work.await,
                None => std::future::pending().await, // The shard has ended.
            }
        })
    }

    /// Has all further images wait for the parcel, because they may change its partition.
    pub(super) fn hold_images(&self) {
        self.images.replace(Some(Vec::new()));
    }

    pub(super) fn release_images(&self) -> Vec<ImageUpdate> {
        self.images.take().unwrap_or_default()
    }

    pub(super) fn offers_coordinator(&self) -> bool {
        self.offered.borrow().iter().any(|it| it.is_internal())
    }

    /// True while requests for a coordinator of this shard may be waiting for the handover, here or at the next owner.
    pub(super) fn delays_coordinators(&self) -> bool {
        self.expects_parcel() || self.fences.get() > 0 && self.offers_coordinator()
    }

    /// Returns the image unless it has to wait.
    pub(super) fn let_pass(&self, update: ImageUpdate) -> Option<ImageUpdate> {
        let mut images = self.images.borrow_mut();
        let Some(waiting) = images.as_mut() else {
            return Some(update);
        };
        waiting.push(update);
        None
    }

    /// The parcel has come. Returns all that has waited for it, in order.
    pub(super) fn receive(&self) -> (Vec<ImageUpdate>, Vec<(Call, Sender<Work>)>) {
        self.role.set(Role::Received);
        self.arrival.notify();
        (self.release_images(), self.calls.take())
    }

    pub(super) fn end(&self) {
        self.role.set(Role::None);
        self.fences.set(0);
    }
}
