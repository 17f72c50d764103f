//! Chooses the producers that a partition forgets if it has too many. A forgotten producer's retry would be stored twice, so
//! those of the principal with the most go first.

use std::collections::BTreeMap;

use crate::access::Principal;
use crate::protocol::crc::crc32c_of;

/// The principal of a producer, as a checksum of its name. Two names with the same one merely share their room.
///
/// The default stands for anonymous clients, and for producers that were loaded or copied: Kafka's files store no principal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub struct Writer(u32);

impl Writer {
    pub(crate) fn of(principal: &Principal) -> Writer {
        match principal.is_anonymous() {
            true => Writer::default(),
            false => Writer(crc32c_of(&[principal.name.as_bytes()])),
        }
    }
}

/// At least `count` of the producers, or all. The writers with the most are cut to one level, and each loses its smallest ones.
pub(super) fn to_forget<P: Ord>(
    producers: impl Iterator<Item = (Writer, P)>,
    count: usize,
) -> impl Iterator<Item = P> {
    let mut by_writer = BTreeMap::<Writer, Vec<P>>::new();
    for (writer, producer) in producers {
        by_writer.entry(writer).or_default().push(producer);
    }
    let level = level(by_writer.values().map(Vec::len).collect(), count);
    by_writer.into_values().flat_map(move |mut own| {
        let excess = own.len().saturating_sub(level);
        if excess < own.len() {
            own.select_nth_unstable(excess);
            own.truncate(excess);
        }
        own
    })
}

/// The highest level above which the sizes have at least `count` together, or 0.
fn level(mut sizes: Vec<usize>, count: usize) -> usize {
    sizes.sort_unstable();
    let mut to_keep = sizes.iter().sum::<usize>().saturating_sub(count);
    for (at, size) in sizes.iter().enumerate() {
        let share = to_keep / (sizes.len() - at);
        if share < *size {
            return share;
        }
        to_keep -= size;
    }
    usize::MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_writers_with_the_most_lose_their_oldest() {
        let producers = [(1, 10..12), (2, 20..25), (3, 30..39)];
        let forgotten = |count| {
            let all = producers.iter().cloned();
            let all = all.flat_map(|(writer, own)| own.rev().map(move |it| (Writer(writer), it)));
            let mut forgotten = Vec::from_iter(to_forget(all, count));
            forgotten.sort_unstable();
            forgotten
        };
        assert_eq!(forgotten(0), [0; 0]);
        assert_eq!(forgotten(4), [30, 31, 32, 33]);
        assert_eq!(forgotten(5), [20, 30, 31, 32, 33, 34]);
        assert_eq!(forgotten(99).len(), 16);
    }
}
