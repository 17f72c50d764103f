//! Creates, renews and removes delegation tokens, with the checks of Kafka's `DelegationTokenControlManager` in their order.

use super::{ApiError, Outcome};
use crate::base::TimestampMs;
use crate::kraft::Record;
use crate::limits::{
    REQUEST_DECODED_BYTES_MAX, STRING_BYTES_MAX, TOKEN_NAMES_BYTES_MAX, TOKEN_RENEWERS_MAX,
    TOKENS_REMOVED_TOGETHER_MAX,
};
use crate::metadata::config::TokenSettings;
use crate::metadata::{ClusterImage, Token};
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::{
    DelegationTokenRecord, RemoveDelegationTokenRecord,
};
use crate::quota::budget::allowance;
use crate::quota::limit::Limit;

/// The first `metadata.version` with the records of tokens: 3.6-IV2.
const WITH_TOKENS: i16 = 14;

/// A token to create. Its principals are text, such as `User:alice`.
#[derive(Clone, Debug)]
pub struct NewToken {
    /// A random id.
    pub id: String,
    pub owner: String,
    pub requester: String,
    pub renewers: Vec<String>,
    /// The broker's setting applies unless this is positive and shorter.
    pub max_lifetime_ms: i64,
}

/// A request to renew or expire a token.
#[derive(Clone, Copy)]
pub struct TokenChange<'a> {
    /// The client's principal.
    pub by: &'a str,
    /// The token's password.
    pub hmac: &'a [u8],
    /// How long the token should stay valid.
    pub period_ms: i64,
}

pub fn create_token(
    image: &ClusterImage,
    new: NewToken,
    now: TimestampMs,
) -> Outcome<Result<Token, ApiError>> {
    outcome(create(image, new, now))
}

/// Makes a token valid for longer, but for at most `delegation.token.expiry.time.ms`. Returns its new expiry.
pub fn renew_token(
    image: &ClusterImage,
    change: TokenChange<'_>,
    now: TimestampMs,
) -> Outcome<Result<TimestampMs, ApiError>> {
    outcome(renew(image, change, now))
}

/// Sets the time for which a token stays valid. A negative period removes it. Returns its new expiry.
pub fn expire_token(
    image: &ClusterImage,
    change: TokenChange<'_>,
    now: TimestampMs,
) -> Outcome<Result<TimestampMs, ApiError>> {
    outcome(expire(image, change, now))
}

/// Removes expired tokens. The result is true if more of them may be left.
pub fn remove_expired_tokens(image: &ClusterImage, now: TimestampMs) -> Outcome<bool> {
    let expired = image.tokens().iter().filter(|token| token.expires() < now);
    let expired = expired.take(TOKENS_REMOVED_TOGETHER_MAX);
    let records: Vec<Record> = expired.map(removal).collect();
    Outcome {
        result: records.len() == TOKENS_REMOVED_TOGETHER_MAX,
        records,
    }
}

/// The answer and the record of a change, or the error.
type Decided<T> = Result<(T, Record), ErrorCode>;

fn outcome<T>(decided: Decided<T>) -> Outcome<Result<T, ApiError>> {
    match decided {
        Ok((result, record)) => Outcome {
            result: Ok(result),
            records: vec![record],
        },
        Err(code) => Outcome::unchanged(Err(ApiError::bare(code))),
    }
}

fn create(image: &ClusterImage, new: NewToken, now: TimestampMs) -> Decided<Token> {
    let settings = settings(image)?;
    if !image.has_room_for_token(&new.owner, &new.requester) || is_too_large(image, &new) {
        return Err(ErrorCode::PolicyViolation);
    }
    let lifetime_ms = at_most(new.max_lifetime_ms, settings.max_lifetime_ms);
    let valid_ms = lifetime_ms.min(settings.expiry_time_ms);
    let record = DelegationTokenRecord {
        owner: new.owner,
        requester: new.requester,
        renewers: new.renewers,
        issue_timestamp: now.0,
        max_timestamp: now.0.saturating_add(lifetime_ms),
        expiration_timestamp: now.0.saturating_add(valid_ms),
        token_id: new.id,
    };
    let token = Token::new(record.clone(), image.settings());
    Ok((token, Record::DelegationToken(record)))
}

