//! Moves that are cancelled while they write their copy, and the copies that they leave.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{ANSWER_LIMIT, Disks, fill, start_with_one_partition};
use crate::common::topics::ask_to_move;
use crate::common::{Broker, wait_until};

const RECORDS: i64 = 3;

/// A broker whose partition is moving, and whose move waits in the middle of a step.
struct StalledMove {
    broker: Broker,
    from: PathBuf,
    to: PathBuf,
    /// The move reads this pipe as a producer snapshot, until it is closed.
    pipe: File,
    _disks: Disks,
}

impl StalledMove {
    fn start() -> StalledMove {
        let (disks, broker, _) = start_with_one_partition();
        let mut connection = broker.connect();
        fill(&mut connection, 0, RECORDS, 100_000);
        let mut paths = disks.paths();
        paths.sort_by_key(|path| !path.join("t-0").exists());
        let [from, to, _] = paths;
        let snapshot = from.join("t-0/00000000000000000001.snapshot");
        let created = Command::new("mkfifo").arg(&snapshot).status();
        assert!(created.expect("mkfifo runs").success());
        assert_eq!(ask_to_move(&mut connection, "t", 0, &to), 0);
        // This returns when the move has opened the other end.
        let pipe = File::options().write(true).open(&snapshot);
        fs::remove_file(&snapshot).expect("a writable directory");
        StalledMove {
            broker,
            from,
            to,
            pipe: pipe.expect("a pipe"),
            _disks: disks,
        }
    }

    fn request(&self, to: &Path) {
        assert_eq!(ask_to_move(&mut self.broker.connect(), "t", 0, to), 0);
    }
}

fn copy_in(data_dir: &Path) -> Option<PathBuf> {
    let entries = fs::read_dir(data_dir).expect("a directory");
    let mut paths = entries.map(|entry| entry.expect("an entry").path());
    paths.find(|path| path.to_string_lossy().ends_with("-future"))
}

fn assert_moved(broker: &Broker, to: &Path) {
    wait_until("the move", ANSWER_LIMIT, || to.join("t-0").exists());
    let (error, records) = broker.connect().fetch("t", 0, 0);
    assert_eq!((error, records.len() as i64), (0, RECORDS));
    assert!(!broker.log().contains("cannot "), "{}", broker.log());
}

#[test]
fn only_the_move_that_writes_a_copy_removes_it() {
    let stalled = StalledMove::start();
    for target in [&stalled.from, &stalled.to, &stalled.from] {
        stalled.request(target);
        assert!(copy_in(&stalled.to).is_some(), "removed under its writer");
    }
    drop(stalled.pipe);
    wait_until("the removal of the copy", ANSWER_LIMIT, || {
        copy_in(&stalled.to).is_none()
    });
    assert_moved(&stalled.broker, &stalled.from);
}

#[test]
fn a_leftover_copy_does_not_block_the_next_move() {
    let leftovers: [fn(&Path) -> std::io::Result<()>; 2] = [
        |copy| fs::create_dir_all(copy.join("directory")),
        |copy| fs::write(copy, "a file"),
    ];
    for leave in leftovers {
        let stalled = StalledMove::start();
        let copy = copy_in(&stalled.to).expect("the move has begun");
        stalled.request(&stalled.from);
        drop(stalled.pipe);
        wait_until("the removal of the copy", ANSWER_LIMIT, || !copy.exists());
        leave(&copy).expect("a writable directory");
        let error = ask_to_move(&mut stalled.broker.connect(), "t", 0, &stalled.to);
        assert_eq!(error, 0);
        assert_moved(&stalled.broker, &stalled.to);
    }
}
