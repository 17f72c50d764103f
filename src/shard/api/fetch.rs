//! Fetch (key 1), versions 4 to 18.
//!
//! - Incremental sessions (KIP-227) from version 7, see [`fetch_session`](crate::fetch_session).
//! - From version 13, requests name topics by id (KIP-516).
//! - Long polling: the response waits until `min_bytes` are available, at most `max_wait_ms`. It may have fewer, because it has
//!   only whole batches from one segment of each partition. An error is returned at once.
//! - `max_bytes` and `partition_max_bytes` limit the response. The first batch of the first partition with data is
//!   always sent whole (KIP-74).
//! - From version 12, the response reports a diverging epoch (KIP-595) if the request has the last fetched epoch.
//! - From version 11, consumers can read from followers, and the leader sends them to one in their rack (KIP-392).
//! - The fetch of a follower (a request with a replica id) also reads records that are not committed yet.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use crate::base::{LeaderEpoch, MonoMs, NodeId, Offset, PartitionIndex, ShardId, TopicId};
use crate::fetch_session::{Context, FetchOutcome, FetchParams, PartitionKey, TopicKey, Wanted};
use crate::io::executor::yield_to_io;
use crate::limits::CROWDED_WATCH_MS;
use crate::metadata::{ClusterImage, Route};
use crate::node::calls::shard::{FetchItem, FetchJob, FetchPart, FetchResult, Follower, WatchJob};
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{
    FetchRequest, FetchResponse, FetchTopic, FetchableTopicResponse, ForgottenTopic,
};
use crate::shard::Shard;
use crate::shard::api::fetch_part::partition_data;
use crate::shard::api::readable::Readable;
use crate::shard::api::request::{Header, Request};
use crate::shard::api::response::Response;
use crate::shard::hub::pending::Pending;
use crate::shard::peers::peer::Peer;
use crate::shard::peers::pressure::Held;

/// A waiting fetch with at most this number of partitions does not count against the shard's memory.
const UNCOUNTED_PARTITIONS_MAX: usize = 1000;
/// The first version in which consumers can read from followers (KIP-392).
const CLOSEST_SINCE: i16 = 11;
/// The memory of a fetch for one partition, here and at the partition's owner.
const PARTITION_BYTES: usize = 2 * size_of::<AskedPart>();

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let header = request.header.clone();
    let asked = match request.decode::<FetchRequest<'_>>() {
        Ok(fetch) => {
            let topics = fetch.topics.iter();
            let topics = topics.map(|it| (it.topic, it.partitions.len()));
            let forgotten = fetch.forgotten_topics_data.iter();
            let forgotten = forgotten.map(|it| (it.topic, it.partitions.len()));
            if let Err(close) = request.check_named(topics.chain(forgotten)) {
                return close;
            }
            // Quotas of clients do not hold up replication, as in Kafka.
            let bytes_max = match follower(&fetch) {
                Some(_) => usize::MAX,
                None => shard.fetch_bytes_max(&request.peer),
            };
            Asked::begin(&shard, &request, &fetch, bytes_max)
        }
        Err(error) => return Response::malformed(error),
    };
    let Request {
        peer, frame, held, ..
    } = request;
    drop(frame);
    let mut asked = match asked {
        Ok(asked) => asked,
        Err(error) => return Response::encode(&header, &session_error(error, 0)),
    };
    // Read nothing for a client that may have nothing now. Its other connections may use up the quota meanwhile, too.
    let is_follower = asked.follower.is_some();
    let throttle = || match is_follower {
        true => 0,
        false => shard.throttle_fetch(&peer),
    };
    let mut throttle_time_ms = throttle();
    if throttle_time_ms == 0 {
        asked.serve(&shard, &peer, held).await;
        throttle_time_ms = throttle();
    }
    let response = match throttle_time_ms {
        0 => asked.respond(&shard, &header, &peer),
        // It has no records, and does not count. A client with a small quota would otherwise never pay off its debt.
        ms => return Response::encode(&header, &throttled(&shard, asked.context, ms)),
    };
    if !is_follower {
        shard.count_fetch(&peer, &response);
    }
    response
}

/// A request's partitions, in the order in which they are served.
struct Asked {
    context: Context,
    uses_ids: bool,
    read_committed: bool,
    is_impatient: bool,
    follower: Option<Follower>,
    /// The consumer's rack, if it should read from the closest replica.
    rack: Option<Arc<str>>,
    deadline: MonoMs,
    /// If the request could not wait for lack of memory, the time until the client may ask again.
    pause_ms: i64,
    min_bytes: usize,
    max_bytes: usize,
    /// The bytes of the last read that count towards `min_bytes`.
    available_bytes: usize,
    parts: Vec<AskedPart>,
}

