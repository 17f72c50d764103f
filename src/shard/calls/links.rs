//! Single requests to other brokers, such as the markers of transactions. A connection is kept for the next request.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use tokio::sync::Semaphore;

use crate::base::NodeId;
use crate::limits::{BUSY_LINKS_MAX, IDLE_LINKS_MAX, PEER_CONNECT_MS_MAX};
use crate::metadata::ClusterImage;
use crate::protocol::Message;
use crate::shard::calls::link::{Answer, Link, within};

/// The connections of a shard that wait for their next request.
pub struct Links {
    /// The end of their client id.
    role: &'static str,
    idle: RefCell<BTreeMap<NodeId, Vec<Link>>>,
    /// Thousands of transactions may end at once. They must not use up the descriptors of both brokers.
    places: RefCell<BTreeMap<NodeId, Rc<Semaphore>>>,
}

impl Links {
    pub fn new(role: &'static str) -> Links {
        Links {
            role,
            idle: RefCell::default(),
            places: RefCell::default(),
        }
    }

    /// Sends a request to another broker, and waits for its response.
    pub async fn call<'m, Q: Message<'m>>(
        &self,
        image: &ClusterImage,
        node: NodeId,
        version: i16,
        request: &Q,
    ) -> io::Result<Answer> {
        let places = self.places(node);
        let place = async { places.acquire().await.map_err(io::Error::other) };
        let _place = within(PEER_CONNECT_MS_MAX, place).await?;
        let mut link = match self.take(node).await {
            Some(link) => link,
            None => Link::to_broker(image, node, self.role).await?,
        };
        let answer = link.call(version, request).await?;
        let mut idle = self.idle.borrow_mut();
        let idle = idle.entry(node).or_default();
        if idle.len() < IDLE_LINKS_MAX {
            idle.push(link);
        }
        Ok(answer)
    }

    fn places(&self, node: NodeId) -> Rc<Semaphore> {
        let new = || Rc::new(Semaphore::new(BUSY_LINKS_MAX));
        Rc::clone(self.places.borrow_mut().entry(node).or_insert_with(new))
    }

    /// An idle connection that the other broker has not closed. It closes them after `connections.max.idle.ms`.
    async fn take(&self, node: NodeId) -> Option<Link> {
        loop {
            let mut link = self.idle.borrow_mut().get_mut(&node)?.pop()?;
            if !link.has_ended().await {
                return Some(link);
            }
        }
    }
}
