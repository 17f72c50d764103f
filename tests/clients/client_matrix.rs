//! Tests the broker with every standard client, as `tests/clients/README.md` describes. Each client has its own test.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::{Broker, Options, browser, client, deps, kafka};

/// The time limit of a client program. It normally takes 10 to 40 s on two busy cores.
const LIMIT: Duration = Duration::from_secs(240);

/// The topics of the four phases, with their partitions.
const TOPICS: [(&str, i32); 5] = [
    ("one", 1),
    ("twelve", 12),
    ("positions", 1),
    ("group-one", 1),
    ("group-twelve", 12),
];

#[test]
fn kcat() {
    kcat_on(Options::quick_groups());
}

#[test]
fn kcat_with_cores_as_nodes() {
    kcat_on(Options::quick_groups().per_core());
}

#[test]
fn kcat_without_io_uring() {
    kcat_on(Options::quick_groups().like_docker());
}

fn kcat_on(options: Options) {
    if !deps::on_path("kcat") {
        return deps::skip("client_matrix::kcat", "kcat");
    }
    let mut command = Command::new("bash");
    command.arg(client_dir("kcat").join("matrix.sh"));
    command.env("RINGLOG", ringlog_binary());
    walk(command, options);
}

#[test]
fn confluent_kafka() {
    python("confluent_kafka", "confluent.py", Options::quick_groups());
}

#[test]
fn kafka_python() {
    python("kafka", "kafka_python.py", Options::quick_groups());
}

#[test]
fn kafka_python_with_cores_as_nodes() {
    let options = Options::quick_groups().per_core();
    python("kafka", "kafka_python.py", options);
}

#[test]
fn aiokafka() {
    python("aiokafka", "aiokafka_client.py", Options::quick_groups());
}

#[test]
fn java_client() {
    java_client_on(Options::quick_groups());
}

#[test]
fn java_client_with_cores_as_nodes() {
    java_client_on(Options::quick_groups().per_core());
}

#[test]
fn java_client_without_io_uring() {
    java_client_on(Options::quick_groups().like_docker());
}

fn java_client_on(options: Options) {
    if deps::skips_without_kafka("client_matrix::java_client") {
        return;
    }
    let mut command = kafka::java();
    command.arg(client_dir("java").join("Matrix.java"));
    walk(command, options);
}

#[test]
fn franz_go() {
    built("franz-go", "the Go toolchain", Options::quick_groups());
}

#[test]
fn franz_go_with_cores_as_nodes() {
    let options = Options::quick_groups().per_core();
    built("franz-go", "the Go toolchain", options);
}

#[test]
fn rdkafka_crate() {
    let needs = "cmake and a C compiler";
    built("rdkafka-client", needs, Options::quick_groups());
}

#[test]
fn kafkajs() {
    let Some(mut command) = deps::kafkajs("matrix.js") else {
        return deps::skip("client_matrix::kafkajs", "Node and kafkajs");
    };
    command.env("KAFKAJS_NO_PARTITIONER_WARNING", "1");
    walk(command, Options::quick_groups());
}

/// The web console in Chromium. `tests/browser/main.js` has the options.
#[test]
fn console() {
    let Some(mut command) = browser::walk("client_matrix::console", "main.js") else {
        return;
    };
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups().with_registry());
    command.env("ADMIN", broker.admin().to_string());
    command.env("REGISTRY", broker.registry().address.to_string());
    let source = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    command.env("SOURCE", source.bootstrap());
    command.env("RINGLOG", crate::common::broker::ringlog_binary());
    client::run(&mut broker, command, browser::LIMIT);
    broker.assert_alive();
}

/// A program that `scripts/test.sh` has compiled into `.test-deps/bin`.
fn built(program: &str, needs: &str, options: Options) {
    match deps::built(program) {
        Some(command) => walk(command, options),
        None => deps::skip(&format!("client_matrix::{program}"), needs),
    }
}

fn python(module: &str, program: &str, options: Options) {
    let Some(command) = deps::python_client(module, program) else {
        return deps::skip(
            &format!("client_matrix::{module}"),
            &format!("Python with {module}"),
        );
    };
    walk(command, options);
}

/// Runs all phases of a client program on its own broker.
fn walk(command: Command, options: Options) {
    let mut broker = Broker::start(options);
    create_topics(&broker);
    let verdict = client::run(&mut broker, command, LIMIT);
    crate::common::announce(&verdict);
}

fn create_topics(broker: &Broker) {
    let mut connection = broker.connect();
    for (name, partitions) in TOPICS {
        connection.create_topic(name, partitions, &[]);
    }
}

fn client_dir(language: &str) -> PathBuf {
    deps::root().join("tests/clients").join(language)
}
