//! A one-value channel between two tasks of one shard.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use crate::base::recycle::Recyclable;
use crate::limits::CALLS_PER_STEP;

/// Creates a channel for one value.
pub(crate) fn oneshot<T>() -> (Sender<T>, Receiver<T>) {
    let receiver = Receiver {
        slot: Rc::default(),
    };
    (receiver.sender(), receiver)
}

struct Slot<T> {
    value: RefCell<Option<T>>,
    waker: RefCell<Option<Waker>>,
    closed: Cell<bool>,
}

impl<T> Default for Slot<T> {
    fn default() -> Slot<T> {
        Slot {
            value: RefCell::new(None),
            waker: RefCell::new(None),
            closed: Cell::new(false),
        }
    }
}

/// The sending end. If it is dropped without a value, the receiver gets `None`.
pub struct Sender<T> {
    slot: Rc<Slot<T>>,
}

impl<T> Sender<T> {
    pub fn send(self, value: T) {
        *self.slot.value.borrow_mut() = Some(value);
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.slot.closed.set(true);
        if let Some(waker) = self.slot.waker.borrow_mut().take() {
            waker.wake();
        }
    }
}

/// The receiving end. It returns `None` if the sender was dropped without a value.
pub struct Receiver<T> {
    slot: Rc<Slot<T>>,
}

impl<T: 'static> Recyclable for Receiver<T> {
    fn with_capacity(_: usize) -> Receiver<T> {
        Receiver {
            slot: Rc::default(),
        }
    }

    fn capacity(&self) -> usize {
        self.slot.capacity()
    }

    fn clear(&mut self) -> usize {
        self.slot.clear()
    }

    fn reclaim(&mut self) -> bool {
        self.slot.reclaim()
    }
}

impl<T> Receiver<T> {
    /// The sending end for a receiver from a free list. Call this only once.
    pub(crate) fn sender(&self) -> Sender<T> {
        Sender {
            slot: self.slot.clone(),
        }
    }

    pub(crate) fn peeker(&self) -> Peeker<T> {
        Peeker(self.slot.clone())
    }
}

/// Sees the value of a channel after it was sent, until the receiver takes it.
pub(crate) struct Peeker<T>(Rc<Slot<T>>);

impl<T: Copy> Peeker<T> {
    pub(crate) fn get(&self) -> Option<T> {
        *self.0.value.borrow()
    }
}

impl<T> Future for Receiver<T> {
    type Output = Option<T>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        if let Some(value) = self.slot.value.borrow_mut().take() {
            return Poll::Ready(Some(value));
        }
        if self.slot.closed.get() {
            return Poll::Ready(None);
        }
        let mut waker = self.slot.waker.borrow_mut();
        match waker.as_ref() {
            Some(known) if known.will_wake(cx.waker()) => {}
            _ => *waker = Some(cx.waker().clone()),
        }
        Poll::Pending
    }
}

/// Starts every future, and then waits for them one after the other. The outputs have the order of the futures.
///
/// Use it for futures that send one request and wait for its answer. Each is polled at its start, and then only when
/// its turn has come. A request may have a hundred thousand of them, so they must not all be polled after each answer.
pub(crate) async fn join_all<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let mut started: Vec<_> = futures
        .into_iter()
        .map(|future| Started::Waiting(Box::pin(future)))
        .collect();
    poll_fn(|cx| {
        let shared = shared_waker(cx.waker());
        let cx = &mut Context::from_waker(&shared);
        started.iter_mut().for_each(|future| future.poll(cx));
        Poll::Ready(())
    })
    .await;
    let mut outputs = Vec::with_capacity(started.len());
    for future in started {
        outputs.push(match future {
            Started::Done(output) => output,
            Started::Waiting(future) => future.await,
        });
    }
    outputs
}

/// The same for a list whose length a client chooses. Only a limited number of the futures exist at a time.
pub(crate) async fn join_in_steps<F: Future>(
    mut futures: impl ExactSizeIterator<Item = F>,
) -> Vec<F::Output> {
    let mut outputs = Vec::with_capacity(futures.len());
    while futures.len() > 0 {
        outputs.extend(join_all(futures.by_ref().take(CALLS_PER_STEP)).await);
    }
    outputs
}

/// A waker that any number of futures may hold. glommio aborts when a task has 32,767 wakers of its own.
pub(crate) fn shared_waker(of_task: &Waker) -> Waker {
    Waker::from(Arc::new(SharedWaker(of_task.clone())))
}

struct SharedWaker(Waker);

impl Wake for SharedWaker {
    fn wake(self: Arc<Self>) {
        self.0.wake_by_ref();
    }
}

/// With its own type, the code of each future would be compiled into both places that poll it.
enum Started<'a, T> {
    Waiting(Pin<Box<dyn Future<Output = T> + 'a>>),
    Done(T),
}

impl<T> Started<'_, T> {
    fn poll(&mut self, cx: &mut Context<'_>) {
        if let Started::Waiting(future) = self
            && let Poll::Ready(output) = future.as_mut().poll(cx)
        {
            *self = Started::Done(output);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;

    fn poll_once<T>(receiver: &mut Receiver<T>) -> Poll<Option<T>> {
        let mut cx = Context::from_waker(Waker::noop());
        pin!(receiver).poll(&mut cx)
    }

    #[test]
    fn a_value_arrives_once() {
        let (sender, mut receiver) = oneshot();
        assert!(poll_once(&mut receiver).is_pending());
        sender.send(7);
        assert_eq!(poll_once(&mut receiver), Poll::Ready(Some(7)));
    }

    #[test]
    fn a_value_that_cannot_come_any_more_is_not_waited_for() {
        let (sender, mut receiver) = oneshot::<u8>();
        drop(sender);
        assert_eq!(poll_once(&mut receiver), Poll::Ready(None));
    }

    #[test]
    fn a_long_list_starts_in_steps() {
        let started = Cell::new(0);
        let futures = (0..3 * CALLS_PER_STEP).map(|_| {
            started.update(|it| it + 1);
            std::future::pending::<()>()
        });
        let mut cx = Context::from_waker(Waker::noop());
        assert!(pin!(join_in_steps(futures)).poll(&mut cx).is_pending());
        assert_eq!(started.get(), CALLS_PER_STEP);
    }

    #[test]
    fn joined_futures_share_one_waker_of_their_task() {
        let task = Arc::new(SharedWaker(Waker::noop().clone()));
        let (_senders, receivers): (Vec<_>, Vec<_>) = (0..100).map(|_| oneshot::<()>()).unzip();
        let mut joined = pin!(join_all(receivers));
        assert!(
            joined
                .as_mut()
                .poll(&mut Context::from_waker(&task.clone().into()))
                .is_pending()
        );
        // This test and the first future hold the other two.
        assert_eq!(Arc::strong_count(&task), 3);
    }
}
