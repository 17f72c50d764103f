//! The login of a connection, and the requests that its client may send before that.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use thiserror::Error;

use crate::base::gss::LoginResult;
use crate::base::{MonoMs, Now, TimestampMs, readings};
use crate::io::timer::sleep;
use crate::io::{blocking, random};
use crate::limits::{LOGIN_INTERVAL_MS_MIN, OWN_CHANGE_MS_MAX};
use crate::metadata::config::{BrokerConfig, ListenerSecurity, Logins};
use crate::metadata::{ClusterImage, split_principal};
use crate::protocol::ApiKey;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::kerberos::Accepted;
use crate::sasl::oauth::exchange::Opening;
use crate::sasl::oauth::token::Identity;
use crate::sasl::scram::Hash;
use crate::sasl::{Delegation, Login, Mechanism, Passwords, Proof, Refusal, Step, Users};
use crate::{kerberos, provider};

/// The login of a connection.
pub struct Session {
    security: Option<Arc<ListenerSecurity>>,
    state: RefCell<State>,
    /// The last login that succeeded.
    known: RefCell<Option<Known>>,
    last_begin: Cell<Option<MonoMs>>,
    /// True once the password or the token of the login is gone.
    is_revoked: Cell<bool>,
    /// The client has changed a user, perhaps its own. It may finish that until this time, even if its login is revoked.
    change_ends: Cell<Option<MonoMs>>,
    /// True for a connection to a controller, which no shard serves.
    is_on_tokio: bool,
}

enum State {
    /// The client has not chosen a mechanism.
    New,
    Begun(Begun),
    /// A message of the login is being checked, or was refused.
    Checking,
    /// The client has logged in, or the listener has no logins.
    Open,
}

struct Begun {
    mechanism: Mechanism,
    login: Login,
    form: Form,
}

struct Known {
    mechanism: Mechanism,
    user: String,
    /// The time at which the client must have logged in again (KIP-368).
    expires: Option<MonoMs>,
    proof: Option<Proof>,
}

/// The form of the login's messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    /// SaslAuthenticate requests.
    Requests,
    /// Only a length before each message, as after version 0 of SaslHandshake.
    Bare,
}

/// The answer to a message of the login.
pub struct Progress {
    pub message: Vec<u8>,
    /// The user, if the login is complete.
    pub user: Option<String>,
    /// The user's further principals.
    pub groups: Vec<String>,
    /// The time after which the client must log in again, or 0.
    pub lifetime_ms: i64,
}

/// A failed login.
pub struct Refused {
    /// The message for the client.
    pub told: String,
    /// The reason for the log.
    pub reason: String,
}

/// The reasons why a client may not send a request now.
#[doc(hidden)]
#[derive(Debug, Error)]
pub enum SessionError {
    /// The client has ignored the error of its login. `reason` is from [`Login::pending_refusal`].
    #[error("authentication failed: {reason}")]
    LoginFailed { reason: String },
    #[error(
        "its authentication has expired (connections.max.reauth.ms, or the expiry of its token)"
    )]
    Expired,
    #[error("its password has changed, or its user or its token was removed")]
    Revoked,
    #[error("{api:?} without authentication: the client needs security.protocol={protocol} here")]
    Unauthenticated { api: ApiKey, protocol: &'static str },
}

impl Session {
    pub fn new(security: Option<Arc<ListenerSecurity>>) -> Session {
        let has_logins = security.as_ref().is_some_and(|it| it.logins.is_some());
        Session {
            state: RefCell::new(if has_logins { State::New } else { State::Open }),
            security,
            known: RefCell::default(),
            last_begin: Cell::default(),
            is_revoked: Cell::default(),
            change_ends: Cell::default(),
            is_on_tokio: false,
        }
    }

    #[doc(hidden)]
    pub fn on_tokio(self) -> Session {
        Session {
            is_on_tokio: true,
            ..self
        }
    }

    /// How clients of this listener log in, if they do.
    pub fn logins(&self) -> Option<&Logins> {
        self.security.as_ref()?.logins.as_ref()
    }

    /// True if the client has logged in, or need not.
    pub fn is_open(&self) -> bool {
        matches!(*self.state.borrow(), State::Open)
    }

    /// True if the client must log in, and never has.
    pub fn is_stranger(&self) -> bool {
        !self.is_open() && self.known.borrow().is_none()
    }

