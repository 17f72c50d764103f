//! A data directory that Kafka has written, and functions to damage a copy of it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use crate::common::broker::Kind;
use crate::common::files::{all_below, copy_dir};
use crate::common::groups::{await_commit, await_coordinator, commit_request};
use crate::common::history::Producer;
use crate::common::wire::{Connection, batch};
use crate::common::{Broker, Options, topics};
use crate::damaged::metadata::take_snapshot;
use crate::damaged::picture::{GROUP, Picture};
use crate::damaged::start::{Start, serve};
use crate::damaged::{transaction, unused};

/// Segments of 1 MiB, the smallest that Kafka allows.
const SMALL_SEGMENTS: (&str, &str) = ("segment.bytes", "1048576");

/// A directory after a clean shutdown of Kafka.
pub struct Original {
    broker: Broker,
    producer: Producer,
    picture: Picture,
}

impl Original {
    /// Runs Kafka to write these topics:
    /// - `plain`: two segments, with a committed offset;
    /// - `idem`: an idempotent producer;
    /// - `cut`: only the last record is not deleted;
    /// - `txn`: an aborted transaction and a committed one;
    /// - `empty`.
    pub fn write() -> Original {
        let options = Options::default().set("transaction.state.log.num.partitions", 1);
        let mut broker = Broker::start_kind(Kind::Kafka, options);
        let mut kafka = broker.connect();
        kafka.create_topic("plain", 1, &[SMALL_SEGMENTS]);
        for topic in ["idem", "cut", "txn", "empty"] {
            kafka.create_topic(topic, 1, &[]);
        }
        for _ in 0..30 {
            assert_eq!(
                kafka.produce("plain", 0, batch(&[&[b'm'; 1000][..]; 50])).0,
                0
            );
        }
        await_coordinator(&mut kafka, GROUP, 0);
        await_commit(&mut kafka, 5, &commit_request(GROUP, "plain", 700, ""));
        let mut producer = Producer::new(&mut kafka, "idem", 0);
        for _ in 0..20 {
            producer.produce_next(&mut kafka);
        }
        kafka.produce("cut", 0, batch(&[&b"deleted"[..]; 9]));
        kafka.produce("cut", 0, batch(&[b"left"]));
        assert_eq!(topics::delete_records(&mut kafka, "cut", 9), (0, 9));
        transaction::write(&mut kafka, "txn", "aborted", false);
        transaction::write(&mut kafka, "txn", "committed", true);
        unused::write(&mut kafka);
        broker.terminate("TERM");
        assert!(broker.data_dir().join(".kafka_cleanshutdown").exists());
        let home = tempfile::tempdir().expect("a temporary directory");
        copy_dir(&broker.data_dir(), &home.path().join("data"));
        let Start::Serving(mut ringlog) = serve(home.path(), &[]) else {
            panic!("Ringlog does not start on Kafka's directory");
        };
        let picture = ringlog.picture();
        ringlog.stop();
        Original {
            broker,
            producer,
            picture,
        }
    }

    /// Has Kafka start on metadata snapshots of Ringlog's. It must find everything, also what Ringlog does not use.
    pub fn check_snapshots(&mut self) {
        let data = self.data();
        (0..10).for_each(|_| take_snapshot(&data));
        let home = data.parent().expect("a directory");
        let Start::Serving(ringlog) = serve(home, &[]) else {
            panic!("Ringlog does not start on its own snapshot");
        };
        ringlog.stop();
        self.broker.restart_as(Kind::Kafka);
        let mut kafka = self.broker.connect();
        let found = Picture::take(&mut kafka);
        assert_eq!(self.picture.differences(&found), Vec::<&str>::new());
        unused::check(&mut kafka);
    }

    pub fn data(&self) -> PathBuf {
        self.broker.data_dir()
    }

    pub fn picture(&self) -> &Picture {
        &self.picture
    }

    /// Sends the last batch of `idem` again. The broker must recognize it.
    pub fn repeat_last_batch(&self, connection: &mut Connection) {
        self.producer.repeat_last_one(connection);
    }
}

/// Fails if a file has changed. Only the lock may be new.
pub fn check_unchanged(before: &BTreeMap<PathBuf, Vec<u8>>, data: &Path, what: &str) {
    let now = files(data);
    let names = before.keys().chain(now.keys());
    let mut changed: Vec<_> = names.filter(|it| before.get(*it) != now.get(*it)).collect();
    changed.retain(|path| !path.ends_with(".lock"));
    assert!(changed.is_empty(), "{what} has changed {changed:?}");
}

/// All files below a directory, with their contents.
pub fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    all_below(directory, |path| fs::read(path))
}

/// The files whose path below the directory has this beginning and this end. The oldest segment is first.
pub fn matching(data: &Path, begin: &str, end: &str) -> Vec<PathBuf> {
    let all = files(data).into_keys();
    let is_wanted = |path: &PathBuf| {
        let below = path.strip_prefix(data).expect("a path below it");
        let below = below.to_string_lossy();
        below.starts_with(begin) && below.ends_with(end)
    };
    let found: Vec<_> = all.filter(is_wanted).collect();
    assert!(!found.is_empty(), "no {begin}*{end}");
    found
}

pub fn remove(data: &Path, begin: &str, end: &str) {
    for path in matching(data, begin, end) {
        fs::remove_file(path).expect("a file");
    }
}

/// Adds bytes to a file.
pub fn append(path: &Path, bytes: &[u8]) {
    let mut file = File::options().append(true).open(path).expect("a file");
    file.write_all(bytes).expect("a writable file");
}

/// Replaces a part of a text file. Fails if the file does not have it.
pub fn edit(path: &Path, old: &str, new: &str) {
    let text = fs::read_to_string(path).expect("a text file");
    assert!(text.contains(old), "no {old} in {text}");
    fs::write(path, text.replacen(old, new, 1)).expect("a writable file");
}

/// Removes the lines with this beginning from a text file.
pub fn drop_line(path: &Path, begin: &str) {
    let text = fs::read_to_string(path).expect("a text file");
    let left = text.lines().filter(|line| !line.starts_with(begin));
    let left: String = left.map(|line| format!("{line}\n")).collect();
    assert!(left.len() < text.len(), "no {begin} in {text}");
    fs::write(path, left).expect("a writable file");
}
