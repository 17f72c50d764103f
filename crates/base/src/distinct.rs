//! Looks for duplicates in the short lists of a request.

crate::free_lists! {
    static INDEXES: Vec<usize>;
}

/// True if no two items have the same key.
#[inline]
pub fn are_distinct<'a, T, K: Ord>(items: &'a [T], key: impl Fn(&'a T) -> K) -> bool {
    items.iter().map(&key).is_sorted_by(|a, b| a < b) || {
        let key_at = |index: &usize| key(&items[*index]);
        let mut order = INDEXES.lease(items.len());
        order.extend(0..items.len());
        order.sort_unstable_by_key(key_at);
        order.iter().map(key_at).is_sorted_by(|a, b| a < b)
    }
}

#[test]
fn duplicates_are_found_in_any_order() {
    let lists: [&[i32]; 6] = [
        &[],
        &[1, 2, 3],
        &[3, 1, 2],
        &[1, 1],
        &[1, 2, 1],
        &[3, 1, 2, 1],
    ];
    let found = lists.map(|list| are_distinct(list, |it| it));
    assert_eq!(found, [true, true, true, false, false, false]);
}
