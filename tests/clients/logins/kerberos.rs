//! Clients log in with tickets from a real KDC.

use std::fs;
use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;

use bytes::Bytes;
use kafka_protocol::messages::{RequestHeader, SaslAuthenticateRequest};
use kafka_protocol::protocol::{Decodable, HeaderVersion};

use crate::common::broker::{Kind, free_address, ringlog_command};
use crate::common::client::Program;
use crate::common::kdc::{BROKER, Kdc};
use crate::common::sasl::choose;
use crate::common::wire::read_frame;
use crate::common::{Broker, Options, deps, kafka};
use crate::logins::SASL_AUTHENTICATION_FAILED;

const JAAS: &str = "listener.name.plaintext.gssapi.sasl.jaas.config";

/// A listener with Kafka's default mechanism. The rules give the principal `eve` no valid name.
pub fn with_kerberos(kdc: &Kdc) -> Options {
    let environment = kdc.environment().into_iter();
    let environment = environment.map(|(name, value)| format!("{name}={value}"));
    let mut options = Options::default()
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT")
        .set(JAAS, kdc.jaas(BROKER))
        .set(
            "sasl.kerberos.principal.to.local.rules",
            "RULE:[2:$1-$2]/U,RULE:[1:$1@$0](eve.*),DEFAULT",
        )
        .set("delegation.token.secret.key", "the key");
    options.starter = ["env".to_owned()].into_iter().chain(environment).collect();
    options
}

/// Java asks for no proof of the server, unlike librdkafka. The owner of a new token shows as whom it has logged in.
#[test]
fn the_java_client_logs_in_with_kerberos() {
    let kdc = deps::kafka_class_path().and_then(|_| Kdc::start(&[BROKER, "app/one"]));
    let Some(kdc) = kdc else {
        return deps::skip(
            "logins::the_java_client_logs_in",
            "Kafka's jars and krb5kdc",
        );
    };
    let broker = Broker::start_kind(Kind::Ringlog, with_kerberos(&kdc));
    let home = tempfile::tempdir().expect("a temporary directory");
    let config = home.path().join("client.properties");
    let settings = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\nsasl.jaas.config={}\n",
        kdc.jaas("app/one")
    );
    fs::write(&config, settings).expect("a writable directory");
    let output = kafka::tool(&broker, &[], "DelegationTokenCommand")
        .envs(kdc.environment())
        .args([
            "--create",
            "--max-life-time-period",
            "-1",
            "--command-config",
        ])
        .arg(&config)
        .output()
        .expect("java starts");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(
        said.contains("User:APP-ONE"),
        "{output:?}\n{}",
        broker.log()
    );
}

/// Nothing but Java's options names the keytabs and the realm, as on a host of Kafka.
#[test]
fn the_broker_and_commands_take_kerberos_from_kafka_opts() {
    let kdc = deps::on_path("kinit").then(|| Kdc::start(&[BROKER, "ann"]));
    let Some(kdc) = kdc.flatten() else {
        return deps::skip("logins::the_broker_and_commands", "kinit and krb5kdc");
    };
    let home = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| home.path().join(name).display().to_string();
    let jaas = format!(
        "KafkaServer {{ {} }};\nKafkaClient {{ {} }};",
        kdc.jaas(BROKER),
        kdc.jaas("ann")
    );
    fs::write(path("jaas"), jaas).expect("a writable directory");
    let [_, (name, replays), (_, realm)] = &kdc.environment()[..] else {
        panic!("three variables");
    };
    let java = format!("{realm} -Djava.security.auth.login.config={}", path("jaas"));
    let starter = [
        "env",
        &format!("KAFKA_OPTS={java}"),
        &format!("{name}={replays}"),
    ];
    let options = Options::default().with_protocol("SASL_PLAINTEXT");
    let broker = Broker::start_kind(Kind::Ringlog, options.started_by(&starter));
    let run = |java: &str, settings: &str| {
        let settings = format!("security.protocol=SASL_PLAINTEXT\n{settings}");
        fs::write(path("client"), settings).expect("a writable directory");
        let mut command = broker.command(["topic", "--command-config", &path("client")]);
        let command = command
            .env("KAFKA_OPTS", java)
            .env("KRB5CCNAME", path("tickets"));
        let done = command.output().expect("it starts");
        (!done.status.success()).then(|| String::from_utf8_lossy(&done.stderr).into_owned())
    };
    let keytab = kdc.keytab("ann");
    assert_eq!(run(&java, ""), None);
    let kcat = format!("sasl.kerberos.keytab={keytab}\nsasl.kerberos.principal=ann");
    assert_eq!(run(realm, &kcat), None);

    let cached = "sasl.jaas.config=a.Krb5LoginModule required useTicketCache=true;";
    assert!(
        run(realm, cached)
            .expect("no tickets yet")
            .contains("run kinit")
    );
    let mut kinit = Command::new("kinit");
    kinit
        .envs(kdc.environment())
        .args(["-c", &path("tickets"), "-kt", &keytab, "ann"]);
    crate::common::client::tool(kinit, "");
    assert_eq!(run(realm, cached), None);
}

