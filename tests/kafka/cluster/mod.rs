//! Brokers of Ringlog in a cluster. Its controller is Ringlog's too, except in the tests that ask for Kafka's.
//! `CONTROLLER_MAKE=kafka` gives Kafka's controller to all tests that can use either.

mod admin;
mod audit;
mod balance;
mod commands;
mod console;
mod console_changes;
mod controllers;
mod disks;
mod elections;
mod followers;
mod health;
mod kerberos;
mod memory;
mod mishaps;
mod oauth;
mod old_certificates;
mod placement;
mod quorum;
mod remote_index;
mod repairs;
mod streams;
mod tiered;

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, CreateTopicsRequest, DeleteRecordsRequest,
    MetadataRequest, SaslAuthenticateRequest, TopicName,
};

use crate::common::broker::{free_address, ringlog_binary};
use crate::common::codes::{BROKER_RESOURCE, TOPIC_RESOURCE};
use crate::common::groups::find_request;
use crate::common::sasl::authenticate;
use crate::common::wire::{Connection, fetch_request, metadata_request, text};
use crate::common::{client, deps, kafka, topics, wait_for, wait_until};

/// The controller notices a killed broker after 9 s.
const LIMIT: Duration = Duration::from_secs(60);

/// For tests in which no node fails. By default, Ringlog's controllers fence a node that a busy machine holds up for 2 s.
const CALM: &str = "broker.session.timeout.ms=9000\n";

/// A cluster of one controller and three brokers, which `scripts/cluster.sh` starts.
struct Cluster {
    home: tempfile::TempDir,
    port: u16,
    has_logins: bool,
    kcat_settings: Vec<String>,
    /// Variables for all nodes.
    environment: Vec<(&'static str, String)>,
}

impl Cluster {
    fn start() -> Cluster {
        Cluster::with_settings("")
    }

    /// Starts a cluster whose nodes have more settings.
    fn with_settings(settings: &str) -> Cluster {
        let cluster = Cluster::stopped(&format!("{CALM}{settings}"));
        cluster.script(&["up", "3"]);
        cluster
    }

    /// The same with Kafka's controller.
    fn under_kafka(settings: &str) -> Cluster {
        let cluster = Cluster::stopped_under_kafka(settings);
        cluster.script(&["up", "3"]);
        cluster
    }

    fn stopped_under_kafka(settings: &str) -> Cluster {
        let mut cluster = Cluster::stopped(settings);
        (cluster.environment).push(("CONTROLLER_MAKE", "kafka".to_owned()));
        cluster
    }

    fn stopped(settings: &str) -> Cluster {
        let cluster = Cluster {
            home: tempfile::tempdir().expect("a temporary directory"),
            port: free_ports(),
            has_logins: settings.contains("sasl"),
            kcat_settings: Vec::new(),
            environment: Vec::new(),
        };
        std::fs::write(cluster.home.path().join("settings"), settings).expect("writable");
        cluster
    }

    /// `ringlog check` says what keeps a new broker out of the cluster.
    fn check_newcomers(&self) {
        let file = self.home.path().join("newcomer.properties");
        let first = self.home.path().join("broker-1/server.properties");
        let first = std::fs::read_to_string(first).expect("the script wrote it");
        let check = |changes: &str| {
            let own = "node.id=9\nlisteners=PLAINTEXT://127.0.0.1:0";
            std::fs::write(&file, format!("{first}{own}\n{changes}")).expect("writable");
            let mut command = Command::new(env!("CARGO_BIN_EXE_ringlog"));
            command.args(["check", "--admin", "127.0.0.1:0", "--config"]);
            command.arg(&file).arg("--data-dir").arg(self.data_dir(9));
            // The command asks once, and gives the controller two seconds.
            wait_for("an answer of the controller", LIMIT, || {
                let said = command.output().expect("the binary runs").stdout;
                let said = String::from_utf8_lossy(&said).into_owned();
                (!said.contains("no controller of the cluster answers")).then_some(said)
            })
        };
        let inside = "listeners=INSIDE://127.0.0.1:0\ninter.broker.listener.name=INSIDE\n\
                      listener.security.protocol.map=CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT";
        for (changes, expected) in [
            ("", "The broker can run here"),
            (
                "node.id=2",
                "broker 2 is already running with other data directories",
            ),
            (inside, "has no listener INSIDE"),
        ] {
            let said = check(changes);
            assert!(said.contains(expected), "{said}");
        }
    }

