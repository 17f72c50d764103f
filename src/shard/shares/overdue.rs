//! `ringlog.deadletterqueue.after.ms` for consumer groups. The leader of a partition copies the records that the committed
//! offset has not passed in time, and may then move that offset.
//!
//! The progress is stored as the offsets of another group. The [`Outbox`] finds a batch that was written after the last
//! commit. No leader needs to be fenced: that batch names the highest offset with a letter, whoever asks.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{MonoMs, Offset, TopicPartition};
use crate::io::blocking;
use crate::io::executor::yield_to_io;
use crate::limits::STRING_BYTES_MAX;
use crate::log::transactions::Fate;
use crate::metadata::Topic;
use crate::metadata::config::ShareOffsetReset;
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchHeader;
use crate::protocol::records::{BatchBuilder, Batches};
use crate::shard::hosted::Hosted;
use crate::shard::shares::Shares;
use crate::shard::shares::destination::Destination;
use crate::shard::shares::error::DeadLetterError;
use crate::shard::shares::offsets::{self, Offsets};
use crate::shard::shares::outbox::{Outbox, Sent};
use crate::shard::shares::{dead_letters, keeper, originals};
use crate::share_partition::Span;
use crate::share_partition::dead_letter::{Origin, dead_letters};
use crate::share_partition::overdue::{Progress, overdue_records};
use crate::share_partition::sender::producer_id;
use crate::share_state::ShareKey;

/// The partitions of a consumer group that this shard leads.
pub(crate) struct Overdue {
    group: Arc<str>,
    /// The group whose offsets are the progress.
    ledger: String,
    partitions: BTreeMap<TopicPartition, Watched>,
    /// The time at which the progress is committed again, so that it does not expire.
    renew_at: MonoMs,
}

struct Watched {
    committed: Offset,
    /// `None` until a record was overdue.
    progress: Option<Progress>,
    outbox: Outbox,
}

impl Overdue {
    pub(crate) fn new(group: &Arc<str>) -> Overdue {
        Overdue {
            group: group.clone(),
            ledger: format!("ringlog-dead-letters {group}"),
            partitions: BTreeMap::new(),
            renew_at: MonoMs(0),
        }
    }

    /// Writes the letters for all overdue records. Each round has one batch for each partition.
    pub(crate) async fn visit(&mut self, shares: &Rc<Shares>) -> Result<(), DeadLetterError> {
        // No response could name such a group, so ListGroups would fail for everybody.
        if self.ledger.len() > STRING_BYTES_MAX {
            return Err(DeadLetterError::GroupName);
        }
        if shares.hub.image().share_version() < 2 {
            return Err(DeadLetterError::OverdueShareVersion);
        }
        let began = shares.hub.now().mono;
        loop {
            let settings = shares.settings(&self.group);
            let Some(after_ms) = settings.group.dead_letter_after_ms else {
                return Ok(());
            };
            // A share group has no offsets, and a coordinator that moves is no reason for a warning.
            let committed = match offsets::fetch(&shares.hub, &self.group, false).await {
                Ok(committed) => committed,
                Err(ErrorCode::GroupAuthorizationFailed) => {
                    return Err(DeadLetterError::OffsetsDenied);
                }
                Err(_) => return Ok(()),
            };
            self.follow(shares, &committed);
            if self.partitions.is_empty() {
                return Ok(());
            }
            let topic = dead_letters::check_destination(shares, &self.group).await?;
            let stored = self.store(shares).await;
            stored.map_err(|code| DeadLetterError::Progress {
                group: self.ledger.clone(),
                code,
            })?;
            let mut result = match settings.group.skips_overdue {
                true => self.skip(shares).await,
                false => Ok(()),
            };
            let mut has_advanced = false;
            for (id, watched) in &mut self.partitions {
                let (before, key) = (watched.progress, key(&self.group, *id));
                // Records that become old meanwhile are left to the next visit, or this one would never end.
                let age_ms = after_ms.saturating_add_unsigned(shares.hub.now().mono.0 - began.0);
                let advanced = watched.advance(shares, &key, &topic, age_ms).await;
                result = result.and(advanced.map_err(DeadLetterError::Io));
                has_advanced |= watched.progress != before;
                yield_to_io().await;
            }
            if !has_advanced {
                return result;
            }
        }
    }

    /// Watches the partitions with a committed offset that this shard leads.
    fn follow(&mut self, shares: &Shares, committed: &Offsets) {
        let mut known = std::mem::take(&mut self.partitions);
        for id in own(shares, &self.group, committed.keys().copied()) {
            let mut watched = known.remove(&id).unwrap_or_else(|| Watched {
                committed: Offset::ZERO,
                progress: None,
                // No share group has this state epoch.
                outbox: Outbox::new(producer_id(&key(&self.group, id), -1), true),
            });
            watched.committed = committed[&id].0;
            self.partitions.insert(id, watched);
        }
    }

