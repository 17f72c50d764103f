//! A replica leaves its directory while it cannot write its journaled records to the segment.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::failed_writes::copy;
use super::old_metadata::strays;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::files::segments;
use crate::common::mount::{self, Kind, Mount};
use crate::common::wire::decode_records;
use crate::common::{journal, topics, wait_until};

/// Broker 2 has the only replica of `t`. Only the journal has the last record.
struct Fixture {
    // The mount point is inside the cluster's directory, so it is dropped first.
    _mount: Mount,
    cluster: Cluster,
    records: usize,
}

impl Fixture {
    /// Broker 2 has a file system of its own, and no partition yet.
    fn empty(test: &str, kind: Kind, log_dirs: &str) -> Option<Fixture> {
        let mut cluster = Cluster::with_controller(2);
        let disk = cluster.path(2, "disk");
        fs::create_dir(&disk).expect("writable");
        let _mount = Mount::new(test, kind, &disk)?;
        cluster.stop(2);
        cluster.stop(CONTROLLER);
        let snapshots = "metadata.log.max.record.bytes.between.snapshots=2000";
        cluster.configure(CONTROLLER, snapshots);
        cluster.configure(2, &format!("log.dirs={log_dirs}\nmetadata.log.dir=data"));
        cluster.start(&[CONTROLLER, 2]);
        Some(Fixture {
            _mount,
            cluster,
            records: 0,
        })
    }

    /// Creates a topic with one record on that file system.
    fn create(&self, topic: &str) {
        self.cluster.create(topic, [2], "1");
        self.cluster.write(2, topic, 1);
        move_to(&self.cluster, topic, "disk");
    }

    /// Writes until only the journal has the last record. Returns the segment.
    fn write_to_journal(&mut self, topic: &str) -> PathBuf {
        let (cluster, disk) = (&self.cluster, self.cluster.path(2, "disk"));
        let segment = segments(&disk.join(format!("{topic}-0"))).remove(0);
        let read = || fs::read(&segment).expect("a segment");
        wait_until("a record that only the journal has", LIMIT, || {
            for _ in 0..10 {
                cluster.write(2, topic, 1);
            }
            let before = read();
            self.records = cluster.write(2, topic, 1) as usize + 1;
            disk.join(journal::FOLDER).exists() && read() == before
        });
        segment
    }

    /// The disk is too full to write the segment.
    fn start(test: &str) -> Option<Fixture> {
        let mut fixture = Fixture::empty(test, Kind::Xfs(300), "disk,data")?;
        fixture.create("t");
        let segment = fixture.write_to_journal("t");
        let target = fixture.cluster.path(2, "disk/copy");
        copy("--reflink=always", &segment, &target);
        fixture.fill();
        Some(fixture)
    }

    /// The partition is a stray one, and cannot create its files, because a file has the name of its directory.
    fn stray_without_files(test: &str) -> Option<(Fixture, PathBuf)> {
        let mut fixture = Fixture::empty(test, Kind::Ext4(1024), "disk")?;
        fixture.create("warm-up");
        fixture.write_to_journal("warm-up");
        let obstacle = fixture.cluster.path(2, "disk/t-0");
        fs::write(&obstacle, "").expect("writable");
        fixture.cluster.create("t", [2], "1");
        fixture.records = fixture.cluster.write(2, "t", 3) as usize + 3;
        fixture.delete_unnoticed();
        fixture.resume();
        Some((fixture, obstacle))
    }

    fn fill(&self) {
        let disk = self.cluster.path(2, "disk");
        mount::leave_free(&disk, 4 << 20);
        mount::fill(&disk);
    }

    fn free_space(&self) {
        fs::remove_file(self.cluster.path(2, "disk/ballast")).expect("a file of ours");
    }

    /// Pauses broker 2. It will get a metadata snapshot without `t`, and no record of its deletion.
    fn delete_unnoticed(&self) {
        let cluster = &self.cluster;
        cluster.signal(2, "STOP");
        wait_until("no leader", LIMIT, || cluster.state(1, "t").0 == -1);
        assert_eq!(topics::delete(&mut cluster.connect(1), "t"), 0);
        cluster.replace_metadata_log();
    }

    fn resume(&self) {
        self.cluster.signal(2, "CONT");
        wait_until("the snapshot", LIMIT, || {
            self.cluster.connect(2).metadata("t").topics[0]
                .partitions
                .is_empty()
        });
    }

    fn make_stray(&self) {
        let cluster = &self.cluster;
        self.delete_unnoticed();
        self.fill();
        cluster.signal(2, "CONT");
        // The file system may find space for the write after all.
        wait_until("the last write", LIMIT, || {
            let log = cluster.log(2);
            log.contains("a retry of the write") || log.contains("no record of its deletion")
        });
    }

