//! The console changes ACLs, replicas and leaders in a browser.

use serde_json::json;

use super::{CALM, Cluster, LIMIT};
use crate::common::{browser, client, wait_until};

const SETTINGS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
                        super.users=User:ANONYMOUS\nallow.everyone.if.no.acl.found=true\nauto.leader.rebalance.enable=false\n";

#[test]
fn the_browser_changes_acls_replicas_and_leaders() {
    const TEST: &str = "the_browser_changes_acls_replicas_and_leaders";
    let Some(mut command) = browser::walk(TEST, "cluster-changes.js") else {
        return;
    };
    let audit = tempfile::NamedTempFile::new().expect("a temporary file");
    let audit_file = format!("ringlog.audit.file={}\n", audit.path().display());
    let cluster = Cluster::combined(&format!("{CALM}{SETTINGS}{audit_file}"));
    cluster.script(&["up", "3"]);
    for (topic, brokers) in [("pair", "1,2"), ("large", "1"), ("stranded", "3")] {
        cluster.run(&format!("topic create {topic} -p 1 -r 1 min-isr=1"));
        cluster.run(&format!("cluster move {topic} -p 0 --to {brokers} --yes"));
    }
    let filler = format!("{}\n", "x".repeat(500_000)).repeat(8);
    for topic in ["large", "stranded"] {
        assert_eq!(cluster.try_run(&format!("produce {topic}"), &filler).0, 0);
    }
    // The throttle keeps the new replica out of the ISR, so only an unclean election can make it the leader.
    cluster.run("topic set stranded follower.replication.throttled.replicas=*");
    cluster.run("config set --node 2 follower.replication.throttled.rate=1000");
    cluster.run("cluster move stranded -p 0 --to 2 --no-wait --yes");
    cluster.script(&["stop", "3"]);
    wait_until("an offline partition", LIMIT, || {
        cluster.column("cluster moves", "waits_for") == json!([[3]])
    });

    command.env("ADMIN", cluster.admin(1).to_string());
    let bootstrap = format!("127.0.0.1:{}", cluster.port);
    client::run_with(&bootstrap, command, browser::LIMIT, || {});
    assert_eq!(
        cluster.column("acl", "name"),
        json!(["payments", "payments", "shop-"])
    );
    let (_, throttles, _) = cluster.try_run("cluster moves --unthrottle --json", "");
    assert_eq!(throttles.trim(), "[]");
    wait_until("the console's changes in the audit log", LIMIT, || {
        let events = std::fs::read_to_string(audit.path()).expect("readable");
        ["AlterPartitionReassignments", "ElectLeaders"]
            .iter()
            .all(|request| {
                let part = format!(r#""client_id":"ringlog-console","request":"{request}""#);
                events.contains(&part)
            })
    });
}
