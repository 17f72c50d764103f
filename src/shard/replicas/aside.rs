//! Replicas that step aside. While the disk of a replica is full or has damaged records, in-sync replicas on other brokers
//! lead the partition and commit records without it.
//!
//! The controller elects only replicas whose data directory is online (KIP-858), and removes the others from the ISR. So a
//! replica steps aside by reporting a lost directory, and returns by reporting the real one. Meanwhile it copies nothing,
//! but deletes what its leader has deleted.
//!
//! A replica that lacks records is incomplete: it has lost its files, or has removed damaged ones. It reports another directory
//! that does not exist, which the cluster remembers across a restart. It returns when its copies have brought it into the ISR.
//! Only a leader can end that state, so a damaged replica enters it as late as possible: just before it removes records.
//!
//! If the replica's data directory is missing, the metadata keeps naming that directory while no other broker leads. So the replica
//! is complete again when its disk returns. Without a leader and without the disk, only an operator ends the wait.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::defects::{Defect, has};
use crate::base::{NodeId, TopicId};
use crate::io::blocking;
use crate::io::clock;
use crate::io::timer::sleep;
use crate::io::volume::{Volume, volume_of};
use crate::limits::{ASIDE_CHECK_MS, ROOM_TO_RETURN_BYTES, ROOM_TO_RETURN_SHARE};
use crate::metadata::{INCOMPLETE, LOST, PartitionInfo};
use crate::node::calls::control::MovedReplicas;
use crate::node::log_dirs::LogDir;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::replicas::Replication;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// Copy nothing until the next step. Otherwise the leader would soon propose this replica for the ISR again.
    Rest,
    /// Copy again, because the damaged records are replaced or deleted.
    Resume,
    Leave,
    /// Report that the replica is incomplete, or is about to be.
    Mark,
    /// Create the files of an incomplete replica, and begin to copy. After a restart, they show that it has left the ISR.
    Found,
    /// Take the next step of the [repair](super::repair).
    Repair,
    Return,
    Wait,
    /// The replica is well again, or gone.
    Forget,
}

/// The state of a replica that is watched.
#[derive(Clone, Copy, Debug)]
struct Watched {
    is_resting: bool,
    is_aside: bool,
    /// Its disk has room, and its records are intact.
    is_fit: bool,
    /// Its records are damaged or outdated.
    is_damaged: bool,
    /// The leader has intact records for its repair, so it is about to remove its own.
    is_proved: bool,
    is_incomplete: bool,
    /// It began without one of its segments, while another replica could lead.
    is_withheld: bool,
    /// Its log is online, and on the disk.
    has_files: bool,
    /// An operator has put its files back, and the newest records of the journal have continued them.
    is_restored: bool,
    /// The start has left its newest records in the journal's folder. New files would replace them.
    is_unreplayed: bool,
    /// It has removed damaged records or has started with old files, and has not reached the high watermark of a leader since.
    is_refilling: bool,
    /// The metadata has it in a data directory that this broker lacks.
    is_directory_missing: bool,
    /// An operator wants it to lead, although it lacks records.
    is_loss_accepted: bool,
}

