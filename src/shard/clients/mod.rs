//! The tasks that serve the connections of clients. Their state is in [`peers`](super::peers).

pub mod admission;
pub mod certificates;
pub mod connection;
mod errors;
mod refusals;
pub(super) mod streams;
mod timings;

// The released paths of that state.
pub use super::peers::{
    Clients, allowance, arrivals, peer, pressure, quotas, registry, session, share_sessions,
};
