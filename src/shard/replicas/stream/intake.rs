//! The follower's side of a stream: it appends what the leader pushes, and reports what is safe.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use rustc_hash::FxHashMap;

use super::wire::{Frames, Held, Joining, Number, Offsets, Opening, Push, Report, pushes};
use crate::base::{LeaderEpoch, MonoMs, NodeId, Offset, ShardId, TopicPartition};
use crate::io::clock;
use crate::io::executor::give_way;
use crate::io::timer::{Sleep, TaskBell, sleep};
use crate::limits::{
    COPIED_BYTES_PER_TURN, COPIED_PARTITIONS_PER_TURN, FOLLOWER_SAFE_MS_MAX,
    PEER_RESPONSE_BYTES_MAX, PEER_RESPONSE_MS_MAX, STREAM_PUSH_BYTES_MIN, STREAM_WINDOW_BYTES,
};
use crate::quota::Copies;
use crate::shard::calls::duplex::Duplex;
use crate::shard::calls::link::Link;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::replicas::late::{Copied, Late};

/// The partitions whose seats have ended, for the fetcher. Some come with the leader's core that owns them.
pub(crate) struct Returned {
    pub(super) list: RefCell<Vec<(TopicPartition, Option<ShardId>)>>,
    pub bell: TaskBell,
    /// True if an open stream has broken since the fetcher has last looked.
    pub is_cut: Cell<bool>,
    /// Their records that the disk has not taken yet.
    pub(in crate::shard::replicas) late: Rc<Late>,
}

