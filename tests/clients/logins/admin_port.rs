//! The admin port has the certificate, the users and the ACLs of a listener.

use std::fs;

use serde_json::{Value, json};

use crate::common::provider::Provider;
use crate::common::tls::{certificate, certificates};
use crate::common::{Broker, Options, client, deps, wait_until};
use crate::logins::LIMIT;
use crate::logins::console::with_tls;
use crate::logins::oauth::with_groups;

/// `audited` has events that the audit log must have for the admin port.
fn run(options: Options, protocol: &str, tokens: &[(&str, String)], audited: &[&str]) {
    let Some(mut command) = deps::python_client("confluent_kafka", "admin_port.py") else {
        return deps::skip("logins::admin_port", "confluent_kafka");
    };
    let home = tempfile::tempdir().expect("a temporary directory");
    let audit = home.path().join("audit");
    let options = with_tls(options, protocol).set("ringlog.audit.file", audit.display());
    let mut broker = Broker::start(options);
    let admin = broker.admin();
    command
        .arg(protocol)
        .env("ADMIN", admin.to_string())
        .env("CERTIFICATES", certificates())
        .envs(tokens.iter().cloned());
    client::run(&mut broker, command, LIMIT);
    wait_until("the events of the admin port", LIMIT, || {
        let written = fs::read_to_string(&audit).expect("the start creates it");
        let events = written.lines().flat_map(serde_json::from_str::<Value>);
        let events = events.filter(|it| it["listener"] == "admin");
        let summary = |it: Value| {
            let fields = ["event", "principal", "result"].map(|name| it[name].as_str());
            fields.into_iter().flatten().collect::<Vec<_>>().join(" ")
        };
        let events: Vec<String> = events.map(summary).collect();
        let is_there = |expected: &&str| events.iter().any(|it| it == expected);
        audited.iter().all(is_there)
    });
}

#[test]
fn metrics_need_a_login_and_an_acl() {
    let provider = Provider::start();
    let tokens = [
        ("OF_OPS", provider.token("ann", json!({"groups": ["ops"]}))),
        ("OF_NOBODY", provider.token("ann", json!({}))),
        ("EXPIRED", provider.token("admin", json!({"exp": 1}))),
    ];
    let options = with_groups(&provider).set("super.users", "User:admin");
    let audited = [
        "login User:bob OK",
        "login AUTHENTICATION_FAILED",
        "denial User:bob CLUSTER_AUTHORIZATION_FAILED",
    ];
    run(options, "SASL_SSL", &tokens, &audited);
}

#[test]
fn a_certificate_is_a_login() {
    let options = Options::quick_groups()
        .set("ssl.client.auth", "requested")
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.principal.mapping.rules", "RULE:^CN=(.*?),.*$/$1/")
        .with_acls()
        .set("super.users", "User:alice");
    run(options, "SSL", &[], &["login User:alice OK"]);
}
