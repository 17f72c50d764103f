//! The reassignments that Ringlog's controllers make by themselves.

use std::process::Command;

use kafka_protocol::messages::{
    BrokerId, DescribeClusterRequest, DescribeConfigsRequest, ListPartitionReassignmentsRequest,
    MetadataRequest, UnregisterBrokerRequest,
};

use super::{Cluster, LIMIT, creation, skips_without_kcat, succeeded};
use crate::common::codes::{BROKER_RESOURCE, TOPIC_RESOURCE};
use crate::common::groups::{await_commit, await_offset, commit_request, find_request};
use crate::common::wire::all_configs_of;
use crate::common::{deps, kafka, topics, wait_for, wait_until};

const MODE: &str = "ringlog.reassign.mode";
const RATE: &str = "ringlog.reassign.bytes.per.second";
const THROTTLED: &str = "follower.replication.throttled.replicas";
const THROTTLE: &str = "leader.replication.throttled.rate";

/// More than one fetch can copy.
const RECORDS: i32 = 400_000;

impl Cluster {
    /// The replicas of all partitions, as a broker knows them.
    fn placement(&self, broker: u16) -> Vec<Vec<i32>> {
        let all = MetadataRequest::default().with_topics(None);
        let topics = self.connect(broker).call(12, &all).topics;
        let partitions = topics.iter().flat_map(|it| &it.partitions);
        let ids = |replicas: &[BrokerId]| replicas.iter().map(|it| it.0).collect();
        partitions.map(|it| ids(&it.replica_nodes)).collect()
    }

    fn reassignments(&self, broker: u16) -> usize {
        let request = ListPartitionReassignmentsRequest::default().with_topics(None);
        let answer = self
            .connect(broker)
            .call(0, &request.with_timeout_ms(30_000));
        assert_eq!(answer.error_code, 0);
        answer.topics.iter().map(|it| it.partitions.len()).sum()
    }

    /// A setting of the topic, or of the broker that is asked, if it was set at run time.
    fn stored(&self, broker: u16, topic: Option<&str>, name: &str) -> Option<String> {
        let resource = match topic {
            Some(topic) => all_configs_of(TOPIC_RESOURCE, topic),
            None => all_configs_of(BROKER_RESOURCE, &broker.to_string()),
        };
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let answer = self.connect(broker).call(4, &request);
        let mut all = answer.results[0].configs.iter();
        let found =
            all.find(|it| it.name.as_str() == name && [1, 2].contains(&it.config_source))?;
        Some(found.value.as_deref().unwrap_or_default().to_owned())
    }

    fn is_registered(&self, asked: u16, broker: i32) -> bool {
        let request = DescribeClusterRequest::default().with_include_fenced_brokers(true);
        let brokers = self.connect(asked).call(2, &request).brokers;
        brokers.iter().any(|it| it.broker_id.0 == broker)
    }

    /// The first of these nodes that has logged a text.
    fn wait_for_line(&self, brokers: &[i32], text: &str) -> i32 {
        wait_for(text, LIMIT, || {
            let mut all = brokers.iter().copied();
            all.find(|it| self.output(*it).contains(text))
        })
    }

    /// Creates `t` with one partition on broker 4 alone, and begins a drain of that broker which is too slow to end.
    fn begin_slow_drain(&self) {
        self.connect(4)
            .call(7, &creation(vec![topics::assigned("t", [[4]])]));
        self.write(0..RECORDS);
        let mut connection = self.connect(4);
        connection.configure(TOPIC_RESOURCE, "t", THROTTLED, Some("7:1"));
        connection.configure(BROKER_RESOURCE, "", RATE, Some("1024"));
        connection.configure(BROKER_RESOURCE, "", MODE, Some("drain"));
        connection.configure(BROKER_RESOURCE, "4", "cordoned.log.dirs", Some("*"));
        wait_until("the move", LIMIT, || self.reassignments(4) == 1);
    }
}

