//! A value that returns to its free list when it is dropped.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::task::{Context, Poll};

use super::{FreeList, Recyclable};

pub struct Lease<T: Recyclable> {
    list: &'static FreeList<T>,
    /// `None` only during the drop.
    value: Option<T>,
}

impl<T: Recyclable> Lease<T> {
    #[inline]
    pub fn new(list: &'static FreeList<T>, value: T) -> Lease<T> {
        let value = Some(value);
        Lease { list, value }
    }
}

/// These methods grow the list with recycled memory. The `Vec` methods with the same names would call the allocator.
impl<T: 'static> Lease<Vec<T>> {
    #[inline]
    pub fn reserve(&mut self, additional: usize) {
        let list = self.list;
        list.reserve(self, additional);
    }

    /// Always inlined, so that the element is built in place instead of being copied.
    #[inline(always)]
    pub fn push(&mut self, element: T) {
        let list = self.list;
        let elements: &mut Vec<T> = self;
        list.reserve(elements, 1);
        elements.push(element);
    }

    #[inline]
    pub fn append(&mut self, others: &mut Vec<T>) {
        self.reserve(others.len());
        Vec::append(self, others);
    }
}

impl<T: 'static> Extend<T> for Lease<Vec<T>> {
    #[inline]
    fn extend<I: IntoIterator<Item = T>>(&mut self, elements: I) {
        let elements = elements.into_iter();
        self.reserve(elements.size_hint().0);
        elements.for_each(|element| self.push(element));
    }
}

impl<T: Recyclable> Deref for Lease<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        self.value.as_ref().expect("a lease has its value")
    }
}

impl<T: Recyclable> DerefMut for Lease<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        self.value.as_mut().expect("a lease has its value")
    }
}

impl<T: Recyclable + Future + Unpin> Future for Lease<T> {
    type Output = T::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T::Output> {
        Pin::new(&mut **self.get_mut()).poll(cx)
    }
}

impl<T: Recyclable + fmt::Debug> fmt::Debug for Lease<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, f)
    }
}

impl<T: Recyclable> Drop for Lease<T> {
    #[inline]
    fn drop(&mut self) {
        if let Some(value) = self.value.take() {
            self.list.keep(value);
        }
    }
}
