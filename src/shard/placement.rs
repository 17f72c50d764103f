//! Adaptive placement on one shard: it measures its load, and has its partitions follow the [active set](super::active_set).
//! `docs/internals/placement.md` has the design.

#[cfg(all(test, not(feature = "sim")))]
mod tests;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::ShardId;
use crate::io::clock::mono_us;
use crate::io::timer::{TaskBell, sleep};
use crate::io::{blocking, cpu_clock, executor, random};
use crate::limits::{
    GATHERED_BUSY_SECONDS_MIN, GATHERED_PARTITIONS_MAX, PLACEMENT_RETRY_DOUBLINGS_MAX,
    PLACEMENT_RETRY_MS, SATURATED_UTILIZATION, SATURATED_WINDOWS_MIN, SATURATION_WINDOW_MS,
    SHARD_APPEND_BYTES_PER_SECOND, SHARD_JOURNAL_BYTES_PER_SECOND,
};
use crate::node::calls::handover::IfBusy;
use crate::shard::Shard;
use crate::shard::active_set::ActiveSet;
use crate::shard::active_set::sizing::{Sizing, peak};
use crate::shard::balance::Balancer;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::remote::Round;

const SECOND: Duration = Duration::from_secs(1);

/// The partitions of each handover.
type Moves = BTreeMap<MoveGroup, Vec<Rc<Hosted>>>;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MoveGroup {
    to: ShardId,
    /// A share-partition must finish its writes before it moves, which it cannot do while its coordinator is held for the same
    /// handover.
    is_internal: bool,
    /// A handover holds all its partitions until the slowest one is ready, so each disk gets its own.
    directory: usize,
}

struct Placement {
    shard: Rc<Shard>,
    set: Arc<ActiveSet>,
    partitions_max: usize,
    /// Starts a pass over the partitions.
    move_bell: TaskBell,
    /// The size of the set in the last pass.
    planned_size: Cell<u16>,
    /// True while a pass moves load to further shards.
    is_shedding: Cell<bool>,
}

/// Starts the tasks, which run until the shard ends.
pub(super) fn start(shard: &Rc<Shard>, set: Arc<ActiveSet>) {
    let placement = Placement::new(shard, set);
    shard.spawn(placement.clone().run_reports());
    shard.spawn(placement.clone().watch_saturation());
    shard.spawn(placement.run_moves());
}

impl Placement {
    fn new(shard: &Rc<Shard>, set: Arc<ActiveSet>) -> Rc<Placement> {
        Rc::new(Placement {
            shard: shard.clone(),
            partitions_max: (shard.partitions.storage.files.max()).min(GATHERED_PARTITIONS_MAX),
            move_bell: TaskBell::default(),
            planned_size: Cell::new(set.size()),
            is_shedding: Cell::new(false),
            set,
        })
    }

    /// Reports the load once a second. The first shard also decides the size of the set.
    async fn run_reports(self: Rc<Self>) {
        let (shard, set) = (&self.shard, &self.set);
        let new_sizing = || Sizing::new(set.size(), self.partitions_max);
        let mut sizing = (shard.id.index() == 0).then(new_sizing);
        loop {
            let before = Usage::of(shard);
            sleep(SECOND).await;
            set.report_utilization(shard.id, Usage::of(shard).utilization_since(&before));
            set.report_failed_journal(shard.id, shard.partitions.storage.has_failed_journal());
            if let Some(sizing) = &mut sizing {
                self.resize(sizing);
            }
            shard.clients.connections.expire_busy(shard.now().mono);
            self.move_bell.ring();
            shard.new_work.ring();
        }
    }

    fn resize(&self, sizing: &mut Sizing) {
        let size = self.set.size();
        let (next, reason) = if cfg!(feature = "sim") {
            // Simulated work takes no time, so the size is random.
            let power = u8::from_be_bytes(random::bytes()) % 16;
            (if power < 4 { 1 << power } else { size }, "simulation")
        } else {
            let all = self.shard.metrics.of_all_shards().iter();
            let load = all.map(|it| it.partition_load.get()).sum();
            sizing.decide(size, &self.set.demands(), load)
        };
        self.set.resize(size, next, reason);
    }

