//! A store that loses objects, is unmounted, is the wrong one, or was away until the disk was full.

use std::fs;

use super::{TROUBLE, confirm, filled, let_rounds_pass};
use crate::common::broker::Kind;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::mount::{self, Mount};
use crate::common::s3::{Fate, S3};
use crate::common::tiered::{EARLIEST_LOCAL, LATEST_TIERED, TOPIC, objects};
use crate::common::wire::EARLIEST;
use crate::common::{Broker, Options, PATIENCE, topics, wait_until};

const WRONG_STORE: &str = "is not the remote storage that this broker used before";
const DELETED: &str = "deleted segments in remote storage";

/// Readers of remote records must wait. CORRUPT_MESSAGE would make most clients give up.
fn assert_readers_wait(broker: &Broker) {
    let mut connection = broker.connect();
    let before = broker.metric("ringlog_remote_failed_loads_total");
    wait_until("two failed loads", PATIENCE, || {
        assert_eq!(connection.fetch_tiered(20, false).error_code, 0);
        broker.metric("ringlog_remote_failed_loads_total") >= before + 2
    });
}

#[test]
fn a_copy_that_vanishes_before_local_retention_ends_is_made_again() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[("local.retention.bytes", "-2")]);
    connection.write_numbers(0..45);
    wait_until("the copies", PATIENCE, || {
        connection.tiered_offset(LATEST_TIERED) == 39
    });
    let_rounds_pass();
    for object in objects(&broker.data_dir().with_file_name("data-remote")) {
        fs::remove_file(object).expect("writable");
    }
    connection.configure(TOPIC_RESOURCE, TOPIC, "local.retention.bytes", Some("1"));
    connection.await_remote(40);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..45));
}

#[test]
fn nothing_is_copied_below_the_mount_point_of_an_unmounted_store() {
    let test = "nothing_is_copied_below_the_mount_point_of_an_unmounted_store";
    let mount_point = tempfile::tempdir().expect("a directory");
    let Some(volume) = Mount::new(test, mount::Kind::Ext4(32), mount_point.path()) else {
        return;
    };
    let url = format!("file://{}", mount_point.path().display());
    let options = Options::default().with_tier();
    let mut broker = Broker::start_kind(Kind::Ringlog, options.set("ringlog.remote.url", url));
    broker.connect().create_tiered(&[]);
    let owner_file = broker.data_dir().join("remote-storage-owner.json");
    let_rounds_pass();
    wait_until("the store to be recorded", PATIENCE, || {
        !fs::read_to_string(&owner_file).is_ok_and(|it| !it.contains("file://"))
    });
    // First without any copy that could show the difference, then with some, and each time also across a restart.
    for (start, end) in [(0, 25), (25, 45)] {
        volume.while_unmounted(|| {
            broker.connect().write_numbers(start..end);
            for restart in [Broker::assert_alive, Broker::stop_and_restart] {
                restart(&mut broker);
                let_rounds_pass();
                assert!(objects(mount_point.path()).is_empty());
            }
            broker.await_log(&[TROUBLE, WRONG_STORE]);
            let local_start = broker.connect().tiered_offset(EARLIEST_LOCAL);
            assert_eq!(local_start, i64::from(start / 10 * 10));
        });
        broker.connect().await_remote((end - 5).into());
    }
    let numbers = broker.connect().read_numbers(0, false);
    assert_eq!(numbers, Vec::from_iter(0..45));
}

#[test]
fn the_wrong_directory_records_no_deletion_and_reports_no_damage() {
    let (mut broker, store) = filled(Options::default());
    let point_to = |broker: &mut Broker, name: &str| {
        broker.terminate("TERM");
        let url = format!("file://{}", store.with_file_name(name).display());
        broker.configure("ringlog.remote.url", &url);
        broker.restart();
    };
    point_to(&mut broker, "typo");
    assert_eq!(
        topics::delete_records(&mut broker.connect(), TOPIC, 10).0,
        0
    );
    assert_readers_wait(&broker);
    broker.await_log(&[TROUBLE, WRONG_STORE]);
    assert!(!broker.log().contains(DELETED));
    point_to(&mut broker, "data-remote");
    wait_until("the deletion", PATIENCE, || objects(&store).len() == 4 * 3);

    // The old store is lost for good.
    point_to(&mut broker, "typo");
    let mut connection = broker.connect();
    assert_eq!(topics::delete_records(&mut connection, TOPIC, 50).0, 0);
    confirm(&broker, "store");
    connection.write_numbers(55..65);
    connection.await_remote(60);
    assert_eq!(connection.read_numbers(50, false), Vec::from_iter(50..65));
}

