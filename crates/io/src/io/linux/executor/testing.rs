//! Shards for tests. `RINGLOG_IO` chooses their back end, as it does for a broker.

use super::{ShardThread, allowed_cores, spawn_shard_at};
use crate::io::backend::{Backend, Seat};

/// Runs a future on a new shard thread, and returns its result.
pub fn run_on_shard<G, F, T>(factory: G) -> T
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    on_core(0, factory).join().unwrap()
}

/// Starts a shard thread on the n-th allowed core. After the last core, it begins again at the first one.
pub(crate) fn on_core<G, F, T>(index: usize, factory: G) -> ShardThread<T>
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    let cores = allowed_cores().unwrap();
    let seat = Seat {
        core: Some(cores[index % cores.len()]),
        backend: Backend::named(&std::env::var("RINGLOG_IO").unwrap_or_default()),
    };
    spawn_shard_at(seat, "test", factory).unwrap()
}
