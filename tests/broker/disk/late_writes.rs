//! A broker is killed while the disk holds one of its writes. With io_uring, the process exits and the write stays in flight.
//! Nobody may change the data directory before that write has completed.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use crate::common::broker::{Log, free_address, ringlog_binary, ringlog_command, spawn_logged};
use crate::common::slow_disk::SlowDisk;
use crate::common::wire::{Connection, batch, produce_request};
use crate::common::{Broker, Options, announce, files, is_ringlog, journal, wait_for, wait_until};

const LIMIT: Duration = Duration::from_secs(60);

/// The value of the record whose write is held.
const HELD: &str = "this-write-is-held";

/// The size of a record that bypasses the journal.
const LARGE_BYTES: usize = 40_000;

const WAITING: &str = "waiting for the disk to complete";
const READY: &str = "ringlog ready ";

/// Takes the same lock as Java's `FileChannel.tryLock`, which Kafka uses.
const LOCK_LIKE_KAFKA: &str = "\
import fcntl, sys
try:
    fcntl.lockf(open(sys.argv[1], 'w'), fcntl.LOCK_EX | fcntl.LOCK_NB)
except BlockingIOError:
    sys.exit(3)
";

#[derive(Clone, Copy, PartialEq, Eq)]
enum HeldWrite {
    Segment,
    Journal,
    /// The write of a journaled record to its segment.
    WriteBack,
}

/// A killed broker with a write in flight. The fields are dropped in this order.
struct Crash {
    disk: SlowDisk,
    broker: Broker,
    /// The offsets and values of the acknowledged records.
    acknowledged: Vec<(i64, String)>,
}

/// A process that is killed when this is dropped.
struct Process {
    child: Child,
    log: Log,
}

impl Process {
    fn spawn(command: &mut Command) -> Process {
        let log = Log::default();
        let child = spawn_logged(command, &log);
        Process { child, log }
    }

    fn has_logged(&self, text: &str) -> bool {
        self.log.text().contains(text)
    }

    /// Returns true if the process waits for the disk, and false if it has continued without.
    fn is_waiting(&mut self) -> bool {
        wait_until("the process to wait or to continue", LIMIT, || {
            let has_ended = self.child.try_wait().expect("a child").is_some();
            has_ended || self.has_logged(WAITING) || self.has_logged(READY)
        });
        self.has_logged(WAITING)
    }
}

impl Drop for Process {
    /// It does not wait: if a test fails, the process may be blocked by the held write.
    fn drop(&mut self) {
        let _ = self.child.kill();
    }
}

impl Crash {
    fn new(test: &str, file_system: &str, write: HeldWrite) -> Option<Crash> {
        if !is_ringlog() {
            return None;
        }
        let mut broker = Broker::start(Options::default().one_shard());
        let is_epoll = std::env::var("RINGLOG_IO").is_ok_and(|it| it == "epoll");
        if is_epoll || broker.log().contains("using epoll") {
            announce(&format!(
                "SKIPPED {test}: with epoll, no write outlives its process"
            ));
            return None;
        }
        broker.terminate("TERM");
        let disk = SlowDisk::mount(test, file_system, &broker.data_dir())?;
        broker.restart();
        let mut crash = Crash {
            disk,
            broker,
            acknowledged: Vec::new(),
        };
        let mut connection = crash.broker.connect();
        connection.create_topic("t", 1, &[]);
        // Leave enough reserved space for the records after the restart, because fallocate(2) would wait for the held write.
        let partition = crash.broker.data_dir().join("t-0");
        let mut used_bytes = 0;
        while used_bytes == 0 || files::log_bytes(&partition) < used_bytes + 4 * LARGE_BYTES as u64
        {
            crash.produce(&mut connection, "x".repeat(LARGE_BYTES));
            used_bytes += LARGE_BYTES as u64;
        }
        if write != HeldWrite::Segment {
            journal::warm_up(&crash.broker);
        }
        let nth = if write == HeldWrite::WriteBack { 2 } else { 1 };
        crash.disk.hold(nth, HELD);
        if write == HeldWrite::WriteBack {
            crash.produce(&mut connection, HELD.to_owned());
        } else {
            let request = produce_request("t", 0, -1, batch(&[HELD.as_bytes()]));
            connection.send(7, &request);
        }
        crash.disk.await_held();
        crash.broker.kill();
        Some(crash)
    }

    fn produce(&mut self, connection: &mut Connection, value: String) {
        let (error, offset) = connection.produce("t", 0, batch(&[value.as_bytes()]));
        assert_eq!(error, 0);
        self.acknowledged.push((offset, value));
    }

