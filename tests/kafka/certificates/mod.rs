//! Certificates, stores and the settings `ssl.*`, held against Kafka's `SslFactory` in real handshakes.
//!
//! Each case runs between two sides of Kafka, and between two of Ringlog. Where both accept it, each also serves the other.

mod cases;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::thread;

use ringlog::certificates::subject;
use ringlog::control::tls::{client_session, server_config, shake_hands};
use ringlog::metadata::config::{BrokerConfig, PeerTls, client_security};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::{Broker, Options, PATIENCE, deps, kafka};
use cases::{CLIENTS, PEERS, SETTINGS, Verdict};

const VERSIONS: [&str; 2] = ["enabled.protocols=TLSv1.2", "enabled.protocols=TLSv1.3"];

type Settings = Vec<(String, String)>;

/// The client's user, or the reason for a refusal.
type Answer = Result<String, String>;

#[test]
fn certificates_and_settings_work_as_with_kafka() {
    const TEST: &str = "certificates_and_settings_work_as_with_kafka";
    if deps::skips_without_kafka(TEST) {
        return;
    }
    let (source, home) = (
        deps::root().join("tests/kafka/certificates"),
        tempfile::tempdir().expect("a directory"),
    );
    let made = Command::new(source.join("make.sh"))
        .current_dir(&home)
        .output()
        .expect("bash");
    assert!(
        made.status.success(),
        "{}",
        String::from_utf8_lossy(&made.stderr)
    );
    let mut java = Java::start(&source.join("Handshakes.java"));
    let keys = |store: &str| store_settings(home.path(), "keystore", store);
    let trust = |store: &str| store_settings(home.path(), "truststore", store);
    let mut faults = Vec::new();
    let mut check = |case: String, server: &[Settings], client: &[Settings], verdict| {
        let fault = compare(&mut java, &server.concat(), &client.concat(), verdict).err();
        faults.extend(fault.map(|why| format!("{case}: {why}")));
    };

    for &(keystore, truststore, verdict) in PEERS {
        let side = |keystore, truststore| [keys(keystore), trust(truststore)].concat();
        // A refusal must come from each side alone.
        let roles = match verdict {
            Verdict::Both | Verdict::Ringlog => vec![(
                "both",
                side(keystore, truststore),
                side(keystore, truststore),
            )],
            _ => vec![
                (
                    "broker",
                    side(keystore, "ca.crt"),
                    side("ec.pem", truststore),
                ),
                (
                    "client",
                    side("ec.pem", truststore),
                    side(keystore, "ca.crt"),
                ),
            ],
        };
        for (role, server, client) in roles {
            for version in VERSIONS {
                let case = format!("{keystore} and {truststore} as {role} with {version}");
                check(
                    case,
                    &[server.clone(), ssl("client.auth=required")],
                    &[client.clone(), ssl(version)],
                    verdict,
                );
            }
        }
    }
    for &(keystore, truststore, verdict) in CLIENTS {
        check(
            format!("the client {keystore} and {truststore}"),
            &[
                keys("ec.pem"),
                trust(truststore),
                ssl("client.auth=required"),
            ],
            &[keys(keystore), trust("ca.crt")],
            verdict,
        );
    }
    for &(keystore, server, client, verdict) in SETTINGS {
        let case = format!("{keystore} with {server}, and a client with {client}");
        check(
            case,
            &[keys(keystore), trust("ca.crt"), ssl(server)],
            &[trust("ca.crt"), ssl(client)],
            verdict,
        );
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));

    let broker = [keys("java8.p12"), trust("secrets.jceks"), ssl(OLD_SETTINGS)].concat();
    the_binary_serves_its_commands(
        home.path(),
        broker,
        [keys("by-middle.pem"), trust("trust.jks")].concat(),
    );
}

const OLD_SETTINGS: &str = "client.auth=required;enabled.protocols=TLSv1.2,TLSv1.1,TLSv1;cipher.suites=TLS_RSA_WITH_AES_256_CBC_SHA";

