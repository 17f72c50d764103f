//! Produce (key 0), versions 3 to 13.
//!
//! - Versions 0 to 2 are advertised but refused, because librdkafka compresses only if it sees them (KAFKA-18659). The
//!   API table advertises them, and dispatch refuses them.
//! - From version 13, requests name topics by id (KIP-516), and an unknown id is UNKNOWN_TOPIC_ID.
//! - Transactional records in a request without a transactional id refuse the whole request. Otherwise, their partitions
//!   must belong to the transaction. From version 12, the request itself adds them (KIP-890).
//! - Each partition has its own result, with Kafka's order of checks. If `acks` is not -1, 0 or 1, all partitions that
//!   passed the first checks are refused.
//! - A duplicate partition keeps its first place, with the records of its last occurrence. A topic without partitions
//!   is omitted.
//! - If other replicas take longer than the request's timeout, their partitions are REQUEST_TIMED_OUT. The records stay.
//! - `acks=0` has no response. If a partition fails, the connection is closed, as in Kafka.
//! - A batch that may have overtaken an earlier one is NOT_ENOUGH_REPLICAS, which clients retry in order (KAFKA-15591). So is the
//!   first batch of a producer whose principal has too many.
//! - The registry may refuse the batches of a topic with INVALID_RECORD.
//! - Batches for partitions of other shards go there in one message, as slices of the frame.
//! - If a broker of Kafka has a replica, an idempotent batch is answered before the connection starts its next request.

mod duplicates;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use crate::access::Operation;
use crate::base::recycle::{Lease, Recyclable};
use crate::base::{PartitionIndex, ShardId, TimestampMs, TopicId, free_lists};
use crate::log::Writer;
use crate::mesh::Wake;
use crate::metadata::{ClusterImage, Route, Topic};
use crate::node::calls::shard::envelopes::Appends;
use crate::node::calls::shard::{ProduceItem, ProduceJob, ProduceResult};
use crate::partition::AppendError;
use crate::protocol::ErrorCode;
use crate::protocol::lists::{PARTITION_PRODUCE_RESPONSE, Recycle, TOPIC_PRODUCE_RESPONSE};
use crate::protocol::messages::produce::{
    BatchIndexAndErrorMessage, PartitionProduceData, PartitionProduceResponse, ProduceRequest,
    ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use crate::protocol::records::BatchHeader;
use crate::quota::limit::Limit;
use crate::shard::Shard;
use crate::shard::api::opening::{has_to_be_opened, open_ahead};
use crate::shard::api::request::{Header, Request};
use crate::shard::api::response::{Response, estimate_bytes};
use crate::shard::api::validating::{needs_validation, validate};
use crate::shard::coordinators::joining::{Arrival, ClientTransaction, join};
use crate::shard::coordinators::route::owned;
use crate::shard::hub::pending::Pending;
use crate::shard::partitions::append::refused_by_link;
use duplicates::named_once;

/// The client id with which Kafka lets a client write to internal topics.
const ADMIN_CLIENT_ID: &str = "__admin_client";
/// The first version that knows TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;
/// The first version that adds partitions to a transaction.
const ADDS_PARTITIONS_SINCE: i16 = 12;

free_lists! {
    static PLANS: Box<Plan>;
    static APPENDS: Box<Appends>;
}

/// Answers a Produce request. Appends keep the order of their connection. They are complete after the first poll, or
/// the connection waits until its large batches are decompressed.
pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let mut plan = match request.decode::<ProduceRequest<'_>>() {
        Ok(produce) => {
            let topics = produce.topic_data.iter();
            if let Err(close) =
                request.check_named(topics.map(|it| (it.name, it.partition_data.len())))
            {
                return close;
            }
            let plan = Plan::build(&shard, &request, &produce);
            produce.recycle();
            plan
        }
        Err(error) => return Response::malformed(error),
    };
    let throttle_time_ms = shard.count_produce(&request.peer, request.frame.len());
    // A client that waits for each response must not wait for a sleeping owner as well.
    let wake = match request.held.is_pipelined() {
        true => Wake::UnlessPolling,
        false => Wake::Now,
    };
    let Request {
        header,
        frame,
        peer,
        held,
        ..
    } = request;
    // The batches are copied or sent to their shards, so free the frame while the disk works. Its bytes still count.
    drop(frame);
    let may_wait = plan.transactional_id.is_some() || plan.opens_batches || plan.is_validated;
    if let Some(transactional_id) = plan.transactional_id.take() {
        peer.is_exclusive.set(true);
        plan.join_transaction(&shard, transactional_id, header.api_version)
            .await;
        peer.is_exclusive.set(false);
    }
    let mut _held = match plan.opens_batches {
        true => {
            let items = plan.items();
            open_ahead(&shard, &peer, header.api_version, items, held).await
        }
        false => Some(held),
    };
    if plan.is_validated {
        let items = plan.items();
        _held = Box::pin(validate(&shard, &peer, items, _held)).await;
    }
    if may_wait {
        plan.follow_handovers(&shard);
    }
    let writer = match &**peer.principal.borrow() {
        principal if principal.is_anonymous() => Writer::ANONYMOUS,
        principal => Writer::named(&principal.name),
    };
    plan.send(&shard, writer, peer.source_port, wake);
    if plan.is_exclusive {
        peer.is_exclusive.set(true);
    }
    if let Some(limit) = plan.gather().await {
        shard.refusals.count(limit, peer.principal().to_string());
    }
    if plan.is_exclusive {
        peer.is_exclusive.set(false);
    }
    plan.respond(&header, throttle_time_ms)
}

