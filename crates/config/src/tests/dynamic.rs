use super::*;
use crate::base::{NodeId, PartitionIndex};
use crate::quota::Copies;

#[test]
fn settings_of_run_time_are_described_with_their_sources() {
    let given = broker(&[("log.retention.hours", "24")]);
    let dynamic = DynamicConfigs {
        own: overrides(&[("log.retention.ms", "5000")]),
        of_all: overrides(&[("log.retention.ms", "7000"), ("of.a.plugin", "x")]),
    };
    let changed = given.with_dynamic(dynamic).expect("good settings");
    let told_of = |name| told(&describe_broker_config(&changed, Some(&[name])), name);
    assert_eq!(
        told_of("log.retention.ms"),
        "5000 2 false [log.retention.ms=5000/2 log.retention.ms=7000/3 log.retention.hours=24/4 log.retention.hours=168/5]"
    );
    let of_all = describe_broker_defaults(&changed, None);
    assert_eq!(
        told(&of_all, "log.retention.ms"),
        "7000 3 false [log.retention.ms=7000/3]"
    );
    let created = describe_created_topic(&BTreeMap::new(), &changed);
    assert_eq!(told(&created, "retention.ms"), "5000 2 false []");
    let created = describe_created_topic(&BTreeMap::new(), &given);
    assert_eq!(told(&created, "retention.ms"), "86400000 4 false []");
}

#[test]
fn limits_of_a_listener_are_described_under_their_own_names() {
    const NAME: &str = "listener.name.plaintext.max.connections";
    let dynamic = DynamicConfigs {
        own: overrides(&[(NAME, "5")]),
        of_all: overrides(&[(NAME, "6")]),
    };
    let changed = broker(&[(NAME, "7")]).with_dynamic(dynamic).unwrap();
    assert_eq!(
        told(&describe_broker_config(&changed, None), NAME),
        format!("5 2 true [{NAME}=5/2 {NAME}=6/3 {NAME}=7/4 max.connections=2147483647/5]")
    );
    assert_eq!(
        told(&describe_broker_defaults(&changed, Some(&[NAME])), NAME),
        format!("6 3 true [{NAME}=6/3]")
    );
    assert_eq!(describe_broker_config(&changed, Some(&["other"])), []);
}

#[test]
fn throttled_replicas_are_named_by_partition_and_broker() {
    let replica = |partition, broker| (PartitionIndex(partition), NodeId(broker));
    // (setting, replicas that it has, replicas that it lacks)
    let cases = [
        ("", vec![], vec![replica(0, 1)]),
        ("*", vec![replica(0, 1), replica(7, 9)], vec![]),
        (
            "0:1,7:9",
            vec![replica(0, 1), replica(7, 9)],
            vec![replica(0, 9), replica(1, 0)],
        ),
    ];
    for (text, has, lacks) in cases {
        let name = "leader.replication.throttled.replicas".to_owned();
        let overrides = BTreeMap::from([(name, text.to_owned())]);
        let config = TopicConfig::resolve(&overrides, &BrokerConfig::default()).unwrap();
        let is_throttled = |it: &(PartitionIndex, NodeId)| config.leader_throttled.has(it.0, it.1);
        assert!(has.iter().all(is_throttled), "{text}");
        assert!(!lacks.iter().any(is_throttled), "{text}");
        assert_eq!(config.follower_throttled, ThrottledReplicas::None);
    }
}

#[test]
fn replication_limits_are_set_at_run_time() {
    let limit = |own: &str, of_all: &str| {
        let texts = |text: &str| {
            let name = "follower.replication.throttled.rate".to_owned();
            BTreeMap::from_iter((!text.is_empty()).then(|| (name, text.to_owned())))
        };
        let dynamic = DynamicConfigs {
            own: texts(own),
            of_all: texts(of_all),
        };
        let config = BrokerConfig::default().with_dynamic(dynamic).unwrap();
        assert_eq!(config.copies_per_second(Copies::ToFollowers), None);
        config.copies_per_second(Copies::FromLeaders)
    };
    assert_eq!(limit("", ""), None);
    assert_eq!(limit("", "500"), Some(500.0));
    assert_eq!(limit("20", "500"), Some(20.0));
}

