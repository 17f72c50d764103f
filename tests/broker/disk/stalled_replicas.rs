//! A replica leaves its directory while the disk is too full to write its journaled records to the segment.

use std::fs;

use super::failed_writes::copy;
use super::old_metadata::strays;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::files::segments;
use crate::common::mount::{self, Kind, Mount};
use crate::common::wire::decode_records;
use crate::common::{journal, topics, wait_until};

/// Broker 2 has the only replica of `t`, on a full disk. Only the journal has the last record.
struct Fixture {
    // The mount point is inside the cluster's directory, so it is dropped first.
    _mount: Mount,
    cluster: Cluster,
    records: usize,
}

impl Fixture {
    fn start(test: &str) -> Option<Fixture> {
        let mut cluster = Cluster::with_controller(2);
        let disk = cluster.path(2, "disk");
        fs::create_dir(&disk).expect("writable");
        let _mount = Mount::new(test, Kind::Xfs(300), &disk)?;
        cluster.stop(2);
        cluster.stop(CONTROLLER);
        let snapshots = "metadata.log.max.record.bytes.between.snapshots=2000";
        cluster.configure(CONTROLLER, snapshots);
        cluster.configure(2, "log.dirs=disk,data\nmetadata.log.dir=data");
        cluster.start(&[CONTROLLER, 2]);
        cluster.create("t", [2], "1");
        cluster.write(2, "t", 1);
        move_to(&cluster, "disk");

        let segment = segments(&disk.join("t-0")).remove(0);
        let read = || fs::read(&segment).expect("a segment");
        let mut records = 0;
        wait_until("a record that only the journal has", LIMIT, || {
            for _ in 0..10 {
                cluster.write(2, "t", 1);
            }
            let before = read();
            records = cluster.write(2, "t", 1) as usize + 1;
            disk.join(journal::FOLDER).exists() && read() == before
        });
        copy("--reflink=always", &segment, &disk.join("copy"));
        let fixture = Fixture {
            _mount,
            cluster,
            records,
        };
        fixture.fill();
        Some(fixture)
    }

    fn fill(&self) {
        let disk = self.cluster.path(2, "disk");
        mount::leave_free(&disk, 4 << 20);
        mount::fill(&disk);
    }

    fn free_space(&self) {
        fs::remove_file(self.cluster.path(2, "disk/ballast")).expect("a file of ours");
    }

    /// Broker 2 gets a metadata snapshot without `t`, and no record of its deletion.
    fn make_stray(&self) {
        let cluster = &self.cluster;
        cluster.signal(2, "STOP");
        wait_until("no leader", LIMIT, || cluster.state(1, "t").0 == -1);
        assert_eq!(topics::delete(&mut cluster.connect(1), "t"), 0);
        cluster.replace_metadata_log();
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

fn move_to(cluster: &Cluster, to: &str) {
    let to = cluster.path(2, to);
    assert_eq!(topics::ask_to_move(&mut cluster.connect(2), "t", 0, &to), 0);
    wait_until("the move", LIMIT, || {
        let directory = to.join("t-0");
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
    move_to(&fixture.cluster, "data");
    fixture.cluster.kill(&[2]);
    fixture.cluster.start(&[2]);
    fixture.cluster.await_records(2, "t", fixture.records);
}
