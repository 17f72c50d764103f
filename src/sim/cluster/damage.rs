//! Damage to the files of tables, and the rule for failed data directories.
//!
//! Only one replica is damaged at a time, and only while an intact one has all committed records. Until the repair, no disk
//! is replaced and no broker stays away for long. So no loss has an excuse, and the repair must come.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use super::mix::Ingredient;
use super::replicas::{self, files, segments};
use super::run::{BROKERS, Cluster, Damaged};
use super::witness::trusted;
use crate::io::alarm::sleep;
use crate::io::executor::{self, Process};
use crate::io::{clock, fs, random};
use crate::protocol::records::{BatchHeader, BatchView, Batches};
use crate::sim::world::SECOND_US;

/// The positions of fields in a batch. The base offset is before them, and the checksum covers none of them.
const LENGTH_AT: usize = 8;
const EPOCH_AT: usize = 12;
const MAGIC_AT: usize = 16;
const CHECKSUM_AT: usize = 17;
/// The time within which a replica on a failed directory leaves the ISR for good. It is longer than a fault of the network.
const LEAVES_WITHIN_US: u64 = 70 * SECOND_US;

impl Cluster {
    /// Flips bits under running brokers, and notices repairs.
    pub(super) async fn run_damage(self: Rc<Self>) {
        loop {
            sleep(Duration::from_secs(1)).await;
            let repaired = self.damaged.borrow_mut().take_if(|it| self.is_repaired(it));
            if let Some(Damaged { host, table }) = repaired {
                tracing::debug!(host, table.name, "the damage is gone");
                table.flipped.set(None);
            }
            if self.world.is_ending()
                && let Some((table, host)) = self.successor_of_damaged()
            {
                self.force(table, host).await;
            }
            if random::one_in(60) && self.witness.borrow().is_in_sync() {
                self.damage(random::between(1, BROKERS.into()) as u32, false);
            }
        }
    }

    /// The replica to elect, as the broker's log advises, if the damaged one was the last in sync and cannot lead. That is the
    /// one with the newest records. It has all committed ones, because a leader commits nothing alone.
    fn successor_of_damaged(&self) -> Option<(&'static str, u32)> {
        let (damaged, witness) = (self.damaged.borrow(), self.witness.borrow());
        let Damaged { host, table } = damaged.as_ref()?;
        let partition = witness.partition(table.place);
        let is_stuck = witness.leader_of(table.place).is_none()
            && self.settled.get() as usize >= self.mix.hosts().len() - 1
            && trusted(partition).all(|it| it == *host);
        let end = |host: &u32| {
            let last = replicas::read(&self.replica(*host, table.name)).pop();
            last.map(|(offset, epoch, _)| (epoch, offset))
        };
        let others = (1..=BROKERS).filter(|it| is_stuck && it != host);
        let newest = others.max_by_key(end).filter(|it| witness.is_active(*it));
        Some((table.name, newest?))
    }

    /// Damages a table on a host, if no other replica is damaged. Files vanish only while their broker is down.
    pub(super) fn damage(&self, host: u32, is_down: bool) {
        let is_due = self.mix.has(Ingredient::Damage) && !self.world.is_ending();
        let process = Process { host, life: 0 };
        let has_power = !executor::within(process, fs::has_ended);
        let may = is_due && has_power && !self.is_damaged();
        let Some(table) = self.any_table().filter(|_| may) else {
            return;
        };
        let directory = self.replica(host, table.name);
        let mut segments = segments(&directory);
        if !is_down {
            segments.pop(); // The broker still writes to it.
        }
        if segments.is_empty() {
            return;
        }
        let is_lost = is_down && random::one_in(2);
        // Only a gap shows at the start, before the replica has heard of its leader.
        let segment = match &segments[..] {
            [_, inner @ .., _] if is_lost && !inner.is_empty() && !random::one_in(4) => any(inner),
            all => any(all),
        };
        if is_lost {
            tracing::debug!(host, ?segment, "a segment is lost");
            let lose = || fs::remove_file(segment).and_then(|()| fs::sync(&directory));
            executor::within(process, lose).expect("the simulated disk works");
        } else if let Some(position) = self.committed_byte(segment, table.model.borrow().end()) {
            tracing::debug!(host, ?segment, position, "a bit flips");
            let flip = || fs::flip_bit(segment, position);
            executor::within(process, flip).expect("the simulated disk works");
            table.flipped.set(Some(host));
        } else {
            return;
        }
        table.damages.update(|it| it + 1);
        self.damaged.replace(Some(Damaged { host, table }));
    }

