//! Crashes at any time while a partition is written. The broker's own code decides what to write next.

use super::*;
use crate::base::testing::Random;
use crate::kraft::Record;
use crate::limits::PAGE_BYTES;
use crate::log::files::HIGH_WATERMARKS;
use crate::log::write_plan::{WriteOp, WriteQueue};
use crate::protocol::messages::metadata_records::PartitionRecord;

const SECTOR: usize = 512;

/// A partition's log in memory, and on a disk that may lose bytes without a sync.
struct Machine {
    random: Random,
    queue: WriteQueue,
    log: Vec<u8>,
    next_offset: i64,
    /// The durable part of the file.
    durable: Vec<u8>,
    /// Completed writes after that: positions and bytes.
    written: Vec<(usize, Vec<u8>)>,
    writing: Option<(usize, Vec<u8>)>,
    /// The number of completed writes that the current sync covers.
    syncing: Option<usize>,
    /// The stored recovery point, and its position in the file.
    noted: (i64, usize),
    ends: Vec<(i64, usize)>,
}

impl Machine {
    fn new(seed: u64) -> Machine {
        Machine {
            random: Random(seed),
            queue: WriteQueue::new(Offset(0), 0, Offset(0), 0),
            log: Vec::new(),
            next_offset: 0,
            durable: Vec::new(),
            written: Vec::new(),
            writing: None,
            syncing: None,
            noted: (0, 0),
            ends: vec![(0, 0)],
        }
    }

    fn step(&mut self) {
        match self.random.below(8) {
            0..=2 => self.append(),
            3 => self.begin_write(),
            4 => self.end_write(),
            5 => {
                self.queue.want_sync(Offset(self.next_offset));
                if self.queue.next_sync().is_some() {
                    self.syncing = Some(self.written.len());
                }
            }
            6 => self.end_sync(),
            _ => {
                let synced = self.queue.synced_offset().get();
                let end = self.ends.iter().find(|end| end.0 == synced);
                self.noted = *end.expect("a sync ends with a batch");
            }
        }
    }

    fn append(&mut self) {
        let sizes = [1, 100, 700, 5000];
        let payload = vec![7; 1 + self.random.below(sizes[self.random.0 as usize % 4])];
        self.log.extend(batch(self.next_offset, &payload));
        self.next_offset += 10;
        self.ends.push((self.next_offset, self.log.len()));
        let end = Offset(self.next_offset);
        self.queue.appended(self.log.len() as u32, end);
        while let Some(op) = self.queue.next_reserve() {
            self.durable.resize(op.to as usize, 0);
            self.queue.on_reserved(Ok(()));
        }
    }

    fn begin_write(&mut self) {
        let pages = 1 + self.random.below(8) as u64;
        if let Some(op) = self.queue.next_write(pages * PAGE_BYTES) {
            let WriteOp {
                file_from, file_to, ..
            } = op;
            let mut bytes = self.log[file_from as usize..op.data_end as usize].to_vec();
            bytes.resize((file_to - file_from) as usize, 0);
            self.writing = Some((file_from as usize, bytes));
        }
    }

    fn end_write(&mut self) {
        if let Some(write) = self.writing.take() {
            self.written.push(write);
            self.queue.on_written(Ok(()));
        }
    }

    fn end_sync(&mut self) {
        if let Some(count) = self.syncing.take() {
            for (at, bytes) in self.written.drain(..count) {
                self.durable[at..at + bytes.len()].copy_from_slice(&bytes);
            }
            self.queue.on_synced(Ok(()));
        }
    }

    /// The contents of the disk after a crash. A kill interrupts one write. A power cut removes any sectors that were
    /// not synced.
    fn crash(&mut self, power: bool) -> Vec<u8> {
        let mut disk = self.durable.clone();
        let interrupted = self.written.len();
        let writes = self.written.iter().chain(&self.writing);
        for (number, (at, bytes)) in writes.enumerate() {
            for (sector, bytes) in bytes.chunks(SECTOR).enumerate() {
                let is_safe = !power && number < interrupted;
                if is_safe || self.random.below(3) > 0 {
                    let at = at + sector * SECTOR;
                    disk[at..at + bytes.len()].copy_from_slice(bytes);
                }
            }
        }
        disk
    }
}

fn lay_out(machine: &Machine, disk: &[u8]) -> Bench {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, disk);
    bench.sync_up_to(machine.noted.0);
    bench
}

