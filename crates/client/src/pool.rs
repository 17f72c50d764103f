//! Keeps connections for later requests.

use std::collections::btree_map::{BTreeMap, Entry};

use crate::{Client, ClientError};

/// At most one connection to each node.
#[derive(Debug, Default)]
pub struct ConnectionPool(BTreeMap<i32, Client>);

impl ConnectionPool {
    /// The connection to a node. `connect` opens it if there is none, if its last request has failed, or if the node has closed it.
    pub fn get(
        &mut self,
        node: i32,
        connect: impl FnOnce() -> Result<Client, ClientError>,
    ) -> Result<&mut Client, ClientError> {
        // After a failed request, a writer cannot know whether the broker has received it. So a closed connection must not be used.
        self.0
            .retain(|id, client| !client.is_broken() && (*id != node || client.is_open()));
        Ok(match self.0.entry(node) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(vacant) => vacant.insert(connect()?),
        })
    }

    pub(crate) fn has(&self, node: i32) -> bool {
        self.0.get(&node).is_some_and(|it| !it.is_broken())
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(i32) -> bool) {
        self.0.retain(|node, _| is_kept(*node));
    }

    pub(crate) fn clients(&mut self) -> impl Iterator<Item = &mut Client> {
        self.0.values_mut()
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Shutdown, TcpListener, TcpStream};
    use std::thread;
    use std::time::Duration;

    use super::*;
    use crate::metadata::config::PeerSecurity;
    use crate::testing::serve;

    #[test]
    fn a_connection_is_reused_until_the_broker_closes_it() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let ours = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (theirs, _) = listener.accept().unwrap();
        let [served, watched] = [&theirs, &ours].map(|it| it.try_clone().unwrap());
        thread::spawn(move || serve(served, |_, _| None));
        let timeout = Duration::from_secs(60);
        let connect =
            || Client::on_socket(ours, "mock:1", "test", timeout, &PeerSecurity::default());
        let reconnect = || Err(ClientError::Invalid("a new connection".to_owned()));

        let mut pool = ConnectionPool::default();
        pool.get(1, connect).unwrap();
        assert!(pool.get(1, reconnect).is_ok());
        theirs.shutdown(Shutdown::Both).unwrap();
        watched.set_read_timeout(Some(timeout)).unwrap();
        assert_eq!(watched.peek(&mut [0]).unwrap(), 0);
        assert!(pool.get(1, reconnect).is_err());
    }
}
