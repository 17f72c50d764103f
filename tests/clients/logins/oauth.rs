//! Logins with the tokens of an identity provider.

use std::fs;
use std::process::Command;
use std::time::Instant;

use bytes::Bytes;
use kafka_protocol::messages::{
    CreateAclsRequest, CreateDelegationTokenRequest, MetadataRequest, SaslAuthenticateRequest,
    SaslAuthenticateResponse,
};
use serde_json::json;

use crate::common::broker::Kind;
use crate::common::codes::{
    CLUSTER_AUTHORIZATION_FAILED, DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, TOPIC_AUTHORIZATION_FAILED,
    TOPIC_RESOURCE,
};
use crate::common::groups::share_join;
use crate::common::provider::Provider;
use crate::common::refusal::refused;
use crate::common::sasl::choose;
use crate::common::wire::{Connection, Heard, acl, config_change};
use crate::common::{Broker, Options, client, deps, kafka, wait_for, wait_until};
use crate::logins::{LIMIT, SASL_AUTHENTICATION_FAILED, with_logins};

const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// A listener that offers all mechanisms, and gets the keys with TLS.
pub fn with_tokens(provider: &Provider) -> Options {
    let authority = deps::root().join("tests/certificates/authority.pem");
    with_logins()
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512,OAUTHBEARER")
        .set(KEYS_URL, provider.url("https", "keys"))
        .set("sasl.oauthbearer.expected.audience", "kafka")
        .set("sasl.oauthbearer.expected.issuer", "id")
        .set(
            "listener.name.plaintext.oauthbearer.sasl.jaas.config",
            format!("{MODULE} ssl.truststore.location={authority:?};"),
        )
}

/// The same with ACLs, groups and roles.
pub fn with_groups(provider: &Provider) -> Options {
    with_tokens(provider)
        .with_acls()
        .set("super.users", "Role:root")
        .set("ringlog.oauthbearer.groups.claim.name", "groups")
        .set("ringlog.oauthbearer.roles.claim.name", "realm.roles")
}

fn send(connection: &mut Connection, message: String) -> SaslAuthenticateResponse {
    let request = SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(message));
    connection.call(2, &request)
}

fn show(connection: &mut Connection, token: &str) -> SaslAuthenticateResponse {
    assert_eq!(connection.call(1, &choose("OAUTHBEARER")).error_code, 0);
    send(connection, format!("n,,\x01auth=Bearer {token}\x01\x01"))
}

/// A connection with a login, unless the token is refused.
fn logged_in(broker: &Broker, token: &str) -> Option<Connection> {
    let mut connection = broker.connect();
    let answer = show(&mut connection, token);
    assert_eq!(answer.error_code, 0);
    if answer.auth_bytes.is_empty() {
        return Some(connection);
    }
    assert_eq!(answer.auth_bytes, INVALID_TOKEN);
    let answer = send(&mut connection, "\x01".to_owned());
    assert_eq!(answer.error_code, SASL_AUTHENTICATION_FAILED);
    assert_eq!(answer.error_message.as_deref(), Some(INVALID_TOKEN));
    None
}

/// Runs a program that must get in with the token `VALID`, and must be refused with `INVALID`.
fn run_client(mut command: Command) {
    let provider = Provider::start();
    command
        .env("TOKEN_URL", provider.url("http", "token"))
        .env("VALID", provider.token("ann", json!({})))
        .env("INVALID", provider.token("ann", json!({"aud": "mail"})));
    client::run(&mut Broker::start(with_tokens(&provider)), command, LIMIT);
}

#[test]
fn python_clients_show_tokens() {
    let Some(command) = deps::python_client("confluent_kafka, kafka", "oauth.py") else {
        return deps::skip("logins::python_clients_show_tokens", "Python's clients");
    };
    run_client(command);
}

#[test]
fn franz_go_shows_tokens() {
    let Some(mut command) = deps::built("franz-go") else {
        return deps::skip("logins::franz_go_shows_tokens", "the Go toolchain");
    };
    command.arg("oauth");
    run_client(command);
}