struct AskedPart {
    wanted: Wanted,
    place: Result<Route, ErrorCode>,
    answer: Option<FetchPart>,
    /// Records from here on are new to the answer.
    end: Offset,
}

impl Asked {
    fn begin(
        shard: &Shard,
        request: &Request,
        fetch: &FetchRequest<'_>,
        bytes_max: usize,
    ) -> Result<Asked, ErrorCode> {
        let version = request.header.api_version;
        let uses_ids = version >= 13;
        let now = shard.now().mono;
        let (context, wanted) = shard.clients.sessions.borrow_mut().begin(
            now,
            fetch.session_id,
            fetch.session_epoch,
            uses_ids,
            wanted(uses_ids, &fetch.topics),
            &forgotten(uses_ids, &fetch.forgotten_topics_data),
        )?;
        let image = shard.image();
        let follower = follower(fetch);
        let rack = (follower.is_none() && !fetch.rack_id.is_empty()).then(|| fetch.rack_id.into());
        // Older clients know only leaders.
        let may_follow = follower.is_none() && version >= CLOSEST_SINCE;
        let max_bytes = fetch.max_bytes.min(shard.config().fetch_max_bytes).max(0) as usize;
        let max_bytes = max_bytes.min(bytes_max);
        let mut asked = Asked {
            context,
            uses_ids,
            read_committed: fetch.isolation_level == 1,
            is_impatient: follower.is_none() && (fetch.max_wait_ms <= 0 || fetch.min_bytes <= 0),
            follower,
            rack: rack.filter(|_| shard.config().reads_from_closest),
            deadline: now.plus_ms(fetch.max_wait_ms.max(0).into()),
            pause_ms: 0,
            min_bytes: (fetch.min_bytes.max(0) as usize).min(max_bytes),
            max_bytes,
            available_bytes: 0,
            parts: Vec::with_capacity(wanted.len()),
        };
        let mut readable = Readable::new(&request.access, follower.is_some());
        let (mut erroneous, mut interesting) = (Vec::new(), Vec::new());
        for mut wanted in wanted {
            let place = readable.locate(&image, &mut wanted, may_follow);
            let part = AskedPart {
                wanted,
                place,
                answer: None,
                end: Offset::ZERO,
            };
            if part.place.is_ok() {
                interesting.push(part)
            } else {
                erroneous.push(part)
            }
        }
        if erroneous.iter().any(AskedPart::is_misdirected) {
            asked.deadline = now;
        }
        asked.parts = interesting;
        asked.parts.append(&mut erroneous);
        Ok(asked)
    }

    /// Reads the partitions. Other tasks of the core get their turn before and after many of them.
    async fn serve(&mut self, shard: &Rc<Shard>, peer: &Peer, held: Held) {
        let held = self.hold(shard, held);
        if held.is_some() {
            yield_to_io().await;
        }
        self.read(shard).await;
        if self.pause_ms > 0 && !self.is_satisfied() {
            shard.mute(peer, self.pause_ms);
        }
        if held.is_some() {
            yield_to_io().await;
        }
    }

    /// Counts the memory of a waiting request after its frame is freed. Small amounts do not count, because the number
    /// of connections is limited. But with a session, a short request can fetch many partitions, so it may wait only
    /// while enough memory is free. Otherwise the connection waits before its next request, which needs no memory.
    fn hold(&mut self, shard: &Shard, mut held: Held) -> Option<Held> {
        if self.parts.len() <= UNCOUNTED_PARTITIONS_MAX {
            return None;
        }
        held.change(self.parts.len() * PARTITION_BYTES);
        if !shard.clients.pressure.is_low() {
            let now = shard.now().mono;
            let wait_ms = self.deadline.0.saturating_sub(now.0).min(CROWDED_WATCH_MS);
            self.pause_ms = wait_ms as i64;
            self.deadline = now;
        }
        Some(held)
    }

    /// Reads until the response has enough data or must be sent.
    async fn read(&mut self, shard: &Rc<Shard>) {
        let owners = self.by_owner();
        match owners.as_slice() {
            [] => {}
            [(owner, places)] => {
                let job = self.job(places, Some(self.deadline));
                let reply = shard.ask(*owner, job).await;
                self.take_in(reply, places);
            }
            _ => self.read_from_several(shard, &owners).await,
        }
        self.trim();
    }

