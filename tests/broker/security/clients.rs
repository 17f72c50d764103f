//! franz-go and kafkajs log in with each mechanism, and show why they are refused. `tests/clients/logins.rs` has the other clients.

use std::process::Command;

use crate::common::broker::ringlog_binary;
use crate::common::tls::certificate;
use crate::common::{client, deps};
use crate::security::{protected, start};

/// `program` takes a mechanism, a user, a password and a topic.
fn log_in_with(program: impl Fn() -> Command, denial: &str) {
    let home = tempfile::tempdir().expect("a temporary directory");
    let data = home.path().join("data").display().to_string();
    let mut add = Command::new(ringlog_binary());
    add.args(["user", "add", "ann", "--can-write", "orders"]);
    add.args(["--password-file", "-", "--data-dir", &data]);
    client::tool(add, "secret");
    let options = protected("SASL_SSL").set("log.dirs", &data);
    let broker = start(options.set(
        "sasl.enabled.mechanisms",
        "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    ));
    let create = crate::security::users::run(
        home.path(),
        &broker.bootstrap(),
        ("admin", "secret"),
        "topic create orders",
    );
    assert!(create.contains("LEADER"), "{create}");
    for (login, expected) in [
        ("PLAIN ann secret orders", "written"),
        ("SCRAM-SHA-256 ann secret orders", "written"),
        ("SCRAM-SHA-512 ann secret orders", "written"),
        ("PLAIN ann guess orders", "Invalid username or password"),
        ("SCRAM-SHA-256 ann guess orders", "invalid credentials"),
        ("SCRAM-SHA-512 bob secret orders", "invalid credentials"),
        ("SCRAM-SHA-512 ann secret other", denial),
    ] {
        let mut command = program();
        command
            .args(login.split(' '))
            .env("BOOTSTRAP", broker.bootstrap())
            .env("SSL_CERT_FILE", certificate("authority.pem"))
            .env("NODE_EXTRA_CA_CERTS", certificate("authority.pem"));
        let said = client::tool(command, "");
        assert!(said.contains(expected), "{login}: {said}");
    }
}

#[test]
fn franz_go() {
    let Some(path) = deps::installed("bin/franz-go") else {
        return deps::skip("security::franz_go", "the Go toolchain");
    };
    let program = || {
        let mut command = Command::new(&path);
        command.arg("login");
        command
    };
    log_in_with(program, "TOPIC_AUTHORIZATION_FAILED");
}

#[test]
fn kafkajs() {
    if deps::kafkajs("login.js").is_none() {
        return deps::skip("security::kafkajs", "Node and kafkajs");
    }
    let program = || deps::kafkajs("login.js").expect("it was there");
    log_in_with(program, "Not authorized to access topics");
}
