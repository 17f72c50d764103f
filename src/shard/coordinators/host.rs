//! Runs a coordinator on the shard that leads its partition. Passes events to it, and carries out its effects.

use std::cell::{Cell, RefCell, RefMut};
use std::collections::{BTreeMap, HashSet};
use std::rc::Rc;

use rustc_hash::FxHashMap;
use tokio::sync::Mutex;

use crate::base::{LogLimit, MonoMs, Offset, ProducerId};
use crate::coordinator::{AppendId, CoordinatorRecord, Effect, Effects, Machine, ReplyToken};
use crate::group::Memory;
use crate::io::clock;
use crate::io::timer::TaskBell;
use crate::io::timer::in_time;
use crate::limits::{COORDINATOR_BATCH_BYTES_MAX, COORDINATOR_WAITING_MAX, STORY_WINDOW_MS};
use crate::metadata::config::BrokerConfig;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::node::calls::shard::Term;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchBuilder, NO_SEQUENCE};
use crate::shard::calls::oneshot::{Peeker, Receiver, Sender, oneshot};
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    /// The records are being replayed.
    Loading,
    /// The records cannot be read. The load continues after a pause.
    Unreadable,
    Open,
    /// The coordinator was unloaded, and will not be used again.
    Closed,
    /// The coordinator continues on another shard, with another host.
    Moved,
}

pub(super) type Answer<M> = Result<<M as Machine>::Response, ErrorCode>;

/// What the machine has to learn once a batch is committed, or has failed.
pub(super) enum Event<M: Machine> {
    Appended(AppendId),
    Request(Box<M::Request>),
}

/// A batch whose result the machine has not seen yet. A handover takes it along.
pub(super) struct Awaited<M: Machine> {
    pub event: Event<M>,
    /// The token of its acknowledgement. It has no meaning once the result is there.
    pub token: u64,
    pub result: Peeker<Result<(), ErrorCode>>,
}

/// The rounds of questions to the [witnesses](super::witnesses). One runs at a time, and serves all requests that came before it began.
#[derive(Default)]
pub(super) struct Rounds {
    pub begun: Cell<u64>,
    /// The number of the last round that has succeeded.
    pub confirmed: Mutex<u64>,
}

/// What the coordinators of a shard share.
#[derive(Default)]
pub struct Shared {
    pub group_memory: Memory,
    /// A coordinator has come from a shard that was blocked, or a handover has stalled. So heartbeats may still be unread.
    pub(crate) needs_catch_up: Cell<bool>,
    pub(super) timers: TaskBell,
    /// The time until which the task of the timers sleeps.
    pub(super) next_check: Cell<Option<MonoMs>>,
}

impl Shared {
    /// Makes sure that the timers are checked by this time. A check visits all coordinators, so most requests must not cause
    /// one.
    fn check_timers_by(&self, deadline: MonoMs) {
        if self.next_check.get().is_none_or(|next| deadline < next) {
            self.timers.ring();
        }
    }
}

/// A coordinator on its shard. It ends when the shard no longer leads the partition. If the shard leads the partition
/// again later, it creates a new one.
pub struct Host<M: Machine> {
    pub(super) partition: Rc<Hosted>,
    shared: Rc<Shared>,
    /// `None` once it has moved.
    machine: RefCell<Option<M>>,
    pub(super) term: Term,
    pub(super) stage: Cell<Stage>,
    /// Producers with records that the load has read before their transaction ended.
    pub(super) open_while_loading: RefCell<HashSet<ProducerId>>,
    /// The keys rise in log order.
    pub(super) awaited: RefCell<BTreeMap<u64, Awaited<M>>>,
    /// The time of the next round of [pruning](super::pruning), or of the one that is running.
    pub(super) prune_at: Cell<Option<MonoMs>>,
    pub(super) next_token: Cell<u64>,
    pub(super) replies: RefCell<FxHashMap<ReplyToken, Sender<Answer<M>>>>,
    /// While many requests wait: an end of the log, and the time at which it should be committed.
    due: Cell<(Offset, MonoMs)>,
    pub(super) rounds: Rounds,
    too_large: RefCell<LogLimit<1, STORY_WINDOW_MS>>,
}

