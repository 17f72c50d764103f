//! Builds maps on paths that few requests take.

use std::collections::BTreeMap;

/// The same as `collect`, which would compile another copy of the stable sort for each type of iterator.
pub(super) fn map_of<K: Ord, V>(pairs: impl Iterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut map = BTreeMap::new();
    map.extend(pairs);
    map
}
