//! The features and the faults of one simulation. Each seed leaves some out (swarm testing), because they hide each other:
//! a replaced disk forgets the stale state that a long absence has left, and frequent deletions leave nothing to compact.

use std::fmt;

use super::BROKERS;
use crate::base::defects::Defect;
use crate::io::random;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Ingredient {
    /// Tables are compacted, and their tombstones stay for seconds only.
    Compaction,
    Retention,
    DeleteRecords,
    /// Writers of tables use transactions, and abort some.
    Transactions,
    Pipelines,
    FollowerReads,
    /// A broker stays down for longer than tombstones and records are kept.
    Absences,
    /// Brokers have two data directories, and one fails.
    FailedDirectories,
    /// Bits flip, and segment files vanish.
    Damage,
    /// Disks are slow, full or broken.
    DiskTroubles,
    NewDisks,
    Blackouts,
    NetworkTroubles,
    /// Leaders move while brokers cannot reach each other.
    Elections,
    /// The controllers run in the processes of the brokers.
    Combined,
    /// The metadata log names the voters. A fourth controller joins them, and any one is removed and added again.
    VoterChanges,
    /// Brokers have Kafka's sessions, so one that falls silent is replaced late.
    LongSessions,
    /// Faults are five times as frequent and as short, and there are no tables. No seed draws this.
    Storm,
    /// Tables keep their old segments in a store that delays, fails and loses answers. No seed draws this.
    Tiers,
    /// An operator makes a mistake, because of which nodes may refuse to run. No seed draws this.
    Mistakes,
    /// The cluster is one end of a link. Its producers write their own transaction markers. No seed draws this.
    Links,
}

/// The hosts of controllers without a broker. The last one is no first voter.
const CONTROLLERS: [u32; 4] = [101, 102, 103, 104];

/// Each ingredient, with the percentage of seeds that have it.
const SHARES: [(Ingredient, u64); 17] = [
    (Ingredient::Compaction, 75),
    (Ingredient::Retention, 40),
    (Ingredient::DeleteRecords, 50),
    (Ingredient::Transactions, 75),
    (Ingredient::Pipelines, 50),
    (Ingredient::FollowerReads, 50),
    (Ingredient::Absences, 60),
    (Ingredient::FailedDirectories, 40),
    (Ingredient::Damage, 50),
    (Ingredient::DiskTroubles, 50),
    (Ingredient::NewDisks, 50),
    (Ingredient::Blackouts, 50),
    (Ingredient::NetworkTroubles, 70),
    (Ingredient::Elections, 70),
    (Ingredient::Combined, 50),
    (Ingredient::VoterChanges, 60),
    (Ingredient::LongSessions, 40),
];

/// A set of ingredients.
#[derive(Clone, Copy)]
pub(crate) struct Mix(u32);

impl Mix {
    /// Both ends of a link. Their controllers have their own hosts, so they can elect a broker that the other brokers cannot reach.
    pub(super) const FOR_LINKS: Mix = Mix(1 << Ingredient::Links as u32);

    /// Starts the random numbers of a seed. The mix takes the first ones, so no change of the broker changes it.
    pub(crate) fn draw(seed: u64) -> Mix {
        random::seed(seed);
        let drawn = SHARES.iter().filter(|it| random::below(100) < it.1);
        Mix(drawn.map(|it| 1_u32 << it.0 as u32).sum())
    }

    pub(crate) fn has(self, ingredient: Ingredient) -> bool {
        self.0 & (1 << ingredient as u32) != 0
    }

    /// The mix that tries the controllers most, for little CPU time.
    pub(crate) fn in_storm(self) -> Mix {
        use Ingredient::*;
        let of_records = [
            Compaction,
            Retention,
            DeleteRecords,
            Transactions,
            Pipelines,
            FollowerReads,
            Damage,
        ];
        Mix(of_records
            .iter()
            .fold(self.0 | 1 << Storm as u32, |all, it| {
                all & !(1 << *it as u32)
            }))
    }

    /// The same with tiered tables, which cannot be compacted.
    pub(crate) fn with_tiers(self) -> Mix {
        Mix(self.0 & !(1 << Ingredient::Compaction as u32) | 1 << Ingredient::Tiers as u32)
    }

    pub(super) fn with_separate_controllers(self) -> Mix {
        Mix(self.0 & !(1 << Ingredient::Combined as u32))
    }

    /// Only the ingredients that say which nodes the cluster has, for a simulation of mistakes.
    pub(super) fn only_layout(self) -> Mix {
        use Ingredient::*;
        let layout = [Combined, VoterChanges, LongSessions].map(|it| 1 << it as u32);
        Mix(self.0 & layout.iter().sum::<u32>() | 1 << Mistakes as u32)
    }

    /// The hosts of all brokers and controllers.
    pub(super) fn hosts(self) -> Vec<u32> {
        let others = self.controllers().into_iter().filter(|it| *it > BROKERS);
        (1..=BROKERS).chain(others).collect()
    }

    /// The length of a fault, or of the time between two, in any unit.
    pub(super) fn paced(self, span: u64) -> u64 {
        if self.has(Ingredient::Storm) {
            span / 5
        } else {
            span
        }
    }

    /// The hosts with a controller. The first three found the cluster.
    pub(super) fn controllers(self) -> Vec<u32> {
        let first = match self.has(Ingredient::Combined) {
            true => &[1, 2, 3],
            false => &CONTROLLERS[..3],
        };
        let spare = CONTROLLERS[3..]
            .iter()
            .filter(|_| self.has(Ingredient::VoterChanges));
        first.iter().chain(spare).copied().collect()
    }

    /// False if the defect does no harm in this mix.
    pub(crate) fn may_show(self, defect: Defect) -> bool {
        use Ingredient::*;
        let needed: &[Ingredient] = match defect {
            Defect::StaleAbortsCount => &[Compaction, Transactions, Absences],
            Defect::OrphansCount => &[Compaction, Transactions, Damage],
            Defect::TxnIndexesAreTrusted => &[Transactions, Damage],
            Defect::CutKeepsProducers => &[Transactions, DeleteRecords],
            Defect::RepairKeepsPrefix => &[Compaction, Absences, Damage],
            Defect::AbsenceKeepsPrefix => &[Compaction, Absences],
            Defect::LaterAbortsAreMissed => &[Transactions],
            Defect::EmptyNodesFoundAlone => &[NewDisks, VoterChanges],
            Defect::StaleProposalsCount => &[Elections, LongSessions],
            _ => &[],
        };
        // A broker that cannot reach the controllers in its peers cannot reach those either.
        let is_hidden = defect == Defect::StaleProposalsCount && self.has(Combined);
        !is_hidden && needed.iter().all(|it| self.has(*it))
    }
}

impl fmt::Debug for Mix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = SHARES
            .iter()
            .map(|it| it.0)
            .chain([Ingredient::Storm, Ingredient::Tiers]);
        let present = all.filter(|it| self.has(*it));
        f.debug_list().entries(present).finish()
    }
}