/// A coordinator of any kind, for the events that concern all of them.
pub trait AnyHost {
    /// The time of the next call to [`on_timer`](Self::on_timer).
    fn next_deadline(&self) -> Option<MonoMs>;

    /// Handles some of the timers that are due. Returns false if none were due.
    fn on_timer(self: Rc<Self>, hub: &Rc<Hub>) -> bool;

    /// Topics were deleted. A coordinator that is still loading checks for that afterwards.
    fn on_topics_deleted(self: Rc<Self>, hub: &Rc<Hub>);

    /// The broker shuts down. The next step is [`unload`](Self::unload).
    fn finish(self: Rc<Self>, hub: &Rc<Hub>);

    /// Another node or shard leads the partition, or it is being removed. Waiting clients must find the new
    /// coordinator.
    fn unload(self: Rc<Self>, hub: &Rc<Hub>);
}

impl<M: Machine> AnyHost for Host<M> {
    fn next_deadline(&self) -> Option<MonoMs> {
        self.read(M::next_deadline).flatten()
    }

    fn on_timer(self: Rc<Self>, hub: &Rc<Hub>) -> bool {
        let now = hub.now();
        let is_due = self.next_deadline().is_some_and(|due| due <= now.mono);
        if is_due {
            let image = hub.image();
            let topic_ids = |name: &str| image.topic(name).map(|topic| topic.id);
            self.run(hub, |machine, out| {
                machine.on_clock(clock::for_expiry);
                machine.on_timer(now, &topic_ids, out);
            });
        }
        is_due
    }

    fn finish(self: Rc<Self>, hub: &Rc<Hub>) {
        if self.is_open() {
            let (now, image) = (hub.now(), hub.image());
            let topic_ids = |name: &str| image.topic(name).map(|topic| topic.id);
            self.run(hub, |machine, out| {
                machine.on_shutdown(now, &topic_ids, out)
            });
        }
    }

    fn on_topics_deleted(self: Rc<Self>, hub: &Rc<Hub>) {
        if self.is_open() {
            let now = hub.now();
            self.run(hub, |machine, _| machine.on_topics_deleted(now));
        }
    }

    fn unload(self: Rc<Self>, hub: &Rc<Hub>) {
        if self.stage.replace(Stage::Closed) == Stage::Unreadable {
            hub.metrics.unreadable_coordinators.decrement();
        }
        self.term.end();
        self.run(hub, |machine, out| machine.on_unloaded(out));
        self.partition.progress.notify(); // The load may wait for it.
    }
}

impl<M: Machine> Host<M> {
    /// The coordinator of a partition, not loaded yet.
    pub fn new(partition: Rc<Hosted>, machine: M, shared: Rc<Shared>) -> Rc<Host<M>> {
        Host::in_term(partition, machine, shared, Term::default())
    }

    pub(super) fn in_term(
        partition: Rc<Hosted>,
        machine: M,
        shared: Rc<Shared>,
        term: Term,
    ) -> Rc<Host<M>> {
        Rc::new(Host {
            partition,
            shared,
            machine: RefCell::new(Some(machine)),
            term,
            awaited: RefCell::default(),
            prune_at: Cell::default(),
            stage: Cell::new(Stage::Loading),
            open_while_loading: RefCell::default(),
            next_token: Cell::new(0),
            replies: RefCell::default(),
            due: Cell::new((Offset::ZERO, MonoMs(0))),
            rounds: Rounds::default(),
            too_large: RefCell::default(),
        })
    }

    /// Handles a request. Its changes are complete when this returns, but the answer may come later.
    pub fn ask(self: &Rc<Self>, hub: &Rc<Hub>, request: M::Request) -> Receiver<Answer<M>> {
        let (sender, receiver) = oneshot();
        let refused = match self.stage.get() {
            Stage::Open => None,
            Stage::Loading => Some(ErrorCode::CoordinatorLoadInProgress),
            Stage::Unreadable | Stage::Closed | Stage::Moved => Some(ErrorCode::NotCoordinator),
        };
        if let Some(error) = refused {
            sender.send(Err(error));
            return receiver;
        }
        let token = ReplyToken(self.next_token.get());
        self.next_token.set(token.0 + 1);
        self.replies.borrow_mut().insert(token, sender);
        let now = hub.now();
        self.run(hub, |machine, out| {
            machine.on_request(now, request, token, out)
        });
        receiver
    }

