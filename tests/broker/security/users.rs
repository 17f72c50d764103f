//! `ringlog user`, and the commands with TLS and a login.

mod decoys;
mod lockouts;
mod revoked;

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use kafka_protocol::messages::AlterUserScramCredentialsRequest;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ringlog::sasl::scram::Hash;

use crate::common::Options;
use crate::common::broker::ringlog_binary;
use crate::common::sasl::Scram;
use crate::common::tls::certificate;
use crate::common::wire::{Connection, text};
use crate::security::{protected, start};

/// Runs a command as a user, and returns all that it prints.
pub fn run(home: &Path, server: &str, (user, password): (&str, &str), line: &str) -> String {
    let mechanism = if user == "admin" {
        "PLAIN"
    } else {
        "SCRAM-SHA-512"
    };
    let settings = format!(
        "security.protocol=SASL_SSL\nssl.truststore.location={}\nsasl.mechanism={mechanism}\n\
         sasl.jaas.config=a.Module required username=\"{user}\" password=\"{password}\";",
        certificate("authority.pem")
    );
    fs::write(home.join("client"), settings).expect("a writable directory");
    let mut command = Command::new(ringlog_binary());
    command
        .args(line.split(' '))
        .args(["--server", server, "--timeout", "60"]);
    let command = command.env("RINGLOG_COMMAND_CONFIG", home.join("client"));
    let done = command.current_dir(home).output().expect("it starts");
    String::from_utf8([done.stdout, done.stderr].concat()).expect("text")
}

fn password(said: &str) -> String {
    let (_, password) = said.split_once("password: ").expect(said);
    password.lines().next().expect(said).to_owned()
}

#[test]
fn rules_are_added_found_and_removed() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let broker = start(protected("SASL_SSL"));
    let run = |line: &str| run(home.path(), &broker.bootstrap(), ("admin", "secret"), line);
    let rules = |line| {
        Vec::from_iter(
            run(line)
                .lines()
                .skip(1)
                .map(|it| Vec::from_iter(it.split_whitespace()).join(" ")),
        )
    };
    run("acl add --user ann --allow read --topic orders* --group shop");
    run("acl add --user * --deny alter-configs --topic orders-eu --host 10.0.0.1");
    let denial = "User:* Deny AlterConfigs Topic orders-eu Literal 10.0.0.1";
    let [topic, group] = ["Topic orders Prefixed", "Group shop Literal"]
        .map(|it| format!("User:ann Allow Read {it} *"));
    assert_eq!(rules("acl"), [denial, &topic, &group]);
    assert_eq!(
        rules("acl list --user ann --topic orders-eu"),
        [denial, &topic]
    );
    for (line, said) in [
        (
            "acl add --user ann --allow write --topic a --group b",
            "Write does not apply to the resource type Group",
        ),
        ("acl add --user ann --allow write", "a rule needs"),
        ("acl remove --yes", "name existing rules"),
        ("acl remove --topic orders --yes", "name existing rules"),
        ("acl remove --user ann", "Nothing was changed"),
    ] {
        assert!(run(line).contains(said), "{line}");
    }
    assert_eq!(rules("acl remove --topic orders-eu --yes"), [denial]);
    assert_eq!(rules("acl"), [topic, group]);
}

#[test]
fn a_user_comes_with_rules_and_goes_with_them() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let home = home.path();
    let admin = ("admin", "secret");
    let first = run(
        home,
        "unused:1",
        admin,
        "user add ops --can-manage * --data-dir data",
    );
    let first = password(&first);
    let broker = start(protected("SASL_SSL").set("log.dirs", home.join("data").display()));
    let run = |user, line| run(home, &broker.bootstrap(), user, line);
    let has = |said: String, part: &str| assert!(said.contains(part), "{part}: {said}");
    for line in ["topic create orders-eu", "topic create other"] {
        has(run(("ops", &first), line), "LEADER");
    }

    let shop = password(&run(admin, "user add shop --can-read orders*"));
    let shop = ("shop", &*shop);
    assert_eq!(run(shop, "consume orders-eu"), "");
    has(run(shop, "consume other"), "TOPIC_AUTHORIZATION_FAILED");
    has(
        run(shop, "user add mallory"),
        "CLUSTER_AUTHORIZATION_FAILED",
    );
    has(
        run(admin, "user add shop --can-read other"),
        "keeps the password",
    );
    assert_eq!(run(shop, "consume other"), "");
    let rules = "Read Group shop, Read Group shop-*, Read Group shop.*, Read Topic orders*, Read Topic other\n";
    has(run(admin, "user list"), rules);

    has(run(admin, "user remove shop"), "Nothing was changed");
    run(admin, "user remove shop --yes");
    assert!(!run(admin, "user list").contains("shop"));
    has(run(shop, "consume other"), "invalid credentials");

    // A user needs its ACLs to delete its own password.
    run(admin, "acl add --user ops --allow alter --cluster");
    let said = run(("ops", &first), "user remove ops --yes");
    assert!(!run(admin, "user list").contains("ops"), "{said}");
}

/// A broker with SCRAM-SHA-256 and delegation tokens, and with the PLAIN user `admin`. Everyone may do everything.
fn with_scram() -> Options {
    protected("SASL_PLAINTEXT")
        .set("allow.everyone.if.no.acl.found", true)
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
        .set("delegation.token.secret.key", "the key")
}

/// Sets a password for SCRAM-SHA-256, with a new salt. Returns the error code.
fn set_password(connection: &mut Connection, user: &str, password: &str, iterations: u16) -> i16 {
    let salt = ringlog::sasl::salt::new(ringlog::io::random::bytes());
    let rounds = u32::from(iterations).try_into().expect("not 0");
    let salted = Hash::Sha256.salted_password(password, &salt, rounds);
    let change = ScramCredentialUpsertion::default()
        .with_name(text(user))
        .with_mechanism(1)
        .with_iterations(iterations.into())
        .with_salt(salt.into())
        .with_salted_password(salted.into());
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![change]);
    connection.call(0, &request).results[0].error_code
}

/// Deletes the password for SCRAM-SHA-256. Returns the error code.
fn delete_password(connection: &mut Connection, user: &str) -> i16 {
    let change = ScramCredentialDeletion::default()
        .with_name(text(user))
        .with_mechanism(1);
    let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![change]);
    connection.call(0, &request).results[0].error_code
}

/// A new connection that has logged in with SCRAM-SHA-256.
fn log_in_with(address: SocketAddr, user: &str, password: &str) -> Result<Connection, i16> {
    let mut connection = Connection::open(address);
    Scram::begin(&mut connection, user, false)?.finish(&mut connection, password)?;
    Ok(connection)
}