/// The batches of a request, sorted by owner, and their results.
#[derive(Default)]
struct Plan {
    /// The size class: the request has at most this many partitions.
    capacity: usize,
    acks: i16,
    timeout_ms: u64,
    /// The transactional id, if some of the batches belong to a transaction.
    transactional_id: Option<String>,
    topics: Vec<TopicAnswer>,
    /// The partitions of all topics, in the order of the request.
    partitions: Vec<PartitionAnswer>,
    jobs: Vec<(ShardId, Box<Appends>)>,
    /// The jobs after they were sent.
    calls: Vec<Pending<Box<Appends>>>,
    /// True if some batches have to be decompressed.
    opens_batches: bool,
    /// True if the registry must see some batches.
    is_validated: bool,
    /// True if the next request must wait for the answer. After a start, Kafka recognizes only the retry of a producer's last
    /// batch, so its replicas must not get a second one without an answer.
    is_exclusive: bool,
}

struct TopicAnswer {
    name: Arc<str>,
    id: TopicId,
    partition_count: usize,
}

struct PartitionAnswer {
    index: PartitionIndex,
    /// `None` until the batch is refused, or its owner has answered.
    result: Option<ProduceResult>,
}

impl Recyclable for Plan {
    fn with_capacity(capacity: usize) -> Plan {
        Plan {
            capacity,
            ..Plan::default()
        }
    }

    fn capacity(&self) -> usize {
        self.capacity
    }

    fn clear(&mut self) -> usize {
        self.transactional_id = None;
        (self.opens_batches, self.is_validated, self.is_exclusive) = (false, false, false);
        let answers = Recyclable::clear(&mut self.topics) + Recyclable::clear(&mut self.partitions);
        answers + Recyclable::clear(&mut self.jobs) + Recyclable::clear(&mut self.calls)
    }
}

impl Plan {
    fn build(shard: &Shard, request: &Request, produce: &ProduceRequest<'_>) -> Lease<Box<Plan>> {
        let batches = produce
            .topic_data
            .iter()
            .map(|it| it.partition_data.len())
            .sum();
        let mut plan = PLANS.lease(batches);
        plan.acks = produce.acks;
        plan.timeout_ms = u64::try_from(produce.timeout_ms).unwrap_or(0);
        plan.partitions.reserve(batches);
        let topics = named_once(&produce.topic_data);
        let image = shard.partitions.borrow_image();
        let (is_transactional, oldest) = summarize_batches(produce);
        let age_ms = oldest.map(|it| shard.now().wall.0.saturating_sub(it.0));
        request.peer.batch_age_ms.set(age_ms);
        let writes = |id| {
            request
                .access
                .transactional_id(Operation::Write, id)
                .is_ok()
        };
        let refused = is_transactional && !produce.transactional_id.is_some_and(writes);
        plan.transactional_id = owned(produce.transactional_id.filter(|_| is_transactional));
        for data in topics.iter() {
            let topic = match data.topic_id.is_zero() {
                true => image.topic(data.name),
                false => image.topic_by_id(data.topic_id),
            };
            plan.is_validated |= topic.is_some_and(|it| needs_validation(shard, &image, &it.name));
            match refused {
                true => plan.refuse_topic(data),
                false => plan.add_topic(request, data, &image, topic),
            }
        }
        plan
    }

