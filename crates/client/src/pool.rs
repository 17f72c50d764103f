//! Keeps connections for later requests.

use std::collections::btree_map::{BTreeMap, Entry};

use crate::{Client, ClientError};

/// At most one connection to each node.
#[derive(Debug, Default)]
pub struct ConnectionPool(BTreeMap<i32, Client>);

impl ConnectionPool {
    /// The connection to a node. `connect` opens it if there is none, or if its last request has failed.
    pub fn get(
        &mut self,
        node: i32,
        connect: impl FnOnce() -> Result<Client, ClientError>,
    ) -> Result<&mut Client, ClientError> {
        self.0.retain(|_, client| !client.is_broken());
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
