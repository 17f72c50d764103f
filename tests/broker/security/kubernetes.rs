//! The client for the Kubernetes API server, and Strimzi's config providers. Only the last two tests run the binary.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use ringlog_http::kubernetes::{ApiServer, KubernetesError};
use ringlog_net::settings::{Variables, parse_properties, provide};

use crate::common::broker::{free_address, ringlog_binary};
use crate::common::kubernetes::{FakeApiServer, NAMESPACE, Reply};
use crate::common::tls::{certificate, store};
use crate::common::{Options, PATIENCE};
use crate::security::start;

const PROVIDERS: [(&str, &str); 3] = [
    ("config.providers", "s,c"),
    (
        "config.providers.s.class",
        "io.strimzi.kafka.KubernetesSecretConfigProvider",
    ),
    (
        "config.providers.c.class",
        "io.strimzi.kafka.KubernetesConfigMapConfigProvider",
    ),
];

/// A setting that needs the values of its references.
const PASSWORD: &str = "delegation.token.secret.key";

fn environment(server: &FakeApiServer) -> Variables {
    let mut variables = Variables::default();
    for (name, value) in server.variables() {
        variables.set(&name, value);
    }
    variables
}

fn client(server: &FakeApiServer) -> ApiServer {
    let variables = environment(server);
    let client = ApiServer::of_pod(&|name| variables.get(name).map(str::to_owned));
    client.unwrap().with_retry_time(PATIENCE)
}

fn with_secret() -> FakeApiServer {
    let server = FakeApiServer::start();
    server.put_secret(NAMESPACE, "one", &[("key", "hush".as_bytes())]);
    server
}

fn with_providers(lines: &str) -> String {
    let providers = PROVIDERS.map(|(name, value)| format!("{name}={value}\n"));
    providers.concat() + lines
}

/// The value of the last line and the warnings, or else the errors.
fn provided(variables: &Variables, lines: &str) -> Result<(String, String), String> {
    let mut given = parse_properties(Path::new("s"), &with_providers(lines)).unwrap();
    let warnings = provide(&mut given, variables).map_err(|all| all.join("\n"))?;
    Ok((given.pop().unwrap().value, warnings.join("\n")))
}

#[test]
fn each_request_has_the_current_token() {
    let server = with_secret();
    let client = client(&server);
    assert_eq!(client.secret(NAMESPACE, "one").unwrap()["key"], b"hush");
    server.set_token("hush-rotated");
    assert_eq!(client.secret(NAMESPACE, "one").unwrap()["key"], b"hush");
    assert!(!format!("{client:?}").contains("hush"));
}

#[test]
fn temporary_failures_are_retried_for_a_limited_time() {
    let server = with_secret();
    server.queue(Reply::Close);
    server.queue(Reply::Status(429, String::new()));
    server.queue(Reply::Status(503, String::new()));
    client(&server).secret(NAMESPACE, "one").unwrap();
    assert_eq!(server.requests().len(), 4);

    for _ in 0..3 {
        server.queue(Reply::Status(500, String::new()));
    }
    // The second pause would end after this time.
    let hurried = client(&server).with_retry_time(Duration::from_millis(250));
    let error = hurried.secret(NAMESPACE, "one").unwrap_err();
    assert!(
        matches!(error, KubernetesError::Unavailable { .. }),
        "{error}"
    );
}

#[test]
fn other_failures_are_final_and_do_not_repeat_the_response() {
    let server = with_secret();
    let large = "hush".repeat(3 << 20);
    for (status, body, part) in [
        (401, "hush", "rejects the token"),
        (403, "hush", "the verb get on the resource secrets"),
        (404, "hush", "the Secret kafka/one does not exist"),
        (307, "hush", "responds with 307"),
        (
            200,
            r#"{"kind":"Secret","data":{"key":"hush?"}}"#,
            "not the expected object",
        ),
        (200, large.as_str(), "more than 8388608 bytes"),
    ] {
        let before = server.requests().len();
        server.queue(Reply::Status(status, body.to_owned()));
        let error = client(&server).secret(NAMESPACE, "one").unwrap_err();
        let told = format!("{error} {error:?}");
        assert!(told.contains(part) && !told.contains("hush"), "{told}");
        assert_eq!(server.requests().len(), before + 1, "{told}");
    }
}