    fn add_topic(
        &mut self,
        request: &Request,
        data: &TopicProduceData<'_>,
        image: &ClusterImage,
        topic: Option<&Arc<Topic>>,
    ) {
        let version = request.header.api_version;
        let name = topic.map_or_else(|| data.name.into(), |topic| topic.name.clone());
        // An unknown id has no name to check, and an error of its own.
        let access = match topic.is_none() && version >= 13 {
            true => Ok(()),
            false => request.access.topic(Operation::Write, &name),
        };
        for partition in &data.partition_data {
            let checked = access
                .map_err(ProduceResult::failed)
                .and_then(|()| check(version, self.acks, image, topic, partition));
            let result = match checked {
                Ok(route) => {
                    let records = request.slice(partition_records(partition));
                    self.opens_batches |=
                        topic.is_some_and(|topic| has_to_be_opened(&topic.config, &records));
                    self.is_exclusive |=
                        image.has_kafka_replica(route.partition) && is_idempotent(&records);
                    self.add_item(
                        request,
                        route.owner,
                        ProduceItem {
                            partition: route.partition,
                            records,
                            checked: None,
                        },
                    );
                    None
                }
                Err(result) => Some(result),
            };
            let index = PartitionIndex(partition.index);
            self.partitions.push(PartitionAnswer { index, result });
        }
        self.answer_topic(name, data);
    }

    /// Refuses the topic because the request has transactional records, but no transactional id that the client may use.
    fn refuse_topic(&mut self, data: &TopicProduceData<'_>) {
        let refused = ProduceResult::failed(ErrorCode::TransactionalIdAuthorizationFailed);
        let answers = data.partition_data.iter().map(|it| PartitionAnswer {
            index: PartitionIndex(it.index),
            result: Some(refused.clone()),
        });
        self.partitions.extend(answers);
        self.answer_topic(data.name.into(), data);
    }

    fn answer_topic(&mut self, name: Arc<str>, data: &TopicProduceData<'_>) {
        self.topics.push(TopicAnswer {
            name,
            id: data.topic_id,
            partition_count: data.partition_data.len(),
        });
    }

    /// Adds the batch of the partition that comes next.
    fn add_item(&mut self, request: &Request, owner: ShardId, item: ProduceItem) {
        let known = self.jobs.iter().position(|(it, _)| *it == owner);
        let at = known.unwrap_or_else(|| {
            let mut appends = APPENDS.take(self.capacity);
            appends.job = ProduceJob {
                version: request.header.api_version,
                acks: self.acks,
                timeout_ms: self.timeout_ms,
                internal_allowed: request.header.client_id.as_deref() == Some(ADMIN_CLIENT_ID),
                items: std::mem::take(&mut appends.job.items),
            };
            self.jobs.push((owner, appends));
            self.jobs.len() - 1
        });
        let (_, appends) = &mut self.jobs[at];
        appends.job.items.push(item);
        appends.places.push(self.partitions.len());
    }

    fn items(&mut self) -> impl Iterator<Item = &mut ProduceItem> {
        self.jobs.iter_mut().flat_map(|(_, it)| &mut it.job.items)
    }

