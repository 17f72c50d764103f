//! Fetch (key 1), versions 4 to 18.
//!
//! - Incremental sessions (KIP-227) from version 7, see [`fetch_session`](crate::fetch_session). Such a fetch reads only
//!   the partitions that have changed.
//! - From version 13, requests name topics by id (KIP-516).
//! - Long polling: the response waits until `min_bytes` are available, at most `max_wait_ms`. It may have fewer, because it has
//!   only whole batches from one segment of each partition. An error is returned at once.
//! - `max_bytes` and `partition_max_bytes` limit the response. The first batch of the first partition with data is
//!   always sent whole (KIP-74).
//! - From version 12, the response reports a diverging epoch (KIP-595) if the request has the last fetched epoch.
//! - From version 11, consumers can read from followers, and the leader sends them to one in their rack (KIP-392).
//! - The fetch of a follower (a request with a replica id) also reads records that are not committed yet.

mod pending;
mod respond;

use std::rc::Rc;

use crate::base::recycle::Lease;
use crate::base::{NodeId, TopicId, free_lists};
use crate::fetch_session::{Context, FetchParams, PartitionKey, TopicKey, Wanted};
use crate::io::send_queue::PIECES;
use crate::node::calls::shard::Follower;
use crate::protocol::ErrorCode;
use crate::protocol::lists::Recycle;
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse, FetchTopic, ForgottenTopic};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use pending::{PARTS, PendingFetch};
use respond::session_error;

/// The first version in which consumers can read from followers (KIP-392).
const CLOSEST_SINCE: i16 = 11;

free_lists! {
    static WANTED: Vec<Wanted>;
    static FORGOTTEN: Vec<PartitionKey>;
}

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let header = request.header.clone();
    let pending = match request.decode::<FetchRequest<'_>>() {
        Ok(fetch) => {
            let topics = fetch.topics.iter();
            let topics = topics.map(|it| (it.topic, it.partitions.len()));
            let forgotten = fetch.forgotten_topics_data.iter();
            let forgotten = forgotten.map(|it| (it.topic, it.partitions.len()));
            if let Err(close) = request.check_named(topics.chain(forgotten)) {
                return close;
            }
            let is_follower = follower(&fetch).is_some();
            request.peer.is_follower.set(is_follower);
            shard.metrics.fetches.count(is_follower, header.api_version);
            // Quotas of clients do not hold up replication, as in Kafka.
            let bytes_max = match is_follower {
                true => usize::MAX,
                false => shard.fetch_bytes_max(&request.peer),
            };
            let pending = begin(&shard, &request, &fetch, bytes_max);
            fetch.recycle();
            pending
        }
        Err(error) => return Response::malformed(error),
    };
    let Request {
        peer,
        frame,
        held,
        access,
        ..
    } = request;
    drop(frame);
    let mut pending = match pending {
        Ok(pending) => pending,
        Err(error) => return Response::encode(&header, &session_error(error, 0)),
    };
    // Read nothing for a client that may have nothing now. Its other connections may use up the quota meanwhile, too.
    let is_follower = pending.follower.is_some();
    let throttle = || match is_follower {
        true => 0,
        false => shard.throttle_fetch(&peer),
    };
    let mut throttle_time_ms = throttle();
    if throttle_time_ms == 0 {
        pending.serve(&shard, &peer, &access, held).await;
        throttle_time_ms = throttle();
    }
    let response = match throttle_time_ms {
        0 => pending.respond(&shard, &header, &peer),
        // It has no records, and does not count. A client with a small quota would otherwise never pay off its debt.
        ms => return Response::encode(&header, &throttled(&shard, pending.context, ms)),
    };
    if !is_follower {
        shard.count_fetch(&peer, &response);
    }
    response
}