    /// Takes the stored progress where it is further, and commits the own one where it is not.
    async fn store(&mut self, shares: &Rc<Shares>) -> Result<(), ErrorCode> {
        let stored = offsets::fetch(&shares.hub, &self.ledger, false).await?;
        let (now, mut changes) = (shares.hub.now().mono, Offsets::new());
        for (id, watched) in &mut self.partitions {
            let stored = stored.get(id).map(|it| Progress::stored(it.0, &it.1));
            let both = watched.progress.into_iter().chain(stored);
            watched.progress = both.max_by_key(|it| it.end);
            let is_due = watched.progress != stored || self.renew_at <= now;
            if let Some(progress) = watched.progress.filter(|_| is_due) {
                changes.insert(*id, (progress.end, progress.metadata().into()));
            }
        }
        offsets::commit(&shares.hub, &self.ledger, &changes, None).await?;
        if self.renew_at <= now {
            self.renew_at = now.plus_ms(shares.hub.config().offsets_retention_ms / 4);
        }
        Ok(())
    }

    /// Moves the committed offsets past the records with letters, unless the group has members.
    async fn skip(&self, shares: &Rc<Shares>) -> Result<(), DeadLetterError> {
        let target = |it: &Watched, committed| it.progress?.skip_from(committed);
        let mut all = self.partitions.values();
        if !all.any(|it| target(it, it.committed).is_some()) {
            return Ok(());
        }
        let skipped = async {
            // Kafka's coordinator overwrites any offset, so the commit is decided on the latest ones.
            let latest = offsets::fetch(&shares.hub, &self.group, true).await?;
            let changes = self.partitions.iter().filter_map(|(id, watched)| {
                Some((*id, (target(watched, latest.get(id)?.0)?, Arc::default())))
            });
            offsets::commit(&shares.hub, &self.group, &changes.collect(), Some(&latest)).await
        };
        match skipped.await {
            Ok(()) | Err(ErrorCode::UnknownMemberId) => Ok(()),
            Err(error) => Err(DeadLetterError::Skip(error)),
        }
    }
}

impl Watched {
    /// Writes one batch of letters, if records are overdue.
    async fn advance(
        &mut self,
        shares: &Rc<Shares>,
        key: &ShareKey,
        topic: &Arc<Topic>,
        after_ms: i64,
    ) -> io::Result<()> {
        let hosted = shares.hub.partitions.get(key.partition);
        let to = Destination::of(&shares.hub, topic.clone(), key.partition.partition);
        let (Some(hosted), Some(to)) = (hosted, to) else {
            return Ok(());
        };
        let progress = Progress::resume(self.progress, self.committed);
        let Some(old) = old_span(shares, &hosted, progress.end, after_ms).await else {
            return Ok(());
        };
        let written = self.write(shares, &key.group, &hosted, &to, old, progress);
        shares.turns.take(&key.group, written).await
    }

    /// Finds the letters that the old records have already, or else writes the next ones.
    async fn write(
        &mut self,
        shares: &Rc<Shares>,
        group: &Arc<str>,
        hosted: &Rc<Hosted>,
        to: &Destination,
        old: Span,
        mut progress: Progress,
    ) -> io::Result<()> {
        let found = self.catch_up(shares, hosted, to).await?;
        let mut end = found.last.next();
        if end > progress.end {
            // The stored progress may be lost, and the group reset. It must not skip the records before these letters then.
            let before = Span::new(old.first, found.first.plus(-1));
            if old.first < found.first && !has_no_records(shares, hosted, group, before, to).await {
                progress.first = found.first;
            }
        } else {
            let (batch, next) = letters(shares, hosted, group, old, to).await?;
            let count = batch.record_count() as u64;
            let sent = match batch.is_empty() {
                true => Sent::Written,
                false => self.outbox.send(&shares.hub, to, batch).await?,
            };
            end = match sent {
                Sent::Written => next,
                Sent::InDoubt => self.catch_up(shares, hosted, to).await?.last.next(),
                Sent::Failed(error) => {
                    return Err(io::Error::other(DeadLetterError::refused(
                        error,
                        &to.topic.name,
                    )));
                }
            };
            shares.hub.metrics.dead_letters.add(count);
        }
        if end > progress.end {
            self.progress = Some(Progress { end, ..progress });
        }
        Ok(())
    }

