//! The errors of tokens, and of the documents that an identity provider delivers. None of them contains a token.

use thiserror::Error;

use crate::limits::PROVIDER_KEYS_MAX;
use crate::sasl::quoted;

/// The reasons why a token is not valid. They are for the log: the client is not told.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TokenError {
    #[error("the provider's keys (JWKS) have not been fetched yet")]
    KeysPending,
    #[error("it is not a JSON Web Token")]
    Malformed,
    #[error("its header requires unsupported extensions (crit)")]
    CriticalExtensions,
    #[error("its header does not specify an algorithm")]
    NoAlgorithm,
    #[error("it has no signature, and unsecured tokens are not accepted")]
    Unsecured,
    #[error("its algorithm {} is not accepted", quoted(algorithm))]
    UnsupportedAlgorithm { algorithm: String },
    #[error("the provider has no key {}", quoted(id))]
    UnknownKey { id: String },
    #[error("no key of the provider verifies its signature with {algorithm}")]
    WrongSignature { algorithm: String },
    #[error("its claims are not a JSON object")]
    MalformedClaims,
    #[error("its claim {claim} is missing")]
    MissingClaim { claim: String },
    #[error("its issuer is {}, not {expected}", quoted(found))]
    WrongIssuer { found: String, expected: String },
    #[error("its audience is {}, not {}", quoted(&found.join(",")), expected.join(" or "))]
    WrongAudience {
        found: Vec<String>,
        expected: Vec<String>,
    },
    #[error("it expired {} s ago", late_ms / 1000)]
    Expired { late_ms: i64 },
    #[error("it is not valid for another {} s", early_ms / 1000)]
    NotYetValid { early_ms: i64 },
    #[error("its claim {claim} has an empty or repeated scope")]
    InvalidScope { claim: String },
    #[error("the provider omitted its claim {claim}")]
    OmittedGroups { claim: String },
    /// A claim or a header field is not a string.
    #[error("its {name} is not a string")]
    NotText { name: String },
    #[error("its claim {claim} is neither a string nor a list of strings")]
    NotTexts { claim: String },
    #[error("its claim {claim} is not a timestamp")]
    NotTime { claim: &'static str },
}

/// The reasons why a key set, or an answer of the token endpoint, is not usable.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum DocumentError {
    #[error("it is not a JSON object")]
    NotJson,
    #[error("it is not a key set: it has no list \"keys\"")]
    NoKeyList,
    #[error("it has more than {} keys", PROVIDER_KEYS_MAX)]
    TooManyKeys,
    #[error("it has no access_token")]
    NoAccessToken,
    #[error("it has no token")]
    NoToken,
}
