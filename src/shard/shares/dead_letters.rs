//! Writes the records that a share group has given up to its dead-letter topic (KIP-1191).
//!
//! The share coordinator has these records as `Archiving` before, and gets `Archived` afterwards. So the next leader
//! finishes the work after a crash. Its [`Outbox`] finds the letters that exist already.

use std::io;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::Offset;
use crate::io::backoff::Backoff;
use crate::io::blocking;
use crate::limits::{DEAD_LETTER_RETRY_MS_MAX, SHARE_RETRY_MS};
use crate::metadata::Topic;
use crate::metadata::controller::CreateTopic;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{CreateTopicsRequest, CreateTopicsResponse};
use crate::shard::hub::creation::Creator;
use crate::shard::hub::produce::error_of;
use crate::shard::shares::Shares;
use crate::shard::shares::destination::Destination;
use crate::shard::shares::error::DeadLetterError;
use crate::shard::shares::originals;
use crate::shard::shares::outbox::{Outbox, Sent};
use crate::shard::shares::served::Served;
use crate::share_partition::dead_letter::{Origin, dead_letters};
use crate::share_partition::overdue::gaps;
use crate::share_partition::{Span, Undeliverable};

/// All brokers with dead-letter queues have this version.
const CREATE_TOPICS_VERSION: i16 = 7;

const RETRIES: Backoff = Backoff::from_ms(SHARE_RETRY_MS, DEAD_LETTER_RETRY_MS_MAX);

/// Runs until no record waits for the dead-letter topic, or until the partition is held for a handover.
pub(crate) async fn write_all(shares: Rc<Shares>, served: Rc<Served>, mut outbox: Outbox) {
    let (group, partition) = (&*served.key.group, served.hosted.name());
    let (mut backoff, mut is_stalled) = (RETRIES, false);
    let mut set_stalled = |is: bool| match (std::mem::replace(&mut is_stalled, is), is) {
        (false, true) => shares.hub.metrics.stalled_dead_letters.increment(),
        (true, false) => shares.hub.metrics.stalled_dead_letters.decrement(),
        _ => {}
    };
    loop {
        let waiting = served.with(|state| state.undeliverable().collect());
        let waiting: Vec<Undeliverable> = waiting.unwrap_or_default();
        if waiting.is_empty() || served.is_offered() {
            break;
        }
        let written = write_some(&shares, &served, &mut outbox, &waiting);
        let written = shares.turns.take(&served.key.group, written).await;
        let settings = shares.settings(&served.key.group);
        let (done, counter) = match written {
            Ok(done) => (done, &shares.hub.metrics.dead_letters),
            // Records wait for as long as the group names a topic. Kafka drops them after a few attempts.
            Err(_) if settings.group.dead_letter_topic.is_none() => {
                let last = waiting[waiting.len() - 1].span.last;
                tracing::warn!(
                    group, %partition, first = %waiting[0].span.first, %last,
                    "records are archived without dead-letter records, because the group's errors.deadletterqueue.topic.name was removed"
                );
                (
                    up_to(&waiting, last),
                    &shares.hub.metrics.dropped_dead_letters,
                )
            }
            Err(why) => {
                set_stalled(true);
                if backoff.is_at_limit() {
                    tracing::warn!(group, %partition, "dead-letter records wait for their topic: {why}");
                }
                // Producers wait while their partition is held.
                let is_offered = served.hosted.progress.until(|| served.is_offered());
                futures_lite::future::or(backoff.pause(), is_offered).await;
                continue;
            }
        };
        let count = served.with(|state| done.iter().map(|span| state.archive(*span)).sum::<i64>());
        if let Some(count @ 1..) = count {
            counter.add(count.unsigned_abs());
            backoff = RETRIES;
            set_stalled(false);
        }
        store(&served).await;
    }
    set_stalled(false);
    served.outbox.set(Some(outbox));
    served.is_archiving.set(false);
    served.keeper.ring();
}

/// Waits until the share coordinator has all changes, or the share-partition is closed.
///
/// The write is needed even without changes. A former leader may have caught up with the batches of its successor, and must
/// be fenced before it adds its own.
async fn store(served: &Served) {
    while served.with(|state| state.ask_for_write()).is_some() {
        if served.next_write().await == Some(Ok(())) {
            return;
        }
    }
}

/// Catches up with the dead-letter partition, archives gaps, or writes one batch from the first waiting record on. Returns offsets that
/// have their letters.
async fn write_some(
    shares: &Rc<Shares>,
    served: &Served,
    outbox: &mut Outbox,
    waiting: &[Undeliverable],
) -> Result<Vec<Span>, DeadLetterError> {
    let (first, last) = (waiting[0].span.first, waiting[waiting.len() - 1].span.last);
    let settings = shares.settings(&served.key.group);
    let name = settings.group.dead_letter_topic.as_deref();
    let topic = destination(shares, name.unwrap_or_default()).await?;
    let to = Destination::of(&shares.hub, topic, served.key.partition.partition);
    let to = to.ok_or(DeadLetterError::NoPartitions)?;
    if !outbox.is_ready(&to) {
        let named = outbox.catch_up(&shares.hub, &to).await?;
        return Ok(named.into_iter().map(|it| Span::new(it, it)).collect());
    }
    let (mut log, checked) = pass_over_gaps(shares, served, Span::new(first, last)).await?;
    let Some(checked) = checked else {
        return Ok(Vec::new());
    };
    if !settings.group.dead_letter_copies_record {
        log.clear();
    }
    let origin = Origin {
        group: served.key.group.clone(),
        topic: served.hosted.topic.borrow().name.clone(),
        partition: served.key.partition.partition,
    };
    let (records, bytes_max, now) = (
        runs_up_to(waiting, checked),
        to.bytes_max(),
        shares.hub.now().wall,
    );
    let built = blocking::open(move || Ok(dead_letters(&origin, &records, &log, bytes_max, now)));
    let (batch, last) = built.await?;
    if served.is_closed() {
        return Err(DeadLetterError::NewLeader);
    }
    match outbox.send(&shares.hub, &to, batch).await? {
        Sent::Written => Ok(up_to(waiting, last)),
        Sent::InDoubt => Ok(Vec::new()),
        // The leader has learned of a link before this broker.
        Sent::Failed(ErrorCode::PolicyViolation) => {
            Err(DeadLetterError::ReadOnlyCopy(to.topic.name.to_string()))
        }
        Sent::Failed(error) => Err(DeadLetterError::refused(error, &to.topic.name)),
    }
}

