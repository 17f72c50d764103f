//! An operator moves, copies or removes directories between a crash and the next start.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{LIMIT, check, produce, start, value, values};
use crate::common::broker::ringlog_binary;
use crate::common::codes::KAFKA_STORAGE_ERROR;
use crate::common::files::{overwrite, segments, with_extension};
use crate::common::journal::{FOLDER, files, replay, warm_up};
use crate::common::wire::batch;
use crate::common::{Broker, Options, mount, topics, wait_until};

/// A broker with two data directories was killed. Returns the one with `t-0`, and the other one.
fn killed_with_two_directories(disks: &Path) -> Option<(Broker, [PathBuf; 2])> {
    let mut paths = ["a", "b"].map(|name| disks.join(name));
    let both = format!("{},{}", paths[0].display(), paths[1].display());
    let options = Options::default().set("log.dirs", both);
    let (mut broker, mut connection) = start(
        options.set("metadata.log.dir", disks.join("m").display()),
        1,
    )?;
    produce(&mut connection, 1, -1, 0..1);
    // The first records are acknowledged before the partition has its files.
    let has_segment = |it: &PathBuf| it.join("t-0/00000000000000000000.log").exists();
    wait_until("its files", LIMIT, || paths.iter().any(has_segment));
    produce(&mut connection, 1, -1, 1..10);
    broker.kill();
    paths.sort_by_key(|it| !it.join("t-0").exists());
    Some((broker, paths))
}

#[test]
fn the_records_follow_a_partition_that_is_moved_by_hand() {
    let disks = tempfile::tempdir().expect("a directory");
    let Some((mut broker, [from, to])) = killed_with_two_directories(disks.path()) else {
        return;
    };
    fs::rename(from.join("t-0"), to.join("t-0")).expect("a directory");
    broker.restart();
    check(&broker, 1, 0..10);
}

#[test]
fn a_moved_partition_loses_only_its_damaged_entry() {
    let disks = tempfile::tempdir().expect("a directory");
    let Some((broker, [from, to])) = killed_with_two_directories(disks.path()) else {
        return;
    };
    fs::rename(from.join("t-0"), to.join("t-0")).expect("a directory");
    let segment = segments(&to.join("t-0")).remove(0);
    overwrite(&segment, 0, &[0; 8192]);
    let find = |path: &Path, text: &[u8]| {
        let bytes = fs::read(path).expect("a file");
        bytes.windows(text.len()).position(|it| it == text)
    };
    for journal in files(&from) {
        if let Some(at) = find(&journal, b"record 5 ") {
            overwrite(&journal, at as u64, b"R");
        }
    }
    let both = format!("{},{}", from.display(), to.display());
    assert!(
        replay(Path::new(&both), &["--skip-damage"])
            .status
            .success()
    );
    let found = [b"record 4 ", b"record 5 ", b"record 9 "].map(|it| find(&segment, it).is_some());
    assert_eq!(found, [true, false, true], "{}", broker.log());
}

#[test]
fn a_journal_that_comes_back_late_replaces_no_records() {
    // The newer records are in the segment, only in the other journal, or in the next segment.
    for (signal, rolls) in [("TERM", false), ("KILL", false), ("KILL", true)] {
        let disks = tempfile::tempdir().expect("a directory");
        let Some((mut broker, [from, to])) = killed_with_two_directories(disks.path()) else {
            return;
        };
        fs::rename(from.join("t-0"), to.join("t-0")).expect("a directory");
        broker.configure("log.dirs", &to.display().to_string());
        broker.configure("log.roll.ms", if rolls { "1" } else { "600000" });
        broker.restart();
        broker.await_log(&["partitions were moved after a crash", "t-0"]);
        warm_up(&broker);
        produce(&mut broker.connect(), 1, -1, 20..24);
        let before = values(&mut broker.connect(), 0);
        broker.terminate(signal);
        broker.configure("log.dirs", &format!("{},{}", from.display(), to.display()));
        broker.restart();
        assert!(
            values(&mut broker.connect(), 0) == before,
            "{signal} {rolls}"
        );
        let kept = with_extension(&to.join("t-0"), "cut");
        let has_last = |it: &PathBuf| {
            let mut dump = Command::new(ringlog_binary());
            let said = dump
                .args(["log", "dump"])
                .arg(it)
                .output()
                .expect("the binary starts");
            String::from_utf8_lossy(&said.stdout).contains("baseOffset: 9 ")
        };
        assert!(kept.iter().any(has_last), "{signal} {rolls}");
    }
}

