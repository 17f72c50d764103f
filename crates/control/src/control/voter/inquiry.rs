//! Two things that Raft's messages may never tell a controller. A fetch asks for both, because either make answers it.
//!
//! - **Who leads**, if that is a voter that neither the settings nor this node's log name.
//! - **Whether the last change of the voters is committed**, after Kafka has written the log. Kafka stores no such offset, and
//!   until a node knows, it needs a majority of the voters before that change.

use std::io;

use super::shared::{Event, Shared, endpoint};
use crate::base::LeaderEpoch;
use crate::control::member::connection::Connection;
use crate::control::member::probe::anonymous_fetch;
use crate::kraft::SnapshotName;
use crate::protocol::messages::fetch::FetchResponse;

#[derive(Clone, Copy)]
pub(super) struct Inquiry {
    pub epoch: LeaderEpoch,
    /// The end of a batch that may not be committed.
    pub doubt: Option<SnapshotName>,
}

impl Inquiry {
    /// Asks a controller, and tells the machine what it knows. The fetch names no node, so it confirms nothing.
    pub(super) async fn make(self, shared: &Shared, connection: &mut Connection) -> io::Result<()> {
        let cluster_id = shared.cluster_id.get().map(String::as_str);
        let position = self.doubt.unwrap_or(SnapshotName::BOOTSTRAP);
        let request = anonymous_fetch(cluster_id, self.epoch, position);
        let answer = connection.call(&request).await?;
        let response: FetchResponse<'_> = answer.read()?;
        let Some(data) = response
            .responses
            .iter()
            .flat_map(|it| &it.partitions)
            .next()
        else {
            return Ok(());
        };
        let mut named = response.node_endpoints.iter();
        if let Some(leader) = named.find(|it| it.node_id == data.current_leader.leader_id)
            && let Ok(port) = leader.port.try_into()
        {
            shared.tell(Event::Rumour(endpoint("", leader.host, port).address()));
        }
        let has_it = data.error_code == 0
            && data.diverging_epoch.end_offset < 0
            && data.snapshot_id.end_offset < 0;
        if let Some(batch) = self
            .doubt
            .filter(|it| has_it && data.high_watermark >= it.end.get())
        {
            shared.tell(Event::Committed(batch));
        }
        Ok(())
    }
}
