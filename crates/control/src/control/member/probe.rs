//! Asks a controller about its quorum with a fetch that names no node. Kafka and Ringlog both answer it, and it confirms nothing.

use std::io;

use super::connection::{Connection, is_ringlog};
use crate::base::{LeaderEpoch, NodeId, Offset};
use crate::kraft::{METADATA_TOPIC, SnapshotName};
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};

/// What a controller reports about itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::control) struct ControllerStatus {
    pub is_ringlog: bool,
    pub has_other_cluster_id: bool,
    /// The active controller that it knows, and its epoch.
    pub leader: Option<(NodeId, LeaderEpoch)>,
    /// The end of its log. Kafka and earlier releases do not report it.
    pub log_end: Option<SnapshotName>,
}

/// A fetch of at most one batch after `position`, which does not wait.
pub(in crate::control) fn anonymous_fetch(
    cluster_id: Option<&str>,
    epoch: LeaderEpoch,
    position: SnapshotName,
) -> FetchRequest<'_> {
    let partition = FetchPartition {
        current_leader_epoch: epoch.get(),
        fetch_offset: position.end.get(),
        last_fetched_epoch: position.epoch.get(),
        partition_max_bytes: 1,
        ..FetchPartition::default()
    };
    FetchRequest {
        cluster_id,
        max_bytes: 1,
        topics: vec![FetchTopic {
            topic: CLUSTER_METADATA,
            topic_id: METADATA_TOPIC,
            partitions: vec![partition],
        }],
        ..FetchRequest::default()
    }
}

/// With `vetoes_founding`, the request also keeps an empty controller from founding a cluster.
pub(in crate::control) async fn probe(
    connection: &mut Connection,
    cluster_id: &str,
    vetoes_founding: bool,
) -> io::Result<ControllerStatus> {
    // No leader has epoch 0, so each controller rejects the fetch and names the leader that it knows.
    let position = SnapshotName {
        end: Offset(vetoes_founding.into()),
        epoch: LeaderEpoch(0),
    };
    let request = anonymous_fetch(Some(cluster_id), LeaderEpoch(0), position);
    let answer = connection.call(&request).await?;
    let response: FetchResponse<'_> = answer.read()?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        let why = "it denies ClusterAction to this node";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
    }
    let mut status = ControllerStatus {
        is_ringlog: is_ringlog(connection.versions()),
        has_other_cluster_id: response.error_code == ErrorCode::InconsistentClusterId.code(),
        ..ControllerStatus::default()
    };
    let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
    if let Some(data) = partitions.next() {
        let leader = &data.current_leader;
        status.leader = (leader.leader_id >= 0)
            .then_some((NodeId(leader.leader_id), LeaderEpoch(leader.leader_epoch)));
        let end = &data.diverging_epoch;
        status.log_end = (end.end_offset >= 0).then_some(SnapshotName {
            end: Offset(end.end_offset),
            epoch: LeaderEpoch(end.epoch),
        });
    }
    Ok(status)
}
