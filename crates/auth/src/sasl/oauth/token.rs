//! Decides whether a signed token (a JSON Web Token, RFC 7519) is valid, by the rules of Kafka's `BrokerJwtValidator`.

pub use compat::verify;

use std::collections::BTreeSet;

use serde_json::Value;

use super::keys::Keys;
use super::{Object, TokenError, decoded};
use crate::base::TimestampMs;
use crate::limits::{TOKEN_BYTES_MAX, TOKEN_HEADER_BYTES_MAX};

/// The conditions for tokens, and the claims that say who the client is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rules {
    /// A token must be for one of these. Empty if the operator allows any.
    pub audiences: Vec<String>,
    /// `None` if the operator allows any.
    pub issuer: Option<String>,
    /// The most that the provider's clock may differ from the broker's.
    pub clock_skew_ms: i64,
    pub subject_claim: String,
    pub scope_claim: String,
    /// Types of further principals, such as `Group`, each with the claim that lists their names.
    pub group_claims: Vec<(&'static str, String)>,
}

/// The client, as a valid token describes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    pub user: String,
    /// Its further principals, such as `Group:ops`.
    pub groups: Vec<String>,
    pub expires: TimestampMs,
}

/// The parts of a token. Nothing of it is verified.
struct Parts<'a> {
    header: Object,
    payload: &'a str,
    /// The header and the payload, as they were sent.
    signed: &'a str,
    signature: Vec<u8>,
}

/// Checks a token.
#[doc(hidden)]
pub fn validate(
    token: &str,
    rules: &Rules,
    keys: &Keys,
    now: TimestampMs,
) -> Result<Identity, TokenError> {
    let parts = Parts::of(token).ok_or(TokenError::Malformed)?;
    if parts.header.contains_key("crit") {
        return Err(TokenError::CriticalExtensions);
    }
    let algorithm = text(&parts.header, "alg")?.ok_or(TokenError::NoAlgorithm)?;
    let id = text(&parts.header, "kid")?;
    keys.verify(algorithm, id, parts.signed.as_bytes(), &parts.signature)?;
    let claims = object(parts.payload).ok_or(TokenError::MalformedClaims)?;
    rules.identity(&claims, now)
}

/// True if the token names a key that is not among these. The provider may have published it since.
pub fn lacks_key(token: &str, keys: &Keys) -> bool {
    let parts = Parts::of(token);
    let id = parts.as_ref().and_then(|it| it.header.get("kid")?.as_str());
    id.is_some_and(|id| !keys.has(id))
}

/// The end of this broker's own token. Others verify it.
pub(super) fn unverified_end(token: &str) -> Option<TimestampMs> {
    let claims = object(Parts::of(token)?.payload)?;
    time(&claims, "exp").ok()?
}

impl<'a> Parts<'a> {
    fn of(token: &'a str) -> Option<Parts<'a>> {
        if token.len() > TOKEN_BYTES_MAX {
            return None;
        }
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, payload) = signed.split_once('.')?;
        if header.len() > TOKEN_HEADER_BYTES_MAX {
            return None;
        }
        Some(Parts {
            header: object(header)?,
            payload,
            signed,
            signature: decoded(signature)?,
        })
    }
}

impl Rules {
    pub(super) fn identity(
        &self,
        claims: &Object,
        now: TimestampMs,
    ) -> Result<Identity, TokenError> {
        self.check_origin(claims)?;
        let expires = self.check_times(claims, now)?;
        self.check_scopes(claims)?;
        // Kafka keeps the spaces of Unicode, too. Otherwise "admin\u{a0}" would be the user "admin".
        let user = text(claims, &self.subject_claim)?.map(str::trim_ascii);
        let user = user.filter(|user| !user.is_empty());
        let user = user.ok_or_else(|| missing(&self.subject_claim))?;
        Ok(Identity {
            user: user.to_owned(),
            groups: self.groups(claims)?,
            expires,
        })
    }

    fn check_origin(&self, claims: &Object) -> Result<(), TokenError> {
        let issuer = text(claims, "iss")?;
        if let Some(expected) = self.issuer.as_deref().filter(|it| Some(*it) != issuer) {
            return Err(TokenError::WrongIssuer {
                found: issuer.unwrap_or_default().to_owned(),
                expected: expected.to_owned(),
            });
        }
        let audiences = texts(claims.get("aud"), "aud")?;
        let is_named = |expected: &String| audiences.contains(&expected.as_str());
        if !self.audiences.is_empty() && !self.audiences.iter().any(is_named) {
            return Err(TokenError::WrongAudience {
                found: audiences.into_iter().map(str::to_owned).collect(),
                expected: self.audiences.clone(),
            });
        }
        Ok(())
    }

