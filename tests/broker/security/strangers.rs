//! Floods of connections, core dumps, and new certificates.

use std::io::Write;
use std::net::TcpStream;
use std::os::unix::process::ExitStatusExt;

use kafka_protocol::messages::IncrementalAlterConfigsRequest;

use crate::common::codes::BROKER_RESOURCE;
use crate::common::sasl::{authenticate, log_in};
use crate::common::tls::{TlsStream, certificate};
use crate::common::wire::{Heard, config_change, decode_answer, read_frame};
use crate::common::{Broker, Options, tls, wait_for};
use crate::security::{LIMIT, protected, start};

#[test]
fn silent_connections_lock_nobody_out() {
    let options = protected("SASL_PLAINTEXT")
        .started_by(&["prlimit", "--nofile=400:400"])
        .one_shard();
    let broker = start(options);
    let mut early = log_in(&broker, "admin");
    let mut oldest = broker.connect();
    let connect = |_| TcpStream::connect(broker.address()).expect("it listens");
    let _flood: Vec<_> = (0..400).map(connect).collect();
    assert_eq!(oldest.hear(LIMIT), Heard::Closed);
    // The time limit of a login would close it, too.
    broker.await_log(&["too many connections have not finished"]);
    log_in(&broker, "admin").metadata("a");
    early.metadata("a");
}

#[test]
fn large_logins_share_a_bounded_memory() {
    let password = "x".repeat(30_000);
    let users = format!("a.PlainLoginModule required user_ann=\"{password}\";");
    let options = protected("SASL_PLAINTEXT").one_shard();
    let broker = start(options.set("listener.name.plaintext.plain.sasl.jaas.config", users));
    let log_in = || {
        let mut connection = broker.connect();
        authenticate(&mut connection, "ann", &password);
        connection
    };
    let mut early = log_in();
    let mut flood = [(); 40].map(|()| broker.connect());
    for stranger in &mut flood {
        stranger.send_raw(&500_000_i32.to_be_bytes());
    }
    assert_eq!(flood[0].hear(LIMIT), Heard::Closed);
    broker.await_log(&["a limit is reached, so the oldest unauthenticated connections"]);
    log_in().metadata("a");
    early.metadata("a");
}

#[test]
fn a_broker_with_secrets_dumps_no_core() {
    let options = protected("SASL_SSL").started_by(&[
        "sh",
        "-c",
        "ulimit -c $(ulimit -Hc); exec \"$@\"",
        "sh",
    ]);
    assert!(!start(options).terminate("ABRT").core_dumped());
}

fn connect(broker: &Broker) -> TlsStream {
    let mut stream = tls::connect(broker.address(), "authority.pem", None);
    let handshake = stream.conn.complete_io(&mut stream.sock);
    handshake.expect("a handshake");
    stream
}

/// Sets the keystore of the listener. Returns the error message.
fn set_keystore(broker: &Broker, path: &str, password: &str) -> String {
    set_keystore_settings(broker, [("location", path), ("password", password)])
}

fn set_keystore_settings(broker: &Broker, settings: [(&str, &str); 2]) -> String {
    let [mut resource, second] = settings.map(|(name, value)| {
        let name = format!("listener.name.plaintext.ssl.keystore.{name}");
        config_change(BROKER_RESOURCE, "1", &name, Some(value))
    });
    resource.configs.extend(second.configs);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let frame = broker.connect().frame(1, &request);
    let mut stream = connect(broker);
    stream.write_all(&frame).expect("it is open");
    let frame = read_frame(&mut stream).expect("a response");
    let mut response = decode_answer::<IncrementalAlterConfigsRequest>(1, &frame[4..]);
    let message = response.responses.remove(0).error_message;
    message.unwrap_or_default().to_string()
}

#[test]
fn a_listener_gets_another_keystore_while_it_runs() {
    let options = Options::default()
        .with_protocol("SSL")
        .set("ssl.keystore.location", certificate("broker.pem"));
    let mut broker = start(options);
    // Only the second keystore has the authority in its chain.
    let chain = |broker: &Broker| connect(broker).conn.peer_certificates().map(<[_]>::len);
    for (file, password, part) in [
        ("missing", "", "cannot read"),
        ("broker.p12", "guess", "broker.p12"),
        ("client.pem", "", "ssl.allow.dn.changes"),
    ] {
        let error = set_keystore(&broker, &certificate(file), password);
        assert!(error.contains(part), "{file}: {error}");
    }
    assert_eq!(chain(&broker), Some(1));
    assert_eq!(
        set_keystore(&broker, &certificate("broker.p12"), "secret"),
        ""
    );
    wait_for("the new chain", LIMIT, || {
        chain(&broker).filter(|len| *len == 2)
    });
    broker.kill_and_restart();
    assert_eq!(chain(&broker), Some(2));
}

#[test]
fn reloading_a_rejected_keystore_fails() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let path = file.path().to_str().expect("UTF-8");
    std::fs::copy(certificate("broker.p12"), path).expect("writable");
    let options = Options::default()
        .with_protocol("SSL")
        .set("ssl.keystore.location", certificate("broker.pem"));
    let broker = start(options);
    assert_eq!(set_keystore(&broker, path, "secret"), "");
    wait_for("the new chain", LIMIT, || {
        let chain = connect(&broker).conn.peer_certificates().map(<[_]>::len);
        chain.filter(|len| *len == 2)
    });
    std::fs::write(path, "garbage").expect("writable");
    let error = set_keystore(&broker, path, "secret");
    assert!(error.contains(path), "{error}");
}

#[test]
fn reloading_a_rejected_file_of_pem_settings_fails() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let path = file.path().to_str().expect("UTF-8");
    std::fs::copy(certificate("broker.pem"), path).expect("writable");
    let line = format!("file:{path}");
    let options = Options::default()
        .with_protocol("SSL")
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.key", &line)
        .set("ssl.keystore.certificate.chain", &line);
    let broker = start(options);
    let reload = || set_keystore_settings(&broker, [("key", &line), ("certificate.chain", &line)]);
    assert_eq!(reload(), "");
    std::fs::write(path, "garbage").expect("writable");
    assert_ne!(reload(), "");
}