/// As if the segment had got none of the records yet.
fn blank(partition: &Path) {
    overwrite(&segments(partition)[0], 0, &[0; 4096]);
}

#[test]
fn either_of_two_copies_gets_the_records() {
    for kept in 0..2 {
        let disks = tempfile::tempdir().expect("a directory");
        let Some((mut broker, paths)) = killed_with_two_directories(disks.path()) else {
            return;
        };
        let copies = paths.each_ref().map(|it| it.join("t-0"));
        blank(&copies[0]);
        let copied = Command::new("cp").arg("-a").args(&copies).status();
        assert!(copied.is_ok_and(|it| it.success()));
        let both = format!("{},{}", paths[0].display(), paths[1].display());
        for flags in [&["--skip-damage"][..], &[]] {
            let said = replay(Path::new(&both), flags);
            let notes = String::from_utf8_lossy(&said.stderr);
            assert!(!said.status.success() && notes.contains("the same partition is in"));
        }
        fs::remove_dir_all(&copies[1 - kept]).expect("a directory");
        broker.restart();
        check(&broker, 1, 0..10);
    }
}

/// A broker was killed, and `t-1` is now at the returned path, out of its sight.
fn killed_without_a_directory() -> Option<(Broker, PathBuf)> {
    let (mut broker, mut connection) = start(Options::default(), 2)?;
    produce(&mut connection, 2, -1, 0..10);
    let (usual, away) = (
        broker.data_dir().join("t-1"),
        broker.data_dir().join("away"),
    );
    wait_until("its files", LIMIT, || {
        usual.join("00000000000000000000.log").exists()
    });
    produce(&mut connection, 2, -1, 10..20);
    broker.kill();
    blank(&usual);
    fs::rename(&usual, &away).expect("a directory");
    Some((broker, away))
}

#[test]
fn the_records_wait_for_a_directory_that_is_out_of_sight() {
    let Some((mut broker, away)) = killed_without_a_directory() else {
        return;
    };
    let said = replay(&broker.data_dir(), &[]);
    let notes = String::from_utf8_lossy(&said.stderr);
    assert!(!said.status.success() && notes.contains("partition 1 of the topic"));
    broker.restart();
    broker.await_log(&["whose directory is missing", "t-1"]);
    check(&broker, 1, 0..20);
    assert_eq!(broker.connect().fetch("t", 1, 0).0, KAFKA_STORAGE_ERROR);
    broker.terminate("TERM");
    fs::rename(away, broker.data_dir().join("t-1")).expect("a directory");
    broker.restart();
    check(&broker, 2, 0..20);
}

#[test]
fn the_loss_of_the_waiting_records_is_noticed() {
    let Some((mut broker, away)) = killed_without_a_directory() else {
        return;
    };
    broker.restart();
    broker.terminate("TERM");
    let data = broker.data_dir();
    let left = with_extension(&data.join(FOLDER), "journal");
    assert_eq!(left.len(), 1);
    fs::remove_file(&left[0]).expect("a file");
    fs::rename(away, data.join("t-1")).expect("a directory");
    let said = replay(&data, &[]);
    let notes = String::from_utf8_lossy(&said.stderr);
    let missing = format!("{} is missing", left[0].display());
    assert!(
        !said.status.success() && notes.contains(&missing),
        "{notes}"
    );
    assert!(replay(&data, &["--skip-damage"]).status.success());
    assert!(!data.join(FOLDER).exists());
}

#[test]
fn the_records_wait_for_a_segment_that_is_missing() {
    let Some((mut broker, away)) = killed_without_a_directory() else {
        return;
    };
    let (usual, kept) = (broker.data_dir().join("t-1"), away.with_extension("kept"));
    fs::rename(&away, &usual).expect("a directory");
    let segment = segments(&usual).remove(0);
    fs::rename(&segment, &kept).expect("a segment");
    let said = replay(&broker.data_dir(), &[]);
    let notes = String::from_utf8_lossy(&said.stderr);
    assert!(!said.status.success() && notes.contains("0.log is missing"));
    fs::rename(kept, segment).expect("a segment");
    broker.restart();
    check(&broker, 2, 0..20);
}

