//! Watches the limits that clients can use up: follows their settings, publishes their metrics, and warns before they are
//! reached.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{LogLimit, MonoMs};
use crate::io::executor::yield_to_io;
use crate::io::memory;
use crate::io::timer::sleep;
use crate::limits::{
    DELAYS_COUNTED_PER_TURN, LARGE_LOGINS_BYTES_MAX, LIMIT_PEAK_WINDOW_MS, LIMIT_REFUSAL_WINDOW_MS,
    LIMIT_WARNING_PERCENT, LIMIT_WARNING_WINDOW_MS, UPKEEP_INTERVAL_MS,
};
use crate::protocol::records::allow_stored_bytes;
use crate::quota::Strangers;
use crate::quota::budget::{Budget, Pool};
use crate::quota::limit::{Limit, Usage};
use crate::shard::Shard;
use crate::shard::memory_watch::MemoryWatch;
use crate::shard::partition_memory::PartitionMemory;
use crate::share_state::unfinished_max;

pub(crate) async fn run_limits(shard: Rc<Shard>) {
    let mut logs: [Log; Limit::ALL.len()] = Default::default();
    let mut aging_due = shard.now().mono;
    let mut memory = MemoryWatch::new(aging_due);
    let mut partitions = PartitionMemory::new(aging_due);
    loop {
        if shard.now().mono >= aging_due {
            aging_due = shard.now().mono.plus_ms(LIMIT_PEAK_WINDOW_MS);
            shard.coordinators.shared.group_memory.age_records();
            shard.refusals.requests.borrow_mut().age();
            shard.refusals.batches.borrow_mut().age();
            shard.refusals.responses.borrow_mut().age();
        }
        allow_stored_bytes(shard.config().limit(Limit::DecompressedBatch));
        let pool = size_budgets(&shard);
        (shard.clients.sessions.borrow()).scale_slots(shards_served(&shard));
        memory.tick(&shard, pool.used);
        partitions.tick(&shard).await;
        for (&limit, log) in Limit::ALL.iter().zip(&mut logs) {
            if let Some(usage) = read(&shard, limit, pool, &partitions).await {
                let cells = shard.metrics.limits.of(limit);
                cells.used.set(usage.used as u64);
                cells.max.set(usage.max as u64);
                cells.refusals.set(usage.refusals);
                let is_cut = usage.max < configured_max(&shard, limit);
                let cause = match limit {
                    Limit::Logins if is_cut => Limit::Connections,
                    _ if is_cut && budget(&shard, limit).is_some() => Limit::State,
                    _ => limit,
                };
                log.tell(limit, cause, &usage, shard.now().mono);
            }
        }
        sleep(Duration::from_millis(UPKEEP_INTERVAL_MS)).await;
    }
}

/// The budget of a limit that is part of the [`Pool`].
fn budget(shard: &Shard, limit: Limit) -> Option<Budget> {
    let budgets = &shard.coordinators.budgets;
    Some(match limit {
        Limit::TransactionalIds => budgets.transactional_ids.clone(),
        Limit::GroupMembers => budgets.members.clone(),
        Limit::GroupOffsets => budgets.offsets.clone(),
        Limit::SharePartitions => budgets.share_partitions.clone(),
        Limit::FetchSessionMemory => shard.clients.sessions.borrow().memory.clone(),
        _ => return None,
    })
}

/// Gives each budget the size of its setting, as far as the pool has room. The cores learn each other's use from the metrics.
fn size_budgets(shard: &Shard) -> Pool {
    let (config, shards) = (shard.config(), shard.metrics.of_all_shards());
    let budgets = (Limit::ALL.iter()).filter_map(|&limit| Some((limit, budget(shard, limit)?)));
    let mut pool = Pool {
        max: config.limit_or(Limit::State, shard.partitions.memory.state_max()),
        used: 0,
        cores: shards.len(),
    };
    for (limit, budget) in budgets.clone() {
        let own = budget.ledger().used;
        shard.metrics.limits.of(limit).used.set(own as u64);
        let of_shards = shards.iter().map(|it| it.limits.of(limit).used.get());
        pool.used += of_shards.sum::<u64>() as usize;
    }
    for (limit, budget) in budgets {
        let own = budget.ledger().used;
        budget.set_max(configured_max(shard, limit).min(pool.size_for(own)));
    }
    pool
}

/// The value of a limit's setting. A shard also gets the memory for fetch sessions of the shards whose connections gather on it.
fn configured_max(shard: &Shard, limit: Limit) -> usize {
    let max = shard.config().limit(limit);
    match limit {
        Limit::FetchSessionMemory => max.saturating_mul(shards_served(shard)),
        _ => max,
    }
}

fn shards_served(shard: &Shard) -> usize {
    let set = shard.clients.active_set.as_ref();
    set.map_or(1, |set| set.shards_served_by(shard.id))
}