    /// Makes the outbox ready. Returns the offsets of the letters that it has found. Without any, they end before 0.
    async fn catch_up(
        &mut self,
        shares: &Rc<Shares>,
        hosted: &Hosted,
        to: &Destination,
    ) -> io::Result<Span> {
        let named = match self.outbox.is_ready(to) {
            true => Vec::new(),
            false => self.outbox.catch_up(&shares.hub, to).await?,
        };
        let log_end = hosted.state.borrow().offsets().log_end;
        let first = named.iter().min().map_or(Offset::ZERO, |it| *it);
        let end = named.iter().max().map_or(Offset::ZERO, |it| it.next());
        Ok(Span::new(first.min(log_end), end.min(log_end).plus(-1)))
    }
}

/// Those partitions that this shard leads. The group's dead-letter topic is left out, or its letters would get letters for ever.
pub(super) fn own(
    shares: &Shares,
    group: &Arc<str>,
    all: impl Iterator<Item = TopicPartition>,
) -> Vec<TopicPartition> {
    let (image, settings) = (shares.hub.image(), shares.settings(group));
    let is_own = |id: &TopicPartition| {
        let letters = settings.group.dead_letter_topic.as_deref();
        let topic = image
            .topic_by_id(id.topic)
            .filter(|it| Some(&*it.name) != letters);
        let route = topic.and_then(|topic| image.route(topic, id.partition).ok());
        route.is_some_and(|route| route.owner == shares.hub.id)
    };
    all.filter(is_own).collect()
}

fn key(group: &Arc<str>, partition: TopicPartition) -> ShareKey {
    let group = group.clone();
    ShareKey { group, partition }
}

/// The offsets from this one on that are old, and not part of open transactions. `None` if that is empty or unknown.
async fn old_span(
    shares: &Rc<Shares>,
    hosted: &Hosted,
    from: Offset,
    after_ms: i64,
) -> Option<Span> {
    let offsets = hosted.state.borrow().offsets();
    let from = from.max(offsets.log_start);
    if from >= offsets.last_stable {
        return None;
    }
    let young = keeper::first_offset(shares, hosted.id, ShareOffsetReset::ByDurationMs(after_ms));
    let end = young.await.ok()?.min(offsets.last_stable);
    (from < end).then(|| Span::new(from, end.plus(-1)))
}

/// True if one read shows that no offset of a span needs a letter.
async fn has_no_records(
    shares: &Rc<Shares>,
    hosted: &Rc<Hosted>,
    group: &Arc<str>,
    span: Span,
    to: &Destination,
) -> bool {
    let found = letters(shares, hosted, group, span, to).await;
    found.is_ok_and(|(batch, next)| batch.is_empty() && next > span.last)
}

/// The letters for the first records of a span, and the offset after them. The batch is empty if these offsets have no records.
async fn letters(
    shares: &Rc<Shares>,
    hosted: &Rc<Hosted>,
    group: &Arc<str>,
    old: Span,
    to: &Destination,
) -> io::Result<(BatchBuilder, Offset)> {
    let changes = hosted.changes();
    let log = originals::read(shares, hosted, group, old.first).await?;
    let headers = Vec::from_iter(Batches::new(&log).flatten().map(|batch| *batch.header()));
    let partitions = &shares.hub.partitions;
    let aborts = partitions
        .load_aborts(hosted, headers.iter().copied())
        .await?;
    // The log may have forgotten the aborted transactions of these batches.
    if hosted.changes() != changes || old.first.get() < hosted.log_start() {
        return Ok((BatchBuilder::new(), Offset::ZERO));
    }
    let is_aborted = |it: &&BatchHeader| hosted.fate(it, &aborts) == Fate::Aborted;
    let aborted = headers
        .iter()
        .filter(|it| !it.attributes.is_control())
        .filter(is_aborted);
    let aborted: Vec<_> = aborted.map(|it| it.base_offset).collect();
    let origin = Origin {
        group: group.clone(),
        topic: hosted.topic.borrow().name.clone(),
        partition: hosted.id.partition,
    };
    let has_copies = shares.settings(group).group.dead_letter_copies_record;
    let (bytes_max, now) = (to.bytes_max(), shares.hub.now().wall);
    blocking::open(move || {
        let (records, next) = overdue_records(&log, &aborted, old);
        let Some(end) = records.last().map(|it| it.span.last) else {
            return Ok((BatchBuilder::new(), next));
        };
        let copied: &[u8] = if has_copies { &log } else { &[] };
        let (batch, last) = dead_letters(&origin, &records, copied, bytes_max, now);
        Ok((batch, if last == end { next } else { last.next() }))
    })
    .await
}
