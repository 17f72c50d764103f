//! Nodes that log in with Kerberos, and delegation tokens from Kafka's controller.

use kafka_protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};

use crate::cluster::{Cluster, LIMIT};
use crate::common::kdc::{BROKER, Kdc};
use crate::common::wire::batch;
use crate::common::{deps, wait_until};

#[test]
fn nodes_log_in_with_kerberos_and_share_tokens() {
    let Some(kdc) = deps::kafka_class_path().and_then(|_| Kdc::start(&[BROKER])) else {
        let test = "nodes_log_in_with_kerberos_and_share_tokens";
        return deps::skip(test, "Java with Kafka's jars, and krb5kdc");
    };
    let jaas = kdc.jaas(BROKER);
    let mut cluster = Cluster::stopped_under_kafka(&format!(
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT\n\
         sasl.kerberos.service.name=kafka\n\
         listener.name.controller.gssapi.sasl.jaas.config={jaas}\n\
         listener.name.plaintext.gssapi.sasl.jaas.config={jaas}\n\
         listener.name.plaintext.sasl.enabled.mechanisms=GSSAPI,PLAIN\n\
         listener.name.plaintext.plain.sasl.jaas.config=\
         org.apache.kafka.common.security.plain.PlainLoginModule required user_node=\"secret\";\n\
         delegation.token.secret.key=the key\n\
         min.insync.replicas=3\n"
    ));
    cluster.environment = kdc.environment();
    cluster.script(&["up", "3"]);
    cluster.create_topic();
    // `acks=all` proves that the followers have logged in at their leader.
    wait_until("an acknowledgement", LIMIT, || {
        let mut leader = cluster.connect(cluster.partition(1).0 as u16);
        leader.produce("t", 0, batch(&[b"a"])).0 == 0
    });

    let token = cluster
        .connect(1)
        .call(3, &CreateDelegationTokenRequest::default());
    assert_eq!(
        (token.error_code, token.principal_name.as_str()),
        (0, "node")
    );
    let hmacs = || {
        let all = DescribeDelegationTokenRequest::default().with_owners(None);
        let tokens = cluster.connect(2).call(3, &all).tokens;
        tokens.into_iter().map(|it| it.hmac).collect::<Vec<_>>()
    };
    let hmac = token.hmac;
    wait_until("the token", LIMIT, || hmacs().contains(&hmac));
    let renewal = RenewDelegationTokenRequest::default().with_hmac(hmac.clone());
    wait_until("the renewal", LIMIT, || {
        cluster.connect(3).call(2, &renewal).error_code == 0
    });
    let removal = ExpireDelegationTokenRequest::default()
        .with_hmac(hmac)
        .with_expiry_time_period_ms(-1);
    assert_eq!(cluster.connect(3).call(2, &removal).error_code, 0);
    wait_until("the removal", LIMIT, || hmacs().is_empty());
}
