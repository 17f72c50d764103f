use crate::base::TimestampMs;
use crate::kraft::{METADATA_VERSION, Record, feature};
use crate::limits::TOKENS_REMOVED_TOGETHER_MAX;

use crate::metadata::controller::{
    ApiError, NewToken, Outcome, TokenChange, create_token, expire_token, remove_expired_tokens,
    renew_token,
};
use crate::metadata::{ClusterImage, Token, testing};
use crate::protocol::ErrorCode::{
    self, DelegationTokenAuthDisabled, DelegationTokenExpired, DelegationTokenNotFound,
    DelegationTokenOwnerMismatch, PolicyViolation, UnsupportedVersion,
};
use crate::protocol::messages::metadata_records::DelegationTokenRecord;

const TOKENS_MAX: usize = 2000;

/// Tokens are valid for 100 ms, and can be renewed for 250 ms.
fn image(key: &str) -> ClusterImage {
    let settings = [
        ("delegation.token.secret.key", key),
        ("delegation.token.expiry.time.ms", "100"),
        ("delegation.token.max.lifetime.ms", "250"),
        ("ringlog.delegation.tokens.max", &TOKENS_MAX.to_string()),
    ];
    testing::image_with(&settings)
}

fn new_token(id: &str) -> NewToken {
    NewToken {
        id: id.to_owned(),
        owner: "User:owner".to_owned(),
        requester: "User:requester".to_owned(),
        renewers: vec!["User:renewer".to_owned()],
        max_lifetime_ms: -1,
    }
}

/// Creates a token at the time 1000.
fn create(image: &mut ClusterImage, new: NewToken) -> Result<Token, ErrorCode> {
    let outcome = create_token(image, new, TimestampMs(1000));
    *image = image.apply(&outcome.records).unwrap();
    outcome.result.map_err(|error| error.code)
}

