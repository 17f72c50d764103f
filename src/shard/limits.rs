//! Watches the limits that clients can use up: follows their settings, publishes their metrics, and warns before they are
//! reached.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use crate::base::limits::{
    DELAYS_COUNTED_PER_TURN, LIMIT_REFUSAL_WINDOW_MS, LIMIT_WARNING_PERCENT,
    LIMIT_WARNING_WINDOW_MS, PRODUCERS_CHECK_INTERVAL_MS, SHARE_UNFINISHED_MAX, SURVEY_STEP,
    UPKEEP_INTERVAL_MS,
};
use crate::base::{LogLimit, MonoMs};
use crate::io::executor::yield_to_io;
use crate::quota::limit::{Limit, Usage};
use crate::shard::Shard;
use crate::shard::timer::sleep;

/// The refusals of the limits that have no budget to count them.
#[derive(Default)]
pub(crate) struct Refusals(RefCell<[(u64, String); Limit::ALL.len()]>);

impl Refusals {
    pub(crate) fn count(&self, limit: Limit, refused: String) {
        let known = &mut self.0.borrow_mut()[limit as usize];
        *known = (known.0 + 1, refused);
    }

    fn usage(&self, limit: Limit, used: usize, max: usize, largest: String) -> Usage {
        let (refusals, refused) = self.0.borrow()[limit as usize].clone();
        Usage {
            used,
            max,
            largest,
            refusals,
            refused,
        }
    }
}

pub(crate) async fn run_limits(shard: Rc<Shard>) {
    let mut logs: [Log; Limit::ALL.len()] = Default::default();
    let mut producers_due = shard.now().mono;
    loop {
        for (&limit, log) in Limit::ALL.iter().zip(&mut logs) {
            if limit == Limit::Producers {
                if shard.now().mono < producers_due {
                    continue;
                }
                producers_due = shard.now().mono.plus_ms(PRODUCERS_CHECK_INTERVAL_MS);
            }
            if let Some(usage) = read(&shard, limit).await {
                let cells = shard.metrics.limits.of(limit);
                cells.used.set(usage.used as u64);
                cells.max.set(usage.max as u64);
                cells.refusals.set(usage.refusals);
                log.tell(limit, &usage, shard.now().mono);
            }
        }
        sleep(Duration::from_millis(UPKEEP_INTERVAL_MS)).await;
    }
}

/// Applies the setting of a limit, and reads its use. `None` if the first shard does that for the whole broker.
async fn read(shard: &Shard, limit: Limit) -> Option<Usage> {
    let (max, is_first) = (shard.config().limit(limit), shard.id.index() == 0);
    let budgets = &shard.coordinators.budgets;
    let groups = &shard.coordinators.group_memory;
    let budget = match limit {
        Limit::TransactionalIds => &budgets.transactional_ids,
        Limit::GroupMembers => &budgets.members,
        Limit::GroupSize => return Some(groups.group_usage(max)),
        Limit::GroupRecord => return Some(groups.record_usage(&shard.image())),
        Limit::GroupOffsets => &budgets.offsets,
        Limit::SharePartitions => &budgets.share_partitions,
        Limit::ShareSessions => {
            let usage = || shard.clients.counts.share_sessions();
            return is_first.then(|| Usage { max, ..usage() });
        }
        Limit::FetchSessions => return Some(shard.clients.sessions.borrow().slot_usage()),
        Limit::FetchSessionMemory => &shard.clients.sessions.borrow().memory.clone(),
        Limit::Producers => return Some(producers(shard, max).await),
        Limit::Connections => {
            let (used, max) = (shard.clients.connections.len(), shard.clients.descriptors);
            return Some(shard.refusals.usage(limit, used, max, String::new()));
        }
        Limit::DelayedRecords => return Some(delayed_records(shard).await),
        Limit::DelegationTokens => {
            let image = shard.image();
            let used = image.tokens().iter().len();
            let usage = shard.refusals.usage(limit, used, max, String::new());
            return (image.is_alone() && (is_first || usage.refusals > 0)).then_some(usage);
        }
    };
    budget.set_max(max);
    Some(budget.usage())
}

/// Makes partitions forget the producers beyond the limit, which counts as a refusal. Returns the use of the fullest one.
async fn producers(shard: &Shard, max: usize) -> Usage {
    let (limit, mut most) = (Limit::Producers, (0, String::new()));
    for step in shard.partitions.all().chunks(SURVEY_STEP) {
        for hosted in step {
            let count = hosted.state.borrow().log().producers().len();
            if count > most.0 {
                most = (count, hosted.name());
            }
            if count > max {
                hosted.state.borrow_mut().limit_producers(max);
                shard.refusals.count(limit, hosted.name());
            }
        }
        yield_to_io().await;
    }
    shard.refusals.usage(limit, most.0, max, most.1)
}

/// The share-partition with the most unfinished records. One that holds later records back counts as a refusal.
async fn delayed_records(shard: &Shard) -> Usage {
    let (limit, mut most) = (Limit::DelayedRecords, (0, String::new()));
    for step in shard.shares.with_delays().chunks(DELAYS_COUNTED_PER_TURN) {
        for served in step {
            let name = || format!("{} in {}", served.key.group, served.hosted.name());
            let found = served.with(|state| (state.unfinished(), state.end()));
            let Some((unfinished, end)) = found else {
                continue;
            };
            let has_more = end < served.hosted.state.borrow().high_watermark();
            if unfinished >= SHARE_UNFINISHED_MAX && has_more {
                shard.refusals.count(limit, name());
            }
            if unfinished > most.0 {
                most = (unfinished, name());
            }
        }
        yield_to_io().await;
    }
    let (used, max) = (most.0 as usize, SHARE_UNFINISHED_MAX as usize);
    shard.refusals.usage(limit, used, max, most.1)
}

/// The log lines about one limit.
#[derive(Default)]
struct Log {
    warnings: LogLimit<1, LIMIT_WARNING_WINDOW_MS>,
    reports: LogLimit<1, LIMIT_REFUSAL_WINDOW_MS>,
    /// The refusals that earlier lines have reported.
    reported: u64,
}

impl Log {
    fn tell(&mut self, limit: Limit, usage: &Usage, now: MonoMs) {
        let (used, max, effect) = (usage.used, usage.max, limit.effect());
        let advice = || match limit.setting() {
            Some(setting) => format!("raise {setting}"),
            None if limit == Limit::Connections => "raise the limit of open files".to_owned(),
            None => "spread the records over more partitions".to_owned(),
        };
        let percent = used.saturating_mul(100).checked_div(max).unwrap_or(0);
        if percent >= LIMIT_WARNING_PERCENT && self.warnings.admit(now).is_some() {
            let largest = Some(&*usage.largest).filter(|it| !it.is_empty());
            tracing::warn!(
                limit = limit.label(),
                used,
                max,
                largest,
                "{percent}% of a limit is in use: {}, or soon {effect}",
                advice()
            );
        }
        if usage.refusals > self.reported && self.reports.admit(now).is_some() {
            let refusals = usage.refusals - std::mem::replace(&mut self.reported, usage.refusals);
            tracing::warn!(
                limit = limit.label(),
                used,
                max,
                refusals,
                last = Some(&*usage.refused).filter(|it| !it.is_empty()),
                "a limit is reached, so {effect}: {}",
                advice()
            );
        }
    }
}
