//! Looks for damage in segments, part by part, and keeps reads away from it.

use super::locate::{Extent, ReadAt, Scan};
use super::{LeaderEpochs, OffsetEntry, ReadStep, Segment};
use crate::base::{MonoMs, Offset};
use crate::protocol::records::BatchHeader;

/// A place in a segment where a batch begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Place {
    /// The position in the file.
    pub position: u32,
    /// The offsets below it are before this position.
    pub offset: Offset,
}

/// How far the regular checks of a partition have come.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    /// The end of the last pass, or the creation of the partition. `None` if neither was after the start of the broker.
    pub last_pass: Option<MonoMs>,
    /// The pass that is under way.
    pub pass: Option<Pass>,
}

/// One check of all segments of a partition.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Pass {
    /// The log end offset when the pass began. A pass that followed the appends of a busy partition might never end.
    pub end: Offset,
    /// All segments below this base offset are checked.
    pub segment: Offset,
    /// The next place in that segment, if its check has begun.
    pub place: Option<Place>,
    /// True if segments were replaced after that place was reached. Only its offset is valid then.
    pub is_position_stale: bool,
}

/// A part of a segment whose records cannot be read any more.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The segment, by base offset.
    pub segment: Offset,
    /// The first damaged batch.
    pub from: Place,
    /// The next intact batch, or the end of the segment.
    pub to: Place,
}

impl Damage {
    /// All records of a segment, because its file is missing.
    #[doc(hidden)]
    pub fn of_whole(segment: &Segment, next_base: Offset) -> Damage {
        Damage {
            segment: segment.base_offset,
            from: start_of(segment),
            to: Place {
                position: segment.size_bytes,
                offset: next_base,
            },
        }
    }
}

/// The offset is in a damaged part of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damaged;

/// A closed segment, or the written part of another one, whose batches are checked.
pub struct Closed<'f, R> {
    pub file: &'f R,
    pub segment: Segment,
    /// The base offset of the next segment.
    pub next_base: Offset,
}

impl<R: ReadAt> Closed<'_, R> {
    pub fn start(&self) -> Place {
        start_of(&self.segment)
    }

    fn end(&self) -> Place {
        Place {
            position: self.segment.size_bytes,
            offset: self.next_base,
        }
    }

    /// Checks the checksums and offsets of batches from `from` on, until they have `bytes` bytes. Returns the end of the intact
    /// ones. If that is less, the next batch is damaged.
    pub fn intact_from(&self, from: Place, bytes: u32) -> Place {
        self.intact_in_epochs(from, bytes, &LeaderEpochs::default(), |_| {})
    }

    /// The same, but a batch is also damaged if `epochs` contradict it.
    pub fn intact_in_epochs(
        &self,
        from: Place,
        bytes: u32,
        epochs: &LeaderEpochs,
        mut on_intact: impl FnMut(&BatchHeader),
    ) -> Place {
        let stop = from.position.saturating_add(bytes);
        let stop = stop.min(self.segment.size_bytes);
        let mut scan = self.scan(from.position);
        let (mut end, mut before) = (from, None);
        while (end.position < stop || self.needs_predecessor(end.position, epochs))
            && let Some(header) = self.next_intact(&mut scan, end.offset)
            && !epochs.contradict(&header, [before.replace(header), scan.peek()])
        {
            on_intact(&header);
            end = Place {
                position: position_after(end.position, &header),
                offset: header.next_offset(),
            };
        }
        end
    }

    /// True if a check must not begin with this batch: without the batch before it, its epoch would look damaged.
    fn needs_predecessor(&self, position: u32, epochs: &LeaderEpochs) -> bool {
        let mut scan = self.scan(position);
        let next = scan.next().ok().flatten();
        next.is_some_and(|it| epochs.contradict(&it.header, [None, scan.peek()]))
    }

    /// The damage that begins at `from`. It ends with the next intact batch, which follows at once or is in the index.
    pub fn damage_at(&self, from: Place, indexed: impl Iterator<Item = u32>) -> Damage {
        let last = self.last_suspect(from);
        let header = self.scan(last).peek();
        let follower = header.map(|header| position_after(last, &header));
        let later = indexed.filter(|position| *position > last);
        let mut candidates = follower.into_iter().chain(later);
        let to = candidates.find_map(|position| self.intact_at(position, from.offset));
        Damage {
            segment: self.segment.base_offset,
            from,
            to: to.unwrap_or(self.end()),
        }
    }

    /// The position of the damaged batch, or of the next one if they overlap and either may have moved. Only the first one has
    /// moved if it would exactly fill the gap before the second.
    fn last_suspect(&self, from: Place) -> u32 {
        let mut scan = self.scan(from.position);
        let first = scan.next_whole().ok().flatten().map(|it| *it.header());
        let (Some(first), Some(second)) = (first, scan.peek()) else {
            return from.position;
        };
        let may_be_either = first.base_offset > from.offset
            && first.next_offset() <= self.next_base
            && first.next_offset() > second.base_offset
            && from.offset.plus(first.last_offset_delta.into()).next() != second.base_offset;
        match may_be_either {
            true => position_after(from.position, &first),
            false => from.position,
        }
    }

    /// The place from which to check the batch with `offset`: the last intact batch before it that is in the index.
    #[doc(hidden)]
    pub fn place_before(
        &self,
        offset: Offset,
        index: &[OffsetEntry],
        epochs: &LeaderEpochs,
    ) -> Place {
        let base = self.segment.base_offset;
        let is_before = |entry: &&OffsetEntry| base.plus(entry.relative_offset.into()) < offset;
        let mut before = index.iter().rev().filter(is_before);
        let found = before.find_map(|entry| {
            let place = self.intact_at(entry.position, base);
            place.filter(|it| it.offset < offset && !self.needs_predecessor(it.position, epochs))
        });
        found.unwrap_or(self.start())
    }

    fn intact_at(&self, position: u32, after: Offset) -> Option<Place> {
        let header = self.next_intact(&mut self.scan(position), after)?;
        let offset = header.base_offset;
        Some(Place { position, offset })
    }

    /// The next batch, if it has its checksum and its place after the offset `after`. The checksum does not cover the base offset.
    /// A higher one looks like a gap, and only the overlap with the following batch shows it.
    fn next_intact(&self, scan: &mut Scan<'_, R>, after: Offset) -> Option<BatchHeader> {
        let header = scan.next_checked()?;
        let (base, end) = (header.base_offset, header.next_offset());
        let has_moved = base > after && scan.peek().is_some_and(|next| next.base_offset < end);
        (base >= after && end <= self.next_base && !has_moved).then_some(header)
    }

    fn scan(&self, position: u32) -> Scan<'_, R> {
        let (from, end) = (position.into(), self.segment.size_bytes.into());
        Scan::new(self.file, Extent { from, end })
    }
}