/// Updates the request's session, and finds the partitions to read.
fn begin(
    shard: &Shard,
    request: &Request,
    fetch: &FetchRequest<'_>,
    bytes_max: usize,
) -> Result<PendingFetch, ErrorCode> {
    let version = request.header.api_version;
    let uses_ids = version >= 13;
    let now = shard.mono();
    let mut wanted = wanted(shard, uses_ids, &fetch.topics);
    let context = shard.clients.sessions.borrow_mut().open(
        now,
        fetch.session_id,
        fetch.session_epoch,
        uses_ids,
        &mut wanted,
        &forgotten(shard, uses_ids, &fetch.forgotten_topics_data),
    )?;
    let follower = follower(fetch);
    let has_rack = follower.is_none() && !fetch.rack_id.is_empty();
    let max_bytes = fetch.max_bytes.min(shard.config().fetch_max_bytes).max(0) as usize;
    let max_bytes = max_bytes.min(bytes_max);
    let mut pending = PendingFetch {
        context,
        uses_ids,
        read_committed: fetch.isolation_level == 1,
        is_impatient: follower.is_none() && (fetch.max_wait_ms <= 0 || fetch.min_bytes <= 0),
        follower,
        // Older clients know only leaders.
        may_follow: follower.is_none() && version >= CLOSEST_SINCE,
        rack: (has_rack && shard.config().reads_from_closest)
            .then(|| request.peer.rack(fetch.rack_id)),
        deadline: now.plus_ms(fetch.max_wait_ms.max(0).into()),
        pause_ms: 0,
        min_bytes: (fetch.min_bytes.max(0) as usize).min(max_bytes),
        max_bytes,
        available_bytes: 0,
        news: None,
        parts: PARTS.lease(0),
        pieces: PIECES.lease(0),
        refused: Vec::new(),
    };
    pending.find_partitions(shard, &request.access, &mut wanted, now);
    Ok(pending)
}

/// The response to a client that has used up its quota: no records, whatever was read. A session stays, and a new one does
/// not begin.
fn throttled(shard: &Shard, context: Context, throttle_time_ms: i32) -> FetchResponse<'static> {
    let response = match shard.clients.sessions.borrow().current(context) {
        Ok(session_id) => FetchResponse {
            session_id,
            ..Default::default()
        },
        Err(error) => session_error(error, 0),
    };
    FetchResponse {
        throttle_time_ms,
        ..response
    }
}

fn topic_key(shard: &Shard, uses_ids: bool, name: &str, id: TopicId) -> TopicKey {
    if uses_ids {
        return TopicKey::Id(id);
    }
    let image = shard.partitions.borrow_image();
    TopicKey::Name(
        image
            .topic(name)
            .map_or_else(|| name.into(), |it| it.name.clone()),
    )
}

fn wanted(shard: &Shard, uses_ids: bool, topics: &[FetchTopic<'_>]) -> Lease<Vec<Wanted>> {
    let mut wanted = WANTED.lease(topics.iter().map(|it| it.partitions.len()).sum());
    for topic in topics {
        let key = topic_key(shard, uses_ids, topic.topic, topic.topic_id);
        wanted.extend(topic.partitions.iter().map(|partition| Wanted {
            key: (key.clone(), partition.partition),
            params: FetchParams {
                fetch_offset: partition.fetch_offset,
                max_bytes: partition.partition_max_bytes,
                current_leader_epoch: partition.current_leader_epoch,
                last_fetched_epoch: partition.last_fetched_epoch,
                log_start_offset: partition.log_start_offset,
            },
            name: None,
        }));
    }
    wanted
}

fn forgotten(
    shard: &Shard,
    uses_ids: bool,
    topics: &[ForgottenTopic<'_>],
) -> Lease<Vec<PartitionKey>> {
    let mut forgotten = FORGOTTEN.lease(topics.iter().map(|it| it.partitions.len()).sum());
    for topic in topics {
        let key = topic_key(shard, uses_ids, topic.topic, topic.topic_id);
        forgotten.extend(
            topic
                .partitions
                .iter()
                .map(|partition| (key.clone(), *partition)),
        );
    }
    forgotten
}

/// The broker that fetches, if it is a follower. From version 15 on, it sends the epoch of its registration (KIP-903).
fn follower(fetch: &FetchRequest<'_>) -> Option<Follower> {
    let (id, broker_epoch) = match fetch.replica_state.replica_id {
        -1 => (fetch.replica_id, -1),
        id => (id, fetch.replica_state.replica_epoch),
    };
    (id >= 0).then_some(Follower {
        node: NodeId(id),
        broker_epoch,
    })
}