    fn data_dir(&self, broker: i32) -> PathBuf {
        self.home.path().join(format!("broker-{broker}/data"))
    }

    /// Adds a line to the settings of a broker that is stopped.
    fn add_setting(&self, broker: i32, line: &str) {
        let file = self.data_dir(broker).with_file_name("server.properties");
        let settings = std::fs::read_to_string(&file).expect("the script wrote it");
        std::fs::write(file, format!("{settings}{line}\n")).expect("writable");
    }

    fn script(&self, arguments: &[&str]) {
        let log = std::fs::File::create(self.home.path().join("script.log")).expect("writable");
        let controller = std::env::var("CONTROLLER_MAKE");
        let mut script = Command::new("scripts/cluster.sh");
        let settings = std::fs::read_to_string(self.home.path().join("settings"));
        crate::common::metrics::open_metrics(&mut script, &settings.expect("the settings"));
        let status = script
            .args(arguments)
            .env("CLUSTER_DIR", self.home.path())
            .env("CONTROLLERS", "1")
            .env(
                "CONTROLLER_MAKE",
                controller.as_deref().unwrap_or("ringlog"),
            )
            .env("CORES", "1")
            .env("SETTINGS", self.home.path().join("settings"))
            .env("PORT", self.port.to_string())
            .env("RINGLOG", ringlog_binary())
            .env("KAFKA_JARS", deps::kafka())
            .envs(self.environment.clone())
            .stdout(log.try_clone().expect("a descriptor"))
            .stderr(log)
            .status()
            .expect("the script starts");
        let said = || std::fs::read_to_string(self.home.path().join("script.log"));
        assert!(status.success(), "{arguments:?}: {:?}", said());
    }

    fn connect(&self, broker: u16) -> Connection {
        let mut connection = Connection::open(([127, 0, 0, 1], self.port + broker - 1).into());
        if self.has_logins {
            authenticate(&mut connection, "node", "secret");
        }
        connection
    }

    /// The addresses of all brokers.
    fn bootstrap(&self) -> String {
        let brokers = (0..3).map(|index| format!("127.0.0.1:{}", self.port + index));
        brokers.collect::<Vec<_>>().join(",")
    }

    /// Creates the topic `t` with one partition on all brokers.
    fn create_topic(&self) {
        self.create_topic_of("t", 1);
        self.wait_for_isr(3);
    }

    fn create_topic_of(&self, name: &str, partitions: i32) {
        let small = topics::configs(&[("segment.bytes", "1048576")]);
        let topic = topics::creatable(name, partitions, 3).with_configs(small);
        let created = self.connect(2).call(7, &creation(vec![topic]));
        assert_eq!(created.topics[0].error_code, 0);
    }

    /// The broker that coordinates the transactions of this id.
    fn transaction_coordinator(&self, id: &str) -> i32 {
        self.connect(1).call(3, &find_request(id, 1)).node_id.0
    }

    fn kcat(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kcat");
        command.args(["-b", &self.bootstrap()]).args(arguments);
        command.args(&self.kcat_settings);
        command
    }

    /// Writes numbers with `acks=all`, each as one record even after retries.
    fn write(&self, numbers: std::ops::Range<i32>) {
        let lines: String = numbers.map(|number| format!("{number}\n")).collect();
        let file = self.home.path().join("lines");
        std::fs::write(&file, lines).expect("writable");
        let written = self
            .kcat(&["-P", "-t", "t", "-p", "0"])
            .args(["-X", "enable.idempotence=true", "-l"])
            .arg(&file)
            .output();
        succeeded(written.expect("kcat starts"));
    }

    fn read(&self) -> Vec<i32> {
        let arguments = ["-C", "-t", "t", "-p", "0", "-o", "beginning", "-e", "-q"];
        let read = self.kcat(&arguments).stderr(Stdio::null()).output();
        let text = String::from_utf8(succeeded(read.expect("kcat starts"))).expect("numbers");
        text.lines()
            .map(|line| line.parse().expect("a number"))
            .collect()
    }