/// Both sides have certificates of version 1, and that of the broker names its host only in the subject.
fn the_binary_serves_its_commands(home: &Path, settings: Settings, client: Settings) {
    let options = settings
        .iter()
        .fold(Options::default(), |all, (name, value)| {
            all.set(name, value)
        });
    // The third argument is the address of `--listen`.
    let advertise = r#"exec "$0" "$@" --advertise "localhost:${3##*:}""#;
    let options = options.started_by(&["sh", "-c", advertise]);
    let broker = Broker::start_kind(Kind::Ringlog, options.with_protocol("SSL"));
    broker.await_log(&["WARN", "TLSv1.1, TLSv1, which Ringlog does not support"]);
    broker.await_log(&[
        "WARN",
        "TLS_RSA_WITH_AES_256_CBC_SHA, which Ringlog does not support",
    ]);
    let lines: String = client
        .iter()
        .map(|(name, value)| format!("{name}={value}\n"))
        .collect();
    let file = home.join("client.properties");
    std::fs::write(&file, format!("security.protocol=SSL\n{lines}")).expect("a writable directory");
    let said = |host: &str| {
        let server = format!("{host}:{}", broker.address().port());
        let mut command = Command::new(ringlog_binary());
        command.args(["topic", "--timeout", "60", "--server", &server]);
        let done = command
            .env("RINGLOG_COMMAND_CONFIG", &file)
            .output()
            .expect("it starts");
        (
            done.status.success(),
            String::from_utf8_lossy(&done.stderr).into_owned(),
        )
    };
    assert_eq!(said("localhost"), (true, String::new()));
    let (is_served, why) = said("127.0.0.1");
    assert!(
        !is_served && why.contains("it names localhost, but has no subjectAltName 127.0.0.1"),
        "{why}"
    );
    broker.await_log(&["the alert \"certificate unknown\""]);

    let mut old = Command::new("openssl");
    old.args([
        "s_client",
        "-tls1_1",
        "-cipher",
        "DEFAULT:@SECLEVEL=0",
        "-connect",
        &broker.bootstrap(),
    ]);
    assert!(!old.output().expect("openssl").status.success());
    broker.await_log(&["no TLS version in common"]);
}

fn compare(
    java: &mut Java,
    server: &Settings,
    client: &Settings,
    verdict: Verdict,
) -> Result<(), String> {
    let ours = ringlog_server(server).and_then(|server| {
        let client = ringlog_client(client)?;
        shake_hands(&client, "localhost", server.clone()).map_err(|why| why.to_string())?;
        Ok((server, client))
    });
    let theirs = match verdict {
        Verdict::Ringlog => Err(String::new()),
        _ => java
            .serve(server)
            .and_then(|port| java.connect(port, client)),
    };
    match (verdict, theirs, ours) {
        (Verdict::Both, Ok(user), Ok((our_server, our_client))) => {
            let served = serve(our_server, |port| java.connect(port, client));
            let connected = java
                .serve(server)
                .and_then(|port| connect(port, &our_client));
            // Each may choose another one of several keys.
            let has_choice = client.iter().any(|it| it.1.contains("two-keys"));
            let is_same = |it: &Answer| it.as_ref().is_ok_and(|it| has_choice || *it == user);
            match is_same(&served) && is_same(&connected) {
                true => Ok(()),
                false => Err(format!(
                    "Kafka says {user}, Ringlog's listener {served:?}, and its client {connected:?}"
                )),
            }
        }
        (Verdict::Ringlog, _, Ok(_)) => Ok(()),
        (Verdict::Neither(part), Err(_), Err(why))
        | (Verdict::OnlyKafka(part), Ok(_), Err(why))
            if why.contains(part) && !has_debug_form(&why) =>
        {
            Ok(())
        }
        (_, theirs, ours) => Err(format!(
            "not {verdict:?}: Kafka says {theirs:?}, and Ringlog {:?}",
            ours.map(drop)
        )),
    }
}

/// True for `Other(OtherError(..))`, `UnknownIssuer` and their like.
fn has_debug_form(text: &str) -> bool {
    let is_variant = |word: &str| {
        let rest = word
            .strip_prefix(|it: char| it.is_ascii_uppercase())
            .unwrap_or_default();
        rest.starts_with(|it: char| it.is_ascii_lowercase())
            && rest.contains(|it: char| it.is_ascii_uppercase() || it == '(')
    };
    text.contains('{') || text.split(' ').any(is_variant)
}

fn ssl(settings: &str) -> Settings {
    let pairs = settings.split(';').filter_map(|it| it.split_once('='));
    pairs
        .map(|(name, value)| (format!("ssl.{name}"), value.to_owned()))
        .collect()
}