    /// Reads from all owners at the same time. If the result is too small, it waits for new records and reads again.
    async fn read_from_several(&mut self, shard: &Rc<Shard>, owners: &[(ShardId, Vec<usize>)]) {
        loop {
            let calls: Vec<_> = owners
                .iter()
                .map(|(owner, places)| shard.ask(*owner, self.job(places, None)))
                .collect();
            self.available_bytes = 0;
            for (call, (_, places)) in calls.into_iter().zip(owners) {
                let reply = call.await;
                self.take_in(reply, places);
            }
            let is_over = shard.partitions.waits_are_over();
            if self.is_satisfied() || is_over || shard.now().mono >= self.deadline {
                return;
            }
            let watches = owners
                .iter()
                .map(|(owner, places)| shard.ask(*owner, self.watch(places)))
                .collect();
            first_of(watches).await;
        }
    }

    fn by_owner(&self) -> Vec<(ShardId, Vec<usize>)> {
        let mut owners: Vec<(ShardId, Vec<usize>)> = Vec::new();
        for (index, part) in self.parts.iter().enumerate() {
            let Ok(place) = part.place else { continue };
            match owners.iter_mut().find(|(owner, _)| *owner == place.owner) {
                Some((_, places)) => places.push(index),
                None => owners.push((place.owner, vec![index])),
            }
        }
        owners
    }

    fn job(&self, places: &[usize], deadline: Option<MonoMs>) -> FetchJob {
        let items = places
            .iter()
            .filter_map(|&index| {
                let part = &self.parts[index];
                let place = part.place.ok()?;
                Some(FetchItem {
                    partition: place.partition,
                    offset: Offset(part.wanted.params.fetch_offset),
                    max_bytes: part.wanted.params.max_bytes.max(0) as usize,
                    current_leader_epoch: part.wanted.params.current_leader_epoch,
                    last_fetched_epoch: part.wanted.params.last_fetched_epoch,
                    log_start: Offset(part.wanted.params.log_start_offset),
                })
            })
            .collect();
        FetchJob {
            items,
            max_bytes: self.max_bytes,
            min_bytes: self.min_bytes,
            deadline,
            read_committed: self.read_committed,
            is_impatient: self.is_impatient,
            follower: self.follower,
            rack: self.rack.clone(),
        }
    }

    fn watch(&self, places: &[usize]) -> WatchJob {
        let seen = places
            .iter()
            .filter_map(|&index| {
                let part = &self.parts[index];
                Some((part.place.ok()?.partition, part.end))
            })
            .collect();
        WatchJob {
            seen,
            follower: self.follower,
            deadline: self.deadline,
        }
    }

    fn take_in(&mut self, result: Option<FetchResult>, places: &[usize]) {
        let Some(result) = result else {
            // The owner is shutting down.
            for &index in places {
                self.parts[index].answer = Some(FetchPart::failed(ErrorCode::NotLeaderOrFollower));
            }
            return;
        };
        self.available_bytes = self.available_bytes.saturating_add(result.available_bytes);
        for ((&index, answer), end) in places.iter().zip(result.parts).zip(result.ends) {
            let part = &mut self.parts[index];
            (part.answer, part.end) = (Some(answer), end);
        }
    }

    fn is_satisfied(&self) -> bool {
        let mut answers = self.parts.iter().filter_map(|part| part.answer.as_ref());
        self.available_bytes >= self.min_bytes
            || answers.any(|part| !part.error.is_none() || part.redirects())
    }

    /// Removes records above the request's limit. This is necessary because owners read independently.
    fn trim(&mut self) {
        let mut sent = 0;
        for part in &mut self.parts {
            let partition_max_bytes = part.wanted.params.max_bytes.max(0) as usize;
            let Some(part) = part.answer.as_mut() else {
                continue;
            };
            // Each owner sends its first batch completely, but only the first batch of the response may exceed the
            // limit.
            let bound = partition_max_bytes.min(self.max_bytes.saturating_sub(sent));
            if sent > 0 && part.record_bytes > bound {
                part.pieces.clear();
                part.record_bytes = 0;
            }
            sent += part.record_bytes;
        }
    }

    fn respond(mut self, shard: &Shard, header: &Header, peer: &Peer) -> Response {
        let image = shard.image();
        for part in &mut self.parts {
            if let Err(error) = part.place {
                let leader = match error {
                    ErrorCode::NotLeaderOrFollower => leader_of(&image, &part.wanted.key),
                    _ => None,
                };
                part.answer = Some(FetchPart {
                    unread: !part.is_misdirected(),
                    leader,
                    ..FetchPart::failed(error)
                });
            } else if let Some(answer) = &mut part.answer
                && answer.error == ErrorCode::NotLeaderOrFollower
            {
                answer.leader = leader_of(&image, &part.wanted.key);
            }
        }
        let outcomes: Vec<_> = self
            .parts
            .iter()
            .map(|part| (part.wanted.clone(), outcome(part.answer.as_ref())))
            .collect();
        let now = shard.now().mono;
        let finished = shard.clients.sessions.borrow_mut().finish_for(
            || peer.principal().into(),
            now,
            self.context,
            self.uses_ids,
            &outcomes,
        );
        let (session_id, sent) = match (finished, self.context) {
            (Ok((id, sent)), Context::Full) => {
                peer.fetch_session.set(id);
                (id, sent)
            }
            (Ok(finished), _) => finished,
            (Err(error), Context::Incremental { id, .. }) => {
                return Response::encode(header, &session_error(error, id));
            }
            (Err(error), _) => return Response::encode(header, &session_error(error, 0)),
        };
        if self.follower.is_none() {
            let bytes = |it: &AskedPart| {
                Some((
                    it.place.as_ref().ok()?.partition.topic,
                    it.answer.as_ref()?.record_bytes,
                ))
            };
            shard.metrics.fetched(self.parts.iter().filter_map(bytes));
        }
        self.encode(header, session_id, &sent)
    }