/// Reads the use of a limit. `None` if the first shard does that for the whole broker.
async fn read(
    shard: &Shard,
    limit: Limit,
    pool: Pool,
    partitions: &PartitionMemory,
) -> Option<Usage> {
    let (max, is_first) = (shard.config().limit(limit), shard.id.index() == 0);
    let (groups, counts) = (
        &shard.coordinators.shared.group_memory,
        &shard.clients.counts,
    );
    let plain = |used, max| shard.refusals.usage(limit, used, max, String::new());
    let of_broker = |(used, max)| Some(plain(used, max)).filter(|it| is_first || it.refusals > 0);
    let memory_max = shard.partitions.memory.limit();
    let connections = &shard.clients.connections;
    let logins = |strangers: &RefCell<Strangers>, max| {
        let (used, largest) = strangers.borrow().weight();
        let largest = largest.map_or_else(String::new, |it| it.to_string());
        shard.refusals.usage(limit, used, max, largest)
    };
    match limit {
        Limit::Memory if is_first => Some(plain(memory::resident_bytes()? as usize, memory_max)),
        Limit::Memory => None,
        Limit::State => is_first.then(|| plain(pool.used, pool.max)),
        Limit::TransactionalIds
        | Limit::GroupMembers
        | Limit::GroupOffsets
        | Limit::SharePartitions
        | Limit::FetchSessionMemory => budget(shard, limit).map(|it| it.usage()),
        Limit::GroupSize => Some(groups.group_usage(shard.coordinators.budgets.members.max())),
        Limit::GroupRecord => Some(groups.record_usage(&shard.image())),
        Limit::ShareSessions => is_first.then(|| Usage {
            max,
            ..counts.share_sessions()
        }),
        Limit::FetchSessions => Some(shard.clients.sessions.borrow().slot_usage()),
        Limit::Producers => {
            let (used, largest) = partitions.most_producers.clone();
            Some(shard.refusals.usage(limit, used, max, largest))
        }
        Limit::ProducerMemory => of_broker(partitions.producer_budget),
        Limit::RemoteSegments => of_broker(shard.partitions.remote_segment_budget()?),
        Limit::Connections => {
            let max = connections.descriptors;
            let largest = connections.by_principal.usage().largest;
            Some(shard.refusals.usage(limit, connections.len(), max, largest))
        }
        Limit::MaxConnections => is_first.then(|| counts.usage(max)),
        Limit::Logins => Some(logins(
            &connections.strangers,
            connections.strangers_max(shard),
        )),
        Limit::LargeLogins => Some(logins(&connections.large_logins, LARGE_LOGINS_BYTES_MAX)),
        Limit::DelayedRecords => Some(delayed_records(shard).await),
        Limit::DelegationTokens => {
            let image = shard.image();
            of_broker((image.tokens().iter().len(), max)).filter(|_| image.is_alone())
        }
        Limit::Subscriptions => {
            let image = shard.image();
            (image.is_alone() && is_first).then(|| plain(image.subscriptions().count(), max))
        }
        Limit::Request => Some(shard.refusals.requests.borrow().usage(max)),
        Limit::DecompressedBatch => Some(shard.refusals.batches.borrow().usage(max)),
        Limit::Response => Some(shard.refusals.responses.borrow().usage(max)),
    }
}

/// The share-partition with the most unfinished records. One that holds later records back counts as a refusal.
async fn delayed_records(shard: &Shard) -> Usage {
    let (limit, mut most) = (Limit::DelayedRecords, (0, String::new()));
    let max = unfinished_max(&shard.image());
    for step in shard.shares.with_delays().chunks(DELAYS_COUNTED_PER_TURN) {
        for served in step {
            let name = || format!("{} in {}", served.key.group, served.hosted.name());
            let found = served.with(|state| (state.unfinished(), state.end()));
            let Some((unfinished, end)) = found else {
                continue;
            };
            let has_more = end < served.hosted.state.borrow().high_watermark();
            if unfinished >= max && has_more {
                shard.refusals.count(limit, name());
            }
            if unfinished > most.0 {
                most = (unfinished, name());
            }
        }
        yield_to_io().await;
    }
    let (used, max) = (most.0 as usize, max as usize);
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
    /// `cause` is the limit that has given this one its size.
    fn tell(&mut self, limit: Limit, cause: Limit, usage: &Usage, now: MonoMs) {
        let (used, max, effect) = (usage.used, usage.max, limit.effect());
        let advice = || match cause.setting() {
            Some(setting) => format!("raise {setting}"),
            None if cause == Limit::Connections => "raise the limit of open files".to_owned(),
            None if limit == Limit::Memory => {
                "check the metric ringlog_memory_bytes and give the broker more memory".to_owned()
            }
            None => "check the clients at that address".to_owned(),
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