fn position_after(position: u32, header: &BatchHeader) -> u32 {
    position.saturating_add(u32::try_from(header.size_bytes()).unwrap_or(u32::MAX))
}

/// The first batch of a segment.
pub fn start_of(segment: &Segment) -> Place {
    Place {
        position: 0,
        offset: segment.base_offset,
    }
}

/// Shortens a read from `offset` on, so that it ends before the next damage.
pub fn around(damages: &[Damage], offset: Offset, step: ReadStep) -> Result<ReadStep, Damaged> {
    let mut step = step;
    for damage in damages {
        let (from, to) = (damage.from, damage.to);
        match &mut step {
            ReadStep::Plan(plan) if plan.segment == damage.segment => {
                let end = plan.position.saturating_add(plan.len);
                if plan.position < from.position && end > from.position {
                    plan.len = from.position - plan.position;
                    plan.next_offset = from.offset;
                } else if plan.position < to.position && end > from.position {
                    return Err(Damaged);
                }
            }
            ReadStep::Cold(cold) if cold.segment == damage.segment => {
                if offset < from.offset {
                    if cold.end_position > from.position {
                        cold.end_position = from.position;
                        cold.next_segment = None; // Only empty batches may be left here.
                    }
                } else if offset < to.offset {
                    return Err(Damaged);
                }
            }
            _ => {}
        }
    }
    Ok(step)
}