fn stored(pairs: &[(&str, &str)]) -> DynamicConfigs {
    DynamicConfigs {
        own: overrides(pairs),
        ..DynamicConfigs::default()
    }
}

/// Strimzi removes a stored value only if it sees the value.
#[test]
fn an_internal_setting_is_described_once_it_is_stored() {
    let (name, file) = (crate::REPORTER_ALLOWLIST, BrokerConfig::default());
    assert_eq!(describe_broker_config(&file, Some(&[name])), []);
    let (config, _) = file.with_stored(stored(&[(name, "a.*,b")]));
    assert_eq!(
        told(&describe_broker_config(&config, None), name),
        format!("a.*,b 2 false [{name}=a.*,b/2 {name}=.*/5]")
    );
}

#[test]
fn a_wrong_stored_setting_leaves_the_others_in_effect() {
    let changes = stored(&[("log.retention.ms", "-1"), ("message.max.bytes", "10MB")]);
    let (config, wrong) = BrokerConfig::default().with_stored(changes);
    assert_eq!(config.number("log.retention.ms"), Some(-1));
    assert!(wrong.keys().eq(["message.max.bytes"]));
}

#[test]
fn stored_listeners_take_no_protection_away() {
    let file = broker(&[("listeners", "SSL://:1"), ("ssl.keystore.location", "old")]);
    for (name, text, is_accepted) in [
        ("listeners", "PLAINTEXT://:2", false),
        ("listeners", "SSL://:1", true),
        ("listener.name.ssl.ssl.client.auth", "required", false),
        ("listener.name.ssl.ssl.keystore.location", "old", true),
        ("listener.name.ssl.max.connections", "5", true),
    ] {
        let (config, _) = file.with_stored(stored(&[(name, text)]));
        assert_eq!(config.security("SSL"), file.security("SSL"));
        assert_eq!(
            config.check_stored_settings().is_ok(),
            is_accepted,
            "{name}={text}"
        );
    }
}

#[test]
fn a_listener_gets_another_keystore_at_run_time() {
    use crate::{Place, describe_broker_config};
    let file = broker(&[("listeners", "SSL://:1"), ("ssl.keystore.location", "old")]);
    let password = "listener.name.ssl.ssl.keystore.password";
    let location = "listener.name.ssl.ssl.keystore.location";
    let (config, _) = file.with_stored(stored(&[(location, "new"), (password, "hidden")]));
    let tls = config.security("SSL").unwrap().tls.as_ref().unwrap();
    assert_eq!(tls.identity.place, Place::File("new".to_owned()));
    assert_eq!(config.check_stored_settings(), Ok(()));
    let described = describe_broker_config(&config, Some(&[location, password]));
    assert_eq!(described[0].value.as_deref(), Some("new"));
    assert!(described[1].is_sensitive && !format!("{described:?}").contains("hidden"));
}

#[test]
fn limits_for_records_make_a_topic_open_compressed_batches() {
    for (name, text, opens) in [
        ("max.decompressed.message.bytes", "1000", true),
        ("log.message.timestamp.before.max.ms", "1000", true),
        ("log.message.timestamp.after.max.ms", "1000", false),
    ] {
        let unchecked = broker(&[("ringlog.validate.compressed", "false")]);
        let (config, _) = unchecked.with_stored(stored(&[(name, text)]));
        let topic = TopicConfig::defaults(&config);
        assert_eq!(topic.validate_compressed, opens, "{name}");
    }
}

#[test]
fn the_settings_of_the_start_decide_how_nodes_authenticate() {
    const NAME: &str = "sasl.mechanism.inter.broker.protocol";
    let changes = stored(&[(NAME, "SCRAM-SHA-512")]);
    for (given, expected) in [(&[(NAME, "PLAIN")][..], "PLAIN"), (&[], "SCRAM-SHA-512")] {
        let (config, _) = broker(given).with_stored(changes.clone());
        let described = crate::describe_broker_config(&config, Some(&[NAME]));
        assert_eq!(described[0].value.as_deref(), Some(expected));
    }
}
