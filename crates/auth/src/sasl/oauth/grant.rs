//! How this broker asks its identity provider for a token: with client credentials (RFC 6749, section 4.4).

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

use super::token::unverified_end;
use super::{DocumentError, Object};
use crate::base::TimestampMs;
use crate::sasl::Secret;

/// The broker's account at the provider.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Credentials {
    pub id: String,
    pub secret: Secret,
    pub scope: Option<String>,
}

/// A token of this broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Issued {
    pub token: Secret,
    /// The time for which it is still valid, if that is known.
    pub left_ms: Option<i64>,
}

impl Credentials {
    /// The header `Authorization` of the request. As in Kafka, the id and the secret are not escaped.
    pub fn authorization(&self) -> Secret {
        let both = format!("{}:{}", self.id, self.secret.0);
        Secret(format!("Basic {}", BASE64_STANDARD.encode(both)))
    }

    /// The body of the request. As in Kafka, the scope may be escaped already.
    pub fn form(&self) -> String {
        let scope = self.scope.as_ref();
        let scope = scope.map(|scope| format!("&scope={}", scope.replace(' ', "+")));
        format!("grant_type=client_credentials{}", scope.unwrap_or_default())
    }
}

impl Issued {
    /// Reads the answer of the token endpoint.
    #[doc(hidden)]
    pub fn parse_answer(json: &[u8], now: TimestampMs) -> Result<Issued, DocumentError> {
        let answer: Object = serde_json::from_slice(json).map_err(|_| DocumentError::NotJson)?;
        let token = ["access_token", "id_token"].into_iter().find_map(|name| {
            let token = answer.get(name)?.as_str()?;
            (!token.trim().is_empty()).then_some(token)
        });
        let mut issued = Issued::parse_text(token.ok_or(DocumentError::NoAccessToken)?, now)?;
        // This does not depend on the provider's clock, and also works for tokens that are not JSON.
        if let Some(seconds) = answer.get("expires_in").and_then(Value::as_i64) {
            issued.left_ms = Some(seconds.saturating_mul(1000));
        }
        Ok(issued)
    }

    /// Reads a token without anything around it.
    #[doc(hidden)]
    pub fn parse_text(text: &str, now: TimestampMs) -> Result<Issued, DocumentError> {
        let token = text.trim();
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(DocumentError::NoToken);
        }
        Ok(Issued {
            token: Secret(token.to_owned()),
            left_ms: unverified_end(token).map(|end| end.0.saturating_sub(now.0)),
        })
    }
}

/// The code in the answer to a refused request, such as `invalid_client`. The rest may repeat secrets.
pub fn error_code(json: &[u8]) -> Option<String> {
    let answer: Object = serde_json::from_slice(json).ok()?;
    answer.get("error")?.as_str().map(super::quoted)
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{Issued, TimestampMs};

    impl Issued {
        /// Reads the answer of the token endpoint.
        pub fn from_answer(json: &[u8], now: TimestampMs) -> Result<Issued, String> {
            Issued::parse_answer(json, now).map_err(|why| why.to_string())
        }

        /// Reads a token without anything around it.
        pub fn from_text(text: &str, now: TimestampMs) -> Result<Issued, String> {
            Issued::parse_text(text, now).map_err(|why| why.to_string())
        }
    }
}
