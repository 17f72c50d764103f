//! Tests the broker with the admin clients of several libraries. Each program calls every method that web consoles and
//! exporters use.

use std::process::Command;
use std::time::Duration;

use crate::common::{Broker, Options, client, deps, kafka};

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn java() {
    if deps::skips_without_kafka("admin_clients::java") {
        return;
    }
    let mut command = kafka::java();
    command.arg(deps::root().join("tests/clients/java/Admin.java"));
    run(command);
}

#[test]
fn confluent_kafka() {
    python("confluent_kafka", "admin_confluent.py");
}

#[test]
fn kafka_python() {
    python("kafka", "admin_kafka_python.py");
}

#[test]
fn franz_go() {
    let Some(mut command) = deps::built("franz-go") else {
        return deps::skip("admin_clients::franz_go", "the Go toolchain");
    };
    command.arg("admin");
    run(command);
}

fn python(module: &str, program: &str) {
    let Some(command) = deps::python_client(module, program) else {
        let needs = format!("Python with {module}");
        return deps::skip(&format!("admin_clients::{module}"), &needs);
    };
    run(command);
}

fn run(command: Command) {
    let mut broker = Broker::start(Options::quick_groups());
    client::run(&mut broker, command, LIMIT);
}
