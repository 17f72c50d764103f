//! Merges ranges of records that may overlap.

use std::collections::BTreeMap;

use super::state::StateBatch;
use crate::base::Offset;

/// Ranks two states of one record. More deliveries win, and then the later state.
type Rank = (i16, i8);

/// The batches from `start` on, sorted, disjoint and as few as possible. Each record gets its highest state, so neither the
/// order of changes nor their repetition matters.
pub(crate) fn merge<'a>(
    batches: impl IntoIterator<Item = &'a StateBatch>,
    start: Offset,
) -> Vec<StateBatch> {
    let mut edges: Vec<(i64, bool, Rank)> = Vec::new();
    for batch in batches {
        let first = batch.first_offset.max(start).get();
        let end = batch.last_offset.get().saturating_add(1);
        if first < end {
            let rank = (batch.delivery_count, batch.delivery_state);
            edges.extend([(first, true, rank), (end, false, rank)]);
        }
    }
    // Most edges are in order already, and the stable sort makes use of that.
    edges.sort_by_key(|(offset, ..)| *offset);
    let mut open: BTreeMap<Rank, usize> = BTreeMap::new();
    let mut merged = Vec::new();
    let mut from = i64::MIN;
    for (offset, begins, rank) in edges {
        if let Some((highest, _)) = open.last_key_value().filter(|_| from < offset) {
            extend(&mut merged, Offset(from), Offset(offset - 1), *highest);
        }
        from = offset;
        let count = open.entry(rank).or_default();
        *count = if begins { *count + 1 } else { *count - 1 };
        if *count == 0 {
            open.remove(&rank);
        }
    }
    merged
}

/// The same for batches that are a result of [`merge`], and changes. Thousands may lie behind delayed records, so it sorts only
/// those near the changes.
pub(super) fn merge_changes(
    merged: &[StateBatch],
    changes: &[StateBatch],
    start: Offset,
) -> Vec<StateBatch> {
    let kept = &merged[merged.partition_point(|it| it.last_offset < start)..];
    let mut all = kept.to_vec();
    if let Some(first) = all.first_mut() {
        first.first_offset = first.first_offset.max(start);
    }
    let changes = merge(changes, start);
    if let (Some(head), Some(tail)) = (changes.first(), changes.last()) {
        let from = all.partition_point(|it| it.last_offset.next() < head.first_offset);
        let to = all.partition_point(|it| it.first_offset <= tail.last_offset.next());
        let near = merge(all[from..to].iter().chain(&changes), start);
        all.splice(from..to, near);
    }
    all
}

fn extend(merged: &mut Vec<StateBatch>, first_offset: Offset, last_offset: Offset, rank: Rank) {
    match merged.last_mut() {
        Some(last)
            if last.last_offset.next() == first_offset
                && (last.delivery_count, last.delivery_state) == rank =>
        {
            last.last_offset = last_offset;
        }
        _ => merged.push(StateBatch {
            first_offset,
            last_offset,
            delivery_count: rank.0,
            delivery_state: rank.1,
        }),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rank_at(batches: &[StateBatch], offset: i64) -> Option<Rank> {
        let around = |it: &&StateBatch| (it.first_offset.0..=it.last_offset.0).contains(&offset);
        let ranks = batches.iter().filter(around);
        ranks.map(|it| (it.delivery_count, it.delivery_state)).max()
    }

    proptest! {
        #[test]
        fn each_record_gets_its_highest_state(
            drawn in prop::collection::vec((0..30i64, -2..8i64, 0..3i8, 0..3i16), 0..12),
            start in -1..20i64,
            (split, earlier_start) in (0..12usize, 0..20i64),
        ) {
            let batch = |(first, more, delivery_state, delivery_count): (i64, i64, i8, i16)| StateBatch {
                first_offset: Offset(first),
                last_offset: Offset(first + more),
                delivery_state,
                delivery_count,
            };
            let batches: Vec<StateBatch> = drawn.into_iter().map(batch).collect();
            let merged = merge(&batches, Offset(start));
            let (earlier, changes) = batches.split_at(split.min(batches.len()));
            let earlier = merge(earlier, Offset(earlier_start.min(start)));
            prop_assert_eq!(&merge_changes(&earlier, changes, Offset(start)), &merged);
            for offset in 0..40 {
                let expected = rank_at(&batches, offset).filter(|_| offset >= start);
                prop_assert_eq!(rank_at(&merged, offset), expected);
            }
            for pair in merged.windows(2) {
                let (end, next) = (pair[0].last_offset.0, pair[1].first_offset.0);
                prop_assert!(end < next);
                prop_assert_ne!(rank_at(&merged, end), rank_at(&merged, end + 1));
            }
        }
    }
}