    /// Starts a broker at once, and produces to it. The held write completes as late as that broker allows.
    fn restart_and_produce(&mut self) {
        let (mut restarted, address) = serve(&self.broker.data_dir());
        if restarted.is_waiting() {
            self.disk.release();
        }
        wait_until("the start", LIMIT, || restarted.has_logged(READY));
        let mut connection = Connection::open(address);
        for number in 0..3 {
            self.produce(&mut connection, format!("after the restart: {number}"));
        }
        // This one also writes the earlier records to the segment.
        self.produce(&mut connection, "y".repeat(LARGE_BYTES));
        self.disk.release();
    }

    fn assert_nothing_is_lost(mut self) {
        self.disk.remount();
        self.broker.restart();
        let mut connection = self.broker.connect();
        for (offset, value) in &self.acknowledged {
            let (error, records) = connection.fetch("t", 0, *offset);
            let record = records.iter().find(|it| it.offset == *offset);
            let is_intact = record.and_then(|it| it.value.as_deref()) == Some(value.as_bytes());
            assert!(is_intact, "offset {offset}: error {error}");
        }
    }
}

fn serve(data_dir: &Path) -> (Process, std::net::SocketAddr) {
    let address = free_address();
    let home = data_dir.parent().expect("the broker's home");
    let mut command = ringlog_command(home, address, &Options::default().one_shard());
    (Process::spawn(&mut command), address)
}

fn replay(data_dir: &Path) -> Process {
    let mut command = Command::new(ringlog_binary());
    Process::spawn(command.args(["log", "replay", "--data-dir"]).arg(data_dir))
}

fn kafka_can_lock(data_dir: &Path) -> bool {
    let mut command = Command::new("python3");
    command.args(["-c", LOCK_LIKE_KAFKA]);
    let status = command.arg(data_dir.join(".lock")).status();
    let code = status.expect("Python runs").code();
    assert!(matches!(code, Some(0 | 3)), "{code:?}");
    code == Some(0)
}

fn check_restart(test: &str, file_system: &str, write: HeldWrite) {
    if let Some(mut crash) = Crash::new(test, file_system, write) {
        crash.restart_and_produce();
        crash.assert_nothing_is_lost();
    }
}

#[test]
fn a_late_write_to_a_segment_overwrites_no_record() {
    for file_system in ["ext4", "xfs"] {
        let test = "a_late_write_to_a_segment_overwrites_no_record";
        check_restart(test, file_system, HeldWrite::Segment);
    }
}

#[test]
fn a_late_write_back_of_the_journal_overwrites_no_record() {
    let test = "a_late_write_back_of_the_journal_overwrites_no_record";
    check_restart(test, "ext4", HeldWrite::WriteBack);
}

#[test]
fn kafka_and_a_replay_stay_out_until_a_late_write_has_completed() {
    let test = "kafka_and_a_replay_stay_out_until_a_late_write_has_completed";
    let Some(mut crash) = Crash::new(test, "ext4", HeldWrite::Journal) else {
        return;
    };
    let data_dir = crash.broker.data_dir();
    assert!(!kafka_can_lock(&data_dir));
    let mut replay = replay(&data_dir);
    assert!(replay.is_waiting(), "{}", replay.log.text());
    assert!(!journal::files(&data_dir).is_empty());
    crash.disk.release();
    let status = wait_for("the replay", LIMIT, || {
        replay.child.try_wait().expect("a child")
    });
    assert!(status.success(), "{}", replay.log.text());
    assert!(kafka_can_lock(&data_dir));
    crash.assert_nothing_is_lost();
}

/// The pending write of an earlier release holds no lock. It only keeps its file open for writing, as this test does.
#[test]
fn a_start_waits_for_the_pending_write_of_an_earlier_release() {
    if !is_ringlog() {
        return;
    }
    let written_files: [fn(&Path) -> Vec<PathBuf>; 2] =
        [|data| files::segments(&data.join("t-0")), journal::files];
    for written in written_files {
        let mut broker = Broker::start(Options::default().one_shard());
        let mut connection = broker.connect();
        connection.create_topic("t", 1, &[]);
        assert_eq!(
            connection
                .produce("t", 0, batch(&[&vec![0; LARGE_BYTES]]))
                .0,
            0
        );
        journal::warm_up(&broker);
        broker.kill();
        let path = written(&broker.data_dir()).remove(0);
        let writer = File::options().write(true).open(&path);
        let (mut restarted, _) = serve(&broker.data_dir());
        assert!(restarted.is_waiting(), "{}", restarted.log.text());
        assert!(!restarted.has_logged(READY));
        drop(writer);
        wait_until("the start", LIMIT, || restarted.has_logged(READY));
    }
}
