//! A blocking connection to a controller. Every call has a time limit.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use crate::io::dial::dial;
use crate::limits::CONTROLLER_SILENCE_MS_MAX;
use crate::metadata::config::PeerSecurity;
use crate::net::client::blocking::{self, Patience, Stream, host_of};
pub(crate) use crate::net::client::session::Answer;
use crate::net::client::session::Session;
use crate::protocol::Message;
use crate::protocol::messages::RinglogQuorumRequest;

/// The patience for whatever takes the controller no work.
pub(super) const SOON: Patience<'static> =
    Patience::of(Duration::from_millis(CONTROLLER_SILENCE_MS_MAX));

/// True if a controller with these versions is Ringlog.
pub(crate) fn is_ringlog(versions: &BTreeMap<i16, (i16, i16)>) -> bool {
    RinglogQuorumRequest::API_KEY.is_some_and(|key| versions.contains_key(&key))
}

pub struct Connection(blocking::Connection);

impl Connection {
    /// Connects to `host:port`, asks for the versions of the APIs there, and logs in. `name` is the client id.
    pub fn open(address: &str, name: &str, security: &PeerSecurity) -> io::Result<Connection> {
        let socket = dial(address, SOON.silence)?;
        let mut connection = blocking::Connection {
            stream: Stream::new(socket, address, security.tls.as_ref(), SOON)?,
            session: Session::new(name, host_of(address), security).asking_versions(),
        };
        connection.prepare(SOON)?;
        Ok(Connection(connection))
    }

    /// The lowest and the highest version of each API.
    pub fn versions(&self) -> &BTreeMap<i16, (i16, i16)> {
        self.0.session.versions()
    }

    /// Sends a request in the newest version that both sides have, and waits for its response, which takes no work.
    pub fn call<'m, Q: Message<'m>>(&mut self, request: &Q) -> io::Result<Answer> {
        self.call_while(request, SOON)
    }

    /// Does the same for a request that may take longer.
    pub fn call_while<'m, Q: Message<'m>>(
        &mut self,
        request: &Q,
        patience: Patience<'_>,
    ) -> io::Result<Answer> {
        let version = self.0.session.version_of::<Q>()?;
        self.0.prepare(SOON)?;
        Ok(self.0.call(version, request, patience)?)
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// A controller that is frozen accepts connections, and does not answer.
    #[test]
    fn a_silent_controller_is_left_soon() {
        let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = frozen.local_addr().unwrap().to_string();
        let opened = Connection::open(&address, "broker-1", &PeerSecurity::default());
        let error = opened.err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(
            error.to_string(),
            format!("no answer for {:?}", SOON.silence)
        );
    }
}
