use super::*;
use crate::limits::SUBSCRIPTIONS_MAX;
use crate::metadata::snapshot;

const TOPIC: i8 = resource::TOPIC;
const BROKER: i8 = resource::BROKER;

type Change<'a> = (&'a str, i8, Option<&'a str>);

fn of(kind: i8, name: &str, changes: &[Change<'_>]) -> AlterResource {
    let config = |(name, operation, value): &Change<'_>| AlterConfig {
        name: (*name).to_owned(),
        operation: *operation,
        value: value.map(str::to_owned),
    };
    AlterResource {
        kind,
        name: name.to_owned(),
        configs: changes.iter().map(config).collect(),
    }
}

/// A request that sets one setting.
fn set(kind: i8, name: &str, setting: &str, value: &str) -> AlterResource {
    of(kind, name, &[(setting, operation::SET, Some(value))])
}

/// The image after a change that must be accepted.
fn altered(image: &ClusterImage, replace: bool, resource: AlterResource) -> ClusterImage {
    let outcome = alter_configs(image, &[resource], replace, false);
    assert_eq!(outcome.result, [Ok(())]);
    applied(image, &outcome.records)
}

fn retention_ms(image: &ClusterImage, topic: &str) -> Option<i64> {
    image.topic(topic).expect("it is there").config.retention_ms
}

#[test]
fn wrong_changes_of_settings_are_refused_in_kafkas_words() {
    use ErrorCode::{
        InvalidConfig, InvalidRequest, InvalidTopicException, UnknownTopicOrPartition,
    };
    let image = image();
    for (resource, code, message) in [
        (
            set(TOPIC, "t", "retention.ms", "x"),
            InvalidConfig,
            "Invalid value x for ",
        ),
        (
            set(TOPIC, "t", "no.such", "x"),
            InvalidConfig,
            "Unknown topic config name: no.such",
        ),
        (
            of(TOPIC, "t", &[("retention.ms", 2, Some("1"))]),
            InvalidConfig,
            "Can't APPEND to key retention.ms ",
        ),
        (
            of(TOPIC, "t", &[("a", 0, None), ("b", 0, None)]),
            InvalidRequest,
            "Null value not supported for : a, b",
        ),
        (
            of(TOPIC, "t", &[("a", 0, Some("")), ("a", 1, None)]),
            InvalidRequest,
            "Error due to duplicate config keys",
        ),
        (
            of(TOPIC, "t", &[("a", 9, Some(""))]),
            InvalidRequest,
            "Unknown operations type 9",
        ),
        (
            of(TOPIC, "", &[]),
            InvalidRequest,
            "Default topic resources are not allowed.",
        ),
        (of(TOPIC, "a/b", &[]), InvalidTopicException, "Topic name "),
        (
            of(TOPIC, "x", &[]),
            UnknownTopicOrPartition,
            "The topic 'x' does not exist.",
        ),
        (
            of(BROKER, "2", &[]),
            InvalidRequest,
            "Unexpected broker id, expected 1, but received 2",
        ),
        (
            of(BROKER, "x", &[]),
            InvalidRequest,
            "Node id must be an integer, but it is: x",
        ),
        (
            set(BROKER, "", "num.partitions", "2"),
            InvalidRequest,
            "Cannot update these configs dynamically",
        ),
        (
            set(BROKER, "", "log.retention.ms", "x"),
            InvalidRequest,
            "Invalid value x for ",
        ),
        (
            set(BROKER, "1", "log.retention.ms", "0"),
            InvalidRequest,
            "log.retention.ms must be ",
        ),
        (
            set(BROKER, "1", "listeners", "A://:1"),
            InvalidRequest,
            "Ringlog reads these configs at ",
        ),
        (
            set(BROKER, "1", "ssl.client.auth", "required"),
            InvalidRequest,
            "Ringlog reads these configs at ",
        ),
        (
            set(BROKER, "1", "background.threads", "21"),
            InvalidRequest,
            "Invalid value org.apache.kafka.common.config.ConfigException: Dynamic thread count ",
        ),
        (
            set(BROKER, "", "sasl.jaas.config", "x"),
            InvalidRequest,
            "Cannot update these configs at default cluster level",
        ),
        (of(99, "x", &[]), InvalidRequest, "Unknown resource type 99"),
    ] {
        let outcome = alter_configs(&image, &[resource], false, false);
        let [Err(error)] = &outcome.result[..] else {
            panic!("{message}: {:?}", outcome.result);
        };
        let told = error.message.as_deref().unwrap_or_default();
        assert!(
            error.code == code && told.starts_with(message),
            "{message}: {error:?}"
        );
        assert!(outcome.records.is_empty());
    }
}

