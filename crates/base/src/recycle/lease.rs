//! A value that returns to its free list when it is dropped.

use std::ops::{Deref, DerefMut};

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

/// These methods hide those of `Vec`, which would grow through the allocator.
impl<T: 'static> Lease<Vec<T>> {
    #[inline]
    pub fn reserve(&mut self, additional: usize) {
        let needed = self.len() + additional;
        if needed > self.capacity() {
            self.grow(needed);
        }
    }

    #[inline]
    pub fn push(&mut self, element: T) {
        self.reserve(1);
        Vec::push(self, element);
    }

    #[inline]
    pub fn append(&mut self, others: &mut Vec<T>) {
        self.reserve(others.len());
        Vec::append(self, others);
    }

    fn grow(&mut self, needed: usize) {
        let mut larger = self.list.take(needed.max(2 * self.capacity()));
        larger.append(self);
        self.list.keep(std::mem::replace(self, larger));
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

impl<T: Recyclable> Drop for Lease<T> {
    #[inline]
    fn drop(&mut self) {
        if let Some(value) = self.value.take() {
            self.list.keep(value);
        }
    }
}
