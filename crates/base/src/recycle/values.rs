//! The types of the standard library that free lists can hold.

use std::rc::Rc;
use std::sync::Arc;

use super::Recyclable;

impl<T: 'static> Recyclable for Vec<T> {
    #[inline]
    fn with_capacity(capacity: usize) -> Vec<T> {
        Vec::with_capacity(capacity)
    }

    #[inline]
    fn capacity(&self) -> usize {
        Vec::capacity(self)
    }

    #[inline]
    fn clear(&mut self) -> usize {
        Vec::clear(self);
        Vec::capacity(self) * size_of::<T>()
    }
}

impl<T: Recyclable> Recyclable for Box<T> {
    fn with_capacity(capacity: usize) -> Box<T> {
        Box::new(T::with_capacity(capacity))
    }

    #[inline]
    fn capacity(&self) -> usize {
        T::capacity(self)
    }

    #[inline]
    fn clear(&mut self) -> usize {
        T::clear(self) + size_of::<T>()
    }
}

/// A shared value may be kept while it has other owners. It is used again only when they are gone.
macro_rules! shared {
    ($($pointer:ident),*) => {$(
        impl<T: Default + 'static> Recyclable for $pointer<T> {
            fn with_capacity(_: usize) -> Self {
                $pointer::default()
            }

            #[inline]
            fn capacity(&self) -> usize {
                1
            }

            #[inline]
            fn clear(&mut self) -> usize {
                self.reclaim();
                size_of::<T>()
            }

            #[inline]
            fn reclaim(&mut self) -> bool {
                $pointer::get_mut(self).map(|it| *it = T::default()).is_some()
            }
        }
    )*};
}

shared!(Rc, Arc);
