//! The cluster and the mistake of one seed.

use crate::base::defects::Defect;
use crate::io::random;
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::mix::{Ingredient, Mix};
use crate::sim::cluster::operator::{any_broker, beginning_with};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mistake {
    /// The nodes start on empty mount points. Their volumes return later.
    Unmounted,
    /// The volumes are lost for good.
    Wiped,
    /// The operator takes unmounted volumes for lost, and recovers the quorum. Then they return.
    RecoveredTooEarly,
    /// The volumes are replaced by older snapshots.
    RolledBack,
    /// All nodes crash, and return in any order. The affected ones have snapshots of their running disks, from different times.
    RunningSnapshots { has_eligible_leaders: bool },
    /// All brokers stop, and return in any order. One has lost a segment with all its files.
    LostSegment,
    /// One topic fills the disks of all brokers.
    FullDisks,
    /// All brokers lose the directory of the tiered topic, and the operator accepts the loss of what is not in the bucket.
    LostTieredReplicas,
    /// Copies of the volumes start on other hosts, beside the originals.
    Cloned,
    /// Each sync takes 0.7 seconds, and the active controller crashes.
    SlowSyncs,
    /// The address of the bucket leads to an empty one for a while.
    WrongBucket,
    /// Another cluster uses the same prefix, and its list of segments is mirrored into this one.
    SharedBucket,
    /// A copy of the whole cluster runs on the same bucket, and the tiered topic is deleted there.
    ClonedCluster,
    /// All nodes start once with old copies of their metadata, beside their present partitions.
    OldMetadata,
    /// A retention that is too short is corrected in time, but the leader is cut off from the controllers.
    ShortRetention,
    /// All brokers crash. The affected ones return first, with stale files.
    StaleBrokers(StaleFiles),
    /// All brokers crash after two failovers. A deposed leader returns first.
    DeposedLeader,
    /// The index of remote segments is deleted. With `has_typo`, the brokers then start with a wrong address of the bucket.
    LostIndex { has_typo: bool },
    /// An application creates too many producers for the affected brokers.
    ProducerFlood,
    /// The affected brokers lose the segment with an abort marker.
    LostMarker,
    /// `min.insync.replicas` is raised only in the files of the affected brokers.
    LateMinInsync,
    /// A coordinator is cut off from all nodes. With `is_alone`, it has no follower at that time.
    DeposedCoordinator { is_alone: bool },
}

/// Why the files of a broker lack its newest records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StaleFiles {
    /// Its journal is lost, and the operator runs `log replay --skip-damage`.
    SkippedJournal,
    /// The operator moves the partitions to a new data directory, and leaves the journal behind.
    MovedWithoutJournal,
    /// It starts once on an empty mount point, and then on an older snapshot.
    SnapshotAfterEmptyStart,
    /// It starts on an older snapshot, in a cluster without eligible leader replicas.
    SnapshotWithoutEligibleLeaders,
}

/// Mistakes with more cases appear several times.
const MISTAKES: [Mistake; 12] = [
    Mistake::Unmounted,
    Mistake::Unmounted,
    Mistake::Wiped,
    Mistake::Wiped,
    Mistake::RecoveredTooEarly,
    Mistake::RolledBack,
    Mistake::RolledBack,
    Mistake::RolledBack,
    Mistake::Cloned,
    Mistake::SlowSyncs,
    Mistake::WrongBucket,
    Mistake::SharedBucket,
];

/// These mistakes always hit the whole cluster, so they have few cases. They share one of so many seeds.
const EXCURSIONS: [Mistake; 3] = [
    Mistake::ClonedCluster,
    Mistake::OldMetadata,
    Mistake::ShortRetention,
];
const SEEDS_PER_EXCURSION: u64 = 16;

/// The remainder of the seeds in which all brokers have full disks, or empty replicas.
const FULL_OR_EMPTY_SEED: u64 = 10;

/// These mistakes need controllers that outlive the brokers. They get as many seeds as the excursions.
const BROKER_MISTAKES: [Mistake; 7] = [
    Mistake::StaleBrokers(StaleFiles::SkippedJournal),
    Mistake::StaleBrokers(StaleFiles::MovedWithoutJournal),
    Mistake::StaleBrokers(StaleFiles::SnapshotAfterEmptyStart),
    Mistake::StaleBrokers(StaleFiles::SnapshotWithoutEligibleLeaders),
    Mistake::DeposedLeader,
    Mistake::LostIndex { has_typo: false },
    Mistake::LostIndex { has_typo: true },
];