    /// Refuses the batches of partitions that do not belong to the transaction. Until that is known, the connection starts no
    /// other request, so that appends keep their order.
    async fn join_transaction(
        &mut self,
        shard: &Rc<Shard>,
        transactional_id: String,
        version: i16,
    ) {
        let (mut places, mut asked, mut producers) = (Vec::new(), Vec::new(), BTreeSet::new());
        let image = shard.image();
        for (_, job) in &self.jobs {
            for (item, place) in job.job.items.iter().zip(&job.places) {
                if let Some(header) = transactional_header(&item.records)
                    && let Some(topic) = image.topic_by_id(item.partition.topic)
                {
                    producers.insert((header.producer_id, header.producer_epoch));
                    places.push(*place);
                    asked.push(Arrival {
                        partition: item.partition,
                        name: (topic.name.clone(), item.partition.partition),
                        sequence: header.base_sequence,
                    });
                }
            }
        }
        let errors = match producers.pop_first() {
            Some(producer) if producers.is_empty() => {
                let joining = ClientTransaction {
                    transactional_id,
                    producer,
                    adds: version >= ADDS_PARTITIONS_SINCE,
                };
                join(shard, &joining, asked).await
            }
            _ => vec![ErrorCode::InvalidProducerIdMapping; places.len()],
        };
        for (place, error) in places.into_iter().zip(errors) {
            if !error.is_none() {
                self.partitions[place].result = Some(not_in_transaction(version, error));
            }
        }
        let is_open = |place: &usize| self.partitions[*place].result.is_none();
        for (_, job) in &mut self.jobs {
            let mut places = job.places.iter();
            job.job.items.retain(|_| places.next().is_some_and(is_open));
            job.places.retain(|place| is_open(place));
        }
        self.jobs.retain(|(_, job)| !job.places.is_empty());
    }

    /// Gives the batches of partitions that have moved meanwhile to their new owners.
    fn follow_handovers(&mut self, shard: &Shard) {
        let mut moved = Vec::new();
        for (owner, appends) in &mut self.jobs {
            let Appends { job, places, .. } = &mut **appends;
            for at in (0..places.len()).rev() {
                let new_owner = shard.partitions.owner(job.items[at].partition);
                if let Some(owner) = new_owner.filter(|it| it != owner) {
                    let items = vec![job.items.remove(at)];
                    let mut appends = Box::new(Appends::from(ProduceJob { items, ..*job }));
                    appends.places.push(places.remove(at));
                    moved.push((owner, appends));
                }
            }
        }
        self.jobs.extend(moved);
    }

    /// Passes the batches to their owners.
    fn send(&mut self, shard: &Rc<Shard>, writer: Writer, port: u16, wake: Wake) {
        let fan_out = shard.fan_out(self.jobs.len(), wake);
        for (owner, mut appends) in self.jobs.drain(..) {
            (appends.writer, appends.port) = (writer, port);
            self.calls
                .push(shard.ask_in(fan_out.as_ref(), owner, appends));
        }
        if let Some(fan_out) = fan_out {
            fan_out.close(&mut self.calls);
        }
    }

    /// Collects the results. Returns the limit that has rejected a new producer, if any.
    async fn gather(&mut self) -> Option<Limit> {
        let mut limit = None;
        for call in &mut self.calls {
            // An owner that is shutting down returns no results. Missing results become errors in the response.
            let Some(mut appends) = call.await else {
                continue;
            };
            for (place, result) in appends.places.iter().zip(appends.results.drain(..)) {
                limit = limit.or(result.limit);
                self.partitions[*place].result = Some(result);
            }
            APPENDS.keep(appends);
        }
        limit
    }

    fn respond(&self, header: &Header, throttle_time_ms: i32) -> Response {
        let unknown = ProduceResult::failed(ErrorCode::NotLeaderOrFollower);
        let mut rest =
            (self.partitions.iter()).map(|it| (it.index, it.result.as_ref().unwrap_or(&unknown)));
        if self.acks == 0 {
            return match rest.find(|(_, result)| !result.error.is_none()) {
                Some((_, failed)) => {
                    Response::close(format!("produce with acks=0: {}", failed.error))
                }
                None => Response::none(),
            };
        }
        let mut responses = TOPIC_PRODUCE_RESPONSE.take(self.topics.len());
        for topic in &self.topics {
            let mut partition_responses = PARTITION_PRODUCE_RESPONSE.take(topic.partition_count);
            let results = rest.by_ref().take(topic.partition_count);
            partition_responses
                .extend(results.map(|(index, result)| partition_response(index, result)));
            responses.push(TopicProduceResponse {
                name: &topic.name,
                topic_id: topic.id,
                partition_responses,
            });
        }
        let response = ProduceResponse {
            responses,
            throttle_time_ms,
            ..Default::default()
        };
        let bytes = estimate_bytes(self.topics.iter().map(|it| (&*it.name, it.partition_count)));
        Response::encode_recycled(header, response, bytes, Vec::new())
    }
}