/// Decides what a replica does next. It never steps aside without another replica in sync, because it still serves readers.
fn next_step(info: &PartitionInfo, me: NodeId, watched: Watched) -> Step {
    if watched.is_withheld && !info.is_aside(me) {
        return Step::Leave; // The start of the broker waits for this report.
    }
    let is_marked = |node: &NodeId| info.reported_directory(*node) == Some(INCOMPLETE);
    let (follows, is_in_sync) = (info.is_led_by_another(me), info.isr.contains(&me));
    if watched.is_incomplete && !follows {
        // Ringlog's controller gives the replica its directory back with the election.
        let is_elected = info.leader == me && !is_marked(&me);
        if is_elected || watched.is_loss_accepted {
            return Step::Return;
        }
        if watched.is_directory_missing {
            return Step::Wait;
        }
    }
    let may_repair = watched.is_damaged && watched.is_aside && follows && !is_in_sync;
    if watched.is_incomplete || may_repair {
        match (watched.is_damaged, watched.is_resting) {
            (false, true) if watched.has_files => return Step::Resume,
            (true, false) if follows => return Step::Rest,
            // It has joined before the damage was known. Another report takes it out of the ISR.
            (true, true) if follows && is_in_sync => return Step::Mark,
            _ => {}
        }
        // The mark leaves a replica in the ISR only as its last member, and then nobody leads. So a member with files has been
        // outside, and has joined again, even if its leader has failed since.
        let has_joined = follows || watched.has_files && !watched.is_damaged;
        // A fetch from before the repair may arrive late, and bring the replica into the ISR too early.
        let has_copied = is_in_sync && has_joined && !watched.is_refilling;
        // If nobody has led since this one, its records are not an incomplete copy.
        let has_led_last = info.has_led_last(me) || info.leader.get() < 0 && info.isr == [me];
        let is_restored =
            has_led_last && watched.has_files && watched.is_restored && !watched.is_damaged;
        let may_return = has_copied || is_restored;
        return match (is_marked(&me), may_repair, may_return) {
            (false, ..) if watched.is_incomplete || watched.is_proved => Step::Mark,
            _ if watched.is_unreplayed && !follows => Step::Wait,
            (_, true, _) => Step::Repair,
            (_, false, true) => Step::Return,
            (_, false, false) if follows && !is_in_sync && !watched.has_files => Step::Found,
            (_, false, false) => Step::Wait,
        };
    }
    let yields = watched.is_withheld && info.may_another_lead(me);
    let has_leader = info.leader.get() >= 0;
    let is_replaceable = has_leader && info.isr.iter().any(|node| *node != me);
    let counts = !watched.is_aside || is_in_sync;
    match (watched.is_aside, watched.is_fit) {
        (true, true) => Step::Return,
        (false, true) => Step::Forget,
        // The others have failed, too, and this one may have all committed records.
        (true, false) if !has_leader && !yields => Step::Return,
        (_, false) if !watched.is_resting => Step::Rest,
        (_, false) if is_replaceable && counts => Step::Leave,
        (_, false) => Step::Wait,
    }
}

