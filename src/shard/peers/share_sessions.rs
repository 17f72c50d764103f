//! The share sessions of a connection. They end with it, and the records of their members are released.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{ShardId, TopicPartition};
use crate::metadata::{ClusterImage, Route};
use crate::node::calls::share::{Leave, Member};
use crate::protocol::ErrorCode;
use crate::quota::budget::{Charge, Payer};
use crate::shard::hub::Hub;
use crate::share_partition::session::Session;

/// The ids of a group and of its member.
pub type SessionKey = (Arc<str>, Arc<str>);

#[derive(Default)]
pub struct ShareSessions(RefCell<BTreeMap<SessionKey, Rc<ShareSession>>>);

pub struct ShareSession {
    pub member: Arc<Member>,
    pub state: RefCell<Session>,
    /// The partitions in which the member may have locks, even if it no longer fetches them.
    visited: RefCell<BTreeSet<TopicPartition>>,
    /// Its place among the sessions of the broker. A fetch that still waits does not keep it.
    place: RefCell<Option<Charge>>,
}

impl ShareSessions {
    pub fn get(&self, key: &SessionKey) -> Result<Rc<ShareSession>, ErrorCode> {
        let session = self.0.borrow().get(key).cloned();
        session.ok_or(ErrorCode::ShareSessionNotFound)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// Opens a session without partitions. If it replaces one, the member keeps its locks.
    pub fn open(&self, hub: &Hub, key: &SessionKey) -> Result<Rc<ShareSession>, ErrorCode> {
        self.open_for(&Payer::UNKNOWN, hub, key)
    }

    /// The same for a known principal.
    pub(crate) fn open_for(
        &self,
        payer: &Payer,
        hub: &Hub,
        key: &SessionKey,
    ) -> Result<Rc<ShareSession>, ErrorCode> {
        if let Ok(session) = self.get(key) {
            session.state.take();
            return Ok(session);
        }
        let (counts, max) = (&hub.counts, hub.config().share_sessions_max());
        let place = counts.admit_share_session(payer, max);
        let place = place.ok_or(ErrorCode::ShareSessionLimitReached)?;
        hub.metrics.share_sessions.increment();
        let session = Rc::new(ShareSession {
            member: Arc::new(Member {
                group: key.0.clone(),
                id: key.1.clone(),
                session: (hub.id, hub.number()),
            }),
            state: RefCell::default(),
            visited: RefCell::default(),
            place: RefCell::new(Some(place)),
        });
        self.0.borrow_mut().insert(key.clone(), session.clone());
        Ok(session)
    }

    /// Closes a session, and waits until its records are released.
    pub async fn close(&self, hub: &Rc<Hub>, key: &SessionKey) {
        let session = self.0.borrow_mut().remove(key);
        if let Some(session) = session {
            session.end(hub).await;
        }
    }

    /// The connection has ended.
    pub fn close_all(&self, hub: &Rc<Hub>) {
        for session in self.0.take().into_values() {
            drop(session.end(hub));
        }
    }
}

impl ShareSession {
    /// The member is about to fetch from a partition.
    pub fn visit(&self, image: &ClusterImage, route: Route) {
        let mut visited = self.visited.borrow_mut();
        if visited.len() > 2 * image.partition_count() {
            visited.retain(|it| image.partition(it.topic, it.partition).is_some());
        }
        visited.insert(route.partition);
    }

    /// Tells the current owners of all visited partitions, even if the future is dropped.
    fn end(&self, hub: &Rc<Hub>) -> impl Future<Output = ()> + use<> {
        hub.metrics.share_sessions.decrement();
        self.place.take();
        let mut by_owner: BTreeMap<ShardId, Vec<Leave>> = BTreeMap::new();
        for partition in self.visited.take() {
            let Some(owner) = hub.partitions.owner(partition) else {
                continue;
            };
            let member = self.member.clone();
            let leaves = by_owner.entry(owner).or_default();
            leaves.push(Leave { member, partition });
        }
        let calls = by_owner.into_iter();
        let calls: Vec<_> = calls.map(|(to, leaves)| hub.ask(to, leaves)).collect();
        async move {
            for call in calls {
                call.await;
            }
        }
    }
}