#[test]
fn kafkajs_shows_tokens() {
    let Some(command) = deps::kafkajs("oauth.js") else {
        return deps::skip("logins::kafkajs_shows_tokens", "Node and kafkajs");
    };
    run_client(command);
}

#[test]
fn commands_get_tokens_with_the_names_of_java_and_of_librdkafka() {
    let provider = Provider::start();
    let broker = Broker::start(with_tokens(&provider));
    let home = tempfile::tempdir().expect("a temporary directory");
    let (config, url) = (home.path().join("client"), provider.url("http", "token"));
    let java = format!("sasl.jaas.config={MODULE} clientId=ann clientSecret=hush;");
    let kcat = "sasl.oauthbearer.client.id=ann\nsasl.oauthbearer.client.secret=hush";
    for (login, allowed, is_let_in) in [
        (&*java, &*url, true),
        (kcat, &url, true),
        (kcat, "file:/other", false),
    ] {
        let settings = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n{login}"
        );
        fs::write(&config, settings).expect("a writable directory");
        let mut command = broker.command(["topic", "--command-config"]);
        let allowed = format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={allowed}");
        let output = command
            .arg(&config)
            .env("KAFKA_OPTS", allowed)
            .output()
            .expect("it starts");
        assert_eq!(output.status.success(), is_let_in, "{output:?}");
    }
    assert_eq!(provider.state().granted.len(), 2);
}

#[test]
fn kafkas_tools_get_tokens() {
    if deps::skips_without_kafka("logins::kafkas_tools_get_tokens") {
        return;
    }
    let provider = Provider::start();
    let broker = Broker::start(with_tokens(&provider));
    let home = tempfile::tempdir().expect("a temporary directory");
    let (config, url) = (home.path().join("client"), provider.url("http", "token"));
    for (client, expected) in [("ann", "Created topic a."), ("stranger", INVALID_TOKEN)] {
        let settings = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n\
             sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n\
             sasl.jaas.config={MODULE} clientId={client} clientSecret=hush extension_zone=a;\n"
        );
        fs::write(&config, settings).expect("a writable directory");
        let allowed = format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}");
        let mut command = kafka::tool(&broker, &[&allowed], "TopicCommand");
        command
            .args(["--create", "--topic", "a", "--command-config"])
            .arg(&config);
        let output = command.output().expect("java starts");
        let said = String::from_utf8_lossy(&output.stdout);
        assert!(said.contains(expected), "{client}: {output:?}");
    }
}

#[test]
fn keys_rotate_and_outlast_their_provider() {
    let provider = Provider::start();
    let begun = Instant::now();
    let broker = Broker::start(with_tokens(&provider));
    let old = provider.token("ann", json!({}));
    assert!(logged_in(&broker, &old).is_some());
    provider.rotate();
    let new = provider.token("ann", json!({}));
    assert!(logged_in(&broker, &new).is_some(), "at the first attempt");
    // The old key is unknown now, so each of these logins asks for the keys.
    std::thread::scope(|scope| {
        for _ in 0..20 {
            scope.spawn(|| assert!(logged_in(&broker, &old).is_none()));
        }
    });
    let fetches = provider.state().fetches as u64;
    assert!(fetches <= 1 + begun.elapsed().as_secs() / 3, "{fetches}");
    provider.state().is_down = true;
    assert!(logged_in(&broker, &old).is_none());
    assert!(logged_in(&broker, &new).is_some());
    wait_until("the reasons in the log", LIMIT, || {
        let log = broker.log();
        log.contains("has no key") && log.contains("it responded with 503")
    });
    assert!(!broker.log().contains(&old));
}

