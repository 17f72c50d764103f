//! The connection on a socket. Its calls block the worker's thread.

use std::collections::BTreeMap;
use std::io;

use ringlog_client::blocking::{self, Patience, Stream, host_of};
use ringlog_client::in_both_readings;
use ringlog_client::session::{Fault, Session};

use super::{Answer, SOON};
use crate::io::dial::dial;
use crate::metadata::config::PeerSecurity;
use crate::protocol::Message;

pub struct Connection(blocking::Connection);

impl Connection {
    /// Connects to `host:port`, asks for the versions of the APIs there, and logs in. `name` is the client id.
    pub async fn open(
        address: &str,
        name: &str,
        security: &PeerSecurity,
    ) -> io::Result<Connection> {
        Connection::open_now(address, name, security)
    }

    /// Does the same before it is known which reading of the password the controller takes.
    pub async fn open_in_both_readings(
        address: &str,
        name: &str,
        security: &PeerSecurity,
    ) -> io::Result<Connection> {
        let is_refused = |why: &io::Error| why.get_ref().is_some_and(|it| it.is::<Fault>());
        in_both_readings(security, is_refused, || {
            Connection::open_now(address, name, security)
        })
    }

    fn open_now(address: &str, name: &str, security: &PeerSecurity) -> io::Result<Connection> {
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

    /// Sends a request in the newest version that both sides have, and waits for its response.
    pub async fn call_while<'m, Q: Message<'m>>(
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
        let opened = Connection::open_now(&address, "broker-1", &PeerSecurity::default());
        let error = opened.err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(
            error.to_string(),
            format!("no answer for {:?}", SOON.silence)
        );
    }
}
