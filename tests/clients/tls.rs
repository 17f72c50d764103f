//! Connections with TLS, and clients that prove with a certificate who they are.

mod truststores;

use std::fs;
use std::io::Read;
use std::time::Duration;

use crate::common::tls::{certificate, certificates};
use crate::common::wire::Heard;
use crate::common::{Broker, Options, client, deps, is_ringlog, kafka, wait_until};

/// The time limit of a client program.
const LIMIT: Duration = Duration::from_secs(120);

fn with_tls(protocol: &str) -> Options {
    Options::quick_groups().with_protocol(protocol)
}

#[test]
fn python_clients_connect_with_certificates() {
    let Some(mut command) = deps::python_client("confluent_kafka, kafka", "tls.py") else {
        return deps::skip("tls::python_clients", "Python's clients");
    };
    let options = with_tls("SSL")
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ssl.truststore.type", "PEM")
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.client.auth", "required")
        // So a response of some 100 KB does not fit.
        .set("socket.send.buffer.bytes", 16 * 1024)
        .set("ssl.principal.mapping.rules", "RULE:^CN=(alice),.*$/$1/");
    command.env("CERTIFICATES", certificates());
    client::run(&mut Broker::start(options), command, LIMIT);
}

#[test]
fn java_clients_connect() {
    if deps::skips_without_kafka("tls::java_clients") {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let config = home.path().join("client.properties");
    let trust = certificate("authority.p12");
    let text = format!(
        "security.protocol=SSL\nssl.truststore.location={trust}\nssl.truststore.password=secret\n"
    );
    fs::write(&config, text).expect("a writable directory");
    for keystore in ["broker.p12", "broker.jks"] {
        let options = with_tls("SSL")
            .set("ssl.keystore.location", certificate(keystore))
            .set("ssl.keystore.password", "secret");
        let broker = Broker::start(options);
        let mut command = kafka::tool(&broker, &[], "TopicCommand");
        command
            .arg("--command-config")
            .arg(&config)
            .args(["--create", "--topic", "sealed"]);
        let said = client::tool(command, "");
        assert!(said.contains("Created topic sealed."), "{keystore}: {said}");
    }
}

#[test]
fn clients_without_tls_are_refused() {
    let options = with_tls("SSL").set("ssl.keystore.type", "PEM");
    let broker = Broker::start(options.set("ssl.keystore.location", certificate("broker.pem")));
    let mut plain = broker.connect();
    plain.send_raw(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 9, 0, 0]);
    // The broker may send an alert first.
    let mut rest = Vec::new();
    let _ = plain.stream().read_to_end(&mut rest);
    assert!(rest.len() < 20, "{rest:?}");
    assert_eq!(plain.hear(LIMIT), Heard::Closed);
}

#[test]
fn a_renewed_certificate_needs_no_restart() {
    if !deps::on_path("openssl") || !is_ringlog() {
        return deps::skip("tls::a_renewed_certificate", "openssl");
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let keystore = home.path().join("keystore.pem");
    fs::copy(certificates().join("broker.pem"), &keystore).expect("a writable directory");
    let options = with_tls("SSL").set("ssl.keystore.location", keystore.display());
    let broker = Broker::start(options);
    let shown = || {
        let mut command = std::process::Command::new("openssl");
        command.args(["s_client", "-connect", &broker.bootstrap()]);
        client::tool(command, "")
    };
    assert!(shown().contains("CN = broker"), "{}", shown());
    fs::write(&keystore, "half of a").expect("a writable directory");
    broker.await_log(&["keeps the old ones"]);
    assert!(shown().contains("CN = broker"));
    // The same certificate, with the CA in its chain.
    let chain = ["broker.pem", "authority.pem"]
        .map(|it| fs::read(certificates().join(it)).expect("readable"));
    fs::write(&keystore, chain.concat()).expect("a writable directory");
    wait_until("the longer chain", LIMIT, || shown().contains(" 1 s:"));
}
