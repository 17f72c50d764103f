//! Decides whether a signed token (a JSON Web Token, RFC 7519) is valid, by the rules of Kafka's `BrokerJwtValidator`.

use std::collections::BTreeSet;

use serde_json::Value;

use super::keys::Keys;
use super::{Object, decoded, quoted};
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
///
/// # Errors
/// The reason for the log. It never has the token.
pub fn verify(
    token: &str,
    rules: &Rules,
    keys: &Keys,
    now: TimestampMs,
) -> Result<Identity, String> {
    let parts = Parts::of(token).ok_or("it is not a JSON Web Token")?;
    if parts.header.contains_key("crit") {
        return Err("its header asks for extensions (crit)".to_owned());
    }
    let algorithm = text(&parts.header, "alg")?.ok_or("its header names no algorithm")?;
    let id = text(&parts.header, "kid")?;
    keys.verify(algorithm, id, parts.signed.as_bytes(), &parts.signature)?;
    let claims = object(parts.payload).ok_or("its claims are not a JSON object")?;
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
    pub(super) fn identity(&self, claims: &Object, now: TimestampMs) -> Result<Identity, String> {
        self.check_origin(claims)?;
        let expires = self.check_times(claims, now)?;
        self.check_scopes(claims)?;
        // Kafka keeps the spaces of Unicode, too. Otherwise "admin\u{a0}" would be the user "admin".
        let user = text(claims, &self.subject_claim)?.map(str::trim_ascii);
        let user = user.filter(|user| !user.is_empty());
        let user = user.ok_or_else(|| format!("its claim {} is missing", self.subject_claim))?;
        Ok(Identity {
            user: user.to_owned(),
            groups: self.groups(claims)?,
            expires,
        })
    }

    fn check_origin(&self, claims: &Object) -> Result<(), String> {
        let issuer = text(claims, "iss")?;
        if let Some(expected) = self.issuer.as_deref().filter(|it| Some(*it) != issuer) {
            let issuer = quoted(issuer.unwrap_or_default());
            return Err(format!("its issuer is {issuer}, not {expected}"));
        }
        let audiences = texts(claims.get("aud"), "aud")?;
        let is_named = |expected: &String| audiences.contains(&expected.as_str());
        if !self.audiences.is_empty() && !self.audiences.iter().any(is_named) {
            let (named, expected) = (quoted(&audiences.join(",")), self.audiences.join(" or "));
            return Err(format!("its audience is {named}, not {expected}"));
        }
        Ok(())
    }

    /// Returns the end of the token.
    fn check_times(&self, claims: &Object, now: TimestampMs) -> Result<TimestampMs, String> {
        time(claims, "iat")?.ok_or("its claim iat is missing")?;
        let expires = time(claims, "exp")?.ok_or("its claim exp is missing")?;
        let late_ms = now.0.saturating_sub(expires.0);
        if late_ms >= self.clock_skew_ms {
            return Err(format!("it has expired {} s ago", late_ms / 1000));
        }
        let early_ms = time(claims, "nbf")?.map(|begin| begin.0.saturating_sub(now.0));
        match early_ms.filter(|early_ms| *early_ms > self.clock_skew_ms) {
            Some(early_ms) => Err(format!("it is valid only in {} s", early_ms / 1000)),
            None => Ok(expires),
        }
    }

    /// Scopes permit nothing. Kafka still refuses empty and repeated ones.
    fn check_scopes(&self, claims: &Object) -> Result<(), String> {
        let name = &self.scope_claim;
        let claim = claims.get(name);
        let scopes = texts(claim.filter(|it| it.is_string() || it.is_array()), name)?;
        let distinct: BTreeSet<&str> = scopes.iter().map(|scope| scope.trim()).collect();
        match distinct.len() < scopes.len() || distinct.contains("") {
            true => Err(format!("its claim {name} has an empty or repeated scope")),
            false => Ok(()),
        }
    }

    /// A token whose groups cannot all be read is refused, because an ACL may deny something to the missing one.
    fn groups(&self, claims: &Object) -> Result<Vec<String>, String> {
        let mut groups = BTreeSet::new();
        for (kind, name) in &self.group_claims {
            // Providers move a long list out of the token (OpenID Connect Core, section 5.6.2).
            let moved = claims.get("_claim_names").and_then(|moved| moved.get(name));
            // Microsoft Entra only says that there are groups, if the token must be short.
            let is_omitted = name == "groups" && claims.contains_key("hasgroups");
            if moved.is_some() || is_omitted {
                return Err(format!("the provider has left out its claim {name}"));
            }
            let names = texts(nested(claims, name), name)?;
            groups.extend(names.iter().map(|name| format!("{kind}:{name}")));
        }
        Ok(groups.into_iter().collect())
    }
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

fn text<'a>(object: &'a Object, name: &str) -> Result<Option<&'a str>, String> {
    match object.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(format!("its {name} is not text")),
    }
}

/// The texts of a claim that has one, or a list of them.
fn texts<'a>(claim: Option<&'a Value>, name: &str) -> Result<Vec<&'a str>, String> {
    let texts = match claim {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::Array(all)) => all.iter().map(Value::as_str).collect(),
        Some(one) => one.as_str().map(|text| vec![text]),
    };
    texts.ok_or_else(|| format!("its claim {name} is neither text nor a list of texts"))
}

/// A claim with seconds since the Unix epoch, which may have a fraction.
fn time(claims: &Object, name: &str) -> Result<Option<TimestampMs>, String> {
    let Some(claim) = claims.get(name).filter(|claim| !claim.is_null()) else {
        return Ok(None);
    };
    let seconds = claim.as_f64().filter(|seconds| *seconds >= 0.0);
    let seconds = seconds.ok_or_else(|| format!("its claim {name} is not a time"))?;
    Ok(Some(TimestampMs((seconds as i64).saturating_mul(1000))))
}
