//! Fetches that wait for new records.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::base::free_lists;
use crate::base::recycle::Lease;
use crate::fetch_session::news::Waiter;
use crate::io::timer::TaskBell;

free_lists! {
    static BELLS: Rc<TaskBell>;
}

/// The waiting fetches of a shard.
#[derive(Default)]
pub struct Watchers {
    next: Cell<u64>,
    waiting: RefCell<FxHashMap<u64, Rc<TaskBell>>>,
    /// Fetches, here or on other shards, whose sessions have got news.
    with_news: RefCell<Vec<Waiter>>,
    news_bell: TaskBell,
    /// True during a shutdown: fetches return the available records without waiting.
    are_over: Cell<bool>,
}

impl Watchers {
    /// Registers a fetch. Returns its token, and the bell that rings for it.
    pub fn open(&self) -> (u64, Lease<Rc<TaskBell>>) {
        let (token, bell) = (self.next.get(), BELLS.lease(1));
        self.next.set(token + 1);
        self.waiting.borrow_mut().insert(token, bell.clone());
        (token, bell)
    }

    pub fn forget(&self, token: u64) {
        self.waiting.borrow_mut().remove(&token);
    }

    pub(crate) fn has(&self, token: u64) -> bool {
        self.waiting.borrow().contains_key(&token)
    }

    /// A partition has new records for this fetch.
    pub fn wake(&self, token: u64) {
        if let Some(bell) = self.waiting.borrow().get(&token) {
            bell.ring();
        }
    }

    /// The session of this fetch has got news.
    pub fn wake_soon(&self, waiter: Waiter) {
        self.with_news.borrow_mut().push(waiter);
        self.news_bell.ring();
    }

    /// Waits for such fetches, and adds them to `out`.
    pub async fn with_news(&self, out: &mut Vec<Waiter>) {
        self.news_bell.rung().await;
        out.append(&mut self.with_news.borrow_mut());
    }

    /// Ends the waits of all fetches. Later ones do not wait either.
    pub fn end(&self) {
        self.are_over.set(true);
        self.waiting.borrow().values().for_each(|bell| bell.ring());
    }

    pub fn are_over(&self) -> bool {
        self.are_over.get()
    }
}
