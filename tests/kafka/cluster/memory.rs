//! Brokers in small containers.

use std::os::unix::fs::PermissionsExt;

use super::followers::{SETTINGS, append, create, value};
use super::*;
use crate::common::mount::{self, Mount, in_control_group};
use crate::common::proc::rss_kib;

const PARTITIONS: i32 = 60;

#[test]
fn a_follower_copies_no_more_than_its_disk_takes() {
    let test = "a_follower_copies_no_more_than_its_disk_takes";
    let mut cluster = Cluster::stopped(&format!("{CALM}{SETTINGS}"));
    std::fs::create_dir_all(cluster.data_dir(2)).expect("writable");
    let Some(disk) = Mount::new(test, mount::Kind::Ext4(400), &cluster.data_dir(2)) else {
        return;
    };
    let starter = cluster.home.path().join("in-128-mib");
    let words = in_control_group("max", &(128 << 20).to_string()).join("' '");
    let script = format!(
        "#!/bin/sh\nexport OWN_MOUNT='{}'\nexec '{words}' '{}' \"$@\"\n",
        cluster
            .data_dir(2)
            .canonicalize()
            .expect("it exists")
            .display(),
        ringlog_binary().display()
    );
    std::fs::write(&starter, script).expect("writable");
    std::fs::set_permissions(&starter, PermissionsExt::from_mode(0o755)).expect("our own file");
    cluster
        .environment
        .push(("RINGLOG", starter.display().to_string()));
    cluster.script(&["up", "2"]);
    let pid = std::fs::read_to_string(cluster.data_dir(2).with_file_name("pid"));
    let pid = pid.expect("the script wrote it").trim().parse().unwrap();
    create(&cluster, "slow", PARTITIONS, 2, &[]);
    let fill = |topic, acks, bytes| {
        (0..PARTITIONS).for_each(|index| append(&cluster, topic, index, acks, value(bytes)));
    };
    let await_copies = |topic, offset| {
        wait_until("all records at the follower", LIMIT, || {
            (0..PARTITIONS).all(|index| cluster.connect(2).fetch(topic, index, offset).1.len() == 1)
        });
    };
    fill("slow", -1, 10);
    wait_until("a stream for each partition", LIMIT, || {
        cluster.total(&[2], "ringlog_streamed_replicas") == PARTITIONS as u64
    });

    let (frozen, before) = (disk.freeze(), rss_kib(pid));
    // At this pace, a follower without a limit would get all records, from its streams or from fetches.
    for index in 0..PARTITIONS {
        append(&cluster, "slow", index, 1, value(900_000));
        std::thread::sleep(Duration::from_millis(70));
    }
    let grown_kib = rss_kib(pid).saturating_sub(before);
    drop(frozen);
    assert!(grown_kib < 24 << 10, "{grown_kib} KiB");
    await_copies("slow", 1);

    // Records without space must not keep the follower from the partitions that have some.
    create(&cluster, "small", 1, 2, &[]);
    append(&cluster, "small", 0, -1, value(10));
    let filler = mount::fill(&cluster.data_dir(2));
    fill("slow", 1, 900_000);
    std::thread::sleep(Duration::from_secs(1));
    append(&cluster, "small", 0, 1, value(10));
    wait_until("the small record at the follower", LIMIT, || {
        cluster.connect(2).fetch("small", 0, 1).1.len() == 1
    });
    std::fs::remove_file(filler).expect("our own file");
    await_copies("slow", 2);
    cluster.script(&["down"]);
}
