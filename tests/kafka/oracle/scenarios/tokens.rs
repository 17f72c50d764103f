//! Delegation tokens. Each user has a connection with its name.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::create_acls::AclCreation;
use ringlog::protocol::messages::create_delegation_token::CreatableRenewers;
use ringlog::protocol::messages::describe_delegation_token::DescribeDelegationTokenOwner;
use ringlog::protocol::messages::*;

use crate::common::Options;
use crate::oracle::client::{Answer, Request, request};
use crate::oracle::pair::{Answers, Pair, Side};

const USERS: [&str; 5] = ["admin", "ann", "bob", "eve", "ops"];

/// The times are short, so that the comparison takes all timestamps for the present.
const VALID_MS: i64 = 200_000;
const LIFETIME_MS: i64 = 400_000;

/// The type and the name of a principal.
type Principal<'a> = (&'a str, &'a str);

pub fn options() -> Options {
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule";
    let users = USERS
        .map(|user| format!("user_{user}=\"secret\""))
        .join(" ");
    Options::default()
        .set("node.id", 1)
        .with_protocol("SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set(
            "listener.name.plaintext.plain.sasl.jaas.config",
            format!("{module} required username=\"admin\" password=\"secret\" {users};"),
        )
        .set("super.users", "User:admin;User:ANONYMOUS")
        .set("delegation.token.secret.key", "the key")
        .set("delegation.token.expiry.time.ms", VALID_MS)
        .set("delegation.token.max.lifetime.ms", LIFETIME_MS)
}

pub fn run(pair: &mut Pair) {
    for user in USERS {
        let choice = SaslHandshakeRequest { mechanism: "PLAIN" };
        pair.ask_on(user, "a handshake", |_| request(1, &choice));
        let message = format!("\0{user}\0secret");
        let login = SaslAuthenticateRequest {
            auth_bytes: message.as_bytes(),
        };
        pair.ask_on(user, "a login", |_| request(2, &login));
    }
    creations(pair);
    descriptions(pair);
    changes(pair);
}

fn creations(pair: &mut Pair) {
    for version in pair.versions(ApiKey::CreateDelegationToken) {
        let asked = creation(("", ""), &[("User", "bob")], -1);
        let times = create(pair, "ann", &format!("v{version}"), version, &asked);
        assert_eq!(times, [(VALID_MS, LIFETIME_MS); 2]);
        let asked = creation(("", ""), &[("Group", "all")], -1);
        pair.ask_on("ann", "a group renews", |_| request(version, &asked));
    }
    let times = create(pair, "ann", "short", 3, &creation(("User", "ann"), &[], 1));
    assert_eq!(times, [(1, 1); 2]);
    for (what, owner, renewers) in [
        ("for another user", ("User", "bob"), &[][..]),
        ("for another type", ("Group", "ops"), &[]),
        ("two faults", ("User", "bob"), &[("Group", "all")]),
    ] {
        let asked = creation(owner, renewers, -1);
        pair.ask_on("ops", what, |_| request(3, &asked));
    }
    allow(pair, "ops", 13, 7, |_| "User:bob");
    let asked = creation(("User", "bob"), &[], i64::MAX);
    let times = create(pair, "ops", "of bob", 3, &asked);
    assert_eq!(times, [(VALID_MS, LIFETIME_MS); 2]);
    let asked = creation(("User", "ann"), &[], -1);
    pair.ask_on("ops", "for a third user", |_| request(3, &asked));
}

fn descriptions(pair: &mut Pair) {
    settle(pair, "admin", "all tokens", |_| description(3, None));
    for version in pair.versions(ApiKey::DescribeDelegationToken) {
        for user in USERS {
            pair.ask_on(user, user, |_| description(version, None));
        }
    }
    for owners in [
        &[][..],
        &[("User", "bob")],
        &[("User", "ops")],
        &[("Group", "ann"), ("User", "eve")],
    ] {
        for user in ["admin", "ann"] {
            let what = format!("{user} asks for {owners:?}");
            pair.ask_on(user, &what, |_| description(3, Some(owners)));
        }
    }
    allow(pair, "eve", 8, 6, |side| side.text("v1"));
    pair.ask_on("eve", "Describe on a token", |_| description(3, None));
    allow(pair, "eve", 14, 7, |_| "User:bob");
    pair.ask_on("eve", "DescribeTokens", |_| description(3, None));
}

