//! What a connection may do before and after its login.

use std::pin::Pin;
use std::task::Context;

use super::{Connection, End};
use crate::limits::LOGIN_MS_MAX;
use crate::metrics::Cause;
use crate::protocol::ApiKey;
use crate::shard::peers::peer::identify;

impl End {
    pub(super) fn of_login(why: impl ToString) -> End {
        End::Fault(Cause::Login, why.to_string())
    }
}

impl Connection {
    /// Ends the connection if its client has not logged in in time.
    pub(super) fn poll_login(&mut self, cx: &mut Context<'_>) -> Option<End> {
        let limit = self.login_limit.as_mut()?;
        if !self.peer.session.is_stranger() && !self.socket.is_handshaking() {
            self.login_limit = None;
            // The login gets its answer first, or the client would take the end for a wrong password.
            self.ending = self.ending.take().or_else(|| self.finish_login().err());
            return self.end();
        }
        let is_over = Pin::new(limit).poll(cx).is_ready();
        let why = || format!("it did not authenticate within {} s", LOGIN_MS_MAX / 1000);
        is_over.then(why).map(End::of_login)
    }

    /// Counts the connection for its principal, which is final now.
    pub(super) fn finish_login(&mut self) -> Result<(), End> {
        identify(&mut self.rules, &self.socket, &self.peer).map_err(End::of_login)?;
        let counted = self.registered.count_for(&self.peer.principal().into());
        counted.map_err(|why| End::Fault(Cause::Limit, why.to_string()))
    }

    /// True if the connection only answers the requests that have started. Clients then know the outcome of their writes.
    pub(super) fn is_draining(&self) -> bool {
        self.entry.is_draining() || self.peer.session.has_ended()
    }

    /// True if a fetch could return records that were written after the login was revoked.
    pub(super) fn waits_without_login(&self) -> bool {
        let mut apis = self.in_flight.iter().map(|it| it.timing.api);
        self.peer.session.is_revoked()
            && apis.any(|it| matches!(it, Some(ApiKey::Fetch | ApiKey::ShareFetch)))
    }

    /// Otherwise an opening is refused like any unknown request.
    pub(super) fn may_open_stream(&self) -> bool {
        let session = &self.peer.session;
        session.is_open() && !session.is_revoked() && !self.shard.image().is_alone()
    }

    /// The most bytes of a request. Another setting holds before and during a login.
    pub(super) fn frame_bytes_max(&self) -> usize {
        let logins = self.peer.session.logins();
        let logins = logins.filter(|_| !self.peer.session.is_open());
        let of_logins = logins.map_or(usize::MAX, |it| it.receive_bytes_max);
        of_logins.min(self.frame_bytes_max)
    }
}
