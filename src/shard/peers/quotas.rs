//! The quotas of clients as a shard knows them. `api/quotas.rs` has the rules.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::MonoMs;
use crate::io::clock::mono_us;
use crate::metadata::ClusterImage;
use crate::quota::Buckets;
use crate::shard::peers::allowance::ClientBuckets;
use crate::shard::peers::peer::Peer;

/// The quotas as a shard knows them.
pub struct Quotas {
    pub(crate) buckets: Arc<Buckets>,
    limits_clients: Cell<bool>,
    pub(crate) limits_addresses: Cell<bool>,
    /// Counts the changes of quotas.
    pub(crate) edition: Cell<u64>,
}

impl Quotas {
    /// No quotas yet.
    pub fn new(buckets: Arc<Buckets>) -> Quotas {
        Quotas {
            buckets,
            limits_clients: Cell::new(false),
            limits_addresses: Cell::new(false),
            edition: Cell::new(0),
        }
    }

    /// True if any user or client id has a quota.
    pub fn limits_clients(&self) -> bool {
        self.limits_clients.get()
    }

    /// Takes over the quotas of a new image.
    pub fn renew(&self, image: &ClusterImage) {
        self.limits_clients.set(image.quotas().limits_clients());
        self.limits_addresses.set(image.quotas().limits_addresses());
        self.edition.set(self.edition.get() + 1);
    }

    /// Forgets what clients used that have been away for long.
    pub fn forget_idle(&self) {
        self.buckets.forget_idle(mono_us());
    }

    pub(crate) fn of(&self, peer: &Peer) -> Option<Rc<ClientBuckets>> {
        match self.limits_clients() {
            true => peer.allowance.buckets.borrow().clone(),
            false => None,
        }
    }

    /// The time until which a connection is muted.
    pub fn muted_until(&self, peer: &Peer) -> Option<MonoMs> {
        let mute = peer.allowance.mute.get()?;
        (mute.edition == self.edition.get()).then_some(mute.until)
    }
}
