//! Has the registry check the batches of topics whose subjects ask for that, before they are appended.

use std::cell::RefCell;

use crate::base::LogLimit;
use crate::limits::{LIMIT_WARNING_WINDOW_MS, RECORD_ERRORS_PER_REQUEST_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::registry::VALIDATED;
use crate::node::calls::shard::ProduceItem;
use crate::node::services::Submission;
use crate::protocol::records::BatchError;
use crate::protocol::{ApiKey, ErrorCode};
use crate::quota::limit::Limit;
use crate::shard::Shard;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::partitions::append::keep_errors;
use crate::shard::peers::peer::Peer;
use crate::shard::peers::pressure::Held;

/// The cluster's settings also count, because this broker may run no registry, or may have missed a rule.
#[inline]
pub(super) fn needs_validation(shard: &Shard, image: &ClusterImage, topic: &str) -> bool {
    let own = shard.validation.get();
    image.is_validated(topic) || own.is_some_and(|it| it.is_wanted_for(topic))
}

/// Meanwhile the connection starts no other request, so that appends keep their order. If it ends, `held` still counts until the
/// check does.
pub(super) async fn validate(
    shard: &Shard,
    peer: &Peer,
    items: impl Iterator<Item = &mut ProduceItem>,
    held: Option<Held>,
) -> Option<Held> {
    let image = shard.image();
    let is_open = |it: &&mut ProduceItem| it.checked.as_deref().is_none_or(Result::is_ok);
    let wanted = items.filter(is_open).filter_map(|item| {
        let topic = image
            .topic_by_id(item.partition.topic)
            .filter(|it| needs_validation(shard, &image, &it.name))?;
        Some(((topic.name.clone(), item.records.clone()), item))
    });
    let Some(validation) = shard.validation.get() else {
        for ((topic, _), item) in wanted {
            reject(shard, item, without_registry(&image, &topic));
        }
        return held;
    };
    let (batches, items): (Vec<_>, Vec<_>) = wanted.unzip();
    let inflated_bytes_max = shard.config().limit(Limit::DecompressedBatch);
    let (verdicts, (sender, receiver)) = (
        validation.submit(
            shard.number(),
            peer.access(&image, ApiKey::Produce),
            Submission {
                batches,
                inflated_bytes_max,
            },
        ),
        oneshot(),
    );
    shard.spawn(async move { sender.send((verdicts.await, held)) });
    peer.is_exclusive.set(true);
    let (verdicts, held) = receiver.await.unzip();
    peer.is_exclusive.set(false);
    // Only a shard that ends gets no verdicts.
    let verdicts = verdicts
        .flatten()
        .unwrap_or_else(|| vec![Some(unchecked()); items.len()]);
    let mut errors_left = RECORD_ERRORS_PER_REQUEST_MAX;
    for (item, mut error) in items
        .into_iter()
        .zip(verdicts)
        .filter_map(|(item, verdict)| Some((item, verdict?)))
    {
        keep_errors(&mut error.record_errors, &mut errors_left);
        reject(shard, item, error);
    }
    held.flatten()
}

/// Clients retry a batch that cannot be validated, and most of them then show only a timeout. So the log has the cause.
fn reject(shard: &Shard, item: &mut ProduceItem, error: BatchError) {
    thread_local! {
        static WARNINGS: RefCell<LogLimit<1, LIMIT_WARNING_WINDOW_MS>> = RefCell::default();
    }
    if error.code == ErrorCode::RequestTimedOut
        && let Some(suppressed) = WARNINGS.with_borrow_mut(|it| it.admit(shard.now().mono))
    {
        tracing::warn!(
            why = error.message,
            suppressed,
            "rejected records that cannot be validated"
        );
    }
    item.checked = Some(Box::new(Err(error)));
}

fn unchecked() -> BatchError {
    BatchError {
        code: ErrorCode::NotLeaderOrFollower,
        message: String::new(),
        record_errors: Vec::new(),
        reached_log: true,
    }
}

/// Producers retry, so their records arrive once the registry is on, or another broker leads.
fn without_registry(image: &ClusterImage, topic: &str) -> BatchError {
    let resets = String::from_iter(
        image
            .validated_subjects(topic)
            .map(|it| format!(" {VALIDATED}{}=", it.0)),
    );
    BatchError {
        code: ErrorCode::RequestTimedOut,
        message: format!(
            "The topic is validated, but this broker has no schema registry: set ringlog.registry.listeners. To end validation \
             without any registry, run `ringlog config set{resets}`"
        ),
        ..unchecked()
    }
}
