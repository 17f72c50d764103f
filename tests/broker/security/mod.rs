//! The audit log, `ringlog user`, and what protects a broker from strangers.

mod admin_port;
mod advice;
mod audit;
mod changes;
mod clients;
mod files;
mod generated;
mod http_ports;
mod kubernetes;
mod renewal;
mod rights;
mod strangers;
mod traces;
mod users;

use std::time::Duration;

use crate::common::tls::certificate;
use crate::common::{Broker, Options};

const LIMIT: Duration = Duration::from_secs(60);

/// A listener with logins and ACLs.
fn protected(protocol: &str) -> Options {
    let users = "a.PlainLoginModule required user_admin=\"secret\" user_ann=\"secret\";";
    Options::quick_groups()
        .with_protocol(protocol)
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .set("listener.name.plaintext.plain.sasl.jaas.config", users)
        .with_acls()
        .set("super.users", "User:admin")
}

/// Only Ringlog has what these tests use.
fn start(options: Options) -> Broker {
    Broker::start_kind(crate::common::broker::Kind::Ringlog, options)
}

/// Runs a command without a login, and returns all that it prints.
fn run(broker: &Broker, words: &[&str]) -> String {
    let done = broker.command(words.iter().copied()).output();
    let done = done.expect("it starts");
    String::from_utf8([done.stdout, done.stderr].concat()).expect("text")
}
