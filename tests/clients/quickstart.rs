//! Runs the examples of docs/start/quickstart.md as a reader would: with the broker's defaults, so topics are created on
//! first use, and new groups wait three seconds for more members.

use std::process::Command;

use crate::common::broker::ringlog_binary;
use crate::common::{Broker, Options, client, deps, kafka};

#[test]
fn kafka_python() {
    let interpreter = deps::dir().join("python/bin/python");
    if !interpreter.exists() {
        return deps::skip("quickstart::kafka_python", "Python with kafka-python");
    }
    let mut command = Command::new(interpreter);
    command.arg(example("kafka_python.py"));
    greets(command);
}

/// The example of docs/reference/queues.md.
#[test]
fn dead_letters() {
    let interpreter = deps::dir().join("python/bin/python");
    if !interpreter.exists() {
        return deps::skip("quickstart::dead_letters", "Python with kafka-python");
    }
    let broker = Broker::start(Options::quick_groups());
    let mut command = Command::new(interpreter);
    command.arg(example("dead_letters.py"));
    command.env("BOOTSTRAP", broker.bootstrap());
    command.env("RINGLOG", ringlog_binary());
    let expected = "\
produced: invoice 17 at offset 0
dead letter: invoice 17 from offset 0: Offset not acknowledged in time.
redriven: 1
arrived: invoice 17 at offset 1, redrive 1
";
    assert_eq!(client::tool(command, ""), expected);
}

#[test]
fn java_client() {
    if deps::skips_without_kafka("quickstart::java_client") {
        return;
    }
    let mut command = kafka::java();
    command.arg(example("KafkaQuickstart.java"));
    greets(command);
}

#[test]
fn kcat() {
    if !deps::on_path("kcat") {
        return deps::skip("quickstart::kcat", "kcat");
    }
    greets(Command::new(example("kcat.sh")));
}

/// Checks that the example prints its three records, with partition and offset.
fn greets(mut command: Command) {
    let broker = Broker::start(Options::default());
    command.env("BOOTSTRAP", broker.bootstrap());
    let printed = client::tool(command, "");
    assert_eq!(printed, "0 0 hello 0\n0 1 hello 1\n0 2 hello 2\n");
}

fn example(name: &str) -> std::path::PathBuf {
    deps::root().join("examples").join(name)
}
