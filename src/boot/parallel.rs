//! Spreads the work of a start over threads. Most of it waits for small reads, of which a disk takes several at a time.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::io::blocking::side_by_side;

/// The results for all items, in their order.
pub(super) fn map<T: Sync, R: Send>(
    items: &[T],
    threads: usize,
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let (next, done) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    side_by_side(threads.min(items.len()), || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let mine = indexes.map_while(|at| Some((at, work(items.get(at)?))));
        let mine: Vec<_> = mine.collect();
        done.lock().expect("no worker panicked").extend(mine);
    });
    let mut done = done.into_inner().expect("no worker panicked");
    done.sort_unstable_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, result)| result).collect()
}
