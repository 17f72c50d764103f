//! Periodic work of a shard: retention, timed flushes, idle connections and group sessions.

use std::rc::Rc;
use std::time::Duration;

use crate::base::MonoMs;
use crate::base::defects::{Defect, has};
use crate::io::executor::yield_to_io;
use crate::io::timer::sleep;
use crate::io::{blocking, clock, memory};
use crate::limits::{
    CHECKPOINT_INTERVAL_MS, ENDED_SESSIONS_INTERVAL_MS, GROUP_CATCH_UP_MS, GROUP_TIMERS_LATE_MS,
    QUOTA_CLEANUP_INTERVAL_MS, TRAFFIC_CLEANUP_INTERVAL_MS, UPKEEP_INTERVAL_MS,
};
use crate::log::compaction::Inflow;
use crate::log::verified::Verified;
use crate::node::calls::control::ExpiredTokens;
use crate::partition::Effects;
use crate::shard::Shard;
use crate::shard::hosted::{Hosted, Tenure, retention_time};
use crate::shard::partitions::Partitions;
use crate::shard::shares::expiry;
use crate::shard::storage::write_backs::protect_durable_appends;

/// Checks connections and partitions periodically.
pub(super) async fn run_periodic(shard: Rc<Shard>) {
    let start = clock::for_expiry(0).mono;
    let config = shard.image().settings().clone();
    let mut retention = Pace {
        due: start.plus_ms(config.log_initial_task_delay_ms),
        interval_ms: config.log_retention_check_interval_ms,
    };
    let mut producers = Pace {
        due: start.plus_ms(config.producer_id_expiration_check_interval_ms),
        interval_ms: config.producer_id_expiration_check_interval_ms,
    };
    let mut checkpoints = Pace {
        due: start.plus_ms(CHECKPOINT_INTERVAL_MS),
        interval_ms: CHECKPOINT_INTERVAL_MS,
    };
    let mut high_watermarks = config.high_watermark_interval_ms().map(|interval_ms| Pace {
        due: start.plus_ms(interval_ms),
        interval_ms,
    });
    let mut quotas = Pace {
        due: start.plus_ms(QUOTA_CLEANUP_INTERVAL_MS),
        interval_ms: QUOTA_CLEANUP_INTERVAL_MS,
    };
    let removes_tokens = shard.id.index() == 0 && shard.image().is_alone();
    if let Some(tokens) = config.tokens().filter(|_| removes_tokens) {
        let interval_ms = tokens.expiry_check_interval_ms.unsigned_abs();
        shard.spawn(remove_expired_tokens(shard.clone(), interval_ms));
    }
    let mut tallies = Pace {
        due: start.plus_ms(TRAFFIC_CLEANUP_INTERVAL_MS),
        interval_ms: TRAFFIC_CLEANUP_INTERVAL_MS,
    };
    let mut sessions = Pace {
        due: start.plus_ms(ENDED_SESSIONS_INTERVAL_MS),
        interval_ms: ENDED_SESSIONS_INTERVAL_MS,
    };
    let mut freed_much = false;
    loop {
        sleep(Duration::from_millis(UPKEEP_INTERVAL_MS)).await;
        // A jump is noticed even while nothing expires.
        let now = clock::for_expiry(0);
        if let Some(idle_max_ms) = config.connections_max_idle_ms {
            shard.clients.connections.close_idle(now.mono, idle_max_ms);
        }
        if shard.clients.arrivals.is_high() {
            shard.clients.connections.wake_all();
        }
        // Not while more large requests arrive, because they would need the memory again.
        let of_arrivals = shard.clients.arrivals.take_has_freed_much();
        let frees_much = shard.clients.pressure.take_has_freed_much() || of_arrivals;
        if std::mem::replace(&mut freed_much, frees_much) && !frees_much {
            memory::give_back_now();
        }
        if shard.id.index() == 0 && quotas.is_due(now.mono) {
            shard.clients.quotas.forget_idle();
        }
        if tallies.is_due(now.mono) {
            shard.forget_deleted_topics();
        }
        expiry::follow_settings(&shard.shares);
        let tasks = Tasks {
            retention: retention.is_due(now.mono),
            expire_producers: producers.is_due(now.mono),
            forget_sessions: sessions.is_due(now.mono),
        };
        shard.partitions.stop_abandoned();
        shard.partitions.storage.reclaim_journals();
        look_after_partitions(&shard, tasks).await;
        if tasks.retention {
            let mut all = shard.partitions.all();
            all.retain(|it| it.may_have_removed.get());
            shard.spawn(async move {
                for hosted in all {
                    let keep_ms = hosted.state.borrow().log().config().retention_ms;
                    let now = clock::for_expiry(keep_ms.unwrap_or(0));
                    hosted.expire_removed(now.wall).await;
                }
            });
        }
        let are_all_due = checkpoints.is_due(now.mono);
        let are_some_due = (high_watermarks.as_mut()).is_some_and(|it| it.is_due(now.mono));
        // A shutdown reports the closed partitions. No later report may replace that.
        if (are_all_due || are_some_due) && !shard.draining.get() {
            write_checkpoints(&shard, are_all_due).await;
        }
    }
}