/// Kafka 4.4 gives these answers. The bounds of the settings allow all these values.
#[test]
fn broker_settings_must_fit_each_other_and_those_before() {
    let image = image();
    for (name, good, bad, why) in [
        ("log.cleaner.threads", "2", "0", "must be at least 1"),
        (
            "log.cleaner.threads",
            "2",
            "3",
            "more than double the current value 1",
        ),
        (
            "log.cleaner.threads",
            "1",
            "128",
            "at least 1MB per cleaner thread",
        ),
        (
            "log.cleaner.dedupe.buffer.size",
            "1048577",
            "1048576",
            "at least 1MB per",
        ),
        (
            "num.network.threads",
            "6",
            "7",
            "not be greater than double the current value 3",
        ),
        (
            "num.replica.fetchers",
            "2",
            "3",
            "not be greater than double the current value 1",
        ),
        (
            "remote.log.reader.threads",
            "5",
            "4",
            "be at least half the current value 10",
        ),
        ("max.connections", "1", "0", "Invalid max.connections 0"),
        (
            "listener.name.plaintext.max.connections",
            "1",
            "0",
            "Invalid max.connections 0",
        ),
        (
            "listener.name.other.max.connection.creation.rate",
            "1",
            "x",
            "Not a number",
        ),
        (
            "max.connection.creation.rate",
            "1",
            "0",
            "Invalid max.connection.creation.rate 0",
        ),
        (
            "max.connections.per.ip",
            "1",
            "0",
            "can be set to zero only if",
        ),
        (
            "max.connections.per.ip.overrides",
            "a:1,::1:2",
            "a",
            "a list of address:count",
        ),
        (
            "group.streams.assignment.interval.ms",
            "15000",
            "15001",
            "less than or equal to",
        ),
        (
            "log.local.retention.ms",
            "604800000",
            "604800001",
            "log.retention.ms property value: 604800000",
        ),
        (
            "log.local.retention.ms",
            "-2",
            "-1",
            "not be -1 as log.retention.ms value is set as 604800000.",
        ),
        (
            "log.remote.copy.lag.ms",
            "604800000",
            "604800001",
            "(effective value: 604800000)",
        ),
        ("log.remote.copy.lag.bytes", "5", "x", "Not a number"),
    ] {
        for broker in ["", "1"] {
            let change = |value| set(BROKER, broker, name, value);
            let outcome = alter_configs(&image, &[change(good)], false, true);
            assert_eq!(outcome.result, [Ok(())], "{name}={good}");
            let outcome = alter_configs(&image, &[change(bad)], false, true);
            let error = outcome.result[0].as_ref().expect_err(name);
            let message = error.message.as_deref().unwrap_or_default();
            assert!(
                error.code == ErrorCode::InvalidRequest && message.contains(why),
                "{error:?}"
            );
        }
    }
}

#[test]
fn a_request_changes_no_more_than_one_batch_takes() {
    const MAX: usize = PARTITIONS_PER_REQUEST_MAX;
    let names: Vec<String> = (0..=MAX)
        .map(|number| format!("unknown.{number}"))
        .collect();
    let changes: Vec<Change<'_>> = names.iter().map(|name| (&**name, 0, Some("x"))).collect();
    for (count, written) in [(MAX, MAX), (MAX + 1, 0)] {
        let resource = of(BROKER, "", &changes[..count]);
        let outcome = alter_configs(&image(), &[resource], false, false);
        assert_eq!(outcome.records.len(), written);
        assert_eq!(outcome.result[0].is_ok(), written > 0);
    }
}

