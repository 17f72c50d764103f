//! The frames of a stream. Each has a length, like a request, and then any number of items. An item begins with a byte for its kind.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;

use std::{io, mem};

use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, ShardId, TopicPartition};
use crate::io::chunk::ChunkSlice;
use crate::io::send_queue::{Piece, SENT_BYTES, SendQueue};
use crate::limits::COPIED_PARTITIONS_PER_TURN;
use crate::node::calls::shard::Follower;
use crate::protocol::{DecodeError, Reader};

/// The number of a partition in its stream. It gets a new one each time it joins, so late items do not count.
pub(super) type Number = u32;

/// The start of an opening. No API has these first two bytes as its key.
const MAGIC: &[u8] = b"ringlog stream 1";

/// The frame that turns a connection into a stream. The follower sends nothing more until the leader has called the roll.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Opening {
    pub follower: Follower,
    /// The leader's core that should serve it.
    pub core: ShardId,
}

/// What a follower has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Held {
    pub log_start: Offset,
    /// The records below it are as safe as the topic requires.
    pub safe_end: Offset,
}

/// From the follower to the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Report {
    Join(Number, Joining),
    Holds(Number, Held),
    Leave(Number),
}

/// The same as a fetch from the end of the follower's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Joining {
    pub id: TopicPartition,
    pub epoch: LeaderEpoch,
    pub last_epoch: Option<LeaderEpoch>,
    pub held: Held,
}

/// The leader's offsets in a push.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Offsets {
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The end of the records that it has pushed, including those of this item.
    pub sent_end: Offset,
}

/// From the leader to the follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Push<'a> {
    /// The next batches of a partition. There may be none.
    Records(Number, Offsets, &'a [u8]),
    /// The seat has ended. If the cause is that another core owns the partition, this names it.
    Dropped(Number, Option<ShardId>),
    /// The follower has to report on all partitions.
    RollCall,
}

const JOIN: u8 = 1;
const HOLDS: u8 = 2;
const LEAVE: u8 = 3;
const RECORDS: u8 = 4;
const DROPPED: u8 = 5;
const ROLL_CALL: u8 = 6;

/// An upper bound for the size of an item, without records.
const ITEM_BYTES_MAX: usize = 64;

const NO_CORE: u16 = u16::MAX;

/// Collects items in frames. A frame has no more of them than its reader should handle in one turn.
#[derive(Default)]
pub(super) struct Frames {
    complete: Vec<Piece>,
    /// The frame that is being filled: its pieces, and the bytes after them.
    pieces: Vec<Piece>,
    bytes: Vec<u8>,
    items: usize,
}

impl Frames {
    pub(super) fn is_empty(&self) -> bool {
        self.items == 0 && self.complete.is_empty()
    }

    pub(super) fn opening(&mut self, opening: Opening) {
        self.item(MAGIC);
        self.put(opening.follower.node.get().to_be_bytes());
        self.put(opening.follower.broker_epoch.to_be_bytes());
        self.put(opening.core.0.to_be_bytes());
    }

    pub(super) fn report(&mut self, report: Report) {
        match report {
            Report::Join(number, joining) => {
                self.about(JOIN, number);
                self.put(joining.id.topic.0);
                self.put(joining.id.partition.get().to_be_bytes());
                self.put(joining.epoch.get().to_be_bytes());
                self.put(joining.last_epoch.map_or(-1, |it| it.get()).to_be_bytes());
                self.offsets([joining.held.log_start, joining.held.safe_end]);
            }
            Report::Holds(number, held) => {
                self.about(HOLDS, number);
                self.offsets([held.log_start, held.safe_end]);
            }
            Report::Leave(number) => self.about(LEAVE, number),
        }
    }

    /// Adds a [`Push::Records`] with `len` bytes in these slices.
    pub(super) fn records(
        &mut self,
        number: Number,
        at: Offsets,
        len: u32,
        of: impl IntoIterator<Item = ChunkSlice>,
    ) {
        self.about(RECORDS, number);
        self.offsets([at.log_start, at.high_watermark, at.sent_end]);
        self.put(len.to_be_bytes());
        let mut of = of.into_iter().peekable();
        if of.peek().is_some() {
            self.pieces.push(Piece::Vec(mem::take(&mut self.bytes)));
            self.pieces.extend(of.map(Piece::Chunk));
        }
    }

    pub(super) fn dropped(&mut self, number: Number, owner: Option<ShardId>) {
        self.about(DROPPED, number);
        self.put(owner.map_or(NO_CORE, |it| it.0).to_be_bytes());
    }

    pub(super) fn roll_call(&mut self) {
        self.item(&[ROLL_CALL]);
    }

