//! Replicas that step aside. While the disk of a replica is full or has damaged records, in-sync replicas on other brokers
//! lead the partition and commit records without it.
//!
//! The controller elects only replicas whose data directory is online (KIP-858), and removes the others from the ISR. So a
//! replica steps aside by reporting a lost directory, and returns by reporting the real one. Meanwhile it copies nothing.
//! Before it returns, it removes damaged records, so that it copies them again.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::limits::{ASIDE_CHECK_MS, ROOM_TO_RETURN_BYTES, ROOM_TO_RETURN_SHARE};
use crate::base::{NodeId, TopicId, TopicPartition};
use crate::calls::control::MovedReplicas;
use crate::control::log_dirs::LogDir;
use crate::io::blocking;
use crate::io::volume::{Volume, volume_of};
use crate::metadata::{LOST, PartitionInfo};
use crate::shard::Shard;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::hosted::Hosted;
use crate::shard::timer::{TaskBell, sleep};

/// The replicas with a full disk or damaged records, until they are well again.
#[derive(Default)]
pub struct Asides {
    watched: RefCell<BTreeMap<TopicPartition, Rc<Hosted>>>,
    bell: TaskBell,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// Copy nothing until the next step. Otherwise the leader would soon propose this replica for the ISR again.
    Rest,
    Leave,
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
}

/// Decides what a replica does next. It never steps aside without another replica in sync, because it still serves readers.
fn next_step(info: &PartitionInfo, me: NodeId, watched: Watched) -> Step {
    let has_leader = info.leader.get() >= 0;
    let is_replaceable = has_leader && info.isr.iter().any(|node| *node != me);
    let counts = !watched.is_aside || info.isr.contains(&me);
    match (watched.is_aside, watched.is_fit) {
        (true, true) => Step::Return,
        (false, true) => Step::Forget,
        // The others have failed, too, and this one may have all committed records.
        (true, false) if !has_leader => Step::Return,
        (_, false) if !watched.is_resting => Step::Rest,
        (_, false) if is_replaceable && counts => Step::Leave,
        (_, false) => Step::Wait,
    }
}

impl Partitions {
    /// The disk is full or has damaged records of a partition. If other replicas can do without this one, it steps aside.
    pub fn note_unfit(&self, hosted: &Rc<Hosted>) {
        let image = self.image();
        if !image.is_alone() && image.names_directories() {
            let mut watched = self.asides.watched.borrow_mut();
            watched.insert(hosted.id, hosted.clone());
            self.asides.bell.ring();
        }
    }

    /// The replicas to report to the controller, by their directory.
    async fn next_reports(self: &Rc<Self>) -> BTreeMap<TopicId, Vec<Rc<Hosted>>> {
        let watched: Vec<_> = self.asides.watched.borrow().values().cloned().collect();
        let mut rooms = HashMap::new();
        let mut reports: BTreeMap<TopicId, Vec<Rc<Hosted>>> = BTreeMap::new();
        for hosted in watched {
            let has_space = !hosted.state.borrow().writes().is_out_of_space();
            let is_well = has_space && hosted.damages.first().is_none();
            let is_fit = match is_well && hosted.is_aside.get() {
                true => has_room(&hosted.log_dir(), &mut rooms).await,
                false => is_well,
            };
            let image = self.image();
            let info = image.partition(hosted.id.topic, hosted.id.partition);
            let me = image.settings().node_id;
            if hosted.is_aside.get() && info.is_some_and(|info| is_dispensable(info, me, &hosted)) {
                hosted.copy_again(self).await;
            }
            let step = info.filter(|_| !hosted.is_closed()).map(|info| {
                let (is_resting, is_aside) = (hosted.is_resting.get(), hosted.is_aside.get());
                let watched = Watched {
                    is_resting,
                    is_aside,
                    is_fit,
                };
                next_step(info, me, watched)
            });
            let directory = match step.unwrap_or(Step::Forget) {
                Step::Leave => LOST,
                Step::Return => hosted.log_dir().id,
                Step::Rest => {
                    hosted.is_resting.set(true);
                    continue;
                }
                Step::Wait => continue,
                Step::Forget => {
                    hosted.is_resting.set(false);
                    self.asides.watched.borrow_mut().remove(&hosted.id);
                    continue;
                }
            };
            reports.entry(directory).or_default().push(hosted);
        }
        reports
    }
}

/// Runs for as long as the shard does.
pub async fn run_asides(shard: Rc<Shard>) {
    let asides = &shard.partitions.asides;
    loop {
        if asides.watched.borrow().is_empty() {
            asides.bell.rung().await;
        }
        // Retention may free space at once.
        sleep(Duration::from_millis(ASIDE_CHECK_MS)).await;
        for (directory, replicas) in shard.partitions.next_reports().await {
            shard.report_directory(directory, &replicas).await;
        }
    }
}

impl Shard {
    /// Tells the controller where these replicas are. Without an answer, the next check does it again.
    async fn report_directory(&self, directory: TopicId, replicas: &[Rc<Hosted>]) {
        let moved = MovedReplicas {
            partitions: replicas.iter().map(|hosted| hosted.id).collect(),
            directory,
        };
        if self.ask_control(moved).await != Some(Ok(())) {
            return;
        }
        let is_aside = directory == LOST;
        for hosted in replicas {
            hosted.is_aside.set(is_aside);
            hosted.is_resting.set(is_aside);
        }
        let first = replicas.first().map(|hosted| hosted.name());
        let (partitions, first) = (replicas.len(), first.unwrap_or_default());
        match is_aside {
            true => tracing::warn!(
                partitions,
                first,
                "the disk is full or has damaged records: other brokers take over these partitions for now"
            ),
            false => tracing::info!(
                partitions,
                first,
                "these partitions are copied from their leaders again"
            ),
        }
    }
}

/// True if the other replicas have all committed records, and this one cannot be elected. With fewer than
/// `min.insync.replicas` in the ISR, the controller may still elect a replica that has left it (KIP-966).
fn is_dispensable(info: &PartitionInfo, me: NodeId, hosted: &Hosted) -> bool {
    let config = &hosted.topic.borrow().config;
    let min = usize::try_from(config.min_insync_replicas).unwrap_or(1);
    info.leader.get() >= 0
        && !info.isr.contains(&me)
        && info.isr.len() >= min.min(info.replicas.len())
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
            };
            let step = next_step(&info, NodeId(1), watched);
            assert_eq!(step, expected, "{leader} {isr:?} {watched:?}");
        }
    }
}
