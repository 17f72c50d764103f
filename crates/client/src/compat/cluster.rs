//! The released `Cluster`, and the released methods of other types that take it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::{Answer, ClientError, CommandError};
use crate::Client;
use crate::admin::group_kinds::Share;
use crate::admin::groups::{Committed, Group};
use crate::admin::health::Health;
use crate::admin::letters::Extent;
use crate::admin::roster::{Broker, Control};
use crate::admin::sizes::Disk;
use crate::leaders::{Place, Topic};
use crate::metadata::config::PeerSecurity;
use crate::offsets::Offsets;
use crate::protocol::records::BatchBuilder;
use crate::protocol::{ApiKey, Message};
use crate::retry::RetryState;
use crate::values::Position;
use crate::writer::offer::{Offer, Outcome};
use crate::writer::{Batch, Queues, Writer};

/// A cluster, with a connection to each node that was asked something.
#[derive(Debug)]
pub struct Cluster(#[doc(hidden)] pub crate::Cluster);

/// Forwards methods that can fail. Each line gives the type of the successful result.
macro_rules! forward {
    ($(fn $name:ident($($arg:ident: $type:ty),*) -> $ok:ty;)*) => {$(
        pub fn $name(&mut self, $($arg: $type),*) -> Result<$ok, ClientError> {
            Ok(self.0.$name($($arg),*)?)
        }
    )*};
}

impl Cluster {
    forward! {
        fn any() -> &mut Client;
        fn brokers(topics: &[Topic]) -> BTreeMap<i32, Broker>;
        fn commit(group: &str, offsets: &Offsets) -> ();
        fn committed(groups: &[Group]) -> Committed;
        fn committed_by(group: &Group) -> Offsets;
        fn control() -> Control;
        fn coordinator(group: &str) -> i32;
        fn delete_group(group: &Group) -> ();
        fn ends(topics: &mut [Topic]) -> Offsets;
        fn extents(topics: &mut [Topic]) -> [Offsets; 2];
        fn group(name: &str) -> Group;
        fn groups() -> Vec<Group>;
        fn lags(group: &Group, offsets: &Offsets, ends: &Offsets) -> Offsets;
        fn list_groups() -> Vec<Group>;
        fn move_shares(group: &Group, offsets: &Offsets) -> ();
        fn node(id: i32) -> &mut Client;
        fn positions(topic: &Topic, position: Position) -> Offsets;
        fn shares(group: &Group) -> BTreeMap<Place, Share>;
        fn sizes() -> (BTreeMap<Place, u64>, Vec<Disk>);
        fn sizes_of(topics: Option<&[Topic]>) -> (BTreeMap<Place, u64>, Vec<Disk>);
        fn topic(name: &str) -> Topic;
        fn topics() -> Vec<Topic>;
        fn visible_committed(groups: &[Group]) -> Committed;
        fn visible_sizes() -> BTreeMap<Place, u64>;
    }

    pub fn connect(
        servers: &str,
        timeout_s: u64,
        security: PeerSecurity,
    ) -> Result<Cluster, ClientError> {
        Ok(Cluster(crate::Cluster::connect(
            servers, timeout_s, security,
        )?))
    }

    pub fn around(
        first: Client,
        first_nodes: Vec<i32>,
        client_id: &'static str,
        timeout: Duration,
        security: PeerSecurity,
    ) -> Result<Cluster, ClientError> {
        let cluster = crate::Cluster::around(first, first_nodes, client_id, timeout, security)?;
        Ok(Cluster(cluster))
    }

    pub fn ask<'m, Q: Message<'m>>(
        &mut self,
        _: ApiKey,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        Ok(Answer(self.0.ask(request)?))
    }

    pub fn offsets<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
        timestamp: i64,
    ) -> Result<Offsets, ClientError> {
        Ok(self.0.offsets(topics, timestamp)?)
    }

    pub fn patiently<T>(
        &mut self,
        mut request: impl FnMut(&mut Cluster) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut state = RetryState::default();
        loop {
            match request(self).map_err(ClientError::into_typed) {
                Err(error) if self.0.is_retriable(&error) => self.0.back_off(&mut state, error)?,
                result => return Ok(result?),
            }
        }
    }

    pub fn absences(&self) -> &BTreeMap<i32, String> {
        self.0.absences()
    }

    pub fn end_at(&mut self, deadline: Instant) {
        self.0.end_at(deadline);
    }

    pub fn forget_absences(&mut self) {
        self.0.forget_absences();
    }

    pub fn id(&self) -> &str {
        self.0.id()
    }

    pub fn is_up(&self, node: i32) -> bool {
        self.0.is_up(node)
    }

    pub fn nodes(&self) -> Vec<i32> {
        self.0.nodes()
    }

    pub fn set_patience(&mut self, patience: Duration) {
        self.0.set_patience(patience);
    }

    pub fn timeout_ms(&self) -> i32 {
        self.0.timeout_ms()
    }
}

impl Health {
    pub fn read(cluster: &mut Cluster) -> Result<Health, CommandError> {
        Ok(Health::survey(&mut cluster.0)?)
    }
}

impl Extent {
    pub fn of(cluster: &mut Cluster, topic: &Topic) -> Result<Extent, ClientError> {
        Ok(Extent::read(&mut cluster.0, topic)?)
    }
}

impl Batch {
    pub fn build(builder: &BatchBuilder) -> Result<Batch, CommandError> {
        Ok(Batch::from_builder(builder)?)
    }
}

impl Writer {
    pub fn write(
        &mut self,
        cluster: &mut Cluster,
        topic: &Topic,
        queues: Queues,
    ) -> Result<(), CommandError> {
        Ok(self.write_all(&mut cluster.0, topic, queues)?)
    }

    pub fn offer(
        &mut self,
        cluster: &mut Cluster,
        leader: (&Topic, i32),
        offers: &mut [&mut Offer],
        silence: Duration,
    ) -> Result<(Vec<Outcome>, Duration), Outcome> {
        self.write_once(&mut cluster.0, leader, offers, silence)
    }
}
