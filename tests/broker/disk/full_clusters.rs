//! The disks of all brokers fill together, while all records are in the active segment.

use std::fs;

use crate::common::cluster::{Cluster, LIMIT};
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::mount::{Kind, Mount};
use crate::common::wire::{LATEST, batch, list_offsets_request, produce_request};
use crate::common::{wait_for, wait_until};

struct FullCluster {
    // The mount points are inside the cluster's directory, so they are dropped first.
    _mounts: Vec<Mount>,
    cluster: Cluster,
    /// The offset after the last acknowledged record.
    acknowledged: i64,
}

impl FullCluster {
    /// Brokers 1 to 3 have disks of these sizes, and `t` has used them up. Broker 1 has led at first.
    fn start(test: &str, sizes_mib: [u32; 3], min_in_sync: &str) -> Option<FullCluster> {
        let settings = "log.initial.task.delay.ms=0\nlog.retention.check.interval.ms=500\nlog.segment.delete.delay.ms=0";
        let mut cluster = Cluster::with_controller_and(3, settings);
        let mut _mounts = Vec::new();
        for (id, mib) in (1..).zip(sizes_mib) {
            let disk = cluster.path(id, "disk");
            fs::create_dir(&disk).expect("writable");
            _mounts.push(Mount::new(test, Kind::Ext4(mib), &disk)?);
            cluster.stop(id);
            cluster.configure(id, "log.dirs=disk/data\nmetadata.log.dir=data");
        }
        cluster.start(&[1, 2, 3]);
        cluster.create("t", [1, 2, 3], min_in_sync);
        let request = produce_request("t", 0, -1, batch(&[&[7; 500_000]])).with_timeout_ms(1000);
        let mut acknowledged = 0;
        wait_until("full disks", LIMIT, || {
            let response = cluster
                .connect(cluster.await_leader(1, "t"))
                .call(7, &request);
            let result = &response.responses[0].partition_responses[0];
            if result.error_code == 0 {
                acknowledged = result.base_offset + 1;
                return false;
            }
            let (leader, in_sync) = cluster.state(1, "t");
            let is_full = leader > 0 && cluster.log(leader).contains("out of disk space");
            in_sync == 1 && (is_full || min_in_sync != "1")
        });
        Some(FullCluster {
            _mounts,
            cluster,
            acknowledged,
        })
    }

    fn assert_end_is_known(&self) {
        let cluster = &self.cluster;
        let end = wait_for("the end offset", LIMIT, || {
            let mut leader = cluster.connect(cluster.await_leader(1, "t"));
            let response = leader.call(5, &list_offsets_request("t", 0, LATEST));
            let found = &response.topics[0].partitions[0];
            (found.error_code == 0).then_some(found.offset)
        });
        assert!(end >= self.acknowledged, "{end}");
    }

    fn trim(&self) {
        let (code, said) = self.cluster.run(1, "topic trim t --before latest --yes");
        assert!(
            code == 0 || said.contains("run this command again"),
            "{said}"
        );
    }

    fn assert_takes_writes(&self) {
        self.cluster.await_isr(1, "t", 3);
        assert!(self.cluster.write(1, "t", 1) >= self.acknowledged);
    }
}

#[test]
fn a_trim_frees_the_disks_of_all_replicas() {
    let test = "a_trim_frees_the_disks_of_all_replicas";
    for (sizes_mib, min_in_sync) in [([32, 32, 32], "2"), ([32, 36, 40], "1")] {
        let Some(full) = FullCluster::start(test, sizes_mib, min_in_sync) else {
            return;
        };
        if min_in_sync == "1" {
            full.assert_end_is_known();
        }
        // The first trim cannot delete the records that are committed only when followers have room again.
        wait_until("all replicas", LIMIT, || {
            full.trim();
            full.cluster.state(1, "t").1 == 3
        });
        full.assert_takes_writes();
    }
}

#[test]
fn a_shorter_retention_frees_the_disks_of_all_replicas() {
    let test = "a_shorter_retention_frees_the_disks_of_all_replicas";
    for sizes_mib in [[32, 32, 32], [32, 36, 40]] {
        let Some(full) = FullCluster::start(test, sizes_mib, "2") else {
            return;
        };
        let mut connection = full.cluster.connect(1);
        connection.configure(TOPIC_RESOURCE, "t", "retention.ms", Some("1000"));
        full.assert_takes_writes();
    }
}
