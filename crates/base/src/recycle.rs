//! Free lists, which let a shard use the memory of a finished request for the next one.
//!
//! Each [`FreeList`] holds values of one type, separately for each thread and sorted into size classes. A value is at most a
//! quarter larger than requested, so a small request never holds the memory of a large one. Recycling is only an optimization: a value that is not returned
//! is freed as usual.
//!
//! A value must return to the thread that took it. Otherwise one thread would keep allocating, and the other keep freeing.

mod future;
mod lease;
mod values;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::thread::LocalKey;

use crate::limits::{RECYCLED_BYTES_MAX, RECYCLED_CAPACITY_MAX};
pub use future::{BoxedFuture, FutureSlot};
pub use lease::Lease;

thread_local! {
    static IS_ENABLED: Cell<bool> = const { Cell::new(false) };
    /// The memory in all free lists of this thread.
    static KEPT_BYTES: Cell<usize> = const { Cell::new(0) };
    /// The free lists that this thread has used.
    static LISTS: RefCell<Vec<&'static dyn Trim>> = const { RefCell::new(Vec::new()) };
}

/// Declares statics of the type [`FreeList`].
#[doc(hidden)]
#[macro_export]
macro_rules! free_lists {
    ($($(#[$attribute:meta])* $visibility:vis static $name:ident: $value:ty;)*) => {$(
        $(#[$attribute])*
        $visibility static $name: $crate::recycle::FreeList<$value> = {
            thread_local! {
                static CLASSES: $crate::recycle::Classes<$value> = const { $crate::recycle::Classes::empty() };
            }
            $crate::recycle::FreeList::new(&CLASSES)
        };
    )*};
}

/// Makes the current thread recycle. It must then call [`trim`] regularly. On other threads, free lists only allocate and free.
pub fn enable() {
    IS_ENABLED.set(true);
}

/// True if the current thread recycles values of this capacity.
#[inline]
pub fn covers(capacity: usize) -> bool {
    (1..=RECYCLED_CAPACITY_MAX).contains(&capacity) && IS_ENABLED.get()
}

/// Frees the values of this thread that were not needed since the last call.
pub fn trim() {
    // Dropping a value may return its parts to other lists, which then register themselves.
    let mut index = 0;
    while let Some(list) = LISTS.with_borrow(|lists| lists.get(index).copied()) {
        list.trim();
        index += 1;
    }
}

/// A value whose memory can be used again.
pub trait Recyclable: 'static {
    /// An empty value for this many elements.
    fn with_capacity(capacity: usize) -> Self;

    /// The number of elements that the value is meant for. It is kept only if this is the capacity of a size class.
    fn capacity(&self) -> usize;

    /// Drops the contents, and returns the size of the memory that remains.
    fn clear(&mut self) -> usize;

    /// Prepares a kept value for its next use. Returns false if others still share its memory.
    fn reclaim(&mut self) -> bool {
        true
    }
}

/// The unused values of one type. Declare it with [`free_lists`](crate::free_lists).
pub struct FreeList<T: 'static>(&'static LocalKey<Classes<T>>);

/// One thread's part of a [`FreeList`], by size class.
pub struct Classes<T>(RefCell<Vec<Class<T>>>);

impl<T> Classes<T> {
    pub const fn empty() -> Classes<T> {
        Classes(RefCell::new(Vec::new()))
    }
}

struct Class<T> {
    /// Each value with its size. The back has the newest one, which is most likely in the processor's cache.
    values: VecDeque<(T, usize)>,
    /// The smallest number of values since the last trim.
    unneeded: usize,
}

impl<T: Recyclable> Class<T> {
    #[inline]
    fn take(&mut self) -> Option<T> {
        let (value, bytes) = match self.values.back_mut()?.0.reclaim() {
            true => self.values.pop_back()?,
            false => self.take_oldest()?,
        };
        self.unneeded = self.unneeded.min(self.values.len());
        KEPT_BYTES.set(KEPT_BYTES.get() - bytes);
        Some(value)
    }