    /// The leader sends a consumer to the broker in its rack, and that one serves it.
    fn check_closest_reads(&self) {
        let (leader, _) = self.partition(1);
        for broker in 1..=3 {
            let rack = text(&format!("rack-{broker}"));
            let request = fetch_request("t", 0, 0, 1 << 20).with_rack_id(rack);
            let answer = self.connect(leader as u16).call(11, &request);
            let closest = answer.responses[0].partitions[0].preferred_read_replica.0;
            assert_eq!(closest, if broker == leader { -1 } else { broker });
            // The follower learns of the high watermark with its next fetch.
            wait_until("the records", LIMIT, || {
                let (error, found) = self.connect(broker as u16).fetch("t", 0, 0);
                error == 0 && !found.is_empty()
            });
        }
    }

    /// Moves the partition's replicas.
    fn reassign(&self, brokers: &[i32]) {
        self.reassign_topic("t", brokers);
    }

    /// The same for the first partition of any topic.
    fn reassign_topic(&self, topic: &str, brokers: &[i32]) {
        let brokers = brokers.iter().copied().map(BrokerId).collect();
        let partition = ReassignablePartition::default().with_replicas(Some(brokers));
        let topic = ReassignableTopic::default()
            .with_name(TopicName(text(topic)))
            .with_partitions(vec![partition]);
        let request = AlterPartitionReassignmentsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(30_000);
        let response = self.connect(1).call(0, &request);
        assert_eq!(response.error_code, 0);
    }

    /// Waits until the others know that a broker no longer leads the partition. They may learn it later than a client.
    fn wait_for_successor(&self, leader: i32) {
        let other = if leader == 1 { 2 } else { 1 };
        wait_until("another leader", LIMIT, || {
            self.partition(other).0 != leader
        });
    }

    /// Waits until this number of replicas is in sync.
    fn wait_for_isr(&self, size: usize) {
        wait_until("the replicas", LIMIT, || self.partition(1).1 == size);
    }

    /// The leader of the partition and the size of its ISR, as a broker sees them.
    fn partition(&self, broker: u16) -> (i32, usize) {
        let response = self.connect(broker).call(12, &metadata_request("t"));
        // A broker may not know a new topic yet.
        let partition = response.topics[0].partitions.first();
        partition.map_or((-1, 0), |it| (it.leader_id.0, it.isr_nodes.len()))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return self.script(&["down"]);
        }
        for node in std::fs::read_dir(self.home.path())
            .into_iter()
            .flatten()
            .flatten()
        {
            let pid = std::fs::read_to_string(node.path().join("pid"));
            if let Ok(pid) = pid {
                let _ = Command::new("kill").args(["-9", pid.trim()]).status();
            }
        }
    }
}

/// True if Apache Kafka or kcat is not installed. `test` is then reported as skipped.
fn skips_without_kcat(test: &str) -> bool {
    let is_missing = deps::kafka_class_path().is_none() || !deps::on_path("kcat");
    if is_missing {
        deps::skip(test, "Java with Kafka's jars, and kcat");
    }
    is_missing
}

/// A request to create topics, with time for all brokers to follow.
fn creation(topics: Vec<CreatableTopic>) -> CreateTopicsRequest {
    topics::creation(topics).with_timeout_ms(30_000)
}

/// The same for the deletion of the records before an offset.
fn deletion(topic: &str, offset: i64) -> DeleteRecordsRequest {
    topics::delete_records_request(topic, offset).with_timeout_ms(30_000)
}

fn succeeded(output: Output) -> Vec<u8> {
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
    output.stdout
}

fn name() -> TopicName {
    TopicName(text("t"))
}

/// A port that is free with the three after it, and with the ports of the controllers.
fn free_ports() -> u16 {
    let is_free = |port: u16| std::net::TcpListener::bind(("127.0.0.1", port)).is_ok();
    loop {
        let first = free_address().port();
        if first < 60_000 && (0..4).chain(1001..1004).all(|add| is_free(first + add)) {
            return first;
        }
    }
}

#[test]
fn other_brokers_take_over_and_nothing_is_lost() {
    if !skips_without_kcat("other_brokers_take_over_and_nothing_is_lost") {
        check_failover(&Cluster::start());
    }
}

#[test]
fn other_brokers_take_over_under_kafkas_controller() {
    if !skips_without_kcat("other_brokers_take_over_under_kafkas_controller") {
        check_failover(&Cluster::under_kafka(""));
    }
}

