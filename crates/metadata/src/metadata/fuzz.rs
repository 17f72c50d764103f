//! Fuzz entries of all that changes an image: records, those of the first releases, and the values of settings.

use std::sync::LazyLock;

use super::config::{CLIENT_METRICS_CONFIGS, GROUP_CONFIGS, ShareOffsetReset, TOPIC_CONFIGS};
use super::image::ClusterImage;
use super::resource::{BROKER, CLIENT_METRICS, GROUP, TOPIC};
use super::snapshot::config;
use super::testing::{empty_image, member_image, partition, remove_topic, topic};
use super::upgrade::EarlierState;
use crate::base::TopicId;
use crate::base::fuzz::{Parser, joined, lines, parts, texts};
use crate::kraft::{Record, fuzz_metadata_batch, new_cluster};
use crate::protocol::messages::metadata_records::*;

const ID: TopicId = TopicId([7; 16]);

/// A node that is alone, and a broker of a cluster.
static EMPTY: LazyLock<[ClusterImage; 2]> =
    LazyLock::new(|| [empty_image(2), member_image(&[TopicId([0xd1; 16])])]);

pub const RECORDS: &[Parser] = &[
    Parser {
        entry: fuzz_records,
        seeds: logs,
    },
    Parser {
        entry: fuzz_earlier_records,
        seeds: earlier_logs,
    },
];

pub const SETTINGS: &[Parser] = &[Parser {
    entry: |bytes| lines(bytes).is_some_and(fuzz_setting),
    seeds: settings,
}];

/// Each part is a record.
fn fuzz_records(bytes: &[u8]) -> bool {
    let parts = parts(bytes);
    parts.iter().for_each(|part| fuzz_metadata_batch(part));
    let records = parts.iter().map(|part| Record::decode(part));
    let records: Vec<Record> = records.flatten().collect();
    applies(&records) && records.len() == parts.len()
}

/// True if the records lead to an image. Its snapshot must lead to one with the same topics.
fn applies(records: &[Record]) -> bool {
    let images = EMPTY.iter().filter_map(|empty| {
        let image = empty.apply(records).ok()?;
        let again = empty.apply(&image.snapshot()).expect("a snapshot applies");
        assert_eq!(again.topics().count(), image.topics().count());
        for topic in image.topics() {
            let other = again.topic_by_id(topic.id).expect("it has the topic");
            assert_eq!(
                (&other.name, &other.overrides),
                (&topic.name, &topic.overrides)
            );
            assert_eq!(other.partitions.len(), topic.partitions.len());
        }
        Some(())
    });
    images.count() > 0
}

fn logs() -> Vec<Vec<u8>> {
    let setting =
        |kind, resource: &str, name, value| config(kind, resource.into(), name, Some(value));
    let change = PartitionChangeRecord {
        partition_id: 0,
        topic_id: ID,
        isr: Some(vec![1, 2]),
        replicas: Some(vec![2, 1]),
        leader: 2,
        ..Default::default()
    };
    let broker = RegisterBrokerRecord {
        broker_id: 2,
        end_points: vec![Default::default()],
        ..Default::default()
    };
    let acl = AccessControlEntryRecord {
        resource_type: 2,
        resource_name: "orders".into(),
        pattern_type: 4,
        principal: "User:ann".into(),
        host: "10.0.0.0/8".into(),
        operation: 3,
        permission_type: 3,
        ..Default::default()
    };
    let quota = ClientQuotaRecord {
        entity: vec![EntityData {
            entity_type: "user".into(),
            entity_name: Some("ann".into()),
        }],
        key: "producer_byte_rate".into(),
        ..Default::default()
    };
    let logs: [Vec<Record>; 6] = [
        new_cluster(),
        vec![
            topic(ID, "orders"),
            partition(ID, 1, 1),
            partition(ID, 0, 0),
            setting(TOPIC, "orders", "retention.ms", "1000"),
            change.into(),
        ],
        vec![topic(ID, "orders"), partition(ID, 0, 0), remove_topic(ID)],
        vec![
            broker.into(),
            UnfenceBrokerRecord::default().into(),
            BrokerRegistrationChangeRecord::default().into(),
            UnregisterBrokerRecord::default().into(),
        ],
        vec![
            acl.into(),
            quota.into(),
            RemoveAccessControlEntryRecord::default().into(),
        ],
        vec![
            DelegationTokenRecord::default().into(),
            UserScramCredentialRecord::default().into(),
            ProducerIdsRecord::default().into(),
            ClearElrRecord::default().into(),
        ],
    ];
    let encoded = |record: &Record| record.encode(i16::MAX).expect("it is small");
    let input = |log: Vec<Record>| joined(&Vec::from_iter(log.iter().map(encoded)));
    logs.map(input).into()
}

