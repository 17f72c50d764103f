use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use proptest::prelude::*;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::exchange::Exchange;
use super::fuzz::{fuzz_login, fuzz_provider, fuzz_token};
use super::grant::Issued;
use super::keys::Keys;
use super::token::{Identity, Rules, lacks_key, validate};
use super::*;
use crate::base::TimestampMs;
use crate::sasl::Step;

const EXAMPLES: &str = include_str!("examples.json");
const NOW: TimestampMs = TimestampMs(1_000_000);

fn rules() -> Rules {
    Rules {
        audiences: vec!["other".to_owned(), "kafka".to_owned()],
        issuer: Some("id".to_owned()),
        clock_skew_ms: 30_000,
        subject_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        group_claims: vec![("Group", "groups".into()), ("Role", "realm.roles".into())],
    }
}

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn merged(mut base: Value, changes: &Value) -> Value {
    let changes = changes.as_object().unwrap().clone();
    base.as_object_mut().unwrap().extend(changes);
    base
}

/// Verifies a token whose header, claims and key differ from valid ones by these changes.
fn check(header: &Value, claims: &Value, key: &Value) -> Result<Identity, TokenError> {
    let pair = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let public =
        json!({"kty": "OKP", "crv": "Ed25519", "kid": "a", "x": encoded(pair.public_key())});
    let keys = json!({"keys": [{"kty": "oct", "kid": "b", "k": "AA"}, merged(public, key)]});
    let keys = Keys::from_json(keys.to_string().as_bytes()).unwrap();
    let header = merged(json!({"alg": "EdDSA", "kid": "a"}), header);
    let valid = json!({"iss": "id", "aud": "kafka", "sub": "ann", "iat": 900, "exp": 2000});
    let [header, claims] = [header, merged(valid, claims)].map(|it| encoded(it.to_string()));
    let signed = format!("{header}.{claims}");
    let token = format!("{signed}.{}", encoded(pair.sign(signed.as_bytes())));
    validate(&token, &rules(), &keys, NOW)
}

/// `expected` is a part of the reason, or empty for a valid token.
fn assert_verdict(found: Result<Identity, TokenError>, expected: &str, case: &Value) {
    match found {
        Ok(identity) => assert_eq!((&*identity.user, expected), ("ann", ""), "{case}"),
        Err(why) => assert!(
            !expected.is_empty() && why.to_string().contains(expected),
            "{case}: {why}"
        ),
    }
}

#[test]
fn only_the_signed_claims_may_be_large() {
    let (none, large) = (json!({}), json!({"more": "x".repeat(300_000)}));
    assert_verdict(check(&none, &large, &none), "", &none);
    assert_verdict(check(&large, &none, &none), "not a JSON Web Token", &none);
}

#[test]
fn each_algorithm_verifies_only_its_own_signature() {
    let keys = Keys::from_json(EXAMPLES.as_bytes()).unwrap();
    let examples: Value = serde_json::from_str(EXAMPLES).unwrap();
    let tokens = examples["tokens"].as_object().unwrap().values();
    let tokens: Vec<&str> = tokens.filter_map(Value::as_str).collect();
    assert_eq!(tokens.len(), 10);
    for token in &tokens {
        assert!(!lacks_key(token, &keys) && lacks_key(token, &Keys::default()));
        let signed = token.rsplit_once('.').unwrap().0;
        for other in &tokens {
            let mixed = format!("{signed}.{}", other.rsplit_once('.').unwrap().1);
            let found = validate(&mixed, &rules(), &keys, NOW);
            assert_eq!(found.is_ok(), other == token, "{mixed}: {found:?}");
        }
        assert!(validate(&format!("{signed}."), &rules(), &keys, NOW).is_err());
    }
}

