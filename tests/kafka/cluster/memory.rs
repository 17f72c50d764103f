//! Brokers in small containers.

use std::os::unix::fs::PermissionsExt;

use super::followers::{SETTINGS, append, create, value};
use super::*;
use crate::common::mount::{self, Mount, in_control_group};
use crate::common::proc::rss_kib;

#[test]
fn a_follower_copies_no_more_than_its_disk_takes() {
    const PARTITIONS: i32 = 100;
    let test = "a_follower_copies_no_more_than_its_disk_takes";
    if deps::skips_without_kafka(test) {
        return;
    }
    let mut cluster = Cluster::stopped(SETTINGS);
    std::fs::create_dir_all(cluster.data_dir(2)).expect("writable");
    let Some(disk) = Mount::new(test, mount::Kind::Ext4(400), &cluster.data_dir(2)) else {
        return;
    };
    let starter = cluster.home.path().join("in-128-mib");
    let words = in_control_group("max", &(128 << 20).to_string()).join("' '");
    let script = format!(
        "#!/bin/sh\nexec '{words}' '{}' \"$@\"\n",
        ringlog_binary().display()
    );
    std::fs::write(&starter, script).expect("writable");
    std::fs::set_permissions(&starter, PermissionsExt::from_mode(0o755)).expect("our own file");
    cluster
        .environment
        .push(("RINGLOG", starter.display().to_string()));
    cluster.script(&["up", "2"]);
    create(&cluster, "slow", PARTITIONS, 2, &[]);
    let pid = std::fs::read_to_string(cluster.data_dir(2).with_file_name("pid"));
    let pid = pid.expect("the script wrote it").trim().parse().unwrap();

    let (frozen, before) = (disk.freeze(), rss_kib(pid));
    (0..PARTITIONS).for_each(|index| append(&cluster, "slow", index, 1, value(900_000)));
    // Without a limit, the follower would have all records by then.
    std::thread::sleep(Duration::from_secs(3));
    let grown_kib = rss_kib(pid).saturating_sub(before);
    drop(frozen);
    assert!(grown_kib < 32 << 10, "{grown_kib} KiB");
    (0..PARTITIONS).for_each(|index| append(&cluster, "slow", index, -1, value(10)));
    wait_until("all records at the follower", LIMIT, || {
        (0..PARTITIONS).all(|index| cluster.connect(2).fetch("slow", index, 1).1.len() == 1)
    });
    cluster.script(&["down"]);
}
