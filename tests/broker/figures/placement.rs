//! The numbers of brokers, topics, partitions and replicas, compared with the metadata that any Kafka client gets.

use std::net::SocketAddr;

use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use serde_json::{Value, json};

use super::{columns, eventually, fields, run_json};
use crate::common::cluster::Cluster;
use crate::common::http::Http;
use crate::common::metrics::Page;

struct Placement {
    topics: usize,
    partitions: Vec<MetadataResponsePartition>,
}

impl Placement {
    fn read(cluster: &Cluster) -> Placement {
        let request = MetadataRequest::default().with_topics(None);
        let topics = cluster.connect(1).call(8, &request).topics;
        Placement {
            topics: topics.len(),
            partitions: topics.into_iter().flat_map(|it| it.partitions).collect(),
        }
    }

    fn count(&self, is_counted: impl Fn(&MetadataResponsePartition) -> bool) -> usize {
        self.partitions.iter().filter(|it| is_counted(it)).count()
    }

    /// The id, the leaders and the replicas of a broker.
    fn load(&self, id: i32) -> Value {
        let replicas = self.count(|it| it.replica_nodes.contains(&id.into()));
        json!([id, self.count(|it| it.leader_id == id), replicas])
    }
}

/// Checks a cluster in which only the last of six brokers is down, and one partition is offline because of it.
pub(super) fn check_with_last_broker_down(cluster: &Cluster) {
    eventually(0, || {
        Placement::read(cluster).count(|it| it.leader_id.0 >= 0 && it.isr_nodes.contains(&6.into()))
    });
    let placement = Placement::read(cluster);
    let (topics, partitions) = (placement.topics, placement.partitions.len());
    let lacks_replica =
        |it: &MetadataResponsePartition| it.isr_nodes.len() < it.replica_nodes.len();
    let under_replicated = placement.count(|it| it.leader_id.0 >= 0 && lacks_replica(it));
    let loads = Value::from_iter((1..=6).map(|id| placement.load(id)));
    let of_brokers = |rows: &Value| {
        let rows = columns(rows, "node leaders replicas");
        Value::from_iter(rows.as_array().into_iter().flatten().take(6).cloned())
    };

    let status = run_json(cluster, 1, "status").1;
    let names =
        "topics partitions offline_partitions unreachable_partitions partitions_that_refuse_writes";
    assert_eq!(fields(&status, names), json!([topics, partitions, 1, 0, 0]));
    let lacking = format!("; {under_replicated} partitions lack a replica; broker 6 is down");
    let health = status["health"].as_str().expect("a sentence");
    assert!(health.contains(&lacking), "{health}");
    assert_eq!(of_brokers(&run_json(cluster, 1, "cluster").1), loads);
    let top = format!("top --interval 1 --admin {}", cluster.admin(1));
    let screen = cluster.run(1, &top).1;
    let counts = format!(" {topics} topics, {partitions} partitions,");
    assert!(screen.contains(&counts), "{screen}");

    let console = Http::at(cluster.admin(1));
    assert_eq!(of_brokers(&console.get("/api/cluster")["nodes"]), loads);
    let overview = console.get("/api/overview");
    assert_eq!(columns(&overview["nodes"], "id leaders replicas"), loads);
    let names = "topics partitions offline_partitions under_replicated_partitions";
    let expected = json!([topics, partitions, 1, under_replicated]);
    assert_eq!(fields(&overview, names), expected);

    let admins = Vec::from_iter((1..=5).map(|id| cluster.admin(id)));
    for (id, admin) in (1..).zip(&admins) {
        eventually(json!([placement.load(id), 5, 1, topics, 1]), || {
            metrics_of_broker(id, *admin)
        });
    }
    eventually(under_replicated as u64, || {
        let of = |it: &SocketAddr| Page::read(*it).total("ringlog_under_replicated_partitions");
        admins.iter().map(of).sum()
    });
}

fn metrics_of_broker(id: i32, admin: SocketAddr) -> Value {
    let page = Page::read(admin);
    let of = |name: &str| page.total(&format!("ringlog_{name}"));
    json!([
        [id, of("leader_partitions"), of("partitions")],
        of("cluster_brokers"),
        of("cluster_fenced_brokers"),
        of("cluster_topics"),
        of("cluster_leaderless_partitions"),
    ])
}
