//! The faults of nodes and their hosts. The seed chooses them.

use std::rc::Rc;
use std::time::Duration;

use super::mix::Ingredient;
use super::node::{self, DATA_DIRS, Plan};
use super::run::{BROKERS, Cluster};
use crate::io::alarm::sleep;
use crate::io::executor::{self, OUTSIDE, Process};
use crate::io::fs::{self, Trouble};
use crate::io::{clock, random};
use crate::sim::broker::Progress;
use crate::sim::client::pause;
use crate::sim::world::SECOND_US;

/// The ways in which a process ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    Stop,
    Kill,
    PowerCut,
}

impl Cluster {
    /// Starts the faults that concern more than one host.
    pub fn start_faults(self: &Rc<Self>) {
        if self.mix.has(Ingredient::VoterChanges) {
            executor::start(OUTSIDE, self.clone().run_voter_changes());
        }
        if self.mix.has(Ingredient::NetworkTroubles) {
            executor::start(OUTSIDE, self.clone().run_network());
        }
        if self.mix.has(Ingredient::Blackouts) {
            executor::start(OUTSIDE, self.clone().run_blackouts());
        }
        if self.mix.has(Ingredient::Elections) {
            executor::start(OUTSIDE, self.clone().run_elections());
        }
        if self.mix.has(Ingredient::NewDisks) {
            executor::start(OUTSIDE, self.clone().run_repairs());
        }
        executor::start(OUTSIDE, self.clone().run_damage());
        executor::start(OUTSIDE, self.clone().watch_failed_directories());
    }

    /// Starts the processes of a host, one after the other, and ends them.
    pub async fn keep_alive(self: Rc<Self>, host: u32) {
        let plan = Plan {
            node: host,
            host_base: 0,
            cluster_id: None,
            store_url: node::STORE_URL,
            settings: &[],
            data_dir: self.disk(host).join(DATA_DIRS[0]),
            shards: crate::sim::broker::draw_shards(2),
            lag_ms_max: 1000 * random::between(3, 12),
            mix: self.mix,
        };
        for life in 1.. {
            let process = Process { host, life };
            self.processes.borrow_mut().insert(host, process);
            self.starts.update(|it| it + 1);
            if self.live(process, plan.clone()).await {
                break;
            }
        }
        self.settled.update(|it| it + 1);
    }

    /// Runs one process. Returns true if it runs until the end of the simulation.
    async fn live(&self, process: Process, plan: Plan) -> bool {
        let mut end =
            [End::Stop, End::Kill, End::PowerCut, End::PowerCut][random::below(4) as usize];
        let blackouts = self.blackouts.get();
        if end != End::Stop && random::one_in(6) && !self.world.is_ending() {
            // The process may end during its start.
            let changes = random::below(1 << random::between(2, 9));
            executor::within(process, || fs::end_after(Some(changes)));
        }
        let progress = node::start(process, plan);
        let (mut is_disturbed, mut is_broken) = (false, false);
        let has_ended = || progress.has_stopped.get() || executor::within(process, fs::has_ended);
        let until_us = clock::mono_us()
            + self
                .mix
                .paced(random::below(random::between(20, 300) * SECOND_US));
        let is_repaired = || self.in_repair.get() == Some(process.host);
        let is_due =
            || clock::mono_us() >= until_us.max(self.spared_until_us.get()) || is_repaired();
        while !has_ended() && !is_due() && !self.world.is_ending() {
            sleep(Duration::from_millis(20)).await;
            if !is_disturbed && progress.has_started.get() {
                is_disturbed = true;
                is_broken = self.disturb(process, &progress);
            }
        }
        if self.world.is_ending() && !has_ended() && !is_broken {
            executor::within(process, || {
                fs::trouble(Trouble::default());
                fs::end_after(None);
            });
            sleep(Duration::from_millis(100)).await;
            if !has_ended() && !self.needs_restart(process.host).await {
                return true;
            }
        }
        if is_repaired() {
            end = End::Stop;
        }
        if end == End::Stop && !has_ended() {
            self.stop(process, &progress).await;
        }
        if end != End::Stop && !has_ended() && random::one_in(2) {
            end_amid_changes(process).await;
        }
        if self.blackouts.get() > blackouts || is_broken {
            // After a disk error, the page cache may have bytes that are not on the disk. So the host is rebooted.
            end = End::PowerCut;
        }
        tracing::debug!(?process, ?end, "a process ends");
        let down_us = self.mix.paced(random::below(
            if is_repaired() { 5 } else { 20 } * SECOND_US,
        ));
        if end == End::PowerCut {
            self.power_cuts.update(|it| it + 1);
            // Nobody hears that the host is down.
            self.cut_off(process.host, down_us);
        }
        executor::within(process, fs::end);
        executor::kill(process);
        executor::within(process, || {
            if end == End::PowerCut {
                fs::cut_power().expect("the simulated disk works");
            }
            fs::trouble(Trouble::default());
            fs::restart().expect("the simulated disk works");
        });
        sleep(Duration::from_micros(down_us)).await;
        let was_away = self.stay_away(process).await;
        self.replace_disk(process);
        if process.host <= BROKERS {
            self.leave_orphans(process.host);
            if !self.witness.borrow().trusts(process.host) && (was_away || random::one_in(2)) {
                self.damage(process.host, true);
            }
            self.lose_aborts(process.host);
        }
        false
    }

