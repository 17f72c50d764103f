//! The audit log, `ringlog user`, and what protects a broker from strangers.

mod admin_port;
mod audit;
mod changes;
mod clients;
mod rights;
mod strangers;
mod traces;
mod users;

use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

use crate::common::wire::{Connection, text};
use crate::common::{Broker, Options, deps};

const LIMIT: Duration = Duration::from_secs(60);

fn certificate(file: &str) -> String {
    let path = deps::root().join("tests/certificates").join(file);
    path.display().to_string()
}

/// A listener with logins and ACLs. It is named PLAINTEXT, because that is the only one of a tested broker.
fn protected(protocol: &str) -> Options {
    let users = "a.PlainLoginModule required user_admin=\"secret\" user_ann=\"secret\";";
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    Options::quick_groups()
        .set(
            "listener.security.protocol.map",
            format!("CONTROLLER:PLAINTEXT,PLAINTEXT:{protocol}"),
        )
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .set("listener.name.plaintext.plain.sasl.jaas.config", users)
        .set("authorizer.class.name", authorizer)
        .set("super.users", "User:admin")
}

/// Only Ringlog has what these tests use.
fn start(options: Options) -> Broker {
    Broker::start_kind(crate::common::broker::Kind::Ringlog, options)
}

/// Runs a command without a login, and returns all that it prints.
fn run(broker: &Broker, words: &[&str]) -> String {
    let mut command = Command::new(crate::common::broker::ringlog_binary());
    let command = command
        .args(words)
        .env("RINGLOG_SERVER", broker.bootstrap());
    let done = command.output().expect("it starts");
    String::from_utf8([done.stdout, done.stderr].concat()).expect("text")
}

/// Begins a login with PLAIN. Returns the request that ends it.
fn begin(connection: &mut Connection, user: &str, password: &str) -> SaslAuthenticateRequest {
    let choice = SaslHandshakeRequest::default().with_mechanism(text("PLAIN"));
    assert_eq!(connection.call(1, &choice).error_code, 0);
    let message = Bytes::from(format!("\0{user}\0{password}"));
    SaslAuthenticateRequest::default().with_auth_bytes(message)
}

fn log_in(broker: &Broker, user: &str) -> Connection {
    let mut connection = Connection::open(broker.address());
    let login = begin(&mut connection, user, "secret");
    assert_eq!(connection.call(1, &login).error_code, 0);
    connection
}