/// Reads the log at the start of a span, and archives the waiting offsets that have no record: they are in flight with their
/// neighbours, but need no letter. Returns the batches, and the last offset that was checked unless any were archived.
///
/// Records that retention has deleted, or that cannot be read, still get their letters.
async fn pass_over_gaps(
    shares: &Rc<Shares>,
    served: &Served,
    span: Span,
) -> io::Result<(Bytes, Option<Offset>)> {
    let first = || span.first.max(Offset(served.hosted.log_start()));
    let log = originals::read(shares, &served.hosted, &served.key.group, first()).await;
    let log = match log {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(error),
        log => log.inspect_err(|error| _ = served.hosted.read_failed(error)),
    };
    let (log, kept) = (log.unwrap_or_default(), Span::new(first(), span.last));
    if kept.first > kept.last {
        return Ok((log, Some(span.last)));
    }
    let ((gaps, end), log) = blocking::open(move || Ok((gaps(&log, kept), log))).await?;
    let archived = served.with(|state| gaps.iter().map(|gap| state.archive(*gap)).sum::<i64>());
    let checked = match end > kept.first {
        true => end.plus(-1),
        false => span.last,
    };
    Ok((log, (archived == Some(0)).then_some(checked)))
}

/// The waiting records up to an offset.
fn runs_up_to(waiting: &[Undeliverable], last: Offset) -> Vec<Undeliverable> {
    let runs = waiting.iter().take_while(|run| run.span.first <= last);
    let cut = |run: &Undeliverable| Undeliverable {
        span: Span::new(run.span.first, run.span.last.min(last)),
        ..*run
    };
    runs.map(cut).collect()
}

/// Their offsets.
fn up_to(waiting: &[Undeliverable], last: Offset) -> Vec<Span> {
    let runs = runs_up_to(waiting, last).into_iter();
    runs.map(|run| run.span).collect()
}

/// The topic that takes the dead letters of a group, or the reason why it has none.
pub(crate) async fn check_destination(
    shares: &Rc<Shares>,
    group: &Arc<str>,
) -> Result<Arc<Topic>, DeadLetterError> {
    if shares.hub.image().share_version() < 2 {
        return Err(DeadLetterError::ShareVersion);
    }
    let name = shares.settings(group).group.dead_letter_topic.clone();
    destination(shares, &name.unwrap_or_default()).await
}

/// The dead-letter topic with this name, if the settings allow it. They keep a group's administrator from writing to any
/// topic with the broker's rights.
async fn destination(shares: &Rc<Shares>, name: &str) -> Result<Arc<Topic>, DeadLetterError> {
    let image = shares.hub.image();
    let prefix = image.settings().dead_letter_topic_prefix();
    if name.is_empty() || name.starts_with("__") || !name.starts_with(prefix) {
        return Err(DeadLetterError::TopicName {
            name: name.to_owned(),
            prefix: prefix.to_owned(),
        });
    }
    match image.topic(name) {
        Some(topic) if topic.is_read_only_copy() => {
            Err(DeadLetterError::ReadOnlyCopy(name.to_owned()))
        }
        Some(topic) if topic.config.accepts_dead_letters => Ok(topic.clone()),
        Some(_) => Err(DeadLetterError::TopicNotEnabled(name.to_owned())),
        None if !image.settings().creates_dead_letter_topics() => {
            Err(DeadLetterError::UnknownTopic(name.to_owned()))
        }
        None => {
            let error = create(shares, name).await?;
            let topic = shares.hub.image().topic(name).cloned();
            let topic = topic.filter(|topic| topic.config.accepts_dead_letters);
            topic.ok_or_else(|| DeadLetterError::refused(error, name))
        }
    }
}

async fn create(shares: &Rc<Shares>, name: &str) -> io::Result<ErrorCode> {
    let config = |name: &str, value: &str| (name.to_owned(), Some(value.to_owned()));
    let topic = CreateTopic {
        name: name.to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: vec![
            config("errors.deadletterqueue.group.enable", "true"),
            config("message.timestamp.type", "CreateTime"),
        ],
    };
    let image = shares.hub.image();
    if image.is_alone() {
        let creator = Creator::broker(&shares.hub, "dead-letters");
        return Ok(match creator.create(&shares.hub, vec![topic]).await {
            Some(refusals) => refusals.first().map_or(ErrorCode::None, |it| it.1.code),
            None => ErrorCode::NotController,
        });
    }
    // On the listener for brokers, the request gets the broker's own principal, which the controller checks and the audit
    // log names.
    let request = CreateTopicsRequest {
        topics: vec![topic.creatable()],
        ..Default::default()
    };
    let (own, version) = (image.settings().node_id, CREATE_TOPICS_VERSION);
    let answer = shares
        .hub
        .links
        .call(&image, own, version, &request)
        .await?;
    let response: CreateTopicsResponse<'_> = answer.read()?;
    Ok(error_of(response.topics.first().map(|it| it.error_code)))
}
