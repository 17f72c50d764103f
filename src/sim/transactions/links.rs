//! The connections of one client to the leaders of several partitions.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::protocol::Message;
use crate::sim::client::{Answer, Client, leader_of, pause};
use crate::sim::history::Place;
use crate::sim::world::World;

pub struct Links {
    world: Rc<World>,
    /// Each connection, with the leader epoch at its start.
    open: BTreeMap<Place, (Client, i32)>,
}

impl Links {
    pub fn new(world: Rc<World>) -> Links {
        Links {
            world,
            open: BTreeMap::new(),
        }
    }

    /// The connection for a partition, and the leader epoch at its start.
    ///
    /// A new connection goes to the controller's leader, once that broker knows of its election. A former coordinator that
    /// is cut off answers OffsetFetch with old offsets after an unclean election.
    pub async fn get(&mut self, place: Place) -> &mut (Client, i32) {
        while !self.open.contains_key(&place) {
            let since = self.world.leader_epoch(place);
            let (mut client, epoch) = self.world.connect_since(place, since).await;
            match leader_of(&mut client, place.0, place.1).await {
                Ok(Some((_, own))) if own >= epoch => {
                    drop(self.open.insert(place, (client, epoch)))
                }
                _ => pause(200).await,
            }
        }
        self.open.get_mut(&place).expect("it is open")
    }

    /// True if the partition has had an election since its connection began.
    pub fn is_outdated(&self, place: Place) -> bool {
        let epoch = self.world.leader_epoch(place);
        self.open.get(&place).is_some_and(|it| it.1 < epoch)
    }

    /// Sends a request, and waits for its answer. `None` if the connection is lost.
    pub async fn call<'m, Q: Message<'m>>(
        &mut self,
        place: Place,
        version: i16,
        request: &Q,
    ) -> Option<Answer> {
        self.get(place).await.0.call(version, request).await.ok()
    }

    /// Sends a request, and closes the connection. The request may arrive after later ones.
    pub async fn lose<'m, Q: Message<'m>>(&mut self, place: Place, version: i16, request: &Q) {
        let _ = self.get(place).await.0.send(version, request, true).await;
        self.open.remove(&place);
    }

    /// Closes a connection after a failure, and waits for a while.
    pub async fn back_off(&mut self, place: Place) {
        self.open.remove(&place);
        pause(1000).await;
    }
}