impl Replication {
    /// The replicas to report to the controller, by their directory.
    async fn next_reports(self: &Rc<Self>) -> BTreeMap<TopicId, Vec<Rc<Hosted>>> {
        let watched: Vec<_> = self.watched.borrow().values().cloned().collect();
        let mut rooms = HashMap::new();
        let mut reports: BTreeMap<TopicId, Vec<Rc<Hosted>>> = BTreeMap::new();
        for hosted in watched {
            let has_space = !hosted.state.borrow().writes().is_out_of_space();
            let is_well = has_space && hosted.redo().is_none();
            let is_fit = match is_well && hosted.health.is_aside.get() {
                true => has_room(&hosted.log_dir(), &mut rooms).await,
                false => is_well,
            };
            let image = self.partitions.image();
            let info = image.partition(hosted.id.topic, hosted.id.partition);
            let me = image.settings().node_id;
            let is_incomplete = self.partitions.log_dirs.incomplete().contains(&hosted.id);
            let is_withheld = self.partitions.log_dirs.withheld().contains(&hosted.id);
            let reported = info.and_then(|it| it.reported_directory(me));
            let is_missing = |it| it != INCOMPLETE && self.partitions.log_dirs.lacks(it);
            let watched = Watched {
                is_resting: hosted.health.is_resting.get(),
                is_aside: hosted.health.is_aside.get(),
                is_fit,
                is_damaged: hosted.redo().is_some(),
                is_proved: hosted.is_repair_proved(),
                is_incomplete,
                is_withheld,
                has_files: hosted.has_directory.get()
                    && hosted.state.borrow().unavailable().is_none(),
                is_restored: self.partitions.log_dirs.restored().contains(&hosted.id),
                is_unreplayed: self.partitions.storage.is_unreplayed(hosted.id),
                is_refilling: hosted.health.is_refilling.get(),
                is_directory_missing: reported.is_some_and(is_missing),
                is_loss_accepted: (self.partitions.log_dirs.leaderless).is_loss_accepted(hosted.id),
            };
            let is_here = self
                .partitions
                .get(hosted.id)
                .is_some_and(|it| Rc::ptr_eq(&it, &hosted));
            let info = info.filter(|_| is_here && (watched.is_incomplete || !hosted.is_closed()));
            let step = info.map(|info| next_step(info, me, watched));
            let directory = match step.unwrap_or(Step::Forget) {
                // The followers' disks may be full, too. They then leave first, and this leader keeps its exact high watermark.
                Step::Leave
                    if !watched.is_damaged
                        && !watched.is_withheld
                        && !hosted.state.borrow().may_hand_over_leadership() =>
                {
                    continue;
                }
                Step::Leave => LOST,
                Step::Mark => INCOMPLETE,
                Step::Repair => {
                    if let Some(info) = info {
                        self.repair(&hosted, info.leader).await;
                    }
                    continue;
                }
                Step::Found => {
                    hosted.begin_empty(&self.partitions);
                    hosted.health.is_resting.set(false);
                    continue;
                }
                Step::Return => hosted.log_dir().id,
                step @ (Step::Rest | Step::Resume) => {
                    hosted.health.is_resting.set(step == Step::Rest);
                    continue;
                }
                Step::Wait => continue,
                Step::Forget => {
                    hosted.health.is_resting.set(false);
                    self.partitions.log_dirs.incomplete().remove(&hosted.id);
                    self.partitions.log_dirs.withheld().remove(&hosted.id);
                    self.watched.borrow_mut().remove(&hosted.id);
                    continue;
                }
            };
            reports.entry(directory).or_default().push(hosted);
        }
        reports
    }

    /// Takes the replicas that the start has found without their records. No fetcher may run before this: one fetch could bring
    /// a replica into the ISR before it has the files that prove it.
    pub(super) fn set_lacking_aside(&self) {
        let (partitions, storage) = (&self.partitions, &self.partitions.storage);
        let mut lacking = partitions.log_dirs.incomplete().clone();
        lacking.extend(partitions.log_dirs.withheld().iter());
        for hosted in lacking.iter().filter_map(|id| partitions.get(*id)) {
            hosted.health.is_aside.set(true);
            let is_resting = hosted.redo().is_some() || !hosted.has_directory.get();
            hosted.health.is_resting.set(is_resting);
            // Without eligible leaders, the last leader stays in the ISR even if its files are an old snapshot.
            let is_unproven = !is_resting
                && !partitions.image().has_eligible_leaders()
                && !has(Defect::LastInSyncIsTrusted);
            hosted.health.is_refilling.set(is_unproven);
            storage.note_unfit(&hosted);
        }
    }

    /// Runs for as long as the shard does.
    pub(super) async fn run_asides(self: Rc<Self>) {
        let (partitions, storage) = (&self.partitions, &self.partitions.storage);
        loop {
            if self.watched.borrow().is_empty() {
                storage.unfit_bell.rung().await;
            }
            // Retention may free space at once.
            sleep(Duration::from_millis(ASIDE_CHECK_MS)).await;
            let (unfit, image) = (storage.unfit.take(), partitions.image());
            if !image.is_alone() && image.names_directories() {
                self.watched.borrow_mut().extend(unfit);
            }
            for (directory, replicas) in self.next_reports().await {
                self.report_directory(directory, &replicas).await;
            }
        }
    }