#[test]
fn a_login_ends_with_its_token() {
    let provider = Provider::start();
    let broker = Broker::start(with_tokens(&provider));
    let lasting = provider.token("ann", json!({}));
    // The clock skew lets in a token that has just expired.
    provider.state().lifetime_seconds = 1;
    let brief = provider.token("ann", json!({}));
    let [mut renewed, mut forgotten] = [0, 1].map(|_| broker.connect());
    for connection in [&mut renewed, &mut forgotten] {
        let lifetime_ms = show(connection, &brief).session_lifetime_ms;
        assert!((1..=1000).contains(&lifetime_ms), "{lifetime_ms}");
    }
    std::thread::sleep(std::time::Duration::from_millis(1100));
    assert!(show(&mut renewed, &lasting).session_lifetime_ms > 3_000_000);
    let metadata = MetadataRequest::default();
    assert_eq!(renewed.call(9, &metadata).brokers.len(), 1);
    forgotten.send(9, &metadata);
    assert_eq!(forgotten.hear(LIMIT), Heard::Closed);
}

#[test]
fn each_login_is_audited_once() {
    let provider = Provider::start();
    let home = tempfile::tempdir().expect("a temporary directory");
    let audit = home.path().join("audit");
    let broker = Broker::start(with_tokens(&provider).set("ringlog.audit.file", audit.display()));
    let expired = provider.token("ann", json!({"exp": 1}));
    // This client leaves without an answer to the error.
    show(&mut broker.connect(), &expired);
    assert!(logged_in(&broker, &expired).is_none());
    assert!(logged_in(&broker, &provider.token("ann", json!({}))).is_some());
    let written = wait_for("the last login", LIMIT, || {
        let written = fs::read_to_string(&audit).expect("the start creates it");
        written.contains("User:ann").then_some(written)
    });
    let failures = written.matches("AUTHENTICATION_FAILED").count();
    assert_eq!(failures, 2, "{written}");
    assert!(!written.contains(&expired));
}

#[test]
fn acls_name_groups_and_roles() {
    let provider = Provider::start();
    let broker = Broker::start(with_groups(&provider).set("delegation.token.secret.key", "key"));
    let open = |claims| logged_in(&broker, &provider.token("ann", claims)).expect("a login");
    let mut root = open(json!({"realm": {"roles": ["root"]}}));
    root.create_topic("a", 1, &[]);
    let describe = |principal: &str, permission| {
        acl(TOPIC_RESOURCE, "a", principal)
            .with_operation(8)
            .with_permission_type(permission)
    };
    let acls = vec![describe("Group:ops", 3), describe("Group:guests", 2)];
    let created = root.call(3, &CreateAclsRequest::default().with_creations(acls));
    assert!(created.results.iter().all(|it| it.error_code == 0));
    for (groups, expected) in [
        (json!(["ops"]), 0),
        (json!(["root"]), TOPIC_AUTHORIZATION_FAILED),
        (json!(["ops", "guests"]), TOPIC_AUTHORIZATION_FAILED),
    ] {
        let found = open(json!({"groups": groups})).metadata("a");
        assert_eq!(found.topics[0].error_code, expected, "{groups}");
    }
    // A login with a delegation token has no groups, and would escape the Deny rule.
    for (group, expected) in [("ops", 0), ("guests", DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)] {
        let asked = CreateDelegationTokenRequest::default();
        let created = open(json!({"groups": group})).call(3, &asked);
        assert_eq!(created.error_code, expected, "{group}");
    }
}

