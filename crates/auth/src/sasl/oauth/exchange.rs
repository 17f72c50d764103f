//! The messages of OAUTHBEARER (RFC 7628), as Kafka's `OAuthBearerSaslServer` accepts them.
//!
//! The client sends `n,[a=user],^Aauth=Bearer TOKEN^A[name=value^A]...^A`. If the token is not valid, the server answers
//! with an error in JSON, the client confirms it with `^A`, and only then the login fails.

use std::collections::BTreeMap;
use std::fmt::Display;

use super::token::Identity;
use crate::limits::TOKEN_BYTES_MAX;
use crate::sasl::{Refusal, Secret, Step};

const SEPARATOR: char = '\u{1}';

/// The error for every token that is not valid. Only the log has the reason.
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// The server's side of one login.
#[derive(Default, Debug)]
pub enum Exchange {
    #[default]
    New,
    /// The client has got the error, for this reason.
    Refused(String),
    Accepted(Identity),
}

/// The client's first message. Its extensions mean nothing to the broker, as with Kafka's validator.
pub struct Opening<'a> {
    /// The user as whom the client wants to act.
    wanted: Option<&'a str>,
    pub token: &'a str,
}

impl Exchange {
    /// Handles the client's next message. `verify` judges a token.
    #[doc(hidden)]
    pub fn respond<E: Display>(
        &mut self,
        message: &[u8],
        verify: impl FnOnce(&str) -> Result<Identity, E>,
    ) -> Result<Step, Refusal> {
        // Kafka lets the client try further tokens. Each would cost a signature check, and no client does so.
        if let Exchange::Refused(reason) = self {
            return Err(Refusal {
                told: Some(INVALID_TOKEN),
                reason: reason.clone(),
            });
        }
        let opening = Opening::parse(message)
            .ok_or_else(|| Refusal::untold("the OAUTHBEARER message is malformed"))?;
        let identity = match verify(opening.token) {
            Ok(identity) => identity,
            Err(why) => {
                // Some clients leave now, without a failed login that the log would show.
                tracing::debug!(target: "ringlog::sasl::oauth::exchange", "a token is not valid: {why}");
                *self = Exchange::Refused(format!("the token is not valid: {why}"));
                return Ok(Step::Challenge(INVALID_TOKEN.into()));
            }
        };
        if !opening.wants(&identity.user) {
            return Err(Refusal::told(
                "Authentication failed: Client requested an authorization id that is different from the token's principal name",
            ));
        }
        let (user, last) = (identity.user.clone(), Vec::new());
        *self = Exchange::Accepted(identity);
        Ok(Step::Done { user, last })
    }
}

impl<'a> Opening<'a> {
    pub fn parse(message: &'a [u8]) -> Option<Opening<'a>> {
        // The setting may allow larger requests, and this runs on the core.
        if message.len() > TOKEN_BYTES_MAX {
            return None;
        }
        let text = std::str::from_utf8(message).ok()?;
        let (wanted, pairs) = text.strip_prefix("n,")?.split_once(',')?;
        let wanted = match wanted {
            "" => None,
            named => Some(named.strip_prefix("a=").filter(|name| !name.is_empty())?),
        };
        let pairs = pairs.strip_prefix(SEPARATOR)?.strip_suffix("\u{1}\u{1}")?;
        let mut auth = None;
        for pair in pairs.split(SEPARATOR) {
            let (name, value) = pair.split_once('=').filter(|it| is_pair(it.0, it.1))?;
            if name == "auth" {
                auth = Some(value);
            }
        }
        let token = bearer(auth?)?;
        Some(Opening { wanted, token })
    }

    /// Kafka's clients send the name as it is. RFC 7628 escapes commas and equals signs.
    fn wants(&self, user: &str) -> bool {
        let escaped = || user.replace('=', "=3D").replace(',', "=2C");
        self.wanted.is_none_or(|it| it == user || it == escaped())
    }
}

/// The token in `Bearer TOKEN` (RFC 6750, section 2.1).
pub fn bearer(credentials: &str) -> Option<&str> {
    let (scheme, token) = credentials.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    let letters = token.trim_end_matches('=');
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/".contains(&byte);
    let is_token = !letters.is_empty() && letters.bytes().all(is_letter);
    (scheme.eq_ignore_ascii_case("bearer") && is_token).then_some(token)
}

/// True if a message can have this name and value.
pub fn is_pair(name: &str, value: &str) -> bool {
    let is_of_value = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    !name.is_empty()
        && name.bytes().all(|byte| byte.is_ascii_alphabetic())
        && !value.is_empty()
        && value.bytes().all(is_of_value)
}

/// The first message of a client.
pub fn opening(token: &str, extensions: &BTreeMap<String, String>) -> Secret {
    let mut message = format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}");
    for (name, value) in extensions {
        message += &format!("{name}={value}{SEPARATOR}");
    }
    message.push(SEPARATOR);
    Secret(message)
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{Exchange, Identity, Refusal, Step};

    impl Exchange {
        /// Handles the client's next message. `verify` judges a token.
        pub fn step(
            &mut self,
            message: &[u8],
            verify: impl FnOnce(&str) -> Result<Identity, String>,
        ) -> Result<Step, Refusal> {
            self.respond(message, verify)
        }
    }
}
