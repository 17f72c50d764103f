//! Produce on the shard that owns the partition. It checks the batch, assigns its offsets and copies it into the tail
//! in memory. Depending on `acks`, it then waits for the disk.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use bytes::Bytes;

use crate::base::recycle::{BoxedFuture, FutureSlot};
use crate::base::{Now, PartitionIndex, TimestampMs, free_lists};
use crate::io::clock;
use crate::io::timer::in_time;
use crate::limits::{INFLATED_BATCH_BYTES_MAX, LOG_BATCH_BYTES_MAX, RECORD_ERRORS_PER_REQUEST_MAX};
use crate::log::{AppendPlan, BatchInfo, Duplicate, Producers};
use crate::metadata::Topic;
use crate::node::calls::shard::envelopes::Appends;
use crate::node::calls::shard::{Checked, ProduceItem, ProduceJob, ProduceResult, Reply};
use crate::partition::{Acks, AppendError, Appended, Effects, Sender};
use crate::protocol::ErrorCode;
use crate::protocol::records::{
    BatchError, BatchHeader, BatchView, HEADER_BYTES, Origin, ValidBatch, ValidateOptions,
    recompress, validate, validate_except_checksum, validate_inflated,
};
use crate::quota::limit::Limit;
use crate::shard::calls::oneshot::{Receiver, oneshot};
use crate::shard::hosted::Hosted;
use crate::shard::hosted::tails::StagedBatch;
use crate::shard::partitions::Partitions;
use crate::shard::storage::acks::{AckSink, Gather};

free_lists! {
    static GATHERS: Rc<Gather>;
    static WAITS: FutureSlot<Reply>;
}

/// Appends the batches of a client.
pub(crate) fn appends(partitions: &Rc<Partitions>, appends: Box<Appends>) -> BoxedFuture<Reply> {
    let acknowledged = append_all(partitions, appends);
    WAITS.boxed(async move { Reply::Appends(acknowledged.await) })
}

/// Appends batches of the broker itself.
pub(crate) fn produce(
    partitions: &Rc<Partitions>,
    job: ProduceJob,
) -> Pin<Box<dyn Future<Output = Reply>>> {
    let acknowledged = append_all(partitions, Box::new(job.into()));
    Box::pin(async move { Reply::Produce(acknowledged.await.results) })
}

/// Appends a job's batches in order, without waiting in between. The future is ready when all batches have reached the
/// requested acknowledgement.
fn append_all(
    partitions: &Rc<Partitions>,
    mut appends: Box<Appends>,
) -> impl Future<Output = Box<Appends>> + use<> {
    let (acks, gather) = (&partitions.storage.acks, GATHERS.lease(1));
    let mut items = std::mem::take(&mut appends.job.items);
    gather.results.replace(std::mem::take(&mut appends.results));
    // Start with one more than the items, so that the job cannot end before all batches are appended.
    gather.open.set(items.len() + 1);
    let mut errors_left = RECORD_ERRORS_PER_REQUEST_MAX;
    let (now, first_token) = (clock::now(), acks.next_token());
    let writer = appends.writer;
    let sender = Sender {
        writer,
        port: appends.port,
        admit: &|producers: &Producers| partitions.admit_producer(writer, producers),
    };
    for (place, item) in items.drain(..).enumerate() {
        let token = acks.open(AckSink::Produce(gather.clone(), place));
        // The acknowledgement may come during the append. If it is an error, that stays.
        (gather.results.borrow_mut()).push(ProduceResult::failed(ErrorCode::None));
        let appended = append_item(partitions, &sender, &appends.job, item, token, now);
        let mut result = appended.unwrap_or_else(|refused| {
            acks.forget(token);
            gather.close_one();
            refused
        });
        keep_errors(&mut result.record_errors, &mut errors_left);
        let known = &mut gather.results.borrow_mut()[place];
        if known.error == ErrorCode::None {
            *known = result;
        }
    }
    appends.job.items = items;
    gather.close_one();
    // A single node waits only for its disk.
    let has_timeout = appends.job.acks == -1 && !partitions.image.borrow().is_alone();
    let timeout = has_timeout.then(|| (partitions.clone(), first_token..acks.next_token()));
    async move {
        if let Some((partitions, tokens)) = timeout {
            if let Some(results) = in_time(appends.job.timeout_ms, gather.finished()).await {
                appends.results = results;
                return appends;
            }
            // Their records stay in the log.
            let acks = &partitions.storage.acks;
            tokens.for_each(|token| acks.answer(token, Err(ErrorCode::RequestTimedOut)));
        }
        appends.results = gather.finished().await;
        appends
    }
}