#[test]
fn dead_letters_show_no_topic_that_a_client_may_not_read() {
    const AFTER_MS: &str = "ringlog.deadletterqueue.after.ms";
    let provider = Provider::start();
    let broker = Broker::start(with_groups(&provider));
    let open = |claims| logged_in(&broker, &provider.token("ann", claims)).expect("a login");
    let mut root = open(json!({"realm": {"roles": ["root"]}}));
    // Ann may write to the topic, and do everything with the group.
    let acls = [(2, 4), (3, 2)].map(|(resource, operation)| {
        acl(resource, "a", "User:ann")
            .with_operation(operation)
            .with_permission_type(3)
    });
    root.call(3, &CreateAclsRequest::default().with_creations(acls.into()));
    let mut ann = open(json!({}));
    ann.configure(32, "a", "share.auto.offset.reset", Some("earliest"));
    for (name, value) in [
        (AFTER_MS, "1000"),
        ("ringlog.deadletterqueue.skip.enable", "true"),
    ] {
        let errors = ann.alter_configs(&[config_change(32, "a", name, Some(value))]);
        assert_eq!(errors, [CLUSTER_AUTHORIZATION_FAILED]);
    }
    let join = share_join("a", "m", "a");
    assert_ne!(ann.call(1, &join).error_code, TOPIC_AUTHORIZATION_FAILED);
    root.configure(32, "a", AFTER_MS, Some("1000"));
    assert_eq!(ann.call(1, &join).error_code, TOPIC_AUTHORIZATION_FAILED);
}

#[test]
fn keys_may_have_moved_but_not_from_https_to_http() {
    let provider = Provider::start();
    let moved = |from, to| provider.url(from, &format!("moved/{}", provider.url(to, "keys")));
    for url in [
        moved("http", "https"),
        provider.url("https", "moved//moved//keys"),
    ] {
        let broker = Broker::start_kind(Kind::Ringlog, with_tokens(&provider).set(KEYS_URL, url));
        assert!(logged_in(&broker, &provider.token("ann", json!({}))).is_some());
    }

    let home = tempfile::tempdir().expect("a temporary directory");
    let authority = deps::root().join("tests/certificates/authority.pem");
    let settings = format!(
        "listeners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=OAUTHBEARER\n{KEYS_URL}={}\n\
         sasl.oauthbearer.expected.audience=kafka\nsasl.oauthbearer.expected.issuer=id\n\
         listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config={MODULE} ssl.truststore.location={authority:?};\n",
        moved("https", "http")
    );
    fs::write(home.path().join("settings"), settings).expect("a writable directory");
    let fetches = provider.state().fetches;
    let said = refused(home.path(), &["--config", "settings"]);
    assert!(said.contains("redirects from https to http://"), "{said}");
    assert_eq!(provider.state().fetches, fetches);
}

/// Microsoft Entra lists 200 groups by their ids, and up to 1,500 roles.
#[test]
fn a_token_may_be_as_large_as_those_of_entra() {
    let provider = Provider::start();
    let broker = Broker::start_kind(Kind::Ringlog, with_groups(&provider));
    let ids = |count| (0..count).map(|n| format!("{n:036}")).collect::<Vec<_>>();
    let token = provider.token(
        "ann",
        json!({"groups": ids(200), "realm": {"roles": ids(1500)}}),
    );
    assert!(token.len() > 64 << 10 && logged_in(&broker, &token).is_some());
}

#[test]
fn the_broker_does_not_start_without_keys() {
    let provider = Provider::start();
    let home = tempfile::tempdir().expect("a temporary directory");
    fs::write(home.path().join("empty"), r#"{"keys": []}"#).expect("a writable directory");
    for (url, expected) in [
        (provider.url("http", "other"), "it responded with 404"),
        (provider.url("https", "keys"), "its issuer is unknown"),
        (provider.url("http", "moved/"), "more than 10 times"),
        (
            provider.url("http", "moved//other"),
            "/other, where the request failed: it responded with 404",
        ),
        (
            provider.url("http", "moved/file:empty"),
            "not to a valid https or http URL",
        ),
        ("file:missing".to_owned(), "No such file"),
        ("file:empty".to_owned(), "has no key"),
    ] {
        let settings = format!(
            "listeners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=OAUTHBEARER\n{KEYS_URL}={url}\n\
             sasl.oauthbearer.expected.audience=kafka\nsasl.oauthbearer.expected.issuer=id\n\
             sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=200\n"
        );
        fs::write(home.path().join("settings"), settings).expect("a writable directory");
        let said = refused(home.path(), &["--config", "settings"]);
        assert!(said.contains(expected), "{url}: {said}");
    }
}
