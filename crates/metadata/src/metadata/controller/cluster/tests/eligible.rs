//! Eligible leaders while the replicas of a partition change.

use super::*;
use crate::protocol::messages::metadata_records::PartitionChangeRecord;

/// Partitions on these of four brokers, with `min.insync.replicas=3`.
fn on(partitions: &[&[i32]]) -> Cluster {
    let mut cluster = Cluster::of(&["", "", "", ""]);
    let assignments = (0..)
        .zip(partitions)
        .map(|(partition, brokers)| ReplicaAssignment {
            partition,
            brokers: brokers.iter().copied().map(NodeId).collect(),
        });
    let configs = [("min.insync.replicas", "3")];
    cluster
        .create(-1, -1, assignments.collect(), &configs)
        .unwrap();
    cluster
}

/// Writes what another controller may have left in the log.
fn store(cluster: &mut Cluster, record: PartitionChangeRecord) {
    let record = PartitionChangeRecord {
        topic_id: TOPIC,
        partition_id: 0,
        ..record
    };
    cluster.decide(|_| vec![Record::PartitionChange(record)]);
}

#[test]
fn a_removed_replica_is_not_elected_when_it_is_added_again() {
    let mut cluster = on(&[&[1]]);
    cluster.reassign(Some(&[1, 2, 3])).unwrap();
    cluster.alter(&[1, 2], |_| {});
    cluster.reassign(None).unwrap();
    assert_eq!(cluster.state(), (1, vec![1], vec![]));
    cluster.reassign(Some(&[1, 2, 3])).unwrap();
    cluster.fence(&[1]);
    assert_eq!(cluster.state(), (-1, vec![], vec![1]));
}

#[test]
fn a_replica_that_has_moved_away_is_not_eligible() {
    let mut cluster = on(&[&[1, 2, 3]]);
    cluster.fence(&[2]);
    cluster.reassign(Some(&[1, 2, 4])).unwrap();
    cluster.alter(&[1, 3, 4], |_| {});
    assert_eq!(cluster.state(), (1, vec![1, 4], vec![2]));
}

#[test]
fn stored_leaders_without_a_replica_are_forgotten() {
    let stale = PartitionChangeRecord {
        leader: -1,
        isr: Some(Vec::new()),
        last_known_elr: Some(vec![2]),
        ..Default::default()
    };
    for eligible in [vec![], vec![2]] {
        let mut cluster = on(&[&[1]]);
        let record = PartitionChangeRecord {
            eligible_leader_replicas: Some(eligible),
            ..stale.clone()
        };
        store(&mut cluster, record);
        cluster.reassign(Some(&[1, 2])).unwrap();
        cluster.decide(|it| it.elect_missing());
        assert_eq!(cluster.state(), (-1, vec![], vec![]));
        assert!(!cluster.info().standing.as_ref().unwrap().has_eligible());
    }
}

#[test]
fn the_replicas_of_the_partition_itself_say_if_its_isr_is_small() {
    let mut cluster = on(&[&[1, 2, 3], &[1, 2, 3]]);
    cluster.reassign(Some(&[1])).unwrap();
    cluster.fence(&[3]);
    let second = cluster.image.partition(TOPIC, PartitionIndex(1)).unwrap();
    assert_eq!(second.standing.as_ref().unwrap().eligible, [3]);
}
