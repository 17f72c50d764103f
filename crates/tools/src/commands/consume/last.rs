//! Finds the newest records of one or more topics.

use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Range;

use ringlog_client::Cluster;

use super::Matches;
use crate::commands::CommandError;
use crate::commands::reader::Reader;

/// Each search of a partition covers this many times the offsets of the one before.
const WIDENING: i64 = 4;

/// The time and the offset of the last records that match in each partition, the newest at the end.
type Tails<P = i32> = BTreeMap<P, Vec<(i64, i64)>>;

/// The topic, the partition and the offset of the last `count` records that match, oldest first. The readers are left with just
/// their ranges.
pub(super) fn find(
    cluster: &mut Cluster,
    readers: &mut [Reader],
    count: usize,
    matches: &Matches<'_>,
) -> Result<Vec<(String, i32, i64)>, CommandError> {
    let mut tails = Tails::new();
    for (at, reader) in readers.iter_mut().enumerate() {
        let of_topic = find_tails(cluster, reader, count, matches)?.into_iter();
        tails.extend(of_topic.map(|(index, tail)| ((at, index), tail)));
        reader.unread.clear();
    }
    let choose = |((at, index), offset): ((usize, i32), i64)| {
        let reader = &mut readers[at];
        reader.unread.entry(index).or_insert(offset..offset).end = offset + 1;
        (reader.topic.name.clone(), index, offset)
    };
    Ok(newest(tails, count).into_iter().map(choose).collect())
}

/// Offsets cannot be counted, because of filters, compaction and transactions. So each partition is read backwards, in steps.
fn find_tails(
    cluster: &mut Cluster,
    reader: &mut Reader,
    count: usize,
    matches: &Matches<'_>,
) -> Result<Tails, CommandError> {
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
    Ok(tails)
}

fn search(
    cluster: &mut Cluster,
    reader: &mut Reader,
    count: usize,
    matches: &Matches<'_>,
) -> Result<Tails, CommandError> {
    let (mut found, topic) = (Tails::new(), reader.topic.name.clone());
    while !reader.is_done() {
        reader.round(cluster, &mut |piece| {
            let tail = found.entry(piece.partition).or_default();
            if tail.len() > 2 * count {
                tail.drain(..tail.len() - count);
            }
            piece.each_record(&|it| matches(&topic, it), |record| {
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
fn newest<P: Copy + Ord>(mut tails: Tails<P>, count: usize) -> Vec<(P, i64)> {
    let indexes = Vec::from_iter(tails.keys().copied());
    let mut take = |index: P| {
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
    let tails: Tails = Tails::from([
        (0, vec![(10, 0), (90, 1), (30, 2)]),
        (1, vec![(20, 7), (40, 9)]),
        (2, vec![]),
    ]);
    assert_eq!(newest(tails.clone(), 3), [(0, 1), (0, 2), (1, 9)]);
    assert_eq!(newest(tails, 9), [(0, 0), (1, 7), (0, 1), (0, 2), (1, 9)]);
}