fn check_failover(cluster: &Cluster) {
    cluster.create_topic();
    cluster.write(0..1000);
    cluster.check_closest_reads();
    cluster.check_newcomers();
    let mut written = 1000;
    for how in ["kill", "stop"] {
        let (leader, _) = cluster.partition(1);
        cluster.script(&[how, &leader.to_string()]);
        cluster.write(written..written + 1000);
        written += 1000;
        cluster.wait_for_successor(leader);
        cluster.script(&["start", &leader.to_string()]);
        cluster.wait_for_isr(3);
    }
    assert_eq!(cluster.read(), (0..written).collect::<Vec<_>>());
}

/// The next coordinator ends the transaction that was open. Its markers go to all brokers.
#[test]
fn records_move_once_although_the_coordinator_of_their_transactions_is_killed() {
    let test = "records_move_once_although_the_coordinator_of_their_transactions_is_killed";
    if deps::skips_without_kafka(test) {
        return;
    }
    let cluster = Cluster::start();
    cluster.create_topic_of("in", 1);
    cluster.create_topic_of("out", 3);
    let mut command = kafka::java();
    command.arg(deps::root().join("tests/clients/java/Transfer.java"));
    let limit = Duration::from_secs(180);
    let verdict = client::run_with(&cluster.bootstrap(), command, limit, || {
        let coordinator = cluster.transaction_coordinator("mover");
        cluster.script(&["kill", &coordinator.to_string()]);
    });
    assert_eq!(verdict, r#"{"moved": 300}"#);
}

#[test]
fn brokers_log_in_at_each_other_and_at_the_controller() {
    if deps::skips_without_kafka("brokers_log_in_at_each_other_and_at_the_controller") {
        return;
    }
    let account = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                   username=\"node\" password=\"secret\" user_node=\"secret\";";
    let cluster = Cluster::under_kafka(&format!(
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT\n\
         sasl.enabled.mechanisms=PLAIN\n\
         sasl.mechanism.controller.protocol=PLAIN\n\
         sasl.mechanism.inter.broker.protocol=PLAIN\n\
         listener.name.controller.plain.sasl.jaas.config={account}\n\
         listener.name.plaintext.plain.sasl.jaas.config={account}\n"
    ));
    cluster.create_topic();
    cluster.wait_for_streams(2);
}

/// All nodes ask for certificates. `acks=all` proves that the followers reach their leader.
#[test]
fn nodes_encrypt_their_connections() {
    if skips_without_kcat("nodes_encrypt_their_connections") {
        return;
    }
    let folder = deps::root().join("tests/certificates");
    let folder = folder.display();
    let mut cluster = Cluster::with_two_cores_under_kafka(&format!(
        "listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:SSL\n\
         ssl.client.auth=required\n\
         ssl.keystore.location={folder}/broker.p12\n\
         ssl.keystore.password=secret\n\
         ssl.truststore.location={folder}/authority.p12\n\
         ssl.truststore.password=secret\n\
         default.replication.factor=3\n\
         min.insync.replicas=3\n"
    ));
    cluster.kcat_settings = vec![
        "-Xsecurity.protocol=SSL".to_owned(),
        format!("-Xssl.ca.location={folder}/authority.pem"),
        format!("-Xssl.certificate.location={folder}/client.pem"),
        format!("-Xssl.key.location={folder}/client.pem"),
    ];
    cluster.write(0..1_000);
    cluster.wait_for_streams(2);
    cluster.write(1_000..100_000);
    assert_eq!(cluster.read(), (0..100_000).collect::<Vec<_>>());
    assert!((1..=3).all(|broker| cluster.data_dir(broker).join("t-0").exists()));
}

/// DeleteRecords can move the start of a log into a batch.
#[test]
fn a_new_replica_joins_although_the_log_begins_inside_of_a_batch() {
    if skips_without_kcat("a_new_replica_joins_although_the_log_begins_inside_of_a_batch") {
        return;
    }
    let cluster = Cluster::start();
    cluster.create_topic();
    cluster.reassign(&[1, 2]);
    cluster.wait_for_isr(2);
    cluster.write(0..100);
    let request = deletion("t", 50);
    let (leader, _) = cluster.partition(1);
    let deleted = cluster.connect(leader as u16).call(2, &request);
    assert_eq!(deleted.topics[0].partitions[0].low_watermark, 50);
    cluster.reassign(&[3, 1, 2]);
    cluster.wait_for_isr(3);
    cluster.reassign(&[3]);
    cluster.wait_for_isr(1);
    assert_eq!(cluster.partition(1).0, 3);
    assert_eq!(cluster.read(), (50..100).collect::<Vec<_>>());
}

#[test]
fn a_new_replica_copies_no_faster_than_its_quota() {
    if skips_without_kcat("a_new_replica_copies_no_faster_than_its_quota") {
        return;
    }
    let cluster = Cluster::start();
    cluster.create_topic();
    cluster.reassign(&[1, 2]);
    cluster.wait_for_isr(2);
    // More than one fetch can copy.
    cluster.write(0..400_000);
    let mut connection = cluster.connect(1);
    for (side, brokers) in [("leader", [1, 2]), ("follower", [3, 3])] {
        let (replicas, rate) = (
            format!("{side}.replication.throttled.replicas"),
            format!("{side}.replication.throttled.rate"),
        );
        connection.configure(TOPIC_RESOURCE, "t", &replicas, Some("*"));
        for broker in brokers {
            let mut own = cluster.connect(broker);
            own.configure(BROKER_RESOURCE, &broker.to_string(), &rate, Some("1000"));
        }
        cluster.reassign(&[1, 2, 3]);
        std::thread::sleep(Duration::from_secs(3));
        assert_eq!(cluster.partition(1).1, 2, "{side}");
        for broker in brokers {
            let mut own = cluster.connect(broker);
            own.configure(BROKER_RESOURCE, &broker.to_string(), &rate, None);
        }
        cluster.wait_for_isr(3);
        cluster.reassign(&[1, 2]);
        cluster.wait_for_isr(2);
        // A broker that learns of both moves at once keeps its records.
        wait_until("the removal of the replica", LIMIT, || {
            !cluster.data_dir(3).join("t-0").exists()
        });
    }
}

/// Runs `scripts/trials/cluster-faults.py`.
fn inject_faults(test: &str, arguments: &[&str]) {
    let arguments = [arguments, &["--seed", "1"]].concat();
    run_trial(test, "cluster-faults.py", &arguments);
}

/// Runs a trial of `scripts/trials`.
pub fn run_trial(test: &str, script: &str, arguments: &[&str]) {
    let python = deps::python("confluent_kafka").filter(|_| deps::kafka_class_path().is_some());
    let Some(mut python) = python else {
        return deps::skip(test, "Apache Kafka and confluent-kafka");
    };
    let done = python
        .arg(deps::root().join("scripts/trials").join(script))
        .args(arguments)
        .arg("--ringlog")
        .arg(ringlog_binary())
        .output()
        .expect("Python starts");
    let said = [done.stdout, done.stderr].concat();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&said));
}