    /// Sometimes keeps one broker down until the others have deleted or compacted the records after its logs. True if it has.
    async fn stay_away(&self, process: Process) -> bool {
        let may = self.mix.has(Ingredient::Absences)
            && process.host <= BROKERS
            && self.in_repair.get().is_none();
        if !may || self.is_damaged() || random::one_in(3) || self.is_one_away.replace(true) {
            return false;
        }
        let until_us = clock::mono_us() + self.mix.paced(random::between(20, 120) * SECOND_US);
        tracing::debug!(process.host, until_us, "a broker stays away");
        while clock::mono_us() < until_us && !self.world.is_ending() {
            sleep(Duration::from_secs(1)).await;
        }
        self.is_one_away.set(false);
        true
    }

    /// Gives a host an empty disk, if the controllers do not trust its replicas anyway, and keep a majority without it.
    fn replace_disk(&self, process: Process) {
        let mut witness = self.witness.borrow_mut();
        let is_trusted = witness.trusts(process.host)
            || self.mix.controllers().contains(&process.host) && !witness.has_spare_voter();
        let is_repaired = self.in_repair.get() == Some(process.host);
        if is_repaired {
            self.in_repair.set(None);
        }
        let may = self.mix.has(Ingredient::NewDisks) && !self.is_damaged();
        if may && !is_trusted && (is_repaired || random::one_in(3)) {
            tracing::debug!(process.host, "a disk is replaced");
            witness.forget(process.host);
            let disk = self.disk(process.host);
            std::fs::remove_dir_all(&disk).expect("the old disk is there");
            std::fs::create_dir(&disk).expect("there is room in memory");
            executor::within(process, || fs::mount(&disk));
        }
    }

    /// Shuts a process down. It may be killed meanwhile.
    async fn stop(&self, process: Process, progress: &Progress) {
        progress.should_stop.set(true);
        let latest_us = clock::mono_us() + 300 * SECOND_US;
        while !progress.has_stopped.get() && !executor::within(process, fs::has_ended) {
            assert!(clock::mono_us() < latest_us, "{process:?} does not stop");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Creates some problems for a process and its disk. Returns true if some writes and syncs will fail.
    fn disturb(&self, process: Process, progress: &Progress) -> bool {
        let until = |odds| match random::one_in(odds) && !self.world.is_ending() {
            true => clock::mono_us() + random::below(self.mix.paced(100 * SECOND_US)),
            false => 0,
        };
        let trouble = match self.mix.has(Ingredient::DiskTroubles) {
            true => Trouble {
                slow_until_us: until(4),
                full_until_us: until(8),
                broken_until_us: until(12),
            },
            false => Trouble::default(),
        };
        let fails =
            self.mix.has(Ingredient::FailedDirectories) && process.host <= BROKERS && until(4) > 0;
        if fails {
            let directory = self.disk(process.host).join(DATA_DIRS[1]);
            let fail = move || fs::fail_directory(directory);
            executor::after_in(process, random::below(self.mix.paced(30 * SECOND_US)), fail);
        }
        executor::within(process, || fs::trouble(trouble));
        let mut delays_us = progress.delays_us.borrow_mut();
        delays_us.push(0..trouble.slow_until_us);
        if until(3) > 0 {
            let span_us = random::below(self.fault_us_max());
            let freeze = move || executor::pause(process, span_us);
            let after_us = random::below(self.mix.paced(60 * SECOND_US));
            executor::after_in(process, after_us, freeze);
            let from_us = clock::mono_us() + after_us;
            delays_us.push(from_us..from_us + span_us);
        }
        tracing::debug!(
            ?process,
            ?trouble,
            ?delays_us,
            fails,
            "a process has started"
        );
        trouble.broken_until_us > 0 || fails
    }

    /// Cuts the power of all hosts at the same time, now and then.
    async fn run_blackouts(self: Rc<Self>) {
        loop {
            pause(self.mix.paced(400_000)).await;
            if self.world.is_ending() {
                return;
            }
            self.blackouts.update(|it| it + 1);
            for process in self.processes.borrow().values() {
                executor::within(*process, || {
                    fs::end();
                    executor::freeze();
                });
            }
        }
    }
}

/// Lets a process end between two changes of its disk, if it makes them soon. The files of a segment get their new names one
/// by one, and that short time has the most intricate states.
async fn end_amid_changes(process: Process) {
    executor::within(process, || match random::below(4) {
        0 => fs::end_after(Some(random::below(100))),
        1 => fs::end_at_rename("index"),
        _ => fs::end_at_rename("txnindex"),
    });
    let latest_us = clock::mono_us() + 20 * SECOND_US;
    while !executor::within(process, fs::has_ended) && clock::mono_us() < latest_us {
        sleep(Duration::from_millis(20)).await;
    }
}
