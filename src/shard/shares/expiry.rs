//! Moves records that are older than `ringlog.deadletterqueue.after.ms` to the dead-letter topic of their share group.
//!
//! This also works while the group has no members. Each shard regularly asks the group's coordinator for its partitions,
//! and visits those that it leads, like a member. For a consumer group, [`Overdue`] does the work.

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{Offset, PartitionIndex, TimestampMs, TopicPartition};
use crate::group::ListShares;
use crate::io::executor::yield_to_io;
use crate::io::timer::sleep;
use crate::limits::{EXPIRY_INTERVAL_MS_MAX, EXPIRY_INTERVAL_MS_MIN, SHARE_READ_BYTES_MAX};
use crate::metadata::Elsewhere;
use crate::metadata::config::{DEAD_LETTER_AFTER_MS, ShareOffsetReset};
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::node::calls::share::{Member, ShareWatchJob};
use crate::protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsResponse,
};
use crate::shard::calls::spawn;
use crate::shard::coordinators::route::{ask, find_coordinator};
use crate::shard::shares::Shares;
use crate::shard::shares::acquire::{await_checks, load_aborts, log_batches, look, read};
use crate::shard::shares::overdue::{Overdue, own};
use crate::shard::shares::served::Served;
use crate::shard::shares::{dead_letters, delays, keeper, pieces};

/// Starts a task for each group that has got the setting since the last call.
pub(crate) fn follow_settings(shares: &Rc<Shares>) {
    let image = shares.hub.image();
    let version = Some(image.version());
    if shares.expiring_as_of.replace(version) == version {
        return;
    }
    for group in image.groups_with_setting(DEAD_LETTER_AFTER_MS) {
        let is_new = shares.expiring.borrow_mut().insert(group.into());
        if is_new {
            shares.hub.spawn(watch_group(shares.clone(), group.into()));
        }
    }
}

/// Runs until the group no longer has the setting.
async fn watch_group(shares: Rc<Shares>, group: Arc<str>) {
    // No consumer has an empty id.
    let member = Arc::new(Member {
        group: group.clone(),
        id: "".into(),
        session: (shares.hub.id, 0),
    });
    let (mut overdue, mut has_warned) = (Overdue::new(&group), false);
    while let Some(after_ms) = shares.settings(&group).group.dead_letter_after_ms {
        let partitions = led_here(&shares, &group).await.unwrap_or_default();
        let result = if partitions.is_empty() {
            overdue.visit(&shares).await
        } else {
            // Without a topic for the letters, the records would be skipped.
            let topic = dead_letters::check_destination(&shares, &group).await;
            for partition in partitions.into_iter().filter(|_| topic.is_ok()) {
                visit(&shares, &member, partition, after_ms);
            }
            topic.map(drop)
        };
        if let Some(why) = result.as_ref().err().filter(|_| !has_warned) {
            tracing::warn!(%group, "{DEAD_LETTER_AFTER_MS} cannot move records: {why}");
        }
        has_warned = result.is_err();
        let pause_ms = (after_ms / 10).clamp(EXPIRY_INTERVAL_MS_MIN, EXPIRY_INTERVAL_MS_MAX);
        sleep(Duration::from_millis(pause_ms.unsigned_abs())).await;
    }
    shares.expiring.borrow_mut().remove(&group);
}

/// The partitions of a group that this shard leads. `None` if the group's coordinator does not answer.
async fn led_here(shares: &Rc<Shares>, group: &Arc<str>) -> Option<Vec<TopicPartition>> {
    let image = shares.hub.image();
    let mut all = Vec::new();
    if let Err(Elsewhere::LedBy(node)) = find_coordinator(&image, CONSUMER_OFFSETS, group) {
        let request = DescribeShareGroupOffsetsRequest {
            groups: vec![DescribeShareGroupOffsetsRequestGroup {
                group_id: group,
                topics: None,
            }],
        };
        let answer = shares
            .hub
            .links
            .call(&image, node, 0, &request)
            .await
            .ok()?;
        let response: DescribeShareGroupOffsetsResponse<'_> = answer.read().ok()?;
        for topic in response.groups.iter().flat_map(|group| &group.topics) {
            let indexes = topic.partitions.iter().map(|it| it.partition_index);
            all.extend(indexes.map(|index| (topic.topic_id, PartitionIndex(index))));
        }
    } else {
        for (topic, indexes) in ask(&shares.hub, group, ListShares(group.as_ref().into()))
            .await
            .ok()?
        {
            all.extend(indexes.iter().map(|index| (topic, *index)));
        }
    }
    let all = all.into_iter();
    let all = all.map(|(topic, partition)| TopicPartition { topic, partition });
    Some(own(shares, group, all))
}