/// Limits the list of a batch's refused records to the number that is `left` for its request.
pub(crate) fn keep_errors<E>(errors: &mut Vec<E>, left: &mut usize) {
    if errors.len() > *left {
        errors.truncate(*left);
        errors.shrink_to_fit();
    }
    *left -= errors.len();
}

/// Appends one batch. An error is its final result.
fn append_item(
    partitions: &Rc<Partitions>,
    sender: &Sender<'_>,
    job: &ProduceJob,
    item: ProduceItem,
    token: u64,
    now: Now,
) -> Result<ProduceResult, ProduceResult> {
    let hosted = partitions
        .get(item.partition)
        .ok_or_else(|| ProduceResult::failed(partitions.not_hosted(item.partition)))?;
    let topic = hosted.topic.borrow();
    if topic.internal && !job.internal_allowed {
        return Err(ProduceResult::failed(ErrorCode::InvalidTopicException));
    }
    if partitions.storage.is_behind(&hosted) {
        let result = ProduceResult {
            message: Some("The disk is too slow for the load: retry later.".to_owned()),
            ..ProduceResult::failed(ErrorCode::RequestTimedOut)
        };
        return Err(postpone(&hosted, &item.records, sender, now, result));
    }
    // With acks=0, the client gets no response. But its request stays in flight until the batch is written, which
    // limits the memory that a client can use.
    let acks = if job.acks == -1 {
        Acks::All
    } else {
        Acks::Leader
    };
    let partition = item.partition.partition;
    let staged = match item.checked {
        Some(_) => None,
        None => check_and_stage(&hosted, &topic, now.wall, job.version, &item.records),
    };
    let (mut batch, bytes, staged) = match staged {
        Some((batch, staged)) => (batch, item.records, Some(staged)),
        None => {
            let check = || check(&topic, partition, now.wall, job.version, &item.records);
            let checked = item.checked.map_or_else(check, |checked| *checked);
            match checked {
                Ok((batch, bytes)) => (batch, bytes, None),
                Err(error) => {
                    drop(topic);
                    let result = match stored_before(&hosted, &item.records, &error) {
                        Some(info) => repeat(partitions, &hosted, &info, sender, acks, token, now),
                        None => Err(refused(&hosted, error)),
                    };
                    return result.map_err(|it| postpone(&hosted, &item.records, sender, now, it));
                }
            }
        }
    };
    if topic.config.link.is_some() {
        let admitted = hosted.state.borrow().admit_own();
        admitted.map_err(|error| postpone(&hosted, &bytes, sender, now, refused_by_link(error)))?;
    }
    drop(topic);
    batch.appended_at(now.wall);
    let bytes = &bytes[..batch.size_bytes()];
    let accepted = Accepted {
        batch,
        bytes,
        staged,
    };
    store(partitions, &hosted, accepted, sender, acks, token, now)
}

/// The rejected batch, if it repeats a stored one. Its schema or its topic's rules may have changed since the first attempt.
#[cold]
fn stored_before(hosted: &Hosted, records: &[u8], error: &BatchError) -> Option<BatchInfo> {
    let batch = BatchInfo::from(&BatchHeader::parse(records).ok()?);
    let is_intact = error.code != ErrorCode::CorruptMessage;
    (is_intact && hosted.state.borrow().log().has_stored(&batch)).then_some(batch)
}

/// Acknowledges such a batch like the original.
#[cold]
fn repeat(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    batch: &BatchInfo,
    sender: &Sender<'_>,
    acks: Acks,
    token: u64,
    now: Now,
) -> Result<ProduceResult, ProduceResult> {
    let mut effects = Effects::new();
    let appended =
        (hosted.state.borrow_mut()).append(now, batch, sender, acks, token, &mut effects);
    let Appended::Duplicate(duplicate) = appended.map_err(|it| ProduceResult::failed(it.code()))?
    else {
        unreachable!("the log has the batch");
    };
    let result = repeated(partitions, hosted, duplicate);
    partitions.storage.apply(hosted, &mut effects);
    Ok(result)
}

fn repeated(partitions: &Partitions, hosted: &Rc<Hosted>, duplicate: Duplicate) -> ProduceResult {
    // The original may not have asked for the sync that this request waits for.
    partitions.storage.mark_dirty(hosted);
    partitions.metrics.duplicate_batches.increment();
    // Kafka returns the timestamp of a duplicate, even if the producer's clock has set it.
    stored(hosted, duplicate.base_offset.get(), duplicate.timestamp.0)
}