    /// Like [`ask`](Self::ask), but does not wait long for other replicas. The records may still be committed later.
    pub fn ask_for_client(
        self: Rc<Self>,
        hub: &Rc<Hub>,
        request: M::Request,
    ) -> impl Future<Output = Option<Answer<M>>> + use<M> {
        let timeout_ms = hub.config().commit_timeout_ms();
        let is_full = timeout_ms.is_some_and(|ms| self.is_full(|| hub.now().mono, ms));
        let answer = (!is_full).then(|| self.ask(hub, request));
        async move {
            match answer {
                None => Some(Err(ErrorCode::CoordinatorNotAvailable)),
                Some(answer) => self.unless_stalled(answer, timeout_ms).await,
            }
        }
    }

    /// True if retries pile up behind a log that commits nothing. Members that wait for a rebalance must not keep other groups
    /// out, and their memory has a budget.
    pub(super) fn is_full(&self, now: impl FnOnce() -> MonoMs, timeout_ms: u64) -> bool {
        if self.replies.borrow().len() < COORDINATOR_WAITING_MAX {
            return false;
        }
        let (state, (end, due), now) = (self.partition.state.borrow(), self.due.get(), now());
        if state.high_watermark() < end {
            return due <= now;
        }
        let next = (state.log().log_end_offset(), now.plus_ms(timeout_ms as i64));
        self.due.set(next);
        false
    }

    /// Waits for an answer while the log commits its records in time. A rebalance may take much longer.
    pub(super) async fn unless_stalled(
        &self,
        mut answer: Receiver<Answer<M>>,
        timeout_ms: Option<u64>,
    ) -> Option<Answer<M>> {
        // After a move, the next host watches the log.
        while let Some(ms) = timeout_ms.filter(|_| !self.has_moved()) {
            let end = self.partition.state.borrow().log().log_end_offset();
            if let Some(answer) = in_time(ms, &mut answer).await {
                return answer;
            }
            if !self.has_moved() && self.partition.state.borrow().high_watermark() < end {
                return Some(Err(ErrorCode::CoordinatorNotAvailable));
            }
        }
        answer.await
    }

    pub(super) fn has_moved(&self) -> bool {
        self.stage.get() == Stage::Moved
    }