#[test]
fn a_resource_changes_as_a_whole_and_only_once() {
    let image = image();
    let good = || set(TOPIC, "t", "retention.ms", "5");
    let half = of(
        TOPIC,
        "a.b",
        &[("retention.ms", 0, Some("5")), ("x", 0, Some("5"))],
    );
    let outcome = alter_configs(&image, &[good(), half], false, false);
    assert!(outcome.result[0].is_ok() && outcome.result[1].is_err());
    let after = applied(&image, &outcome.records);
    assert_eq!(retention_ms(&after, "t"), Some(5));
    assert_ne!(retention_ms(&after, "a.b"), Some(5));
    let twice = alter_configs(&image, &[good(), good()], false, false);
    assert!(twice.result.iter().all(Result::is_err));
    let only_checked = alter_configs(&image, &[good()], false, true);
    assert_eq!(
        (only_checked.result, only_checked.records),
        (vec![Ok(())], Vec::new())
    );
}

#[test]
fn lists_grow_and_shrink() {
    let policy = |image: &ClusterImage| {
        let overrides = &image.topic("t").expect("it is there").overrides;
        overrides.get("cleanup.policy").cloned()
    };
    let mut image = image();
    for (operation, value, expected) in [
        (operation::APPEND, "compact", "delete,compact"),
        (operation::APPEND, "compact", "delete,compact"),
        (operation::SUBTRACT, "delete,other", "compact"),
    ] {
        let change = of(TOPIC, "t", &[("cleanup.policy", operation, Some(value))]);
        image = altered(&image, false, change);
        assert_eq!(policy(&image).as_deref(), Some(expected));
    }
    image = altered(&image, true, set(TOPIC, "t", "segment.ms", "9"));
    assert_eq!(
        policy(&image),
        None,
        "what the request does not name is removed"
    );
}

#[test]
fn a_list_does_not_outgrow_its_record() {
    let append = |broker: i32| {
        let replicas: Vec<_> = (0..3500).map(|index| format!("{index}:{broker}")).collect();
        let name = "leader.replication.throttled.replicas";
        of(
            TOPIC,
            "t",
            &[(name, operation::APPEND, Some(&replicas.join(",")))],
        )
    };
    let image = altered(&image(), false, append(1));
    let outcome = alter_configs(&image, &[append(2)], false, false);
    let error = outcome.result[0].as_ref().expect_err("too long");
    assert_eq!(error.code, ErrorCode::InvalidConfig);
    assert_eq!(outcome.records, []);
}

#[test]
fn topics_follow_the_settings_of_brokers() {
    let ms = |broker, ms| set(BROKER, broker, "log.retention.ms", ms);
    let deletion = [("log.retention.ms", operation::DELETE, None)];
    let unset = |broker| of(BROKER, broker, &deletion);
    let own = set(TOPIC, "a.b", "retention.ms", "5");
    let mut image = altered(&image_with_hours(), false, own);
    for (change, expected) in [
        (ms("", "70"), 70),
        (ms("1", "80"), 80),
        (ms("", "60"), 80),
        (unset("1"), 60),
        (unset(""), 3_600_000),
    ] {
        let after = altered(&image, false, change);
        let changes =
            crate::metadata::ImageUpdate::between(&image, Arc::new(after.clone())).changes;
        assert_eq!(changes.changed.len(), after.topics().count());
        assert_eq!(retention_ms(&after, "t"), Some(expected));
        assert_eq!(retention_ms(&after, "a.b"), Some(5));
        let empty = ClusterImage::empty(after.static_settings().clone());
        let restored = empty.apply(&after.snapshot()).expect("a snapshot");
        assert_eq!(retention_ms(&restored, "t"), Some(expected));
        image = after;
    }
}

