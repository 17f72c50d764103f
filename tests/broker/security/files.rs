//! Brokers and commands with the files that users of Kafka have: JAAS files, providers, and both readings of letters outside ASCII.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::common::broker::ringlog_binary;
use crate::common::sasl::authenticate;
use crate::common::tls::certificate;
use crate::common::{Broker, Options};
use crate::security::start;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const USERS: &str = "listener.name.plaintext.plain.sasl.jaas.config";
const PROVIDERS: &str = "org.apache.kafka.common.config.provider";
const LOGIN: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n";

/// `crème` as Java reads it from a file in UTF-8.
const GARBLED: &str = "crÃ¨me";

fn with_logins() -> Options {
    let options = Options::default()
        .one_shard()
        .with_protocol("SASL_PLAINTEXT");
    options.set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
}

/// Runs a command with this file for `--command-config`. Returns its output, or its error.
fn run(broker: &Broker, home: &Path, file: impl AsRef<[u8]>, line: &str) -> Result<String, String> {
    fs::write(home.join("client"), file).expect("a writable directory");
    let mut command = broker.command(line.split(' '));
    command
        .current_dir(home)
        .args(["--command-config", "client"]);
    command.env("KAFKA_OPTS", "-Djava.security.auth.login.config=jaas");
    let done = command.env("BOB", "builder").output().expect("it starts");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    match done.status.success() {
        true => Ok(text(done.stdout)),
        false => Err(text(done.stderr)),
    }
}

#[test]
fn a_client_file_without_credentials_is_told_to_add_them() {
    let home = tempfile::tempdir().expect("a directory");
    let users = format!("{MODULE} user_bob=\"builder\";");
    let broker = start(with_logins().set(USERS, &users));
    let error = run(
        &broker,
        home.path(),
        "security.protocol=PLAINTEXT\n",
        "topic",
    )
    .unwrap_err();
    assert!(error.contains("if the listener requires SASL"), "{error}");
}