fn is_too_large(image: &ClusterImage, new: &NewToken) -> bool {
    let names = new
        .renewers
        .iter()
        .chain([&new.owner, &new.requester])
        .map(String::len);
    names.clone().any(|it| it > STRING_BYTES_MAX)
        || token_weight_bytes(new.renewers.len(), names.sum())
            > image.settings().limit(Limit::Request)
}

/// The `ringlog.request.decoded.max.bytes` that a token needs. `names_bytes` counts its owner, its requester and its renewers.
#[doc(hidden)]
pub fn token_weight_bytes(renewers: usize, names_bytes: usize) -> usize {
    let scaled = |count: usize, max| {
        count
            .saturating_mul(REQUEST_DECODED_BYTES_MAX)
            .div_ceil(max)
    };
    scaled(renewers, TOKEN_RENEWERS_MAX).max(scaled(names_bytes, TOKEN_NAMES_BYTES_MAX))
}

impl ClusterImage {
    /// True unless the owner or the requester has its part of all tokens. A requester may be allowed to name any owner.
    #[doc(hidden)]
    pub fn has_room_for_token(&self, owner: &str, requester: &str) -> bool {
        let max = self.settings().limit(Limit::DelegationTokens);
        let all = self.tokens().iter().len();
        let is_theirs = |it: &&Token| it.record.owner == owner || it.record.requester == requester;
        let fits = |own: usize| own < allowance(max, all - own);
        fits(all) || fits(self.tokens().iter().filter(is_theirs).count())
    }
}

fn renew(image: &ClusterImage, change: TokenChange<'_>, now: TimestampMs) -> Decided<TimestampMs> {
    let settings = settings(image)?;
    let token = find(image, change.hmac)?;
    if token.expires() < now {
        return Err(ErrorCode::DelegationTokenExpired);
    }
    if !token.is_renewed_by(change.by) {
        return Err(ErrorCode::DelegationTokenOwnerMismatch);
    }
    let period_ms = at_most(change.period_ms, settings.expiry_time_ms);
    Ok(valid_for(token, period_ms, now))
}

fn expire(image: &ClusterImage, change: TokenChange<'_>, now: TimestampMs) -> Decided<TimestampMs> {
    settings(image)?;
    let token = find(image, change.hmac)?;
    if !token.is_renewed_by(change.by) {
        return Err(ErrorCode::DelegationTokenOwnerMismatch);
    }
    if change.period_ms < 0 {
        return Ok((now, removal(token)));
    }
    if token.expires() < now {
        return Err(ErrorCode::DelegationTokenExpired);
    }
    Ok(valid_for(token, change.period_ms, now))
}

fn settings(image: &ClusterImage) -> Result<TokenSettings<'_>, ErrorCode> {
    let settings = image.settings().tokens();
    let settings = settings.ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    match image.metadata_version() >= WITH_TOKENS {
        true => Ok(settings),
        false => Err(ErrorCode::UnsupportedVersion),
    }
}

fn find<'a>(image: &'a ClusterImage, hmac: &[u8]) -> Result<&'a Token, ErrorCode> {
    let token = image.tokens().by_hmac(hmac);
    token.ok_or(ErrorCode::DelegationTokenNotFound)
}

/// The time that a client asks for, within the limit. Zero and less ask for the limit.
fn at_most(asked_ms: i64, limit_ms: i64) -> i64 {
    match asked_ms > 0 {
        true => asked_ms.min(limit_ms),
        false => limit_ms,
    }
}

fn valid_for(token: &Token, period_ms: i64, now: TimestampMs) -> (TimestampMs, Record) {
    let mut record = token.record.clone();
    let expiry = now.0.saturating_add(period_ms).min(record.max_timestamp);
    record.expiration_timestamp = expiry;
    (TimestampMs(expiry), Record::DelegationToken(record))
}

pub(super) fn removal(token: &Token) -> Record {
    Record::RemoveDelegationToken(RemoveDelegationTokenRecord {
        token_id: token.record.token_id.clone(),
    })
}