    /// The position of a byte whose change shows in the segment, in a batch that ends at `committed` or before. Base offset and
    /// epoch show only between two neighbours without a gap or an election. Half of the choices are before the checksum.
    fn committed_byte(&self, segment: &Path, committed: i64) -> Option<u64> {
        let bytes = read(segment);
        let headers = batches(&bytes).map(|it| *it.header());
        let headers: Vec<_> = headers
            .take_while(|it| it.next_offset().get() <= committed)
            .collect();
        let continues = |one: &BatchHeader, next: &BatchHeader| {
            (one.next_offset(), one.leader_epoch) == (next.base_offset, next.leader_epoch)
        };
        // These may remove the neighbours, or the epoch from the history.
        let removes =
            self.mix.has(Ingredient::Compaction) || self.mix.has(Ingredient::DeleteRecords);
        let (mut position, mut protected, mut bare) = (0, Vec::new(), Vec::new());
        for (at, header) in headers.iter().enumerate() {
            let neighbours = at.checked_sub(1).and_then(|it| headers.get(it..at + 2));
            let fields = match neighbours.is_some_and(|it| it.is_sorted_by(continues)) {
                true if removes => 0..EPOCH_AT,
                // Only higher epochs, because a recovery would take a lower one into the history.
                true => 0..MAGIC_AT - 1,
                false => LENGTH_AT..EPOCH_AT,
            };
            bare.extend(fields.map(|it| position + it));
            protected.extend(position + CHECKSUM_AT..position + header.size_bytes());
            position += header.size_bytes();
        }
        let bare: Vec<_> = bare.into_iter().cycle().take(protected.len()).collect();
        let all = [protected, bare].concat();
        (!all.is_empty()).then(|| *any(&all) as u64)
    }

    /// Leaves the aborted transactions of deleted segments on a host that is down, as a crash between two renames does. That
    /// moment is too short for the kills to hit it often.
    pub(super) fn leave_orphans(&self, host: u32) {
        let may = self.mix.has(Ingredient::Damage) && self.mix.has(Ingredient::Transactions);
        let process = Process { host, life: 0 };
        let has_power = !executor::within(process, fs::has_ended);
        let Some(table) = self.any_table().filter(|_| may && has_power) else {
            return;
        };
        let directory = self.replica(host, table.name);
        let first = segments(&directory).into_iter().next();
        for deleted in files(&directory, ".txnindex.deleted") {
            let orphan = deleted.with_extension("");
            if Some(orphan.with_extension("log")) < first {
                tracing::debug!(host, ?orphan, "an index outlives its segment");
                let leave = || fs::rename(&deleted, &orphan).and_then(|()| fs::sync(&directory));
                executor::within(process, leave).expect("the simulated disk works");
            }
        }
    }

    /// Removes the aborted transactions of a segment on a host that is down. The start must find them in the segment.
    pub(super) fn lose_aborts(&self, host: u32) {
        let process = Process { host, life: 0 };
        let has_power = !executor::within(process, fs::has_ended);
        let may = self.mix.has(Ingredient::Damage) && has_power && !self.is_damaged();
        let Some(table) = may.then(|| self.any_table()).flatten() else {
            return;
        };
        let directory = self.replica(host, table.name);
        let indexes = files(&directory, ".txnindex");
        if !indexes.is_empty() {
            let index = any(&indexes);
            tracing::debug!(host, ?index, "an index is lost");
            let lose = || fs::remove_file(index).and_then(|()| fs::sync(&directory));
            executor::within(process, lose).expect("the simulated disk works");
        }
    }

