//! Collects into a B-tree with less code than [`Iterator::collect`].

use std::collections::BTreeMap;

/// `collect` sorts the pairs first, and each call gets its own copy of the sort: about 9 KB of code. Use that only for
/// large maps whose pairs arrive in order.
pub trait CollectMap<K: Ord, V>: Iterator<Item = (K, V)> + Sized {
    /// Inserts the pairs one by one. The last value of a key stays, as with `collect`.
    fn collect_map(self) -> BTreeMap<K, V> {
        let mut map = BTreeMap::new();
        map.extend(self);
        map
    }
}

impl<K: Ord, V, I: Iterator<Item = (K, V)>> CollectMap<K, V> for I {}