#[test]
fn clients_lose_nothing_when_nodes_fail() {
    let test = "clients_lose_nothing_when_nodes_fail";
    inject_faults(test, &["--faults", if deps::is_long() { "4" } else { "1" }]);
}

#[test]
fn a_cluster_moves_from_kafka_to_ringlog_and_back() {
    let test = "a_cluster_moves_from_kafka_to_ringlog_and_back";
    if deps::skips_long(test) {
        return;
    }
    let brokers = ["--brokers", "kafka,kafka", "--controllers", "1"];
    let replaced = ["--kinds", "replace", "--faults", "4"];
    inject_faults(test, &[brokers, replaced].concat());
}

#[test]
fn kafka_recognizes_the_retries_after_its_start() {
    let test = "kafka_recognizes_the_retries_after_its_start";
    run_trial(test, "cluster-retries.py", &["restart"]);
}

#[test]
fn retries_are_recognized_after_the_leader_has_frozen() {
    let test = "retries_are_recognized_after_the_leader_has_frozen";
    let arguments = ["freeze", "--brokers", "ringlog,ringlog,ringlog"];
    run_trial(test, "cluster-retries.py", &arguments);
}

#[test]
fn no_id_has_two_schemas_when_nodes_fail() {
    let test = "no_id_has_two_schemas_when_nodes_fail";
    let faults = if deps::is_long() { "24" } else { "2" };
    let arguments = ["--faults", faults, "--seed", "1"];
    run_trial(test, "registry-faults.py", &arguments);
}
