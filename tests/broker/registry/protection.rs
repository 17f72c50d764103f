//! The registry has the certificate, the logins, the ACLs and the audit log of the broker.

use std::fs;
use std::io::Write;
use std::net::TcpListener;
use std::net::TcpStream;

use kafka_protocol::messages::CreateAclsRequest;
use serde_json::{Value, json};

use crate::common::broker::Kind;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::http::Http;
use crate::common::sasl::log_in;
use crate::common::tls::certificate;
use crate::common::wire::acl;
use crate::common::{Broker, Options, refusal};

const READ: i8 = 3;
const WRITE: i8 = 4;
const DELETE: i8 = 6;
const DESCRIBE: i8 = 8;
const ALTER_CONFIGS: i8 = 11;
const NO_LOGIN: u32 = 40101;
const FORBIDDEN: u32 = 40301;

const INT: &str = r#""int""#;
const LONG: &str = r#""long""#;

pub(super) fn protected(protocol: &str) -> Options {
    let users = "a.PlainLoginModule required user_admin=\"secret\" user_ann=\"secret\";";
    Options::default()
        .with_registry()
        .with_protocol(protocol)
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .set("listener.name.plaintext.plain.sasl.jaas.config", users)
        .set("connection.failed.authentication.delay.ms", 0)
        .with_acls()
        .set("super.users", "User:admin;User:alice")
}

fn with_https(protocol: &str) -> Broker {
    let options = protected(protocol)
        .set("ringlog.registry.listeners", "https://127.0.0.1:0")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.principal.mapping.rules", "RULE:^CN=([a-z]+),.*$/$1/")
        .set("ssl.client.auth", "requested");
    Broker::start_kind(Kind::Ringlog, options)
}

/// A broker, and the clients of its super user and of ann.
pub(super) fn start(options: Options) -> (Broker, Http, Http) {
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let [admin, ann] = ["admin", "ann"].map(|it| broker.registry().logged_in(it, "secret"));
    (broker, admin, ann)
}

pub(super) fn rule(broker: &Broker, name: &str, operation: i8, allows: bool) {
    let rule = acl(TOPIC_RESOURCE, name, "User:ann")
        .with_operation(operation)
        .with_permission_type(if allows { 3 } else { 2 });
    let request = CreateAclsRequest::default().with_creations(vec![rule]);
    assert_eq!(
        log_in(broker, "admin").call(2, &request).results[0].error_code,
        0
    );
}

#[test]
fn https_takes_the_passwords_of_the_listener() {
    let broker = with_https("SASL_SSL");
    let https = broker.registry().encrypted(None);
    assert_eq!(https.logged_in("admin", "secret").register("a", INT), 1);
    for stranger in [
        https.clone(),
        https.logged_in("admin", "guess"),
        https.logged_in("nobody", "secret"),
        https.logged_in("admin", ""),
        https.with("authorization", "Basic ???"),
        https.with("authorization", "Bearer secret"),
        broker.registry().encrypted(Some("client.pem")),
    ] {
        for line in [
            "GET /",
            "GET /schemas/ids/1",
            "DELETE /subjects/a",
            "GET /nothing",
        ] {
            stranger.refused(line, Value::Null, NO_LOGIN);
        }
    }
    let plain = broker.registry().logged_in("admin", "secret");
    assert_eq!(
        plain.refused("GET /subjects", Value::Null, 400),
        "This port needs https"
    );
}

#[test]
fn a_certificate_names_the_user() {
    let mut broker = with_https("SSL");
    let client = |broker: &Broker, keystore| broker.registry().encrypted(keystore);
    assert_eq!(client(&broker, Some("client.pem")).register("a", INT), 1);
    // A password counts for nothing on this listener.
    let anonymous = client(&broker, None).logged_in("admin", "secret");
    anonymous.refused("GET /schemas/ids/1", Value::Null, FORBIDDEN);

    broker.configure("ssl.client.auth", "required");
    broker.stop_and_restart();
    for keystore in [None, Some("trust/by-root.pem")] {
        assert!(
            client(&broker, keystore).try_text("GET /", "").is_err(),
            "{keystore:?}"
        );
    }
    assert_eq!(
        client(&broker, Some("client.pem")).get("/subjects"),
        json!(["a"])
    );
}