fn changes(pair: &mut Pair) {
    let cases = [
        ("ann", "v1", 100_000),
        ("bob", "v1", i64::MAX),
        ("admin", "v1", 100_000),
        ("ops", "of bob", 100_000),
        ("ann", "short", 100_000),
        ("eve", "short", 100_000),
        ("ann", "unknown", 100_000),
    ];
    for version in pair.versions(ApiKey::RenewDelegationToken) {
        for (user, token, renew_period_ms) in cases {
            pair.ask_on(user, &format!("{user} renews {token}"), |side| {
                let hmac = &hmac(side, token);
                request(
                    version,
                    &RenewDelegationTokenRequest {
                        hmac,
                        renew_period_ms,
                    },
                )
            });
        }
    }
    let removals = [("eve", "v2", -1), ("bob", "v2", -1), ("ann", "short", -1)];
    for version in pair.versions(ApiKey::ExpireDelegationToken) {
        for (user, token, expiry_time_period_ms) in cases.into_iter().chain(removals) {
            pair.ask_on(user, &format!("{user} expires {token}"), |side| {
                let hmac = &hmac(side, token);
                request(
                    version,
                    &ExpireDelegationTokenRequest {
                        hmac,
                        expiry_time_period_ms,
                    },
                )
            });
        }
        settle(pair, "admin", "the rest", |_| description(3, None));
    }
}

fn creation<'a>(
    owner: Principal<'a>,
    renewers: &[Principal<'a>],
    max_lifetime_ms: i64,
) -> CreateDelegationTokenRequest<'a> {
    let renewer = |&(principal_type, principal_name): &Principal<'a>| CreatableRenewers {
        principal_type,
        principal_name,
    };
    CreateDelegationTokenRequest {
        owner_principal_type: Some(owner.0),
        owner_principal_name: Some(owner.1),
        renewers: renewers.iter().map(renewer).collect(),
        max_lifetime_ms,
    }
}

/// Creates a token, and remembers its id and its HMAC. Returns for how long each side lets it be valid, and be renewed.
fn create(
    pair: &mut Pair,
    user: &'static str,
    name: &str,
    version: i16,
    asked: &CreateDelegationTokenRequest<'_>,
) -> [(i64, i64); 2] {
    fn created(answer: &Answer) -> CreateDelegationTokenResponse<'_> {
        answer.decode()
    }
    pair.send_on(user, name, |_| request(version, asked));
    let answers = pair.hear_and_remember(user, name, |it| created(it).token_id.to_owned());
    let password = |answer: &Answer| BASE64_STANDARD.encode(created(answer).hmac);
    pair.remember(&format!("hmac of {name}"), &answers, password);
    let Answers(heard) = &answers;
    heard.each_ref().map(|heard| {
        let token = created(heard.answer().expect("an answer"));
        let issued = token.issue_timestamp_ms;
        (
            token.expiry_timestamp_ms - issued,
            token.max_timestamp_ms - issued,
        )
    })
}

fn hmac(side: &Side, token: &str) -> Vec<u8> {
    let text = side.text(&format!("hmac of {token}"));
    BASE64_STANDARD.decode(text).expect("it was encoded")
}

fn description<'a>(version: i16, owners: Option<&[Principal<'a>]>) -> Request {
    let owner = |&(principal_type, principal_name): &Principal<'a>| DescribeDelegationTokenOwner {
        principal_type,
        principal_name,
    };
    let owners = owners.map(|owners| owners.iter().map(owner).collect());
    request(version, &DescribeDelegationTokenRequest { owners })
}

/// Allows a user an operation on a resource, and waits until both brokers know that.
fn allow(pair: &mut Pair, user: &str, operation: i8, resource_type: i8, name: fn(&Side) -> &str) {
    pair.ask_on("admin", "an ACL", |side| {
        let acl = AclCreation {
            resource_type,
            resource_name: name(side),
            resource_pattern_type: 3,
            principal: &format!("User:{user}"),
            host: "*",
            operation,
            permission_type: 3,
        };
        let creations = vec![acl];
        request(3, &CreateAclsRequest { creations })
    });
    let any = DescribeAclsRequest {
        resource_type_filter: resource_type,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation,
        permission_type: 1,
    };
    settle(pair, "admin", "the ACL", |_| request(3, &any));
}

/// Repeats a question until both answers are the same, because Kafka's broker learns of a change after its answer.
fn settle(pair: &mut Pair, user: &'static str, what: &str, build: impl Fn(&Side) -> Request) {
    let (before, deadline) = (
        pair.differences.len(),
        Instant::now() + Duration::from_secs(60),
    );
    loop {
        pair.ask_on(user, what, &build);
        if !pair.differed_since(before) || Instant::now() > deadline {
            return;
        }
        pair.differences.truncate(before);
        std::thread::sleep(Duration::from_millis(20));
    }
}
