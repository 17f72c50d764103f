use std::future::pending;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use super::*;

crate::free_lists! {
    static BYTES: Vec<u8>;
    static OWNERS: Vec<Rc<()>>;
    static SHARED: Rc<Cell<u32>>;
    static FUTURES: FutureSlot<u32>;
}

fn kept_bytes() -> usize {
    KEPT_BYTES.get()
}

/// The test harness may run all tests on one thread.
fn with_empty_lists(test: fn()) {
    enable();
    (0..2).for_each(|_| trim());
    test();
}

#[test]
fn a_list_is_reused_empty_and_only_for_its_size_class() {
    with_empty_lists(|| {
        let mut list = BYTES.take(100);
        list.push(7);
        let address = list.as_ptr();
        BYTES.keep(list);
        assert_eq!([96, 113].map(|it| BYTES.take(it).capacity()), [96, 128]);
        let again = BYTES.take(97);
        assert_eq!((again.as_ptr(), again.len()), (address, 0));
        assert_eq!(kept_bytes(), 0);
    });
}

#[test]
fn classes_are_consecutive_and_waste_at_most_a_quarter() {
    let mut last = (0, 0);
    for capacity in 1..=RECYCLED_CAPACITY_MAX {
        let (class, rounded) = class_of(capacity);
        assert!((capacity..=capacity + capacity / 4).contains(&rounded));
        assert_eq!(class, last.0 + usize::from(rounded != last.1));
        last = (class, rounded);
    }
    assert_eq!(last.1, RECYCLED_CAPACITY_MAX);
}

#[test]
fn other_threads_keep_nothing_and_get_the_exact_capacity() {
    with_empty_lists(|| {
        IS_ENABLED.set(false);
        BYTES.keep(Vec::with_capacity(128));
        assert_eq!((kept_bytes(), BYTES.take(100).capacity()), (0, 100));
    });
}

#[test]
fn the_kept_memory_is_limited() {
    with_empty_lists(|| {
        BYTES.keep(Vec::with_capacity(2 * RECYCLED_CAPACITY_MAX));
        BYTES.keep(Vec::with_capacity(100));
        assert_eq!(kept_bytes(), 0);
        (0..1000).for_each(|_| BYTES.keep(Vec::with_capacity(1 << 16)));
        assert!((RECYCLED_BYTES_MAX - (1 << 17)..=RECYCLED_BYTES_MAX).contains(&kept_bytes()));
    });
}

#[test]
fn a_trim_frees_what_was_not_needed_since_the_last_one() {
    with_empty_lists(|| {
        let use_at_once = |count| drop(Vec::from_iter((0..count).map(|_| BYTES.lease(1 << 10))));
        for (needed, kept) in [(10, 10), (10, 10), (3, 3), (0, 0)] {
            use_at_once(needed);
            trim();
            assert_eq!(kept_bytes() >> 10, kept);
        }
    });
}

#[test]
fn a_lease_grows_through_its_free_list_and_drops_its_elements() {
    with_empty_lists(|| {
        let (owner, mut kept) = (Rc::new(()), Vec::new());
        for _ in 0..3 {
            let mut list = OWNERS.lease(0);
            list.extend((0..100).map(|_| owner.clone()).filter(|_| true));
            assert_eq!((list.len(), Rc::strong_count(&owner)), (100, 101));
            drop(list);
            assert_eq!(Rc::strong_count(&owner), 1);
            kept.push(kept_bytes());
        }
        assert!(kept[0] > 0 && kept.iter().all(|it| *it == kept[0]));
    });
}

#[test]
fn a_shared_value_is_reused_only_after_its_last_owner() {
    with_empty_lists(|| {
        let [first, second] = [SHARED.take(1), SHARED.take(1)];
        first.set(1);
        second.set(2);
        SHARED.keep(first.clone());
        SHARED.keep(second.clone());
        assert_eq!((SHARED.take(1).get(), first.get(), second.get()), (0, 1, 2));
        for owner in [first, second] {
            let address = Rc::as_ptr(&owner);
            drop(owner);
            let again = SHARED.take(1);
            assert_eq!((Rc::as_ptr(&again), again.get()), (address, 0));
        }
    });
}

#[test]
fn a_recycled_future_runs_and_is_dropped_when_it_is_cancelled() {
    with_empty_lists(|| {
        let poll = |mut future: BoxedFuture<u32>| {
            Pin::new(&mut future).poll(&mut Context::from_waker(Waker::noop()))
        };
        let owner = Rc::new(());
        for number in 0..3 {
            let held = owner.clone();
            let cancelled = FUTURES.boxed(async move {
                let _held = held;
                pending().await
            });
            assert_eq!(poll(cancelled), Poll::Pending);
            assert_eq!(Rc::strong_count(&owner), 1);
            for _ in 0..2 {
                assert_eq!(
                    poll(FUTURES.boxed(async move { number })),
                    Poll::Ready(number)
                );
            }
        }
    });
}
