//! Users and their credentials, and logins at a listener without them.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::alter_user_scram_credentials::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ringlog::protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};

use super::settle::settle_metadata;
use crate::oracle::client::request;
use crate::oracle::pair::Pair;

pub fn run(pair: &mut Pair) {
    for version in pair.versions(ApiKey::SaslHandshake) {
        let asked = SaslHandshakeRequest { mechanism: "PLAIN" };
        pair.ask("a login nobody needs", |_| request(version, &asked));
    }
    for version in pair.versions(ApiKey::SaslAuthenticate) {
        let asked = SaslAuthenticateRequest {
            auth_bytes: b"\0a\0b",
        };
        pair.ask("a login nobody needs", |_| request(version, &asked));
    }
    let known = |name, mechanism, iterations| ScramCredentialUpsertion {
        name,
        mechanism,
        iterations,
        salt: b"salt",
        salted_password: &[7; 32],
    };
    let unknown = |name, mechanism| ScramCredentialDeletion { name, mechanism };
    // Kafka answers in no particular order, so each request has one user.
    for (what, upsertions, deletions) in [
        ("a new user", vec![known("sue", 1, 4096)], vec![]),
        ("another mechanism", vec![known("sue", 2, 16384)], vec![]),
        ("too few iterations", vec![known("sue", 1, 4095)], vec![]),
        ("too many iterations", vec![known("sue", 1, 16385)], vec![]),
        ("an unknown mechanism", vec![known("sue", 3, 4096)], vec![]),
        ("no name", vec![known("", 1, 4096)], vec![]),
        (
            "twice",
            vec![known("sue", 1, 4096), known("sue", 2, 4096)],
            vec![],
        ),
        ("both", vec![known("sue", 1, 4096)], vec![unknown("sue", 1)]),
        ("an unknown user", vec![], vec![unknown("tom", 1)]),
        ("removed", vec![], vec![unknown("sue", 1)]),
        ("removed again", vec![], vec![unknown("sue", 1)]),
    ] {
        let asked = AlterUserScramCredentialsRequest {
            deletions,
            upsertions,
        };
        pair.ask(what, |_| request(0, &asked));
    }
    settle_metadata(pair);
    let asked = DescribeUserScramCredentialsRequest::default();
    pair.ask("users", |_| request(0, &asked));
    let asked = AlterUserScramCredentialsRequest {
        deletions: vec![unknown("sue", 2)],
        upsertions: vec![],
    };
    pair.ask("no user is left", |_| request(0, &asked));
}