/// Passes a rejection on. If the client will send the batch again, the producer's later batches must wait for it.
#[cold]
fn postpone(
    hosted: &Hosted,
    records: &[u8],
    sender: &Sender<'_>,
    now: Now,
    result: ProduceResult,
) -> ProduceResult {
    use ErrorCode as E;
    let is_retried = matches!(
        result.error,
        E::RequestTimedOut | E::NotLeaderOrFollower | E::NotEnoughReplicas
    );
    if is_retried && let Ok(header) = BatchHeader::parse(records) {
        let batch = BatchInfo::from(&header);
        hosted.state.borrow_mut().postpone(now.mono, &batch, sender);
    }
    result
}

pub(crate) fn refused_by_link(error: AppendError) -> ProduceResult {
    ProduceResult {
        message: Some(error.to_string()),
        ..ProduceResult::failed(error.code())
    }
}

fn options(
    topic: &Topic,
    partition: PartitionIndex,
    now: TimestampMs,
    origin: Origin,
) -> ValidateOptions<'_> {
    let config = &topic.config;
    ValidateOptions {
        topic: &topic.name,
        partition,
        origin,
        now,
        max_message_bytes: LOG_BATCH_BYTES_MAX.min(config.max_message_bytes as usize),
        timestamp_type: config.message_timestamp_type,
        before_max_ms: config.message_timestamp_before_max_ms,
        after_max_ms: config.message_timestamp_after_max_ms,
        compacted: config.cleanup_compact,
        compression: config.compression,
        validate_compressed: config.validate_compressed,
        inflated_bytes_max: INFLATED_BATCH_BYTES_MAX,
        inflated_record_bytes_max: config.max_decompressed_message_bytes,
    }
}

/// Validates a batch, and verifies its checksum while it is copied to the tail. Returns `None` if the batch is invalid or has to be
/// recompressed. The caller then uses [`check`].
fn check_and_stage<'a>(
    hosted: &'a Hosted,
    topic: &Topic,
    now: TimestampMs,
    produce_version: i16,
    records: &[u8],
) -> Option<(ValidBatch, StagedBatch<'a>)> {
    let options = options(
        topic,
        hosted.id.partition,
        now,
        Origin::Client { produce_version },
    );
    let batch =
        validate_except_checksum(records, &options).filter(|it| it.recompress_to.is_none())?;
    let staged = hosted.stage(&records[..batch.size_bytes()])?;
    (staged.checksum() == batch.header.crc).then_some((batch, staged))
}

/// Checks a client's batch by the rules of its topic. Returns the received bytes, or the same records compressed with
/// the topic's codec.
pub(crate) fn check(
    topic: &Topic,
    partition: PartitionIndex,
    now: TimestampMs,
    produce_version: i16,
    records: &Bytes,
) -> Checked {
    check_inflated(topic, partition, now, produce_version, records, None)
}

/// The same if the caller may have decompressed the batch already.
pub(crate) fn check_inflated(
    topic: &Topic,
    partition: PartitionIndex,
    now: TimestampMs,
    produce_version: i16,
    records: &Bytes,
    inflated: Option<&[u8]>,
) -> Checked {
    let mut options = options(topic, partition, now, Origin::Client { produce_version });
    // The caller has applied the broker's setting.
    options.inflated_bytes_max = (options.inflated_bytes_max).max(inflated.map_or(0, <[u8]>::len));
    let batch = validate_inflated(records, inflated, &options)?;
    let Some(codec) = batch.recompress_to else {
        return Ok((batch, records.slice(..batch.size_bytes())));
    };
    let again = BatchView::first(records).ok().and_then(|view| {
        let level = topic.config.compression_level;
        recompress(&view, codec, level, options.inflated_bytes_max).ok()
    });
    let Some(bytes) = again else {
        return Err(BatchError {
            code: ErrorCode::CorruptMessage,
            message: "cannot recompress the batch".to_owned(),
            record_errors: Vec::new(),
            reached_log: true,
        });
    };
    let batch = validate(&bytes, &options)?;
    Ok((batch, bytes.into()))
}

