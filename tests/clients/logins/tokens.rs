//! Clients log in with delegation tokens. `tests/kafka/oracle` compares the APIs with Kafka's.

use std::fs;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
    ExpireDelegationTokenRequest, RenewDelegationTokenRequest,
};

use crate::common::broker::Kind;
use crate::common::codes::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
use crate::common::sasl::Scram;
use crate::common::wire::Connection;
use crate::common::{Broker, Options, deps, wait_until};
use crate::logins::{
    LIMIT, SASL_AUTHENTICATION_FAILED, command_config, log_in_as_admin, tool, with_logins,
};

const DELEGATION_TOKEN_AUTH_DISABLED: i16 = 61;

fn with_tokens() -> Options {
    with_logins().set("delegation.token.secret.key", "the key")
}

fn as_admin(broker: &Broker) -> Connection {
    let mut connection = broker.connect();
    assert_eq!(
        log_in_as_admin(&mut connection, "admin-secret").error_code,
        0
    );
    connection
}

fn create(broker: &Broker, max_lifetime_ms: i64) -> CreateDelegationTokenResponse {
    let asked = CreateDelegationTokenRequest::default().with_max_lifetime_ms(max_lifetime_ms);
    as_admin(broker).call(3, &asked)
}

/// Logs in with a token. Returns the connection and the lifetime of the login, or the error.
fn log_in(broker: &Broker, id: &str, hmac: &[u8]) -> Result<(Connection, i64), i16> {
    let mut connection = broker.connect();
    let password = BASE64_STANDARD.encode(hmac);
    let lifetime_ms =
        Scram::begin(&mut connection, id, true)?.finish(&mut connection, &password)?;
    Ok((connection, lifetime_ms))
}

/// The errors of all four APIs.
fn errors(connection: &mut Connection) -> [i16; 4] {
    [
        connection
            .call(3, &CreateDelegationTokenRequest::default())
            .error_code,
        connection
            .call(2, &RenewDelegationTokenRequest::default())
            .error_code,
        connection
            .call(2, &ExpireDelegationTokenRequest::default())
            .error_code,
        connection
            .call(3, &DescribeDelegationTokenRequest::default())
            .error_code,
    ]
}

fn ids(broker: &Broker) -> Vec<String> {
    let all = DescribeDelegationTokenRequest::default().with_owners(None);
    let tokens = as_admin(broker).call(3, &all).tokens;
    tokens.iter().map(|it| it.token_id.to_string()).collect()
}

#[test]
fn tokens_need_a_key_and_a_login() {
    let off = Broker::start(with_logins());
    assert_eq!(
        errors(&mut as_admin(&off)),
        [DELEGATION_TOKEN_AUTH_DISABLED; 4]
    );
    let open = Broker::start(Options::default().set("delegation.token.secret.key", "the key"));
    let mut anonymous = open.connect();
    assert_eq!(
        errors(&mut anonymous),
        [DELEGATION_TOKEN_REQUEST_NOT_ALLOWED; 4]
    );
}

#[test]
fn a_token_is_a_password_until_it_ends() {
    let options = with_tokens().set("delegation.token.expiry.check.interval.ms", 100);
    let broker = Broker::start(options);
    let (short, token) = (create(&broker, 1), create(&broker, 3_600_000));
    let id = token.token_id.as_str();
    wait_until("the removal of the expired token", LIMIT, || {
        ids(&broker) == [id]
    });
    let (mut connection, lifetime_ms) = log_in(&broker, id, &token.hmac).expect("a login");
    assert!((1..=3_600_000).contains(&lifetime_ms), "{lifetime_ms}");
    assert_eq!(
        errors(&mut connection),
        [DELEGATION_TOKEN_REQUEST_NOT_ALLOWED; 4]
    );
    let refused = Some(SASL_AUTHENTICATION_FAILED);
    assert_eq!(log_in(&broker, id, &short.hmac).err(), refused);
    assert_eq!(log_in(&broker, &short.token_id, &short.hmac).err(), refused);

    let removal = ExpireDelegationTokenRequest::default()
        .with_hmac(token.hmac.clone())
        .with_expiry_time_period_ms(-1);
    assert_eq!(as_admin(&broker).call(2, &removal).error_code, 0);
    wait_until("the removal", LIMIT, || ids(&broker).is_empty());
    assert_eq!(log_in(&broker, id, &token.hmac).err(), refused);
}

#[test]
fn a_token_is_refused_after_its_expiry_and_without_the_key() {
    let mut broker = Broker::start_kind(Kind::Ringlog, with_tokens());
    let (short, token) = (create(&broker, 1), create(&broker, -1));
    std::thread::sleep(Duration::from_millis(5));
    assert_eq!(ids(&broker).len(), 2);
    assert!(log_in(&broker, &short.token_id, &short.hmac).is_err());
    broker.kill_and_restart();
    assert!(log_in(&broker, &token.token_id, &token.hmac).is_ok());
    broker.kill();
    broker.configure("delegation.token.secret.key", "");
    broker.restart();
    for hmac in [&token.hmac[..], &[]] {
        assert!(log_in(&broker, &token.token_id, hmac).is_err());
    }
}

#[test]
fn tokens_go_to_kafka_and_back() {
    if deps::skips_without_kafka("logins::tokens_go_to_kafka") {
        return;
    }
    let mut broker = Broker::start_formatted(with_tokens());
    let home = tempfile::tempdir().expect("a temporary directory");
    let admin = command_config(home.path(), "PLAIN", "admin", "admin-secret");
    let arguments = ["--create", "--max-life-time-period", "-1"];
    let said = tool(&broker, "DelegationTokenCommand", &admin, &arguments);
    let row = said.lines().find(|line| line.contains("User:admin"));
    let row: Vec<&str> = row.expect(&said).split_whitespace().collect();
    let (id, password) = (row[0], row[1]);
    let hmac = BASE64_STANDARD.decode(password).expect("an HMAC");

    broker.terminate("TERM");
    broker.restart_as(Kind::Kafka);
    assert!(log_in(&broker, id, &hmac).is_ok());
    let of_kafka = create(&broker, -1);

    broker.terminate("TERM");
    broker.restart_as(Kind::Ringlog);
    assert!(log_in(&broker, &of_kafka.token_id, &of_kafka.hmac).is_ok());
    let config = home.path().join("token.properties");
    let settings = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
         username=\"{id}\" password=\"{password}\" tokenauth=\"true\";\n"
    );
    fs::write(&config, settings).expect("a writable directory");
    let config = config.display().to_string();
    let said = tool(
        &broker,
        "TopicCommand",
        &config,
        &["--create", "--topic", "a"],
    );
    assert!(said.contains("Created topic a."), "{said}");
}
