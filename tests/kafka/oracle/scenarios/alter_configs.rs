//! AlterConfigs and IncrementalAlterConfigs, of topics and of brokers. DescribeConfigs shows the results.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::{
    AlterConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest, alter_configs,
    incremental_alter_configs,
};

use super::configs;
use crate::oracle::client::{Request, request};
use crate::oracle::pair::Pair;

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

const OF_LISTENER: &str = "listener.name.plaintext.max.connections";

pub const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// A setting, an operation and a value.
type Change<'a> = (&'a str, i8, Option<&'a str>);

/// A setting and its value.
type Setting = (&'static str, Option<&'static str>);

/// Changes of groups and client metrics subscriptions, one after the other.
const OF_OTHERS: &[(i8, &str, Change<'_>)] = &[
    (
        GROUP,
        "ac",
        ("consumer.session.timeout.ms", SET, Some("50000")),
    ),
    (GROUP, "ac", ("consumer.session.timeout.ms", SET, Some("1"))),
    (
        GROUP,
        "ac",
        ("consumer.session.timeout.ms", SET, Some("1800001")),
    ),
    (
        GROUP,
        "ac",
        ("consumer.heartbeat.interval.ms", SET, Some("x")),
    ),
    (
        GROUP,
        "ac",
        ("streams.num.standby.replicas", SET, Some("9")),
    ),
    (GROUP, "ac", ("share.isolation.level", SET, Some("other"))),
    (GROUP, "ac", ("no.such", SET, Some("1"))),
    (
        GROUP,
        "",
        ("consumer.session.timeout.ms", SET, Some("50000")),
    ),
    (
        GROUP,
        "ac",
        ("consumer.session.timeout.ms", APPEND, Some("1")),
    ),
    (CLIENT_METRICS, "ac", ("metrics", SET, Some("org.apache."))),
    (CLIENT_METRICS, "ac", ("metrics", APPEND, Some("other"))),
    (CLIENT_METRICS, "ac", ("interval.ms", SET, Some("1000"))),
    (CLIENT_METRICS, "ac", ("interval.ms", SET, Some("99"))),
    (CLIENT_METRICS, "ac", ("interval.ms", SET, Some("x"))),
    (
        CLIENT_METRICS,
        "ac",
        ("match", SET, Some("client_id=a.*,client_source_port=1")),
    ),
    (CLIENT_METRICS, "ac", ("match", SET, Some("client_id"))),
    (CLIENT_METRICS, "ac", ("match", SET, Some("other=1"))),
    (CLIENT_METRICS, "ac", ("match", SET, Some("client_id=a=b"))),
    (CLIENT_METRICS, "ac", ("no.such", SET, Some("1"))),
    (CLIENT_METRICS, "", ("interval.ms", SET, Some("1000"))),
];

/// Changes of topics, one after the other.
const OF_TOPICS: &[(&str, &str, &[Change<'_>])] = &[
    ("set", "ac", &[("retention.ms", SET, Some("5000"))]),
    (
        "add to a list",
        "ac",
        &[("cleanup.policy", APPEND, Some("compact"))],
    ),
    (
        "add what is there",
        "ac",
        &[("cleanup.policy", APPEND, Some("compact"))],
    ),
    (
        "take from a list",
        "ac",
        &[("cleanup.policy", SUBTRACT, Some("delete,other"))],
    ),
    (
        "add to a number",
        "ac",
        &[("retention.ms", APPEND, Some("1"))],
    ),
    (
        "take from a number",
        "ac",
        &[("retention.ms", SUBTRACT, Some("1"))],
    ),
    (
        "add to an unknown setting",
        "ac",
        &[("no.such", APPEND, Some("1"))],
    ),
    ("an unknown setting", "ac", &[("no.such", SET, Some("1"))]),
    ("no number", "ac", &[("retention.ms", SET, Some("x"))]),
    ("too little", "ac", &[("segment.bytes", SET, Some("1"))]),
    (
        "settings that do not fit",
        "ac",
        &[
            ("min.compaction.lag.ms", SET, Some("10")),
            ("max.compaction.lag.ms", SET, Some("5")),
        ],
    ),
    (
        "no value",
        "ac",
        &[("retention.ms", SET, None), ("segment.ms", SET, None)],
    ),
    (
        "twice",
        "ac",
        &[
            ("retention.ms", SET, Some("1")),
            ("retention.ms", SET, Some("2")),
        ],
    ),
    ("delete", "ac", &[("retention.ms", DELETE, None)]),
    ("delete again", "ac", &[("retention.ms", DELETE, None)]),
    (
        "delete an unknown setting",
        "ac",
        &[("no.such", DELETE, None)],
    ),
    ("no changes", "ac", &[]),
    (
        "an unknown topic",
        "ac-unknown",
        &[("retention.ms", SET, Some("1"))],
    ),
    (
        "an unknown topic, wrongly",
        "ac-unknown",
        &[("retention.ms", SET, Some("x"))],
    ),
    ("a bad name", "ac/bad", &[("retention.ms", SET, Some("1"))]),
    ("an empty name", "", &[("retention.ms", SET, Some("1"))]),
];

/// Changes of brokers, one after the other. The last ones revert everything.
const OF_BROKERS: &[(&str, &str, &[Change<'_>])] = &[
    (
        "all brokers",
        "",
        &[("log.retention.ms", SET, Some("70000000"))],
    ),
    (
        "this broker",
        "1",
        &[("log.retention.ms", SET, Some("80000000"))],
    ),
    (
        "a list",
        "1",
        &[("log.cleanup.policy", APPEND, Some("compact"))],
    ),
    (
        "a number as a list",
        "1",
        &[("log.retention.ms", APPEND, Some("1"))],
    ),
    ("no number", "1", &[("log.retention.ms", SET, Some("x"))]),
    ("too little", "1", &[("log.segment.bytes", SET, Some("1"))]),
    (
        "a setting of the start",
        "1",
        &[("num.partitions", SET, Some("3"))],
    ),
    (
        "a setting of the start, for all",
        "",
        &[("num.partitions", SET, Some("3"))],
    ),
    (
        "another broker",
        "9",
        &[("log.retention.ms", SET, Some("1"))],
    ),
    (
        "no broker's number",
        "one",
        &[("log.retention.ms", SET, Some("1"))],
    ),
    (
        "listeners for all",
        "",
        &[("listeners", SET, Some("PLAINTEXT://:1"))],
    ),
    ("no value", "1", &[("log.retention.ms", SET, None)]),
    ("a listener of all", "", &[(OF_LISTENER, SET, Some("600"))]),
    ("a listener", "1", &[(OF_LISTENER, SET, Some("500"))]),
    ("a closed listener", "1", &[(OF_LISTENER, SET, Some("0"))]),
    ("a listener, back", "1", &[(OF_LISTENER, DELETE, None)]),
    (
        "a listener of all, back",
        "",
        &[(OF_LISTENER, DELETE, None)],
    ),
    (
        "back to those of all",
        "1",
        &[
            ("log.retention.ms", DELETE, None),
            ("log.cleanup.policy", DELETE, None),
        ],
    ),
    (
        "back to those of the start",
        "",
        &[("log.retention.ms", DELETE, None)],
    ),
];

/// Creates a client metrics subscription on both sides.
pub(super) fn subscribe(pair: &mut Pair, name: &str, metrics: &'static str) {
    let set: &[Change<'_>] = &[("metrics", SET, Some(metrics))];
    pair.ask("subscribe", |_| {
        incremental(1, &[(CLIENT_METRICS, name, set)], false)
    });
}

pub fn run(pair: &mut Pair) {
    pair.create_topic("ac", 1, &[]);
    pair.create_topic("ac-mark", 1, &[]);
    for version in pair.versions(ApiKey::IncrementalAlterConfigs) {
        for (kind, cases) in [(TOPIC, OF_TOPICS), (BROKER, OF_BROKERS)] {
            for (what, name, changes) in cases {
                for validate_only in [true, false] {
                    pair.ask(what, |_| {
                        incremental(version, &[(kind, name, changes)], validate_only)
                    });
                }
                describe(pair, what);
            }
        }
        for (kind, name, change) in OF_OTHERS {
            let what = format!("{} of {kind}", change.0);
            let changes = [(*kind, *name, std::slice::from_ref(change))];
            pair.ask(&what, |_| incremental(version, &changes, false));
        }
        settle(pair);
        pair.ask("groups and client metrics", |_| {
            let all = [(GROUP, "ac", None), (CLIENT_METRICS, "ac", None)];
            configs::ask(4, &all, true, false)
        });
        let set: &[Change<'_>] = &[("retention.ms", SET, Some("9000"))];
        pair.ask("an unknown kind", |_| {
            incremental(version, &[(99, "x", set)], false)
        });
        pair.ask("kind zero", |_| {
            incremental(version, &[(0, "x", set)], false)
        });
        for (what, broker, name, operation, level) in [
            ("a logger", "1", "root", SET, Some("INFO")),
            ("a level in small letters", "1", "root", SET, Some("info")),
            ("an unknown logger", "1", "no.such", SET, Some("INFO")),
            ("a logger without a level", "1", "root", SET, None),
            ("the root logger's deletion", "1", "root", DELETE, None),
            ("more of a level", "1", "root", APPEND, Some("INFO")),
            ("another broker's logger", "9", "root", SET, Some("INFO")),
            ("a logger of no broker", "x", "root", SET, Some("INFO")),
        ] {
            let change: &[Change<'_>] = &[(name, operation, level)];
            pair.ask(what, |_| {
                incremental(version, &[(8, broker, change)], false)
            });
        }
        pair.ask("nothing", |_| incremental(version, &[], false));
        pair.ask("a resource twice", |_| {
            incremental(version, &[(TOPIC, "ac", set), (TOPIC, "ac", set)], false)
        });
        pair.ask("good and bad", |_| {
            incremental(
                version,
                &[(TOPIC, "ac", set), (TOPIC, "ac-unknown", set)],
                false,
            )
        });
        describe(pair, "good and bad");
    }
    for version in pair.versions(ApiKey::AlterConfigs) {
        let cases: &[(&str, i8, &str, &[Setting])] = &[
            (
                "two settings",
                TOPIC,
                "ac",
                &[("retention.ms", Some("1000")), ("segment.ms", Some("9"))],
            ),
            ("one of them", TOPIC, "ac", &[("segment.ms", Some("9"))]),
            ("an unknown setting", TOPIC, "ac", &[("no.such", Some("9"))]),
            ("no value", TOPIC, "ac", &[("segment.ms", None)]),
            ("none", TOPIC, "ac", &[]),
            (
                "a broker",
                BROKER,
                "1",
                &[("log.retention.ms", Some("80000000"))],
            ),
            ("a broker, back", BROKER, "1", &[]),
            ("loggers", 8, "1", &[("x", Some("INFO"))]),
            ("an unknown kind", 99, "x", &[("x", Some("1"))]),
        ];
        for (what, kind, name, settings) in cases {
            pair.ask(what, |_| replacing(version, *kind, &[name], settings));
            describe(pair, what);
        }
    }
}

/// Compares the settings in effect, with all their sources.
fn describe(pair: &mut Pair, what: &str) {
    settle(pair);
    type Names = &'static [&'static str];
    let of_topic: Names = &["retention.ms", "segment.ms", "cleanup.policy"];
    let of_broker: Names = &[
        "log.retention.ms",
        "log.retention.hours",
        "log.cleanup.policy",
        OF_LISTENER,
    ];
    pair.ask(what, |_| {
        let all = [
            (TOPIC, "ac", Some(of_topic)),
            (BROKER, "1", Some(of_broker)),
            (BROKER, "", Some(of_broker)),
        ];
        configs::ask(4, &all, true, false)
    });
}

/// Waits until both sides show every change so far. Kafka answers before it does, and then shows changes in their order.
fn settle(pair: &mut Pair) {
    // A change of a topic is visible before a simultaneous change of a broker, but not before earlier changes.
    for mark in ["1", "2"] {
        let change: Change = ("delete.retention.ms", SET, Some(mark));
        pair.until(
            "mark the end of the changes",
            |_| incremental(1, &[(TOPIC, "ac-mark", &[change])], false),
            |_| true,
        );
        pair.until(
            "see the end of the changes",
            |_| {
                configs::ask(
                    4,
                    &[(TOPIC, "ac-mark", Some(&["delete.retention.ms"]))],
                    false,
                    false,
                )
            },
            |answer| {
                let answer: DescribeConfigsResponse<'_> = answer.decode();
                answer.results[0].configs[0].value == Some(mark)
            },
        );
    }
}

/// Sets these settings of a group.
pub fn set_of_group(group: &str, settings: &[(&str, &str)]) -> Request {
    let changes = Vec::from_iter(settings.iter().map(|it| (it.0, SET, Some(it.1))));
    incremental(1, &[(GROUP, group, &changes)], false)
}

pub fn incremental(
    version: i16,
    resources: &[(i8, &str, &[Change<'_>])],
    validate_only: bool,
) -> Request {
    use incremental_alter_configs::{AlterConfigsResource, AlterableConfig};
    let resources = resources.iter().map(|(kind, name, changes)| {
        let configs = changes
            .iter()
            .map(|(name, operation, value)| AlterableConfig {
                name,
                config_operation: *operation,
                value: *value,
            });
        AlterConfigsResource {
            resource_type: *kind,
            resource_name: name,
            configs: configs.collect(),
        }
    });
    let message = IncrementalAlterConfigsRequest {
        resources: resources.collect(),
        validate_only,
    };
    request(version, &message)
}

pub fn replacing(version: i16, kind: i8, names: &[&str], settings: &[Setting]) -> Request {
    use alter_configs::{AlterConfigsResource, AlterableConfig};
    let configs = settings.iter().map(|(name, value)| AlterableConfig {
        name,
        value: *value,
    });
    let resources = names.iter().map(|name| AlterConfigsResource {
        resource_type: kind,
        resource_name: name,
        configs: configs.clone().collect(),
    });
    let message = AlterConfigsRequest {
        resources: resources.collect(),
        validate_only: false,
    };
    request(version, &message)
}