#[test]
fn intact_records_that_are_given_up_stay_in_a_file() {
    let Some((broker, away)) = killed_without_a_directory() else {
        return;
    };
    let usual = broker.data_dir().join("t-1");
    fs::rename(away, &usual).expect("a directory");
    fs::remove_file(&segments(&usual)[0]).expect("a segment");
    assert!(
        replay(&broker.data_dir(), &["--skip-damage"])
            .status
            .success()
    );
    let kept = fs::read(&with_extension(&usual, "cut")[0]).expect("a file");
    assert!(kept.windows(10).any(|it| it == b"record 19 "));
}

#[test]
fn the_records_wait_for_the_segment_that_they_continue() {
    let Some((mut broker, mut connection)) = start(Options::default(), 1) else {
        return;
    };
    produce(&mut connection, 1, -1, 0..10);
    broker.terminate("TERM");
    broker.restart();
    warm_up(&broker);
    produce(&mut broker.connect(), 1, -1, 10..20);
    broker.kill();
    let segment = segments(&broker.data_dir().join("t-0")).remove(0);
    let whole = fs::read(&segment).expect("a segment");
    let size = batch(&[&value(0)]).len();
    let (backup, longer) = (&whole[..5 * size], batch(&[&vec![7; 30 * size]]));
    // An older copy, the same with reserved space, and a log that has gone on from it.
    for rest in [&[][..], &vec![0; 1 << 20], &longer] {
        let other = [backup, rest].concat();
        fs::write(&segment, &other).expect("a segment");
        let said = replay(&broker.data_dir(), &[]);
        let notes = String::from_utf8_lossy(&said.stderr);
        assert!(
            !said.status.success() && notes.contains("no batch of"),
            "{notes}"
        );
        assert!(fs::read(&segment).is_ok_and(|it| it == other));
    }
    fs::write(&segment, &whole[..10 * size]).expect("a segment");
    broker.restart();
    check(&broker, 1, 0..20);
}

#[test]
fn giving_up_a_journal_file_overwrites_no_other_records() {
    let Some((mut broker, mut connection)) = start(Options::default().one_shard(), 1) else {
        return;
    };
    produce(&mut connection, 1, -1, 0..10);
    broker.terminate("TERM");
    broker.restart();
    warm_up(&broker);
    produce(&mut broker.connect(), 1, -1, 10..20);
    broker.kill();
    let (data, size) = (broker.data_dir(), batch(&[&value(0)]).len());
    let segment = segments(&data.join("t-0")).remove(0);
    let whole = fs::read(&segment).expect("a segment");
    let gone_on = [&whole[..5 * size], &batch(&[&vec![0; 30 * size]])].concat();
    fs::write(&segment, &gone_on).expect("a segment");
    let damaged = files(&data)[0].with_file_name("0-99.journal");
    fs::write(damaged, [1; 8192]).expect("a file");
    let said = replay(&data, &["--skip-damage"]);
    let (lines, notes) = (
        String::from_utf8_lossy(&said.stdout),
        String::from_utf8_lossy(&said.stderr),
    );
    assert!(
        lines.contains("0-99.journal: some records were left out"),
        "{lines}"
    );
    assert!(notes.contains("continued without"), "{notes}");
    assert!(fs::read(&segment).is_ok_and(|it| it == gone_on));
    assert_eq!(with_extension(&data.join("t-0"), "cut").len(), 1);
}

/// A broker on a small disk of its own was killed with 200 records in each partition, the last of which has its files.
fn killed_on_a_small_disk(test: &str, partitions: i32) -> Option<(Broker, mount::Mount)> {
    let (mut broker, disk) = mount::broker_on(
        test,
        mount::Kind::Ext4(256),
        Options::default().two_shards(),
    )?;
    warm_up(&broker);
    let mut connection = broker.connect();
    connection.create_topic("t", partitions, &[]);
    produce(&mut connection, partitions, -1, 0..10);
    let last = broker.data_dir().join(format!("t-{}", partitions - 1));
    wait_until("its files", LIMIT, || {
        last.join("00000000000000000000.log").exists()
    });
    produce(&mut connection, partitions, -1, 10..200);
    broker.kill();
    Some((broker, disk))
}

