//! The broker's side of an identity provider: the keys that verify tokens, and the broker's own token.
//!
//! Each of them has a thread that keeps it fresh. Logins take the newest copy, so a provider that hangs blocks no other
//! thread.
//!
//! | to see | look at |
//! | --- | --- |
//! | when something is fetched | [`kept`] |
//! | how it is fetched | [`fetch`](mod@fetch), [`redirect`] |

mod error;
mod fetch;
mod kept;
mod redirect;

pub use compat::{start, verify};
#[doc(hidden)]
pub use error::{FetchError, ProviderError};

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::io::clock;
use crate::limits::{
    PROVIDER_FILE_CHECK_MS, PROVIDER_KEY_POLL_MS, PROVIDER_KEY_WAIT_MS_MAX, PROVIDER_TOKEN_MS_MIN,
};
use crate::metadata::config::provider::{Endpoint, Grant, KeySource, Location, Tokens};
use crate::metadata::config::{BrokerConfig, PeerSecurity};
use crate::sasl::Secret;
use crate::sasl::client::Account;
use crate::sasl::oauth::TokenError;
use crate::sasl::oauth::exchange::opening;
use crate::sasl::oauth::grant::Issued;
use crate::sasl::oauth::keys::Keys;
use crate::sasl::oauth::token::{self, Identity};
use fetch::fetch;
use kept::{Fetched, Source, Store};

// Listeners and connections with equal settings share one thread, and one stream of requests to the provider.
static KEYS: Store<KeySource> = Store::new();
static TOKENS: Store<Grant> = Store::new();

/// Fetches everything that the settings name. As in Kafka, the broker does not start without it.
#[doc(hidden)]
pub fn fetch_all(config: &BrokerConfig) -> Result<(), ProviderError> {
    for listener in config.all_listeners() {
        let security = config.security(&listener.name);
        let Some(tokens) = security.and_then(|it| it.logins.as_ref()?.tokens.as_ref()) else {
            continue;
        };
        let (endpoint, rules) = (&tokens.keys.endpoint, &tokens.rules);
        if KEYS.load(&tokens.keys)?.is_empty() {
            let location = endpoint.location.clone();
            return Err(ProviderError::NoUsableKey { location });
        }
        if rules.audiences.is_empty() || rules.issuer.is_none() {
            tracing::warn!(
                target: "ringlog::control::provider",
                listener = %listener.name,
                "tokens that were issued for other services are accepted: set sasl.oauthbearer.expected.audience and .issuer"
            );
        }
    }
    await_token(&config.peers().brokers)?;
    await_token(&config.peers().controllers)
}

/// Fetches the first token for these logins, if they need one.
#[doc(hidden)]
pub fn await_token(security: &PeerSecurity) -> Result<(), ProviderError> {
    let mut grant = security.grant.iter();
    grant.try_for_each(|grant| TOKENS.load(grant).map(drop))
}

/// The newest token for these logins, if they have one.
#[doc(hidden)]
pub fn token(security: &PeerSecurity) -> Option<Secret> {
    Some(TOKENS.get(security.grant.as_ref()?).value()?.token.clone())
}

/// Checks a token with the keys that the broker has now.
#[doc(hidden)]
pub fn validate(tokens: &Tokens, token: &str) -> Result<Identity, TokenError> {
    let keys = KEYS.get(&tokens.keys).value();
    let keys = keys.ok_or(TokenError::KeysPending)?;
    token::validate(token, &tokens.rules, &keys, clock::now().wall)
}

/// Waits for the next refresh of the keys if the token names an unknown one. So the first client with a new key gets in.
/// The runtimes of the callers differ, so each brings its own `sleep`.
pub async fn await_key<F: Future<Output = ()>>(
    tokens: &Tokens,
    token: &str,
    sleep: impl Fn(Duration) -> F,
) {
    let kept = KEYS.get(&tokens.keys);
    let lacks_key = |keys: Arc<Keys>| token::lacks_key(token, &keys);
    if !kept.value().is_none_or(lacks_key) {
        return;
    }
    let fetch = kept.ask();
    for _ in 0..PROVIDER_KEY_WAIT_MS_MAX / PROVIDER_KEY_POLL_MS {
        if kept.has_ended(fetch) {
            return;
        }
        sleep(Duration::from_millis(PROVIDER_KEY_POLL_MS)).await;
    }
}

/// The account for a login at another node, with the newest token if it needs one.
pub fn account(security: &PeerSecurity) -> io::Result<Option<Account>> {
    let mut account = security.account.clone();
    if let (Some(account), Some(grant)) = (&mut account, &security.grant) {
        let issued = TOKENS.get(grant).value();
        let issued = issued.ok_or_else(|| io::Error::other("the broker has no token yet"))?;
        account.password = opening(&issued.token.0, &grant.extensions);
    }
    Ok(account)
}

impl Source for KeySource {
    type Value = Keys;
    const NAME: &'static str = "the keys that verify tokens";

    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    fn fetch(&self) -> Result<Fetched<Keys>, FetchError> {
        let value = Keys::from_json(&fetch(&self.endpoint, None)?)?;
        let fresh_ms = match self.endpoint.location {
            Location::File(_) => self.refresh_ms.min(PROVIDER_FILE_CHECK_MS),
            Location::Web(_) => self.refresh_ms,
        };
        Ok(Fetched { value, fresh_ms })
    }
}

impl Source for Grant {
    type Value = Issued;
    const NAME: &'static str = "the broker's token";

    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    fn fetch(&self) -> Result<Fetched<Issued>, FetchError> {
        let answer = fetch(&self.endpoint, self.credentials.as_ref())?;
        let now = clock::now().wall;
        let value = match self.endpoint.location {
            Location::File(_) => Issued::parse_text(&String::from_utf8_lossy(&answer), now),
            Location::Web(_) => Issued::parse_answer(&answer, now),
        }?;
        let renewal = |left_ms: i64| (left_ms.max(0) / 100 * self.renewal_percent).unsigned_abs();
        let fresh_ms = value.left_ms.map_or(PROVIDER_FILE_CHECK_MS, renewal);
        let fresh_ms = match self.endpoint.location {
            Location::File(_) => fresh_ms.min(PROVIDER_FILE_CHECK_MS),
            Location::Web(_) => fresh_ms,
        };
        let fresh_ms = fresh_ms.max(PROVIDER_TOKEN_MS_MIN);
        Ok(Fetched { value, fresh_ms })
    }
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{BrokerConfig, Identity, Tokens, fetch_all, validate};

    /// Fetches everything that the settings name.
    pub fn start(config: &BrokerConfig) -> Result<(), String> {
        fetch_all(config).map_err(|why| why.to_string())
    }

    /// Checks a token with the keys that the broker has now.
    pub fn verify(tokens: &Tokens, token: &str) -> Result<Identity, String> {
        validate(tokens, token).map_err(|why| why.to_string())
    }
}