type Change =
    fn(&ClusterImage, TokenChange<'_>, TimestampMs) -> Outcome<Result<TimestampMs, ApiError>>;

/// The test vector 2 of RFC 4231.
#[test]
fn the_password_is_the_hmac_of_the_id() {
    let mut image = image("Jefe");
    let token = create(&mut image, new_token("what do ya want for nothing?")).unwrap();
    assert_eq!(token.hmac.len(), 64);
    assert_eq!(token.hmac[..6], [0x16, 0x4b, 0x7a, 0x7b, 0xfc, 0xf8]);
    assert!(!format!("{image:?}").contains("22, 75"));
}

#[test]
fn a_client_can_only_shorten_the_lifetime() {
    for (max_lifetime_ms, expiry, max) in [
        (-1, 1100, 1250),
        (0, 1100, 1250),
        (50, 1050, 1050),
        (200, 1100, 1200),
        (i64::MAX, 1100, 1250),
    ] {
        let new = NewToken {
            max_lifetime_ms,
            ..new_token("a")
        };
        let record = create(&mut image("key"), new).unwrap().record;
        let times = (record.expiration_timestamp, record.max_timestamp);
        assert_eq!(times, (expiry, max), "{max_lifetime_ms}");
    }
}

#[test]
fn changes_are_checked_in_kafkas_order() {
    let mut image = image("key");
    let token = create(&mut image, new_token("a")).unwrap();
    let (renew, expire): (Change, Change) = (renew_token, expire_token);
    let cases = [
        (renew, "owner", -1, 1100, Ok(1200)),
        (renew, "renewer", 10, 1050, Ok(1060)),
        (renew, "owner", i64::MAX, 1050, Ok(1150)),
        (
            renew,
            "requester",
            10,
            1050,
            Err(DelegationTokenOwnerMismatch),
        ),
        (renew, "other", 10, 1101, Err(DelegationTokenExpired)),
        (expire, "renewer", 0, 1050, Ok(1050)),
        (expire, "owner", i64::MAX, 1050, Ok(1250)),
        (expire, "owner", -1, 2000, Ok(2000)),
        (expire, "owner", 10, 1101, Err(DelegationTokenExpired)),
        (expire, "other", -1, 1101, Err(DelegationTokenOwnerMismatch)),
    ];
    for (at, (decide, user, period_ms, now, expected)) in cases.into_iter().enumerate() {
        let change = TokenChange {
            by: &format!("User:{user}"),
            hmac: &token.hmac,
            period_ms,
        };
        let Outcome { result, records } = decide(&image, change, TimestampMs(now));
        let result = result.map(|expiry| expiry.0).map_err(|error| error.code);
        assert_eq!(result, expected, "case {at}");
        let after = image.apply(&records).unwrap();
        let stored = after.tokens().by_hmac(&token.hmac);
        let is_removed = expected == Ok(2000);
        let expiry = (!is_removed).then_some(TimestampMs(expected.unwrap_or(1100)));
        assert_eq!(stored.map(Token::expires), expiry, "case {at}");
        assert_eq!(after.tokens().by_id("a").map(Token::expires), expiry);

        let unknown = TokenChange {
            hmac: &[],
            ..change
        };
        let refused = decide(&image, unknown, TimestampMs(now)).result;
        assert_eq!(refused.unwrap_err().code, DelegationTokenNotFound);
    }
}

#[test]
fn tokens_need_a_key_and_a_metadata_version() {
    let refusal = |mut image| create(&mut image, new_token("a")).unwrap_err();
    assert_eq!(refusal(image("")), DelegationTokenAuthDisabled);
    let old = image("key").apply(&[feature(METADATA_VERSION, 13)]);
    assert_eq!(refusal(old.unwrap()), UnsupportedVersion);
}

#[test]
fn snapshots_keep_tokens_even_while_they_are_off() {
    let mut first = image("key");
    let token = create(&mut first, new_token("a")).unwrap();
    let off = image("").apply(&first.snapshot()).unwrap();
    assert!(off.tokens().by_hmac(&[]).is_none());
    let again = image("key").apply(&off.snapshot()).unwrap();
    let found = again.tokens().by_hmac(&token.hmac).unwrap();
    assert_eq!(found.record, token.record);
    let other = image("other key").apply(&off.snapshot()).unwrap();
    assert!(other.tokens().by_hmac(&token.hmac).is_none());
}

#[test]
fn one_principal_cannot_use_up_all_tokens() {
    let token = |at: usize| {
        Record::DelegationToken(DelegationTokenRecord {
            token_id: at.to_string(),
            owner: new_token("a").owner,
            requester: new_token("a").requester,
            ..Default::default()
        })
    };
    let all: Vec<Record> = (1..TOKENS_MAX / 10 * 9).map(token).collect();
    let mut image = image("key").apply(&all).unwrap();
    for (owner, requester, expected) in [
        ("User:owner", "User:requester", None),
        ("User:owner", "User:other", Some(PolicyViolation)),
        ("User:other", "User:requester", Some(PolicyViolation)),
        ("User:other", "User:other", None),
    ] {
        let new = NewToken {
            owner: owner.to_owned(),
            requester: requester.to_owned(),
            ..new_token(owner)
        };
        assert_eq!(create(&mut image, new).err(), expected);
    }
}

#[test]
fn expired_tokens_make_room() {
    let mut image = image("key");
    let token = |at: usize| {
        Record::DelegationToken(DelegationTokenRecord {
            token_id: at.to_string(),
            max_timestamp: 10,
            expiration_timestamp: if at <= TOKENS_REMOVED_TOGETHER_MAX {
                9
            } else {
                10
            },
            ..Default::default()
        })
    };
    let all: Vec<Record> = (0..TOKENS_MAX).map(token).collect();
    image = image.apply(&all).unwrap();
    assert_eq!(
        create(&mut image, new_token("a")).unwrap_err(),
        PolicyViolation
    );
    for expected in [(TOKENS_REMOVED_TOGETHER_MAX, true), (1, false), (0, false)] {
        let removed = remove_expired_tokens(&image, TimestampMs(10));
        assert_eq!((removed.records.len(), removed.result), expected);
        image = image.apply(&removed.records).unwrap();
    }
    assert!(create(&mut image, new_token("a")).is_ok());
}