#[test]
fn a_drain_is_throttled_outlasts_its_controller_and_ends_with_the_removal() {
    if skips_without_kcat("a_drain_is_throttled_outlasts_its_controller_and_ends_with_the_removal")
    {
        return;
    }
    let cluster =
        Cluster::combined("broker.session.timeout.ms=3000\nbroker.heartbeat.interval.ms=250\n");
    cluster.script(&["up", "4"]);
    (1..=3).for_each(|broker| cluster.wait_for_vote(broker));
    cluster.begin_slow_drain();
    let active = cluster.wait_for_line(&[1, 2, 3], "moving a partition");
    assert!(
        !cluster
            .output(active)
            .contains("cannot read the partition sizes")
    );
    cluster.script(&["kill", &active.to_string()]);
    cluster.script(&["start", &active.to_string()]);
    assert_eq!(cluster.reassignments(4), 1);
    assert!(cluster.stored(4, None, THROTTLE).is_some());

    cluster
        .connect(4)
        .configure(BROKER_RESOURCE, "", RATE, None);
    cluster.wait_for_line(&[1, 2, 3], "a broker is drained");
    wait_until("the end of the throttles", LIMIT, || {
        cluster.stored(4, None, THROTTLE).is_none()
    });
    assert_eq!(
        cluster.stored(4, Some("t"), THROTTLED).as_deref(),
        Some("7:1")
    );
    assert!(cluster.is_registered(1, 4));
    cluster.script(&["stop", "4"]);
    wait_until("the removal", LIMIT, || !cluster.is_registered(1, 4));
    assert_eq!(cluster.read(), (0..RECORDS).collect::<Vec<_>>());
}

#[test]
fn a_new_broker_gets_its_share_and_is_replaced_after_its_death() {
    if skips_without_kcat("a_new_broker_gets_its_share_and_is_replaced_after_its_death") {
        return;
    }
    let cluster = Cluster::combined("ringlog.reassign.mode=balance\nmin.insync.replicas=2\n");
    cluster.script(&["up", "3"]);
    cluster.create_topic_of("t", 8);
    cluster.write(0..100);
    cluster.script(&["add"]);
    wait_until("the balance", LIMIT, || {
        let all = cluster.placement(1);
        let held = |broker| all.iter().filter(|it| it.contains(&broker)).count();
        let led = |broker| all.iter().filter(|it| it[0] == broker).count();
        (1..=4).all(|broker| held(broker) == 6 && led(broker) == 2)
    });
    cluster.script(&["kill", "4"]);
    cluster.wait_for_line(&[1, 2, 3], "paused until all replicas are in sync");
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(4));
    assert_eq!(cluster.connect(1).call(0, &request).error_code, 0);
    wait_until("the replacement", LIMIT, || {
        let all = cluster.placement(1);
        all.iter().all(|it| it.len() == 3 && !it.contains(&4))
    });
    assert_eq!(cluster.read(), (0..100).collect::<Vec<_>>());
}

#[test]
fn the_topics_of_a_single_node_get_replicas_when_it_grows() {
    if skips_without_kcat("the_topics_of_a_single_node_get_replicas_when_it_grows") {
        return;
    }
    let grown = "ringlog.reassign.min.replicas=3\nmin.insync.replicas=2\n";
    let cluster = Cluster::combined(grown);
    let controllers = (1..=3).map(|it| format!("127.0.0.1:{}", cluster.port + 1000 + it));
    let (controllers, home) = (Vec::from_iter(controllers), cluster.home.path());
    std::fs::write(home.join("voters"), controllers.join(" ")).expect("writable");
    std::fs::create_dir(home.join("broker-1")).expect("writable");
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.port);
    let alone = format!(
        "node.id=1\n{listeners}\nlog.dirs={}\noffsets.topic.num.partitions=6\ntransaction.state.log.num.partitions=6\n",
        cluster.data_dir(1).display()
    );
    std::fs::write(home.join("broker-1/server.properties"), alone).expect("writable");
    cluster.script(&["start", "1"]);
    let mut connection = cluster.connect(1);
    connection.create_topic("t", 1, &[("min.insync.replicas", "2")]);
    cluster.write(0..100);
    wait_until("the coordinators", LIMIT, || {
        [0, 1].map(|kind| connection.call(3, &find_request("g", kind)).error_code) == [0; 2]
    });
    await_commit(&mut connection, 8, &commit_request("g", "t", 42, ""));
    cluster.script(&["stop", "1"]);

    let quorum = format!(
        "{grown}{listeners},CONTROLLER://{}\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers={}",
        controllers[0],
        controllers.join(",")
    );
    cluster.add_setting(1, &quorum);
    cluster.script(&["up", "3"]);
    (1..=3).for_each(|broker| cluster.wait_for_vote(broker));
    wait_until("the replicas", LIMIT, || {
        let all = cluster.placement(1);
        all.len() == 13 && all.iter().all(|it| it.len() == 3) && cluster.reassignments(1) == 0
    });
    cluster.wait_for_line(&[1, 2, 3], "raised the cluster's min.insync.replicas");
    wait_until("the setting", LIMIT, || {
        let needed = cluster.stored(2, Some("__transaction_state"), "min.insync.replicas");
        needed.as_deref() == Some("2")
    });
    cluster.script(&["kill", "1"]);
    cluster.write(100..200);
    assert_eq!(cluster.read(), (0..200).collect::<Vec<_>>());
    let coordinator = wait_for("another coordinator", LIMIT, || {
        let found = cluster.connect(2).call(3, &find_request("g", 0)).node_id.0;
        (found > 1).then_some(found as u16)
    });
    assert_eq!(
        await_offset(&mut cluster.connect(coordinator), "g", "t"),
        42
    );
}