    /// Grows the set if this shard is saturated. The checks are frequent, so they run only while growth could help.
    async fn watch_saturation(self: Rc<Self>) {
        let (shard, set) = (&self.shard, &self.set);
        let mut windows = 0;
        loop {
            let (size, is_active) = (set.size(), set.contains(shard.id));
            shard.metrics.active.set(is_active.into());
            // Reads wait for the disk. Spreading the partitions for their sake would add the writes of further journals.
            blocking::scale_reads(set.shards_served_by(shard.id));
            if !is_active || set.is_full() {
                shard.new_work.rung().await;
                continue;
            }
            let before = Usage::of(shard);
            sleep(Duration::from_millis(SATURATION_WINDOW_MS)).await;
            let is_saturated =
                Usage::of(shard).is_saturated_since(&before) || !shard.clients.pressure.is_low();
            windows = if is_saturated && !self.is_spreading() {
                windows + 1
            } else {
                0
            };
            if windows >= SATURATED_WINDOWS_MIN {
                set.grow(size);
            }
            if set.size() != size {
                windows = 0;
                self.move_bell.ring();
            }
        }
    }

    /// True if the last growth has not had its effect yet. The pause before a retry does not count, because a partition that
    /// cannot move must not keep the set from growing.
    fn is_spreading(&self) -> bool {
        self.set.size() > self.planned_size.get() || self.is_shedding.get()
    }

    async fn run_moves(self: Rc<Self>) {
        let shard = &self.shard;
        let mut balancer = Balancer::new(shard);
        let mut retry = None;
        loop {
            self.move_bell.rung_within(retry.take()).await;
            let size = self.set.size();
            if size > self.planned_size.replace(size) {
                shard
                    .partitions
                    .all()
                    .iter()
                    .for_each(|it| it.load.forget_failed_moves());
            }
            let moves = self.plan_moves(size);
            if !moves.is_empty() {
                self.carry_out(moves, size).await;
                retry = Some(Duration::from_millis(PLACEMENT_RETRY_MS.unsigned_abs()));
                // The loads that it has seen are outdated.
                balancer = Balancer::new(shard);
            } else if let Some(balancer) = balancer.as_mut().filter(|_| self.set.is_full()) {
                balancer.pass(shard).await;
            }
        }
    }

    /// The partitions that belong elsewhere and can move now.
    fn plan_moves(&self, size: u16) -> Moves {
        let (shard, now) = (&self.shard, self.shard.now().mono);
        let all = shard.partitions.all();
        let busy = all.iter().filter(|it| self.is_busy(it)).count();
        self.set.report_busy_partitions(shard.id, busy);
        let has_room = peak(&self.set.demands(), size).partitions <= self.partitions_max;
        let mut moves = Moves::new();
        for hosted in all {
            let home = self.home(&hosted);
            let to = match self.is_busy(&hosted) && (has_room || home != shard.id) {
                true => ShardId(home.0 % size),
                false => home,
            };
            let is_due = to != shard.id && hosted.load.stays_until.get() <= now;
            // The next owner would repeat an upload. Only a load that has to spread is worth that.
            let may_leave =
                self.sheds_load(&hosted, to) || hosted.remote.round.get() == Round::Idle;
            if is_due && may_leave && shard.may_hand_over(&hosted) {
                hosted.load.home.set(Some(home));
                let group = MoveGroup {
                    to,
                    is_internal: hosted.is_internal(),
                    directory: shard.partitions.storage.directory_of(&hosted),
                };
                moves.entry(group).or_default().push(hosted);
            }
        }
        // The control thread then copies each topic once.
        moves.values_mut().for_each(|it| it.sort_by_key(|it| it.id));
        moves
    }

    fn sheds_load(&self, hosted: &Hosted, to: ShardId) -> bool {
        to > self.shard.id && hosted.load.busy_periods() > 0
    }

