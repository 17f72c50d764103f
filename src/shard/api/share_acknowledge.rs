//! ShareAcknowledge (key 79), versions 1 and 2.
//!
//! - A member of a share group accepts, releases or rejects the records that it has acquired (KIP-932). The response comes
//!   when the share coordinator has stored that. The acknowledgements of one partition count together, or not at all.
//! - It needs the share session that ShareFetch has opened on this connection. Epoch -1 closes the session, and releases
//!   the member's other records.
//! - From version 2, a member can renew its locks (KIP-1222).

use std::rc::Rc;

use crate::base::Offset;
use crate::protocol::ErrorCode;
use crate::protocol::messages::share_acknowledge::{
    AcknowledgeTopic, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareAcknowledgeTopicResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::api::share_request::{
    Acknowledged, Hints, Named, acknowledge, partition, session_key,
};
use crate::share_partition::session::{CLOSING_EPOCH, OPENING_EPOCH};
use crate::share_partition::{Acknowledgement, Span};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let asked = match request.decode::<ShareAcknowledgeRequest<'_>>() {
        Ok(asked) => asked,
        Err(error) => return Response::malformed(error),
    };
    if let Err(close) = request.check_named(asked.topics.iter().map(|it| ("", it.partitions.len())))
    {
        return close;
    }
    serve(&shard, &request, asked)
        .await
        .unwrap_or_else(|error| {
            let response = ShareAcknowledgeResponse {
                error_code: error.code(),
                ..Default::default()
            };
            Response::encode(&request.header, &response)
        })
}

async fn serve(
    shard: &Rc<Shard>,
    request: &Request,
    asked: ShareAcknowledgeRequest<'_>,
) -> Result<Response, ErrorCode> {
    let (access, sessions) = (&request.access, &request.peer.share_sessions);
    let key = session_key(shard, access, asked.group_id, asked.member_id)?;
    let epoch = asked.share_session_epoch;
    if epoch == OPENING_EPOCH {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    let session = sessions.get(&key)?;
    if epoch != CLOSING_EPOCH {
        session.state.borrow_mut().advance(epoch)?;
    }
    let named = named(asked.topics);
    let mut results = acknowledge(shard, access, &session.member, named, asked.is_renew_ack).await;
    if epoch == CLOSING_EPOCH {
        sessions.close(shard, &key).await;
    }
    results.sort_unstable_by_key(|(partition, _)| *partition);
    let lock_ms = shard.share_settings(&key.0).group.record_lock_duration_ms;
    Ok(respond(shard, request, &results, lock_ms))
}

fn named(topics: Vec<AcknowledgeTopic>) -> Named {
    let mut named = Named::new();
    for topic in topics {
        for asked in topic.partitions {
            let batches = asked.acknowledgement_batches.into_iter();
            let batches = batches.map(|batch| Acknowledgement {
                span: Span::new(Offset(batch.first_offset), Offset(batch.last_offset)),
                types: batch.acknowledge_types,
            });
            let id = partition(topic.topic_id, asked.partition_index);
            named.insert(id, batches.collect());
        }
    }
    named
}

fn respond(shard: &Shard, request: &Request, results: &Acknowledged, lock_ms: i32) -> Response {
    let image = shard.image();
    let mut hints = Hints::new(&image);
    let mut responses = Vec::new();
    for topic in results.chunk_by(|a, b| a.0.topic == b.0.topic) {
        let partitions = topic.iter().map(|(id, result)| {
            let failure = result.as_ref().err();
            let error = failure.map_or(ErrorCode::None, |it| it.code);
            let (leader_id, leader_epoch) = hints.leader(*id, error);
            PartitionData {
                partition_index: id.partition.get(),
                error_code: error.code(),
                error_message: failure.map(|it| &*it.message),
                current_leader: LeaderIdAndEpoch {
                    leader_id,
                    leader_epoch,
                },
            }
        });
        responses.push(ShareAcknowledgeTopicResponse {
            topic_id: topic[0].0.topic,
            partitions: partitions.collect(),
        });
    }
    let nodes = hints.nodes(&request.peer.listener).into_iter();
    let endpoints = nodes.map(|node| NodeEndpoint {
        node_id: node.id.get(),
        host: node.host,
        port: node.port.into(),
        rack: node.rack,
    });
    let response = ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: lock_ms,
        responses,
        node_endpoints: endpoints.collect(),
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}