    fn assert_stray_is_complete(&self) {
        let disk = self.cluster.path(2, "disk");
        wait_until("a stray directory", LIMIT, || !strays(&disk).is_empty());
        let bytes = fs::read(&segments(&strays(&disk)[0])[0]).expect("a segment");
        // The file may still end with reserved space.
        let mut end = 0;
        while let Some(len) = bytes.get(end + 8..end + 12).filter(|it| *it != [0; 4]) {
            end += 12 + u32::from_be_bytes(len.try_into().expect("four bytes")) as usize;
        }
        assert_eq!(
            decode_records(bytes[..end].to_vec().into()).len(),
            self.records
        );
    }
}

fn move_to(cluster: &Cluster, topic: &str, to: &str) {
    let to = cluster.path(2, to);
    assert_eq!(
        topics::ask_to_move(&mut cluster.connect(2), topic, 0, &to),
        0
    );
    wait_until("the move", LIMIT, || {
        let directory = to.join(format!("{topic}-0"));
        directory.exists() && !segments(&directory).is_empty()
    });
}

#[test]
fn a_stray_partition_gets_its_journaled_records_when_space_is_free() {
    let test = "a_stray_partition_gets_its_journaled_records_when_space_is_free";
    let Some(fixture) = Fixture::start(test) else {
        return;
    };
    fixture.make_stray();
    fixture.free_space();
    fixture.assert_stray_is_complete();
}

#[test]
fn a_stray_partition_gets_its_journaled_records_at_the_next_start() {
    let test = "a_stray_partition_gets_its_journaled_records_at_the_next_start";
    let Some(mut fixture) = Fixture::start(test) else {
        return;
    };
    fixture.make_stray();
    fixture.cluster.stop(2);
    fixture.free_space();
    fixture.cluster.start(&[2]);
    fixture.assert_stray_is_complete();
}

#[test]
fn a_move_from_a_full_disk_keeps_the_journaled_records() {
    let test = "a_move_from_a_full_disk_keeps_the_journaled_records";
    let Some(mut fixture) = Fixture::start(test) else {
        return;
    };
    move_to(&fixture.cluster, "t", "data");
    fixture.cluster.kill(&[2]);
    fixture.cluster.start(&[2]);
    fixture.cluster.await_records(2, "t", fixture.records);
}

/// On ext4, writes to an immutable file fail even if it is open already.
fn change_attribute(change: &str, file: &Path) {
    let status = Command::new("chattr").arg(change).arg(file).status();
    assert!(status.expect("chattr runs").success());
}

#[test]
fn a_stray_partition_keeps_its_journaled_records_after_a_disk_error() {
    let test = "a_stray_partition_keeps_its_journaled_records_after_a_disk_error";
    // A broker exits when its last data directory fails.
    let Some(mut fixture) = Fixture::empty(test, Kind::Ext4(1024), "disk,data") else {
        return;
    };
    fixture.create("t");
    // A failed data directory gets no new checkpoints, but must keep those that it has.
    let checkpoint = fixture
        .cluster
        .path(2, "disk/replication-offset-checkpoint");
    let has_high_watermark = || {
        let text = fs::read_to_string(&checkpoint).unwrap_or_default();
        text.lines()
            .any(|it| it.starts_with("t 0 ") && it != "t 0 0")
    };
    wait_until("a checkpoint", LIMIT, has_high_watermark);
    let segment = fixture.write_to_journal("t");
    change_attribute("+i", &segment);
    fixture.delete_unnoticed();
    fixture.resume();
    fixture.cluster.stop(2);
    let is_kept = has_high_watermark();
    let stray = strays(&fixture.cluster.path(2, "disk")).pop();
    change_attribute(
        "-i",
        &stray.as_ref().map_or(segment, |it| segments(it).remove(0)),
    );
    fixture.cluster.start(&[2]);
    fixture.assert_stray_is_complete();
    // On a slow machine, the segment may have been synced before it became immutable.
    assert!(stray.is_some() || is_kept);
}

#[test]
fn a_stray_partition_retries_the_creation_of_its_files() {
    let test = "a_stray_partition_retries_the_creation_of_its_files";
    let Some((fixture, obstacle)) = Fixture::stray_without_files(test) else {
        return;
    };
    fixture.cluster.await_log(2, "so the journal keeps them");
    fs::remove_file(obstacle).expect("a file of ours");
    fixture.assert_stray_is_complete();
}

#[test]
fn a_stray_partition_without_files_gets_them_at_the_next_start() {
    let test = "a_stray_partition_without_files_gets_them_at_the_next_start";
    let Some((mut fixture, obstacle)) = Fixture::stray_without_files(test) else {
        return;
    };
    fixture.cluster.stop(2);
    fs::remove_file(obstacle).expect("a file of ours");
    fixture.cluster.start(&[2]);
    fixture.assert_stray_is_complete();
}
