//! The commands on a cluster that loses nodes.

use crate::common::cluster::Cluster;

#[test]
fn a_backup_without_a_quorum_waits_only_once() {
    let mut cluster = Cluster::combined("");
    cluster.create("t", [1, 2, 3], "1");
    cluster.create("away", [2], "1");
    cluster.write(2, "away", 1);
    let (code, said) = cluster.run(1, "group reset readers --topic away --to earliest --yes");
    assert_eq!(code, 0, "{said}");
    cluster.kill(&[2, 3]);
    let (code, said) = cluster.run(1, "backup saved --timeout 1");
    assert!(
        code == 1 && said.contains("away is skipped until the next backup run"),
        "{said}"
    );
    // Each request that is retried for six times the timeout prints this once.
    assert_eq!(said.matches("Waiting: ").count(), 1, "{said}");
}