#[test]
fn only_a_new_allowlist_of_the_metrics_reporter_must_compile() {
    use crate::metadata::config::REPORTER_ALLOWLIST as NAME;
    use crate::metadata::snapshot::broker_config;
    let mut image = applied(&image(), &[broker_config(None, NAME, Some("(?!a).*"))]);
    image = altered(&image, false, set(BROKER, "", "log.retention.ms", "5"));
    for (broker, patterns) in [("", ["a.*", "b"]), ("1", ["c", "d.*"])] {
        let wrong = set(BROKER, broker, NAME, "a,(?!b).*");
        let outcome = alter_configs(&image, &[wrong], false, false);
        let error = outcome.result[0].as_ref().expect_err("a lookahead");
        let told = error.message.as_deref().unwrap_or_default();
        assert_eq!(error.code, ErrorCode::InvalidRequest);
        assert!(told.contains("the pattern (?!b).* in"), "{told}");
        image = altered(
            &image,
            false,
            set(BROKER, broker, NAME, &patterns.join(",")),
        );
        assert_eq!(image.settings().reporter_allowlist(), patterns);
    }
}

/// Topics `t` and `a.b` on a broker that keeps records for an hour.
fn image_with_hours() -> ClusterImage {
    let image = image_with(&[("log.retention.hours", "1")]);
    let topics = [topic("t"), topic("a.b")];
    with_topics(&image, &topics, &ids(2))
}

#[test]
fn the_number_of_subscriptions_is_limited() {
    let resource = |n: usize| {
        let changes = [("interval.ms", 0, Some("1000"))];
        of(resource::CLIENT_METRICS, &n.to_string(), &changes)
    };
    let all: Vec<AlterResource> = (0..=SUBSCRIPTIONS_MAX).map(resource).collect();
    let outcome = alter_configs(&image(), &all, false, false);
    assert_eq!(outcome.result.iter().filter(|it| it.is_err()).count(), 1);
    let image = image().apply(&outcome.records).expect("a valid change");
    assert_eq!(image.subscriptions().edition(), 1);
    let again = alter_configs(&image, &all[..1], false, false);
    assert_eq!(again.result, [Ok(())]);
}

#[test]
fn a_guarded_setting_is_not_advised_for_the_file() {
    for name in [
        "ssl.provider",
        "listener.name.ssl.principal.builder.class",
        "security.providers",
    ] {
        for broker in ["", "1"] {
            let resource = set(BROKER, broker, name, "a.B");
            let outcome = alter_configs(&image_with_hours(), &[resource], false, false);
            let refusal = format!("{:?}", outcome.result[0]);
            assert!(refusal.contains("Ringlog cannot apply it"), "{refusal}");
        }
    }
}

#[test]
fn a_contradiction_in_the_file_does_not_block_other_changes() {
    let image = image_with(&[
        ("log.cleaner.threads", "4"),
        ("log.cleaner.dedupe.buffer.size", "3000000"),
    ]);
    altered(&image, false, set(BROKER, "", "log.retention.ms", "5000"));
    let another = set(BROKER, "", "group.consumer.assignment.interval.ms", "20000");
    assert!(alter_configs(&image, &[another], false, false).result[0].is_err());
}

#[test]
fn an_obsolete_stored_setting_does_not_block_other_changes() {
    const OBSOLETE: &str = "message.format.version";
    for (kind, setting) in [
        (TOPIC, "retention.ms"),
        (resource::GROUP, "consumer.session.timeout.ms"),
        (resource::CLIENT_METRICS, "interval.ms"),
    ] {
        let stored = snapshot::config(kind, "t".to_owned(), OBSOLETE, Some("3.0"));
        let image = applied(&image(), &[stored]);
        let change =
            |name, value| alter_configs(&image, &[set(kind, "t", name, value)], false, false);
        let outcome = change(setting, "50000");
        assert_eq!((outcome.result, outcome.records.len()), (vec![Ok(())], 1));
        assert!(change(OBSOLETE, "3.0").result[0].is_err());
    }
}