/// kcat, which asks for the metadata as this principal. It gets its tickets with the keytab instead of kinit.
fn kcat(kdc: &Kdc, address: SocketAddr, principal: &str, service: &str) -> Command {
    let mut command = Command::new("kcat");
    command
        .envs(kdc.environment())
        .env("KRB5_CLIENT_KTNAME", kdc.keytab(principal))
        .env("KRB5CCNAME", "MEMORY:tickets")
        .args(["-L", "-m", "100", "-b", &address.to_string()])
        .arg("-Xsecurity.protocol=SASL_PLAINTEXT")
        .arg("-Xsasl.kerberos.min.time.before.relogin=0")
        .arg(format!("-Xsasl.kerberos.service.name={service}"));
    command
}

/// Passes the requests of one connection on to the broker, and returns the messages of its login.
fn eavesdrop(listener: &TcpListener, broker: SocketAddr) -> Vec<Bytes> {
    fn pass(from: &mut TcpStream, to: &mut TcpStream) -> Option<Bytes> {
        let frame = read_frame(from).ok()?;
        to.write_all(&frame).ok()?;
        Some(Bytes::from(frame).slice(4..))
    }
    let (mut client, _) = listener.accept().expect("a client");
    let mut server = TcpStream::connect(broker).expect("the broker listens");
    let mut messages = Vec::new();
    while let Some(mut frame) = pass(&mut client, &mut server) {
        if let [0, 36, 0, version, ..] = frame[..] {
            let version = i16::from(version);
            let of_header = SaslAuthenticateRequest::header_version(version);
            RequestHeader::decode(&mut frame, of_header).expect("a header");
            let request = SaslAuthenticateRequest::decode(&mut frame, version);
            messages.push(request.expect("a request").auth_bytes);
        }
        pass(&mut server, &mut client);
    }
    messages
}

fn first_answer(broker: &Broker, token: &[u8]) -> i16 {
    let mut connection = broker.connect();
    assert_eq!(connection.call(1, &choose("GSSAPI")).error_code, 0);
    let login = SaslAuthenticateRequest::default().with_auth_bytes(token.to_vec().into());
    connection.call(2, &login).error_code
}

#[test]
fn librdkafka_logs_in_with_kerberos_and_others_are_refused() {
    let principals = [BROKER, "other/localhost", "ann", "eve"];
    let Some(kdc) = deps::on_path("kcat")
        .then(|| Kdc::start(&principals))
        .flatten()
    else {
        return deps::skip("logins::librdkafka_logs_in", "kcat and krb5kdc");
    };
    let options = with_kerberos(&kdc).set("connection.failed.authentication.delay.ms", 0);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let (between, address) = (listener.local_addr().expect("a port"), broker.address());
    let eavesdropper = std::thread::spawn(move || eavesdrop(&listener, address));
    let output = kcat(&kdc, between, "ann", "kafka")
        .output()
        .expect("kcat starts");
    assert!(output.status.success(), "{output:?}\n{}", broker.log());
    let messages = eavesdropper.join().expect("it has listened");
    assert_eq!(messages.len(), 3);

    // The replay cache outlasts the broker.
    broker.kill_and_restart();
    let ticket = &messages[0];
    assert_eq!(first_answer(&broker, ticket), SASL_AUTHENTICATION_FAILED);
    broker.await_log(&["Request is a replay"]);

    for (principal, service, reason) in [
        ("eve", "kafka", "must not contain / or @"),
        ("ann", "other", "other/localhost"),
    ] {
        // A restart lets the log have the next refusal at once.
        broker.kill_and_restart();
        let mut command = kcat(&kdc, address, principal, service);
        let _client = Program::start(&mut command, "");
        broker.await_log(&[reason]);
    }

    for at in (0..ticket.len()).step_by(7) {
        let mut damaged = ticket.to_vec();
        damaged[at] ^= 0x81;
        for token in [&damaged[..], &ticket[..at]] {
            assert_eq!(
                first_answer(&broker, token),
                SASL_AUTHENTICATION_FAILED,
                "{at}"
            );
        }
    }
}

#[test]
fn a_keytab_without_the_principal_stops_the_start() {
    let Some(kdc) = Kdc::start(&[BROKER, "ann"]) else {
        return deps::skip("logins::a_keytab_without_the_principal", "krb5kdc");
    };
    let wrong = kdc
        .jaas(BROKER)
        .replace(&kdc.keytab(BROKER), &kdc.keytab("ann"));
    let options = with_kerberos(&kdc).set(JAAS, wrong);
    let home = tempfile::tempdir().expect("a temporary directory");
    let output = ringlog_command(home.path(), free_address(), &options).output();
    let said = String::from_utf8(output.expect("it starts").stderr).expect("text");
    assert!(
        said.contains("cannot use the principal kafka/localhost@TEST.ORG"),
        "{said}"
    );
}