    fn encode(mut self, header: &Header, session_id: i32, sent: &[bool]) -> Response {
        let mut payload = Vec::new();
        for (part, _) in self.parts.iter_mut().zip(sent).filter(|(_, sent)| **sent) {
            if let Some(answer) = &mut part.answer {
                payload.append(&mut answer.pieces);
            }
        }
        let mut responses: Vec<FetchableTopicResponse<'_>> = Vec::new();
        for (part, _) in self.parts.iter().zip(sent).filter(|(_, sent)| **sent) {
            let Some(answer) = &part.answer else { continue };
            let (key, partition) = &part.wanted.key;
            let (topic, id) = match key {
                TopicKey::Id(id) => ("", *id),
                TopicKey::Name(name) => (&**name, TopicId::ZERO),
            };
            let data = partition_data(header.api_version, *partition, answer, self.read_committed);
            match responses.last_mut() {
                Some(last) if last.topic == topic && last.topic_id == id => {
                    last.partitions.push(data);
                }
                _ => responses.push(FetchableTopicResponse {
                    topic,
                    topic_id: id,
                    partitions: vec![data],
                }),
            }
        }
        let response = FetchResponse {
            session_id,
            responses,
            ..Default::default()
        };
        Response::encode_with(header, &response, payload)
    }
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

fn session_error(error: ErrorCode, session_id: i32) -> FetchResponse<'static> {
    FetchResponse {
        error_code: error.code(),
        session_id,
        ..Default::default()
    }
}

fn topic_key(uses_ids: bool, name: &str, id: TopicId) -> TopicKey {
    if uses_ids {
        TopicKey::Id(id)
    } else {
        TopicKey::Name(name.into())
    }
}

fn wanted(uses_ids: bool, topics: &[FetchTopic<'_>]) -> Vec<Wanted> {
    let mut wanted = Vec::new();
    for topic in topics {
        let key = topic_key(uses_ids, topic.topic, topic.topic_id);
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

fn forgotten(uses_ids: bool, topics: &[ForgottenTopic<'_>]) -> Vec<PartitionKey> {
    topics
        .iter()
        .flat_map(|topic| {
            let key = topic_key(uses_ids, topic.topic, topic.topic_id);
            topic
                .partitions
                .iter()
                .map(move |partition| (key.clone(), *partition))
        })
        .collect()
}

impl AskedPart {
    /// True for a wrong leader or topic id. Such a fetch is answered at once instead of long-polling.
    fn is_misdirected(&self) -> bool {
        matches!(
            self.place,
            Err(ErrorCode::NotLeaderOrFollower | ErrorCode::InconsistentTopicId)
        )
    }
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

fn outcome(answer: Option<&FetchPart>) -> FetchOutcome {
    answer.map_or(
        FetchOutcome {
            record_bytes: 0,
            high_watermark: -1,
            log_start_offset: -1,
            failed: true,
            redirects: false,
        },
        |part| FetchOutcome {
            record_bytes: part.record_bytes,
            high_watermark: part.high_watermark,
            log_start_offset: part.log_start_offset,
            failed: !part.error.is_none(),
            redirects: part.redirects(),
        },
    )
}

/// A partition's leader and its epoch.
fn leader_of(
    image: &ClusterImage,
    (key, partition): &PartitionKey,
) -> Option<(NodeId, LeaderEpoch)> {
    let topic = match key {
        TopicKey::Id(id) => image.topic_by_id(*id),
        TopicKey::Name(name) => image.topic(name),
    };
    let info = topic?.partition(PartitionIndex(*partition))?;
    Some((image.leader_node(info), info.leader_epoch))
}

/// Waits for the first of the calls, and cancels the others.
async fn first_of(mut calls: Vec<Pending<WatchJob>>) {
    poll_fn(|cx| {
        match calls
            .iter_mut()
            .any(|call| Pin::new(call).poll(cx).is_ready())
        {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    })
    .await
}