    /// True if the client has logged in with a delegation token.
    pub fn is_by_token(&self) -> bool {
        self.known
            .borrow()
            .as_ref()
            .is_some_and(|it| matches!(it.proof, Some(Proof::Token { .. })))
    }

    /// The hash of the user's credential, if the client has logged in with a SCRAM password.
    pub fn password_hash(&self) -> Option<Hash> {
        match self.known.borrow().as_ref()?.proof {
            Some(Proof::Password { hash, .. }) => Some(hash),
            _ => None,
        }
    }

    /// The name of the mechanism of the login in progress.
    pub fn mechanism(&self) -> &'static str {
        match &*self.state.borrow() {
            State::Begun(begun) => begun.mechanism.name(),
            _ => "",
        }
    }

    /// The reason why the login in progress will fail. The client has got an error, and need not answer it.
    pub fn pending_refusal(&self) -> Option<String> {
        match &*self.state.borrow() {
            State::Begun(begun) => begun.login.pending_refusal().map(str::to_owned),
            _ => None,
        }
    }

    /// True if the next frame is a message of the login, without a request around it.
    pub fn expects_bare(&self) -> bool {
        matches!(&*self.state.borrow(), State::Begun(begun) if begun.form == Form::Bare)
    }

    /// Checks that the client may send a request to this API now. Otherwise its connection is closed.
    #[doc(hidden)]
    pub fn check_request(&self, api: ApiKey, now: MonoMs) -> Result<(), SessionError> {
        if self.is_revoked() {
            let is_step = matches!(api, ApiKey::AlterUserScramCredentials | ApiKey::DeleteAcls);
            if !is_step || self.change_ends.get().is_none_or(|end| now > end) {
                return Err(SessionError::Revoked);
            }
        } else if api == ApiKey::AlterUserScramCredentials {
            self.change_ends.set(Some(now.plus_ms(OWN_CHANGE_MS_MAX)));
        }
        let is_allowed = match &*self.state.borrow() {
            State::New => matches!(api, ApiKey::ApiVersions | ApiKey::SaslHandshake),
            State::Begun(begun) => match begun.login.pending_refusal() {
                // Some clients take the error for a success.
                Some(reason) if api != ApiKey::SaslAuthenticate => {
                    let reason = reason.to_owned();
                    return Err(SessionError::LoginFailed { reason });
                }
                _ => api == ApiKey::SaslAuthenticate,
            },
            State::Checking => false,
            State::Open => api == ApiKey::SaslHandshake || !self.is_expired(now),
        };
        let protocol = self.security.as_ref().map_or("", |it| it.protocol.name());
        match is_allowed {
            true => Ok(()),
            false if self.is_open() => Err(SessionError::Expired),
            false => Err(SessionError::Unauthenticated { api, protocol }),
        }
    }

    /// Revokes the login if this image lacks its password or token. The login of the nodes' own user stays: they cannot
    /// learn another password while they run.
    pub fn review(&self, image: &ClusterImage, now: Now) {
        let mut known = self.known.borrow_mut();
        let Some(known) = known.as_mut() else {
            return;
        };
        let is_valid = match &known.proof {
            None => true,
            Some(Proof::Password { hash, stored_key }) => {
                let stored = image.credential(hash.code(), &known.user);
                stored.is_some_and(|it| it.stored_key == *stored_key)
                    || is_user_of_nodes(image.settings(), &known.user)
            }
            Some(Proof::Token { id }) => image.tokens().by_id(id).is_some_and(|token| {
                let left_ms = token.expires().0.saturating_sub(now.wall.0);
                let end = now.mono.plus_ms(left_ms.max(0));
                known.expires = known.expires.map(|it| it.min(end));
                left_ms > 0
            }),
        };
        if !is_valid {
            self.is_revoked.set(true);
            self.change_ends
                .update(|it| it.filter(|end| now.mono <= *end));
        }
    }

    /// True if a [review](Self::review) has revoked the login.
    #[inline]
    pub fn is_revoked(&self) -> bool {
        self.is_revoked.get()
    }

    /// True if the client may send no further request.
    #[inline]
    pub fn has_ended(&self) -> bool {
        self.is_revoked() && self.change_ends.get().is_none()
    }

    /// The time at which the login expires, if it does.
    #[doc(hidden)]
    pub fn end(&self) -> Option<MonoMs> {
        self.known.borrow().as_ref()?.expires
    }

    fn is_expired(&self, now: MonoMs) -> bool {
        self.end().is_some_and(|end| now > end)
    }

    /// True if the client may log in now. It may do so again only if its login expires, and not all the time.
    pub fn may_begin(&self, now: MonoMs) -> bool {
        let known = self.known.borrow();
        let expires = known.as_ref().is_some_and(|known| known.expires.is_some());
        let is_early = |last: MonoMs| now < last.plus_ms(LOGIN_INTERVAL_MS_MIN);
        !self.is_open() || expires && !self.last_begin.get().is_some_and(is_early)
    }

    /// Begins a login with the mechanism of this name. Returns false if the listener does not offer it.
    pub fn begin(&self, name: &str, form: Form, now: MonoMs) -> bool {
        let mut offered = self.logins().into_iter().flat_map(|it| &it.mechanisms);
        let Some((mechanism, _)) = offered.find(|(mechanism, _)| mechanism.name() == name) else {
            return false;
        };
        self.last_begin.set(Some(now));
        self.state.replace(State::Begun(Begun {
            mechanism: *mechanism,
            login: Login::new(*mechanism, random::text()),
            form,
        }));
        true
    }

    /// Waits for the provider's newest keys if the message has a token with an unknown one.
    pub async fn await_key(&self, message: &[u8]) {
        let tokens = self.logins().and_then(|logins| logins.tokens.as_ref());
        let is_due = matches!(&*self.state.borrow(), State::Begun(begun)
            if begun.mechanism == Mechanism::OAuthBearer && begun.login.pending_refusal().is_none());
        if let Some(tokens) = tokens.filter(|_| is_due)
            && let Some(opening) = Opening::parse(message)
        {
            match self.is_on_tokio {
                true => provider::await_key(tokens, opening.token, tokio::time::sleep).await,
                false => provider::await_key(tokens, opening.token, sleep).await,
            }
        }
    }

    /// Handles the client's next message. The connection starts no other request meanwhile.
    pub async fn log_in(
        &self,
        message: &[u8],
        image: Arc<ClusterImage>,
        now: Now,
    ) -> Result<Progress, Refused> {
        let state = self.state.replace(State::Checking);
        let (Some(security), State::Begun(mut begun)) = (self.security.clone(), state) else {
            let told = "authentication has not begun".to_owned();
            return Err(Refused {
                reason: told.clone(),
                told,
            });
        };
        let mechanism = begun.mechanism;
        self.check_mechanism(mechanism)?;
        let users = Listed {
            image,
            security,
            now: now.wall,
        };
        let stepped = step(begun.login, message, users, self.is_on_tokio).await;
        let outcome;
        (begun.login, outcome) = stepped.map_err(|refusal| self.refused(mechanism, refusal))?;
        match outcome {
            Step::Challenge(message) => {
                self.state.replace(State::Begun(begun));
                Ok(Progress {
                    message,
                    user: None,
                    groups: Vec::new(),
                    lifetime_ms: 0,
                })
            }
            Step::Done { user, last } => {
                self.check_user(&user)?;
                let token_expiry = begun.login.delegation_expiry();
                let identity = begun.login.identity();
                let groups = identity.map(|it| it.groups.clone()).unwrap_or_default();
                let expiry = identity.map(|it| it.expires).or(token_expiry);
                let lifetime_ms = self.lifetime_ms(mechanism, expiry, now.wall);
                self.known.replace(Some(Known {
                    mechanism,
                    user: user.clone(),
                    expires: (lifetime_ms > 0).then(|| now.mono.plus_ms(lifetime_ms)),
                    proof: begun.login.proof().cloned(),
                }));
                self.state.replace(State::Open);
                Ok(Progress {
                    message: last,
                    user: Some(user),
                    groups,
                    lifetime_ms,
                })
            }
        }
    }

    /// The time after which the client must log in again, or 0. A login ends with its credential at the latest.
    fn lifetime_ms(
        &self,
        mechanism: Mechanism,
        expiry: Option<TimestampMs>,
        now: TimestampMs,
    ) -> i64 {
        let mut offered = self.logins().into_iter().flat_map(|it| &it.mechanisms);
        let limit = offered
            .find(|it| it.0 == mechanism && it.1 > 0)
            .map(|it| it.1);
        let left = expiry.map(|expiry| expiry.0.saturating_sub(now.0).max(1));
        limit.into_iter().chain(left).min().unwrap_or(0)
    }

    fn check_mechanism(&self, mechanism: Mechanism) -> Result<(), Refused> {
        match &*self.known.borrow() {
            Some(known) if known.mechanism != mechanism => {
                let told = format!(
                    "SASL mechanism '{mechanism}' requested by client is not supported for re-authentication of mechanism '{}'",
                    known.mechanism
                );
                Err(Refused {
                    reason: told.clone(),
                    told,
                })
            }
            _ => Ok(()),
        }
    }

    fn check_user(&self, user: &str) -> Result<(), Refused> {
        match &*self.known.borrow() {
            Some(known) if known.user != user => {
                let told = format!(
                    "Cannot change principals during re-authentication from User.{}: User.{user}",
                    known.user
                );
                Err(Refused {
                    reason: told.clone(),
                    told,
                })
            }
            _ => Ok(()),
        }
    }

    fn refused(&self, mechanism: Mechanism, refusal: Refusal) -> Refused {
        let during = match *self.known.borrow() {
            None => "authentication",
            Some(_) => "re-authentication",
        };
        let untold = || {
            format!(
                "Authentication failed during {during} due to invalid credentials with SASL mechanism {mechanism}"
            )
        };
        Refused {
            told: refusal.told.map_or_else(untold, str::to_owned),
            reason: refusal.reason,
        }
    }
}