#[test]
fn kafkas_controller_finishes_a_drain_that_ringlog_began() {
    let test = "kafkas_controller_finishes_a_drain_that_ringlog_began";
    if deps::skips_long(test) || skips_without_kcat(test) {
        return;
    }
    let mut cluster = Cluster::stopped("");
    cluster
        .environment
        .push(("CONTROLLER_MAKE", "ringlog".to_owned()));
    cluster.script(&["up", "4"]);
    cluster.begin_slow_drain();

    // With this file, the script starts Kafka on the controller's directory.
    let (home, jars) = (
        cluster.home.path(),
        deps::kafka_class_path().expect("Kafka"),
    );
    std::fs::write(home.join("class-path"), jars).expect("writable");
    let pid =
        || std::fs::read_to_string(home.join("controller-1/pid")).expect("the script wrote it");
    succeeded(
        Command::new("kill")
            .arg(pid().trim())
            .output()
            .expect("kill starts"),
    );
    wait_until("Kafka", LIMIT, || {
        cluster.script(&["up", "4"]);
        let command = std::fs::read_to_string(format!("/proc/{}/cmdline", pid().trim()));
        command.is_ok_and(|it| it.contains("kafka.Kafka"))
    });
    let tool = |class: &str, arguments: &[&str]| {
        let mut command = kafka::java();
        command
            .arg(format!("org.apache.kafka.tools.{class}"))
            .args(arguments);
        command.args(["--bootstrap-server", &cluster.bootstrap()]);
        String::from_utf8_lossy(&succeeded(command.output().expect("Java starts"))).into_owned()
    };
    let reassign = "reassign.ReassignPartitionsCommand";
    let listed = tool(reassign, &["--list"]);
    assert!(
        listed.contains("t-0: replicas: 1,4. adding: 1. removing: 4."),
        "{listed}"
    );

    let file = home.join("moves.json");
    let moves = r#"{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}"#;
    std::fs::write(&file, moves).expect("writable");
    let file = [
        "--reassignment-json-file",
        file.to_str().expect("a plain path"),
    ];
    // Kafka checks all settings of the topic with this change, the controller's throttles among them.
    cluster
        .connect(1)
        .configure(TOPIC_RESOURCE, "t", "retention.ms", Some("-1"));
    let faster = ["--execute", "--additional", "--throttle", "100000000"];
    tool(reassign, &[&faster[..], &file].concat());
    wait_until("the end of the move", LIMIT, || {
        cluster.placement(1) == [[1]]
    });
    tool(reassign, &[&["--verify"][..], &file].concat());
    wait_until("the end of the throttles", LIMIT, || {
        cluster.stored(2, None, THROTTLE).is_none()
    });
    cluster.script(&["stop", "4"]);
    tool("ClusterTool", &["unregister", "--id", "4"]);
    wait_until("the removal", LIMIT, || !cluster.is_registered(1, 4));
    assert_eq!(cluster.read(), (0..RECORDS).collect::<Vec<_>>());
}
