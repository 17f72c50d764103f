use std::sync::{Arc, Mutex};

use super::testing::run_on_shard;
use super::*;

#[test]
fn a_shard_runs_on_its_core_and_returns_its_result() {
    let cores = allowed_cores().unwrap();
    assert!(!cores.is_empty());
    for core in cores {
        let shard = spawn_shard(core, "test", || async { allowed_cores().unwrap() }).unwrap();
        assert_eq!(shard.join().unwrap(), [core]);
    }
}

#[test]
fn a_core_that_does_not_exist_is_an_error() {
    assert!(spawn_shard(100_000, "test", || async {}).is_err());
}

/// No alarm is set, so a shard that went to sleep would never wake.
#[test]
fn a_shard_does_not_sleep_before_a_cancellation_has_returned() {
    run_on_shard(|| async {
        for yields in 0..4 {
            let task = spawn(std::future::pending::<()>());
            for _ in 0..yields {
                yield_to_io().await;
            }
            assert_eq!(task.cancel().await, None);
        }
    });
}

#[test]
fn a_blocking_job_runs_elsewhere_and_its_panic_stays_there() {
    let (here, there, panicked) = run_on_shard(|| async {
        let id = || Ok(std::thread::current().id());
        let there = crate::io::blocking::run(id).await.unwrap();
        let panicked = crate::io::blocking::run::<_, ()>(|| panic!("on purpose")).await;
        (id().unwrap(), there, panicked.is_err())
    });
    assert_ne!(here, there);
    assert!(panicked);
}

#[test]
fn clients_reads_and_searches_leave_threads_for_the_log() {
    use crate::io::blocking;
    run_on_shard(|| async {
        let (finish, wait) = std::sync::mpsc::channel::<()>();
        let wait = Arc::new(Mutex::new(wait));
        let hang = || {
            let wait = wait.clone();
            move || Ok(wait.lock().unwrap().recv().is_err())
        };
        let reads: Vec<_> = (0..10).map(|_| spawn(blocking::read(hang()))).collect();
        let searches: Vec<_> = (0..10).map(|_| spawn(blocking::search(hang()))).collect();
        crate::io::alarm::sleep(Duration::from_millis(1)).await;
        blocking::run(|| Ok(())).await.unwrap();
        drop(finish);
        for job in reads.into_iter().chain(searches) {
            assert!(job.await.unwrap());
        }
    });
}

#[test]
fn the_tests_of_this_crate_pass_on_epoll() {
    if std::env::var("RINGLOG_IO").is_ok_and(|it| it == "epoll") {
        return assert!(run_on_shard(|| async { epoll::tasks::current().is_some() }));
    }
    let mut tests = std::process::Command::new(std::env::current_exe().unwrap());
    let output = tests.env("RINGLOG_IO", "epoll").output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}");
}

#[test]
fn blocking_threads_leave_the_core_of_their_shard() {
    let cores = run_on_shard(|| blocking::run(allowed_cores));
    assert_eq!(cores.unwrap(), allowed_cores().unwrap());
}

#[test]
fn a_detached_task_goes_on_and_can_be_awaited() {
    run_on_shard(|| async {
        let runs = Rc::new(Cell::new(0));
        let start = || {
            let runs = runs.clone();
            spawn(async move {
                yield_to_io().await;
                runs.replace(runs.get() + 1)
            })
        };
        start().detach();
        drop(start());
        let cancelled = start().detach();
        cancelled.cancel();
        assert_eq!(start().detach().await, Some(1));
        assert_eq!((cancelled.await, runs.get()), (None, 2));
    });
}