fn is_user_of_nodes(config: &BrokerConfig, user: &str) -> bool {
    let links = [&config.peers().brokers, &config.peers().controllers];
    let mut accounts = links.into_iter().filter_map(|it| it.account.as_ref());
    !config.is_alone()
        && accounts.any(|it| it.user == user || readings::other(&it.user).as_deref() == Some(user))
}

/// Passes a message to the login: on the core, or on a blocking thread if that takes long.
async fn step(
    mut login: Login,
    message: &[u8],
    users: Listed,
    is_on_tokio: bool,
) -> Result<(Login, Step), Refusal> {
    if !login.is_slow(message) {
        return login.step(message, &users).map(|step| (login, step));
    }
    let message = message.to_vec();
    let job = move || Ok(login.step(&message, &users).map(|step| (login, step)));
    let stepped = match is_on_tokio {
        true => tokio::task::spawn_blocking(job)
            .await
            .unwrap_or_else(|why| Err(why.into())),
        false => blocking::login(job).await,
    };
    stepped.map_err(|error| Refusal::untold(error.to_string()))?
}

/// The users of a listener: those of PLAIN in its settings, and all others in the cluster's metadata.
struct Listed {
    image: Arc<ClusterImage>,
    security: Arc<ListenerSecurity>,
    now: TimestampMs,
}

