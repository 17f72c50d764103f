//! The commands and the console's pages about the process, on an admin port with TLS, logins and ACLs.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::common::broker::ringlog_binary;
use crate::common::node::Visitor;
use crate::common::tls::certificate;
use crate::common::{Broker, client, wait_for};
use crate::security::users::run;
use crate::security::{LIMIT, protected, start};

const ADMIN: (&str, &str) = ("admin", "secret");

fn broker() -> Broker {
    let options = protected("SASL_SSL").set("ringlog.admin.listener.name", "PLAINTEXT");
    start(options.set("ssl.truststore.location", certificate("authority.pem")))
}

#[test]
fn top_the_bundle_and_bench_log_in() {
    let (home, broker) = (tempfile::tempdir().expect("a directory"), broker());
    let (home, server) = (home.path(), broker.bootstrap());
    let admin = broker.admin();
    let top = format!("top --interval 1 --admin {admin}");
    let screen = run(home, &server, ADMIN, &top);
    assert!(screen.contains("fdatasync"), "{screen}");
    // The image has such an address in RINGLOG_ADMIN, and no certificate names it.
    let top = format!("top --interval 1 --admin 0.0.0.0:{}", admin.port());
    let screen = run(home, &server, ADMIN, &top);
    assert!(screen.contains("fdatasync"), "{screen}");

    let command = |line: String| {
        let mut command = Command::new(ringlog_binary());
        command.current_dir(home).args(line.split(' '));
        command.args(["--command-config", "client"]);
        client::tool(command, "")
    };
    command(format!(
        "debug bundle -o bundle -s {server} --admin {admin}"
    ));
    let bundle = fs::read_to_string(home.join("bundle")).expect("a file");
    assert!(bundle.contains("ringlog_build_info") && bundle.contains("offline partitions"));
    let result = command(format!(
        "bench e2e --bootstrap-server {server} --records 50 --record-size 100000 --verify --json"
    ));
    let result = result
        .lines()
        .flat_map(serde_json::from_str::<Value>)
        .next();
    assert_eq!(result.expect("JSON")["totals"]["end-to-end"]["records"], 50);
}

#[test]
fn the_console_has_the_rights_of_its_user_and_shows_denials() {
    let (home, broker) = (tempfile::tempdir().expect("a directory"), broker());
    let run = |user, line| run(home.path(), &broker.bootstrap(), user, line);
    fs::write(home.path().join("password"), "a long password").expect("a directory");
    run(ADMIN, "user add shop --password-file password");
    run(("shop", "a long password"), "topic create orders");
    run(("shop", "guess"), "topic");
    let mut stranger = broker.connect();
    stranger.send_raw(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff]);

    let admin = Visitor(&broker, Some("admin:secret"));
    let denial = admin.refusal("Create+on+Topic+orders");
    let names = ["kind", "user", "request"].map(|name| &denial[name]);
    assert_eq!(names, ["authorization", "User:shop", "CreateTopics"]);
    assert_eq!(admin.refusal("authentication+failed")["kind"], "login");
    assert_eq!(admin.refusal("security.protocol")["kind"], "tls");

    let shop = Visitor(&broker, Some("shop:a long password"));
    for path in ["clients", "clients/refusals", "shards", "host", "bench"] {
        assert_eq!(shop.call(path, None).0, 403, "{path}");
    }
    let options = json!({"seconds": 1, "rate": 100});
    for path in ["bench", "bench/stop"] {
        assert_eq!(shop.call(path, Some(options.clone())).0, 403, "{path}");
    }
    assert_eq!(admin.call("bench", Some(options)).0, 200);
    let run = admin.ended_run();
    assert_eq!(run["state"], "done", "{run}");
}

#[test]
fn a_strangers_long_name_does_not_fill_the_log() {
    let (broker, login) = (broker(), format!("{}:guess", "a".repeat(20_000)));
    let stranger = Visitor(&broker, Some(&login));
    assert_eq!(stranger.call("clients", None).0, 401);
    let line = wait_for("the refusal in the log", LIMIT, || {
        let log = broker.log();
        let mut lines = log.lines();
        let line = lines.find(|line| line.ends_with("or its password is wrong host=127.0.0.1"));
        line.map(str::to_owned)
    });
    assert!(line.len() < 500, "{} bytes", line.len());
}