    /// Reports to the controller where these replicas are. If it refuses, the next check does it again.
    async fn report_directory(&self, directory: TopicId, replicas: &[Rc<Hosted>]) {
        let moved = || MovedReplicas {
            partitions: replicas.iter().map(|hosted| hosted.id).collect(),
            directory,
        };
        if directory == LOST {
            // The report may count even if it ends with an error, so they have to return in any case.
            replicas
                .iter()
                .for_each(|hosted| hosted.health.is_aside.set(true));
        }
        if self.hub.ask_control(moved()).await != Some(Ok(())) {
            return;
        }
        if !matches!(directory, LOST | INCOMPLETE) {
            // The controller decides on a leader with the directories from before a report. So only another one ends an outage.
            let _ = self.hub.ask_control(moved()).await;
        }
        let first = replicas.first().map(|hosted| hosted.name());
        let (partitions, first) = (replicas.len(), first.unwrap_or_default());
        match directory {
            LOST => tracing::warn!(
                partitions,
                first,
                "the disk is full or has damaged records: other brokers take over these partitions"
            ),
            INCOMPLETE => tracing::warn!(
                partitions,
                first,
                "these replicas lack records, and cannot become leaders until they have copied them: if a partition stays without a \
                 leader, restore its files or accept the loss with `ringlog cluster elect --unclean`"
            ),
            _ => {
                tracing::info!(partitions, first, "these replicas may be elected again");
                for hosted in replicas {
                    self.returned(hosted);
                }
            }
        }
    }

    fn returned(&self, hosted: &Rc<Hosted>) {
        hosted.health.end_repair();
        hosted.health.is_aside.set(false);
        hosted.health.is_refilling.set(false);
        hosted.health.is_resting.set(false);
        self.partitions.log_dirs.withheld().remove(&hosted.id);
        self.partitions.log_dirs.restored().remove(&hosted.id);
        if self.partitions.log_dirs.incomplete().remove(&hosted.id) {
            spawn(hosted.clone().delete_copied(clock::now().wall));
        }
    }
}

/// True if a data directory has room for more than a few records. Otherwise its replicas would soon step aside again.
async fn has_room(log_dir: &Arc<LogDir>, known: &mut HashMap<TopicId, bool>) -> bool {
    if let Some(known) = known.get(&log_dir.id) {
        return *known;
    }
    let path = log_dir.path.clone();
    let volume = blocking::run(move || volume_of(&path)).await;
    let has_room = volume.is_ok_and(|volume| is_roomy(&volume));
    known.insert(log_dir.id, has_room);
    has_room
}