/// Begins to look for old records in a partition, unless the last visit still lasts.
fn visit(shares: &Rc<Shares>, member: &Arc<Member>, partition: TopicPartition, after_ms: i64) {
    let known = shares.get(&member.group, partition);
    if known.is_some_and(|served| served.has(member)) {
        return;
    }
    let Ok(served) = shares.join(member, partition) else {
        return;
    };
    let (shares, member) = (shares.clone(), member.clone());
    spawn(async move {
        await_checks(&shares, [&served].into_iter()).await;
        let young = ShareOffsetReset::ByDurationMs(after_ms);
        if let Ok(young) = keeper::first_offset(&shares, partition, young).await {
            let mut next = Offset::ZERO;
            // A move of a backlog takes long, and an operator must be able to stop it.
            let settings = || shares.settings(&member.group);
            while settings().group.dead_letter_after_ms == Some(after_ms)
                && let Some(reached) = give_up_some(&shares, &served, &member, next..young).await
            {
                next = reached;
                yield_to_io().await;
            }
        }
        served.forget(&member);
    });
}

/// Gives up records with old timestamps, or waits until that may be possible. Returns the offset at which the visit goes on.
async fn give_up_some(
    shares: &Rc<Shares>,
    served: &Served,
    member: &Arc<Member>,
    old: Range<Offset>,
) -> Option<Offset> {
    let (settings, young) = (shares.settings(&member.group), old.end);
    if served.is_closed() || served.failure().is_some() || !settings.rules.has_dead_letters {
        return None;
    }
    let (seen, wanted) = look(served, old.start, &settings);
    let Some((from, end)) = wanted else {
        // The state is loading, or too many records are in flight.
        let has_old = served.with(|state| state.end() < young) != Some(false);
        let job = ShareWatchJob {
            member: member.clone(),
            seen: vec![(served.key.partition, seen)],
            deadline: shares.hub.now().mono.plus_ms(EXPIRY_INTERVAL_MS_MAX),
        };
        if !has_old || seen.high_watermark.is_some() {
            return None;
        }
        shares.hub.ask(shares.hub.id, job).await;
        return (served.edition() != seen.edition).then_some(old.start);
    };
    if from >= young {
        return None;
    }
    shares
        .hub
        .partitions
        .await_remote(&served.hosted, from)
        .await;
    let (hosted, changes) = (&served.hosted, served.hosted.changes());
    let read = read(shares, hosted, from, SHARE_READ_BYTES_MAX, &settings)
        .await
        .ok()?;
    let end = end.plus(settings.rules.in_flight_max).min(young);
    let batches = pieces::batches(&read.pieces, end).await.ok()?;
    let (rules, now, mut delays) = (&settings.rules, shares.hub.now().wall, None);
    if rules.has_delays() {
        let since = TimestampMs(now.0.saturating_sub(settings.group.dead_letter_after_ms?));
        let found = delays::find((&read.pieces, &batches), from, since, rules).await;
        delays = found.ok()?;
    }
    let aborts = load_aborts(shares, hosted, &batches, &settings).await?;
    if batches.is_empty() || hosted.changes() != changes {
        return None;
    }
    let mut log = log_batches(hosted, &batches, &aborts, &settings);
    for (batch, found) in log.iter_mut().zip(&batches) {
        batch.is_skipped |= found.header.attributes.is_control();
    }
    let (reached, has_woken) = served.with(|state| {
        // Records that have not been available for long enough step aside for this moment.
        if let Some(delays) = &delays {
            state.postpone((from, &mut log), delays, rules);
        }
        let reached = state.give_up((from, &log), young, rules);
        (reached, state.wake(rules, now))
    })?;
    if has_woken {
        served.begin_edition(shares.hub.number());
    }
    served.keeper.ring();
    Some(reached)
}