    /// Waits for the repair of a host's replica. True if the replica is offline instead: a broker replaces files that it
    /// cannot recover only if their partition has a leader at its start. Otherwise its operator restarts it.
    pub(super) async fn needs_restart(&self, host: u32) -> bool {
        loop {
            match &*self.damaged.borrow() {
                Some(Damaged { host: at, table }) if *at == host => {
                    let has_leader = self.witness.borrow().leader_of(table.place).is_some();
                    if has_leader && table.offline.borrow_mut().remove(&host) {
                        return true;
                    }
                }
                _ => return false,
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    pub(super) fn is_damaged(&self) -> bool {
        self.damaged.borrow().is_some()
    }

    /// The damaged replica, for people.
    pub(super) fn damage_state(&self) -> String {
        match &*self.damaged.borrow() {
            Some(it) => format!("{} is damaged on broker {}", it.table.name, it.host),
            None => "no damage".to_owned(),
        }
    }

    /// True if all replicas are in sync, and the files of the damaged one are intact, also after a power cut.
    fn is_repaired(&self, Damaged { host, table }: &Damaged) -> bool {
        let directory = self.replica(*host, table.name);
        let is_durable = || {
            fs::with_synced(&directory, |files| {
                (files.iter()).all(|(name, bytes)| !name.ends_with(".log") || is_intact(bytes))
            })
        };
        let (host, life) = (*host, 0);
        self.witness.borrow().is_whole(table.place)
            && (segments(&directory).iter()).all(|it| is_intact(&read(it)))
            && (self.world.is_ending() || executor::within(Process { host, life }, is_durable))
    }

    /// Checks that replicas on failed directories stay out of the ISR. They would count for `min.insync.replicas`, and the
    /// next produce would wait for them.
    pub(super) async fn watch_failed_directories(self: Rc<Self>) {
        let mut since_us = BTreeMap::new();
        loop {
            sleep(Duration::from_secs(1)).await;
            let offline = self.witness.borrow().offline_in_sync();
            since_us.retain(|it, _| offline.contains(it));
            for (place, broker) in offline {
                let since_us = *since_us.entry((place, broker)).or_insert(clock::mono_us());
                assert!(
                    clock::mono_us() < since_us + LEAVES_WITHIN_US,
                    "broker {broker} is in the ISR of {place:?}, although its data directory has failed"
                );
            }
        }
    }
}

fn any<T>(all: &[T]) -> &T {
    &all[random::below(all.len() as u64) as usize]
}

fn read(segment: &Path) -> Vec<u8> {
    std::fs::read(segment).expect("the simulated disk works")
}

/// The batches of a segment. Zeros or a torn write may follow them.
fn batches(bytes: &[u8]) -> impl Iterator<Item = BatchView<'_>> {
    Batches::new(bytes).map_while(Result::ok)
}

/// True if no bit of a segment has flipped.
fn is_intact(bytes: &[u8]) -> bool {
    let all: Vec<_> = batches(bytes).collect();
    let is_ordered = all.is_sorted_by(|one, next| {
        let (one, next) = (one.header(), next.header());
        one.next_offset() <= next.base_offset && one.leader_epoch <= next.leader_epoch
    });
    let end: usize = all.iter().map(|it| it.bytes().len()).sum();
    is_ordered
        && all.iter().all(|it| it.verify_checksum().is_ok())
        && !has_wrong_length(&bytes[end..])
}

/// True if the bytes would begin with an intact batch, but for one bit of its length. Otherwise they are a torn write.
fn has_wrong_length(rest: &[u8]) -> bool {
    rest.get(MAGIC_AT).is_some_and(|magic| *magic != 0)
        && (8 * LENGTH_AT..8 * EPOCH_AT).any(|bit| {
            let mut mended = rest.to_vec();
            mended[bit / 8] ^= 1 << (bit % 8);
            BatchView::first(&mended).is_ok_and(|it| it.verify_checksum().is_ok())
        })
}
