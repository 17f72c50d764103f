//! Brokers that run no registry, or that have missed a change of its topic.

use serde_json::{Value, json};

use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::files::segments;
use crate::common::http::Http;
use crate::common::topics::{self, assigned, configs, creation};
use crate::common::wait_until;
use crate::common::wire::{batch, produce_request};

const REQUEST_TIMED_OUT: i16 = 7;

/// Two brokers, and the registries of those that have one. Broker 2 leads the topics `t` and `free`.
fn start<const N: usize, const R: usize>(
    with_registry: [i32; N],
    replicas: [i32; R],
) -> (Cluster, [Http; N]) {
    let mut cluster = Cluster::with_controller(2);
    let registries = with_registry.map(|id| {
        let address = free_address();
        cluster.stop(id);
        cluster.configure(id, &format!("ringlog.registry.listeners=http://{address}"));
        Http::at(address)
    });
    cluster.start(&with_registry);
    let settings = configs(&[("cleanup.policy", "compact"), ("min.insync.replicas", "1")]);
    let topic = assigned("_schemas", [replicas]).with_configs(settings);
    let created = cluster.connect(1).call(5, &creation(vec![topic]));
    assert_eq!(created.topics[0].error_code, 0, "{created:?}");
    for topic in ["t", "free"] {
        cluster.create(topic, [2], "1");
    }
    (cluster, registries)
}

fn validate(registry: &Http, mode: &str) {
    registry.ok("PUT /config/t-value", json!({"validation": mode}));
}

/// The error code of broker 2 for a record without a schema.
fn send(cluster: &Cluster, topic: &str) -> i16 {
    // It applies the metadata in order, so it then has all earlier changes.
    let marker = format!("marker-{}", crate::common::history::now_ms());
    cluster.create(&marker, [2], "1");
    cluster.await_leader(2, topic);
    cluster.connect(2).produce(topic, 0, batch(&[b"text"])).0
}

#[test]
fn a_broker_without_the_registry_closes_only_validated_topics() {
    let (mut cluster, [registry]) = start([1], [1]);
    validate(&registry, "ID");
    assert_eq!(send(&cluster, "t"), REQUEST_TIMED_OUT);
    assert_eq!(send(&cluster, "free"), 0);
    validate(&registry, "NONE");
    assert_eq!(send(&cluster, "t"), 0);

    validate(&registry, "ID");
    cluster.stop(1);
    assert_eq!(send(&cluster, "t"), REQUEST_TIMED_OUT);
    let (code, said) = cluster.run(2, "config set ringlog.registry.validated.t-value=");
    assert_eq!(code, 0, "{said}");
    assert_eq!(send(&cluster, "t"), 0);
}

#[test]
fn a_broker_that_was_down_knows_the_rules_and_the_ids_of_a_deleted_topic() {
    let (mut cluster, [first, second]) = start([1, 2], [1]);
    cluster.stop(2);
    assert_eq!(first.register("t-value", r#""string""#), 1);
    validate(&first, "ID");
    assert_eq!(topics::delete(&mut cluster.connect(1), "_schemas"), 0);
    cluster.start(&[2]);
    assert_eq!(send(&cluster, "t"), REQUEST_TIMED_OUT);
    assert_eq!(send(&cluster, "free"), 0);

    cluster.await_log(1, "ringlog.registry.lost.id.");
    cluster.stop(1);
    let (code, said) = cluster.run(
        2,
        "topic create _schemas --replicas 1 cleanup.policy=compact",
    );
    assert_eq!(code, 0, "{said}");
    cluster.await_leader(2, "_schemas");
    assert_eq!(second.register("other", r#""int""#), 2);
    // The new topic may be waiting for a restore.
    assert_eq!(send(&cluster, "t"), REQUEST_TIMED_OUT);
    validate(&second, "NONE");
    assert_eq!(send(&cluster, "t"), 0);
}

#[test]
fn each_lost_rule_of_a_topic_needs_its_own_decision() {
    let (cluster, [registry]) = start([2], [2]);
    let validate_keys = |mode| registry.ok("PUT /config/t-key", json!({"validation": mode}));
    validate(&registry, "ID");
    validate_keys("ID");
    assert_eq!(topics::delete(&mut cluster.connect(2), "_schemas"), 0);
    let creation = "topic create _schemas --replicas 1 cleanup.policy=compact";
    wait_until("a new topic", LIMIT, || cluster.run(2, creation).0 == 0);
    cluster.await_leader(2, "_schemas");
    validate(&registry, "NONE");
    assert_eq!(send(&cluster, "t"), REQUEST_TIMED_OUT);
    let request = produce_request("t", 0, -1, batch(&[b"text"]));
    let response = cluster.connect(2).call(8, &request);
    let message = &response.responses[0].partition_responses[0].error_message;
    let advice = "schema set t-key validation=none";
    assert!(
        message.as_ref().is_some_and(|it| it.contains(advice)),
        "{message:?}"
    );
    cluster.await_log(2, advice);
    validate_keys("NONE");
    assert_eq!(send(&cluster, "t"), 0);
}

#[test]
fn two_registries_with_the_same_rule_leave_the_settings_alone() {
    let (mut cluster, [first, second]) = start([1, 2], [1]);
    cluster.stop(2);
    cluster.configure(2, "ringlog.registry.topic=_others");
    cluster.start(&[2]);
    let (code, said) = cluster.run(2, "topic create _others cleanup.policy=compact");
    assert_eq!(code, 0, "{said}");
    cluster.await_leader(2, "_others");
    validate(&first, "ID");
    validate(&second, "ID");
    let bytes = || {
        let files = segments(&cluster.path(CONTROLLER, "data/__cluster_metadata-0"));
        let all = files.iter().flat_map(|it| std::fs::read(it).unwrap());
        String::from_utf8_lossy(&Vec::from_iter(all)).into_owned()
    };
    // Nothing shows that the registries have had their turns.
    std::thread::sleep(std::time::Duration::from_secs(3));
    assert_eq!(bytes().matches("ringlog.registry.validated.").count(), 1);
}

#[test]
fn a_broker_that_has_never_read_the_rules_closes_only_validated_topics() {
    let (mut cluster, [registry]) = start([1], [1]);
    validate(&registry, "ID");
    cluster.stop(1);
    cluster.stop(2);
    let listeners = format!("ringlog.registry.listeners=http://{}", free_address());
    cluster.configure(2, &listeners);
    cluster.start(&[2]);
    assert_eq!(send(&cluster, "free"), 0);
    assert_eq!(send(&cluster, "t"), REQUEST_TIMED_OUT);
}

#[test]
fn a_leader_that_is_cut_off_does_not_say_not_found() {
    let (cluster, [registry]) = start([1], [1, 2]);
    cluster.await_isr(1, "_schemas", 2);
    assert_eq!(registry.register("a", r#""int""#), 1);
    let status = |id: i32| {
        registry
            .call(&format!("GET /schemas/ids/{id}"), Value::Null)
            .0
    };
    wait_until("a confirmed leader", LIMIT, || status(2) == 404);
    // For all that broker 1 can tell, the others have elected broker 2, and have registered a schema.
    for id in [CONTROLLER, 2] {
        cluster.signal(id, "STOP");
    }
    assert_eq!([status(2), status(1)], [500, 200]);
    assert_eq!(registry.get("/subjects"), json!(["a"]));
    // Without broker 2 in the ISR, no other leader is possible.
    cluster.signal(CONTROLLER, "CONT");
    wait_until("a confirmed leader", LIMIT, || status(2) == 404);
}