/// These mistakes create a topic of their own, and check their rule on it. They get the seeds with this remainder.
const OWN_TOPIC_MISTAKES: [Mistake; 5] = [
    Mistake::ProducerFlood,
    Mistake::LostMarker,
    Mistake::LateMinInsync,
    Mistake::DeposedCoordinator { is_alone: false },
    Mistake::DeposedCoordinator { is_alone: true },
];
const OWN_TOPIC_SEED: u64 = 6;

/// What happens to the other nodes at the moment of the mistake.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Bystanders {
    /// They keep running, and the affected nodes are stopped cleanly.
    SeeStop,
    /// They keep running, and the affected nodes are killed.
    SeeCrash,
    /// They crash too, and return together with the affected nodes.
    Crash,
    /// They crash too, and return much later.
    ReturnLate,
}

#[derive(Clone, Debug)]
pub(crate) struct MistakePlan {
    pub(super) mix: Mix,
    pub(super) mistake: Mistake,
    /// The hosts that the mistake hits.
    pub(super) affected: Vec<u32>,
    pub(super) bystanders: Bystanders,
    /// True if the settings name the id of the cluster, so that a second cluster would have the same one.
    pub(super) names_cluster_id: bool,
    /// True if the affected nodes have restarted since their snapshots were taken.
    pub(super) restarts_after_snapshot: bool,
}

impl MistakePlan {
    /// Starts the random numbers of a seed. The plan takes the first ones, so no change of the broker changes it.
    pub(crate) fn draw(seed: u64) -> MistakePlan {
        let layout = Mix::draw(seed).only_layout();
        if seed % SEEDS_PER_EXCURSION == SEEDS_PER_EXCURSION / 2 {
            return MistakePlan::draw_for_brokers(layout.with_separate_controllers());
        }
        if seed % SEEDS_PER_EXCURSION == SEEDS_PER_EXCURSION / 4 {
            return MistakePlan::draw_restart(layout);
        }
        if seed % SEEDS_PER_EXCURSION == FULL_OR_EMPTY_SEED {
            return MistakePlan::draw_full_or_empty(layout);
        }
        if seed % SEEDS_PER_EXCURSION == OWN_TOPIC_SEED {
            let turn = (seed / SEEDS_PER_EXCURSION) as usize % OWN_TOPIC_MISTAKES.len();
            return MistakePlan::draw_brokers_for(layout, OWN_TOPIC_MISTAKES[turn]);
        }
        let is_excursion = seed.is_multiple_of(SEEDS_PER_EXCURSION);
        let mistakes: &[Mistake] = if is_excursion { &EXCURSIONS } else { &MISTAKES };
        let mistake = mistakes[random::below(mistakes.len() as u64) as usize];
        let has_bucket = match mistake {
            Mistake::WrongBucket
            | Mistake::SharedBucket
            | Mistake::ClonedCluster
            | Mistake::ShortRetention => true,
            _ => random::one_in(5),
        };
        let mix = if has_bucket {
            layout.with_tiers()
        } else {
            layout
        };
        let hosts = mix.hosts();
        let mut affected = if is_excursion {
            hosts.clone()
        } else {
            Vec::new()
        };
        while affected.is_empty() {
            // Whole groups of nodes are likely victims: all controllers often share one kind of volume.
            let group = [&hosts, &mix.controllers()][random::below(2) as usize].clone();
            let percent = [35, 65, 100][random::below(3) as usize];
            affected.extend(group.into_iter().filter(|_| random::below(100) < percent));
        }
        let bystanders = [
            Bystanders::SeeStop,
            Bystanders::SeeCrash,
            Bystanders::Crash,
            Bystanders::ReturnLate,
        ];
        MistakePlan {
            mix,
            mistake,
            affected,
            bystanders: bystanders[random::below(4) as usize],
            names_cluster_id: random::one_in(2),
            restarts_after_snapshot: random::one_in(2),
        }
    }