#[test]
fn a_store_that_stays_away_does_not_work_again() {
    let Some(s3) = S3::start("a_store_that_stays_away_does_not_work_again") else {
        return;
    };
    let mut broker = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..15);
    connection.await_remote(10);
    broker.terminate("TERM");
    s3.follow(|_| Fate::NotFound);
    broker.restart();
    let recoveries = || broker.log().matches("remote storage works again").count();
    // The first listing comes some rounds after the start, and may be the first request.
    let failed = "cannot keep the remote segments up to date";
    wait_until("a failed listing", PATIENCE, || {
        let log = broker.log();
        log.lines()
            .any(|it| it.contains(failed) && it.contains("404"))
    });
    let before = recoveries();
    for _ in 0..3 {
        let_rounds_pass();
    }
    assert_eq!(recoveries(), before);
    s3.follow(|_| Fate::Pass);
    wait_until("the recovery", PATIENCE, || recoveries() > before);
}

#[test]
fn a_404_from_a_proxy_records_no_deletion_and_reports_no_damage() {
    let Some(s3) = S3::start("a_404_from_a_proxy_records_no_deletion_and_reports_no_damage") else {
        return;
    };
    let broker = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..35);
    connection.await_remote(30);
    s3.follow(|_| Fate::NotFound);
    assert_eq!(topics::delete_records(&mut connection, TOPIC, 10).0, 0);
    assert_readers_wait(&broker);
    // Only listings pass.
    s3.follow(|request| {
        if request.contains("list-type") {
            Fate::Pass
        } else {
            Fate::NotFound
        }
    });
    assert_readers_wait(&broker);
    assert!(!broker.log().contains(DELETED));
    s3.follow(|_| Fate::Pass);
    wait_until("the deletion", PATIENCE, || s3.keys().len() == 2 * 3);
    assert_eq!(connection.read_numbers(10, false), Vec::from_iter(10..35));
}

#[test]
fn a_full_disk_drains_once_the_store_is_back() {
    let test = "a_full_disk_drains_once_the_store_is_back";
    assert_full_disk_drains(test, mount::Kind::Ext4(64));
}

#[test]
fn a_full_btrfs_drains_once_the_store_is_back() {
    let test = "a_full_btrfs_drains_once_the_store_is_back";
    assert_full_disk_drains(test, mount::Kind::Btrfs(128));
}

fn assert_full_disk_drains(test: &str, kind: mount::Kind) {
    let Some(s3) = S3::start(test) else {
        return;
    };
    s3.follow(|_| Fate::Refuse);
    let Some((mut broker, _disk)) = mount::broker_on(test, kind, s3.options()) else {
        return;
    };
    broker.connect().create_tiered(&[]);
    broker.connect().write_numbers(0..55);
    broker.await_log(&[TROUBLE]);
    // The shutdown gives back the space that the partitions had reserved.
    broker.terminate("TERM");
    mount::fill(&broker.data_dir());
    broker.restart();
    fs::rename(
        broker.data_dir().join("ballast"),
        broker.data_dir().join("first"),
    )
    .expect("a shorter name");
    mount::fill(&broker.data_dir());
    s3.follow(|_| Fate::Pass);
    let mut connection = broker.connect();
    connection.await_remote(50);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
}

#[test]
fn a_broker_without_remote_records_changes_its_store_without_a_confirmation() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[("remote.storage.enable", "false")]);
    connection.write_numbers(0..25);
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.bytes", Some("1200000"));
    wait_until("retention", PATIENCE, || {
        connection.tiered_offset(EARLIEST) == 10
    });
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.bytes", Some("-1"));
    broker.terminate("TERM");
    let url = format!("file://{}-new", broker.data_dir().display());
    broker.configure("ringlog.remote.url", &url);
    broker.restart();
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, TOPIC, "remote.storage.enable", Some("true"));
    connection.await_remote(20);
    assert!(!broker.log().contains(WRONG_STORE));
    assert_eq!(connection.tiered_offset(EARLIEST), 10);
}