#[test]
fn a_jaas_file_serves_the_broker_and_every_kind_of_client_file_logs_in() {
    let home = tempfile::tempdir().expect("a directory");
    let (home, bob) = (home.path(), "username=\"bob\" password=\"builder\";");
    let jaas = format!(
        "\u{feff}// All users.\r\nKafkaServer {{\r\n {MODULE}\r\n /* new */ user_bob=\"${{bob}}\";\r\n}};\r\nKafkaClient {{ {MODULE} {bob} }};"
    );
    fs::write(home.join("jaas"), jaas).expect("a writable directory");
    let options = format!(
        "KAFKA_OPTS=-Dbob=builder -Djava.security.auth.login.config={}/jaas",
        home.display()
    );
    let broker = start(with_logins().started_by(&["env", &options]));

    let java = format!("{LOGIN}sasl.jaas.config={MODULE} /* me */ {bob} // for now\n");
    let provided = format!(
        "{LOGIN}config.providers=e\nconfig.providers.e.class={PROVIDERS}.EnvVarConfigProvider\n\
         sasl.jaas.config={MODULE} username=\"bob\" password=\"${{e:BOB}}\";"
    );
    let kcat = "security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=bob\nsasl.password=builder \n";
    let marked = format!("\u{feff}{}", java.replace('\n', "\r\n"));
    for file in [
        LOGIN.into(),
        [b"# M\xfcller\n", java.as_bytes()].concat(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into_bytes(),
        provided.clone().into_bytes(),
        kcat.into(),
    ] {
        let shown = String::from_utf8_lossy(&file).into_owned();
        assert_eq!(
            run(&broker, home, file, "topic --json").as_deref(),
            Ok("[]\n"),
            "{shown}"
        );
    }
    let wrong = run(&broker, home, kcat.replace("builder", "guess"), "topic");
    assert!(wrong.unwrap_err().contains("SASL_AUTHENTICATION_FAILED"));
    let unset = run(&broker, home, provided.replace("BOB", "NOBODY"), "topic");
    assert!(
        unset
            .unwrap_err()
            .contains("client:5: sasl.jaas.config needs the provider e from config.providers")
    );
}

#[test]
fn providers_give_secrets_that_nothing_shows() {
    let home = tempfile::tempdir().expect("a directory");
    let (home, folder) = (home.path(), home.path().display());
    fs::write(home.join("rack"), "north\n").expect("a writable directory");
    fs::write(home.join("secrets"), "key=hush-key").expect("a writable directory");
    let mut options = with_logins().started_by(&["env", "BOB=hush-bob"]);
    for (name, class) in [("e", "EnvVar"), ("f", "File"), ("d", "Directory")] {
        let class = format!("{PROVIDERS}.{class}ConfigProvider");
        options = options.set(&format!("config.providers.{name}.class"), class);
    }
    let broker = start(
        options
            .set("config.providers", "e,f,d")
            .set("config.providers.d.param.allowed.paths", &folder)
            .set("broker.rack", format!("${{d:{folder}:rack}}"))
            .set(
                "delegation.token.secret.key",
                format!("${{f:{folder}/secrets:key}}"),
            )
            .set(USERS, format!("{MODULE} user_bob=\"${{e:BOB}}\";")),
    );
    let file = format!("{LOGIN}sasl.username=bob\nsasl.password=hush-bob");
    let shown = run(&broker, home, file, "config show").unwrap();
    assert!(
        shown.contains("north") && shown.contains("delegation.token.secret.key"),
        "{shown}"
    );
    assert!(!(shown + &broker.log()).contains("hush"));
}

#[test]
fn names_that_kafka_ignores_are_in_the_log() {
    let options = Options::default().one_shard().set("num.partitons", 3);
    let broker = start(options.set("acme.token", "hush").set("; why", "not"));
    broker.await_log(&["server.properties:1: ", "did you mean num.partitions?"]);
    broker.await_log(&["server.properties:2: ", "acme.token"]);
    broker.await_log(&["server.properties:3: ", "begin a comment with #"]);
    assert!(!broker.log().contains("hush"));
}

#[test]
fn passwords_work_in_both_readings() {
    let home = tempfile::tempdir().expect("a directory");
    let home = home.path();
    let broker = start(with_logins().set(USERS, format!("{MODULE} user_bob=\"crème\";")));
    for password in ["crème", GARBLED] {
        authenticate(&mut broker.connect(), "bob", password);
    }
    // A credential of SCRAM has one reading, so the command has to find it.
    let bob = format!("{LOGIN}sasl.username=bob\nsasl.password=crème");
    for (stored, written) in [(GARBLED, "crème"), ("crème", GARBLED)] {
        fs::write(home.join("password"), stored).expect("a writable directory");
        run(&broker, home, &bob, "user add eve --password-file password").unwrap();
        let eve = format!("{LOGIN}sasl.mechanism=SCRAM-SHA-256\nsasl.username=eve\nsasl.password=");
        run(&broker, home, format!("{eve}{written}"), "topic").unwrap();
        run(&broker, home, format!("{eve}crême"), "topic").unwrap_err();
    }
}

#[test]
fn a_directory_that_kafka_has_named_keeps_its_data() {
    let home = tempfile::tempdir().expect("a directory");
    let path = |name: &str| home.path().join(name).display().to_string();
    let mut broker = start(
        Options::default()
            .one_shard()
            .set("log.dirs", path(GARBLED)),
    );
    run(&broker, home.path(), "", "topic create orders").unwrap();
    broker.configure("log.dirs", &path("crème"));
    broker.stop_and_restart();
    assert!(
        run(&broker, home.path(), "", "topic")
            .unwrap()
            .contains("orders")
    );
    assert!(!Path::new(&path("crème")).exists());
    broker.await_log(&["Java reads settings as Latin-1"]);
}

#[test]
fn the_certificates_of_a_kcat_file_work() {
    let home = tempfile::tempdir().expect("a directory");
    let (home, authority) = (home.path(), certificate("authority.pem"));
    let options = Options::default().one_shard().with_protocol("SSL");
    let broker = start(
        options
            .set("ssl.keystore.location", certificate("broker.pem"))
            .set("ssl.truststore.location", &authority)
            .set("ssl.client.auth", "required"),
    );
    let both = fs::read_to_string(certificate("client.pem")).expect("a file");
    let (key, chain) = both.split_at(both.find("-----BEGIN CERT").expect("a certificate"));
    for (name, text) in [("key", key), ("chain", chain)] {
        fs::write(home.join(name), text).expect("a writable directory");
    }
    let trust = format!("security.protocol=ssl\nssl.ca.location={authority}\n");
    let file = format!("{trust}ssl.certificate.location=chain\nssl.key.location=key\n");
    run(&broker, home, &trust, "topic").unwrap_err();
    run(&broker, home, &file, "topic").unwrap();
    let mut bench = Command::new(ringlog_binary());
    bench.args([
        "bench",
        "e2e",
        "--records",
        "5",
        "--bootstrap-server",
        &broker.bootstrap(),
    ]);
    bench.current_dir(home).args(["--command-config", "client"]);
    crate::common::client::tool(bench, "");
}
