//! The settings of cluster links and of linked topics.

use super::*;
use crate::base::LeaderEpoch;
use crate::limits::LINKED_PRODUCER_IDS;
use crate::metadata::config::link::{TopicLink, names};
use crate::metadata::snapshot::broker_config;

/// An empty value deletes its setting.
type Settings<'a> = &'a [(&'a str, &'a str)];

const SOURCE: &str = "ringlog.link.a.source";
const PIN: &str = "ringlog.link.a.cluster.id";
const LINK_STATE: &str = "ringlog.link.a.state";
const CLIENT: Option<&str> = Some("ringlog-link.a");

/// A change of this topic, or of the cluster if the name is empty.
fn change(name: &str, settings: Settings<'_>) -> AlterResource {
    let config = |&(name, value): &(&str, &str)| AlterConfig {
        name: name.to_owned(),
        operation: if value.is_empty() {
            operation::DELETE
        } else {
            operation::SET
        },
        value: (!value.is_empty()).then(|| value.to_owned()),
    };
    AlterResource {
        kind: if name.is_empty() {
            resource::BROKER
        } else {
            resource::TOPIC
        },
        name: name.to_owned(),
        configs: settings.iter().map(config).collect(),
    }
}

fn after(image: &ClusterImage, name: &str, settings: Settings<'_>) -> ClusterImage {
    let outcome = alter_configs(image, &[change(name, settings)], false, false);
    assert_eq!(outcome.result, [Ok(())]);
    applied(image, &outcome.records)
}

fn assert_refused(image: &ClusterImage, name: &str, settings: Settings<'_>, part: &str) {
    let mut outcome = alter_configs(image, &[change(name, settings)], false, false);
    let message = outcome.result.remove(0).unwrap_err().message.unwrap();
    assert!(message.contains(part), "{message}");
    assert!(outcome.records.is_empty());
}

fn copy(name: &str) -> CreateTopic {
    let settings = TopicLink::settings("a", ("far", id(7)), LeaderEpoch(100)).into_iter();
    CreateTopic {
        num_partitions: 2,
        configs: settings.map(|it| (it.0.to_owned(), Some(it.1))).collect(),
        ..topic(name)
    }
}

/// The link `a` with its topic `copy`, and the ordinary topic `t`.
fn linked() -> ClusterImage {
    let image = after(&image(), "", &[(SOURCE, "far:1"), (PIN, "far")]);
    with_topics(&image, &[copy("copy")], &[id(3)])
}

fn in_state(image: &ClusterImage, state: &str) -> ClusterImage {
    after(image, "copy", &[(names::STATE, state)])
}

fn epochs(image: &ClusterImage, topic: &str) -> Vec<i32> {
    let partitions = image.topic(topic).unwrap().partitions.iter();
    partitions.map(|it| it.leader_epoch.get()).collect()
}

#[test]
fn a_copy_needs_its_link_and_moves_the_producer_ids() {
    assert!(create_one(&image(), copy("copy")).is_err());
    let image = linked();
    assert_eq!(epochs(&image, "copy"), [100, 100]);
    assert!(LINKED_PRODUCER_IDS.contains(&image.next_producer_id().get()));
    let second = with_topics(&image, &[copy("second")], &[id(4)]);
    assert_eq!(second.next_producer_id(), image.next_producer_id());
    assert!(create_one(&image, copy(topic_name::CONSUMER_OFFSETS)).is_err());
}

