//! The console's JSON interface acts with the rights of its visitor, and with no others.

use serde_json::json;

use crate::common::broker::Kind;
use crate::common::provider::Provider;
use crate::common::tls::{certificate, certificates};
use crate::common::{Broker, Options, client, deps};
use crate::logins::oauth::with_groups;
use crate::logins::{LIMIT, with_logins};

/// Runs a function of `tests/clients/python/console_api.py`.
fn run(options: Options, scenario: &str, token: &str) {
    run_in("console_api.py", options, scenario, token);
}

fn run_in(program: &str, options: Options, scenario: &str, token: &str) {
    let Some(mut command) = deps::python_client("confluent_kafka", program) else {
        return deps::skip("logins::console", "confluent_kafka");
    };
    let home = tempfile::tempdir().expect("a temporary directory");
    let audit = home.path().join("audit");
    let options = options.set("ringlog.audit.file", audit.display());
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let admin = broker.admin();
    if broker.ready_line().contains("registry=") {
        command.env("REGISTRY", broker.registry().address.to_string());
    }
    command
        .arg(scenario)
        .env("ADMIN", admin.to_string())
        .env("AUDIT", audit)
        .env("TOKEN", token)
        .env("CERTIFICATES", certificates());
    client::run(&mut broker, command, LIMIT);
    assert!(broker.log().contains("the console is at http"));
    assert!(!broker.log().contains("a-password-that-appears-nowhere"));
}

/// The listener and the admin port use this protocol.
pub fn with_tls(options: Options, protocol: &str) -> Options {
    options
        .with_protocol(protocol)
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ringlog.admin.listener.name", "PLAINTEXT")
}

#[test]
fn daily_work() {
    run(Options::quick_groups(), "daily_work", "");
}

#[test]
fn daily_work_with_cores_as_nodes() {
    run(Options::quick_groups().per_core(), "daily_work", "");
}

#[test]
fn strangers_and_other_sites_change_nothing() {
    run(Options::quick_groups(), "strangers", "");
}

#[test]
fn brokers_authorize_and_audit_the_visitor() {
    let provider = Provider::start();
    let token = provider.token("ann", json!({"groups": ["ops"]}));
    let options = with_groups(&provider).set("super.users", "User:admin");
    run(with_tls(options, "SASL_SSL"), "logins", &token);
}

#[test]
fn schemas_of_the_own_registry_follow_the_acls_of_subjects() {
    let options = with_logins().with_acls().set("super.users", "User:admin");
    run(
        with_tls(options, "SASL_SSL").with_registry(),
        "own_schemas",
        "",
    );
}

#[test]
fn schemas_of_another_registry_need_the_right_to_read_its_topic() {
    let options = with_logins().with_acls().set("super.users", "User:admin");
    run(with_tls(options, "SASL_SSL"), "foreign_schemas", "");
}

#[test]
fn changes_have_a_plan_need_the_permission_and_are_audited() {
    let options = with_logins().with_acls().set("super.users", "User:admin");
    let options = with_tls(options, "SASL_SSL").with_registry();
    let options = options.set("ringlog.audit.topic", "audit-log");
    run_in("console_changes.py", options, "changes", "");
}

#[test]
fn records_are_produced_with_a_schema_and_found_by_their_decoded_values() {
    let options = Options::quick_groups().with_registry();
    run_in("console_changes.py", options, "decoded_records", "");
}

#[test]
fn schemas_of_another_registry_are_used_but_not_changed() {
    run_in(
        "console_changes.py",
        Options::quick_groups(),
        "foreign_registry",
        "",
    );
}

#[test]
fn the_console_never_borrows_the_brokers_certificate() {
    let options = with_tls(Options::quick_groups(), "SSL")
        .set("ssl.client.auth", "required")
        .set("ssl.truststore.location", certificate("authority.pem"));
    run(options, "without_cluster", "");
}

#[test]
fn a_protected_listener_closes_the_console() {
    run(with_logins(), "without_login", "");
}
