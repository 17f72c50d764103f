//! The first requests of a group's member.

use std::time::Duration;

use kafka_protocol::messages::FindCoordinatorRequest;
use ringlog::protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, Subtopology, Topology,
};

use super::wait_for;
use super::wire::{Connection, text};

/// Waits until a group (type 0) or a transactional id (type 1) has a coordinator. Their topic is created by the first request for one.
pub fn await_coordinator(connection: &mut Connection, key: &str, key_type: i8) {
    let request = FindCoordinatorRequest::default().with_key(text(key));
    let request = request.with_key_type(key_type);
    wait_for("a coordinator", Duration::from_secs(30), || {
        (connection.call(3, &request).error_code == 0).then_some(())
    });
}

/// The heartbeat with which a member joins a Streams group.
pub fn streams_join<'a>(
    group_id: &'a str,
    only: Subtopology<'a>,
) -> StreamsGroupHeartbeatRequest<'a> {
    StreamsGroupHeartbeatRequest {
        group_id,
        member_id: "member",
        rebalance_timeout_ms: 60_000,
        process_id: Some("process"),
        topology: Some(Topology {
            epoch: 0,
            subtopologies: vec![only],
        }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    }
}
