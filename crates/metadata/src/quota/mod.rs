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

pub use bucket::{Bucket, Rate};
pub use buckets::{BucketKey, Buckets, Copies};
pub use connections::{ConnectionCounts, ConnectionLimits, Counted, Excess, Limits};
pub use entity::{CLIENT_ID, ClientQuotas, Entity, Filter, IP, NameFilter, Quota, USER};
pub use strangers::Strangers;
