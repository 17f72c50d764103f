//! What all shards of a broker with tiered storage share.

pub(crate) mod ownership;

use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex};

use crate::store::Store;
use crate::tier::catalog::Catalog;
use ownership::Ownership;

pub(crate) struct Tiered {
    pub store: Store,
    pub(super) ownership: Ownership,
    pub(super) catalog: Mutex<Catalog>,
    pub(super) budget: Arc<Budget>,
}

/// The memory for remote records.
#[derive(Default)]
pub(super) struct Budget {
    pub used: AtomicUsize,
    /// The part of that which has no records.
    pub layouts: AtomicUsize,
    /// The loads that wait for memory.
    pub starved: AtomicUsize,
}

impl Tiered {
    pub(crate) fn new(store: Store, ownership: Ownership) -> Tiered {
        Tiered {
            store,
            ownership,
            catalog: Mutex::default(),
            budget: Arc::default(),
        }
    }
}
