//! What must hold on the simulation and on both back ends. `--features sim` runs these tests on the simulation.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use futures_lite::future::poll_once;

use super::alarm::{Alarm, sleep};
use super::event::{EventFd, EventWaiter};
use super::executor::testing::run_on_shard;
use super::executor::{spawn, yield_to_io};
use super::{blocking, clock};
use crate::limits::BLOCKING_JOBS_MAX;

#[test]
fn an_alarm_goes_off_after_its_time_and_once() {
    run_on_shard(|| async {
        let alarm = Alarm::new();
        for millis in [0, 1, 20] {
            let (start, span) = (clock::mono_us(), Duration::from_millis(millis));
            alarm.set(Some(span));
            alarm.rung().await;
            assert!(clock::mono_us() - start >= millis * 1000);
        }
        sleep(Duration::from_millis(5)).await;
        assert!(poll_once(alarm.rung()).await.is_none());
    });
}

#[test]
fn the_last_setting_counts() {
    run_on_shard(|| async {
        let alarm = Alarm::new();
        alarm.set(Some(Duration::from_secs(3600)));
        alarm.set(Some(Duration::from_millis(1)));
        alarm.rung().await;
        alarm.set(Some(Duration::from_millis(1)));
        alarm.set(None);
        sleep(Duration::from_millis(10)).await;
        assert!(poll_once(alarm.rung()).await.is_none());
    });
}

#[test]
fn rings_before_the_wait_merge_into_one() {
    run_on_shard(|| async {
        let event = EventFd::new().unwrap();
        event.ring();
        event.ring();
        let waiter = EventWaiter::new(&event).unwrap();
        waiter.rung().await;
        let again = poll_once(waiter.rung()).await;
        assert_eq!(again, None);
    });
}

#[test]
fn a_dropped_wait_loses_no_ring() {
    run_on_shard(|| async {
        let event = EventFd::new().unwrap();
        let waiter = EventWaiter::new(&event).unwrap();
        for _ in 0..200 {
            // Starts to wait and stops again, sometimes while the bell is being rung.
            let _ = poll_once(waiter.rung()).await;
            event.ring();
            let _ = poll_once(waiter.rung()).await;
            event.ring();
            waiter.rung().await;
        }
    });
}

#[test]
fn yielding_lets_other_io_happen() {
    let turns = run_on_shard(|| async {
        let event = EventFd::new().unwrap();
        let waiter = EventWaiter::new(&event).unwrap();
        event.ring();
        let mut turns = 0u32;
        let mut rung = std::pin::pin!(waiter.rung());
        while poll_once(rung.as_mut()).await.is_none() {
            turns += 1;
            yield_to_io().await;
        }
        turns
    });
    assert!(turns < 10_000, "{turns}");
}

#[test]
fn more_blocking_jobs_than_are_allowed_all_run() {
    let done = run_on_shard(|| async {
        let jobs: Vec<_> = (0..BLOCKING_JOBS_MAX * 3)
            .map(|n| spawn(blocking::run(move || Ok(n))))
            .collect();
        let mut sum = 0;
        for job in jobs {
            sum += job.await.unwrap();
        }
        sum
    });
    let count = BLOCKING_JOBS_MAX * 3;
    assert_eq!(done, count * (count - 1) / 2);
}

#[test]
fn tasks_that_are_always_ready_do_not_starve_what_waits() {
    run_on_shard(|| async {
        let busy = spawn(async {
            loop {
                let mut polled = false;
                poll_fn(|cx| {
                    cx.waker().wake_by_ref();
                    match std::mem::replace(&mut polled, true) {
                        true => Poll::Ready(()),
                        false => Poll::Pending,
                    }
                })
                .await;
            }
        });
        sleep(Duration::from_millis(1)).await;
        blocking::run(|| Ok(())).await.unwrap();
        drop(busy);
    });
}