    /// Gives all items to a connection.
    pub(super) fn pass_to(&mut self, queue: &mut SendQueue) {
        self.end_frame();
        self.complete.drain(..).for_each(|piece| queue.push(piece));
    }

    fn about(&mut self, kind: u8, number: Number) {
        self.item(&[kind]);
        self.put(number.to_be_bytes());
    }

    fn item(&mut self, start: &[u8]) {
        if self.items == COPIED_PARTITIONS_PER_TURN {
            self.end_frame();
        }
        self.items += 1;
        SENT_BYTES.reserve(&mut self.bytes, ITEM_BYTES_MAX);
        self.bytes.extend_from_slice(start);
    }

    fn offsets<const N: usize>(&mut self, offsets: [Offset; N]) {
        for offset in offsets {
            self.put(offset.get().to_be_bytes());
        }
    }

    fn put<const N: usize>(&mut self, bytes: [u8; N]) {
        self.bytes.extend_from_slice(&bytes);
    }

    fn end_frame(&mut self) {
        if mem::take(&mut self.items) == 0 {
            return;
        }
        if !self.bytes.is_empty() {
            self.pieces.push(Piece::Vec(mem::take(&mut self.bytes)));
        }
        let len: u64 = self.pieces.iter().map(Piece::len_bytes).sum();
        // The reader refuses a length that does not fit.
        let len = u32::try_from(len).unwrap_or(u32::MAX);
        let mut prefix = SENT_BYTES.take(size_of_val(&len));
        prefix.extend(len.to_be_bytes());
        self.complete.push(Piece::Vec(prefix));
        self.complete.append(&mut self.pieces);
    }
}

impl Opening {
    /// `None` for any other frame.
    pub(crate) fn of(frame: &[u8]) -> Option<Opening> {
        let mut reader = Reader::new(frame.strip_prefix(MAGIC)?);
        let follower = Follower {
            node: NodeId(reader.i32().ok()?),
            broker_epoch: reader.i64().ok()?,
        };
        let core = ShardId(reader.u16().ok()?);
        (reader.rest().is_empty()).then_some(Opening { follower, core })
    }
}

/// The items of a frame from the follower. Stop at the first error.
pub(super) fn reports(frame: &[u8]) -> impl Iterator<Item = io::Result<Report>> {
    items(frame, |kind, reader| {
        Ok(Some(match kind {
            JOIN => Report::Join(number(reader)?, joining(reader)?),
            HOLDS => Report::Holds(number(reader)?, held(reader)?),
            LEAVE => Report::Leave(number(reader)?),
            _ => return Ok(None),
        }))
    })
}

/// The items of a frame from the leader. Stop at the first error.
pub(super) fn pushes(frame: &[u8]) -> impl Iterator<Item = io::Result<Push<'_>>> {
    items(frame, |kind, reader| {
        Ok(Some(match kind {
            RECORDS => {
                let number = number(reader)?;
                let offsets = Offsets {
                    log_start: Offset(reader.i64()?),
                    high_watermark: Offset(reader.i64()?),
                    sent_end: Offset(reader.i64()?),
                };
                let len = reader.i32()?.cast_unsigned();
                Push::Records(number, offsets, reader.take(len as usize)?)
            }
            DROPPED => {
                let (number, core) = (number(reader)?, reader.u16()?);
                Push::Dropped(number, (core != NO_CORE).then_some(ShardId(core)))
            }
            ROLL_CALL => Push::RollCall,
            _ => return Ok(None),
        }))
    })
}

/// `read` returns `None` for a kind that it does not know.
fn items<'a, T>(
    frame: &'a [u8],
    read: impl Fn(u8, &mut Reader<'a>) -> Result<Option<T>, DecodeError>,
) -> impl Iterator<Item = io::Result<T>> {
    let mut reader = Reader::new(frame);
    std::iter::from_fn(move || {
        let kind = reader.i8().ok()?.cast_unsigned();
        let unknown = || io::Error::other(format!("an item has the unknown kind {kind}"));
        let item = read(kind, &mut reader).map_err(io::Error::other);
        Some(item.and_then(|item| item.ok_or_else(unknown)))
    })
}

fn number(reader: &mut Reader<'_>) -> Result<Number, DecodeError> {
    reader.i32().map(i32::cast_unsigned)
}

fn held(reader: &mut Reader<'_>) -> Result<Held, DecodeError> {
    Ok(Held {
        log_start: Offset(reader.i64()?),
        safe_end: Offset(reader.i64()?),
    })
}