    fn draw_for_brokers(layout: Mix) -> MistakePlan {
        let mistake = BROKER_MISTAKES[random::below(BROKER_MISTAKES.len() as u64) as usize];
        let (mix, count) = match mistake {
            Mistake::StaleBrokers(_) => (layout, random::between(1, 2) as usize),
            Mistake::LostIndex { .. } => (layout.with_tiers(), BROKERS as usize),
            _ => (layout, BROKERS as usize),
        };
        let brokers = beginning_with(any_broker()).into_iter();
        MistakePlan {
            mix,
            mistake,
            affected: brokers.take(count).map(|it| it as u32).collect(),
            bystanders: Bystanders::ReturnLate,
            names_cluster_id: false,
            restarts_after_snapshot: true,
        }
    }

    fn draw_restart(layout: Mix) -> MistakePlan {
        let (mix, mistake, mut affected) = if random::one_in(4) {
            let mix = layout.with_separate_controllers();
            (mix, Mistake::LostSegment, vec![any_broker()])
        } else {
            let has_eligible_leaders = !random::one_in(3);
            (
                layout,
                Mistake::RunningSnapshots {
                    has_eligible_leaders,
                },
                Vec::new(),
            )
        };
        while affected.is_empty() {
            let candidates = match random::one_in(2) {
                true => mix.hosts(),
                false => Vec::from_iter(1..=BROKERS),
            };
            let percent = [35, 65, 100][random::below(3) as usize];
            affected.extend((candidates.into_iter()).filter(|_| random::below(100) < percent));
        }
        MistakePlan {
            mix,
            mistake,
            affected,
            bystanders: Bystanders::Crash,
            names_cluster_id: false,
            restarts_after_snapshot: false,
        }
    }

    fn draw_full_or_empty(layout: Mix) -> MistakePlan {
        let (mix, mistake) = match random::one_in(5) {
            true => (layout.with_tiers(), Mistake::LostTieredReplicas),
            false => (layout, Mistake::FullDisks),
        };
        MistakePlan {
            mix,
            mistake,
            affected: Vec::from_iter(1..=BROKERS),
            bystanders: Bystanders::SeeCrash,
            names_cluster_id: false,
            restarts_after_snapshot: false,
        }
    }

    fn draw_brokers_for(layout: Mix, mistake: Mistake) -> MistakePlan {
        let count = BROKERS as usize - random::below(2) as usize;
        let brokers = beginning_with(any_broker()).into_iter();
        MistakePlan {
            mix: layout.with_separate_controllers(),
            mistake,
            affected: brokers.take(count).map(|it| it as u32).collect(),
            bystanders: Bystanders::SeeStop,
            names_cluster_id: false,
            restarts_after_snapshot: false,
        }
    }

    /// False if the defect does no harm in this plan.
    pub(crate) fn may_show(&self, defect: Defect) -> bool {
        match defect {
            Defect::FoundingIgnoresCalls => self.empties_volumes() && self.hits_most_voters(),
            Defect::DivergedLogsFollow => self.may_fork(),
            Defect::RecoveryDoesNotFence => self.mistake == Mistake::RecoveredTooEarly,
            Defect::TimeoutsIgnoreSyncs | Defect::SlowSyncsAreNeverForgotten => {
                self.mistake == Mistake::SlowSyncs
            }
            Defect::EmptyReplicasLead => self.empties_volumes(),
            Defect::RolledBackReplicasLead => {
                self.mistake == Mistake::RolledBack && self.restarts_after_snapshot
            }
            Defect::CrashedReplicasWait => {
                self.mistake == Mistake::Wiped && self.bystanders == Bystanders::Crash
            }
            Defect::ElectionsIgnoreLogEnds => self.mistake == Mistake::RolledBack,
            Defect::AbsentReplicasTimeOut | Defect::OnlyInSyncReplicasAreAwaited => {
                matches!(self.mistake, Mistake::RunningSnapshots { .. })
            }
            Defect::LastInSyncIsNotCompared => {
                self.mistake
                    == Mistake::RunningSnapshots {
                        has_eligible_leaders: false,
                    }
            }
            Defect::FullFollowersKeepTheirLogs | Defect::StuckSegmentsNeverExpire => {
                self.mistake == Mistake::FullDisks
            }
            Defect::EmptyLeadersTrustTheirEnd => self.mistake == Mistake::LostTieredReplicas,
            Defect::GapsNeedALeader => self.mistake == Mistake::LostSegment,
            Defect::LocalGoesUnchecked => self.mistake == Mistake::WrongBucket,
            Defect::UnknownTopicsAreDeleted
            | Defect::UnrecordedUploadsAreDeleted
            | Defect::OrphansAreDeletedAtOnce => self.mistake == Mistake::SharedBucket,
            Defect::ClonesDeleteObjects => self.mistake == Mistake::ClonedCluster,
            Defect::StraysAreNotRestored => self.mistake == Mistake::OldMetadata,
            Defect::DeposedLeadersDelete => self.mistake == Mistake::ShortRetention,
            Defect::FollowersDoNotGreet | Defect::ClonesDeposeLeaders => {
                self.mistake == Mistake::Cloned
            }
            Defect::LaterEpochsWin => self.mistake == Mistake::DeposedLeader,
            Defect::LastInSyncIsTrusted => {
                self.mistake == Mistake::StaleBrokers(StaleFiles::SnapshotWithoutEligibleLeaders)
            }
            Defect::LostIndexRaisesStart => self.mistake == Mistake::LostIndex { has_typo: false },
            Defect::UnprovenStoresRaiseStart => {
                self.mistake == Mistake::LostIndex { has_typo: true }
            }
            Defect::RecoveryReusesProducerIds => {
                self.mistake == Mistake::Wiped && self.intact_hosts().len() == 1
            }
            Defect::FloodsAreAdmitted
            | Defect::EvictedProducersRepeat
            | Defect::SnapshotsLackEvictions => self.mistake == Mistake::ProducerFlood,
            Defect::LostMarkersCommit => self.mistake == Mistake::LostMarker,
            Defect::FirstMinInsyncStays | Defect::OneBrokerRaisesMinInsync => {
                self.mistake == Mistake::LateMinInsync
            }
            Defect::CoordinatorsAskNoFollower => {
                self.mistake == Mistake::DeposedCoordinator { is_alone: false }
            }
            Defect::CoordinatorsIgnoreEligible => {
                self.mistake == Mistake::DeposedCoordinator { is_alone: true }
            }
            _ => true,
        }
    }