#[test]
fn keys_and_signatures_may_have_either_alphabet() {
    let standard = |text: &str| text.replace('-', "+").replace('_', "/");
    let mut examples: Value = serde_json::from_str(EXAMPLES).unwrap();
    for key in examples["keys"].as_array_mut().unwrap() {
        for name in ["n", "x", "y"] {
            if let Some(text) = key[name].as_str() {
                key[name] = format!("{}\r\n", standard(text)).into();
            }
        }
    }
    let keys = Keys::from_json(examples.to_string().as_bytes()).unwrap();
    for token in examples["tokens"].as_object().unwrap().values() {
        let (signed, signature) = token.as_str().unwrap().rsplit_once('.').unwrap();
        let token = format!("{signed}.{}", standard(signature));
        assert!(validate(&token, &rules(), &keys, NOW).is_ok(), "{token}");
    }
}

#[test]
fn header_and_key_must_fit() {
    let same = || json!({});
    for (header, key, expected) in [
        (json!({"kid": null}), same(), ""),
        (
            same(),
            json!({"alg": "EdDSA", "use": "sig", "key_ops": ["verify"]}),
            "",
        ),
        (json!({"alg": "none"}), same(), "unsecured"),
        (json!({"alg": "HS256", "kid": "b"}), same(), "not accepted"),
        (json!({"alg": "ES256"}), same(), "no key of the provider"),
        (
            json!({"alg": null}),
            same(),
            "does not specify an algorithm",
        ),
        (json!({"kid": "c\n"}), same(), r#"no key "c\n""#),
        (json!({"crit": ["b64"]}), same(), "crit"),
        (same(), json!({"use": "enc"}), "no key"),
        (same(), json!({"key_ops": ["encrypt"]}), "no key"),
        (same(), json!({"alg": "RS256"}), "no key of the provider"),
        (
            same(),
            json!({"x": encoded([9; 32])}),
            "no key of the provider",
        ),
    ] {
        let case = json!([header, key]);
        assert_verdict(check(&header, &same(), &key), expected, &case);
    }
}

#[test]
fn claims_are_checked_as_by_kafka() {
    let many: Vec<String> = (0..5000).map(|n| n.to_string()).collect();
    for (claims, expected) in [
        (json!({"aud": ["x", "kafka"], "sub": " ann "}), ""),
        (json!({"exp": 971, "nbf": 1030, "iat": 5000.5}), ""),
        (json!({"exp": 1e300, "scope": "a a"}), ""),
        (json!({"exp": 970}), "expired 30 s ago"),
        (json!({"exp": null}), "exp is missing"),
        (json!({"exp": "2000"}), "not a timestamp"),
        (json!({"iat": null}), "iat is missing"),
        (json!({"iat": -1}), "not a timestamp"),
        (json!({"nbf": 1031}), "not valid for another 31 s"),
        (json!({"iss": "id/"}), "issuer"),
        (json!({"iss": null}), "issuer"),
        (json!({"aud": "Kafka"}), "audience"),
        (json!({"aud": []}), "audience"),
        (json!({"aud": null}), "audience"),
        (json!({"sub": " "}), "sub is missing"),
        (json!({"sub": 1}), "not a string"),
        (json!({"scope": ["a", "a"]}), "repeated"),
        (json!({"scope": ""}), "empty"),
        (json!({"groups": ["a", 1]}), "list of strings"),
        (json!({"groups": many}), ""),
        (json!({"_claim_names": {"groups": "src"}}), "omitted"),
        (json!({"hasgroups": true}), "omitted"),
    ] {
        assert_verdict(check(&json!({}), &claims, &json!({})), expected, &claims);
    }
}

#[test]
fn a_name_with_a_space_of_unicode_is_another_user() {
    for user in ["ann\u{a0}", "\u{3000}ann", "ann\u{85}"] {
        let identity = check(&json!({}), &json!({"sub": user}), &json!({}));
        assert_eq!(identity.unwrap().user, user);
    }
}

#[test]
fn claims_name_groups_and_roles() {
    for (claims, expected) in [
        (json!({"realm": 1}), &[][..]),
        (json!({"groups": "Domain Admins"}), &["Group:Domain Admins"]),
        (json!({"realm.roles": ["a"]}), &["Role:a"]),
        (
            json!({"groups": ["b", "a", "b"], "realm": {"roles": ["a"]}}),
            &["Group:a", "Group:b", "Role:a"],
        ),
    ] {
        let identity = check(&json!({}), &claims, &json!({})).unwrap();
        assert_eq!(identity.groups, expected);
    }
}

/// Sends messages with `|` for the separator, and returns the outcome of the last. Only the token `good` is valid.
fn log_in(messages: &[&str]) -> String {
    let verify = |token: &str| match token {
        "good" => Ok(Identity {
            user: "a=b".to_owned(),
            groups: Vec::new(),
            expires: NOW,
        }),
        _ => Err(TokenError::Malformed),
    };
    let mut exchange = Exchange::default();
    let step = |message: &&str| exchange.respond(message.replace('|', "\u{1}").as_bytes(), verify);
    match messages.iter().map(step).collect::<Vec<_>>().pop().unwrap() {
        Ok(Step::Done { user, .. }) => format!("user {user}"),
        Ok(Step::Challenge(bytes)) => format!("challenge {}", String::from_utf8(bytes).unwrap()),
        Err(refusal) => format!("refusal {}", refusal.told.unwrap_or("untold")),
    }
}

#[test]
fn messages_follow_the_rfc() {
    let (good, bad) = ("n,,|auth=Bearer good||", "n,,|auth=Bearer bad==||");
    for (messages, expected) in [
        (&[good][..], "user a=b"),
        (&["n,,|host=h|auth=bearer  good|x=a, b=c||"], "user a=b"),
        (&["n,a=a=3Db,|auth=Bearer good||"], "user a=b"),
        (&["n,a=c,|auth=Bearer good||"], "refusal Authentication"),
        (&[bad], r#"challenge {"status":"invalid_token"}"#),
        (&[bad, "|"], r#"refusal {"status":"invalid_token"}"#),
        (&[bad, good], r#"refusal {"status":"invalid_token"}"#),
    ] {
        let found = log_in(messages);
        assert!(found.starts_with(expected), "{messages:?}: {found}");
    }
    for malformed in [
        "",
        "|",
        "n,,||",
        "y,,|auth=Bearer good||",
        "n,a=,|auth=Bearer good||",
        "n,,auth=Bearer good||",
        "n,,|auth=Bearer good|",
        "n,,|auth=Basic good||",
        "n,,|auth=Bearer g=d||",
        "n,,|auth=Bearer good|x1=a||",
        "n,,|auth=Bearer good|x=||",
        "n,,|x=a||",
    ] {
        assert_eq!(log_in(&[malformed]), "refusal untold", "{malformed}");
    }
}

#[test]
fn the_brokers_own_token_has_a_lifetime() {
    let token = format!("e30.{}.AA", encoded(r#"{"exp": 1060}"#));
    for (answer, expected) in [
        (json!({"access_token": token}), Ok(Some(60_000))),
        (json!({"id_token": token, "expires_in": 5}), Ok(Some(5000))),
        (json!({"access_token": "opaque"}), Ok(None)),
        (json!({"access_token": "a\u{1}b=c"}), Err(())),
        (json!({"error": "invalid_client"}), Err(())),
    ] {
        let issued = Issued::parse_answer(answer.to_string().as_bytes(), NOW);
        assert_eq!(issued.map(|it| it.left_ms).map_err(drop), expected);
    }
}

proptest! {
    #[test]
    fn damaged_input_does_no_harm(changes in prop::collection::vec(any::<(usize, u8)>(), 0..4)) {
        let damaged = |text: &str| {
            let mut bytes = text.as_bytes().to_vec();
            for (at, byte) in &changes {
                bytes[at % text.len()] = *byte;
            }
            bytes
        };
        fuzz_login(&damaged("n,a=b,\u{1}auth=Bearer eyJhbGciOiJFZERTQSJ9.e30.AA\u{1}x=y\u{1}\u{1}"));
        let claims = r#"{"sub":"a","iat":1,"exp":2e9,"aud":["a"],"a":{"b":["c"]}}"#;
        fuzz_token(&damaged(&format!("{}\n{claims}\nsignature", r#"{"alg":"ES256","kid":"a"}"#)));
        fuzz_provider(&damaged(EXAMPLES));
    }
}