/// The checks before the log, in Kafka's order.
fn check(
    version: i16,
    acks: i16,
    image: &ClusterImage,
    topic: Option<&Arc<Topic>>,
    partition: &PartitionProduceData<'_>,
) -> Result<Route, ProduceResult> {
    let unknown = match version {
        13.. => ErrorCode::UnknownTopicId,
        _ => ErrorCode::UnknownTopicOrPartition,
    };
    let topic = topic.ok_or_else(|| ProduceResult::failed(unknown))?;
    let route = image.route(topic, PartitionIndex(partition.index));
    let route = route.map_err(|elsewhere| ProduceResult::failed(elsewhere.into()))?;
    if !(-1..=1).contains(&acks) {
        return Err(ProduceResult::failed(ErrorCode::InvalidRequiredAcks));
    }
    // The owner checks this too, but the partition would have joined the producer's transaction by then.
    if topic.is_read_only_copy() {
        return Err(refused_by_link(AppendError::ReadOnly));
    }
    Ok(route)
}

/// Whether any batch is part of a transaction, and the earliest timestamp at which one begins.
fn summarize_batches(produce: &ProduceRequest<'_>) -> (bool, Option<TimestampMs>) {
    let partitions = produce
        .topic_data
        .iter()
        .flat_map(|topic| &topic.partition_data);
    let mut is_transactional = false;
    let oldest = partitions
        .filter_map(|it| BatchHeader::parse(partition_records(it)).ok())
        .inspect(|header| is_transactional |= header.attributes.is_transactional())
        .map(|header| header.base_timestamp)
        .min();
    (is_transactional, oldest)
}

fn is_idempotent(records: &[u8]) -> bool {
    BatchHeader::parse(records).is_ok_and(|header| header.has_producer_id())
}

/// The header of a batch that belongs to a transaction.
fn transactional_header(records: &[u8]) -> Option<BatchHeader> {
    let header = BatchHeader::parse(records).ok()?;
    header.attributes.is_transactional().then_some(header)
}

/// The answer for a partition that does not belong to the transaction, with an error that the client knows. Old clients retry
/// only a few of them.
fn not_in_transaction(version: i16, error: ErrorCode) -> ProduceResult {
    use ErrorCode as E;
    let (error, message) = match error {
        E::ProducerFenced => (E::InvalidProducerEpoch, None),
        E::TransactionAbortable if version < ABORTABLE_SINCE => {
            let message = "Partition was not added to the transaction";
            (E::InvalidTxnState, Some(message.to_owned()))
        }
        E::ConcurrentTransactions if version >= ADDS_PARTITIONS_SINCE => (error, None),
        E::ConcurrentTransactions
        | E::NetworkException
        | E::CoordinatorLoadInProgress
        | E::CoordinatorNotAvailable
        | E::NotCoordinator => {
            let message = format!(
                "Unable to verify the partition has been added to the transaction. Underlying error: {}",
                error.name()
            );
            (E::NotEnoughReplicas, Some(message))
        }
        error => (error, None),
    };
    ProduceResult {
        message,
        ..ProduceResult::failed(error)
    }
}

fn partition_records<'a>(partition: &PartitionProduceData<'a>) -> &'a [u8] {
    partition.records.map_or(&[], |records| records.inline())
}

fn partition_response<'a>(
    index: PartitionIndex,
    result: &'a ProduceResult,
) -> PartitionProduceResponse<'a> {
    PartitionProduceResponse {
        index: index.get(),
        error_code: result.error.code(),
        base_offset: result.base_offset,
        log_append_time_ms: result.log_append_time_ms,
        log_start_offset: result.log_start_offset,
        record_errors: result
            .record_errors
            .iter()
            .map(|(batch_index, message)| BatchIndexAndErrorMessage {
                batch_index: *batch_index,
                batch_index_error_message: message.as_deref(),
            })
            .collect(),
        error_message: result.message.as_deref(),
        ..Default::default()
    }
}
