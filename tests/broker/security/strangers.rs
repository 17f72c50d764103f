//! Floods of connections, core dumps, and new certificates.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::process::ExitStatusExt;

use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use ringlog::control::tls::client_session;
use ringlog::metadata::config::client_security;
use rustls::{ClientConnection, StreamOwned};

use crate::common::wire::{Connection, Heard, decode_answer, text};
use crate::common::{Broker, Options, wait_for};
use crate::security::{LIMIT, begin, certificate, log_in, protected, start};

#[test]
fn silent_connections_lock_nobody_out() {
    let mut options = protected("SASL_PLAINTEXT").started_by(&["prlimit", "--nofile=400:400"]);
    options.shards = 1;
    let broker = start(options);
    let mut early = log_in(&broker, "admin");
    let mut oldest = Connection::open(broker.address());
    let connect = |_| TcpStream::connect(broker.address()).expect("it listens");
    let _flood: Vec<_> = (0..400).map(connect).collect();
    assert_eq!(oldest.hear(LIMIT), Heard::Closed);
    log_in(&broker, "admin").metadata("a");
    early.metadata("a");
}

#[test]
fn large_logins_share_a_bounded_memory() {
    let password = "x".repeat(30_000);
    let users = format!("a.PlainLoginModule required user_ann=\"{password}\";");
    let mut options = protected("SASL_PLAINTEXT");
    options = options.set("listener.name.plaintext.plain.sasl.jaas.config", users);
    options.shards = 1;
    let broker = start(options);
    let log_in = || {
        let mut connection = Connection::open(broker.address());
        let login = begin(&mut connection, "ann", &password);
        assert_eq!(connection.call(1, &login).error_code, 0);
        connection
    };
    let mut early = log_in();
    let mut flood = [(); 40].map(|()| Connection::open(broker.address()));
    for stranger in &mut flood {
        stranger.send_raw(&500_000_i32.to_be_bytes());
    }
    assert_eq!(flood[0].hear(LIMIT), Heard::Closed);
    wait_for("the report", LIMIT, || {
        let report = "a limit is reached, so the oldest unfinished logins";
        broker.log().contains(report).then_some(())
    });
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

fn connect(broker: &Broker) -> StreamOwned<ClientConnection, TcpStream> {
    let authority = certificate("authority.pem");
    let settings = [
        ("security.protocol", "SSL"),
        ("ssl.truststore.location", &authority),
    ];
    let tls = client_security(&settings).expect("valid").tls.expect("TLS");
    let mut session = client_session(&tls, "localhost").expect("readable");
    let mut socket = TcpStream::connect(broker.address()).expect("it listens");
    socket.set_read_timeout(Some(LIMIT)).expect("a socket");
    session.complete_io(&mut socket).expect("a handshake");
    StreamOwned::new(session, socket)
}

/// Sets the keystore of the listener. Returns the error message.
fn set_keystore(broker: &Broker, file: &str, password: &str) -> String {
    let set = |(name, value): (&str, &str)| {
        AlterableConfig::default()
            .with_name(text(&format!(
                "listener.name.plaintext.ssl.keystore.{name}"
            )))
            .with_value(Some(text(value)))
    };
    let settings = [("location", &*certificate(file)), ("password", password)].map(set);
    let resource = AlterConfigsResource::default()
        .with_resource_type(4)
        .with_resource_name(text("1"))
        .with_configs(settings.to_vec());
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let frame = Connection::open(broker.address()).frame(1, &request);
    let (mut stream, mut length) = (connect(broker), [0; 4]);
    stream.write_all(&frame).expect("it is open");
    stream.read_exact(&mut length).expect("a response");
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).expect("a response");
    let mut response = decode_answer::<IncrementalAlterConfigsRequest>(1, &frame);
    let message = response.responses.remove(0).error_message;
    message.unwrap_or_default().to_string()
}

#[test]
fn a_listener_gets_another_keystore_while_it_runs() {
    let options = Options::default()
        .set(
            "listener.security.protocol.map",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL",
        )
        .set("ssl.keystore.location", certificate("broker.pem"));
    let mut broker = start(options);
    // Only the second keystore has the authority in its chain.
    let chain = |broker: &Broker| connect(broker).conn.peer_certificates().map(<[_]>::len);
    for (file, password, part) in [
        ("missing", "", "cannot read"),
        ("broker.p12", "guess", "broker.p12"),
        ("client.pem", "", "ssl.allow.dn.changes"),
    ] {
        let error = set_keystore(&broker, file, password);
        assert!(error.contains(part), "{file}: {error}");
    }
    assert_eq!(chain(&broker), Some(1));
    assert_eq!(set_keystore(&broker, "broker.p12", "secret"), "");
    wait_for("the new chain", LIMIT, || {
        chain(&broker).filter(|len| *len == 2)
    });
    broker.kill();
    broker.restart();
    assert_eq!(chain(&broker), Some(2));
}