#[test]
fn no_request_is_sent_without_a_valid_name_token_and_certificate() {
    let server = with_secret();
    let check = |name: &str, part: &str| {
        let error = client(&server).secret(NAMESPACE, name).unwrap_err();
        let told = format!("{error} {error:?}");
        assert!(told.contains(part) && !told.contains("hush"), "{told}");
        assert!(
            !matches!(error, KubernetesError::Unavailable { .. }),
            "{told}"
        );
    };
    check("../configmaps/one", "not a valid name");
    let (authority, token) = (
        server.account().join("ca.crt"),
        server.account().join("token"),
    );
    fs::copy(store("root.pem"), &authority).unwrap();
    check("one", "its issuer is unknown");
    fs::remove_file(authority).unwrap();
    check("one", "CA certificate is unusable");
    for wrong in ["", "hush\nhush"] {
        fs::write(&token, wrong).unwrap();
        check("one", "no valid token");
    }
    fs::remove_file(token).unwrap();
    check("one", "automountServiceAccountToken");
    assert_eq!(server.requests(), Vec::<String>::new());
}

#[test]
fn references_have_the_values_of_strimzis_providers() {
    let server = with_secret();
    let certificates = [("b.crt", "B"), ("a.crt", "A\n"), ("a.key", "${s:one:key}")];
    server.put_secret(
        "other",
        "one",
        &certificates.map(|it| (it.0, it.1.as_bytes())),
    );
    server.put_config_map(NAMESPACE, "one", &[("key", "north")]);
    let mut variables = environment(&server);
    for (lines, expected) in [
        (
            "broker.rack=${s:kafka/one:key} ${s:one:key} ${c:one:key}",
            "hush hush north",
        ),
        ("broker.rack=${s:other/one:*.crt}", "A\n\nB"),
        (
            "config.providers.s.param.separator=, \nbroker.rack=${s:other/one:*.crt}",
            "A\n, B",
        ),
        ("broker.rack=${s:other/one:a.key}", "${s:one:key}"),
        ("acme.unused=${s:absent:key}", "${s:absent:key}"),
    ] {
        assert_eq!(
            provided(&variables, lines),
            Ok((expected.to_owned(), String::new()))
        );
    }
    variables.set("KUBERNETES_NAMESPACE", "other".to_owned());
    assert_eq!(
        provided(&variables, "broker.rack=${s:one:b.crt}")
            .unwrap()
            .0,
        "B"
    );
}

#[test]
fn the_reporter_of_cruise_control_gets_its_key_from_a_secret() {
    let lines = "metric.reporters=com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter\n\
                 cruise.control.metrics.reporter.ssl.keystore.key=${s:kafka/one:key}";
    let server = with_secret();
    assert_eq!(provided(&environment(&server), lines).unwrap().0, "hush");
}

#[test]
fn a_missing_key_is_empty_except_in_a_password() {
    let server = with_secret();
    let variables = environment(&server);
    let missing = "the Secret kafka/one has no key that matches typo";
    let (value, warning) = provided(&variables, "broker.rack=a${s:one:typo}").unwrap();
    assert!(
        value == "a" && warning.contains(missing),
        "{value} {warning}"
    );
    for (name, reference, part) in [
        (PASSWORD, "${s:one:typo}", missing),
        (
            "broker.rack",
            "${s:typo:key}",
            "the Secret kafka/typo does not exist",
        ),
        (
            "broker.rack",
            "${c:one:key}",
            "the ConfigMap kafka/one does not exist",
        ),
        (
            "broker.rack",
            "${s:key}",
            "does not name a Kubernetes object",
        ),
        (
            "broker.rack",
            "${s:a/b/c:key}",
            "does not name a Kubernetes object",
        ),
        ("broker.rack", "${s:one:[key}", "not a valid glob"),
    ] {
        let error = provided(&variables, &format!("{name}={reference}")).unwrap_err();
        assert!(error.contains(part) && !error.contains("hush"), "{error}");
    }
    let outside = provided(&Variables::default(), "broker.rack=${s:kafka/one:key}");
    assert!(outside.unwrap_err().contains("run the command in the pod"));
}

#[test]
fn an_emptied_secret_does_not_select_another_store_or_directory() {
    let server = FakeApiServer::start();
    server.put_secret(
        NAMESPACE,
        "one",
        &[("a", "".as_bytes()), ("b", "\n".as_bytes())],
    );
    let variables = environment(&server);
    let with = |name: &str| {
        provided(
            &variables,
            &format!("listeners=SSL://:1\n{name}=${{s:one:*}}"),
        )
    };
    for name in [
        "listener.name.ssl.ssl.truststore.certificates",
        "ssl.keystore.key",
        "ssl.keystore.certificate.chain",
        "log.dirs",
    ] {
        let error = with(name).unwrap_err();
        assert!(error.contains("the key * of one is empty"), "{error}");
    }
    assert_eq!(with("ssl.keystore.password").unwrap().0.trim(), "");
}

#[test]
fn a_missing_key_does_not_turn_authorization_off() {
    let server = with_secret();
    let error = provided(&environment(&server), "authorizer.class.name=${s:one:typo}").unwrap_err();
    assert!(error.contains("authorizer.class.name needs"), "{error}");
}

