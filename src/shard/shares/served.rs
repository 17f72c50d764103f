//! A share-partition on its shard: the pure state machine, the members that use it, and the requests that wait for it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Weak};

use crate::base::MonoMs;
use crate::fetch_session::news::{News, Slot};
use crate::io::timer::{TaskBell, in_time};
use crate::limits::{SHARE_CHECK_INTERVAL_MS, SHARE_CHECK_WAIT_MS_MAX};
use crate::node::calls::share::{Member, SessionId};
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::{Receiver, Sender, oneshot};
use crate::shard::hosted::{Hosted, Tenure};
use crate::shard::shares::outbox::Outbox;
use crate::shard::storage::Storage;
use crate::share_partition::SharePartition;
use crate::share_partition::digest::Digest;
use crate::share_state::{ShareKey, StateError};

pub(crate) struct Served {
    pub key: ShareKey,
    pub hosted: Rc<Hosted>,
    /// It wakes the fetches that have got news.
    storage: Rc<Storage>,
    phase: RefCell<Phase>,
    /// The members that have fetched, each with its latest session.
    pub members: RefCell<BTreeMap<Arc<str>, SessionId>>,
    /// See [`Seen`](crate::node::calls::share::Seen).
    edition: Cell<u64>,
    /// The sessions that want to hear of the next edition. Each look renews a subscription.
    subscribers: RefCell<Vec<(Weak<News>, Slot)>>,
    /// The other tasks that wait for the next edition.
    pub watchers: RefCell<BTreeMap<u64, Rc<TaskBell>>>,
    /// The requests that wait for the next write.
    pub writers: RefCell<Vec<Sender<Result<(), StateError>>>>,
    /// The requests that wait until the state is compared with the stored one. `None` if no comparison is due.
    pub checkers: RefCell<Option<Vec<Sender<()>>>>,
    /// The time of the last comparison or write.
    pub checked_at: Cell<MonoMs>,
    /// The time until which requests wait for that comparison, or for the load. It is the same for all of them, so that an
    /// unavailable coordinator does not delay each fetch of its members' other partitions.
    waits_until: Cell<MonoMs>,
    /// Wakes the task that keeps the share-partition.
    pub keeper: TaskBell,
    /// True while a task writes to the dead-letter topic.
    pub is_archiving: Cell<bool>,
    /// It exists from the load on. That task has it while it runs.
    pub outbox: Cell<Option<Outbox>>,
    /// Set while the keeper pauses for a handover, to its digest of the stored state.
    pub paused: Cell<Option<Digest>>,
}

enum Phase {
    /// With the requests that wait for the end of the load.
    Loading(Vec<Sender<()>>),
    /// The next fetch gets the error of the load.
    Failed(ErrorCode),
    Open(SharePartition),
    Closed,
}

impl Served {
    pub(crate) fn new(
        key: ShareKey,
        hosted: Rc<Hosted>,
        storage: Rc<Storage>,
        edition: u64,
        now: MonoMs,
    ) -> Served {
        Served {
            key,
            hosted,
            storage,
            phase: RefCell::new(Phase::Loading(Vec::new())),
            members: RefCell::default(),
            edition: Cell::new(edition),
            subscribers: RefCell::default(),
            watchers: RefCell::default(),
            writers: RefCell::default(),
            checkers: RefCell::default(),
            checked_at: Cell::new(now),
            waits_until: Cell::new(now.plus_ms(SHARE_CHECK_WAIT_MS_MAX)),
            keeper: TaskBell::default(),
            is_archiving: Cell::new(false),
            outbox: Cell::new(None),
            paused: Cell::new(None),
        }
    }

    /// Uses the state machine. `None` before it is loaded, and after it is closed.
    pub(crate) fn with<T>(&self, work: impl FnOnce(&mut SharePartition) -> T) -> Option<T> {
        match &mut *self.phase.borrow_mut() {
            Phase::Open(state) => Some(work(state)),
            Phase::Loading(_) | Phase::Failed(_) | Phase::Closed => None,
        }
    }

    pub(crate) fn loaded(&self, result: Result<SharePartition, ErrorCode>) {
        if !self.is_closed() {
            self.phase
                .replace(result.map_or_else(Phase::Failed, Phase::Open));
        }
    }