/// Has expired delegation tokens removed from the metadata. Nobody can log in with them even before that.
async fn remove_expired_tokens(shard: Rc<Shard>, interval_ms: u64) {
    // A timer cannot count to every value of the setting.
    let interval = Duration::from_millis(interval_ms.min(u32::MAX.into()));
    loop {
        sleep(interval).await;
        while !shard.draining.get() && shard.ask_control(ExpiredTokens).await == Some(true) {}
    }
}

/// Reports the checkpoints of this shard's partitions. The last shard that reports writes those of all. Unless all
/// are due, only high watermarks that have moved are written.
async fn write_checkpoints(shard: &Shard, are_all_due: bool) {
    shard.transit.until_arrived().await;
    let all = shard.partitions.all();
    // A replica whose files may be put back keeps the offsets that the start has found.
    let is_unreplayed = |hosted: &Hosted| shard.partitions.storage.is_unreplayed(hosted.id);
    let open = all
        .iter()
        .filter(|it| !it.is_closed() && !is_unreplayed(it));
    let reported = open.map(|hosted| hosted.checkpoint(&hosted.state.borrow()));
    let log_dirs = &shard.partitions.log_dirs;
    let reported: Vec<_> = reported.collect();
    match are_all_due {
        true => log_dirs.report(shard.id, &reported),
        false => log_dirs.report_high_watermarks(shard.id, &reported),
    }
    if are_all_due
        && !shard.image().is_alone()
        && let Err(error) = shard.partitions.write_followed_starts().await
    {
        tracing::debug!(%error, "cannot write the log start offsets: the next attempt writes newer ones");
    }
    let ends_round = log_dirs.ends_round(shard.id, shard.image().shard_count());
    if !ends_round || !log_dirs.are_losses_reported(&shard.image()) {
        return;
    }
    for log_dir in log_dirs.iter().cloned() {
        if !log_dir.checkpoints.is_outdated() || log_dir.is_abandoned(&shard.image()) {
            continue;
        }
        if let Err(error) = blocking::run(move || log_dir.write_checkpoints()).await {
            tracing::debug!(%error, "cannot write the checkpoints: the next attempt writes newer ones");
        }
    }
}

/// The time of the next run of a rare task.
struct Pace {
    due: MonoMs,
    interval_ms: i64,
}

impl Pace {
    /// True once in each interval.
    fn is_due(&mut self, now: MonoMs) -> bool {
        let due = now >= self.due;
        if due {
            self.due = now.plus_ms(self.interval_ms);
        }
        due
    }
}

/// The optional tasks of a pass over the partitions.
#[derive(Clone, Copy)]
struct Tasks {
    retention: bool,
    expire_producers: bool,
    forget_sessions: bool,
}

/// One pass over the partitions, in steps. Other tasks of the core run in between.
async fn look_after_partitions(shard: &Shard, tasks: Tasks) {
    const STEP: usize = 64;
    let partitions = &shard.partitions;
    let all = partitions.all();
    let mut census = Census::default();
    partitions.storage.reservations.begin_pass();
    for step in all.chunks(STEP) {
        // Some may have left while others had their turn.
        for hosted in step
            .iter()
            .filter(|it| it.tenure.get() != Tenure::HandedOver)
        {
            look_after(partitions, hosted, tasks);
            partitions.storage.count_unwritten(hosted); // The partition may be offline after a disk error.
            hosted.free_if_ended();
            if hosted.damages.forget_below(hosted.read_from()) {
                hosted.compact_again();
            }
            census.count(hosted);
        }
        yield_to_io().await;
    }
    census.publish(shard);
}

/// Sums over the partitions of a shard.
#[derive(Default)]
struct Census {
    tail_bytes: u64,
    poisoned: u64,
    damaged: u64,
    led: u64,
    under_replicated: u64,
    under_min_isr: u64,
    load: u64,
    inflow: Inflow,
}

impl Census {
    fn count(&mut self, hosted: &Hosted) {
        let state = hosted.state.borrow();
        self.tail_bytes += hosted.tail_bytes() as u64;
        self.poisoned += u64::from(state.writes().is_poisoned());
        self.damaged += u64::from(hosted.damages.first().is_some());
        if let Some(leader) = state.as_leader() {
            self.led += 1;
            hosted.meter.count_batches(hosted.load.new_batches());
            let lacks_replica = || {
                let topic = hosted.topic.borrow();
                topic
                    .partition(hosted.id.partition)
                    .is_some_and(|it| it.lacks_replica())
            };
            self.under_replicated += u64::from(!leader.are_all_in_sync() && lacks_replica());
            self.under_min_isr += u64::from(!leader.accepts_all());
        }
        let new_bytes = hosted.new_bytes.take() as u64;
        hosted.load.measure(new_bytes);
        self.load += hosted.load.get();
        let per_second = new_bytes * 1000 / UPKEEP_INTERVAL_MS;
        match hosted.topic.borrow().config.cleanup_compact {
            true => self.inflow.compacted += per_second,
            false => self.inflow.others += per_second,
        }
    }