/// The position from which to search for an offset in a segment: after the last damage before it.
pub fn search_start(damages: &[Damage], segment: Offset, offset: Offset) -> u32 {
    let before = damages
        .iter()
        .filter(|it| it.segment == segment && it.to.offset <= offset);
    before.map(|it| it.to.position).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;
    use crate::log::{ColdRead, ReadPlan, ScanFrom};
    use crate::protocol::records::BatchBuilder;

    /// Five batches of two records each, from offset 10 on. All have the same size.
    fn segment() -> (Vec<u8>, Segment, u32) {
        let mut file = Vec::new();
        for base in [10, 12, 14, 16, 18] {
            let mut batch = BatchBuilder::new().base_offset(Offset(base));
            for _ in 0..2 {
                batch.push(TimestampMs(0), None, Some(b"some value"), &[]);
            }
            file.extend_from_slice(&batch.build().unwrap());
        }
        let size_bytes = file.len() as u32;
        let segment = Segment {
            size_bytes,
            ..Segment::empty(Offset(10), TimestampMs(0))
        };
        (file, segment, size_bytes / 5)
    }

    #[test]
    fn damage_is_found_with_its_end() {
        let (intact, segment, size) = segment();
        let place = |batch: u32| Place {
            position: batch * size,
            offset: Offset(10 + 2 * i64::from(batch)),
        };
        let damaged = |at: u32| {
            let mut file = intact.clone();
            file[at as usize] ^= 0x40;
            file
        };
        let check = |file: &Vec<u8>, expected: Place, to: Place| {
            let closed = Closed {
                file,
                segment,
                next_base: Offset(20),
            };
            let end = closed.intact_from(closed.start(), u32::MAX);
            assert_eq!(end, expected);
            if end != closed.end() {
                let indexed = [0, 2 * size, 4 * size].into_iter();
                let damage = closed.damage_at(end, indexed);
                assert_eq!((damage.from, damage.to), (expected, to));
            }
        };
        check(&intact, place(5), place(5));
        // A record, the length and the offset of the second batch.
        check(&damaged(size + 70), place(1), place(2));
        check(&damaged(size + 8), place(1), place(2));
        check(&damaged(size), place(1), place(2));
        // Without its length, the next batch is found by the index.
        check(&damaged(2 * size + 8), place(2), place(4));
        check(&damaged(4 * size + 8), place(4), place(5));
        let closed = Closed {
            file: &intact,
            segment,
            next_base: Offset(20),
        };
        assert_eq!(closed.intact_from(place(1), 1), place(2));
    }

    #[test]
    fn a_check_begins_at_an_intact_batch_before_its_offset() {
        let (mut file, segment, size) = segment();
        file[3 * size as usize + 70] ^= 1;
        let closed = Closed {
            file: &file,
            segment,
            next_base: Offset(20),
        };
        let index = [1, 3].map(|batch| OffsetEntry {
            relative_offset: 2 * batch + 1,
            position: batch * size,
        });
        for (offset, batch) in [(10, 0), (13, 0), (14, 1), (17, 1), (19, 1)] {
            let place = closed.place_before(Offset(offset), &index, &LeaderEpochs::default());
            assert_eq!(place.position, batch * size, "{offset}");
        }
    }

    #[test]
    fn reads_end_before_damage_and_begin_after_it() {
        let place = |position, offset| Place {
            position,
            offset: Offset(offset),
        };
        let damage = Damage {
            segment: Offset(10),
            from: place(100, 12),
            to: place(200, 14),
        };
        let cold = |end_position| {
            ReadStep::Cold(ColdRead {
                segment: Offset(10),
                scan_from: ScanFrom::IndexFile,
                target: Offset(0),
                max_bytes: 1000,
                min_one_batch: true,
                end_position,
                is_end_exact: true,
                end_offset: Offset(20),
                next_segment: None,
            })
        };
        let plan = |position, len, next| {
            ReadStep::Plan(ReadPlan {
                segment: Offset(10),
                position,
                len,
                next_offset: Offset(next),
            })
        };
        for (offset, step, expected) in [
            (10, cold(500), Ok(cold(100))),
            (11, cold(50), Ok(cold(50))),
            (12, cold(500), Err(Damaged)),
            (13, cold(500), Err(Damaged)),
            (14, cold(500), Ok(cold(500))),
            (10, plan(0, 500, 20), Ok(plan(0, 100, 12))),
            (12, plan(100, 50, 20), Err(Damaged)),
            (14, plan(200, 50, 20), Ok(plan(200, 50, 20))),
            (10, ReadStep::Empty, Ok(ReadStep::Empty)),
        ] {
            assert_eq!(around(&[damage], Offset(offset), step), expected);
        }
        let ReadStep::Cold(read) = cold(500) else {
            unreachable!()
        };
        let next_segment = Some(Offset(20));
        let leads_on = ReadStep::Cold(ColdRead {
            next_segment,
            ..read
        });
        assert_eq!(around(&[damage], Offset(10), leads_on), Ok(cold(100)));
        let start = |segment, offset| search_start(&[damage], Offset(segment), Offset(offset));
        assert_eq!([start(10, 13), start(10, 14), start(20, 24)], [0, 200, 0]);
    }
}
