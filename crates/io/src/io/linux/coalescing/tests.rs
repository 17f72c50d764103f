use std::future::poll_fn;
use std::os::fd::{AsFd, AsRawFd};

use futures_lite::future::poll_once;

use super::*;
use crate::io::alarm::sleep;
use crate::io::executor::testing::run_on_shard;
use crate::io::linux::event_fd::EventFd;
use crate::io::linux::readiness::Readiness;

const HOUR_US: u64 = 3_600_000_000;

fn watch(bell: &EventFd) -> Readiness {
    Readiness::to_read(bell.as_fd().as_raw_fd())
}

async fn readable(readiness: &Readiness) {
    poll_fn(|cx| readiness.poll_readable(cx)).await.unwrap();
}

async fn coalesced(bell: &EventFd, interval_us: u64) -> Readiness {
    let mut readiness = watch(bell);
    while !is_coalescing() {
        bell.ring();
        readable(&readiness).await;
        readiness.coalesce(interval_us);
    }
    readiness
}

#[test]
fn only_frequent_wake_ups_after_the_backoff_start_coalescing() {
    let starts = |mut window: Window, gap_us| {
        (0..1_000_000).step_by(gap_us).any(|now_us| {
            window = window.with_wake_up(now_us, 1_000);
            window.wake_ups == WAKE_UPS_MIN
        })
    };
    assert!(starts(Window::starting_at(0), 400));
    assert!(!starts(Window::starting_at(0), 600));
    assert!(!starts(Window::starting_at(1_000_000), 10));
}

#[test]
fn an_event_waits_for_the_tick_or_for_its_socket_to_leave_and_others_do_not() {
    run_on_shard(|| async {
        let [bell, other] = [(); 2].map(|()| EventFd::new().unwrap());
        let readiness = coalesced(&bell, HOUR_US).await;
        bell.ring();
        other.ring();
        readable(&watch(&other)).await;
        assert!(poll_once(readable(&readiness)).await.is_none());
        readiness.end_coalescing();
        readable(&readiness).await;
    });
}

#[test]
fn ticks_deliver_events_and_a_quiet_socket_returns_to_the_reactor() {
    run_on_shard(|| async {
        let bell = EventFd::new().unwrap();
        let readiness = coalesced(&bell, 2_000).await;
        bell.ring();
        readable(&readiness).await;
        assert!(is_coalescing());
        while is_coalescing() {
            sleep(Duration::from_millis(10)).await;
        }
        for _ in 0..2 {
            bell.ring();
            readable(&readiness).await;
        }
    });
}

#[test]
fn a_closed_socket_leaves_nothing_behind() {
    run_on_shard(|| async {
        let bell = EventFd::new().unwrap();
        drop(coalesced(&bell, HOUR_US).await);
        bell.ring();
        let coalescer = count_wake_up(HOUR_US).unwrap();
        assert_eq!(
            (coalescer.sinks.borrow().len(), coalescer.deliver()),
            (0, 0)
        );
    });
}
