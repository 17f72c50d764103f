//! Finds the newest records of a topic.

use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Range;

use ringlog_client::Cluster;

use crate::commands::CommandError;
use crate::commands::reader::Reader;
use crate::protocol::records::Record;

/// Each search of a partition covers this many times the offsets of the one before.
const WIDENING: i64 = 4;

/// The time and the offset of the last records that match in each partition, the newest at the end.
type Tails = BTreeMap<i32, Vec<(i64, i64)>>;

/// The partitions and offsets of the last `count` records that match, oldest first. The reader is left with just their ranges.
///
/// Offsets cannot be counted, because of filters, compaction and transactions. So each partition is read backwards, in steps.
pub(super) fn find(
    cluster: &mut Cluster,
    reader: &mut Reader,
    count: usize,
    matches: &dyn Fn(&Record<'_>) -> bool,
) -> Result<Vec<(i32, i64)>, CommandError> {
    let mut unsearched = std::mem::take(&mut reader.unread);
    let (mut tails, mut width) = (Tails::new(), count as i64);
    while !unsearched.is_empty() {
        let cut = |(index, all): (&i32, &mut Range<i64>)| {
            let start = all.end.saturating_sub(width).max(all.start);
            (*index, start..std::mem::replace(&mut all.end, start))
        };
        reader.unread = unsearched.iter_mut().map(cut).collect();
        for (index, earlier) in search(cluster, reader, count, matches)? {
            let tail = tails.entry(index).or_default();
            tail.splice(..0, earlier);
            tail.drain(..tail.len().saturating_sub(count));
        }
        unsearched.retain(|index, all| {
            !all.is_empty() && tails.get(index).is_none_or(|it| it.len() < count)
        });
        width = width.saturating_mul(WIDENING);
    }
    let chosen = newest(tails, count);
    reader.unread.clear();
    for &(index, offset) in &chosen {
        reader.unread.entry(index).or_insert(offset..offset).end = offset + 1;
    }
    Ok(chosen)
}

fn search(
    cluster: &mut Cluster,
    reader: &mut Reader,
    count: usize,
    matches: &dyn Fn(&Record<'_>) -> bool,
) -> Result<Tails, CommandError> {
    let mut found = Tails::new();
    while !reader.is_done() {
        reader.round(cluster, &mut |piece| {
            let tail = found.entry(piece.partition).or_default();
            if tail.len() > 2 * count {
                tail.drain(..tail.len() - count);
            }
            piece.each_record(matches, |record| {
                tail.push((
                    piece.batch.timestamp_of(record).0,
                    piece.batch.offset_of(record).0,
                ));
                true
            })
        })?;
    }
    Ok(found)
}

/// Takes the newest last record of any partition, again and again. So each partition keeps its order, whatever its times are.
fn newest(mut tails: Tails, count: usize) -> Vec<(i32, i64)> {
    let indexes = Vec::from_iter(tails.keys().copied());
    let mut take = |index: i32| {
        let (time, offset) = tails.get_mut(&index)?.pop()?;
        Some((time, index, offset))
    };
    let mut lasts = BinaryHeap::from_iter(indexes.into_iter().filter_map(&mut take));
    let mut chosen = Vec::new();
    while chosen.len() < count
        && let Some((_, index, offset)) = lasts.pop()
    {
        chosen.push((index, offset));
        lasts.extend(take(index));
    }
    chosen.reverse();
    chosen
}

#[test]
fn times_decide_between_partitions_and_offsets_within_one() {
    let tails = Tails::from([
        (0, vec![(10, 0), (90, 1), (30, 2)]),
        (1, vec![(20, 7), (40, 9)]),
        (2, vec![]),
    ]);
    assert_eq!(newest(tails.clone(), 3), [(0, 1), (0, 2), (1, 9)]);
    assert_eq!(newest(tails, 9), [(0, 0), (1, 7), (0, 1), (0, 2), (1, 9)]);
}