fn refused(hosted: &Hosted, error: BatchError) -> ProduceResult {
    ProduceResult {
        log_start_offset: match error.tells_log_start() {
            true => hosted.log_start(),
            false => -1,
        },
        message: error.wire_message().map(str::to_owned),
        record_errors: error
            .record_errors
            .into_iter()
            .map(|record| (record.batch_index, Some(record.message)))
            .collect(),
        ..ProduceResult::failed(error.code)
    }
}

/// A batch that has passed its checks.
struct Accepted<'a> {
    batch: ValidBatch,
    bytes: &'a [u8],
    staged: Option<StagedBatch<'a>>,
}

/// Appends a batch to the log, and puts it into its place.
fn store(
    partitions: &Rc<Partitions>,
    hosted: &Rc<Hosted>,
    Accepted {
        batch,
        bytes,
        staged,
    }: Accepted<'_>,
    sender: &Sender<'_>,
    acks: Acks,
    token: u64,
    now: Now,
) -> Result<ProduceResult, ProduceResult> {
    let mut effects = Effects::new();
    let info = BatchInfo::from(&batch);
    let appended = hosted
        .state
        .borrow_mut()
        .append(now, &info, sender, acks, token, &mut effects);
    let appended = appended.map_err(|error| {
        let expected = matches!(
            error.code(),
            ErrorCode::RecordListTooLarge | ErrorCode::KafkaStorageError
        );
        ProduceResult {
            message: Some(error.to_string()),
            log_start_offset: if expected { -1 } else { hosted.log_start() },
            limit: match error {
                AppendError::TooManyProducers => Some(Limit::Producers),
                AppendError::NoProducerMemory | AppendError::EvictedProducer => {
                    Some(Limit::ProducerMemory)
                }
                _ => None,
            },
            ..ProduceResult::failed(error.code())
        }
    })?;
    let result = match appended {
        Appended::Stored { plan, .. } => {
            let payload = &bytes[HEADER_BYTES..];
            let header = batch.stamped_header(payload, plan.base_offset, plan.leader_epoch);
            put(partitions, hosted, &plan, &header, payload, staged, now);
            stored(
                hosted,
                plan.base_offset.get(),
                batch.log_append_time().map_or(-1, |time| time.0),
            )
        }
        Appended::Duplicate(duplicate) => {
            drop(staged);
            repeated(partitions, hosted, duplicate)
        }
    };
    partitions.storage.apply(hosted, &mut effects);
    Ok(result)
}

/// Puts an appended batch into its place in memory, from where it is written.
pub(crate) fn put(
    partitions: &Partitions,
    hosted: &Rc<Hosted>,
    plan: &AppendPlan,
    header: &BatchHeader,
    payload: &[u8],
    staged: Option<StagedBatch<'_>>,
    now: Now,
) {
    hosted.batch_began.set(header.base_timestamp);
    hosted.place_batch(plan, &header.encode(), payload, staged);
    let bytes = HEADER_BYTES + payload.len();
    partitions.metrics.appended(bytes, header.record_count);
    if hosted.state.borrow().leads() {
        hosted.meter.appended(bytes, header.record_count);
    }
    partitions.storage.count_unwritten(hosted);
    hosted.last_append.set(now.mono);
    partitions.storage.mark_dirty(hosted);
}

fn stored(hosted: &Hosted, base_offset: i64, log_append_time_ms: i64) -> ProduceResult {
    ProduceResult {
        base_offset,
        log_append_time_ms,
        log_start_offset: hosted.state.borrow().log().log_start_offset().get(),
        ..ProduceResult::failed(ErrorCode::None)
    }
}

impl Hosted {
    /// Appends a batch of the broker itself, with `acks=all`.
    pub fn append_own(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        bytes: &[u8],
    ) -> Result<Receiver<Result<(), ErrorCode>>, ErrorCode> {
        let topic = self.topic.borrow().clone();
        let (partition, now) = (self.id.partition, clock::now());
        let mut options = options(&topic, partition, now.wall, Origin::Coordinator);
        // The broker's own records are stored as they are.
        options.compression = Default::default();
        let batch = validate(bytes, &options).map_err(|error| error.code)?;
        let (sender, receiver) = oneshot();
        let token = partitions.storage.acks.open(AckSink::Own(sender));
        let accepted = Accepted {
            batch,
            bytes,
            staged: None,
        };
        match store(
            partitions,
            self,
            accepted,
            &Sender::BROKER,
            Acks::All,
            token,
            now,
        ) {
            Ok(_) => Ok(receiver),
            Err(refused) => {
                partitions.storage.acks.forget(token);
                Err(refused.error)
            }
        }
    }
}