#[test]
fn each_object_is_requested_once_and_their_number_is_limited() {
    let server = with_secret();
    let variables = environment(&server);
    // The listeners are resolved twice, because they decide which other settings count.
    let lines = "listeners=${s:one:key}\nbroker.rack=${s:kafka/one:*}${s:typo:a}${s:typo:b}";
    provided(&variables, lines).unwrap_err();
    assert_eq!(server.requests().len(), 2);

    let references = Vec::from_iter((0..110).map(|number| format!("${{s:n{number}:key}}")));
    let error = provided(&variables, &format!("broker.rack={}", references.concat())).unwrap_err();
    assert!(error.contains("more than 100 Secrets"), "{error}");
    assert_eq!(server.requests().len(), 2 + 100);
}

/// Such a node parses its settings a second time, as a controller in a cluster.
#[test]
fn a_single_node_with_a_controller_listener_reads_its_secrets_once() {
    let (server, home) = (with_secret(), tempfile::tempdir().unwrap());
    let (address, controller) = (free_address(), free_address());
    let lines = format!(
        "process.roles=broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\n\
         controller.listener.names=CONTROLLER\nlog.dirs=data\n{PASSWORD}=${{s:one:key}}"
    );
    fs::write(home.path().join("settings"), with_providers(&lines)).unwrap();
    let mut check = Command::new(ringlog_binary());
    check.args("check --config settings --cores 1 --admin 127.0.0.1:0".split(' '));
    let done = check
        .current_dir(home.path())
        .envs(server.variables())
        .output()
        .unwrap();
    let told = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    assert!(done.status.success() && !told.contains("hush"), "{told}");
    assert_eq!(server.requests().len(), 1);
}

/// The truststore has two CAs, as during a renewal.
#[test]
fn a_broker_gets_its_certificates_from_secrets_and_shows_none() {
    let server = with_secret();
    let read = |path: String| fs::read_to_string(path).unwrap();
    let own = read(certificate("broker.pem"));
    let (key, chain) = own.split_at(own.find("-----BEGIN CERTIFICATE").unwrap());
    let (old, new) = (read(certificate("authority.pem")), read(store("root.pem")));
    server.put_secret(
        NAMESPACE,
        "node",
        &[("node.key", key.as_bytes()), ("node.crt", chain.as_bytes())],
    );
    server.put_secret(
        NAMESPACE,
        "ca",
        &[("old.crt", old.as_bytes()), ("new.crt", new.as_bytes())],
    );
    let mut starter = vec!["env".to_owned()];
    starter.extend(
        server
            .variables()
            .iter()
            .map(|(name, value)| format!("{name}={value}")),
    );
    let starter = Vec::from_iter(starter.iter().map(String::as_str));
    let mut options = Options::default()
        .one_shard()
        .started_by(&starter)
        .with_protocol("SSL");
    for (name, value) in PROVIDERS.into_iter().chain([
        (
            "listener.name.plaintext.ssl.keystore.key",
            "${s:kafka/node:node.key}",
        ),
        (
            "listener.name.plaintext.ssl.keystore.certificate.chain",
            "${s:kafka/node:node.crt}",
        ),
        (
            "listener.name.plaintext.ssl.truststore.certificates",
            "${s:kafka/ca:*.crt}",
        ),
        ("listener.name.plaintext.ssl.client.auth", "required"),
        (PASSWORD, "${s:kafka/one:key}"),
    ]) {
        options = options.set(name, value);
    }
    let broker = start(options);
    let home = tempfile::tempdir().unwrap();
    let run = |keystore: String, line: &str| {
        let (file, truststore) = (home.path().join("client"), certificate("authority.pem"));
        let text = format!(
            "security.protocol=SSL\nssl.truststore.location={truststore}\nssl.keystore.location={keystore}"
        );
        fs::write(&file, text).unwrap();
        let mut command = broker.command(line.split(' '));
        let done = command.arg("--command-config").arg(file).output().unwrap();
        assert!(done.status.success(), "{done:?}");
        String::from_utf8(done.stdout).unwrap()
    };
    // A client must not use the broker's service account, so a reference in a dynamic setting stays literal text.
    let change = "config set metric.reporters=${s:kafka/one:key}";
    run(certificate("client.pem"), change);
    let shown = run(store("by-root.pem"), "config show --all");
    assert!(shown.contains("${s:kafka/one:key}"), "{shown}");
    let all = shown + &broker.log();
    let key_line = key.lines().nth(1).unwrap();
    assert!(!all.contains("hush") && !all.contains(key_line), "{all}");
    assert_eq!(server.requests().len(), 3);
}