    /// The error of the load.
    pub(crate) fn failure(&self) -> Option<ErrorCode> {
        match *self.phase.borrow() {
            Phase::Failed(error) => Some(error),
            Phase::Loading(_) | Phase::Open(_) | Phase::Closed => None,
        }
    }

    /// Forgets all locks, and ends all waits.
    pub(crate) fn close(&self) {
        self.phase.replace(Phase::Closed);
        self.writers.take();
        self.checkers.take();
        self.wake_watchers();
        self.keeper.ring();
    }

    /// Closes the share-partition, and returns its state if that was loaded.
    pub(crate) fn take_state(&self) -> Option<SharePartition> {
        let phase = self.phase.replace(Phase::Closed);
        self.close();
        match phase {
            Phase::Open(state) => Some(state),
            Phase::Loading(_) | Phase::Failed(_) | Phase::Closed => None,
        }
    }

    /// True while its partition is held for a handover.
    pub(crate) fn is_offered(&self) -> bool {
        self.hosted.tenure.get() == Tenure::Offered
    }

    pub(crate) fn is_loading(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Loading(_))
    }

    pub(crate) fn is_closed(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Closed)
    }

    pub(crate) fn edition(&self) -> u64 {
        self.edition.get()
    }

    /// Other records can be acquired than before.
    pub(crate) fn begin_edition(&self, edition: u64) {
        self.edition.set(edition);
        self.wake_watchers();
    }

    /// Has a session hear of the next edition, or of the end of the share-partition.
    pub(crate) fn subscribe(&self, news: &Arc<News>, slot: Slot) {
        let mut subscribers = self.subscribers.borrow_mut();
        subscribers.retain(|(it, _)| it.strong_count() > 0 && it.as_ptr() != Arc::as_ptr(news));
        subscribers.push((Arc::downgrade(news), slot));
    }

    /// The result of the write with the changes that were just made.
    pub(crate) fn next_write(&self) -> Receiver<Result<(), StateError>> {
        let (sender, receiver) = oneshot();
        self.writers.borrow_mut().push(sender);
        self.keeper.ring();
        receiver
    }

    /// The time from which a fetch has the state compared with the stored one.
    pub(crate) fn stale_at(&self) -> MonoMs {
        self.checked_at.get().plus_ms(SHARE_CHECK_INTERVAL_MS)
    }

    /// Has the state compared with the stored one. The share-partition is closed if they differ.
    pub(crate) fn ask_for_check(&self, now: MonoMs) {
        self.waits_until.set(now.plus_ms(SHARE_CHECK_WAIT_MS_MAX));
        self.checkers.borrow_mut().get_or_insert_default();
        self.keeper.ring();
    }

    /// True until that comparison has ended.
    pub(crate) fn is_check_due(&self) -> bool {
        self.checkers.borrow().is_some()
    }

    /// Waits for the end of that comparison, or else of the load, unless it has taken too long already.
    pub(crate) async fn checked(&self, now: MonoMs) {
        let ms = self.waits_until.get().0.saturating_sub(now.0);
        if ms == 0 {
            return;
        }
        let (sender, receiver) = oneshot();
        match (
            &mut *self.checkers.borrow_mut(),
            &mut *self.phase.borrow_mut(),
        ) {
            (Some(waiting), _) | (None, Phase::Loading(waiting)) => waiting.push(sender),
            (None, _) => return,
        }
        in_time(ms, receiver).await;
    }

    /// A member fetches. Its locks belong to this session from now on. Returns true if the session is new here.
    pub(crate) fn join(&self, member: &Member) -> bool {
        let mut members = self.members.borrow_mut();
        members.insert(member.id.clone(), member.session) != Some(member.session)
    }

    /// True if this is the member's latest session, and it has not ended.
    pub(crate) fn has(&self, member: &Member) -> bool {
        self.members.borrow().get(&member.id) == Some(&member.session)
    }

    pub(crate) fn forget(&self, member: &Member) {
        self.members.borrow_mut().remove(&member.id);
        self.keeper.ring();
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.members.borrow().is_empty() && !self.is_archiving.get()
    }

    fn wake_watchers(&self) {
        self.watchers.borrow().values().for_each(|bell| bell.ring());
        for (news, slot) in self.subscribers.borrow_mut().drain(..) {
            if let Some(waiter) = news.upgrade().and_then(|news| news.tell(slot)) {
                self.storage.watchers.wake_soon(waiter);
            }
        }
    }
}
