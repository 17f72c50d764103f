//! Chooses the producers that a partition forgets if it has too many. A forgotten producer's retry would be stored twice, so
//! those of the principal with the most go first.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::protocol::crc::crc32c_of;

/// The principal of a producer, as a checksum of its name. Two names with the same one merely share their room.
///
/// The default stands for anonymous clients, and for producers that were loaded or copied: Kafka's files store no principal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub struct Writer(u32);

impl Writer {
    pub fn named(name: &str) -> Writer {
        Writer(crc32c_of(&[name.as_bytes()]))
    }
}

/// The producers to forget so that `max` are left. Each is `None` if it must stay, and the smallest is the longest idle.
///
/// A writer never loses its equal share, even if the producers that must stay exceed `max`.
pub(super) fn to_forget<P: Ord>(
    producers: impl ExactSizeIterator<Item = (Writer, Option<P>)>,
    max: usize,
) -> Vec<P> {
    let count = producers.len().saturating_sub(max);
    let mut by_writer = BTreeMap::<Writer, (usize, Vec<P>)>::new();
    for (writer, producer) in producers {
        let (own, idle) = by_writer.entry(writer).or_default();
        *own += 1;
        idle.extend(producer);
    }
    let share = max / by_writer.len().max(1);
    // Each candidate has the number of producers that its writer would still have when its turn comes.
    let mut candidates = Vec::new();
    for (own, idle) in by_writer.into_values() {
        let oldest = smallest(idle, own.saturating_sub(share).min(count));
        candidates.extend((0..=own).rev().map(Reverse).zip(oldest));
    }
    let chosen = smallest(candidates, count).into_iter();
    chosen.map(|(_, producer)| producer).collect()
}

/// So many of the smallest, in order. A partition may have millions, so the others are not sorted.
fn smallest<T: Ord>(mut all: Vec<T>, count: usize) -> Vec<T> {
    if count < all.len() {
        all.select_nth_unstable(count);
        all.truncate(count);
    }
    all.sort_unstable();
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the producers of each writer. 0 stands for one that must stay.
    fn forgotten(writers: &[&[u8]], max: usize) -> Vec<u8> {
        let all = writers.iter().zip(0..).flat_map(|(own, writer)| {
            (own.iter()).map(move |it| (Writer(writer), Some(*it).filter(|it| *it > 0)))
        });
        to_forget(Vec::from_iter(all).into_iter(), max)
    }

    #[test]
    fn the_writer_with_the_most_loses_its_oldest() {
        let writers: [&[u8]; 3] = [&[1], &[3, 2], &[7, 6, 5, 4]];
        assert!(forgotten(&writers, 7).is_empty());
        assert_eq!(forgotten(&writers, 5), [4, 5]);
        assert_eq!(forgotten(&writers, 4), [4, 5, 2]);
    }

    #[test]
    fn among_equal_writers_only_the_oldest_goes() {
        assert_eq!(forgotten(&[&[3], &[1], &[2]], 2), [1]);
    }

    #[test]
    fn open_transactions_push_out_nobody_else() {
        assert_eq!(forgotten(&[&[1], &[0, 0, 0, 0, 2]], 3), [2]);
    }
}
