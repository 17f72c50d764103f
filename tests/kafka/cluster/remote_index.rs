//! The replicas of `__remote_log_metadata`, and its recovery as docs/operate/rebuild-tiered-index.md describes it.

use super::*;
use crate::common::broker::Kind;
use crate::common::tiered::{EAGER, LATEST_TIERED, SETTINGS, TOPIC};
use crate::common::{Broker, Options, PATIENCE};
use crate::tiered::plugin_settings;

const INDEX: &str = "__remote_log_metadata";

impl Cluster {
    /// True if a command of `ringlog` succeeds, and its output.
    fn attempt(&self, line: &str) -> (bool, String) {
        let mut command = Command::new(ringlog_binary());
        command
            .args(line.split(' '))
            .env("RINGLOG_SERVER", self.bootstrap());
        let done = command.output().expect("the binary runs");
        let said = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        (done.status.success(), said)
    }

    fn perform(&self, line: &str) {
        let (has_succeeded, said) = self.attempt(line);
        assert!(has_succeeded, "{line}: {said}");
    }

    /// Three nodes. Only node 3 has the index, as if it had been alone, and the tiered topic, whose records 0 to 19 are remote.
    fn with_lone_index(store: &Path, settings: &str) -> Cluster {
        let url = format!("ringlog.remote.url=file://{}\n", store.display());
        let cluster = Cluster::combined(&format!("{EAGER}{url}{settings}"));
        cluster.script(&["up", "3"]);
        let alone = ("min.insync.replicas", "1");
        let index = topics::assigned(INDEX, [[3]; 3]).with_configs(topics::configs(&[alone]));
        let tiered = topics::assigned(TOPIC, [[3]]).with_configs(topics::configs(&SETTINGS));
        for topic in [index, tiered] {
            let created = cluster.connect(3).call(7, &creation(vec![topic]));
            assert_eq!(created.topics[0].error_code, 0);
        }
        let mut leader = cluster.connect(3);
        assert_eq!(leader.tiered_offset(LATEST_TIERED), -1);
        leader.write_numbers(0..25);
        leader.await_remote(20);
        cluster
    }

    fn wipe_third(&self) {
        self.script(&["kill", "3"]);
        std::fs::remove_dir_all(self.data_dir(3)).expect("writable");
        self.script(&["start", "3"]);
    }

    fn read_at_leader(&self) -> Vec<u32> {
        let leader = wait_for("a leader", LIMIT, || {
            u16::try_from(self.partition(1).0).ok()
        });
        self.connect(leader).read_numbers(0, false)
    }
}

#[test]
fn the_index_gets_its_replicas() {
    let store = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::with_lone_index(store.path(), "");
    wait_until("the replicas of the index", LIMIT, || {
        let index = cluster.connect(1).metadata(INDEX).topics.remove(0);
        index.partitions.iter().all(|it| it.isr_nodes.len() == 3)
    });
    cluster.perform("cluster replicas t 3 --yes");
    cluster.script(&["stop", "3"]);
    cluster.wait_for_successor(3);
    assert_eq!(cluster.read_at_leader(), Vec::from_iter(0..25));
}

#[test]
fn an_index_with_one_replica_is_reported_and_rebuilt_after_its_disk_is_lost() {
    let store = tempfile::tempdir().expect("a directory");
    let one = "rlmm.config.remote.log.metadata.topic.replication.factor=1\n\
               rlmm.config.remote.log.metadata.topic.min.isr=1\n";
    let cluster = Cluster::with_lone_index(store.path(), one);
    cluster.perform("cluster replicas t 3 --yes");
    let advice = format!("cluster replicas {INDEX} 3 --yes");
    wait_until("the warning", LIMIT, || {
        cluster.attempt("status").1.contains(&advice)
    });
    cluster.wipe_third();
    wait_until("the advice to reindex", LIMIT, || {
        cluster
            .attempt("cluster elect --unclean")
            .1
            .contains("cluster reindex")
    });
    cluster.perform("cluster elect --unclean --yes");
    let url = format!("file://{}", store.path().display());
    cluster.perform(&format!("cluster reindex {url} --yes"));
    // The other nodes still have the old index in memory.
    cluster.wait_for_isr(3);
    wait_until("node 3 to lead", LIMIT, || {
        cluster.attempt("cluster elect t --yes");
        cluster.partition(1).0 == 3
    });
    assert_eq!(cluster.read_at_leader(), Vec::from_iter(0..25));
    cluster.perform(&advice);
    wait_until("the end of the warning", LIMIT, || {
        let (is_serving, said) = cluster.attempt("status");
        is_serving && !said.contains(INDEX)
    });
}

#[test]
fn the_index_of_kafkas_bucket_is_rebuilt_for_both_brokers() {
    let store = tempfile::tempdir().expect("a directory");
    let test = "the_index_of_kafkas_bucket_is_rebuilt_for_both_brokers";
    let Some(settings) = plugin_settings(test, store.path()) else {
        return;
    };
    let options = Options::default()
        .set("node.id", 1)
        .with_tier()
        .with_lines(&settings);
    let mut broker = Broker::start_kind(
        Kind::Kafka,
        options.set("rsm.config.compression.enabled", true),
    );
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_transactional(1, 0, 100);
    connection.write_numbers(0..12);
    connection.end_transaction(1, false);
    connection.write_numbers(12..25);
    connection.await_remote(21);
    broker.terminate("TERM");
    broker.restart_as(Kind::Ringlog);
    broker
        .connect()
        .configure(4, "", "ringlog.internal.topics.delete.enable", Some("true"));
    assert_eq!(topics::delete(&mut broker.connect(), INDEX), 0);
    broker.stop_and_restart();
    let url = format!("file://{}/old", store.path().display());
    client::tool(broker.command(["cluster", "reindex", &url, "--yes"]), "");
    assert_eq!(
        broker.connect().read_numbers(0, true),
        Vec::from_iter(0..25)
    );
    broker.terminate("TERM");
    broker.restart_as(Kind::Kafka);
    let mut connection = broker.connect();
    wait_until("Kafka to read the index", PATIENCE, || {
        connection.tiered_offset(LATEST_TIERED) >= 0
    });
    assert_eq!(connection.read_numbers(0, true), Vec::from_iter(0..25));
}