    pub(super) fn has_tiers(&self) -> bool {
        self.mix.has(Ingredient::Tiers)
    }

    pub(super) fn is_affected(&self, host: u32) -> bool {
        self.affected.contains(&host)
    }

    /// The hosts whose volumes stay as they are.
    pub(super) fn intact_hosts(&self) -> Vec<u32> {
        let hosts = self.mix.hosts().into_iter();
        let is_intact = |host: &u32| !self.replaces_volumes() || !self.is_affected(*host);
        hosts.filter(is_intact).collect()
    }

    pub(super) fn intact_brokers(&self) -> Vec<u32> {
        let hosts = self.intact_hosts().into_iter();
        hosts.filter(|it| *it <= BROKERS).collect()
    }

    pub(super) fn intact_controllers(&self) -> Vec<u32> {
        let mut controllers = self.mix.controllers();
        controllers.retain(|it| self.intact_hosts().contains(it));
        controllers
    }

    pub(super) fn empties_volumes(&self) -> bool {
        matches!(
            self.mistake,
            Mistake::Unmounted | Mistake::Wiped | Mistake::RecoveredTooEarly
        )
    }

    pub(super) fn replaces_volumes(&self) -> bool {
        self.empties_volumes()
            || matches!(
                self.mistake,
                Mistake::RolledBack | Mistake::RunningSnapshots { .. } | Mistake::StaleBrokers(_)
            )
    }

    /// True if the intact voters are no majority.
    pub(super) fn hits_most_voters(&self) -> bool {
        2 * self.intact_controllers().len() <= self.mix.controllers().len()
    }

    /// True if the affected controllers cannot know that they begin another history. The intact nodes must then stay out of it.
    pub(super) fn may_fork(&self) -> bool {
        let is_unwitnessed =
            self.intact_hosts().is_empty() || self.bystanders == Bystanders::ReturnLate;
        let first_voters = &self.mix.controllers()[..3];
        match self.mistake {
            Mistake::RolledBack => self.hits_most_voters(),
            _ => {
                self.empties_volumes()
                    && is_unwitnessed
                    && first_voters.iter().all(|it| self.is_affected(*it))
            }
        }
    }

    /// True if a partition on these brokers may go on from an old state. A snapshot from the process that was running at the
    /// mistake looks like the volume after a crash, so only a newer replica can contradict it.
    pub(super) fn may_rewind(&self, replicas: &[u32]) -> bool {
        self.mistake == Mistake::RolledBack
            && !self.restarts_after_snapshot
            && replicas.iter().all(|it| self.is_affected(*it))
    }
}
