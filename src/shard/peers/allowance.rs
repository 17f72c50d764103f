//! The quota state of one connection.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use crate::access::Principal;
use crate::base::MonoMs;
use crate::quota::Bucket;

/// The quota state of a connection. `api/quotas.rs` has the rules.
#[derive(Default)]
pub struct Allowance {
    /// The buckets of the client that sent the last request.
    pub buckets: RefCell<Option<Rc<ClientBuckets>>>,
    pub mute: Cell<Option<Mute>>,
}

/// Nothing is read from a throttled connection until then, unless quotas change before.
#[derive(Clone, Copy)]
pub struct Mute {
    pub until: MonoMs,
    /// The edition of the quotas that the client exceeded.
    pub edition: u64,
}

/// The buckets of a client, for each quota that it has.
pub struct ClientBuckets {
    /// The edition of the quotas that say so.
    pub edition: u64,
    pub principal: Arc<Principal>,
    pub client_id: Option<Rc<str>>,
    pub produce: Option<Arc<Bucket>>,
    pub fetch: Option<Arc<Bucket>>,
    pub request_time: Option<Arc<Bucket>>,
    pub mutations: Option<Arc<Bucket>>,
}
