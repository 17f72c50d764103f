//! Client quotas: how much of the broker a client may use.
//!
//! [`ClientQuotas`] are the limits that administrators have set (KIP-546). A [`Bucket`] counts what a client uses, on all
//! cores together. [`ConnectionCounts`] does the same for open connections. A `Budget` shares memory between principals.

mod bucket;
mod buckets;
#[doc(hidden)]
pub mod budget;
mod connections;
mod entity;
#[doc(hidden)]
pub mod limit;
#[doc(hidden)]
pub mod peak;
mod strangers;

pub use bucket::Bucket;
pub use buckets::{BucketKey, Buckets};
pub use connections::{ConnectionCounts, Counted, Excess};
pub use entity::{CLIENT_ID, ClientQuotas, Entity, Filter, IP, NameFilter, USER};
pub use ringlog_config::connections::{ConnectionLimits, Limits};
pub use ringlog_config::quota::{Copies, Quota, Rate};
pub use strangers::Strangers;
