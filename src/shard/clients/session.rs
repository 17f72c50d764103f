//! The login of a connection, and the requests that its client may send before that.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use crate::base::MonoMs;
use crate::base::limits::LOGIN_INTERVAL_MS_MIN;
use crate::io::random;
use crate::metadata::ClusterImage;
use crate::metadata::config::{ListenerSecurity, Logins};
use crate::protocol::ApiKey;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::scram::Hash;
use crate::sasl::{Login, Mechanism, Passwords, Refusal, Step, Users};

/// The login of a connection.
pub struct Session {
    security: Option<Arc<ListenerSecurity>>,
    state: RefCell<State>,
    /// The last login that succeeded.
    known: RefCell<Option<Known>>,
    last_begin: Cell<Option<MonoMs>>,
}

enum State {
    /// The client has not chosen a mechanism.
    New,
    Begun(Begun),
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

impl Session {
    pub fn new(security: Option<Arc<ListenerSecurity>>) -> Session {
        let has_logins = security.as_ref().is_some_and(|it| it.logins.is_some());
        Session {
            state: RefCell::new(if has_logins { State::New } else { State::Open }),
            security,
            known: RefCell::default(),
            last_begin: Cell::default(),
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

    /// The name of the mechanism of the login in progress.
    pub fn mechanism(&self) -> &'static str {
        match &*self.state.borrow() {
            State::Begun(begun) => begun.mechanism.name(),
            _ => "",
        }
    }

    /// True if the next frame is a message of the login, without a request around it.
    pub fn expects_bare(&self) -> bool {
        matches!(&*self.state.borrow(), State::Begun(begun) if begun.form == Form::Bare)
    }

    /// Checks that the client may send a request to this API now. Otherwise its connection is closed.
    pub fn admit(&self, api: ApiKey, now: MonoMs) -> Result<(), String> {
        let is_allowed = match &*self.state.borrow() {
            State::New => matches!(api, ApiKey::ApiVersions | ApiKey::SaslHandshake),
            State::Begun(_) => api == ApiKey::SaslAuthenticate,
            State::Open => api == ApiKey::SaslHandshake || !self.is_expired(now),
        };
        let protocol = self.security.as_ref().map_or("", |it| it.protocol.name());
        match is_allowed {
            true => Ok(()),
            false if self.is_open() => {
                Err("its login has expired (connections.max.reauth.ms)".to_owned())
            }
            false => Err(format!(
                "{api:?} without a login: the client needs security.protocol={protocol} here"
            )),
        }
    }

    fn is_expired(&self, now: MonoMs) -> bool {
        let known = self.known.borrow();
        let expires = known.as_ref().and_then(|known| known.expires);
        expires.is_some_and(|expires| now > expires)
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

    /// Handles the client's next message.
    pub fn log_in(
        &self,
        message: &[u8],
        image: &ClusterImage,
        now: MonoMs,
    ) -> Result<Progress, Refused> {
        let mut state = self.state.borrow_mut();
        let (Some(logins), State::Begun(begun)) = (self.logins(), &mut *state) else {
            let told = "no login has begun".to_owned();
            return Err(Refused {
                reason: told.clone(),
                told,
            });
        };
        let mechanism = begun.mechanism;
        self.check_mechanism(mechanism)?;
        let users = Listed { image, logins };
        let step = begun.login.step(message, &users);
        match step.map_err(|refusal| self.refused(mechanism, refusal))? {
            Step::Challenge(message) => Ok(Progress {
                message,
                user: None,
                lifetime_ms: 0,
            }),
            Step::Done { user, last } => {
                self.check_user(&user)?;
                let mut offered = logins.mechanisms.iter();
                let lifetime_ms = offered.find(|it| it.0 == mechanism).map_or(0, |it| it.1);
                self.known.replace(Some(Known {
                    mechanism,
                    user: user.clone(),
                    expires: (lifetime_ms > 0).then(|| now.plus_ms(lifetime_ms)),
                }));
                *state = State::Open;
                Ok(Progress {
                    message: last,
                    user: Some(user),
                    lifetime_ms,
                })
            }
        }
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

/// The users of a listener: those of PLAIN in its settings, and all others in the cluster's metadata.
struct Listed<'a> {
    image: &'a ClusterImage,
    logins: &'a Logins,
}

impl Users for Listed<'_> {
    fn passwords(&self) -> &Passwords {
        &self.logins.passwords
    }

    fn credential(&self, hash: Hash, name: &str) -> Option<&UserScramCredentialRecord> {
        self.image.credential(hash.code(), name)
    }

    fn any_credential(&self, hash: Hash) -> Option<&UserScramCredentialRecord> {
        self.image.any_credential(hash.code())
    }
}