    pub(super) fn machine(&self) -> RefMut<'_, M> {
        RefMut::map(self.machine.borrow_mut(), |it| {
            it.as_mut().expect("a host gets no events after its move")
        })
    }

    pub(super) fn take_machine(&self) -> M {
        self.stage.set(Stage::Moved);
        self.machine.take().expect("a host moves once")
    }

    /// True once requests are let in.
    pub fn is_open(&self) -> bool {
        self.stage.get() == Stage::Open
    }

    /// Reads the coordinator's state, if that is loaded.
    pub fn read<T>(&self, read: impl FnOnce(&M) -> T) -> Option<T> {
        self.machine
            .borrow()
            .as_ref()
            .filter(|_| self.is_open())
            .map(read)
    }

    pub(super) fn run(
        self: &Rc<Self>,
        hub: &Rc<Hub>,
        event: impl FnOnce(&mut M, &mut Effects<M::Response>),
    ) {
        let mut out = Effects::new();
        let mut machine = self.machine();
        machine.on_image(&hub.image());
        event(&mut machine, &mut out);
        drop(machine);
        for effect in out {
            match effect {
                Effect::Reply { token, response } => {
                    let sender = self.replies.borrow_mut().remove(&token);
                    if let Some(sender) = sender {
                        sender.send(response);
                    }
                }
                Effect::Append { append_id, records } => {
                    self.append(hub, append_id, BatchBuilder::new(), &records);
                }
                Effect::AppendInTransaction {
                    append_id,
                    producer: (id, epoch),
                    records,
                } => {
                    let batch = BatchBuilder::new().producer(id, epoch, NO_SEQUENCE);
                    self.append(hub, append_id, batch.transactional(), &records);
                }
            }
        }
        if let Some(deadline) = self.next_deadline() {
            self.shared.check_timers_by(deadline);
        }
    }

    /// Appends one batch of records and reports when it is durable.
    fn append(
        self: &Rc<Self>,
        hub: &Rc<Hub>,
        append_id: AppendId,
        mut batch: BatchBuilder,
        records: &[CoordinatorRecord],
    ) {
        let now = hub.now().wall;
        for record in records {
            batch.push(now, Some(&record.key), record.value.as_deref(), &[]);
        }
        let token = hub.partitions.storage.acks.next_token();
        let durable = self.store(hub, batch).unwrap_or_else(|error| {
            let (sender, failed) = oneshot();
            sender.send(Err(error));
            failed
        });
        let key = self.expect(token, &durable, Event::Appended(append_id));
        let (host, hub_then) = (self.clone(), hub.clone());
        hub.spawn(async move {
            let result = durable.await.unwrap_or(Err(ErrorCode::NotCoordinator));
            host.settle(&hub_then, key, result);
        });
    }

    /// Notes a batch in flight. Returns the key for [`settle`](Self::settle), which must directly follow the receipt of the result.
    pub(super) fn expect(
        &self,
        token: u64,
        result: &Receiver<Result<(), ErrorCode>>,
        event: Event<M>,
    ) -> u64 {
        let (mut awaited, result) = (self.awaited.borrow_mut(), result.peeker());
        let key = awaited.last_key_value().map_or(0, |(last, _)| last + 1);
        awaited.insert(
            key,
            Awaited {
                event,
                token,
                result,
            },
        );
        key
    }

    /// Reports the result of a batch, unless the coordinator has moved or ended.
    pub(super) fn settle(self: &Rc<Self>, hub: &Rc<Hub>, key: u64, result: Result<(), ErrorCode>) {
        let awaited = self.awaited.borrow_mut().remove(&key);
        if let Some(awaited) = awaited.filter(|_| self.is_open()) {
            self.report(hub, awaited.event, result);
        }
    }

    pub(super) fn report(
        self: &Rc<Self>,
        hub: &Rc<Hub>,
        event: Event<M>,
        result: Result<(), ErrorCode>,
    ) {
        match event {
            Event::Appended(id) => {
                let now = hub.now();
                self.run(hub, |machine, out| {
                    machine.on_appended(now, id, result, out)
                });
            }
            Event::Request(request) => drop(self.ask(hub, *request)),
        }
    }

    /// Compresses a batch, and passes it to the log. That happens on the core: a batch that waited for another thread could
    /// land behind the marker of its transaction.
    fn store(
        &self,
        hub: &Rc<Hub>,
        batch: BatchBuilder,
    ) -> Result<Receiver<Result<(), ErrorCode>>, ErrorCode> {
        let topic = self.partition.topic.borrow().name.clone();
        let mut bytes = batch.len_bytes();
        let stored = if bytes > COORDINATOR_BATCH_BYTES_MAX {
            Err(ErrorCode::MessageTooLarge)
        } else {
            let codec = hub.config().coordinator_codec(&topic);
            let built = batch.codec(codec, None).build();
            let built = built.map_err(|_| ErrorCode::UnknownServerError)?;
            bytes = built.len();
            self.partition.append_own(&hub.partitions, &built)
        };
        let is_too_large = matches!(stored, Err(ErrorCode::MessageTooLarge));
        if &*topic == CONSUMER_OFFSETS {
            self.shared.group_memory.note_batch(bytes, !is_too_large);
        }
        if is_too_large && self.too_large.borrow_mut().admit(hub.now().mono).is_some() {
            let or_compress =
                BrokerConfig::codec_setting(&topic).map(|it| format!(", or set {it}"));
            tracing::warn!(
                partition = %self.partition.name(), bytes,
                "a change of {} is rejected, because its batch is too large: raise max.message.bytes of {topic}{}",
                M::SERVES, or_compress.unwrap_or_default()
            );
        }
        stored
    }
}