fn joining(reader: &mut Reader<'_>) -> Result<Joining, DecodeError> {
    Ok(Joining {
        id: TopicPartition {
            topic: reader.uuid()?,
            partition: PartitionIndex(reader.i32()?),
        },
        epoch: LeaderEpoch(reader.i32()?),
        last_epoch: Some(LeaderEpoch(reader.i32()?)).filter(|it| it.get() >= 0),
        held: held(reader)?,
    })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::TestRunner;

    use super::*;
    use crate::base::TopicId;
    use crate::limits::STREAM_REPORTS_BYTES_MAX;

    /// The frames, without their lengths.
    fn split(mut frames: Frames) -> Vec<Vec<u8>> {
        frames.end_frame();
        let pieces = frames.complete.iter().map(|it| it.memory().unwrap());
        let bytes = pieces.collect::<Vec<_>>().concat();
        let (mut rest, mut all) = (&bytes[..], Vec::new());
        while let Some((len, after)) = rest.split_first_chunk() {
            let (frame, after) = after.split_at(u32::from_be_bytes(*len) as usize);
            all.push(frame.to_vec());
            rest = after;
        }
        all
    }

    fn any_report() -> impl Strategy<Value = Report> {
        let held = any::<[i64; 2]>().prop_map(|[start, end]| Held {
            log_start: Offset(start),
            safe_end: Offset(end),
        });
        let place = (any::<[u8; 16]>(), any::<i32>(), any::<i32>(), -1..3);
        (0..3, any::<u32>(), held, place).prop_map(|(kind, number, held, place)| {
            let (topic, partition) = (TopicId(place.0), PartitionIndex(place.1));
            let joining = Joining {
                id: TopicPartition { topic, partition },
                epoch: LeaderEpoch(place.2),
                last_epoch: (place.3 >= 0).then_some(LeaderEpoch(place.3)),
                held,
            };
            match kind {
                0 => Report::Join(number, joining),
                1 => Report::Holds(number, held),
                _ => Report::Leave(number),
            }
        })
    }

    #[test]
    fn reports_arrive_as_sent_in_frames_of_a_bounded_size() {
        let test = |sent: Vec<Report>| {
            let mut frames = Frames::default();
            sent.iter().for_each(|report| frames.report(*report));
            let frames = split(frames);
            prop_assert!(frames.iter().all(|it| it.len() <= STREAM_REPORTS_BYTES_MAX));
            prop_assert_eq!(
                frames.len(),
                sent.len().div_ceil(COPIED_PARTITIONS_PER_TURN)
            );
            let read = frames.iter().flat_map(|it| reports(it).map(Result::unwrap));
            prop_assert!(read.eq(sent));
            Ok(())
        };
        let mut runner = TestRunner::deterministic();
        runner.run(&vec(any_report(), 0..300), test).unwrap();
    }

    #[test]
    fn a_cut_frame_has_its_whole_items_and_then_an_error() {
        let offsets = Offsets {
            log_start: Offset(1),
            high_watermark: Offset(2),
            sent_end: Offset(3),
        };
        let mut frames = Frames::default();
        frames.roll_call();
        frames.dropped(7, Some(ShardId(3)));
        frames.dropped(8, None);
        frames.records(9, offsets, 4, Vec::new());
        frames.put(*b"abcd");
        let sent = [
            Push::RollCall,
            Push::Dropped(7, Some(ShardId(3))),
            Push::Dropped(8, None),
            Push::Records(9, offsets, b"abcd"),
        ];
        let frame = &split(frames)[0];
        let ends = [1, 8, 15, frame.len()];
        for len in 1..=frame.len() {
            let whole = ends.iter().filter(|end| **end <= len).count();
            let mut read = pushes(&frame[..len]);
            let items = read.by_ref().take(whole).map(Result::unwrap);
            assert!(items.eq(sent[..whole].iter().copied()), "{len}");
            let next = read.next().map(|it| it.is_err());
            assert_eq!(next, (!ends.contains(&len)).then_some(true), "{len}");
        }
    }

    #[test]
    fn any_bytes_yield_no_more_than_they_have() {
        let test = |frame: Vec<u8>| {
            prop_assert!(reports(&frame).count() <= frame.len());
            prop_assert!(pushes(&frame).count() <= frame.len());
            prop_assert_eq!(Opening::of(&frame), None);
            Ok(())
        };
        let mut runner = TestRunner::deterministic();
        runner.run(&vec(0..8_u8, 0..80), test).unwrap();
    }

    #[test]
    fn only_a_whole_opening_is_one() {
        let follower = Follower {
            node: NodeId(2),
            broker_epoch: 1 << 40,
        };
        let core = ShardId(300);
        let mut frames = Frames::default();
        frames.opening(Opening { follower, core });
        let frame = &split(frames)[0];
        assert_eq!(Opening::of(frame), Some(Opening { follower, core }));
        assert!((0..frame.len()).all(|len| Opening::of(&frame[..len]).is_none()));
        assert_eq!(Opening::of(&[frame, &[0][..]].concat()), None);
    }
}