#[test]
fn each_route_needs_its_permission_on_the_subject_or_its_topic() {
    let (broker, admin, ann) = start(protected("SASL_PLAINTEXT"));
    for (subject, resource, schema) in [
        ("orders-value", "orders", INT),
        ("money", "/subjects/money", LONG),
        (":.test:orders-value", "/subjects/:.test:orders-value", LONG),
    ] {
        admin.register(subject, schema);
        let steps: [(i8, &[&str]); 4] = [
            (
                DESCRIBE,
                &[
                    "GET /subjects/S/versions",
                    "GET /subjects/S/versions/1",
                    "GET /subjects/S/versions/1/schema",
                    "GET /subjects/S/versions/1/referencedby",
                    "GET /subjects/S/metadata",
                    "POST /subjects/S",
                    "POST /compatibility/subjects/S/versions",
                    "POST /compatibility/subjects/S/versions/1",
                    "GET /config/S?defaultToGlobal=true",
                    "GET /mode/S?defaultToGlobal=true",
                ],
            ),
            (WRITE, &["POST /subjects/S/versions"]),
            (
                ALTER_CONFIGS,
                &[
                    "PUT /config/S",
                    "DELETE /config/S",
                    "PUT /mode/S",
                    "DELETE /mode/S",
                ],
            ),
            (
                DELETE,
                &[
                    "DELETE /subjects/S/versions/1",
                    "DELETE /subjects/S?permanent=true",
                ],
            ),
        ];
        let body = json!({"schema": schema, "compatibility": "FULL", "mode": "READWRITE"});
        for (at, (operation, lines)) in steps.iter().enumerate() {
            for line in steps[at..].iter().flat_map(|it| it.1) {
                let why = ann.refused(
                    &line.replace("/S", &format!("/{subject}")),
                    body.clone(),
                    FORBIDDEN,
                );
                assert!(why.contains(&format!("on the subject {subject}")), "{why}");
            }
            rule(&broker, resource, *operation, true);
            for line in *lines {
                ann.ok(&line.replace("/S", &format!("/{subject}")), body.clone());
            }
        }
    }
}

#[test]
fn the_settings_of_contexts_need_the_cluster() {
    let (broker, _, ann) = start(protected("SASL_PLAINTEXT"));
    rule(&broker, "*", ALTER_CONFIGS, true);
    let lines = [
        "PUT /config",
        "DELETE /config",
        "PUT /mode",
        "DELETE /mode",
        "PUT /config/:.test:",
        "PUT /contexts/.test/mode",
        "PUT /config/:.__GLOBAL:",
        "DELETE /contexts/.test",
    ];
    let body = json!({"compatibility": "FULL", "mode": "READWRITE"});
    for line in lines {
        assert!(
            ann.refused(line, body.clone(), FORBIDDEN)
                .contains("on the cluster"),
            "{line}"
        );
    }
    assert_eq!(ann.get("/config")["compatibilityLevel"], "BACKWARD");
    log_in(&broker, "admin").add_cluster_rule("User:ann", ALTER_CONFIGS, true);
    for line in lines {
        ann.ok(line, body.clone());
    }
}

