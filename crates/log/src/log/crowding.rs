//! Counts producers by their principals. A producer that may still retry must not be forgotten, so a principal that has too many
//! gets no new ones.

use std::collections::BTreeMap;

use crate::protocol::crc::crc32c_of;

/// The principal of a producer, as a checksum of its name. Two names with the same one merely share their room.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Writer(u32);

impl Writer {
    /// The broker itself, and the producers that were loaded or copied: Kafka's files store no principal.
    pub const UNKNOWN: Writer = Writer(0);
    pub const ANONYMOUS: Writer = Writer(1);

    pub fn named(name: &str) -> Writer {
        Writer(crc32c_of(&[name.as_bytes()]).max(2))
    }
}

/// The number of producers of each known principal.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct WriterCounts {
    by_writer: BTreeMap<Writer, usize>,
    total: usize,
}

impl WriterCounts {
    pub fn add(&mut self, writer: Writer, count: usize) {
        if writer != Writer::UNKNOWN {
            *self.by_writer.entry(writer).or_default() += count;
            self.total += count;
        }
    }

    pub fn remove(&mut self, writer: Writer, count: usize) {
        if let Some(own) = self.by_writer.get_mut(&writer) {
            *own -= count;
            self.total -= count;
            if *own == 0 {
                self.by_writer.remove(&writer);
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (Writer, usize)> {
        self.by_writer.iter().map(|(it, count)| (*it, *count))
    }

    pub fn total(&self) -> usize {
        self.total
    }

    /// True if the writer may have another producer. `used` includes the producers without a principal. These may belong to the
    /// largest other principal, and so share its allowance. Otherwise a flood would lock everybody out through followers, a restart
    /// or an election.
    pub fn has_room(&self, writer: Writer, used: usize, max: usize) -> bool {
        let own = self.by_writer.get(&writer).copied().unwrap_or(0);
        let unknown = used.saturating_sub(self.total);
        let of_others = self.iter().filter(|it| it.0 != writer);
        let largest = match unknown {
            0 => 0,
            _ => of_others.map(|it| it.1).max().unwrap_or(0),
        };
        let others = self.total - own - largest + (unknown + largest).min(allowance(max, 0));
        // Otherwise each restart would make room for more.
        let is_overdrawn = used >= max.saturating_add(max.div_ceil(2));
        own < allowance(max, others) && !is_overdrawn
    }
}

/// A principal may use 90% of the room that the others leave, and the last place if it has no other.
pub(crate) fn allowance(max: usize, others: usize) -> usize {
    let free = max.saturating_sub(others);
    (free - free.div_ceil(10)).max(free.min(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The producers that each of three writers gets in turn.
    fn admitted(unknown: usize, max: usize) -> [usize; 3] {
        let mut counts = WriterCounts::default();
        ["a", "b", "c"].map(Writer::named).map(|writer| {
            let before = counts.total();
            while counts.has_room(writer, unknown + counts.total(), max) {
                counts.add(writer, 1);
            }
            counts.total() - before
        })
    }

    #[test]
    fn each_principal_leaves_room_for_the_next() {
        assert_eq!(admitted(0, 1000), [900, 90, 9]);
        assert_eq!(admitted(0, 3), [2, 1, 0]);
        assert_eq!(admitted(0, 1), [1, 0, 0]);
    }

    #[test]
    fn a_flood_that_also_arrives_through_replication_leaves_room() {
        let mut counts = WriterCounts::default();
        counts.add(Writer::named("flood"), 900);
        assert!(counts.has_room(Writer::named("other"), 1200, 1000));
        assert!(!counts.has_room(Writer::named("flood"), 1200, 1000));
    }

    #[test]
    fn producers_without_a_principal_leave_room_until_the_limit_is_overdrawn() {
        assert_eq!(admitted(500, 1000), [450, 90, 9]);
        assert_eq!(admitted(1200, 1000), [90, 90, 9]);
        assert_eq!(admitted(1500, 1000), [0, 0, 0]);
    }
}
