//! All nodes log in with tokens, and Kafka's controller follows the groups of a client.

use kafka_protocol::messages::CreateAclsRequest;
use serde_json::json;

use super::*;
use crate::common::codes::TOPIC_AUTHORIZATION_FAILED;
use crate::common::provider::Provider;
use crate::common::sasl::choose;
use crate::common::wire::{acl, batch};

fn settings(provider: &Provider) -> String {
    let (keys, token) = (provider.url("http", "keys"), provider.url("http", "token"));
    let package = "org.apache.kafka.common.security.oauthbearer";
    let of_listeners = ["controller", "plaintext"].map(|listener| {
        let prefix = format!("listener.name.{listener}.oauthbearer.sasl");
        format!(
            "{prefix}.jaas.config={package}.OAuthBearerLoginModule required clientId=node clientSecret=hush;\n\
             {prefix}.server.callback.handler.class={package}.OAuthBearerValidatorCallbackHandler\n\
             {prefix}.login.callback.handler.class={package}.OAuthBearerLoginCallbackHandler\n"
        )
    });
    format!(
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT\n\
         sasl.enabled.mechanisms=OAUTHBEARER\n\
         sasl.mechanism.controller.protocol=OAUTHBEARER\n\
         sasl.mechanism.inter.broker.protocol=OAUTHBEARER\n\
         sasl.oauthbearer.jwks.endpoint.url={keys}\n\
         sasl.oauthbearer.token.endpoint.url={token}\n\
         sasl.oauthbearer.expected.audience=kafka\n\
         sasl.oauthbearer.expected.issuer=id\n\
         ringlog.oauthbearer.groups.claim.name=groups\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:node;Group:root\n{}",
        of_listeners.concat()
    )
}

fn logged_in(cluster: &Cluster, broker: i32, token: &str) -> Connection {
    let mut connection =
        Connection::open(([127, 0, 0, 1], cluster.port + broker as u16 - 1).into());
    assert_eq!(connection.call(1, &choose("OAUTHBEARER")).error_code, 0);
    let message = Bytes::from(format!("n,,\x01auth=Bearer {token}\x01\x01"));
    let answer = connection.call(
        1,
        &SaslAuthenticateRequest::default().with_auth_bytes(message),
    );
    assert_eq!((answer.error_code, answer.auth_bytes.len()), (0, 0));
    connection
}

fn create(connection: &mut Connection, name: &str) -> i16 {
    let request = creation(vec![topics::creatable(name, 1, 2)]);
    connection.call(7, &request).topics[0].error_code
}

#[test]
fn nodes_and_clients_log_in_with_tokens() {
    if deps::skips_without_kafka("nodes_and_clients_log_in_with_tokens") {
        return;
    }
    let provider = Provider::start();
    provider.state().lifetime_seconds = 8;
    let mut cluster = Cluster::stopped_under_kafka(&settings(&provider));
    let urls = ["keys", "token"].map(|page| provider.url("http", page));
    let allowed = format!(
        "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={}",
        urls.join(",")
    );
    cluster.environment = vec![("JDK_JAVA_OPTIONS", allowed)];
    cluster.script(&["up", "2"]);
    let open = |groups: &[&str]| {
        let claims = json!({"groups": groups, "exp": u32::MAX});
        logged_in(&cluster, 1, &provider.token("ann", claims))
    };
    let mut root = open(&["root"]);
    assert_eq!(create(&mut root, "t"), 0);
    let rule = |principal: &str, name: &str, permission| {
        acl(TOPIC_RESOURCE, name, principal)
            .with_operation(2)
            .with_permission_type(permission)
    };
    let acls = vec![
        rule("Group:guests", "own", 2),
        rule("User:ann", "own", 3),
        rule("Group:ops", "ops", 3),
    ];
    let created = root.call(3, &CreateAclsRequest::default().with_creations(acls));
    assert!(created.results.iter().all(|it| it.error_code == 0));
    wait_until("the ACLs at the broker", LIMIT, || {
        create(&mut open(&["ops"]), "ops") == 0
    });
    let denied = create(&mut open(&["guests"]), "own");
    assert_eq!(denied, TOPIC_AUTHORIZATION_FAILED);
    assert_eq!(create(&mut open(&["ops"]), "own"), 0);

    // With `acks=all`, the follower has to fetch, after the first tokens have expired.
    let asked = provider.state().granted.len();
    wait_until("new tokens", LIMIT, || {
        provider.state().granted.len() >= asked + 3
    });
    let leader = root.metadata("t").topics[0].partitions[0].leader_id.0;
    let token = provider.token("node", json!({"exp": u32::MAX}));
    let mut producer = logged_in(&cluster, leader, &token);
    assert_eq!(producer.produce("t", 0, batch(&[b"a"])), (0, 0));
    assert_eq!(
        root.metadata("t").topics[0].partitions[0].isr_nodes.len(),
        2
    );
}