#[test]
fn a_crash_takes_nothing_that_was_synced_and_no_partition_out_of_service() {
    for seed in 1..100 {
        let mut machine = Machine::new(seed * 7919);
        (0..20 + machine.random.below(80)).for_each(|_| machine.step());
        let power = seed % 2 == 0;
        let disk = machine.crash(power);
        let bench = lay_out(&machine, &disk);
        let (log, _) = bench.recover(None).unwrap_or_else(|refusal| {
            panic!("seed {seed}: {refusal}");
        });
        let safe = match power {
            true => machine.queue.synced_offset(),
            false => machine.queue.written_offset(),
        };
        assert!(log.log_end_offset() >= safe, "seed {seed}");
        let size = log.active().segment.size_bytes as usize;
        let kept = fs::read(bench.path(0, FileKind::Log)).unwrap();
        assert_eq!(kept[..size], machine.log[..size], "seed {seed}");
        assert!(kept[size..].iter().all(|byte| *byte == 0), "seed {seed}");
        check_cut(&bench, &disk, size);
    }
}

/// Checks that a separate file has the bytes that were cut off.
fn check_cut(bench: &Bench, disk: &[u8], size: usize) {
    let cut = &disk[size..];
    let last = cut.iter().rposition(|byte| *byte != 0);
    let kept = bench.cut_files();
    match last {
        Some(last) => assert_eq!(kept, [&cut[..=last]]),
        None => assert!(kept.is_empty()),
    }
}

#[test]
fn damage_below_the_recovery_point_is_never_cut_off() {
    let mut damaged = 0;
    for seed in 1..60 {
        let mut machine = Machine::new(seed * 104_729);
        (0..80).for_each(|_| machine.step());
        let mut disk = machine.crash(seed % 2 == 0);
        let sectors = machine.noted.1 / SECTOR;
        if sectors == 0 {
            continue;
        }
        let at = machine.random.below(sectors) * SECTOR;
        disk[at..at + SECTOR].fill(0);
        let bench = lay_out(&machine, &disk);
        let refusal = bench.recover(None).unwrap_err().to_string();
        assert!(refusal.contains("were synced"), "seed {seed}: {refusal}");
        assert_eq!(fs::read(bench.path(0, FileKind::Log)).unwrap(), disk);
        damaged += 1;
    }
    assert!(damaged > 20, "{damaged}");
}

#[test]
fn what_cannot_be_synced_does_not_count_as_durable() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 100));
    let log_dirs = LogDirs::one(bench.root.path(), false);
    let recovery = Recovery {
        log_dirs: &log_dirs,
        image: &image(1),
        shards: 1,
        now: NOW,
    };
    let mut all = vec![recovery.recover(&bench.job(None)).unwrap()];
    assert!(all[0].partition.was_scanned);
    fs::remove_file(bench.path(0, FileKind::Log)).unwrap();
    recovery.sync(log_dirs.get(TopicId::ZERO), &mut all);
    assert!(all[0].partition.state.unavailable().is_some());
    assert!(
        !all[0].partition.was_scanned,
        "a recovery point would be written"
    );
}

#[test]
fn a_replica_whose_directory_was_emptied_after_a_crash_is_incomplete() {
    let root = tempfile::tempdir().unwrap();
    let replicated = PartitionRecord {
        topic_id: TOPIC,
        partition_id: 0,
        replicas: vec![1, 2],
        directories: vec![TopicId::ZERO; 2],
        ..PartitionRecord::default()
    };
    let records = [testing::topic(TOPIC, "t"), Record::Partition(replicated)];
    let image = testing::empty_image(1).apply(&records).unwrap();
    fs::create_dir(root.path().join("t-0")).unwrap();
    for (checkpoint, incomplete) in [("0\n1\nt 0 0\n", 0), ("0\n1\nt 0 9\n", 1)] {
        fs::write(root.path().join(RECOVERY_POINTS), checkpoint).unwrap();
        let recovery = Recovery {
            log_dirs: &LogDirs::one(root.path(), false),
            image: &image,
            shards: 1,
            now: NOW,
        };
        recovery.run(&[]).unwrap();
        assert_eq!(recovery.log_dirs.incomplete().len(), incomplete);
    }
}

/// Large batches bypass the journal, so its entries may fit a backup that lacks committed records.
#[test]
fn a_backup_below_the_high_watermark_does_not_count_as_restored() {
    let root = tempfile::tempdir().unwrap();
    make_partition(root.path(), "topic-0", TOPIC, &batches(0, 20));
    let id = TopicPartition {
        topic: TOPIC,
        partition: PartitionIndex(0),
    };
    for (committed, is_restored) in [(20, true), (21, false)] {
        let checkpoint = format!("0\n1\ntopic 0 {committed}\n");
        fs::write(root.path().join(HIGH_WATERMARKS), checkpoint).unwrap();
        let recovery = Recovery {
            log_dirs: &LogDirs::one(root.path(), false),
            image: &image(1),
            shards: 2,
            now: NOW,
        };
        recovery.log_dirs.restored().insert(id);
        recovery.run(&[]).unwrap();
        assert_eq!(recovery.log_dirs.restored().contains(&id), is_restored);
    }
}
