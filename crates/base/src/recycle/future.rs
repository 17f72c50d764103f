//! Boxed futures whose memory can be recycled.

use std::any::Any;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::{FreeList, Lease, Recyclable};

/// A future of any type. It has a box of its own, or one from [`FreeList::boxed`].
pub struct BoxedFuture<T: 'static>(Place<T>);

enum Place<T: 'static> {
    Own(Pin<Box<dyn Future<Output = T>>>),
    Recycled(Lease<FutureSlot<T>>),
}

impl<T> BoxedFuture<T> {
    pub fn new(future: impl Future<Output = T> + 'static) -> BoxedFuture<T> {
        BoxedFuture(Place::Own(Box::pin(future)))
    }
}

impl<T> From<Pin<Box<dyn Future<Output = T>>>> for BoxedFuture<T> {
    #[inline]
    fn from(future: Pin<Box<dyn Future<Output = T>>>) -> BoxedFuture<T> {
        BoxedFuture(Place::Own(future))
    }
}

impl<T> Future for BoxedFuture<T> {
    type Output = T;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        match &mut self.0 {
            Place::Own(future) => future.as_mut().poll(cx),
            Place::Recycled(slot) => slot.0.as_mut().expect("the slot is filled").poll(cx),
        }
    }
}

/// The memory for one future. It gets the type of the first future that is put into it.
pub struct FutureSlot<T>(Option<Box<dyn Filled<T>>>);

impl<T: 'static> FreeList<FutureSlot<T>> {
    /// Boxes a future. Memory is reused only for futures of the same type, so each call site needs its own list.
    #[inline(always)] // Otherwise the whole future is copied, of which only its arguments are initialized yet.
    pub fn boxed<F: Future<Output = T> + 'static>(&'static self, future: F) -> BoxedFuture<T> {
        let mut slot = self.lease(1);
        slot.place().set(Some(future));
        BoxedFuture(Place::Recycled(slot))
    }
}

impl<T: 'static> FutureSlot<T> {
    fn place<F: Future<Output = T> + 'static>(&mut self) -> &mut Pin<Box<Option<F>>> {
        self.0
            .take_if(|it| !(&**it as &dyn Any).is::<Pin<Box<Option<F>>>>());
        let filled = self.0.get_or_insert_with(|| Box::new(Box::pin(None::<F>)));
        let place = (&mut **filled as &mut dyn Any).downcast_mut();
        place.expect("the slot has this type")
    }
}

impl<T: 'static> Recyclable for FutureSlot<T> {
    fn with_capacity(_: usize) -> FutureSlot<T> {
        FutureSlot(None)
    }

    #[inline]
    fn capacity(&self) -> usize {
        1
    }

    #[inline]
    fn clear(&mut self) -> usize {
        self.0.as_mut().map_or(0, |it| it.clear())
    }
}

trait Filled<T>: Any {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<T>;

    /// Drops the future, and returns its size.
    fn clear(&mut self) -> usize;
}

impl<F: Future + 'static> Filled<F::Output> for Pin<Box<Option<F>>> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<F::Output> {
        let future = self.as_mut().as_pin_mut();
        future.expect("the slot is filled").poll(cx)
    }

    fn clear(&mut self) -> usize {
        self.set(None);
        size_of::<F>()
    }
}