fn is_roomy(volume: &Volume) -> bool {
    let enough = (volume.total_bytes / ROOM_TO_RETURN_SHARE).min(ROOM_TO_RETURN_BYTES);
    volume.usable_bytes >= enough
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{LeaderEpoch, ShardId};
    use crate::metadata::Standing;

    #[test]
    fn a_replica_steps_aside_only_if_another_one_is_in_sync() {
        let [rest, away, back] = [Step::Rest, Step::Leave, Step::Return];
        let [wait, forget] = [Step::Wait, Step::Forget];
        // The leader, the ISR, and whether the replica rests, is aside, and is fit.
        for (leader, isr, [is_resting, is_aside, is_fit], expected) in [
            (1, &[1, 2][..], [false, false, true], forget),
            (1, &[1, 2], [false, false, false], rest),
            (1, &[1, 2], [true, false, false], away),
            (2, &[1, 2], [true, false, false], away),
            (1, &[1], [true, false, false], wait),
            (2, &[2, 3], [true, false, false], away),
            (-1, &[2], [true, false, false], wait),
            (2, &[2], [true, true, false], wait),
            (2, &[2], [true, true, true], back),
            (-1, &[2], [true, true, false], back),
            // Its last fetch has brought it back into the ISR.
            (2, &[1, 2], [true, true, false], away),
        ] {
            let info = PartitionInfo {
                leader: NodeId(leader),
                leader_epoch: LeaderEpoch(0),
                partition_epoch: 0,
                replicas: vec![NodeId(1), NodeId(2), NodeId(3)],
                isr: isr.iter().copied().map(NodeId).collect(),
                directory: TopicId::ZERO,
                shard: ShardId(0),
                is_pinned: false,
                standing: None,
            };
            let watched = Watched {
                is_resting,
                is_aside,
                is_fit,
                is_damaged: false,
                is_proved: false,
                is_incomplete: false,
                is_withheld: false,
                has_files: true,
                is_restored: false,
                is_unreplayed: false,
                is_refilling: false,
                is_directory_missing: false,
                is_loss_accepted: false,
            };
            let step = next_step(&info, NodeId(1), watched);
            assert_eq!(step, expected, "{leader} {isr:?} {watched:?}");
        }
    }

    #[test]
    fn a_replica_without_a_segment_yields_only_to_an_intact_one() {
        const REAL: TopicId = TopicId([7; 16]);
        let watched = Watched {
            is_resting: true,
            is_aside: true,
            is_fit: false,
            is_damaged: true,
            is_proved: false,
            is_incomplete: false,
            is_withheld: true,
            has_files: true,
            is_restored: false,
            is_unreplayed: false,
            is_refilling: false,
            is_directory_missing: false,
            is_loss_accepted: false,
        };
        // The leader, and the reported directories. Without a leader, the first two replicas are eligible.
        for (leader, directories, expected) in [
            (-1, [REAL, REAL, REAL], Step::Leave),
            (-1, [REAL, LOST, REAL], Step::Leave),
            (2, [REAL, REAL, REAL], Step::Leave),
            (-1, [LOST, REAL, REAL], Step::Wait),
            (-1, [LOST, LOST, REAL], Step::Return),
            (-1, [LOST, INCOMPLETE, REAL], Step::Return),
            (2, [LOST, REAL, REAL], Step::Repair),
        ] {
            let standing = Standing {
                eligible: if leader < 0 { vec![1, 2] } else { Vec::new() },
                last_known_eligible: Vec::new(),
                directories: directories.into(),
                ..Standing::default()
            };
            let info = PartitionInfo {
                leader: NodeId(leader),
                isr: Vec::from_iter((leader >= 0).then_some(NodeId(leader))),
                standing: Some(Arc::new(standing)),
                ..PartitionInfo::new(vec![NodeId(1), NodeId(2), NodeId(3)], TopicId::ZERO)
            };
            assert_eq!(next_step(&info, NodeId(1), watched), expected, "{info:?}");
        }
    }

    #[test]
    fn the_last_leader_keeps_its_entries_and_returns_with_its_files() {
        let watched = |is_restored, is_unreplayed: bool| Watched {
            is_resting: false,
            is_aside: true,
            is_fit: true,
            is_damaged: false,
            is_proved: false,
            is_incomplete: true,
            is_withheld: false,
            has_files: !is_unreplayed,
            is_restored,
            is_unreplayed,
            is_refilling: false,
            is_directory_missing: false,
            is_loss_accepted: false,
        };
        // The leader, and the last one.
        for (leader, last, watched, expected) in [
            (-1, 1, watched(false, true), Step::Wait),
            (2, 1, watched(false, true), Step::Found),
            (-1, 1, watched(true, false), Step::Return),
            (-1, 1, watched(false, false), Step::Wait),
            (-1, 2, watched(true, false), Step::Wait),
            (2, 1, watched(true, false), Step::Wait),
        ] {
            let standing = Standing {
                eligible: Vec::new(),
                last_known_eligible: vec![last],
                directories: vec![INCOMPLETE, TopicId([7; 16])],
                ..Standing::default()
            };
            let info = PartitionInfo {
                leader: NodeId(leader),
                isr: Vec::from_iter((leader >= 0).then_some(NodeId(leader))),
                standing: Some(Arc::new(standing)),
                ..PartitionInfo::new(vec![NodeId(1), NodeId(2)], TopicId::ZERO)
            };
            let step = next_step(&info, NodeId(1), watched);
            assert_eq!(step, expected, "{info:?} {watched:?}");
        }
    }

    #[test]
    fn a_replica_that_lacks_records_returns_only_with_them() {
        let empty = Watched {
            is_resting: false,
            is_aside: true,
            is_fit: true,
            is_damaged: false,
            is_proved: false,
            is_incomplete: true,
            is_withheld: false,
            has_files: false,
            is_restored: false,
            is_unreplayed: false,
            is_refilling: false,
            is_directory_missing: false,
            is_loss_accepted: false,
        };
        let copying = Watched {
            has_files: true,
            ..empty
        };
        let started = Watched {
            is_resting: true,
            ..empty
        };
        let unmounted = Watched {
            is_directory_missing: true,
            ..started
        };
        let accepted = Watched {
            is_loss_accepted: true,
            ..unmounted
        };
        let early = Watched {
            is_refilling: true,
            ..copying
        };
        let restored = Watched {
            is_restored: true,
            ..early
        };
        let damaged = Watched {
            is_resting: true,
            is_fit: false,
            is_damaged: true,
            is_incomplete: false,
            ..copying
        };
        let proved = Watched {
            is_proved: true,
            ..damaged
        };
        let lacking = Watched {
            is_incomplete: true,
            ..damaged
        };
        let unaware = Watched {
            is_resting: false,
            ..lacking
        };
        let patched = Watched {
            is_resting: true,
            ..copying
        };
        // The leader, the ISR, which of the two replicas are marked, and the state of this one.
        for (leader, isr, marked, watched, expected) in [
            (2, &[2][..], [false, false], damaged, Step::Repair),
            (2, &[2], [false, false], proved, Step::Mark),
            (2, &[2], [true, false], proved, Step::Repair),
            (-1, &[2], [true, false], damaged, Step::Return),
            (2, &[1, 2], [true, false], unaware, Step::Rest),
            (2, &[1, 2], [true, false], lacking, Step::Mark),
            (2, &[2], [true, false], lacking, Step::Repair),
            (-1, &[2], [true, false], lacking, Step::Wait),
            (2, &[2], [true, false], patched, Step::Resume),
            (-1, &[1], [false, false], empty, Step::Mark),
            (-1, &[1], [true, false], empty, Step::Wait),
            (2, &[2], [true, false], copying, Step::Wait),
            (-1, &[2], [true, false], copying, Step::Wait),
            (2, &[1, 2], [true, false], empty, Step::Return),
            (2, &[1, 2], [true, false], early, Step::Wait),
            (-1, &[1], [true, false], early, Step::Wait),
            (-1, &[1], [true, false], restored, Step::Return),
            // The leader has failed just after this replica had joined.
            (-1, &[1], [true, false], copying, Step::Return),
            (2, &[2], [false, false], started, Step::Mark),
            (2, &[2], [true, false], started, Step::Found),
            (-1, &[2], [true, false], started, Step::Wait),
            (-1, &[1], [true, false], started, Step::Wait),
            (-1, &[], [true, true], empty, Step::Wait),
            (-1, &[], [true, true], accepted, Step::Return),
            (-1, &[], [false, false], unmounted, Step::Wait),
            (2, &[2], [false, false], unmounted, Step::Mark),
            (1, &[1], [false, false], started, Step::Return),
        ] {
            let standing = Standing {
                eligible: Vec::new(),
                last_known_eligible: Vec::new(),
                directories: marked.map(|it| if it { INCOMPLETE } else { LOST }).into(),
                ..Standing::default()
            };
            let info = PartitionInfo {
                leader: NodeId(leader),
                isr: isr.iter().copied().map(NodeId).collect(),
                standing: Some(Arc::new(standing)),
                ..PartitionInfo::new(vec![NodeId(1), NodeId(2)], TopicId::ZERO)
            };
            let step = next_step(&info, NodeId(1), watched);
            assert_eq!(step, expected, "{info:?} {watched:?}");
        }
    }
}