fn store_settings(home: &Path, role: &str, store: &str) -> Settings {
    let (file, more) = store.split_once(';').unwrap_or((store, ""));
    let (kind, password) = match file.rsplit('.').next() {
        Some("p12") => ("PKCS12", "secret"),
        Some("jks") => ("JKS", "secret"),
        Some("jceks") => ("JCEKS", "secret"),
        _ => ("PEM", ""),
    };
    let own = format!(
        "location={};type={kind};password={password};{more}",
        home.join(file).display()
    );
    let setting = |(name, value): (&str, &str)| match name {
        "key" => ("ssl.key.password".to_owned(), value.to_owned()),
        _ => (format!("ssl.{role}.{name}"), value.to_owned()),
    };
    let last: BTreeMap<_, _> = own.split(';').filter_map(|it| it.split_once('=')).collect();
    last.into_iter()
        .filter(|it| !it.1.is_empty())
        .map(setting)
        .collect()
}

fn pairs<'a>(first: (&'a str, &'a str), settings: &'a Settings) -> Vec<(&'a str, &'a str)> {
    let others = settings.iter().map(|(name, value)| (&**name, &**value));
    [first].into_iter().chain(others).collect()
}

fn ringlog_server(settings: &Settings) -> Result<Arc<ServerConfig>, String> {
    let parsed = BrokerConfig::parse(&pairs(("listeners", "SSL://:1"), settings));
    let (config, _) = parsed.map_err(|problems| problems[0].message.clone())?;
    let tls = config.security("SSL").and_then(|it| it.tls.as_ref());
    server_config(tls.expect("a listener with TLS")).map(Arc::new)
}

fn ringlog_client(settings: &Settings) -> Result<PeerTls, String> {
    Ok(
        client_security(&pairs(("security.protocol", "SSL"), settings))?
            .tls
            .expect("TLS"),
    )
}

/// Serves the one connection of `client`, and tells it its user.
fn serve(config: Arc<ServerConfig>, client: impl FnOnce(u16) -> Answer) -> Answer {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    thread::spawn(move || {
        let (mut socket, _) = listener.accept()?;
        socket.set_nodelay(true)?;
        let mut session = ServerConnection::new(config).expect("valid settings");
        while session.is_handshaking() {
            session.complete_io(&mut socket)?;
        }
        let user = session
            .peer_certificates()
            .and_then(|chain| subject(chain.first()?));
        let mut stream = StreamOwned::new(session, socket);
        writeln!(stream, "{}", user.as_deref().unwrap_or("ANONYMOUS"))?;
        stream.flush()
    });
    client(port)
}

fn connect(port: u16, settings: &PeerTls) -> Answer {
    let socket = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
    socket
        .set_read_timeout(Some(PATIENCE))
        .and_then(|()| socket.set_nodelay(true))
        .expect("a socket");
    let session = client_session(settings, "localhost").expect("valid settings");
    let user = BufReader::new(StreamOwned::new(session, socket))
        .lines()
        .next();
    user.ok_or("the server has left")?
        .map_err(|why| why.to_string())
}

/// One JVM for all cases. It ends with its input.
struct Java {
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl Java {
    fn start(program: &Path) -> Java {
        let mut command = kafka::java();
        command.arg("-Dlog4j2.level=OFF").arg(program);
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("Java");
        let answers = BufReader::new(process.stdout.take().expect("a pipe"));
        Java { process, answers }
    }

    fn serve(&mut self, settings: &Settings) -> Result<u16, String> {
        Ok(self.ask("serve", 0, settings)?.parse().expect("a port"))
    }

    fn connect(&mut self, port: u16, settings: &Settings) -> Answer {
        self.ask("connect", port, settings)
    }

    fn ask(&mut self, command: &str, port: u16, settings: &Settings) -> Answer {
        let settings: String = settings
            .iter()
            .map(|(name, value)| format!("\t{name}={value}"))
            .collect();
        let (input, mut answer) = (self.process.stdin.as_mut().expect("a pipe"), String::new());
        input
            .write_all(format!("{command}\t{port}{settings}\n").as_bytes())
            .expect("the JVM runs");
        self.answers.read_line(&mut answer).expect("the JVM runs");
        assert_eq!(answer.pop(), Some('\n'), "the JVM has ended");
        if answer.starts_with("refused") {
            Err(answer)
        } else {
            Ok(answer)
        }
    }
}

impl Drop for Java {
    fn drop(&mut self) {
        // This closes its input first.
        let _ = self.process.wait();
    }
}
