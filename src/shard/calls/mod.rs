//! Calls to other shards: the tasks that wait for responses, and requests that several shards answer.

pub(crate) mod link;
pub(crate) mod links;
pub(crate) mod oneshot;
