//! Lets a task of the shard wait for a job on another thread. Only the shard itself wakes its tasks.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex};

use crate::base::lock;
use crate::io::event::{EventFd, EventWaiter};
use crate::shard::calls::oneshot::{Sender, oneshot};
use crate::store::Reply;

pub(crate) struct Errands {
    done: Arc<Done>,
    waiting: RefCell<HashMap<u64, Sender<()>>>,
    last_number: Cell<u64>,
}

struct Done {
    numbers: Mutex<Vec<u64>>,
    bell: EventFd,
}

impl Errands {
    pub(super) fn new() -> io::Result<(Errands, EventWaiter)> {
        let bell = EventFd::new()?;
        let waiter = EventWaiter::new(&bell)?;
        let numbers = Mutex::default();
        let errands = Errands {
            done: Arc::new(Done { numbers, bell }),
            waiting: RefCell::default(),
            last_number: Cell::new(0),
        };
        Ok((errands, waiter))
    }

    /// `start` begins a job, which must call the reply. It goes on if the caller is dropped.
    pub(crate) async fn run<T: Send + 'static>(&self, start: impl FnOnce(Reply<T>)) -> T {
        self.last_number.update(|last| last + 1);
        let (number, (sender, finished)) = (self.last_number.get(), oneshot());
        self.waiting.borrow_mut().insert(number, sender);
        let result = Arc::new(Mutex::new(None));
        let (slot, done) = (result.clone(), self.done.clone());
        start(Box::new(move |value| {
            *lock(&slot) = Some(value);
            lock(&done.numbers).push(number);
            done.bell.ring();
        }));
        finished.await;
        let value = lock(&result).take();
        value.expect("the result is there before its number")
    }

    /// Runs until the shard ends.
    pub(super) async fn deliver(&self, bell: EventWaiter) {
        loop {
            bell.rung().await;
            let numbers = std::mem::take(&mut *lock(&self.done.numbers));
            for number in numbers {
                let sender = self.waiting.borrow_mut().remove(&number);
                sender.into_iter().for_each(|it| it.send(()));
            }
        }
    }
}
