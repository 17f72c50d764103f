//! Tests the schema registry, the validation of records and the HTTP proxy with the clients of three languages.

use std::process::Command;
use std::time::Duration;

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::{Broker, Options, client, deps};

const LIMIT: Duration = Duration::from_secs(300);

#[test]
fn confluent_kafka_calls() {
    python("calls");
}

#[test]
fn confluent_kafka_serializers() {
    python("serializers");
}

#[test]
fn confluent_kafka_protobuf() {
    python("protobuf");
}

#[test]
fn confluent_kafka_validation() {
    python("validation");
}

#[test]
fn confluent_kafka_proxy() {
    let Some(mut command) = python_program("proxy") else {
        return;
    };
    let broker = Broker::start_kind(Kind::Ringlog, options().with_proxy());
    command.env("PROXY", broker.proxy().url());
    run_against(broker, command);
}

#[test]
fn kafkajs() {
    match deps::kafkajs("registry.js") {
        Some(command) => run(command),
        None => deps::skip("registry::kafkajs", "Node with kafkajs"),
    }
}

#[test]
fn franz_go() {
    let Some(mut command) = deps::built("franz-go") else {
        return deps::skip("registry::franz_go", "the Go toolchain");
    };
    command.arg("registry");
    run(command);
}

fn python(name: &str) {
    if let Some(command) = python_program(name) {
        run(command);
    }
}

/// Reports the test as skipped if the client is missing.
fn python_program(name: &str) -> Option<Command> {
    let command = deps::python_client("confluent_kafka, fastavro", &format!("registry_{name}.py"));
    if command.is_none() {
        let test = format!("registry::confluent_kafka_{name}");
        deps::skip(&test, "Python with confluent-kafka and its serializers");
    }
    command
}

fn options() -> Options {
    Options::quick_groups().with_registry()
}

/// Apache Kafka has no registry, so the broker is always Ringlog.
fn run(command: Command) {
    run_against(Broker::start_kind(Kind::Ringlog, options()), command);
}

fn run_against(mut broker: Broker, mut command: Command) {
    command.env("REGISTRY", broker.registry().url());
    client::run(&mut broker, command, LIMIT);
}

/// examples/schemas.sh, which writes and reads Avro through the proxy.
#[test]
fn the_example_of_the_manual() {
    if !deps::on_path("curl") {
        return deps::skip("registry::the_example_of_the_manual", "curl");
    }
    let broker = Broker::start_kind(Kind::Ringlog, options().with_proxy());
    let (example, binary) = (deps::root().join("examples/schemas.sh"), ringlog_binary());
    let path = format!(
        "{}:{}",
        binary.parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    let mut command = Command::new(&example);
    command.env("PATH", path).env("PROXY", broker.proxy().url());
    command
        .env("RINGLOG_SERVER", broker.bootstrap())
        .env("RINGLOG_REGISTRY", broker.registry().url());
    let printed = client::tool(command, "");
    let [.., refusal, records] = printed.lines().collect::<Vec<_>>()[..] else {
        panic!("{printed}");
    };
    assert_eq!(refusal, "refused");
    let expected =
        r#"[{"topic":"orders","key":null,"value":{"item":"tea"},"partition":0,"offset":0}]"#;
    assert_eq!(records, expected);
}
