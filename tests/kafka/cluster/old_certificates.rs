//! A cluster with the certificates of the usual recipe: X.509 version 1, without the names of hosts.

use super::{Cluster, skips_without_kcat};
use crate::common::deps;
use crate::common::tls::store;

#[test]
fn nodes_accept_certificates_of_version_1() {
    const TEST: &str = "nodes_accept_certificates_of_version_1";
    if deps::skips_long(TEST) || skips_without_kcat(TEST) {
        return;
    }
    let (own, root) = (store("leaf-v1.pem"), store("root.pem"));
    let mut cluster = Cluster::with_two_cores_under_kafka(&format!(
        "listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:SSL\n\
         ssl.client.auth=required\n\
         ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1\n\
         ssl.endpoint.identification.algorithm=\n\
         ssl.keystore.location={own}\n\
         ssl.keystore.type=PEM\n\
         ssl.truststore.location={root}\n\
         ssl.truststore.type=PEM\n\
         default.replication.factor=3\n\
         min.insync.replicas=3\n"
    ));
    cluster.kcat_settings = vec![
        "-Xsecurity.protocol=SSL".to_owned(),
        "-Xssl.endpoint.identification.algorithm=none".to_owned(),
        format!("-Xssl.ca.location={root}"),
        format!("-Xssl.certificate.location={own}"),
        format!("-Xssl.key.location={own}"),
    ];
    cluster.write(0..1_000);
    assert_eq!(cluster.read(), (0..1_000).collect::<Vec<_>>());
}
