//! The faults of the network, and the rare coincidences that are staged with them.

use std::rc::Rc;
use std::time::Duration;

use super::operator::any_broker;
use super::run::{BROKERS, Cluster};
use crate::io::alarm::sleep;
use crate::io::executor::OUTSIDE;
use crate::io::{clock, random, wire};
use crate::sim::client::pause;
use crate::sim::history::Place;
use crate::sim::world::SECOND_US;

/// The longest interruption of the network or of a process. Clients wait longer for an answer.
const FAULT_US_MAX: u64 = 40 * SECOND_US;
/// A silence that a broker with a long session survives.
const HELD_US: u64 = 4 * SECOND_US;

impl Cluster {
    /// Interrupts the network or slows it down, between two hosts or around one.
    pub(super) async fn run_network(self: Rc<Self>) {
        let hosts = self.mix.hosts();
        loop {
            // A broker has its problems as often as if all hosts were brokers.
            pause(self.mix.paced(60_000) * u64::from(BROKERS) / hosts.len() as u64).await;
            if self.world.is_ending() {
                return;
            }
            let span_us = random::below(self.fault_us_max());
            let host = hosts[random::below(hosts.len() as u64) as usize];
            if random::one_in(3) {
                self.isolate(host, span_us);
                continue;
            }
            let peers: Vec<u32> = self.others(host).collect();
            let peer = peers[random::below(peers.len() as u64) as usize];
            let until_us = clock::mono_us() + span_us;
            let trouble = match random::one_in(3) {
                true => wire::Trouble {
                    slow_until_us: until_us,
                    ..wire::Trouble::default()
                },
                false => wire::Trouble {
                    cut_until_us: until_us,
                    ..wire::Trouble::default()
                },
            };
            let (there, back) =
                [(true, true), (true, false), (false, true)][random::below(3) as usize];
            if there {
                wire::trouble(host, peer, trouble);
            }
            if back {
                wire::trouble(peer, host, trouble);
            }
        }
    }

    /// Moves the leaders several times, while brokers cannot reach each other. Each leader then keeps records that the others
    /// lack, so their histories diverge in more than one epoch (KIP-279).
    pub(super) async fn run_elections(self: Rc<Self>) {
        loop {
            pause(self.mix.paced(150_000)).await;
            if self.world.is_ending() {
                return;
            }
            if let Some(leader) = self.any_leader().filter(|_| random::one_in(2)) {
                self.hold_proposal(leader).await;
                self.move_leaders(|| next(next(leader))).await;
                // If the late request has put the lagging follower into the ISR, it now leads without some committed records.
                sleep(Duration::from_micros(HELD_US + SECOND_US / 2)).await;
                self.move_leaders(|| next(leader)).await;
                continue;
            }
            let span_us = random::between(SECOND_US, 8 * SECOND_US);
            for host in 1..=BROKERS {
                if !random::one_in(4) {
                    cut(host, next(host), span_us);
                }
            }
            let until_us = clock::mono_us() + span_us;
            while clock::mono_us() < until_us {
                pause(2000).await;
                self.move_leaders(any_broker).await;
            }
        }
    }

    /// Isolates the leader of a partition and returns its host, unless the cluster has other problems or has just had this one.
    /// No process ends meanwhile, so that the other two brokers go on without it.
    pub(super) fn isolate_leader(&self, place: Place) -> Option<u32> {
        let (witness, now_us) = (self.witness.borrow(), clock::mono_us());
        let has_rested = now_us > self.spared_until_us.get() + FAULT_US_MAX;
        if !has_rested || !witness.is_in_sync() || self.world.is_ending() {
            return None;
        }
        let leader = witness.leader_of(place)?;
        self.isolate(leader, FAULT_US_MAX);
        self.spared_until_us.set(now_us + FAULT_US_MAX);
        Some(leader)
    }

    /// Replaces the disk of a follower, while the network holds back its last fetch. That fetch reaches the leader after the
    /// restart, and promises records that the broker no longer has (KIP-903).
    pub(super) async fn run_repairs(self: Rc<Self>) {
        loop {
            pause(self.mix.paced(150_000)).await;
            while !self.witness.borrow().is_in_sync() && !self.world.is_ending() {
                pause(2000).await;
            }
            if self.world.is_ending() {
                return;
            }
            let Some(leader) = self.any_leader() else {
                continue;
            };
            // Without the other follower, the high watermark stays where that fetch reaches it.
            let (repaired, other) = (next(leader), next(next(leader)));
            let span_us = self
                .mix
                .paced(random::between(10 * SECOND_US, FAULT_US_MAX / 2));
            hold_back(repaired, leader, span_us);
            hold_back(other, leader, span_us + SECOND_US);
            sleep(Duration::from_secs(1)).await;
            self.in_repair.set(Some(repaired));
        }
    }

    /// Lets a follower leave the ISR and catch up again, and holds back the leader's request to take it in. That request arrives
    /// after the next election, when the follower lags again.
    async fn hold_proposal(&self, leader: u32) {
        let follower = next(leader);
        let is_in_an_isr = || {
            let witness = self.witness.borrow();
            let mut led = witness
                .partitions()
                .filter(|it| witness.leader_of(it.0) == Some(leader));
            led.any(|(_, it)| it.isr.iter().any(|it| it.get() as u32 == follower))
        };
        let latest_us = clock::mono_us() + FAULT_US_MAX / 2;
        while is_in_an_isr() && clock::mono_us() < latest_us {
            hold_back(follower, leader, SECOND_US / 10);
            sleep(Duration::from_millis(100)).await;
            if self.world.is_ending() {
                return;
            }
        }
        let hold = |span_us| {
            let controllers = self.mix.controllers().into_iter();
            controllers
                .filter(|it| *it > BROKERS)
                .for_each(|it| hold_back(leader, it, span_us));
        };
        hold(HELD_US);
        sleep(Duration::from_millis(200)).await;
        // Only the connections that have sent something meanwhile stay behind.
        hold(0);
        hold_back(follower, next(follower), 2 * HELD_US);
    }

    /// Cuts a host off from all others.
    pub(super) fn cut_off(&self, host: u32, span_us: u64) {
        self.others(host).for_each(|it| cut(host, it, span_us));
    }

    /// The longest interruption of the network or of a process.
    pub(super) fn fault_us_max(&self) -> u64 {
        self.mix.paced(FAULT_US_MAX)
    }

    /// Cuts a node off from the cluster. Clients still reach it, and it may believe that it leads.
    fn isolate(&self, host: u32, span_us: u64) {
        let cluster = self.others(host).filter(|it| *it != OUTSIDE.host);
        cluster.for_each(|it| cut(host, it, span_us));
    }

    /// All hosts that a node talks to.
    fn others(&self, host: u32) -> impl Iterator<Item = u32> + use<> {
        let nodes = self.mix.hosts().into_iter().filter(move |it| *it != host);
        nodes.chain([OUTSIDE.host])
    }
}

/// The next broker in a circle.
fn next(host: u32) -> u32 {
    host % BROKERS + 1
}

/// Interrupts the network in one direction.
pub(super) fn hold_back(from: u32, to: u32, span_us: u64) {
    let trouble = wire::Trouble {
        cut_until_us: clock::mono_us() + span_us,
        ..wire::Trouble::default()
    };
    wire::trouble(from, to, trouble);
}

pub(super) fn cut(one: u32, other: u32, span_us: u64) {
    hold_back(one, other, span_us);
    hold_back(other, one, span_us);
}