impl Listed {
    fn logins(&self) -> &Logins {
        let logins = self.security.logins.as_ref();
        logins.expect("only listeners with logins begin one")
    }
}

impl Users for Listed {
    fn passwords(&self) -> &Passwords {
        &self.logins().passwords
    }

    fn accept_ticket(&self, token: &[u8]) -> LoginResult<Accepted> {
        let service = self.logins().kerberos.as_ref();
        let service = service.ok_or("the listener has no keytab")?;
        kerberos::accept_ticket(service, token).map_err(|why| why.to_string())
    }

    fn delegation(&self, id: &str) -> Option<Delegation<'_>> {
        self.image.settings().tokens()?;
        let token = self.image.tokens().by_id(id)?;
        let (kind, owner) = split_principal(&token.record.owner);
        (kind == "User" && token.expires() >= self.now).then(|| Delegation {
            owner,
            hmac: &token.hmac,
            expires: token.expires(),
        })
    }

    fn credential(&self, hash: Hash, name: &str) -> Option<&UserScramCredentialRecord> {
        self.image.credential(hash.code(), name)
    }

    fn bearer(&self, token: &str) -> LoginResult<Identity> {
        let tokens = self.logins().tokens.as_ref();
        let tokens = tokens.ok_or("the listener does not accept tokens")?;
        provider::validate(tokens, token).map_err(|why| why.to_string())
    }

    fn decoy(&self, hash: Hash, name: &str) -> UserScramCredentialRecord {
        self.image.decoy(hash, name)
    }
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{ApiKey, MonoMs, Session};

    impl Session {
        /// Checks that the client may send a request to this API now. Otherwise its connection is closed.
        pub fn admit(&self, api: ApiKey, now: MonoMs) -> Result<(), String> {
            self.check_request(api, now).map_err(|why| why.to_string())
        }
    }
}
