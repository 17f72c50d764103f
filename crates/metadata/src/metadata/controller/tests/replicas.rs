//! Elections, reassignments and levels of features.

use super::*;
use crate::base::{LeaderEpoch, PartitionIndex};
use crate::kraft::{ELIGIBLE_LEADERS, METADATA_VERSION, feature, new_cluster};

#[test]
fn elections_are_not_needed() {
    let image = image();
    let elect = |topic, partition| elect_leader(&image, topic, PartitionIndex(partition));
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    assert_eq!(elect("t", 2).code, ErrorCode::ElectionNotNeeded);
    assert_eq!(elect("t", 3), unknown("No such partition as t-3"));
    assert_eq!(elect("u", 0), unknown("No such topic as u"));
    assert_eq!(check_election_type(1), Ok(()));
    assert_eq!(
        check_election_type(7),
        Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "Unknown election type 7"
        ))
    );
}

#[test]
fn partitions_stay_where_they_are() {
    let image = image();
    let move_to = |partition, nodes: Option<&[i32]>| {
        let nodes: Option<Vec<NodeId>> = nodes.map(|ids| ids.iter().copied().map(NodeId).collect());
        let moved = reassign_partition(&image, "t", PartitionIndex(partition), nodes.as_deref());
        moved.map_err(|error| error.code)
    };
    assert_eq!(move_to(0, Some(&[1])), Ok(()));
    assert_eq!(move_to(0, None), Err(ErrorCode::NoReassignmentInProgress));
    assert_eq!(move_to(3, None), Err(ErrorCode::UnknownTopicOrPartition));
    for nodes in [&[9][..], &[], &[1, 1], &[1, 9]] {
        let refused = Err(ErrorCode::InvalidReplicaAssignment);
        assert_eq!(move_to(0, Some(nodes)), refused, "{nodes:?}");
    }
}

#[test]
fn a_partition_cannot_move_to_another_core() {
    let image = with_topics(&image_of_cores(), &[manual(&[(0, &[1])])], &[id(3)]);
    let cores: Vec<NodeId> = image.nodes("PLAINTEXT").map(|node| node.id).collect();
    let move_to = |core| {
        let moved = reassign_partition(&image, "manual", PartitionIndex(0), Some(&[core]));
        moved.map_err(|error| error.code)
    };
    assert_eq!(move_to(cores[0]), Ok(()));
    assert_eq!(move_to(cores[1]), Err(ErrorCode::InvalidReplicaAssignment));
}

/// The result of one update, and the records of the change.
fn update(
    image: &ClusterImage,
    feature: &str,
    level: i16,
    upgrade_type: i8,
) -> Result<Vec<Record>, String> {
    let update = FeatureUpdate {
        feature,
        level,
        upgrade_type,
    };
    let Outcome { result, records } = update_features(image, &[update], false);
    let message = |error: ApiError| error.message.unwrap_or_default();
    result.map(|()| records).map_err(message)
}

#[test]
fn features_have_the_levels_of_kafka() {
    use upgrade_type::{SAFE_DOWNGRADE, UNSAFE_DOWNGRADE, UPGRADE};
    let new = image().apply(&new_cluster()).expect("features");
    for (feature, level, kind, expected) in [
        (METADATA_VERSION, 33, UPGRADE, None),
        (METADATA_VERSION, 33, SAFE_DOWNGRADE, None),
        (
            METADATA_VERSION,
            99,
            UPGRADE,
            Some("only supports versions 7-33"),
        ),
        (
            METADATA_VERSION,
            -1,
            UPGRADE,
            Some("cannot be less than 0."),
        ),
        (METADATA_VERSION, 33, 0, Some("the given upgrade type.")),
        (
            METADATA_VERSION,
            32,
            UPGRADE,
            Some("safe or unsafe downgrade."),
        ),
        (
            METADATA_VERSION,
            32,
            SAFE_DOWNGRADE,
            Some("might delete metadata information."),
        ),
        (
            METADATA_VERSION,
            32,
            UNSAFE_DOWNGRADE,
            Some("not supported in this version."),
        ),
        ("kraft.version", 0, UPGRADE, None),
        ("kraft.version", 1, UPGRADE, Some("and upgrade it then.")),
        (
            "kraft.version",
            1,
            SAFE_DOWNGRADE,
            Some("Can't downgrade to a newer version."),
        ),
        (
            "kraft.version",
            2,
            UPGRADE,
            Some("only supports versions 0-1"),
        ),
        ("other", 1, UPGRADE, Some("does not support this feature.")),
        ("other", 0, UPGRADE, Some("Feature other not found.")),
    ] {
        match (update(&new, feature, level, kind), expected) {
            (Ok(records), None) => assert_eq!(records, []),
            (Err(why), Some(end)) => assert!(why.ends_with(end), "{why}"),
            other => panic!("{feature} {level} {kind}: {other:?}"),
        }
    }
}

/// Once the metadata log names the voters, it always does.
#[test]
fn the_kraft_version_never_goes_down() {
    let new = image().apply(&new_cluster()).expect("features");
    let new = new.led_in(LeaderEpoch(1), TopicId([1; 16]));
    let update = |level, kind| update(&new, "kraft.version", level, kind);
    assert_eq!(update(1, upgrade_type::UPGRADE), Ok(Vec::new()));
    for (kind, end) in [
        (upgrade_type::UPGRADE, "safe or unsafe downgrade."),
        (
            upgrade_type::UNSAFE_DOWNGRADE,
            "Can't downgrade the version of this feature.",
        ),
    ] {
        assert!(update(0, kind).is_err_and(|why| why.ends_with(end)));
    }
}

#[test]
fn the_metadata_version_goes_up_and_down() {
    let old = image()
        .apply(&[feature(METADATA_VERSION, 21)])
        .expect("Kafka 3.9");
    let down = update(&old, METADATA_VERSION, 18, upgrade_type::SAFE_DOWNGRADE);
    assert_eq!(down, Ok(vec![feature(METADATA_VERSION, 18)]));
    let newer = "Can't downgrade to a newer version.";
    let refused = update(&old, METADATA_VERSION, 33, upgrade_type::SAFE_DOWNGRADE);
    assert!(refused.is_err_and(|why| why.ends_with(newer)));
    let early = update(&old, ELIGIBLE_LEADERS, 1, upgrade_type::UPGRADE);
    assert!(early.is_err_and(|why| why.ends_with("depends on metadata.version level 23")));

    let to = |feature, level| FeatureUpdate {
        feature,
        level,
        upgrade_type: upgrade_type::UPGRADE,
    };
    let both = [to(METADATA_VERSION, 33), to(ELIGIBLE_LEADERS, 1)];
    assert_eq!(update_features(&old, &both, true).records, []);
    let change = update_features(&old, &both, false);
    assert_eq!(change.result, Ok(()));
    let image = old.apply(&change.records).expect("an upgrade");
    assert_eq!(image.metadata_version(), 33);
    let shared = image
        .broker_configs(None)
        .expect("a setting of all brokers");
    assert_eq!(shared["min.insync.replicas"], "1");
}