    /// A value that stays shared for long must not hide the others, so it moves to the back.
    fn take_oldest(&mut self) -> Option<(T, usize)> {
        let oldest = self.values.pop_front_if(|(value, _)| value.reclaim());
        if oldest.is_none() {
            self.values.rotate_left(1);
        }
        oldest
    }
}

impl<T: Recyclable> FreeList<T> {
    pub const fn new(classes: &'static LocalKey<Classes<T>>) -> FreeList<T> {
        FreeList(classes)
    }

    /// An empty value for at least `capacity` elements.
    #[inline]
    pub fn take(&self, capacity: usize) -> T {
        if !covers(capacity) {
            return T::with_capacity(capacity);
        }
        let (class, capacity) = class_of(capacity);
        let take = |it: &Classes<T>| it.0.borrow_mut().get_mut(class)?.take();
        let kept = self.0.try_with(take).ok().flatten();
        kept.unwrap_or_else(|| T::with_capacity(capacity))
    }

    /// Like [`take`](Self::take), but the value returns by itself when it is dropped.
    #[inline]
    pub fn lease(&'static self, capacity: usize) -> Lease<T> {
        Lease::new(self, self.take(capacity))
    }

    /// Clears a value and keeps it for [`take`](Self::take), if the thread's limit allows that.
    #[inline]
    pub fn keep(&'static self, mut value: T) {
        let capacity = value.capacity();
        if !covers(capacity) {
            return;
        }
        let (class, rounded) = class_of(capacity);
        if rounded != capacity {
            return;
        }
        let bytes = value.clear() + size_of::<(T, usize)>();
        if KEPT_BYTES.get() + bytes > RECYCLED_BYTES_MAX {
            return;
        }
        // This fails only while the thread ends.
        let _ = self.0.try_with(|classes| {
            let mut classes = classes.0.borrow_mut();
            if classes.len() <= class {
                self.add_classes(&mut classes, class + 1);
            }
            classes[class].values.push_back((value, bytes));
            KEPT_BYTES.set(KEPT_BYTES.get() + bytes);
        });
    }

    #[cold]
    fn add_classes(&'static self, classes: &mut Vec<Class<T>>, count: usize) {
        if classes.is_empty() {
            let _ = LISTS.try_with(|lists| lists.borrow_mut().push(self));
        }
        classes.resize_with(count, || Class {
            values: VecDeque::new(),
            unneeded: 0,
        });
    }
}

impl<T: 'static> FreeList<Vec<T>> {
    /// Like [`Vec::reserve`], with memory from this list.
    #[inline]
    pub fn reserve(&'static self, vec: &mut Vec<T>, additional: usize) {
        let needed = vec.len() + additional;
        if needed > vec.capacity() {
            self.grow(vec, needed);
        }
    }

    fn grow(&'static self, vec: &mut Vec<T>, needed: usize) {
        let mut larger = self.take(needed.max(2 * vec.capacity()));
        larger.append(vec);
        self.keep(std::mem::replace(vec, larger));
    }
}

/// The index and the capacity of the smallest class that is large enough. There are four classes between two powers of two.
#[inline]
fn class_of(capacity: usize) -> (usize, usize) {
    let shift = (capacity | 4).ilog2() as usize - 2;
    let steps = (capacity + (1 << shift) - 1) >> shift;
    (4 * shift + steps, steps << shift)
}

trait Trim {
    fn trim(&self);
}

impl<T: Recyclable> Trim for FreeList<T> {
    fn trim(&self) {
        // The values are dropped after the borrow has ended.
        let mut freed = Vec::new();
        self.0.with(|classes| {
            for class in classes.0.borrow_mut().iter_mut() {
                if class.unneeded > 0 {
                    freed.extend(class.values.drain(..class.unneeded));
                    class.values.shrink_to(2 * class.values.len());
                }
                class.unneeded = class.values.len();
            }
        });
        KEPT_BYTES.set(KEPT_BYTES.get() - freed.iter().map(|(_, bytes)| bytes).sum::<usize>());
    }
}

#[cfg(test)]
mod tests;