#[test]
fn records_that_wait_do_not_stop_a_start_on_a_full_disk() {
    let test = "records_that_wait_do_not_stop_a_start_on_a_full_disk";
    let Some((mut broker, _disk)) = killed_on_a_small_disk(test, 2) else {
        return;
    };
    let data = broker.data_dir();
    let (usual, away) = (data.join("t-1"), data.join("away"));
    fs::rename(&usual, &away).expect("a directory");
    // The first replay has to store the records, and the second one finds them stored.
    for round in 0..2 {
        let ballast = mount::fill_without_spare(&data);
        fs::rename(&ballast, data.join(format!("b{round}"))).expect("a file");
        broker.restart();
        check(&broker, 1, 0..200);
        broker.kill();
    }
    fs::remove_file(data.join("b0")).expect("a file");
    fs::rename(away, usual).expect("a directory");
    broker.restart();
    check(&broker, 2, 0..200);
}

#[test]
fn a_full_disk_is_no_damage_to_skip() {
    let test = "a_full_disk_is_no_damage_to_skip";
    let Some((mut broker, _disk)) = killed_on_a_small_disk(test, 1) else {
        return;
    };
    let data = broker.data_dir();
    // A copy has no reserved space.
    fs::write(&segments(&data.join("t-0"))[0], []).expect("a segment");
    let ballast = mount::fill_without_spare(&data);
    let said = replay(&data, &["--skip-damage"]);
    let notes = String::from_utf8_lossy(&said.stderr);
    assert!(
        !said.status.success() && notes.contains("No space left"),
        "{notes}"
    );
    fs::remove_file(ballast).expect("a file");
    broker.restart();
    check(&broker, 1, 0..200);
}

#[test]
fn an_operator_can_give_up_a_missing_directory() {
    for is_by_command in [false, true] {
        let Some((mut broker, away)) = killed_without_a_directory() else {
            return;
        };
        fs::remove_dir_all(away).expect("a directory");
        if is_by_command {
            let said = replay(&broker.data_dir(), &["--skip-damage"]);
            let notes = String::from_utf8_lossy(&said.stderr);
            assert!(
                said.status.success()
                    && notes.contains("discarded the journal's records for partition 1")
            );
        }
        broker.restart();
        match is_by_command {
            true => assert!(values(&mut broker.connect(), 1).is_empty()),
            false => assert_eq!(topics::delete(&mut broker.connect(), "t"), 0),
        }
        broker.terminate("TERM");
        assert!(!broker.data_dir().join(FOLDER).exists());
    }
}

#[test]
fn an_empty_directory_is_named_and_its_deletion_lets_kafka_in() {
    let Some((mut broker, away)) = killed_without_a_directory() else {
        return;
    };
    fs::remove_dir_all(away).expect("a directory");
    fs::create_dir(broker.data_dir().join("t-1")).expect("a directory");
    broker.restart();
    broker.await_log(&["whose directory is empty", "t-1"]);
    assert_eq!(topics::delete(&mut broker.connect(), "t"), 0);
    broker.terminate("TERM");
    assert!(!broker.data_dir().join(FOLDER).exists());
}

#[test]
fn the_records_of_a_deleted_topic_hold_nothing_up() {
    for (delay_ms, is_cleared) in [(0, false), (60_000, false), (60_000, true)] {
        let options = Options::default().set("log.segment.delete.delay.ms", delay_ms);
        let Some((mut broker, mut connection)) = start(options, 4) else {
            return;
        };
        let data = broker.data_dir();
        let directories = |ending: &str| {
            let all = fs::read_dir(&data).expect("a directory").flatten();
            let is_it = |name: &str| name.starts_with("t-") && name.ends_with(ending);
            let found = all.filter(|it| is_it(&it.file_name().to_string_lossy()));
            found.map(|it| it.path()).collect::<Vec<_>>()
        };
        produce(&mut connection, 4, -1, 0..10);
        wait_until("the files", LIMIT, || directories("").len() == 4);
        produce(&mut connection, 4, -1, 10..20);
        assert_eq!(topics::delete(&mut connection, "t"), 0);
        wait_until("the deletion", LIMIT, || match delay_ms {
            0 => directories("").is_empty(),
            _ => directories("-delete").len() == 4,
        });
        broker.kill();
        if is_cleared {
            // Only the cluster's state then shows that they were deleted.
            for directory in directories("-delete") {
                fs::remove_dir_all(directory).expect("a directory");
            }
            broker.restart();
            broker.terminate("TERM");
        } else {
            assert!(replay(&data, &[]).status.success());
        }
        assert!(!data.join(FOLDER).exists());
    }
}