    fn home(&self, hosted: &Hosted) -> ShardId {
        hosted.load.home.get().unwrap_or(self.shard.id)
    }

    /// A partition that has left its home counts as busy until its load has decayed to nothing, so that it does not move often.
    fn is_busy(&self, hosted: &Hosted) -> bool {
        match self.home(hosted) == self.shard.id {
            true => hosted.load.busy_periods() >= GATHERED_BUSY_SECONDS_MIN,
            false => hosted.load.get() > 0,
        }
    }

    async fn carry_out(&self, moves: Moves, size: u16) {
        let shard = &self.shard;
        let mut all = moves.iter();
        let sheds = all
            .any(|(group, partitions)| partitions.iter().any(|it| self.sheds_load(it, group.to)));
        self.is_shedding.set(sheds);
        shard.prepare_handovers(moves.values().flatten()).await;
        for (MoveGroup { to, .. }, partitions) in moves {
            if self.set.size() != size {
                partitions.iter().for_each(|it| shard.stay(it, 0));
                continue;
            }
            for stayed in shard.hand_over(&partitions, to, IfBusy::Wait).await {
                let failures = &stayed.load.failed_moves;
                shard.stay(&stayed, PLACEMENT_RETRY_MS << failures.get());
                failures.update(|it| (it + 1).min(PLACEMENT_RETRY_DOUBLINGS_MAX));
            }
        }
        self.is_shedding.set(false);
    }
}

/// The counters from which a shard's utilization follows.
struct Usage {
    now_us: u64,
    cpu: Duration,
    idle: Duration,
    /// Large compressed batches keep another thread of the shard busy, while its own is idle.
    decompression: Duration,
    appended_bytes: u64,
    journal_bytes: u64,
    /// On a slow disk, this limits a journal before its bytes do.
    journal_writes: Duration,
    /// The thousandths of the budget for waiting fetches that are in use.
    fetch_budget_used: u64,
}

impl Usage {
    fn of(shard: &Shard) -> Usage {
        // A simulation must not depend on its host.
        let cpu = (!cfg!(feature = "sim")).then(cpu_clock::of_this_thread);
        Usage {
            now_us: mono_us(),
            cpu: cpu.and_then(Result::ok).unwrap_or_default(),
            idle: executor::idle_time(),
            decompression: blocking::decompression_time(),
            appended_bytes: shard.metrics.record_bytes_in.get()
                + shard.partitions.copied_bytes.get(),
            journal_bytes: shard.partitions.storage.journal_demand_bytes(),
            journal_writes: shard.partitions.storage.journal_write_time(),
            fetch_budget_used: shard.clients.responses.fetch_budget_used(),
        }
    }

    fn utilization_since(&self, before: &Usage) -> u64 {
        let time = |bytes: u64, rate: u64| Duration::from_micros(bytes * 1_000_000 / rate);
        let appended = self.appended_bytes.wrapping_sub(before.appended_bytes);
        let journaled = self.journal_bytes.wrapping_sub(before.journal_bytes);
        let busy = (self.cpu.saturating_sub(before.cpu))
            .max(self.decompression.saturating_sub(before.decompression))
            .max(self.journal_writes.saturating_sub(before.journal_writes))
            .max(time(appended, SHARD_APPEND_BYTES_PER_SECOND))
            .max(time(journaled, SHARD_JOURNAL_BYTES_PER_SECOND));
        self.thousandths(before, busy).max(self.fetch_budget_used)
    }

    /// A shard that shares its core with another process can be without idle time, although it gets little CPU time.
    fn is_saturated_since(&self, before: &Usage) -> bool {
        let idle = self.thousandths(before, self.idle.saturating_sub(before.idle));
        self.utilization_since(before)
            .max(1000_u64.saturating_sub(idle))
            >= SATURATED_UTILIZATION
    }

    fn thousandths(&self, before: &Usage, part: Duration) -> u64 {
        part.as_micros() as u64 * 1000 / self.now_us.saturating_sub(before.now_us).max(1)
    }
}