/// Each part is a record of the first releases. The state after them must have a snapshot that applies.
fn fuzz_earlier_records(bytes: &[u8]) -> bool {
    let mut state = EarlierState::default();
    let is_read = parts(bytes).iter().all(|part| state.apply(part).is_ok());
    let Ok(image) = state.image(&EMPTY[0]) else {
        return false;
    };
    assert!(applies(&image.snapshot()));
    is_read
}

fn earlier_logs() -> Vec<Vec<u8>> {
    let of_topic = |kind: u8, fields: &[u8]| [&[kind, 0][..], &ID.0, fields].concat();
    let log = [
        b"\x01\x00\x07cluster".to_vec(),
        of_topic(4, b"\x06orders"),
        of_topic(5, b"\x0cretention.ms\x051000"),
        of_topic(6, &[0, 2, 4, 6]),
        vec![9, 0, 20],
        vec![10, 0],
        of_topic(8, &[]),
    ];
    vec![joined(&log[..6]), joined(&log)]
}

/// A setting's name and its value, for each kind of resource. A valid value is still valid as Ringlog writes it.
fn fuzz_setting([name, value]: [&str; 2]) -> bool {
    if let Some(ShareOffsetReset::ByDurationMs(ms)) = ShareOffsetReset::parse(value) {
        assert!(ms >= 0);
    }
    let tables = [TOPIC_CONFIGS, GROUP_CONFIGS, CLIENT_METRICS_CONFIGS];
    let def = tables.into_iter().flatten().find(|def| def.name == name);
    let set = |kind, resource: &str| config(kind, resource.into(), name, Some(value));
    let Some(def) = def else {
        let image = EMPTY[0].apply(&[set(BROKER, "1")]);
        return image.is_ok_and(|it| it.settings().dynamic() != EMPTY[0].settings().dynamic());
    };
    let Ok(parsed) = def.parse(value) else {
        return false;
    };
    assert!(def.parse(&parsed.to_string()).is_ok(), "{parsed}");
    let resources = [TOPIC, GROUP, CLIENT_METRICS].map(|kind| set(kind, "orders"));
    applies(&[&[topic(ID, "orders")][..], &resources].concat())
}

fn settings() -> Vec<Vec<u8>> {
    let mut seeds = texts(&[
        "leader.replication.throttled.replicas\n0:1,2:3",
        "share.auto.offset.reset\nby_duration:P1DT2H3M4.5S",
        "match\nclient_id=orders-.*, client_source_port=9[0-9]+",
        "max.connections.per.ip.overrides\n127.0.0.1:20,[::1]:5",
        "log.cleanup.policy\ncompact,delete",
        "log.retention.ms\n1000",
    ]);
    for def in TOPIC_CONFIGS.iter().chain(GROUP_CONFIGS) {
        let default = def.default.filter(|it| def.parse(it).is_ok());
        seeds.extend(default.map(|it| format!("{}\n{it}", def.name).into_bytes()));
    }
    seeds
}

#[test]
fn changed_records_and_settings_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(&[RECORDS, SETTINGS].concat(), 1000);
}
