//! Topics get the replicas that the settings ask for, in whatever order the nodes and the clients start.

use std::fs;

use serde_json::json;

use crate::common::broker::free_address;
use crate::common::cluster::{Cluster, LIMIT};
use crate::common::groups::find_request;
use crate::common::http::Http;
use crate::common::topics::{creatable, creation};
use crate::common::wait_until;
use crate::common::wire::{metadata_request, text};

const INVALID_REPLICATION_FACTOR: i16 = 38;

/// The topic of each kind of coordinator, with a key of that kind.
const COORDINATORS: [(&str, &str); 3] = [
    ("__consumer_offsets", "g"),
    ("__transaction_state", "t"),
    ("__share_group_state", "g:AAAAAAAAAAAAAAAAAAAAAQ:0"),
];

/// Node 1 is the only controller, and nodes 2 and 3 are brokers. None of them runs.
fn one_controller(settings: &str) -> Cluster {
    let (mut cluster, controller) = (Cluster::empty(), free_address());
    for id in 1..=3 {
        let address = free_address();
        let own = match id {
            1 => format!(
                "broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}"
            ),
            _ => format!("broker\nlisteners=PLAINTEXT://{address}"),
        };
        let settings = format!(
            "process.roles={own}\ncontroller.quorum.voters=1@{controller}\nlog.dirs=data\n{settings}\n\
             offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n"
        );
        cluster.add(id, address, &settings);
    }
    cluster
}

/// The error code of a request for a topic with the default replication factor.
fn create(cluster: &Cluster, name: &str) -> i16 {
    let request = creation(vec![creatable(name, 1, -1)]);
    cluster.connect(1).call(5, &request).topics[0].error_code
}

/// Does what makes a broker create the topic `used`, and those of the coordinators.
fn use_topics(cluster: &Cluster) {
    let mut connection = cluster.connect(1);
    connection.call(8, &metadata_request("used"));
    for (kind, (_, key)) in (0..).zip(COORDINATORS) {
        let request = find_request("", kind).with_coordinator_keys(vec![text(key)]);
        connection.call(6, &request);
    }
}

/// The number of replicas of a topic's first partition, or 0 without the topic.
fn replicas(cluster: &Cluster, topic: &str) -> usize {
    let topic = cluster.connect(1).metadata(topic).topics.remove(0);
    topic
        .partitions
        .first()
        .map_or(0, |it| it.replica_nodes.len())
}

fn await_used_topics(cluster: &Cluster, count: usize) {
    wait_until("the topics", LIMIT, || {
        use_topics(cluster);
        let mut topics = COORDINATORS.iter().map(|it| it.0).chain(["used"]);
        topics.all(|it| replicas(cluster, it) == count)
    });
}

#[test]
fn an_early_client_waits_for_the_brokers_that_the_settings_expect() {
    let mut cluster = one_controller("default.replication.factor=3");
    cluster.start(&[1]);
    use_topics(&cluster);
    assert_eq!(create(&cluster, "asked"), INVALID_REPLICATION_FACTOR);
    let said = cluster.run(1, "status").1;
    assert!(said.contains("the cluster has only 1 broker"), "{said}");

    cluster.start(&[2, 3]);
    await_used_topics(&cluster, 3);
    assert_eq!(create(&cluster, "asked"), 0);
    cluster.await_isr(1, "asked", 3);
}

#[test]
fn internal_topics_of_a_single_node_get_their_replicas_and_status_names_the_others() {
    let mut cluster = one_controller("default.replication.factor=3");
    let (registry, store) = (free_address(), cluster.path(1, "store"));
    for id in 1..=3 {
        let tiers = "rlmm.config.remote.log.metadata.topic.num.partitions=1\nringlog.remote.url";
        cluster.configure(id, &format!("{tiers}=file://{}", store.display()));
    }
    cluster.configure(1, &format!("ringlog.registry.listeners=http://{registry}"));
    cluster.configure(1, "ringlog.quorum.enable=false");
    cluster.start(&[1]);
    await_used_topics(&cluster, 1);
    wait_until("a schema", LIMIT, || {
        let schema = json!({"schema": r#""string""#});
        Http::at(registry)
            .call("POST /subjects/s/versions", schema)
            .0
            == 200
    });
    let index = "__remote_log_metadata";
    wait_until("the index", LIMIT, || {
        cluster.connect(1).call(8, &metadata_request(index));
        replicas(&cluster, index) == 1
    });
    cluster.create("chosen", [1], "1");
    cluster.stop(1);

    cluster.configure(1, "ringlog.quorum.enable=true");
    cluster.start(&[1, 2, 3]);
    for topic in COORDINATORS
        .iter()
        .map(|it| it.0)
        .chain(["_schemas", index])
    {
        cluster.await_isr(1, topic, 3);
    }
    wait_until("min.insync.replicas to rise", LIMIT, || {
        cluster.log(1).matches("raised min.insync.replicas").count() == 3
    });
    let said = cluster.run(1, "status").1;
    let advice = "1 topic with one replica although the settings ask for more, such as used";
    assert!(said.contains(advice), "{said}");
}

#[test]
fn the_advice_for_fewer_replicas_of_an_internal_topic_works() {
    let mut cluster = one_controller("default.replication.factor=3");
    cluster.start(&[1, 2, 3]);
    await_used_topics(&cluster, 3);
    let reduction = "cluster replicas __consumer_offsets 2 --yes";
    let (code, said) = cluster.run(1, reduction);
    assert!(code != 0 && said.contains("cordoned.log.dirs"), "{said}");
    let (code, said) = cluster.run(
        1,
        "cluster move __consumer_offsets -p 0 --to 1,2 --no-wait --yes",
    );
    assert!(code != 0 && said.contains("cordoned.log.dirs"), "{said}");
    let (code, said) = cluster.run(3, "config set --node 3 cordoned.log.dirs=*");
    assert_eq!(code, 0, "{said}");
    wait_until("the reduction", LIMIT, || cluster.run(1, reduction).0 == 0);
    wait_until("two replicas", LIMIT, || {
        replicas(&cluster, "__consumer_offsets") == 2
    });
}

#[test]
fn the_default_of_the_brokers_counts_although_their_controller_has_none() {
    let mut cluster = Cluster::with_controller(2);
    cluster.stop(1);
    cluster.configure(1, "default.replication.factor=2");
    cluster.start(&[1]);
    assert_eq!(create(&cluster, "t"), 0);
    cluster.state(1, "t");
    assert_eq!(replicas(&cluster, "t"), 2);
}

#[test]
fn a_broker_of_a_cluster_with_zookeeper_does_not_run_alone() {
    const OFFSETS: &str = "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR";
    for (id, factor, starts) in [(1, "3", false), (2, "", false), (1, "1", true)] {
        let (mut cluster, address) = (Cluster::empty(), free_address());
        let settings = format!("listeners=PLAINTEXT://{address}\nlog.dirs=data\n");
        cluster.add_as_written(id, address, &settings);
        cluster.set_variable(id, "KAFKA_BROKER_ID", &id.to_string());
        cluster.set_variable(id, "KAFKA_ZOOKEEPER_CONNECT", &free_address().to_string());
        if !factor.is_empty() {
            cluster.set_variable(id, OFFSETS, factor);
        }
        cluster.launch(id);
        let said = |part| cluster.log(id).contains(part);
        wait_until("a start or a refusal", LIMIT, || {
            said("ringlog ready") || said("set ringlog.quorum.enable=false")
        });
        assert_eq!(said("ringlog ready"), starts, "{id} {factor}");
        assert_eq!(fs::exists(cluster.path(id, "data")).ok(), Some(starts));
    }
}
