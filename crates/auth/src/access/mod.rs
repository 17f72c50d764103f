//! Access control: who a client is, and what it may do.
//!
//! [`Acls`] are the rules that administrators have set. [`Access`] applies them to one request, as Kafka's
//! `StandardAuthorizer` does.

mod acl;
mod acls;
mod audit;
mod client;
mod host;
pub mod names;
mod patterns;
mod principal;
mod resource;

#[cfg(test)]
mod tests;

pub use acl::{ALL_OPERATIONS, ALLOW, ANY, Acl, AclFilter, DENY, LITERAL, PREFIXED, WILDCARD};
pub use acls::Acls;
pub use audit::{LOGGER, Line, Witness};
pub use client::{Access, Authorizer, Client};
pub use host::Range;
#[doc(hidden)]
pub use host::RangeError;
pub use principal::Principal;
pub use resource::{CLUSTER, OPERATIONS_NOT_ASKED, Operation, Operations, ResourceType};