    fn publish(&self, shard: &Shard) {
        let metrics = &shard.metrics;
        metrics.partition_load.set(self.load);
        metrics.tail_bytes.set(self.tail_bytes);
        metrics.poisoned_partitions.set(self.poisoned);
        metrics.damaged_partitions.set(self.damaged);
        metrics.leader_partitions.set(self.led);
        metrics
            .under_replicated_partitions
            .set(self.under_replicated);
        metrics.under_min_isr_partitions.set(self.under_min_isr);
        let inflows = &shard.partitions.log_dirs.inflows;
        inflows.report(shard.id, self.inflow);
    }
}

fn look_after(partitions: &Rc<Partitions>, hosted: &Rc<Hosted>, tasks: Tasks) {
    let mut effects = Effects::new();
    let now = clock::now();
    hosted.state.borrow_mut().tick(now, &mut effects);
    if tasks.expire_producers {
        let mut state = hosted.state.borrow_mut();
        let now = clock::for_expiry(state.log().config().producer_id_expiration_ms);
        state.expire_producers(now);
    }
    if tasks.forget_sessions {
        hosted.forget_ended_sessions();
    }
    if tasks.retention {
        // The page cache may have dropped these ranges, and the disk may return other bytes next time.
        *hosted.verified() = Verified::default();
    }
    if tasks.retention && !hosted.is_compacting() {
        let state = &mut *hosted.state.borrow_mut();
        state.retention(retention_time(state), &mut effects);
    }
    if tasks.retention && hosted.has_failed_deletions() {
        partitions.storage.delete_files(hosted);
    }
    let reservations = &partitions.storage.reservations;
    reservations.adjust(hosted, now.mono, &mut effects);
    partitions.storage.apply(hosted, &mut effects);
    // A follower that lags behind has to leave the ISR.
    partitions.propose_isr(hosted, now);
    let (state, mut timeline) = (hosted.state.borrow(), hosted.meter.timeline.borrow_mut());
    timeline.note(now.wall, state.log(), state.high_watermark());
    drop((state, timeline));
    hosted.expire_readers();
    protect_durable_appends(hosted, now.mono);
    if hosted.is_quiet(now.mono) {
        hosted.shrink();
        partitions.storage.catch_up_waypoints(hosted);
    }
}

/// Handles the coordinators' timers when they are due.
pub(super) async fn run_group_timers(shard: Rc<Shard>) {
    loop {
        let hosts = shard.coordinators.all();
        let next: Option<MonoMs> = hosts.iter().filter_map(|host| host.next_deadline()).min();
        let now = shard.now().mono;
        // Wait for a moment even if a timer is due, so that other tasks of the core get their turn. Wake up regularly, to
        // notice when the core was blocked.
        let left = |next: MonoMs| next.0.saturating_sub(now.0).clamp(1, UPKEEP_INTERVAL_MS);
        let wait = next.map(left);
        shard.coordinators.timer_change(now, wait).await;
        let latest = wait.map(|wait| now.plus_ms(wait as i64 + GROUP_TIMERS_LATE_MS));
        let was_blocked = shard.coordinators.shared.needs_catch_up.take()
            || latest.is_some_and(|latest| shard.now().mono > latest);
        if was_blocked && !has(Defect::LateMembersExpire) {
            // The core or the whole process was blocked. Handle heartbeats that arrived meanwhile before sessions
            // expire.
            sleep(Duration::from_millis(GROUP_CATCH_UP_MS)).await;
        }
        for host in hosts {
            let is_paused = shard.coordinators.shared.needs_catch_up.get()
                || shard.transit.delays_coordinators() && !has(Defect::HandoverExpiresMembers);
            if !is_paused && host.on_timer(&shard) {
                yield_to_io().await;
            }
        }
    }
}

#[cfg(all(test, not(feature = "sim")))]
mod tests {
    use std::sync::atomic::Ordering::Relaxed;

    use super::*;
    use crate::shard::handover::tests::{PARTITIONS, on_two_shards};

    #[test]
    fn a_recent_durable_append_pauses_the_shared_write_backs() {
        on_two_shards(async |node| {
            let (shard, hosted) = (node.owner(PARTITIONS[0]), node.hosted(PARTITIONS[0]));
            let appended = clock::mono();
            hosted.last_append.set(appended);
            let pause_end = &hosted.log_dir().shared_write_backs_pause_end_ms;
            pause_end.store(0, Relaxed);
            let tasks = Tasks {
                retention: false,
                expire_producers: false,
                forget_sessions: false,
            };
            look_after(&shard.partitions, &hosted, tasks);
            assert!(MonoMs(pause_end.load(Relaxed)) > appended);
        });
    }
}
