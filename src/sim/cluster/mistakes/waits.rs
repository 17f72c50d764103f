//! Waits for the cluster, in simulated time.

use crate::io::clock;
use crate::sim::client::pause;
use crate::sim::world::SECOND_US;

/// The time within which everything must happen that a healthy cluster does by itself.
const PATIENCE_US: u64 = 180 * SECOND_US;

/// Repeats a step until it has a result.
///
/// # Panics
/// If that takes longer than a healthy cluster needs.
pub(super) async fn retry<T>(what: &str, step: impl AsyncFn() -> Option<T>) -> T {
    let deadline_us = clock::mono_us() + PATIENCE_US;
    loop {
        if let Some(result) = step().await {
            return result;
        }
        assert!(clock::mono_us() < deadline_us, "waited in vain for {what}");
        pause(300).await;
    }
}

pub(super) async fn wait_until(what: &str, holds: impl Fn() -> bool) {
    retry(what, async || holds().then_some(())).await;
}
