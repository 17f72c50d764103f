//! AlterPartitionReassignments (key 45), versions 0 and 1.
//!
//! - Null replicas cancel a reassignment. Without one, the result is NO_REASSIGNMENT_IN_PROGRESS.
//! - Version 1 can forbid a change of the number of replicas (KIP-860).
//! - On a single node, a partition can be assigned to the node that has it, which changes nothing. Any other node is
//!   INVALID_REPLICA_ASSIGNMENT.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::metadata::controller::cluster::Reassignment;
use crate::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};

pub(super) fn handle(
    cx: &mut Context<'_>,
    asked: AlterPartitionReassignmentsRequest<'_>,
) -> Handled {
    let authorized = cx.authorize(Operation::Alter);
    let mut records = Vec::new();
    let mut results = Vec::new();
    for topic in &asked.topics {
        for partition in &topic.partitions {
            let wanted = Reassignment {
                topic: topic.name,
                partition: partition.partition_index,
                replicas: partition.replicas.as_deref(),
                may_change_factor: asked.allow_replication_factor_change,
            };
            let decided = authorized
                .clone()
                .and_then(|()| cx.topology.reassign(wanted));
            results.push(decided.map(|record| records.extend(record)));
        }
    }
    let mut errors = results.iter().map(error_fields);
    let topics = asked.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(errors.by_ref());
        let partitions = partitions.map(|(it, error)| ReassignablePartitionResponse {
            partition_index: it.partition_index,
            error_code: error.0,
            error_message: error.1,
        });
        ReassignableTopicResponse {
            name: topic.name,
            partitions: partitions.collect(),
        }
    });
    let (error_code, error_message) = error_fields(&authorized);
    let response = AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: asked.allow_replication_factor_change,
        error_code,
        // As in Kafka, the message of a success is null only if the request has topics.
        error_message: error_message.or(asked.topics.is_empty().then_some("")),
        responses: topics.collect(),
        ..Default::default()
    };
    cx.conclude(&response, records)
}
