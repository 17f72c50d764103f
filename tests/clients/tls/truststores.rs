//! Each user of a truststore lets only its authorities sign. `crates/net/src/tls/tests.rs` has all kinds of entries.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use ringlog::control::tls::client_session;
use ringlog::metadata::config::{Keystore, PeerTls, Place};

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::refusal::refused;
use crate::common::tls::store;
use crate::common::{Broker, Options};
use crate::tls::{LIMIT, with_tls};

const PASSWORD: &str = "secret";
const REFUSED: &str = "was rejected: ";

/// The truststore, the peer's keystore, and whether the peer is accepted.
const CASES: [(&str, &str, bool); 4] = [
    ("root.pem", "by-root.pem", true),
    ("leaf.pem", "leaf.pem", true),
    ("leaf.pem", "by-leaf.pem", false),
    ("chain.p12", "by-root.pem", false),
];

/// The listener and the admin port show the same certificate.
fn showing(keystore: &str) -> Options {
    with_tls("SSL")
        .set("ssl.keystore.location", store(keystore))
        .set("ssl.keystore.password", PASSWORD)
        .set("ringlog.admin.listener.name", "PLAINTEXT")
}

/// The response of the admin port to a client with this keystore, or the error of its connection.
fn metrics(broker: &Broker, keystore: &str) -> String {
    let pem = |name| Keystore {
        place: Place::File(store(name)),
        password: Default::default(),
        key_password: None,
    };
    let settings = PeerTls {
        identity: Some(pem(keystore)),
        authorities: pem("root.pem"),
        own: None,
        checks_host: true,
        versions: vec!["TLSv1.3".to_owned()],
        suites: Vec::new(),
    };
    let session = client_session(&settings, "localhost").expect("valid settings");
    let socket = TcpStream::connect(broker.admin()).expect("it listens");
    socket.set_read_timeout(Some(LIMIT)).expect("a socket");
    let (mut stream, mut status) = (rustls::StreamOwned::new(session, socket), [0; 12]);
    let sent = stream.write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n");
    match sent.and_then(|()| stream.read_exact(&mut status)) {
        Ok(()) => String::from_utf8_lossy(&status).into_owned(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn the_admin_port_verifies_its_clients() {
    for (trusted, peer, is_accepted) in CASES {
        let options = showing("chain.p12")
            .set("ssl.client.auth", "required")
            .set("ssl.truststore.location", store(trusted))
            .set("ssl.truststore.password", PASSWORD);
        let said = metrics(&Broker::start_kind(Kind::Ringlog, options), peer);
        let is_served = said == "HTTP/1.0 200";
        assert_eq!(is_served, is_accepted, "{trusted} {peer}: {said}");
    }
}

#[test]
fn the_environment_names_the_default_truststore() {
    let jks = store("entry.jks");
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, format!("-Djavax.net.ssl.trustStore={jks}")).unwrap();
    let path = file.path().display();
    for variables in [
        format!("KAFKA_OPTS=-Djavax.net.ssl.trustStore={jks}"),
        format!("KAFKA_OPTS=\"-Da=$(printf '\\374') -Djavax.net.ssl.trustStore={jks}\""),
        format!("KAFKA_OPTS_FILE={path} ALLOW_PLAINTEXT_LISTENER=yes"),
    ] {
        let options = showing("chain.p12").set("ssl.client.auth", "required");
        let script = format!("exec env {variables} \"$@\"");
        let options = options.started_by(&["sh", "-c", &script, "sh"]);
        let broker = Broker::start_kind(Kind::Ringlog, options);
        assert_eq!(metrics(&broker, "by-root.pem"), "HTTP/1.0 200");
        assert!(
            metrics(&broker, "keytool.pem").contains("alert"),
            "{variables}"
        );
    }
}

#[test]
fn the_cas_of_the_system_verify_no_clients() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = home.path().join("server.properties");
    for wanted in ["required", "requested"] {
        let settings = format!(
            "listeners=SSL://127.0.0.1:0\nssl.client.auth={wanted}\nssl.keystore.location={}\n\
             ssl.keystore.password={PASSWORD}\n",
            store("chain.p12")
        );
        fs::write(&file, settings).expect("a writable file");
        let said = refused(home.path(), &["--config", &file.to_string_lossy()]);
        assert!(said.contains("set ssl.truststore.location"), "{said}");
    }
}

#[test]
fn commands_verify_the_broker() {
    for (trusted, peer, is_accepted) in CASES {
        let broker = Broker::start_kind(Kind::Ringlog, showing(peer));
        let config = tempfile::NamedTempFile::new().expect("a temporary file");
        let settings = format!(
            "security.protocol=SSL\nssl.truststore.location={}\nssl.truststore.password={PASSWORD}\n\
             ssl.endpoint.identification.algorithm=\n",
            store(trusted)
        );
        fs::write(&config, settings).expect("a writable file");
        let done = Command::new(ringlog_binary())
            .args(["topic", "--server", &broker.bootstrap(), "--timeout", "60"])
            .env("RINGLOG_COMMAND_CONFIG", config.path())
            .output()
            .expect("it starts");
        let said = String::from_utf8_lossy(&done.stderr);
        assert_eq!(
            (done.status.success(), said.contains(REFUSED)),
            (is_accepted, !is_accepted),
            "{trusted} {peer}: {said}"
        );
    }
}

/// An admin port stands in for the provider. It has no keys, but says so only after the handshake.
#[test]
fn the_broker_verifies_its_identity_provider() {
    for (trusted, peer, is_accepted) in CASES {
        let provider = Broker::start_kind(Kind::Ringlog, showing(peer));
        let port = provider.admin().port();
        let settings = format!(
            "listeners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=OAUTHBEARER\n\
             sasl.oauthbearer.jwks.endpoint.url=https://localhost:{port}/keys\n\
             sasl.oauthbearer.expected.audience=kafka\nsasl.oauthbearer.expected.issuer=id\n\
             sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=200\n\
             listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=\
             org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
             ssl.truststore.location={:?} ssl.truststore.password={PASSWORD:?};\n",
            store(trusted)
        );
        let home = tempfile::tempdir().expect("a temporary directory");
        fs::write(home.path().join("settings"), settings).expect("a writable directory");
        let said = refused(home.path(), &["--config", "settings"]);
        let expected = match is_accepted {
            true => "it responded with 404",
            false => REFUSED,
        };
        assert!(said.contains(expected), "{trusted} {peer}: {said}");
    }
}