#[test]
fn link_settings_raise_epochs_and_add_partitions() {
    let image = linked();
    let cases: [(Settings<'_>, &[i32]); 5] = [
        (&[(names::FIRST_EPOCH, "200")], &[200, 200]),
        (&[(names::PARTITIONS, "3")], &[100, 100, 100]),
        (&[(names::TRUNCATE, "1:5:0")], &[100, 101]),
        (&[(names::STATE, "paused")], &[100, 100]),
        (&[(names::STATE, "promoting")], &[101, 101]),
    ];
    for (settings, expected) in cases {
        assert_eq!(epochs(&after(&image, "copy", settings), "copy"), expected);
    }
}

#[test]
fn invalid_changes_of_links_are_refused() {
    let image = linked();
    let cases: [(&str, Settings<'_>, &str); 7] = [
        ("copy", &[(names::STATE, "promoted")], "cannot change from"),
        ("copy", &[(names::FIRST_EPOCH, "99")], "can rise only"),
        ("copy", &[(names::SOURCE_CLUSTER, "other")], "cannot change"),
        (
            "copy",
            &[(names::TRUNCATE, "2:5:0")],
            "must list partitions",
        ),
        ("t", &[(names::LINK, "a")], "A linked topic needs"),
        ("", &[(SOURCE, ""), (PIN, "")], "still has topics"),
        ("", &[("ringlog.link.a.topics", "(")], "regular expression"),
    ];
    for (name, settings, part) in cases {
        assert_refused(&image, name, settings, part);
    }
    let promoting = in_state(&image, "promoting");
    assert_refused(
        &promoting,
        "copy",
        &[(names::STATE, "copying")],
        "cannot change from",
    );
    let promoted = in_state(&promoting, "promoted");
    assert_refused(
        &promoted,
        "copy",
        &[(names::STATE, "copying")],
        "must be above",
    );
    after(&promoted, "", &[(SOURCE, ""), (PIN, "")]);
}

#[test]
fn a_late_request_of_a_link_changes_no_paused_or_promoted_topic() {
    let copying = linked();
    let paused_link = after(&copying, "", &[(LINK_STATE, "paused")]);
    let (paused, promoting) = (
        in_state(&copying, "paused"),
        in_state(&copying, "promoting"),
    );
    let promoted = in_state(&promoting, "promoted");
    let passes =
        |image: &ClusterImage, client: Option<&str>, name: &str, settings: Settings<'_>| {
            link_requests::check_change(image, client, &change(name, settings)).is_ok()
        };
    let retention = [("retention.ms", "1")];
    assert!(passes(&copying, CLIENT, "copy", &retention));
    assert!(!passes(&copying, CLIENT, "t", &retention));
    assert!(!passes(
        &copying,
        Some("ringlog-link.b"),
        "copy",
        &retention
    ));
    for image in [&paused_link, &paused, &promoting, &promoted] {
        assert!(!passes(image, CLIENT, "copy", &retention));
        assert!(passes(image, Some("ringlog-cli"), "copy", &retention));
    }
    let end = [(names::STATE, "promoted"), (names::GAP, "")];
    assert!(passes(&promoting, CLIENT, "copy", &end));
    assert!(passes(&promoted, CLIENT, "copy", &end));
}

#[test]
fn a_late_request_of_a_link_pins_and_copies_no_former_source() {
    let pin = change("", &[(SOURCE, "far:1"), (PIN, "far")]);
    let cases: [(Settings<'_>, bool, bool); 5] = [
        (&[], true, true),
        (&[(PIN, "")], true, false),
        (&[(PIN, "other")], false, false),
        (&[(SOURCE, "near:1"), (PIN, "")], false, false),
        (&[(LINK_STATE, "promoted")], false, false),
    ];
    for (settings, pins, creates) in cases {
        let image = after(&linked(), "", settings);
        let pinned = link_requests::check_change(&image, CLIENT, &pin);
        let created = link_requests::check_creation(&image, CLIENT, &copy("new"));
        assert_eq!(
            (pinned.is_ok(), created.is_ok()),
            (pins, creates),
            "{settings:?}"
        );
    }
}

#[test]
fn an_invalid_stored_setting_does_not_block_a_promotion() {
    for (broker, name, value) in [
        (Some(NodeId(1)), "cordoned.log.dirs", "/removed"),
        (None, "ringlog.placement", "even"),
    ] {
        let image = applied(&linked(), &[broker_config(broker, name, Some(value))]);
        after(&image, "", &[(LINK_STATE, "promoted")]);
        assert_refused(&image, "", &[(LINK_STATE, "other")], "state");
        let both = [(LINK_STATE, "promoted"), ("log.retention.ms", "5000")];
        assert_refused(&image, "", &both, name);
    }
}