impl Returned {
    pub(in crate::shard::replicas) fn new(late: &Rc<Late>) -> Rc<Returned> {
        Rc::new(Returned {
            list: RefCell::default(),
            bell: TaskBell::default(),
            is_cut: Cell::new(false),
            late: late.clone(),
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Opening,
    Open,
    Ended(MonoMs),
}

/// What the fetcher and the task of a stream share.
pub(super) struct Intake {
    pub opening: Opening,
    pub state: Cell<State>,
    partitions: Rc<Partitions>,
    returned: Rc<Returned>,
    seats: RefCell<FxHashMap<Number, Seat>>,
    last_number: Cell<Number>,
    frames: RefCell<Frames>,
    bell: TaskBell,
}

struct Seat {
    hosted: Rc<Hosted>,
    epoch: LeaderEpoch,
    /// The end of the records that the leader has accepted or pushed.
    end: Offset,
    reported: Held,
}

/// The task of a stream.
struct Taker {
    intake: Rc<Intake>,
    duplex: Duplex,
    /// The pushes that wait for the disk.
    waiting: Vec<(Number, Copied)>,
    waiting_bytes: usize,
    window_bytes: usize,
    /// Runs while those fill the window.
    patience: Option<Sleep>,
    /// Runs from the last roll call.
    silence: Sleep,
}

impl Intake {
    pub(super) fn new(
        partitions: &Rc<Partitions>,
        opening: Opening,
        returned: &Rc<Returned>,
    ) -> Rc<Intake> {
        Rc::new(Intake {
            opening,
            state: Cell::new(State::Opening),
            partitions: partitions.clone(),
            returned: returned.clone(),
            seats: RefCell::default(),
            last_number: Cell::new(0),
            frames: RefCell::default(),
            bell: TaskBell::default(),
        })
    }

    /// Runs until the connection fails, or until [`end`](Self::end).
    pub(super) async fn run(self: Rc<Self>, leader: NodeId) {
        let link = Link::to_broker(&self.partitions.image(), leader, "stream").await;
        let result = match link {
            Ok(link) => {
                self.frames.borrow_mut().opening(self.opening);
                let mut taker = Taker {
                    intake: self.clone(),
                    duplex: link.into_duplex(),
                    waiting: Vec::new(),
                    waiting_bytes: 0,
                    window_bytes: STREAM_WINDOW_BYTES
                        .min(self.partitions.storage.buffers.copied_bytes),
                    patience: None,
                    silence: sleep(Duration::from_millis(PEER_RESPONSE_MS_MAX)),
                };
                let ended = poll_fn(|cx| taker.poll(cx)).await;
                ended.inspect_err(|_| {
                    self.returned.is_cut.set(true);
                    self.returned.bell.ring();
                })
            }
            Err(error) => Err(error),
        };
        if let Err(error) = result {
            // The fetcher takes over, and warns if it fails, too.
            tracing::debug!(leader = leader.get(), %error, "a stream of records has ended");
        }
        self.end();
    }

    pub(super) fn end(&self) {
        self.state.set(State::Ended(clock::now().mono));
        let numbers: Vec<_> = self.seats.borrow().keys().copied().collect();
        for number in numbers {
            self.give_back(number, None);
        }
        self.bell.ring();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.seats.borrow().is_empty()
    }

    pub(super) fn has(&self, number: Number) -> bool {
        self.seats.borrow().contains_key(&number)
    }

    /// Gives a seat to a partition whose records are all safe.
    pub(super) fn join(&self, hosted: &Rc<Hosted>) -> Number {
        let number = next_number(self.last_number.get(), |it| self.has(it));
        self.last_number.set(number);
        let state = hosted.state.borrow();
        let (epoch, end) = (state.leader_epoch(), state.log().log_end_offset());
        let held = Held {
            log_start: state.log().log_start_offset(),
            safe_end: end,
        };
        let joining = Joining {
            id: hosted.id,
            epoch,
            last_epoch: state.last_epoch(),
            held,
        };
        let seat = Seat {
            hosted: hosted.clone(),
            epoch,
            end,
            reported: held,
        };
        self.seats.borrow_mut().insert(number, seat);
        self.partitions.metrics.streamed_replicas.increment();
        self.say(Report::Join(number, joining));
        number
    }

    /// Ends a seat. Returns its partition, unless it has ended before.
    pub(super) fn leave(&self, number: Number) -> Option<Rc<Hosted>> {
        let seat = self.seats.borrow_mut().remove(&number)?;
        self.partitions.metrics.streamed_replicas.decrement();
        self.say(Report::Leave(number));
        Some(seat.hosted)
    }

    fn give_back(&self, number: Number, owner: Option<ShardId>) {
        let Some(hosted) = self.leave(number) else {
            return;
        };
        let returned = self.returned.clone();
        returned.list.borrow_mut().push((hosted.id, owner));
        // It can be fetched as soon as its last records are safe.
        spawn(async move {
            let is_settled = || {
                let state = hosted.state.borrow();
                state.may_fetch() || !state.may_copy()
            };
            hosted.progress.until(is_settled).await;
            returned.bell.ring();
        });
    }

    fn say(&self, report: Report) {
        self.frames.borrow_mut().report(report);
        self.bell.ring();
    }

    /// Tells the leader what is safe, if that is new or it has asked.
    fn report(&self, number: Number, is_asked: bool) {
        let mut seats = self.seats.borrow_mut();
        let Some(seat) = seats.get_mut(&number) else {
            return;
        };
        if !seat.is_valid() {
            drop(seats);
            return self.give_back(number, None);
        }
        let state = seat.hosted.state.borrow();
        let held = Held {
            log_start: state.log().log_start_offset(),
            safe_end: state.reported_end(),
        };
        if std::mem::replace(&mut seat.reported, held) != held || is_asked {
            self.frames.borrow_mut().report(Report::Holds(number, held));
        }
    }

    /// Appends pushed batches. `None` if the log does not end where the leader expects it afterwards. A fetch then finds the cause.
    fn append(&self, number: Number, offsets: Offsets, records: &[u8]) -> Option<Copied> {
        let hosted = {
            let mut seats = self.seats.borrow_mut();
            let seat = seats.get_mut(&number).filter(|seat| seat.is_valid())?;
            seat.end = offsets.sent_end;
            seat.hosted.clone()
        };
        let partitions = &self.partitions;
        partitions.count_copied(&hosted, Copies::FromLeaders, records.len() as u64);
        let fetched = hosted.check_fetched(records, offsets.high_watermark, offsets.log_start);
        let safe = hosted.copy_from_leader(partitions, &fetched.ok()?).ok()?;
        let end = hosted.state.borrow().log().log_end_offset();
        let bytes = records.len().max(STREAM_PUSH_BYTES_MIN);
        (end == offsets.sent_end).then_some(Copied {
            safe,
            hosted,
            bytes,
        })
    }
}

impl Seat {
    fn is_valid(&self) -> bool {
        let state = self.hosted.state.borrow();
        state.may_copy()
            && state.leader_epoch() == self.epoch
            && state.log().log_end_offset() == self.end
            && !self.hosted.health.is_resting.get()
    }
}

impl Taker {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let State::Ended(_) = self.intake.state.get() {
            return Poll::Ready(Ok(()));
        }
        let had_room = self.take_in(cx)?;
        self.report_safe(cx);
        if self.waiting_bytes >= self.window_bytes {
            self.lose_patience(cx);
        }
        if self.waiting_bytes < self.window_bytes {
            self.patience = None;
            if !had_room {
                give_way(cx);
            }
        }
        if Pin::new(&mut self.silence).poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        while self.intake.bell.poll_rung(cx).is_ready() {}
        (self.intake.frames.borrow_mut()).pass_to(&mut self.duplex.unsent);
        ready!(self.duplex.poll_send(cx))?;
        Poll::Pending
    }

    /// Takes the pushes of one turn, which share a block of the journal. False if it has stopped before the socket was empty.
    fn take_in(&mut self, cx: &mut Context<'_>) -> io::Result<bool> {
        let (mut count, mut bytes) = (0, 0);
        while self.waiting_bytes < self.window_bytes
            && count < COPIED_PARTITIONS_PER_TURN
            && bytes < COPIED_BYTES_PER_TURN
        {
            let Poll::Ready(frame) = self.duplex.poll_frame(cx, PEER_RESPONSE_BYTES_MAX) else {
                return Ok(true);
            };
            let frame = frame?;
            (count, bytes) = (count + 1, bytes + frame.len());
            for push in pushes(&frame) {
                count += 1;
                self.take(push?);
            }
        }
        Ok(false)
    }

    fn take(&mut self, push: Push<'_>) {
        let intake = &self.intake;
        match push {
            Push::Records(number, offsets, records) => {
                let Some(copied) = intake.append(number, offsets, records) else {
                    return intake.give_back(number, None);
                };
                self.waiting_bytes += copied.bytes;
                self.waiting.push((number, copied));
            }
            Push::Dropped(number, owner) => intake.give_back(number, owner),
            Push::RollCall => {
                intake.state.set(State::Open);
                self.silence = sleep(Duration::from_millis(PEER_RESPONSE_MS_MAX));
                let numbers: Vec<_> = intake.seats.borrow().keys().copied().collect();
                for number in numbers {
                    intake.report(number, true);
                }
            }
        }
    }

    fn report_safe(&mut self, cx: &mut Context<'_>) {
        self.waiting.retain_mut(|(number, copied)| {
            match Pin::new(&mut copied.safe).poll(cx) {
                Poll::Pending if self.intake.has(*number) => return true,
                // A hung disk must not keep the window from the other partitions.
                Poll::Pending => self.intake.returned.late.add(copied),
                Poll::Ready(Some(Ok(()))) => self.intake.report(*number, false),
                Poll::Ready(_) => self.intake.give_back(*number, None),
            }
            self.waiting_bytes -= copied.bytes;
            false
        });
    }

    /// A disk that hangs delays only its own partitions: they go back to the fetcher, which waits until they are safe.
    fn lose_patience(&mut self, cx: &mut Context<'_>) {
        let wait = || sleep(Duration::from_millis(FOLLOWER_SAFE_MS_MAX));
        let patience = self.patience.get_or_insert_with(wait);
        if Pin::new(patience).poll(cx).is_ready() {
            for (number, copied) in self.waiting.drain(..) {
                self.intake.returned.late.add(&copied);
                self.intake.give_back(number, None);
            }
            self.waiting_bytes = 0;
            // The fetcher ends the other seats if too much is late.
            self.intake.returned.bell.ring();
        }
    }
}

/// Numbers wrap, and a partition may keep its number for as long as the connection lasts.
fn next_number(last: Number, is_used: impl Fn(Number) -> bool) -> Number {
    let mut number = last.wrapping_add(1);
    while is_used(number) {
        number = number.wrapping_add(1);
    }
    number
}

#[test]
fn numbers_that_are_in_use_are_skipped_after_a_wrap() {
    assert_eq!(next_number(Number::MAX, |it| it < 3), 3);
}