#[test]
fn lists_ids_and_references_show_only_what_the_caller_may_see() {
    let (broker, admin, ann) = start(protected("SASL_PLAINTEXT"));
    let money = json!({"type": "fixed", "name": "Money", "size": 8}).to_string();
    for (subject, schema) in [
        ("hidden", INT),
        ("orders-key", INT),
        ("orders-value", INT),
        ("secret", &money),
    ] {
        admin.register(subject, schema);
    }
    // Read implies Describe, and a denial of either name wins.
    rule(&broker, "orders", READ, true);
    rule(&broker, "/subjects/orders-key", DESCRIBE, false);
    assert_eq!(ann.get("/subjects"), json!(["orders-value"]));
    assert_eq!(ann.get("/schemas/ids/1/subjects"), json!(["orders-value"]));
    assert_eq!(
        ann.get("/schemas/ids/1/versions"),
        json!([{"subject": "orders-value", "version": 1}])
    );
    assert_eq!(ann.get("/schemas").as_array().unwrap().len(), 1);
    assert_eq!(ann.get("/schemas/ids/1")["schema"], INT);
    let guid = admin.get("/schemas/ids/2")["guid"]
        .as_str()
        .unwrap()
        .to_owned();
    for path in [
        "ids/2",
        "ids/2/schema",
        "ids/2/subjects",
        "ids/2/versions",
        "ids/2?subject=orders-value",
        &format!("guids/{guid}"),
        &format!("guids/{guid}/ids"),
    ] {
        let why = ann.refused(&format!("GET /schemas/{path}"), Value::Null, FORBIDDEN);
        assert!(!why.contains("secret"), "{why}");
    }
    // The answer does not tell whether a subject exists.
    ann.refused("GET /subjects/missing/versions", Value::Null, FORBIDDEN);

    rule(&broker, "/subjects/own", WRITE, true);
    let referring = |subject| json!({"schema": r#"["Money"]"#, "references": [{"name": "Money", "subject": subject, "version": 1}]});
    for line in [
        "POST /subjects/own/versions",
        "POST /compatibility/subjects/own/versions",
    ] {
        ann.refused(line, referring("secret"), FORBIDDEN);
        ann.refused(line, referring("missing"), FORBIDDEN);
    }
    admin.ok("PUT /config/own", json!({"alias": "secret"}));
    ann.refused("GET /subjects/own/versions/1", Value::Null, FORBIDDEN);
    admin.ok("DELETE /config/own", Value::Null);
    rule(&broker, "/subjects/secret", DESCRIBE, true);
    ann.ok("POST /subjects/own/versions", referring("secret"));
}

#[test]
fn the_acls_of_a_topic_close_its_subjects_where_the_rest_is_open() {
    let (broker, _, ann) =
        start(protected("SASL_PLAINTEXT").set("allow.everyone.if.no.acl.found", true));
    rule(&broker, "orders", READ, true);
    assert_eq!(ann.register("other-value", INT), 1);
    ann.refused(
        "POST /subjects/orders-value/versions",
        json!({"schema": INT}),
        FORBIDDEN,
    );
}

#[test]
fn the_audit_log_says_who_changed_which_subject() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("audit");
    let options = protected("SASL_PLAINTEXT")
        .set("ringlog.audit.file", file.display())
        .set("ringlog.audit.events", "login,denial,change");
    let (mut broker, admin, ann) = start(options);
    admin.register("a", INT);
    admin.refused(
        "POST /subjects/a/versions",
        json!({"schema": r#""string""#}),
        409,
    );
    ann.refused("DELETE /subjects/a", Value::Null, FORBIDDEN);
    ann.refused("GET /schemas/ids/1", Value::Null, FORBIDDEN);
    ann.logged_in("ann", "guess")
        .refused("GET /", Value::Null, NO_LOGIN);
    admin.ok("PUT /config/b", json!({"alias": "a"}));
    admin.ok("DELETE /subjects/b", Value::Null);
    assert!(broker.terminate("TERM").success());

    let written = fs::read_to_string(file).unwrap();
    let events = written
        .lines()
        .map(|it| serde_json::from_str::<Value>(it).unwrap());
    let events =
        events.filter(|it| it["resource"] == "Subject" || it["result"] == "AUTHENTICATION_FAILED");
    let summary = |event: Value| {
        assert_eq!(event["listener"], "registry", "{event}");
        let fields = ["event", "principal", "request", "name", "result"]
            .iter()
            .filter_map(|it| event[it].as_str());
        Vec::from_iter(fields).join(" ")
    };
    let expected = [
        "change User:admin RegisterSchema a OK",
        "change User:admin RegisterSchema a REFUSED",
        "denial User:ann DeleteSubject a AUTHORIZATION_FAILED",
        "denial User:ann DescribeSchema a AUTHORIZATION_FAILED",
        "login AUTHENTICATION_FAILED",
        "change User:admin AlterSchemaConfig b OK",
        "change User:admin DeleteSubject a OK",
    ];
    assert_eq!(Vec::from_iter(events.map(summary)), expected);
    assert!(!written.contains("secret") && !written.contains("guess"));
}

#[test]
fn pages_of_other_sites_change_nothing() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_registry());
    let page = broker.registry().with("origin", "http://other.example");
    for browser in [
        page.with("sec-fetch-site", "cross-site"),
        page.with("content-type", ""),
        page.with("content-type", "text/plain"),
    ] {
        browser.refused(
            "POST /subjects/a/versions",
            json!({"schema": INT}),
            FORBIDDEN,
        );
    }
    let status = |headers: &str| {
        let mut socket = TcpStream::connect(page.address).unwrap();
        write!(socket, "GET /subjects HTTP/1.0\r\n{headers}\r\n\r\n").unwrap();
        std::io::read_to_string(socket).unwrap()[9..12].to_owned()
    };
    let browser = "user-agent: Mozilla/5.0\r\naccept-language: en";
    assert_eq!(
        status(&format!("host: rebound.example\r\n{browser}")),
        "403"
    );
    assert_eq!(
        status(&format!("host: schema-registry:8081\r\n{browser}")),
        "200"
    );
    assert_eq!(status("host: registry.example\r\nuser-agent: Java"), "200");
    let link = page
        .with("sec-fetch-site", "cross-site")
        .with("sec-fetch-mode", "navigate");
    assert_eq!(link.get("/subjects"), json!([]));
}

#[test]
fn wrong_settings_stop_the_start() {
    let (home, taken) = (
        tempfile::tempdir().unwrap(),
        TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let in_use = format!("listeners=http://{}", taken.local_addr().unwrap());
    for (setting, part) in [
        ("listeners=127.0.0.1:0", "write http://HOST:PORT"),
        ("listeners=https://127.0.0.1:0", "has no certificate"),
        ("listener.name=OTHER", "OTHER is not one of listeners"),
        ("compatibility.level=SIDEWAYS", "must be one of"),
        ("topic=__consumer_offsets", "is an internal topic"),
        (
            &in_use,
            "choose another address in ringlog.registry.listeners",
        ),
    ] {
        let first = if setting.starts_with("listeners=") {
            ""
        } else {
            "ringlog.registry.listeners=http://127.0.0.1:0\n"
        };
        fs::write(
            home.path().join("settings"),
            format!("{first}ringlog.registry.{setting}"),
        )
        .unwrap();
        let said = refusal::refused(home.path(), &["--config", "settings"]);
        assert!(said.contains(part), "{said}");
    }
}
