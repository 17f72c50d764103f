//! Shards for tests.

use super::{ShardThread, allowed_cores, spawn_shard};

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
    spawn_shard(cores[index % cores.len()], "test", factory).unwrap()
}
