//! Callers with client certificates. The proxy connects with the broker's certificate, and then impersonates them.

use std::fs;

use kafka_protocol::messages::SaslAuthenticateRequest;
use ringlog::sasl::impersonation;
use serde_json::json;

use super::{Consumer, NOTHING, in_format, options, write};
use crate::common::broker::{Kind, free_address};
use crate::common::cluster::Cluster;
use crate::common::http::Http;
use crate::common::tls::certificate;
use crate::common::wire::Heard;
use crate::common::{Broker, PATIENCE, wait_until};

#[test]
fn a_caller_has_its_own_rights_on_every_broker() {
    let (voter, proxy) = (free_address(), free_address());
    let [keystore, truststore] = ["broker.pem", "authority.pem"].map(certificate);
    let mut cluster = Cluster::empty();
    for id in [1, 2] {
        let (address, secure) = (free_address(), free_address());
        let listeners = format!("listeners=PLAINTEXT://{address},SSL://{secure}");
        let own = match id {
            1 => format!(
                "process.roles=broker,controller\n{listeners},CONTROLLER://{voter}\nringlog.proxy.listeners=https://{proxy}"
            ),
            _ => format!("process.roles=broker\n{listeners}"),
        };
        let settings = format!(
            "{own}\ncontroller.quorum.bootstrap.servers={voter}\nlog.dirs=data\nringlog.audit.file=audit\n\
             listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n\
             ssl.keystore.location={keystore}\nssl.truststore.location={truststore}\nssl.client.auth=required\n\
             ssl.principal.mapping.rules=RULE:^.*CN=([a-z]+).*$/$1/\nringlog.proxy.principals=User:broker\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:ANONYMOUS;User:broker\ngroup.initial.rebalance.delay.ms=0\n\
             offsets.topic.num.partitions=1\noffsets.topic.replication.factor=1\n"
        );
        cluster.add(id, address, &settings);
    }
    cluster.start(&[1, 2]);
    // The leader is not the node of the proxy.
    cluster.create("t", [2], "1");
    let allow = |rest: &str| {
        let (code, said) = cluster.run(1, &format!("acl add --user alice --allow {rest}"));
        assert_eq!(code, 0, "{said}");
    };
    let alice = in_format(&Http::at(proxy).encrypted(Some("client.pem")), "json");
    assert_eq!(alice.get("/topics"), json!([]));
    allow("read --topic t --group g");
    wait_until("the ACL", PATIENCE, || alice.get("/topics") == json!(["t"]));
    let records = json!({"records": [{"value": 1}]});
    alice.refused("POST /topics/t", records.clone(), 40301);
    // The leader itself has denied that.
    wait_until("a denial", PATIENCE, || {
        let audit = fs::read_to_string(cluster.path(2, "audit")).unwrap();
        ["IMPERSONATION", "TOPIC_AUTHORIZATION_FAILED"]
            .iter()
            .all(|part| {
                audit
                    .lines()
                    .any(|it| it.contains(part) && it.contains("User:alice"))
            })
    });
    allow("write --topic t");
    wait_until("the ACL", PATIENCE, || {
        alice.call("POST /topics/t", records.clone()).0 == 200
    });
    write(&alice, 0, &[2]);
    assert_eq!(
        Consumer::new(&alice, "g", json!({})).subscribed().values(2),
        [1, 2]
    );
}

#[test]
fn only_the_listed_certificates_may_impersonate() {
    let options = options()
        .with_protocol("SSL")
        .set("ringlog.proxy.listeners", "https://127.0.0.1:0")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.client.auth", "requested");
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let alice = |broker: &Broker| broker.proxy().encrypted(Some("client.pem"));
    assert!(
        alice(&broker)
            .refused("GET /topics", NOTHING, 40301)
            .contains("ringlog.proxy.principals")
    );
    let mut restart_with = |principals| {
        broker.configure("ringlog.proxy.principals", principals);
        broker.stop_and_restart();
        alice(&broker)
    };
    let said = restart_with("User:other").refused("GET /topics", NOTHING, 50002);
    assert!(
        said.contains("User:O=Ringlog,CN=broker is not in ringlog.proxy.principals"),
        "{said}"
    );
    assert_eq!(
        restart_with("User:other; User:O=Ringlog,CN=broker").get("/topics"),
        json!([])
    );
}

#[test]
fn an_anonymous_client_never_impersonates() {
    let options = options().set("ringlog.proxy.principals", "User:ANONYMOUS");
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    let request =
        SaslAuthenticateRequest::default().with_auth_bytes(impersonation::message("admin").into());
    assert_eq!(connection.call(1, &request).error_code, 58);
    assert_eq!(connection.hear(PATIENCE), Heard::Closed);
}