    /// Returns the end of the token.
    fn check_times(&self, claims: &Object, now: TimestampMs) -> Result<TimestampMs, TokenError> {
        time(claims, "iat")?.ok_or_else(|| missing("iat"))?;
        let expires = time(claims, "exp")?.ok_or_else(|| missing("exp"))?;
        let late_ms = now.0.saturating_sub(expires.0);
        if late_ms >= self.clock_skew_ms {
            return Err(TokenError::Expired { late_ms });
        }
        let early_ms = time(claims, "nbf")?.map(|begin| begin.0.saturating_sub(now.0));
        match early_ms.filter(|early_ms| *early_ms > self.clock_skew_ms) {
            Some(early_ms) => Err(TokenError::NotYetValid { early_ms }),
            None => Ok(expires),
        }
    }

    /// Scopes permit nothing. Kafka still refuses empty and repeated ones.
    fn check_scopes(&self, claims: &Object) -> Result<(), TokenError> {
        let name = &self.scope_claim;
        let claim = claims.get(name);
        let scopes = texts(claim.filter(|it| it.is_string() || it.is_array()), name)?;
        let distinct: BTreeSet<&str> = scopes.iter().map(|scope| scope.trim()).collect();
        match distinct.len() < scopes.len() || distinct.contains("") {
            true => Err(TokenError::InvalidScope {
                claim: name.clone(),
            }),
            false => Ok(()),
        }
    }

    /// A token whose groups cannot all be read is refused, because an ACL may deny something to the missing one.
    fn groups(&self, claims: &Object) -> Result<Vec<String>, TokenError> {
        let mut groups = BTreeSet::new();
        for (kind, name) in &self.group_claims {
            // Providers move a long list out of the token (OpenID Connect Core, section 5.6.2).
            let moved = claims.get("_claim_names").and_then(|moved| moved.get(name));
            // Microsoft Entra only says that there are groups, if the token must be short.
            let is_omitted = name == "groups" && claims.contains_key("hasgroups");
            if moved.is_some() || is_omitted {
                return Err(TokenError::OmittedGroups {
                    claim: name.clone(),
                });
            }
            let names = texts(nested(claims, name), name)?;
            groups.extend(names.iter().map(|name| format!("{kind}:{name}")));
        }
        Ok(groups.into_iter().collect())
    }
}

fn missing(claim: &str) -> TokenError {
    let claim = claim.to_owned();
    TokenError::MissingClaim { claim }
}

fn object(encoded: &str) -> Option<Object> {
    serde_json::from_slice(&decoded(encoded)?).ok()
}

/// The claim with this name, or else the one at this path, such as `realm_access.roles`. Names can have dots, too.
fn nested<'a>(claims: &'a Object, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| {
        let mut path = name.split('.');
        let outer = claims.get(path.next()?)?;
        path.try_fold(outer, |value, name| value.get(name))
    })
}

fn text<'a>(object: &'a Object, name: &str) -> Result<Option<&'a str>, TokenError> {
    match object.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(TokenError::NotText {
            name: name.to_owned(),
        }),
    }
}

/// The texts of a claim that has one, or a list of them.
fn texts<'a>(claim: Option<&'a Value>, name: &str) -> Result<Vec<&'a str>, TokenError> {
    let texts = match claim {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::Array(all)) => all.iter().map(Value::as_str).collect(),
        Some(one) => one.as_str().map(|text| vec![text]),
    };
    texts.ok_or_else(|| TokenError::NotTexts {
        claim: name.to_owned(),
    })
}

/// A claim with seconds since the Unix epoch, which may have a fraction.
fn time(claims: &Object, name: &'static str) -> Result<Option<TimestampMs>, TokenError> {
    let Some(claim) = claims.get(name).filter(|claim| !claim.is_null()) else {
        return Ok(None);
    };
    let seconds = claim.as_f64().filter(|seconds| *seconds >= 0.0);
    let seconds = seconds.ok_or(TokenError::NotTime { claim: name })?;
    Ok(Some(TimestampMs((seconds as i64).saturating_mul(1000))))
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{Identity, Keys, Rules, TimestampMs, validate};

    /// Checks a token.
    ///
    /// # Errors
    /// The reason for the log. It never has the token.
    pub fn verify(
        token: &str,
        rules: &Rules,
        keys: &Keys,
        now: TimestampMs,
    ) -> Result<Identity, String> {
        validate(token, rules, keys, now).map_err(|why| why.to_string())
    }
}
